#!/usr/bin/env bash
# Measures top, limit and du at three nodes of zabkeeper with 10,000 sessions, and prints tables in
# Markdown.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() {
    cat <<'EOF'
Usage: scripts/bench-incidents.sh [OPTION]...

  --rows LIST       of writes, reads, sessions and du, separated by commas (default: all)
  --pairs N         runs of each measurement; the tables have their medians (default 5)
  --duration S      seconds per run (default 3)
  --quick           a hundredth of the sizes, and one pair: a check, not a measurement
  --dir DIR         directory for data, removed afterwards (default: below TMPDIR)

Beside 10,000 idle sessions, one client floods while 100 others send 2,000 requests a second. The tables
say when top shows that client first, and the others' p99 with and without a limit of a tenth of its rate.

It needs jq, and the address ::1.
ZABKEEPER is the binary to measure; by default target/release/zabkeeper, built when missing.
EOF
}

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)
rows_all=(writes reads sessions du)
rows=${rows_all[*]} pairs=5 duration=3 percent=100 parent=${TMPDIR:-/tmp} only=''

# shellcheck source=scripts/lib/bench-common.sh
. "$root/scripts/lib/bench-common.sh"

make_quick() { percent=1 pairs=1 duration=1; }
own_option() { false; }
for option in "$@"; do
    [[ ! $option =~ ^--(only|json|markdown|collector)$ ]] || other_option "$option"
done
parse_options "$@"

needs_admin=yes
# shellcheck source=scripts/lib/bench-servers.sh
. "$root/scripts/lib/bench-servers.sh"
find_zabkeeper
make_work

# note MEASURE VALUE: a figure of the present row.
note() {
    printf '%s\t%s\t%s\n' "$row" "$1" "$2" >>"$results"
    say "  $row, $1: $2"
}

# median_of MEASURE DIGITS
median_of() {
    awk -F '\t' -v row="$row" -v measure="$1" '$1 == row && $2 == measure { print $3 }' "$results" |
        median | awk -v format="%.$2f" '{ printf format, $1 }'
}

since() { jq -n "$(date +%s.%N) - $1"; }

# measure_others MEASURE SERVERS: the p99 of the clients that behave.
measure_others() {
    run_bench mixed --servers "$2" --sessions 100 --rate $((20 * percent)) --root /others --keep \
        --nodes 100 --warmup 0.5 --duration "$duration"
    note "$1" "$(figure '.latency_us.p99 / 1000')"
}

# Starts the flooder of the present row. It outlasts a run of the others.
start_flooder() {
    "$bin" bench "${flooder[@]}" --warmup 1 --duration "$(jq -n "$duration + 2")" \
        --json "$work/flooder.json" >"$work/flooder.log" 2>&1 &
    flooding=$!
}

# end_flooder MEASURE. An open loop that falls behind exits with 1.
end_flooder() {
    wait "$flooding" || true
    note "$1" "$(jq .throughput "$work/flooder.json")"
    rm "$work/flooder.json"
}

is_first() { "$bin" top "$admins" --json | jq -e "$first" >/dev/null; }

# flood FIRST SELECTOR UNIT COST ARG...: FIRST says of top's answer that the flooder leads. The limit
# counts COST of UNIT for each of its operations.
flood() {
    local first=$1 selector=$2 unit=$3 cost=$4 flooder=("${@:5}") begun limit pair
    for ((pair = 0; pair < pairs; pair++)); do
        sleep 5 # top forgets the last flood.
        begun=$(date +%s.%N)
        start_flooder
        until is_first; do
            kill -0 "$flooding" 2>/dev/null || die "$row: never first in top: $(<"$work/flooder.log")"
            sleep 0.1
        done
        note found "$(since "$begun")"
        measure_others flooded "$usual"
        end_flooder rate
    done
    limit=$(jq -n "$(median_of rate 1) / 10 | ceil")
    note limit "$limit"
    "$bin" limit "$admins" "$selector" "--$unit" $((limit * cost)) >/dev/null
    for ((pair = 0; pair < pairs; pair++)); do
        measure_others without "$usual"
        start_flooder
        measure_others limited "$usual"
        end_flooder 'limited rate'
    done
    "$bin" limit "$admins" "$selector" --remove >/dev/null
    printf '%s\t%s\t%s s\t%s\t%s\t%s ms\t%s ms\t%s ms\n' "$row" "$(median_of rate 0)" \
        "$(median_of found 1)" "$limit" "$(median_of 'limited rate' 1)" "$(median_of without 2)" \
        "$(median_of flooded 2)" "$(median_of limited 2)" >>"$work/floods"
}

# The others are all at the member that walks, and it walks during their whole run.
measure_du() {
    local begun pair walking member=${usual##*,} admin=${admins##*,}
    run_bench create --servers "$usual" --count $((10000 * percent)) --root /grown --keep
    for ((pair = 0; pair < pairs; pair++)); do
        measure_others without "$member"
        touch "$work/walking"
        while [[ -e $work/walking ]]; do
            begun=$(date +%s.%N)
            "$bin" du "$admin" / >/dev/null
            printf 'du\ttime\t%s\n' "$(since "$begun")" >>"$results"
        done &
        walking=$!
        measure_others during "$member"
        rm "$work/walking"
        wait "$walking" || die "du has failed"
    done
    echo "du / of $((10000 * percent)) nodes: $(median_of time 2) s. The others' p99: $(median_of during 2) ms" \
        "meanwhile, $(median_of without 2) ms without it." >"$work/du"
}

start_cluster ours 3 --conf skipACL=yes
status=$(zk_cluster status --json)
admins=$(jq -r '[.nodes[].page | split("/")[2]] | join(",")' <<<"$status")
usual=${servers#*,}
# Short sessions can only be told apart by their address, so node 1 takes its clients at ::1.
apart="[::1]:$(free_port)"
"$bin" reconfig "$usual" -add "$(jq -r --arg at "$apart" \
    '.nodes[0] | "server.1=127.0.0.1:\(.quorum_port):\(.election_port);\($at)"' <<<"$status")" >/dev/null
"$bin" bench idle --servers "$usual" --sessions $((100 * percent)) --duration 86400 >/dev/null &
until "$bin" top "$admins" --json |
    jq -e "([.members[].connections] | add) >= $((100 * percent)) and .addresses[0].new_sessions == 0" >/dev/null; do
    kill -0 $! 2>/dev/null || die "the idle sessions have ended"
    sleep 1
done

by_path='.sessions[0].path // "" | startswith("/flood")'
one=(--servers "${usual%,*}" --sessions 1 --nodes 1 --root /flood)
for row in $rows; do
    case $row in
    writes) flood "$by_path" --subtree=/flood requests 1 set "${one[@]}" --window 64 --rate 10000 ;;
    reads) flood "$by_path" --subtree=/flood bytes 900000 get "${one[@]}" --size 900000 --rate 200 ;;
    sessions) flood '.addresses[0].address == "::1"' --address=::1 requests 2 connect --servers "$apart" --sessions 4 ;;
    du) measure_du ;;
    esac
done

printf '%s; median of %s run(s) of %s s\n\n' "$(machine_and_binary)" "$pairs" "$duration"
if [[ -e $work/floods ]]; then
    markdown_table 1 flood 'its rate' 'first in top after' limit 'rate under it' \
        "others' p99 without flood" unlimited limited <"$work/floods"
    echo
fi
[[ ! -e $work/du ]] || cat "$work/du"
