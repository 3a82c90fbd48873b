#!/usr/bin/env bash
# Measures which lines of the server the simulator alone runs. Needs llvm-profdata and llvm-cov of
# rustc's LLVM version (rustc -vV): from `rustup component add llvm-tools`, or on the PATH.
#
#   scripts/dev/simulate-coverage.sh [SEEDS]      500 by default
#
# Prints a row for each folder, and writes the lines with their counts to target/coverage/lines.txt.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

# cargo calls this script in place of rustc for the crates of this repository. So the others need
# not be built again.
if [ "${RUSTC_WORKSPACE_WRAPPER:-}" = "$0" ]; then
  case " $* " in
    *" --crate-name zabkeeper"* | *" --crate-name sim "*) exec "$@" -C instrument-coverage ;;
    *) exec "$@" ;;
  esac
fi

self="$(readlink -f "${BASH_SOURCE[0]}")"
cd "$(dirname "$self")/../.."
# shellcheck source=scripts/lib/setup.sh
. scripts/lib/setup.sh

seeds="${1:-500}"
if [ "$#" -gt 1 ] || ! [[ $seeds =~ ^[0-9]+$ ]]; then
  sed -n -E '2,/^set /{/^#/s/^# ?//p}' "$self" >&2
  exit 2
fi
ensure_compiler
ensure_rust
PATH="$(rustc --print target-libdir)/../bin:$PATH"
if ! type -P llvm-profdata llvm-cov >/dev/null; then
  note "llvm-profdata or llvm-cov is missing: run rustup component add llvm-tools"
  exit 2
fi

out="${CARGO_TARGET_DIR:-$PWD/target}/coverage"
rm -rf "$out"
mkdir -p "$out"
RUSTC_WORKSPACE_WRAPPER="$self" cargo test --locked --test sim --no-run 2>&1 |
  with_progress building tee "$out/build.log" >&2
binary="$(sed -n 's/.*Executable .*(\(.*\))$/\1/p' "$out/build.log")"
# With %m each seed adds its counts to one file.
LLVM_PROFILE_FILE="$out/%m.profraw" with_progress simulating "$binary" simulate --seeds "$seeds" >&2
llvm-profdata merge --sparse --output "$out/all.profdata" "$out"/*.profraw
llvm-cov show "$binary" --instr-profile "$out/all.profdata" --show-instantiations=false \
  src/{quorum,server,store} >"$out/lines.txt"
llvm-cov export "$binary" --instr-profile "$out/all.profdata" --format lcov --skip-functions |
  awk -F '[:,]' '
    BEGIN { count = split("quorum server/chain store/session store/persistence server/cnxn server/prep store/tree", folders, " ") }
    $1 == "SF" {
      folder = ""
      for (n = 1; n <= count; n++) if (index($2, ENVIRON["PWD"] "/src/" folders[n] "/") == 1) folder = folders[n]
      # The fakes of other tests are not part of the server.
      if ($2 ~ /\/(sim_disk|testing)\.rs$/) folder = ""
    }
    $1 == "DA" { lines[folder]++; if ($3 > 0) run[folder]++ }
    END {
      print "| folder | lines | run |\n| --- | --- | --- |"
      for (n = 1; n <= count; n++) {
        folder = folders[n]
        printf "| `%s` | %d | %.1f %% |\n", folder, lines[folder], 100 * run[folder] / lines[folder]
      }
    }'
