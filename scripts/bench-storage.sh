#!/usr/bin/env bash
# Measures what snapshots and crashes cost: on a slow disk, in space, and for clients of a large tree.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() {
    cat <<'END'
Usage: scripts/bench-storage.sh [OPTION]...

  --rows LIST       separated by commas (default: all)
                      follower  an empty follower gets 1 GB, with 50 ms for each sync; also Java
                      snapshot  the admin command writes 200 MB to that disk; also beside writes
                      kills     the space in use after 40 kills with one write each
                      million   start, failover, and writes during snapshots, with a million nodes
                      start     one server with that tree: time and bytes read, by its old files
                      rehearse  `zabkeeper rehearse` beside Java with that tree, and with a tenth
  --only KIND       java or ours
  --collector NAME  G1 (default) or Parallel
  --pairs N         repetitions (default 1)
  --duration S      seconds of writes during snapshots (default 10)
  --quick           tiny sizes: a check, not a measurement
  --dir DIR         directory for 6 GB of data, removed afterwards (default: below TMPDIR)
  --markdown FILE   write the table; --json FILE: write all figures

Java is found as bench-vs-java.sh finds it: ZK_JAVA, ZOOKEEPER_HOME, 3.10.0 or Debian's package.
ZABKEEPER is the binary to measure; by default target/release/zabkeeper, built when missing.
END
}

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)
# shellcheck source=scripts/lib/bench-common.sh
. "$root/scripts/lib/bench-common.sh"

rows_all=(follower snapshot kills million start rehearse)
rows=${rows_all[*]} pairs=1 duration=10 parent=${TMPDIR:-/tmp} markdown='' json='' only=''
follower_mb=1000 snapshot_mb=200 kills=40 nodes=1000000 rounds=5 rate=2000
make_quick() { follower_mb=5 snapshot_mb=5 kills=3 nodes=2000 rounds=1 rate=100 duration=1; }
own_option() { return 1; }
parse_options "$@"
# A rehearsal needs both kinds.
[[ -z $only || $rows != "${rows_all[*]}" ]] || rows=${rows% rehearse}
for tool in strace curl; do
    command -v "$tool" >/dev/null || die "$tool is needed"
done

needs_admin=yes JAVA_OPTS=${JAVA_OPTS:--Xmx2g}
# shellcheck source=scripts/lib/bench-servers.sh
. "$root/scripts/lib/bench-servers.sh"
# shellcheck source=scripts/lib/bench-method.sh
. "$root/scripts/lib/bench-method.sh"
find_zabkeeper
make_work
if { [[ $only != ours ]] && wants follower; } || wants rehearse; then choose_java; fi

# start_slow ID: starts a node whose syncs take 50 ms more. The tracer ends with the node.
start_slow() {
    in_cluster_environment strace -qq -f --seccomp-bpf -o /dev/null -e trace=fsync,fdatasync \
        -e inject=fsync,fdatasync:delay_enter=50ms \
        "$root/scripts/zkCluster.sh" start "$1" --wait 0 --dir "$cluster" >/dev/null &
}

# fill MB SERVERS
fill() { run_bench create --count $(($1 * 20)) --size 50000 --sessions 10 --keep --servers "$2"; }

# await_write ID SINCE
await_write() {
    run_bench first-read --write --server "127.0.0.1:$(port_of "$1")" --since "$2" --timeout 120
}

# take_snapshot ID: prints the seconds.
take_snapshot() {
    local port
    port=$(jq -e --arg id "$1" '.nodes[$id].admin_port' "$cluster/cluster.json") ||
        die "node $1 has no admin port"
    sleep 0.3 # The command's rate limit.
    curl -fsS --noproxy '*' -o /dev/null -w '%{time_total}' -H 'Authorization: digest bench:bench' \
        "http://127.0.0.1:$port/commands/snapshot?streaming=false"
}

measure_follower() {
    local began
    start_cluster "$kind" 3 --conf initLimit=10
    zk_cluster stop 1 >/dev/null
    await_write 2 "$(now_s)"
    await_write 3 "$(now_s)"
    fill "$follower_mb" "$(others 1)"
    rm -rf "$cluster/1/data/version-2"
    truncate -s 0 "$cluster/1/log"
    began=$(now_s)
    start_slow 1
    await_write 1 "$began"
    record follower "$follower_mb MB to first write" s less "$kind" "$(figure '.latency_us.max / 1e6')"
    record follower attempts '' less "$kind" "$(grep -c 'FOLLOWING - LEADER' "$cluster/1/log")"
}

measure_snapshot() {
    local seconds writer
    start_cluster "$kind" 1
    zk_cluster stop >/dev/null
    start_slow 1
    await_write 1 "$(now_s)"
    fill "$snapshot_mb" "$servers"
    seconds=$(take_snapshot 1)
    record snapshot "$snapshot_mb MB" s less "$kind" "$seconds"
    "$bin" bench set --servers "$servers" --sessions 1 --nodes 1 --duration 600 >/dev/null 2>&1 &
    writer=$!
    seconds=$(take_snapshot 1) || seconds=''
    kill "$writer"
    record snapshot "$snapshot_mb MB beside writes" s less "$kind" "${seconds:?the snapshot has failed}"
}

measure_kills() {
    local round
    start_cluster "$kind" 1
    for ((round = 0; round < kills; round++)); do
        zk_cluster start --wait 0 >/dev/null
        await_write 1 "$(now_s)"
        zk_cluster kill 1 >/dev/null
    done
    record kills "in use after $kills" MiB less "$kind" "$(du -sm "$cluster/1/data" | cut -f1)"
}

# The table has the median of the rounds.
measure_million() {
    local round leader began taker
    start_cluster "$kind" 3
    run_bench create --count "$nodes" --keep --servers "$servers"
    for round in 1 2 3; do take_snapshot "$round" >/dev/null; done
    leader=$(with_role leader) || die "no leader"
    touch "$work/taking"
    while [[ -e $work/taking ]]; do take_snapshot "$leader" >/dev/null; done &
    taker=$!
    run_bench set --servers "$servers" --rate "$rate" --window 0 --warmup 1 --duration "$duration"
    rm "$work/taking"
    wait "$taker" || die "a snapshot has failed"
    record million 'p99 during snapshots' ms less "$kind" "$(figure '.latency_us.p99 / 1000')"
    for ((round = 0; round < rounds; round++)); do
        printf '%s\n' "$cluster"/[123]/data | xargs -d '\n' -I {} "$bin" purge-txn-log {} -n 3 >/dev/null
        leader=$(with_role leader) || die "no leader"
        run_bench outage --servers "$servers" --kill "$(pid_of "$leader")" --warmup 4 --duration 4
        record million failover ms less "$kind" "$(figure .outage_ms)"
        zk_cluster stop >/dev/null
        began=$(now_s)
        zk_cluster start --wait 0 >/dev/null
        await_write $((leader % 3 + 1)) "$began"
        record million 'start to first write' ms less "$kind" "$(figure '.latency_us.max / 1000')"
        zk_cluster status --wait 60 >/dev/null
    done
}

measure_start() {
    local old round began
    for old in $((rounds * 2)) $((rounds * 20)); do
        start_cluster "$kind" 1
        # Each start leaves a log and a snapshot.
        for ((round = 0; round < old; round++)); do
            run_bench create --count 500 --sessions 1 --servers "$servers"
            zk_cluster restart >/dev/null
        done
        run_bench create --count "$nodes" --keep --servers "$servers"
        # The first of these starts still replays a log, and does not count.
        for ((round = 0; round <= rounds; round++)); do
            zk_cluster stop >/dev/null
            began=$(now_s)
            zk_cluster start --wait 0 >/dev/null
            await_write 1 "$began"
            ((round > 0)) || continue
            record start "first write, $old old logs" ms less "$kind" "$(figure '.latency_us.max / 1000')"
            record start "read, $old old logs" KiB less "$kind" \
                "$(awk '$1 == "rchar:" { print $2 / 1024 }' "/proc/$(pid_of 1)/io")"
        done
    done
}

measure_rehearse() {
    local count began
    for count in $((nodes / 10)) "$nodes"; do
        start_cluster java 1
        run_bench create --count "$count" --keep --servers "$servers"
        began=$(now_s)
        report=$("$bin" rehearse "$cluster/1/zoo.cfg" --work-dir "$work" --json) ||
            die "the rehearsal has failed: $report"
        record rehearse "$count nodes" s less "$kind" "$(figure "$(now_s) - $began")"
        record rehearse "$count nodes, own memory" MiB less "$kind" "$(figure '.own_peak_bytes / 1048576')"
    done
}

for ((pair = 1; pair <= pairs; pair++)); do
    for row in $rows; do
        for kind in ${only:-java ours}; do
            [[ $kind != ours && $row != follower ]] || "measure_$row"
        done
    done
done
publish_table
