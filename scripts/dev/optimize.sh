#!/usr/bin/env bash
# Builds the fastest binary: the compiler sees a profile of servers under load (profile-guided
# optimization).
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() {
    cat <<'USAGE'
Usage: scripts/dev/optimize.sh [--portable] [--output FILE]

Builds a binary that counts how often its code runs, loads it for a minute, and builds the release
again with these counts. All together takes some ten minutes on two cores. scripts/package.sh --binary
FILE makes packages of the result. Installs what is missing of a C compiler, Rust and its llvm-tools,
unless ZABKEEPER_NO_INSTALL is set.

  --portable       for the archive: the binary needs only glibc 2.17
  --output FILE    where the binary goes (default: target/optimized/zabkeeper)

The counts differ a little from run to run, and so does the binary.
USAGE
}

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.." && pwd)
target=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}")
output=$target/optimized/zabkeeper portable=''

# shellcheck source=scripts/lib/bench-common.sh
. "$root/scripts/lib/bench-common.sh"
# shellcheck source=scripts/lib/bench-servers.sh
. "$root/scripts/lib/bench-servers.sh"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
# shellcheck source=scripts/lib/setup-releases.sh
. "$root/scripts/lib/setup-releases.sh"
# shellcheck source=scripts/lib/portable.sh
. "$root/scripts/lib/portable.sh"

while (($#)); do
    case $1 in
    --output) output=${2:?--output FILE} && output=$(realpath -m "$output") && shift ;;
    --portable) portable=1 ;;
    *) other_option "$1" ;;
    esac
    shift
done

ensure_compiler
ensure_rust
if [[ -n $portable ]]; then
    ensure_zig "$target"
    openssl_flag=--features=vendored-openssl
fi
profdata=$(find_profdata)
host=$(rustc -vV | sed -n 's/^host: //p')

parent=${TMPDIR:-/tmp} counts=$target/optimized/counts
make_work

# build NAME FLAG: a release in its own directory. With --target the flag does not reach the programs that
# run during the build. A path in it may have blanks, so the flags have cargo's own separator.
build() {
    say "building: $1"
    local flags=${RUSTFLAGS:-}
    flags=${flags:+${flags// /$'\x1f'}$'\x1f'}$2
    local command=(with_progress compiling cargo build --profile dist --locked --bin zabkeeper
        --target "$host" ${openssl_flag:+"$openssl_flag"})
    # Zig cannot link the binary that counts. With the same features, its functions have the same names.
    [[ -z $portable || $1 != final ]] || command=(build_portable "$host")
    (cd "$root" && CARGO_ENCODED_RUSTFLAGS=$flags "${command[@]}" --target-dir "$target/optimized/$1")
    bin=$target/optimized/$1/$host/dist/zabkeeper
}

load() { # SERVERS BENCH_ARGUMENT...
    say "load: ${*:2}"
    "$bin" bench "${@:2}" --servers "$1" --warmup 0 --duration 4 >"$work/load.log" || {
        cat "$work/load.log" >&2
        die "bench ${*:2} failed"
    }
}

# What servers do most. Each start reads what the load before it has written.
load_one_server() {
    local workload
    for workload in 'create --keep' set get mixed 'get --window 1' 'set --window 1' watch children connect; do
        start_servers ours "$work/server" 1
        # shellcheck disable=SC2086 # Several words.
        load "$servers" $workload
        stop_server # A process writes its counts when it ends.
    done
}

load_three_servers() {
    local workload
    start_servers ours "$work/cluster" 3
    for workload in set create mixed; do
        load "$servers" "$workload"
    done
    zk_cluster stop >&2
}

# With the same paths as the last time, cargo builds only what has changed.
build counting "-Cprofile-generate=$counts"
rm -rf "$counts"
load_one_server
load_three_servers
"$profdata" merge --output "$counts.profdata" "$counts"
build final "-Cprofile-use=$counts.profdata"
[[ -z $portable ]] || check_portable "$bin"
mkdir -p "$(dirname "$output")"
cp "$bin" "$output"
echo "$output"
