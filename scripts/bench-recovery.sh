#!/usr/bin/env bash
# Measures three members of Java and of zabkeeper after an operator's mistake, a double fault and many
# large writes.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() {
    cat <<'EOF'
Usage: scripts/bench-recovery.sh [OPTION]...

  --rows LIST       of the rows below, separated by commas (default: all)
  --pairs N         runs of each measurement; the table has their medians (default 3)
  --only KIND       java or ours
  --quick           a tenth of the large writes, and one pair: a check, not a measurement
  --dir DIR         directory for data, removed afterwards (default: below TMPDIR)

Rows:
  removed-logs   Of 200 znodes, those that are left after `rm version-2/log.*` on all members. In one
                 run all are killed after the next write. In another, 2,500 writes with snapCount=2000
                 come first.
  hung-disk      The fsyncs of one follower hang, and the other restarts with an empty disk. The time
                 from that start to the first write, with a syncLimit of 10 s. It needs strace.
  large-writes   The highest peak of a member's memory after 600 writes of 1 MB to one znode, and the
                 peak of a follower that is then killed and started. Java has a heap of 1,500 MiB.

It needs jq. ZABKEEPER is the binary to measure; by default target/release/zabkeeper, built when missing.
EOF
}

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)
rows_all=(removed-logs hung-disk large-writes)
rows=${rows_all[*]} pairs=3 duration=0 large_writes=600 parent=${TMPDIR:-/tmp} only=''
export JAVA_OPTS=${JAVA_OPTS:--Xmx1500m}

# shellcheck source=scripts/lib/bench-common.sh
. "$root/scripts/lib/bench-common.sh"

make_quick() { large_writes=60 pairs=1; }
own_option() { false; }
for option in "$@"; do
    [[ ! $option =~ ^--(duration|json|markdown)$ ]] || other_option "$option"
done
parse_options "$@"
[[ $only != limit ]] || die "--only: java or ours"
! wants hung-disk || command -v strace >/dev/null || die "the row hung-disk needs strace"

# shellcheck source=scripts/lib/bench-servers.sh
. "$root/scripts/lib/bench-servers.sh"
# shellcheck source=scripts/lib/bench-method.sh
. "$root/scripts/lib/bench-method.sh"
find_zabkeeper
[[ $only == ours ]] || choose_java
make_work

quietly() { "$@" >"$work/step.log" 2>&1 || die "$* has failed: $(tail -n 5 "$work/step.log")"; }

cli() { "$bin" cli -server "$servers" -q "$@"; }

write() { # COUNT BYTES
    run_bench set --servers "$servers" --sessions 1 --window 1 --nodes 1 --warmup 0 --keep \
        --count "$1" --size "$2"
}

# A start would take a process that has yet to end for a running server.
kill_members() { # ID...
    local id pid pids=()
    for id in "$@"; do pids+=("$(pid_of "$id")"); done
    quietly zk_cluster kill "$@"
    for pid in "${pids[@]}"; do
        while grep -qs '^State:.[^Z]' "/proc/$pid"/task/*/status; do sleep 0.05; done
    done
}

peak_mib() { awk '/^VmHWM:/ { print $2 / 1024 }' "/proc/$(pid_of "$1")/status"; }

count_after_removal() { # MEASURE WRITES
    local left
    start_cluster "$kind" 3 --conf snapCount=2000
    printf 'create /kept-%s\n' {1..200} | quietly cli
    rm "$cluster"/*/data/version-2/log.*
    # A server may exit here, and a supervisor would start it again.
    timeout 15 "$bin" cli -server "$servers" create /next >/dev/null 2>&1 || quietly zk_cluster start
    (($2 == 0)) || write "$2" 100
    kill_members 1 2 3
    quietly zk_cluster start
    left=$(cli ls / | awk '{ count += gsub(/kept-/, "") } END { print count + 0 }')
    record removed-logs "$1" znodes more "$kind" "$left"
}

measure_removed_logs() {
    count_after_removal 'killed at once' 0
    count_after_removal 'killed later' 2500
}

measure_hung_disk() {
    local leader hung emptied tracer started deadline
    start_cluster "$kind" 3 --conf tickTime=2000 --conf syncLimit=5
    leader=$(with_role leader)
    hung=$(with_role follower)
    emptied=$((6 - leader - hung))
    servers=127.0.0.1:$(port_of "$leader")
    strace -f -qq -o /dev/null -e inject=fsync,fdatasync:delay_enter=600000000 -p "$(pid_of "$hung")" &
    tracer=$!
    deadline=$((SECONDS + 60))
    while [[ $(ask "$hung" srvr) == *'Mode: follower'* ]]; do
        ((SECONDS < deadline)) || die "server $hung still follows: may strace trace it?"
        write 20 100
        sleep 1
    done
    kill_members "$emptied"
    rm -r "$cluster/$emptied/data/version-2"
    while [[ $(ask "$leader" srvr) == *'Mode: leader'* ]]; do sleep 0.1; done
    started=$(date +%s.%N)
    zk_cluster start "$emptied" --wait 45 >/dev/null 2>&1 &
    run_bench first-read --write --server "$servers" --since "$started" --timeout 45
    kill -KILL "$tracer"
    wait 2>/dev/null
    record hung-disk 'first write' s less "$kind" "$(figure '.latency_us.max / 1e6')"
}

measure_large_writes() {
    local id follower
    start_cluster "$kind" 3
    write "$large_writes" 1000000
    record large-writes peak MiB less "$kind" "$(for id in 1 2 3; do peak_mib "$id"; done | sort -n | tail -n 1)"
    follower=$(with_role follower)
    kill_members "$follower"
    quietly zk_cluster start --wait 60
    record large-writes 'peak in a restart' MiB less "$kind" "$(peak_mib "$follower")"
}

for ((pair = 1; pair <= pairs; pair++)); do
    for row in $rows; do
        for kind in ${only:-java ours}; do
            "measure_${row//-/_}"
        done
    done
done

java=$(measured_java)
printf '%s; %smedian of %s run(s)\n\n' "$(machine_and_binary)" "${java:+$java; }" "$pairs"
with_figures '[inputs | figure] | medians | table_of_medians' -rnR "$results"
