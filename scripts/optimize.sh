#!/usr/bin/env bash
# Builds the fastest binary: the compiler sees a profile of servers under load (profile-guided
# optimization). See docs/internals/profiling.md.
set -euo pipefail

usage() {
    cat <<'USAGE'
Usage: scripts/optimize.sh [--output FILE]

Builds a binary that counts how often its code runs, loads it for a minute, and builds the release
again with these counts. All together takes some ten minutes on two cores. scripts/package.sh --binary
FILE makes packages of the result. Installs what is missing of a C compiler, Rust and its llvm-tools,
unless ZABKEEPER_NO_INSTALL is set.

  --output FILE    where the binary goes (default: target/optimized/zabkeeper)

The counts differ a little from run to run, and so does the binary.
USAGE
}

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)
target=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}")
output=$target/optimized/zabkeeper

# shellcheck source=scripts/bench-common.sh
. "$root/scripts/bench-common.sh"
# shellcheck source=scripts/setup.sh
. "$root/scripts/setup.sh"

while (($#)); do
    case $1 in
    --output) output=${2:?--output FILE} && output=$(realpath -m "$output") && shift ;;
    *) other_option "$1" ;;
    esac
    shift
done

ensure_compiler
ensure_rust
profdata=$(find_profdata)
host=$(rustc -vV | sed -n 's/^host: //p')

work=$(mktemp -d "${TMPDIR:-/tmp}/optimize.XXXXXX")
work=$(realpath "$work")
counts=$target/optimized/counts
server_pid=''

cleanup() {
    local status=$?
    trap - EXIT
    stop_server
    "$root/scripts/zkCluster.sh" clean --dir "$work/cluster" >/dev/null 2>&1 || true
    rm -rf "$work"
    exit "$status"
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# build NAME FLAG: a release in its own directory. With --target the flag does not reach the programs that
# run during the build. A path in it may have blanks, so the flags have cargo's own separator.
build() {
    say "building: $1"
    local flags=${RUSTFLAGS:-}
    flags=${flags:+${flags// /$'\x1f'}$'\x1f'}$2
    (cd "$root" && CARGO_ENCODED_RUSTFLAGS=$flags cargo build --release --locked --bin zabkeeper \
        --target "$host" --target-dir "$target/optimized/$1")
    bin=$target/optimized/$1/$host/release/zabkeeper
}

start_server() {
    "$bin" server "$work/zoo.cfg" >"$work/server.log" 2>&1 &
    server_pid=$!
    "$bin" bench first-read --server "127.0.0.1:$port" --timeout 60 >/dev/null || {
        tail -n 20 "$work/server.log" >&2
        die "the server does not answer; its log ends as above"
    }
}

# A process writes its counts when it ends.
stop_server() {
    [[ -z $server_pid ]] || kill "$server_pid" 2>/dev/null || true
    [[ -z $server_pid ]] || wait "$server_pid" 2>/dev/null || true
    server_pid=''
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
    port=$(free_port)
    mkdir "$work/data"
    printf '%s\n' "dataDir=$work/data" "clientPortAddress=127.0.0.1" "clientPort=$port" \
        "maxClientCnxns=0" "admin.enableServer=false" >"$work/zoo.cfg"
    local workload
    for workload in 'create --keep' set get mixed 'get --window 1' 'set --window 1' watch children connect; do
        start_server
        # shellcheck disable=SC2086 # Several words.
        load "127.0.0.1:$port" $workload
        stop_server
    done
}

load_three_servers() {
    local workload servers
    ZABKEEPER_BIN=$bin "$root/scripts/zkCluster.sh" start -n 3 --conf maxClientCnxns=0 \
        --no-relay --conf admin.enableServer=false --dir "$work/cluster" >&2
    servers=$(awk -F '\t' '{ printf "%s127.0.0.1:%s", (NR > 1 ? "," : ""), $4 }' "$work/cluster/nodes.tsv")
    for workload in set create mixed; do
        load "$servers" "$workload"
    done
    "$root/scripts/zkCluster.sh" stop --dir "$work/cluster" >&2
}

# With the same paths as the last time, cargo builds only what has changed.
build counting "-Cprofile-generate=$counts"
rm -rf "$counts"
load_one_server
load_three_servers
"$profdata" merge --output "$counts.profdata" "$counts"
build final "-Cprofile-use=$counts.profdata"
mkdir -p "$(dirname "$output")"
cp "$bin" "$output"
echo "$output"
