#!/usr/bin/env bash
# Measures ensembles of Java ZooKeeper and of zabkeeper in turn on this machine, started by
# zkCluster.sh, with fresh data directories. docs/reference/benchmarks.md has the method.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() {
    cat <<'EOF'
Usage: scripts/bench-ensemble-vs-java.sh [OPTION]...

  --rows LIST       only these rows, separated by commas (--list names them)
  --pairs N         pairs of runs, Java and zabkeeper in turn (default 3); medians are reported
  --quick           short runs, few kills and small trees, one pair: a check, not a measurement
  --duration S      seconds per run (default 10)
  --kills N         how often the leader is killed for each kind and size (default 20)
  --dir DIR         directory for data, removed afterwards (default: below TMPDIR); its disk is
                    what is measured
  --markdown FILE   write the table as Markdown; "-" is standard output
  --json FILE       write all figures and the medians as JSON
  --only KIND       java, ours or limit: no pairs, only this one
  --collector NAME  G1 or Parallel (default: the one that is faster in a trial)
  --list            name the rows and stop

The method and the names of loads are those of bench-vs-java.sh. zabkeeper postpones its snapshot in the
bulk loads create8 and multi1-bulk. A follower catches up on 500,000 transactions in the row lagging, and
on a million znodes in the row empty.

In the rows busy-*, two busy processes for each core run beside the servers. The rows idle-* have the same
servers without them. In the rows storm-*, 250 sessions load the leader, which has one core to itself.
Five bystanders read there, and five write at a follower, each ten times a second. In a virtual
machine, their p99 says little about the server if the row's steal time is as long.

Java is found as bench-vs-java.sh finds it: ZK_JAVA, ZOOKEEPER_HOME, 3.10.0 or Debian's package.
ZABKEEPER is the binary to measure; by default target/release/zabkeeper, built when missing.
EOF
}

load_rows=(get8 mixed8 set8 create8 set1 mixed1 large1 multi1 multi1-bulk single)

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)
# shellcheck source=scripts/lib/bench-crowded.sh
. "$root/scripts/lib/bench-crowded.sh"
rows_all=(start3 "${load_rows[@]}" "${busy_rows[@]}" "${storm_rows[@]}" kill3 kill5 lagging empty)
rows=${rows_all[*]}
pairs=3 duration=10 warmup=5 kills=20 markdown='' json='' only='' parent=${TMPDIR:-/tmp}
lag_txns=500000 million=1000000

# shellcheck source=scripts/lib/bench-common.sh
. "$root/scripts/lib/bench-common.sh"
# shellcheck source=scripts/lib/bench-servers.sh
. "$root/scripts/lib/bench-servers.sh"
# shellcheck source=scripts/lib/bench-method.sh
. "$root/scripts/lib/bench-method.sh"

make_quick() {
    pairs=1 duration=3 warmup=2 warmup_limit=2 kills=3 lag_txns=50000 million=100000
    collector=$(collector_name)
}
own_option() {
    [[ $1 == --kills ]] || return 1
    kills=${2:?--kills N}
    own_arg_count=2
}
parse_options "$@"
[[ $kills =~ ^[1-9][0-9]*$ ]] || die "--kills: not a number: $kills"

find_zabkeeper
make_work
if [[ $only != ours && $only != limit ]]; then
    choose_java
    choose_collector 3
fi

zxid_of() { ask "$1" srvr | sed -n 's/^Zxid: //p'; }

timing=(--duration "$duration" --warmup "auto:$warmup_limit")

# ---------------------------------------------------------------- the stages

# bare ARG...: a run against three bare servers, whose files grow as logs do. They need no warm-up.
bare() {
    run_bench echo --members 3 --fdatasync --unwritten --dir "$work" --warmup 1 \
        --duration "$(jq -n "$duration / 2")" "$@"
}

# limit_row ROW ARG...
limit_row() {
    wants "$1" || return 0
    bare --one-thread "${@:2}"
    record_load "$1" limit
}

measure_limits() {
    limit_row mixed8 --workload mixed
    limit_row set8 --workload set
    limit_row set1 --workload set --window 1
    limit_row mixed1 --workload mixed --window 1
    limit_row large1 --workload set --window 1 --size 10000
    limit_row multi1 --workload multi --window 1
    limit_row multi1-bulk --workload multi --window 1
    limit_row create8 --workload create
    wants single || return 0
    bare --workload set --sessions 1 --window 1
    record single 'setData p50, leader' us less limit "$(figure .latency_us.p50)"
    bare --workload set --sessions 1 --window 1 --followers-only
    record single 'setData p50, follower' us less limit "$(figure .latency_us.p50)"
}

measure_start() {
    local kind=$1 began
    wants start3 || return 0
    # The second start: the first one makes the data directories.
    start_cluster "$kind" 3
    zk_cluster stop >/dev/null
    began=$(now_s)
    zk_cluster start --wait 0 >/dev/null
    run_bench first-read --write --server "127.0.0.1:$(port_of 3)" --since "$began"
    record start3 'start to first write' ms less "$kind" "$(figure '.latency_us.max / 1000')"
}

# write_row ROW KIND ARG...
write_row() { steady_row "$1" "$2" "$cluster/[0-9]*/data" measure_servers "${@:3}" "${timing[@]}"; }

measure_load() {
    local kind=$1 role
    wants "${load_rows[@]}" || return 0
    start_cluster "$kind" 3
    warm_up "$warmup_limit"
    if wants get8; then
        measure_servers get "${timing[@]}"
        record_load get8 "$kind"
    fi
    write_row mixed8 "$kind" mixed
    write_row set8 "$kind" set
    write_row set1 "$kind" set --window 1
    write_row mixed1 "$kind" mixed --window 1
    write_row large1 "$kind" set --window 1 --size 10000
    if wants single; then
        for role in leader follower; do
            run_bench set --sessions 1 --window 1 "${timing[@]}" --server-pid "$(pids)" \
                --servers "127.0.0.1:$(port_of "$(with_role "$role")")"
            record single "setData p50, $role" us less "$kind" "$(figure .latency_us.p50)"
        done
    fi
    write_row multi1 "$kind" multi --create --retain 20 --window 1
    # These fill the heap, so they warm up with a tree of constant size.
    local timing=(--duration "$duration" --warmup "$warmup")
    warm_up_for multi1-bulk "$kind" multi --create --retain 20 --window 1
    write_row multi1-bulk "$kind" multi --create --keep --window 1
    warm_up_for create8 "$kind" create --retain 200
    write_row create8 "$kind" create --keep
}

# Kills the leader again and again.
measure_kills() {
    local kind=$1 count=$2 row="kill$2" round leader outages=()
    wants "$row" || return 0
    start_cluster "$kind" "$count"
    for ((round = 0; round < kills; round++)); do
        leader=$(with_role leader) || die "no leader"
        run_bench outage --servers "$servers" --kill "$(pid_of "$leader")" --warmup 2 --duration 6
        outages+=("$(figure .outage_ms)")
        zk_cluster start --wait 60 >/dev/null 2>&1 || die "node $leader does not come back"
    done
    record "$row" 'outage, median' ms less "$kind" \
        "$(printf '%s\n' "${outages[@]}" | median)"
    record "$row" 'outage, longest' ms less "$kind" \
        "$(printf '%s\n' "${outages[@]}" | sort -n | tail -n 1)"
}

# caught_up ID: seconds until the node has what the leader has.
caught_up() {
    local began=$1 id=$2 goal now
    goal=$(zxid_of "$(with_role leader)")
    while [[ $(zxid_of "$id" || true) != "$goal" ]]; do
        now=$(now_us)
        ((now - ${began/./} < 300000000)) || die "node $id has not caught up after 300 s"
        sleep 0.01
    done
    awk -v a="$began" -v b="$(now_s)" 'BEGIN { print b - a }'
}

measure_catch_up() {
    local kind=$1 follower began
    wants lagging empty || return 0
    # No snapshot: what is missing is read from the log.
    start_cluster "$kind" 3 --conf snapCount=100000000 --conf snapshotSizeFactor=1000000
    follower=$(with_role follower)
    if wants lagging; then
        zk_cluster stop "$follower" >/dev/null
        run_bench set --count "$lag_txns" --servers "$(others "$follower")"
        began=$(now_s)
        zk_cluster start "$follower" --wait 0 >/dev/null
        record lagging "follower $lag_txns txns behind" s less "$kind" "$(caught_up "$began" "$follower")"
    fi
    if wants empty; then
        say "  filling with $million nodes"
        run_bench create --count "$million" --keep --servers "$servers"
        zk_cluster stop "$follower" >/dev/null
        rm -rf "$cluster/$follower/data/version-2"
        began=$(now_s)
        zk_cluster start "$follower" --wait 0 >/dev/null
        record empty "empty disk, $million nodes" s less "$kind" "$(caught_up "$began" "$follower")"
    fi
}

kinds=(java ours)
[[ -z $only ]] || kinds=("$only")

for ((pair = 1; pair <= pairs; pair++)); do
    say "pair $pair of $pairs"
    if [[ -z $only || $only == limit ]]; then
        measure_limits
    fi
    [[ $only == limit ]] && continue
    for stage in measure_start measure_load measure_busy_host measure_storms measure_catch_up; do
        for kind in "${kinds[@]}"; do
            "$stage" "$kind"
        done
    done
    # So many kills are pairs enough.
    if ((pair == 1)); then
        for count in 3 5; do
            for kind in "${kinds[@]}"; do
                measure_kills "$kind" "$count"
            done
        done
    fi
    remove_cluster
done

publish_table
