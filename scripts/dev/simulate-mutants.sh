#!/usr/bin/env bash
# Does the simulator find deliberate bugs? See tests/sim/README.md. `--help` lists the options.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.."
# shellcheck source=scripts/lib/setup.sh
. scripts/lib/setup.sh

ensure_compiler
ensure_rust
exec python3 tests/sim/mutants/run.py "$@" 8> >(report_progress "trying the mutants")
