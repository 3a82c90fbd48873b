#!/usr/bin/env bash
# Measures three nodes of zabkeeper at a usual size and at ten times that: CPU time per operation, and
# memory per item.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() {
    cat <<'EOF'
Usage: scripts/bench-growth.sh [OPTION]...

  --duration S      seconds per run (default 5)
  --quick           a hundredth of the sizes: a check, not a measurement
  --dir DIR         directory for data, removed afterwards (default: below TMPDIR)

It measures CPU time per operation and memory per item, at a usual size and at ten times that: of znodes,
children, watches, sessions and values.

It prints a table in Markdown, and needs jq. A large run opens 10,000 sessions.
ZABKEEPER is the binary to measure; by default target/release/zabkeeper, built when missing.
EOF
}

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)
duration=5 percent=100 parent=${TMPDIR:-/tmp}

# shellcheck source=scripts/lib/bench-common.sh
. "$root/scripts/lib/bench-common.sh"

while (($#)); do
    case $1 in
    --duration) duration=${2:?--duration S} && shift ;;
    --dir) parent=${2:?--dir DIR} && shift ;;
    --quick) percent=1 duration=0.2 ;;
    *) other_option "$1" ;;
    esac
    shift
done
[[ $duration =~ ^[0-9]+(\.[0-9]+)?$ ]] || die "--duration: not a number: $duration"
command -v jq >/dev/null || die "jq is needed to read the reports"

# shellcheck source=scripts/lib/bench-servers.sh
. "$root/scripts/lib/bench-servers.sh"
find_zabkeeper
make_work

timing=(--duration "$duration" --warmup "$(jq -n "$duration / 5")")

# note MEASURE VALUE: a figure of the present size.
note() { printf '%s\t%s\t%s\t%s\n' "$what" "$1" "$size" "$2" >>"$results"; }

# cpu MEASURE ITEMS ARG...: the CPU time of all nodes for each of the ITEMS of an operation.
cpu() {
    measure_servers "${@:3}"
    note "$1" "$(figure ".server.cpu_us_per_op / $2")"
}

# Mapped logs are page cache, so they are left out.
heap_bytes() {
    local pid sum=0
    for pid in $(pids | tr , ' '); do
        sum=$((sum + $(awk '/^RssAnon:/ { print $2 }' "/proc/$pid/status")))
    done
    echo $((sum * 1024))
}

# memory MEASURE ITEMS: what a node has gained for each item since the cluster was empty.
memory() { note "$1" "$(jq -n "($(heap_bytes) - $empty_bytes) / 3 / $2")"; }

grow_nodes() {
    cpu 'create, µs' 1 create --count "$size" --keep
    memory 'bytes per node' "$size"
}

grow_children() {
    cpu 'create, µs' 1 create --sessions 1 --window 500 --count "$size" --keep
    memory 'bytes per child' "$size"
    cpu 'getData of any, µs' 1 get --nodes "$size" --keep "${timing[@]}"
    cpu 'setData of any, µs' 1 set --nodes "$size" --keep "${timing[@]}"
}

grow_names() {
    cpu 'getChildren, µs per 1,000 names' "($size / 1000)" children --names "$size" --sessions 6 \
        --window 1 --keep "${timing[@]}"
}

grow_watches() {
    measure_servers idle --sessions 100 --watches $((size / 100)) --keep --warmup 0 --duration 0.1
    note 'bytes per watch' "$(figure ".server_rss_mb_of_watches * 1048576 / $size")"
    note 'time to set one, µs' "$(figure ".seconds_to_watch * 1000000 / $size")"
}

grow_watchers() { cpu 'event, µs' 1 watch --sessions "$size" "${timing[@]}"; }

grow_sessions() {
    cpu 'ping, µs' 1 idle --sessions "$size" --ping-interval 2000 --warmup 3 --duration "$duration"
    note 'bytes per session' "$(figure '.server_rss_kb_per_session * 1024')"
    cpu 'setData, µs' 1 set --sessions "$size" --window 1 "${timing[@]}"
}

grow_values() {
    cpu 'setData, µs per KB' "($size / 1000)" set --size "$size" --window 1 --keep "${timing[@]}"
    cpu 'getData, µs per KB' "($size / 1000)" get --size "$size" --window 1 --keep "${timing[@]}"
    start_cluster ours 3
    measure_servers create --size "$size" --count 5000 --window 1 --keep
    memory 'bytes per byte' $((5000 * size))
}

# grow FUNCTION SIZE WHAT
grow() {
    what=$3
    for size in $(($2 * percent / 100)) $(($2 * percent / 10)); do
        say "$what: $size"
        start_cluster ours 3
        empty_bytes=$(heap_bytes)
        "$1"
    done
}

grow grow_nodes 200000 nodes
grow grow_children 100000 'children of one node'
grow grow_names 5000 'names in a listing'
grow grow_watches 200000 watches
grow grow_watchers 100 'watchers of one node'
grow grow_sessions 1000 sessions
grow grow_values 10000 'bytes in a value'

printf '%s; %s s a run\n\n' "$(machine_and_binary)" "$duration"
awk -F '\t' '
    function shown(value) { return sprintf(value < 100 ? "%.3g" : "%.0f", value) }
    { key = $1 FS $2 }
    !(key in usual) { usual[key] = $4; size[key] = $3; next }
    {
        printf "%s\t%s\t%s\t%s\t%s\n", $1 == last ? "" : $1 ": " size[key] ", " $3, $2,
            shown(usual[key]), shown($4), usual[key] ? sprintf("%.2f", $4 / usual[key]) : ""
        last = $1
    }' "$results" | markdown_table 2 'what grows' measure usual 'ten times' factor
