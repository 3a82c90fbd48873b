# The sections and rows of bench-publish.sh; to be sourced. page.jq has their titles.
#
# A section starts and warms up the servers of each kind once. They then take turns with short samples,
# so that a slow minute of the machine hits all of them.
# shellcheck shell=bash disable=SC2034,SC2154 # The caller sets those, and reads these.

sections_all=(server ensemble zone failover memory)
declare -A rows_of=(
    [server]='writers single set8 get8 watch-recursive connect tls-get8'
    [ensemble]='set1 mixed1 ten rate idle multi1 large1'
    [zone]='zone-ten zone-single'
    [failover]='start3 kill3 frozen3'
    [memory]='start-empty idle-rss start-snapshot rss-million rss-deleted least-heap'
)
read -ra rows_all <<<"$(for section in "${sections_all[@]}"; do printf '%s ' "${rows_of[$section]}"; done)"

million=1000000 minute=60 heap_steps=4 tls_key=rsa tls_client_auth=none
declare -A dir_of secure_port_of

# ---------------------------------------------------------------- taking turns

# start_warm COUNT SECONDS: so many servers of each kind, warmed up for at most so long.
start_warm() {
    local kind
    members=$1 row_limit=$((warmup_limit / 5))
    for kind in "${kinds[@]}"; do
        if [[ $kind == java && -z $collector$(collector_of_options) ]]; then
            race_collectors "$1" "$2"
            dir_of[java]=$work/$collector
        else
            say "$kind"
            dir_of[$kind]=$work/$kind
            start_servers "$kind" "$work/$kind" "$1"
            warm_up "$2"
        fi
    done
}

# in_turns KINDS COMMAND...: runs the command for each pair and kind. Every second pair is in reverse.
in_turns() {
    local pair kind order=$1
    for ((pair = 1; pair <= pairs; pair++)); do
        for kind in $order; do "${@:2}"; done
        order=$(tr ' ' '\n' <<<"$order" | tac)
    done
}

# in_short_turns COMMAND...: with three times the samples in the same time. For rows that follow the
# disk's latency, which can double for seconds on a shared host.
in_short_turns() { pairs=$((pairs * 3)) duration=$(jq -n "$duration / 3") "$@"; }

# in_long_turns COMMAND...: for the README's rates. A short sample can miss every snapshot and every
# garbage collection, so these are long, and both are counted.
in_long_turns() { duration=$long_duration counts_pauses=1 "$@"; }

# row ROW LOAD BARE_LOAD [ARG]...: LOAD is a function and its first arguments, and BARE_LOAD the options
# of the bare server, if there is one. Both get the other arguments.
row() {
    ! wants "$1" || in_turns "${kinds[*]} ${3:+limit}" sample "$@"
}

# shellcheck disable=SC2086 # The loads are several words.
sample() {
    local warmup=0.3 rate cpu p50 p99 unit log=()
    if [[ $kind == limit ]]; then
        [[ $3 == get* ]] || log=(--fdatasync --unwritten --members "$members" --dir "$work")
        run_bench echo --workload $3 "${log[@]}" "${@:4}" --warmup "$warmup" --duration "$duration"
    else
        # Each new load makes a JVM compile again.
        ((pair > 1)) || warmup=auto:$row_limit
        select_servers "${dir_of[$kind]}"
        if [[ -n ${counts_pauses:-} ]]; then
            count_pauses "$1" "$warmup" $2 "${@:4}"
        else
            $2 "${@:4}" --warmup "$warmup" --duration "$duration"
        fi
        purge
    fi
    read -r rate cpu p50 p99 unit < <(figure \
        '[.throughput, .server.cpu_us_per_op, .latency_us.p50, .latency_us.p99, .unit] | @tsv')
    record "$1" throughput "$unit/s" more "$kind" "$rate"
    record "$1" 'CPU per operation' us less "$kind" "$cpu"
    record "$1" p50 us less "$kind" "$p50"
    record "$1" p99 us less "$kind" "$p99"
}

# count_pauses ROW WARMUP LOAD...: takes a sample, and records the snapshots and collections of all
# its servers. The warm-up is a run of its own, so that its pauses do not count.
count_pauses() {
    local snapshots collections warmup_flaws=''
    if [[ $2 == auto:* ]]; then
        "${@:3}" --warmup "$2" --duration 0
        warmup_flaws=$flaws
    fi
    snapshots=$(snapshot_count) collections=$(collection_count)
    "${@:3}" --warmup 0.3 --duration "$duration"
    flaws+=$warmup_flaws
    record "$1" snapshots count more "$kind" $(($(snapshot_count) - snapshots))
    [[ $kind != java ]] || record "$1" collections count more java $(($(collection_count) - collections))
}

snapshot_count() { find "$server_dir" -path '*/version-2/snapshot.*' | wc -l; }

# The lines of -verbose:gc, since Java 9 and before it.
collection_count() {
    find "$server_dir" -maxdepth 2 -type f \( -name server.log -o -name log \) -exec cat {} + |
        awk '/Pause (Young|Full)|\[(Full )?GC (pause|\()/ { n++ } END { print n + 0 }'
}

# The next sample must not pay for the files of this one.
purge() {
    find "$server_dir" -maxdepth 2 -name data -exec "$bin" purge-txn-log {} -n 3 \; >/dev/null
    sync -f "$work"
}

at_all() { measure_servers "$@"; }

at_follower() { servers=127.0.0.1:$(port_of "$(with_role follower)") measure_servers "$@"; }

over_tls() {
    servers=127.0.0.1:${secure_port_of[$kind]} measure_servers "$@" --tls-trust-store "$work/trust.pem"
}

# ---------------------------------------------------------------- loads

section_server() {
    local kind
    start_warm 1 $((warmup_limit / 2))
    in_short_turns row writers 'at_all set' 'set --one-thread' --window 1
    in_short_turns row single 'at_all set' set --sessions 1 --window 1
    row set8 'at_all set' 'set --one-thread'
    in_long_turns row get8 'at_all get' 'get --one-thread'
    row watch-recursive 'at_all watch --mode recursive' 'recursive-watch --one-thread'
    # More at a time than Java's backlog of 50 would measure lost SYNs.
    row connect 'at_all connect' 'connect --one-thread' --sessions 32
    wants tls-get8 || return 0
    # Java needs Netty for TLS, and the other rows have its default.
    for kind in "${kinds[@]}"; do
        remove_servers "${dir_of[$kind]}"
        prepare_tls
        secure_port_of[$kind]=$secure_port
        start_server "$kind" "${dir_of[$kind]}" 1g "${tls_lines[@]}"
        first_read "${dir_of[$kind]}"
    done
    row_limit=$((warmup_limit / 2)) row tls-get8 'over_tls get' ''
}

section_ensemble() {
    start_warm 3 "$warmup_limit"
    row mixed1 'at_all mixed' 'mixed --one-thread' --window 1
    in_long_turns row set1 'at_all set' 'set --one-thread' --window 1
    row ten 'at_all set' 'set --one-thread' --sessions 10 --window 1
    row rate 'at_all set' 'set --one-thread' --rate 1000 --window 0
    # The logs of this row would fill the disk in a long warm-up, and it runs the code of set1.
    row_limit=$((row_limit / 3)) row large1 'at_all set' 'set --one-thread' --window 1 --size 10000
    row multi1 'at_all multi --create --retain 5' 'multi --one-thread' --window 1
    ! wants idle || measure_idle
}

# The sessions of all kinds stay open meanwhile. Opening them costs far more than keeping them.
measure_idle() {
    local kind holders=()
    for kind in "${kinds[@]}"; do
        select_servers "${dir_of[$kind]}"
        "$bin" bench idle --servers "$servers" --sessions 1000 --duration 86400 >/dev/null &
        holders+=($!)
        until has_idle_sessions; do
            kill -0 $! 2>/dev/null || die "$kind takes no idle sessions"
            sleep 0.2
        done
    done
    [[ -n $quick ]] || sleep 10 # Each session has pinged then.
    in_turns "${kinds[*]}" sample_idle
    kill "${holders[@]}"
}

ask_all() { for id in 1 2 3; do ask "$id" srvr || true; done; }

has_idle_sessions() { ask_all | awk '/^Connections:/ { sum += $2 } END { exit sum < 1000 }'; }

sample_idle() {
    local verdict=''
    select_servers "${dir_of[$kind]}"
    if ((pair == 1)); then
        # A round of this load is a tick.
        "$bin" bench steady --server-pid "$(pids)" --limit $((row_limit / 2)) >/dev/null \
            < <(while sleep 2 && echo; do :; done 2>/dev/null) || verdict=unsteady
    fi
    measure_servers idle --sessions 1 --warmup 0.1 --duration "$duration"
    has_idle_sessions || verdict+=' trouble'
    flaws+=$verdict
    record idle 'CPU time' ms/s less "$kind" "$(figure '.server.cpu_seconds * 1000 / .seconds')"
}

section_zone() {
    reuse_collector ensemble
    start_warm 3 "$warmup_limit"
    row zone-ten 'at_all set' 'set --one-thread' --sessions 10 --window 1
    row zone-single 'at_follower set' 'set --followers-only' --sessions 1 --window 1
}

# ---------------------------------------------------------------- failover

section_failover() {
    local kind
    reuse_collector ensemble
    for kind in "${kinds[@]}"; do
        start_servers "$kind" "$work/$kind" 3
        zk_cluster stop >/dev/null
    done
    in_turns "${kinds[*]}" sample_failover
}

sample_failover() {
    select_servers "$work/$kind"
    local began
    began=$(now_s)
    zk_cluster start --wait 0 >/dev/null
    run_bench first-read --write --server "127.0.0.1:$(port_of 3)" --since "$began"
    ! wants start3 || record start3 'start to first write' ms less "$kind" "$(figure '.latency_us.max / 1000')"
    ! wants frozen3 || sample_outage frozen3 --freeze
    ! wants kill3 || sample_outage kill3
    zk_cluster stop >/dev/null
}

# sample_outage ROW [ARG]...: the writers are at the followers, so that no timeout of a client counts.
sample_outage() {
    local leader deadline=$((SECONDS + 60))
    # A leader that was frozen keeps its role for a moment.
    until [[ $(ask_all | grep -c 'Mode: follower') == 2 ]] && leader=$(with_role leader); do
        ((SECONDS < deadline)) || die "the $kind ensemble is not complete"
        sleep 0.2
    done
    run_bench outage --servers "$(others "$leader")" --kill "$(pid_of "$leader")" "${@:2}" \
        --warmup "$duration" --duration 60 --count 50
    record "$1" outage ms less "$kind" "$(figure .outage_ms)"
}

# ---------------------------------------------------------------- start and memory

section_memory() {
    local kind pair=1 reader readers=()
    ! wants start-empty idle-rss || in_turns "${kinds[*]}" sample_start '' start-empty idle-rss
    ! wants start-snapshot rss-million least-heap || make_tree
    ! wants start-snapshot rss-million || in_turns "${kinds[*]}" sample_start tree start-snapshot rss-million
    if wants rss-deleted; then
        for kind in "${kinds[@]}"; do
            start_server "$kind" "$work/$kind" 1500m
            first_read "$work/$kind"
            measure_servers create --count "$million"
            [[ -z $flaws ]] || die "$kind has not created all znodes"
            { sleep "$minute" && record rss-deleted 'resident memory' MiB less "$kind" "$(rss_mib)"; } &
            readers+=($!)
        done
    fi
    if [[ $only != ours ]] && wants least-heap; then find_least_heap; fi
    for reader in "${readers[@]}"; do wait "$reader"; done
}

# Leaves a snapshot in $work/tree, so that all kinds start from the same files.
make_tree() {
    start_server ours "$work/tree" '' snapCount=100000000
    first_read "$work/tree"
    measure_servers create --count "$million" --keep
    stop_server
    # A server snapshots what it has read from logs.
    start_servers ours "$work/tree" 1
    wait_for_snapshot "$work/tree" || die "no snapshot of $million znodes"
    stop_server
    # Or each start would search them for the snapshot's last transaction.
    rm "$work"/tree/data/version-2/log.*
}

# start_copy KIND FROM HEAP: a server in $work/copy with the data of $work/FROM, or with none.
start_copy() {
    mkdir "$work/copy"
    [[ -z $2 ]] || cp -r "$work/$2/data" "$work/copy"
    sync -f "$work"
    start_server "$1" "$work/copy" "$3"
}

sample_start() { # FROM ROW_OF_TIME ROW_OF_MEMORY
    start_copy "$kind" "$1" 1500m
    first_read "$work/copy"
    record "$2" 'start to first read' ms less "$kind" "$took"
    sleep "$duration"
    record "$3" 'resident memory' MiB less "$kind" "$(rss_mib)"
    remove_servers "$work/copy"
}

# Bisects. G1 can use nearly all of its heap for old objects, so it needs less than Parallel.
find_least_heap() {
    local collector=G1 low=128 high=1152 step heap rss resident=''
    for ((step = 0; step < heap_steps; step++)); do
        heap=$(((low + high) / 2))
        start_copy java tree "${heap}m"
        if does_serve && rss=$(rss_mib) && [[ -n $rss ]]; then high=$heap resident=$rss; else low=$heap; fi
        say "  heap: more than $low MiB, at most $high MiB, after $SECONDS s"
        kill -9 "$server_pid" 2>/dev/null || true # With a full heap it may not answer SIGTERM.
        remove_servers "$work/copy" 2>/dev/null
    done
    if [[ -z $resident ]]; then
        say "  no row least-heap: Java does not serve with $low MiB"
        return
    fi
    record least-heap heap MiB less java "$high"
    record least-heap 'resident memory' MiB less java "$resident"
}

# Whether the server starts within a minute, and then answers 5,000 requests.
does_serve() {
    local deadline=$((SECONDS + 60))
    until "$bin" bench first-read --server "$servers" --timeout 1 >/dev/null 2>&1; do
        { ((SECONDS < deadline)) && kill -0 "$launched" 2>/dev/null; } || return 1
    done
    note_process "$work/copy"
    timeout 30 "$bin" bench mixed --servers "$servers" --sessions 10 --count 5000 --keep >/dev/null 2>&1
}
