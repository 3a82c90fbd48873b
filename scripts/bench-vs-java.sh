#!/usr/bin/env bash
# Measures Java ZooKeeper and zabkeeper in turn on this machine, with fresh data directories, and
# the machine's bare limits beside them. docs/reference/benchmarks.md has the method.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() {
    cat <<'EOF'
Usage: scripts/bench-vs-java.sh [OPTION]...

  --rows LIST       only these rows, separated by commas (--list names them)
  --pairs N         pairs of runs, Java and zabkeeper in turn (default 3); medians are reported
  --quick           short runs and small trees, one pair: a check, not a measurement
  --duration S      seconds per run (default 10)
  --dir DIR         directory for data, removed afterwards (default: below TMPDIR); its disk is
                    what is measured
  --markdown FILE   write the table as Markdown; "-" is standard output
  --json FILE       write all figures and the medians as JSON
  --only KIND       java, ours or limit: no pairs, only this one
  --nodes N         size of the tree in the rows with 1,000,000 nodes; Java's heap grows with it
  --tls-key KIND    rsa (2048 bits, default) or ec (P-256): the key of the rows with TLS
  --tls-client-auth none (default) or need: whether the servers ask for a certificate in these rows
  --collector NAME  G1 or Parallel (default: the one that is faster in a trial)
  --list            name the rows and stop

Each pair has fresh servers, which are warmed up until they are steady. The ratio is the median of the
pairs' ratios, and snapshots are counted from the start of the warm-up. A digit in a load's name is the
number of requests in flight. These rows need more explanation:
  create8, create32 bulk loads, in which zabkeeper postpones its snapshot
  churn8            create and delete in turn, on a tree of 100,000 znodes
  set-half          p99 of setData at half the rate that Java reached in set8
  children          getChildren of 1,000 names
  watch             one-shot watches of 100 sessions on one znode
  idle-sessions     10,000 sessions that only ping
  reconnect         the time until all of those are back after their connections broke
  start-log         a start with a million znodes in logs; Java gets a heap of 2 GiB
  rss-million       the memory of that tree; Java gets a heap of 1,500 MiB
  snapshot-stall    latency of 2,000 setData a second while that tree is snapshotted
  tls-unfinished    p99 of getData beside 2,000 unfinished handshakes
  browse            p99 of getData beside a user of the admin page

Java is found by, in this order:
  ZK_JAVA           a launcher, called as: $ZK_JAVA server CONF (JAVA_OPTS has the heap size)
  ZOOKEEPER_HOME    a directory with lib/*.jar
  ZooKeeper 3.10.0, which is fetched into target/releases unless ZABKEEPER_NO_INSTALL is set
  /usr/share/java/zookeeper.jar (Debian's package)
ZABKEEPER or ZABKEEPER_BIN is the binary; by default target/release/zabkeeper, built when missing.

Example: ZOOKEEPER_HOME=/opt/apache-zookeeper-3.9.4-bin scripts/bench-vs-java.sh --quick --rows get8,set8
EOF
}

rows_all=(get8 get1 mixed8 set8 set32 set8-1000 create8 create32 churn8 single set-half connect
    children watch idle-rss idle-sessions reconnect start-empty start-log start-snapshot rss-million snapshot-stall
    tls-get8 tls-set8 tls-connect tls-idle tls-unfinished browse large-host)

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)
rows=${rows_all[*]}
pairs=3 duration=10 warmup=5 markdown='' json='' only='' parent=${TMPDIR:-/tmp}
million=1000000 idle_sessions=10000 idle_seconds=40 stall_seconds=40 stall_rate=2000
tls_key=rsa tls_client_auth=none tls_idle_sessions=5000 unfinished=2000 unfinished_rate=10000
browse_rate=10000 browse_runs=3

# shellcheck source=scripts/lib/bench-common.sh
. "$root/scripts/lib/bench-common.sh"
# shellcheck source=scripts/lib/bench-servers.sh
. "$root/scripts/lib/bench-servers.sh"
# shellcheck source=scripts/lib/bench-method.sh
. "$root/scripts/lib/bench-method.sh"

make_quick() {
    pairs=1 duration=3 warmup=2 million=100000 idle_sessions=1000 idle_seconds=12
    stall_seconds=15 tls_idle_sessions=500 unfinished=200 browse_runs=1 warmup_limit=2
    collector=$(collector_name)
}
own_option() {
    own_arg_count=2
    case $1 in
    --nodes) million=${2:?--nodes N} ;;
    --tls-key) tls_key=${2:?--tls-key KIND} ;;
    --tls-client-auth) tls_client_auth=${2:?--tls-client-auth none or need} ;;
    *) return 1 ;;
    esac
}
parse_options "$@"
[[ $million =~ ^[1-9][0-9]*$ ]] || die "--nodes: not a number: $million"
[[ $tls_key =~ ^(rsa|ec)$ ]] || die "--tls-key: rsa or ec"
[[ $tls_client_auth =~ ^(none|need)$ ]] || die "--tls-client-auth: none or need"

# ---------------------------------------------------------------- what is measured

find_zabkeeper
make_work
if [[ $only != ours && $only != limit ]]; then
    choose_java
    choose_collector 1
fi

bench() { measure_servers "$@"; }

# load_row ROW KIND COMMAND...: runs the command and records it, if the row is wanted.
load_row() {
    wants "$1" || return 0
    "${@:3}"
    record_load "$1" "$2"
}

# ---------------------------------------------------------------- the stages

timing=(--duration "$duration" --warmup "auto:$warmup_limit")
# For a load that fills the heap, or that must keep time with another. One with $timing comes before it.
fixed_timing=(--duration "$duration" --warmup "$warmup")
# For a bare server whose file grows as a log does.
writes=(--fdatasync --unwritten --dir "$work")

# bare ARG...: a run against a bare server with one thread, which is faster than one for each client. It
# needs no warm-up, and has no snapshots to wait for.
bare() { run_bench echo --one-thread --warmup 1 --duration "$(jq -n "$duration / 2")" "$@"; }

measure_limits() {
    local echo_p50 row
    load_row get8 limit bare
    load_row get1 limit run_bench echo --window 1 "${timing[@]}"
    for row in set8 create8; do
        wants "$row" || continue
        load_row "$row" limit bare --workload "${row%8}" "${writes[@]}"
        # No log can do this, because its records have to stay.
        bare --workload "${row%8}" --fdatasync --dir "$work"
        record "$row" 'overwriting its file' ops/s more limit "$(figure .throughput)"
    done
    load_row churn8 limit bare --workload create "${writes[@]}"
    if wants single; then
        run_bench echo --sessions 1 --window 1 "${timing[@]}"
        echo_p50=$(figure .latency_us.p50)
        record single 'getData p50' us less limit "$echo_p50"
        run_bench fdatasync "$work" --duration "$duration"
        record single 'setData p50' us less limit "$(figure ".latency_us.p50 + $echo_p50")"
    fi
    load_row connect limit run_bench echo --workload connect --sessions 32 "${writes[@]}" \
        "${timing[@]}"
    load_row watch limit run_bench echo --workload watch --one-thread "${timing[@]}"
    ! wants snapshot-stall || measure_stall_limit
}

# A bare server that syncs, while another program writes as much as a snapshot now and then.
measure_stall_limit() {
    local blocks=$((million * 227 / 524288 + 1)) writer
    touch "$work/go-on"
    while [[ -e $work/go-on ]]; do
        dd if=/dev/zero of="$work/other" bs=512k count="$blocks" oflag=dsync status=none
        sleep 6
    done &
    writer=$!
    run_bench echo --workload set "${writes[@]}" --rate "$stall_rate" --window 0 \
        --duration "$stall_seconds" --warmup 1
    record_stall limit
    rm "$work/go-on"
    wait "$writer"
    rm -f "$work/other"
}

# record_stall KIND: what a load as an open loop has noticed of snapshots.
record_stall() {
    record snapshot-stall 'longest latency' ms less "$1" "$(figure '.latency_us.max / 1000')"
    record snapshot-stall 'longest silence' ms less "$1" "$(figure '.stall_max_us / 1000')"
    record snapshot-stall p99 ms less "$1" "$(figure '.latency_us.p99 / 1000')"
    record snapshot-stall p99.9 ms less "$1" "$(figure '.latency_us.p999 / 1000')"
}

half_rate=''
measure_load() {
    local kind=$1 dir=$work/load
    wants get8 get1 mixed8 set8 set32 set8-1000 create8 create32 churn8 single set-half connect children \
        watch || return 0
    start_server "$kind" "$dir" 1g
    first_read "$dir"
    load_row get8 "$kind" bench get "${timing[@]}"
    load_row get1 "$kind" bench get --window 1 "${timing[@]}"
    steady_row mixed8 "$kind" "$dir/data" bench mixed --read-percent 90 "${timing[@]}"
    load_row children "$kind" bench children --names 1000 "${timing[@]}"
    load_row watch "$kind" bench watch --sessions 100 "${timing[@]}"
    steady_row set8 "$kind" "$dir/data" bench set "${timing[@]}"
    if wants set-half && [[ $kind == java ]]; then
        wants set8 || bench set "${timing[@]}"
        half_rate=$(figure '.throughput / 2 | floor')
        run_bench echo --workload set "${writes[@]}" --rate "$half_rate" --window 0 \
            "${timing[@]}"
        record set-half p99 ms less limit "$(figure '.latency_us.p99 / 1000')"
    fi
    if wants set-half; then
        [[ -n $half_rate ]] || die "set-half needs Java's rate: not with --only ours"
        bench set --rate "$half_rate" --window 0 "${timing[@]}"
        record set-half rate ops/s more "$kind" "$(figure .throughput)"
        record set-half p99 ms less "$kind" "$(figure '.latency_us.p99 / 1000')"
        record set-half 'CPU per operation' us less "$kind" \
            "$(figure .server.cpu_us_per_op)"
    fi
    steady_row set32 "$kind" "$dir/data" bench set --window 32 "${timing[@]}"
    steady_row set8-1000 "$kind" "$dir/data" bench set --sessions 1000 "${timing[@]}"
    if wants single; then
        bench get --sessions 1 --window 1 "${timing[@]}"
        record single 'getData p50' us less "$kind" "$(figure .latency_us.p50)"
        bench set --sessions 1 --window 1 "${timing[@]}"
        record single 'setData p50' us less "$kind" "$(figure .latency_us.p50)"
    fi
    # More places at a time than Java's backlog of 50 would measure lost SYNs.
    load_row connect "$kind" bench connect --sessions 32 "${timing[@]}"
    steady_row churn8 "$kind" "$dir/data" bench create --retain 1000 "${timing[@]}"
    warm_up_for create8 "$kind" create --retain 1000
    steady_row create8 "$kind" "$dir/data" bench create --keep "${fixed_timing[@]}"
    warm_up_for create32 "$kind" create --window 32 --retain 1000
    steady_row create32 "$kind" "$dir/data" bench create --window 32 --keep "${fixed_timing[@]}"
    stop_server
    rm -rf "$dir"
}

measure_idle() {
    local kind=$1 dir=$work/idle run
    wants idle-rss idle-sessions reconnect start-empty || return 0
    if wants start-empty; then
        # The second start: the first one makes the data directory.
        for run in 1 2; do
            start_server "$kind" "$dir" 1g
            first_read "$dir"
            stop_server
            ((run == 1)) || record start-empty 'start to first read' ms less "$kind" "$took"
        done
    fi
    if wants idle-rss idle-sessions reconnect; then
        start_server "$kind" "$dir" 1g
        first_read "$dir"
        sleep 3
        wants idle-rss && record idle-rss 'resident memory' MiB less "$kind" "$(rss_mib)"
    fi
    if wants idle-sessions; then
        bench idle --sessions "$idle_sessions" --duration "$idle_seconds" --warmup 2
        record idle-sessions 'memory per session' KiB less "$kind" \
            "$(figure .server_rss_kb_per_session)"
        record idle-sessions 'ping p99' ms less "$kind" "$(figure '.latency_us.p99 / 1000')"
        record idle-sessions 'ping max' ms less "$kind" "$(figure '.latency_us.max / 1000')"
        record idle-sessions 'sessions lost' '' less "$kind" "$(figure .sessions_lost)"
        record idle-sessions 'CPU per ping' us less "$kind" "$(figure .server.cpu_us_per_op)"
    fi
    if wants reconnect; then
        bench reconnect --sessions "$idle_sessions"
        record reconnect 'all are back' ms less "$kind" "$(figure '.latency_us.max / 1000')"
        record reconnect 'sessions lost' '' less "$kind" "$(figure .sessions_lost)"
    fi
    stop_server
    rm -rf "$dir"
}

measure_million() {
    local kind=$1 dir=$work/million millions=$(((million + 999999) / 1000000))
    local heap=$((2 * millions))g
    wants start-log start-snapshot rss-million snapshot-stall || return 0
    start_server "$kind" "$dir" "$heap" snapCount=100000000
    first_read "$dir"
    say "  filling with $million nodes"
    bench create --count "$million" --keep
    stop_server

    # The fill has left an empty snapshot and log files.
    start_server "$kind" "$dir" "$heap" snapCount=100000000
    first_read "$dir"
    wants start-log && record start-log 'start to first read' ms less "$kind" "$took"
    if ! wants start-snapshot rss-million snapshot-stall; then
        stop_server
        rm -rf "$dir"
        return 0
    fi
    # A server snapshots what it has read from log files, before or after the first answer.
    wait_for_snapshot "$dir" || say "  no snapshot after the start: start-snapshot reads the log"
    stop_server

    # A Java server with enough heap takes it: 1 GiB is too little for this tree, this is just enough.
    if wants rss-million; then
        start_server "$kind" "$dir" $((1500 * millions))m snapCount=100000000
        first_read "$dir"
        sleep 5
        record rss-million 'resident memory' MiB less "$kind" "$(rss_mib)"
        stop_server
    fi
    if ! wants start-snapshot snapshot-stall; then
        rm -rf "$dir"
        return 0
    fi

    # Java snapshots after snapCount/2 to snapCount transactions.
    start_server "$kind" "$dir" "$heap" snapCount=20000
    first_read "$dir"
    wants start-snapshot && record start-snapshot 'start to first read' ms less "$kind" "$took"
    if wants snapshot-stall; then
        bench set --rate "$stall_rate" --window 0 --duration "$stall_seconds" \
            --warmup "auto:$((warmup_limit / 4))"
        record_stall "$kind"
        local snapshots
        snapshots=$(find "$dir/data/version-2" -name 'snapshot.*' -newer "$dir/zoo.cfg" | wc -l)
        say "  $snapshots snapshots since the start"
    fi
    stop_server
    rm -rf "$dir"
}

# Peak memory on this host, and on a simulated one with 128 processors and huge pages.
measure_large_host() {
    local kind=$1 dir=$work/large-host library=$work/preload.so host preload
    wants large-host || return 0
    if [[ ! -e $library ]] && ! { grep -qsv '\[never]' /sys/kernel/mm/transparent_hugepage/enabled &&
        rustc --edition=2024 --crate-type=cdylib -O "$root/tests/hosts/preload.rs" -o "$library"; }; then
        say "  left out: the row large-host, which needs rustc and transparent huge pages"
        return 0
    fi
    for host in this large; do
        preload=''
        [[ $host == this ]] || preload=$library
        LD_PRELOAD=$preload start_server "$kind" "$dir" 256m
        first_read "$dir"
        [[ -z $preload ]] || grep -qF "$preload" "/proc/$server_pid/maps" || die "cannot preload $preload"
        bench set --sessions 600 --window 1 --count 1800
        record large-host "600 clients, $host host" MiB less "$kind" "$(peak_mib)"
        stop_server
        LD_PRELOAD=$preload start_server "$kind" "$dir" $((1500 * ((million + 999999) / 1000000)))m
        first_read "$dir"
        bench create --count "$million" --keep
        record large-host "$million nodes, $host host" MiB less "$kind" "$(peak_mib)"
        stop_server
        rm -rf "$dir"
    done
}

peak_mib() { awk '/^VmHWM:/ { printf "%.1f", $2 / 1024 }' "/proc/$server_pid/status"; }

# tls_bench ARG...: a run against the port with TLS.
tls_bench() {
    local options=(--tls-trust-store "$work/trust.pem")
    [[ $tls_client_auth == none ]] || options+=(--tls-key-store "$work/server.pem")
    run_bench "$@" --servers "127.0.0.1:$secure_port" --server-pid "$server_pid" "${options[@]}"
}

# tls_row ROW KIND COMMAND...: measures it over TLS, and what share of the same server's plain port it
# reaches.
tls_row() {
    wants "$1" || return 0
    local throughput
    tls_bench "${@:3}"
    record_load "$1" "$2"
    throughput=$(figure .throughput)
    bench "${@:3}"
    record "$1" 'share of plain' % more "$2" "$(figure "$throughput / .throughput * 100")"
}

measure_tls() {
    local kind=$1 dir=$work/tls
    wants tls-get8 tls-set8 tls-connect tls-idle tls-unfinished || return 0
    prepare_tls
    if wants tls-get8 tls-set8 tls-connect tls-unfinished; then
        start_server "$kind" "$dir" 1g "${tls_lines[@]}"
        first_read "$dir"
        tls_row tls-get8 "$kind" get "${timing[@]}"
        tls_row tls-set8 "$kind" set "${timing[@]}"
        tls_row tls-connect "$kind" connect --sessions 32 "${timing[@]}"
        ! wants tls-unfinished || measure_unfinished "$kind"
        stop_server
        rm -rf "$dir"
    fi
    if wants tls-idle; then
        start_server "$kind" "$dir" 1g "${tls_lines[@]}"
        first_read "$dir"
        sleep 3
        tls_bench idle --sessions "$tls_idle_sessions" --duration "$idle_seconds" --warmup 2
        record tls-idle 'memory per session' KiB less "$kind" \
            "$(figure .server_rss_kb_per_session)"
        record tls-idle 'ping p99' ms less "$kind" "$(figure '.latency_us.p99 / 1000')"
        record tls-idle 'sessions lost' '' less "$kind" "$(figure .sessions_lost)"
        stop_server
        rm -rf "$dir"
    fi
}

# Clients that never finish their handshake, and what the others notice of them.
measure_unfinished() {
    local kind=$1 file=$work/unfinished.json beside
    local load=(get --rate "$unfinished_rate" --window 0)
    tls_bench "${load[@]}" "${timing[@]}"
    record tls-unfinished 'p99 alone' ms less "$kind" "$(figure '.latency_us.p99 / 1000')"
    # They come one after the other during its warm-up, and are there for the whole load.
    "$bin" bench unfinished --sessions "$unfinished" --warmup "$warmup" \
        --duration "$(jq -n "$warmup + $duration + 1")" --servers "127.0.0.1:$secure_port" \
        --tls-trust-store "$work/trust.pem" --json "$file" >/dev/null &
    beside=$!
    sleep "$warmup"
    tls_bench "${load[@]}" "${fixed_timing[@]}"
    wait "$beside" || say "  trouble: $(jq -r .trouble "$file")"
    record tls-unfinished 'p99 beside them' ms less "$kind" "$(figure '.latency_us.p99 / 1000')"
    report=$(<"$file")
    record tls-unfinished 'dropped after, longest' s less "$kind" \
        "$(figure '.latency_us.max / 1000000')"
    record tls-unfinished 'not dropped' '' less "$kind" "$(figure .unanswered)"
}

# What clients notice of somebody who looks at the page of the admin server. Java has no such page.
measure_browse() {
    local dir=$work/browse admin person run
    wants browse && [[ $1 == ours ]] || return 0
    command -v python3 >/dev/null || die "python3 is needed for the row browse"
    admin=$(free_port)
    start_server ours "$dir" 1g snapCount=100000000 admin.enableServer=true \
        admin.serverAddress=127.0.0.1 "admin.serverPort=$admin" admin.page.enabled=true
    first_read "$dir"
    say "  filling with $million nodes"
    bench create --count "$million" --keep --root /browsed
    # In turns, because one stall of the machine makes a p99.
    for ((run = 1; run <= browse_runs; run++)); do
        measure_readers alone
        browse "$admin" "$(jq -n "$warmup + $duration")" >"$work/browse.txt" &
        person=$!
        measure_readers 'beside the page'
        wait "$person" || die "the page does not answer"
        say "  $(<"$work/browse.txt")"
    done
    stop_server
    rm -rf "$dir"
}

measure_readers() { # WHEN
    bench get --rate "$browse_rate" --window 0 "${fixed_timing[@]}"
    record browse "p99 $1" ms less ours "$(figure '.latency_us.p99 / 1000')"
    record browse "longest $1" ms less ours "$(figure '.latency_us.max / 1000')"
}

# browse PORT SECONDS: asks as the page's script does for somebody who opens five nodes a second in the
# largest directory below /browsed, and pages through it. That script asks for the figures only every
# two seconds.
browse() {
    python3 - "$@" <<'EOF'
import http.client, json, sys, time, urllib.parse

port, seconds = int(sys.argv[1]), float(sys.argv[2])
connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
count, longest = 0, 0.0

def ask(path, /, **parameters):
    global count, longest
    began = time.monotonic()
    connection.request("GET", f"/page/{path}?{urllib.parse.urlencode(parameters)}")
    response = connection.getresponse()
    content = response.read()
    if response.status != 200:
        sys.exit(f"{path} {parameters}: {response.status} {content[:200]}")
    count, longest = count + 1, max(longest, time.monotonic() - began)
    return json.loads(content)

def largest_below(path):
    children = ask("node", path=path)["children"]
    inner = [child for child in children if child.get("child_count")]
    if not inner:
        return path
    best = max(inner, key=lambda child: child["child_count"])
    return largest_below(path.rstrip("/") + "/" + best["name"])

directory, after, seen = largest_below("/browsed"), {}, 0
end = time.monotonic() + seconds
while time.monotonic() < end:
    ask("overview")
    seen = ask("history", since=seen)["last"]
    ask("clients")
    children = ask("node", path=directory, **after)["children"]
    after = {"after": children[-1]["name"]} if children else {}
    if children:
        ask("node", path=f"{directory}/{children[0]['name']}")
    time.sleep(0.2)
print(f"{count} requests of the page, the longest took {longest * 1000:.1f} ms")
EOF
}

kinds=(java ours)
[[ -z $only ]] || kinds=("$only")

for ((pair = 1; pair <= pairs; pair++)); do
    say "pair $pair of $pairs"
    if [[ -z $only || $only == limit ]]; then
        measure_limits
    fi
    [[ $only == limit ]] && continue
    for stage in measure_load measure_idle measure_million measure_large_host measure_tls measure_browse; do
        for kind in "${kinds[@]}"; do
            "$stage" "$kind"
        done
    done
done

publish_table
