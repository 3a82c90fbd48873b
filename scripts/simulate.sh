#!/usr/bin/env bash
# Runs seeds of the simulator; see docs/internals/SIMULATOR.md. `--help` lists the options.
#
# The first build takes minutes. ZABKEEPER_SIM_PROFILE=test uses the build of the tests instead, in
# which a seed gives the same trace, but takes several times as long.
set -euo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
# shellcheck source=scripts/setup.sh
. scripts/setup.sh

ensure_compiler
ensure_rust
exec cargo test --quiet --locked --profile "${ZABKEEPER_SIM_PROFILE:-sim}" --test sim -- simulate "$@"
