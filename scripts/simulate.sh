#!/usr/bin/env bash
# Runs seeds of the simulator; see docs/internals/SIMULATOR.md.
set -euo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
# shellcheck source=scripts/setup.sh
. scripts/setup.sh

usage() {
  cat <<'EOF'
usage: scripts/simulate.sh [--debug] [--seeds N] [--from SEED] [--jobs N] [--seconds N] [--failures N]
       scripts/simulate.sh [--debug] --replay SEED [--verbose] [--stacks]

  --seeds N, --from SEED  run so many seeds (500), from this one (1)
  --jobs N                so many at a time (one for each core)
  --seconds N             begin no seed after this time
  --failures N            begin no seed after so many have failed (10)
  --replay SEED           run one seed, and print its trace
  --verbose               add the servers' debug lines and their packets
  --stacks                at the end, print the stack of each thread
  --debug                 use the tests' build: quicker to make, slower to run, the same traces
EOF
}

profile=sim arguments=()
for argument in "$@"; do
  case "$argument" in
    --debug) profile="test" ;;
    --seeds | --from | --jobs | --seconds | --failures | --replay | --verbose | --stacks | [0-9]*)
      arguments+=("$argument")
      ;;
    --help | -h)
      usage
      exit 0
      ;;
    *)
      usage >&2
      exit 2
      ;;
  esac
done

ensure_compiler
ensure_rust
exec cargo test --locked --profile "$profile" --test sim -- simulate ${arguments[@]+"${arguments[@]}"}
