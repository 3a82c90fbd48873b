name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        step: [seeds, mutants]
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: rust:1.95-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The check clones this repository.
          persist-credentials: false
      - run: chown -R root:root .
      - run: scripts/check-release.sh ${{ matrix.step }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: ${{ matrix.step }}
          path: target/check-release/*/*.log
