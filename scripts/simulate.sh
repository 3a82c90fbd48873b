#!/usr/bin/env bash
# Runs seeds of the simulator; see tests/sim/README.md.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
# shellcheck source=scripts/lib/setup.sh
. scripts/lib/setup.sh

usage() {
  cat <<'EOF'
usage: scripts/simulate.sh [--debug] [--seeds N] [--from SEED] [--with TEXT] [--jobs N]
                           [--seconds N] [--failures N]
       scripts/simulate.sh [--debug] --replay SEED [--verbose] [--stacks]

  --seeds N, --from SEED  run so many seeds (500), from this one (1)
  --with TEXT             skip those that lack TEXT in the first line of their trace; repeatable
  --jobs N                so many at a time (one for each core)
  --seconds N             begin no seed after this time
  --failures N            begin no seed after so many have failed (10)
  --replay SEED           run one seed, and print its trace
  --verbose               add the servers' debug lines and their packets
  --stacks                at the end, print the stack of each thread
  --global                check only what clients see, not the packets and disks
  --debug                 use the tests' build: quicker to make, slower to run, the same traces
EOF
}

profile=sim arguments=()
while [ "$#" -gt 0 ]; do
  case "$1" in
    --seeds | --from | --jobs | --seconds | --failures | --replay)
      arguments+=("$1" "${2:?$1 needs a number}")
      shift
      ;;
    --with)
      arguments+=("$1" "${2:?$1 needs a text}")
      shift
      ;;
    --verbose | --stacks) arguments+=("$1") ;;
    --global) export SIM_GLOBAL_ONLY=1 ;;
    --debug) profile="test" ;;
    --help | -h)
      usage
      exit 0
      ;;
    *)
      usage >&2
      exit 2
      ;;
  esac
  shift
done

ensure_compiler
ensure_rust
exec cargo test --locked --profile "$profile" --test sim -- simulate ${arguments[@]+"${arguments[@]}"} \
  8> >(report_progress "building or simulating")
