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
        # "checks" has the advisories of the dependencies, which CI leaves out.
        step: [checks, seeds, mutants]
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: rust:1.95-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # The check clones this repository.
          persist-credentials: false
      - run: chown -R root:root .
      - run: rustup component add rustfmt clippy
      - uses: actions/cache@v4
        with:
          key: nightly-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'scripts/test.sh', 'scripts/lib/setup*.sh') }}
          path: |
            /usr/local/cargo/registry
      - run: scripts/dev/check-release.sh --first-seed "$(date +%s)0000" ${{ matrix.step }}
      - uses: actions/upload-artifact@v6
        if: always() # A cancelled job needs its log too.
        with:
          name: ${{ matrix.step }}
          path: target/check-release/*/*.log

  newest-rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: rust:bookworm
      options: --init
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: chown -R root:root .
      - run: cargo build --locked
