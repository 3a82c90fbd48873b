# The samples of a start and of memory. Each has new servers.
# shellcheck shell=bash disable=SC2034,SC2154 # bench-vs-java.sh sets those, and reads these.

# heap MIB: so much for each million znodes. 1 GiB is too little for Java, and 1,500 MiB just enough.
heap() { echo $(($1 * ((million + 999999) / 1000000)))m; }

# mib FIELD [PID]: of /proc/PID/status.
mib() { awk -v field="$1:" '$1 == field { print $2 / 1024 }' "/proc/${2:-$server_pid}/status"; }

fill() { # ARG...
    measure_servers create --count "$million" "$@"
    [[ -z $flaws ]] || die "$kind has not created all znodes"
}

# Leaves a tree in $work/files/log and in $work/files/snapshot, so that all kinds start from the same files.
make_files() {
    local kind=ours files=$work/files
    mkdir -p "$files"/{log,snapshot}
    serve "$work/sample" '' snapCount=100000000
    fill --keep
    stop_server
    cp -r "$work/sample/data" "$files/log"
    # A server snapshots what it has read from logs, and gives the file its name when it is complete.
    serve "$work/sample" ''
    await 'the snapshot' has_second_snapshot
    stop_server
    # Or each start would search them for the snapshot's last transaction.
    rm "$work"/sample/data/version-2/log.*
    mv "$work/sample/data" "$files/snapshot"
    remove_servers "$work/sample"
}

has_second_snapshot() { compgen -G "$work/sample/data/version-2/snapshot.*" | grep -E '/snapshot\.[1-9a-f][0-9a-f]*$'; }

# start_from FILES HEAP: starts a server with a copy of these files.
start_from() {
    [[ $1 == empty || -e $work/files ]] || make_files
    mkdir "$work/sample"
    [[ $1 == empty ]] || cp -r "$work/files/$1/data" "$work/sample"
    sync -f "$work"
    start_server "$kind" "$work/sample" "$2"
}

start_time() { # FILES
    if [[ $1 == log ]]; then start_from log "$(heap 2048)"; else start_from "$1" "$(heap 1500)"; fi
    first_read "$work/sample"
    record 'start to first read' ms less "$took"
}

memory() { # FILES
    start_from "$1" "$(heap 1500)"
    first_read "$work/sample"
    sleep "$duration"
    record 'resident memory' MiB less "$(mib VmRSS)"
}

after_deletion() {
    serve "$work/sample" "$(heap 1500)"
    fill
    sleep "$(scaled 60)"
    record 'resident memory' MiB less "$(mib VmRSS)"
}

# Bisects. G1 can use nearly all of its heap for old objects, so it needs less than Parallel.
least_heap() {
    local collector=G1 low=128 high=1152 step heap rss resident=''
    if [[ $kind != java ]]; then
        memory snapshot
        return
    fi
    for ((step = $(scaled 4); step > 0; step--)); do
        heap=$(((low + high) / 2))
        start_from snapshot "${heap}m"
        if does_serve && rss=$(mib VmRSS) && [[ -n $rss ]]; then high=$heap resident=$rss; else low=$heap; fi
        kill -KILL "$server_pid" 2>/dev/null || true # With a full heap it may not answer SIGTERM.
        remove_servers "$work/sample" 2>/dev/null
    done
    if [[ -z $resident ]]; then
        left_out "does not serve with $low MiB"
        return
    fi
    record 'resident memory' MiB less "$resident"
    record heap MiB less "$high"
}

# Whether the server starts within a minute, and then answers 5,000 requests.
does_serve() {
    local deadline=$((SECONDS + 60))
    until "$bin" bench first-read --server "$servers" --timeout 1 >/dev/null 2>&1; do
        { ((SECONDS < deadline)) && kill -0 "$launched" 2>/dev/null; } || return 1
    done
    note_process "$work/sample"
    timeout 30 "$bin" bench mixed --servers "$servers" --sessions 10 --count 5000 --keep >/dev/null 2>&1
}

large_writes() {
    local id follower
    local -x JAVA_OPTS=${JAVA_OPTS:--Xmx1500m}
    new_cluster 3
    run_bench set --servers "$servers" --sessions 1 --window 1 --nodes 1 --keep --count "$(scaled 600)" --size 1000000
    record peak MiB less "$(for id in 1 2 3; do mib VmHWM "$(pid_of "$id")"; done | sort -n | tail -n 1)"
    follower=$(with_role follower)
    kill_member "$follower"
    quietly zk_cluster start
    record 'peak in a restart' MiB less "$(mib VmHWM "$(pid_of "$follower")")"
}

large_host() {
    local library=$work/preload.so
    if [[ ! -e $library ]] && ! { grep -qsv '\[never]' /sys/kernel/mm/transparent_hugepage/enabled &&
        rustc --edition=2024 --crate-type=cdylib -O "$root/tests/hosts/preload.rs" -o "$library"; }; then
        left_out "needs rustc and transparent huge pages"
        return
    fi
    peaks_on this
    local server_wrapper=(env "LD_PRELOAD=$library")
    peaks_on large
    grep -qF "$library" "/proc/$server_pid/maps" || die "cannot preload $library"
}

peaks_on() { # HOST
    remove_servers "$work/sample"
    serve "$work/sample" 256m
    measure_servers set --sessions 600 --window 1 --count 1800
    record "600 clients, $1 host" MiB less "$(mib VmHWM)"
    remove_servers "$work/sample"
    serve "$work/sample" "$(heap 1500)"
    fill --keep
    record "the tree, $1 host" MiB less "$(mib VmHWM)"
}

idle_sessions() { # COUNT
    serve "$work/sample" 1g
    keep_idle "$1"
}

tls_idle() { # COUNT
    serve_tls "$work/sample"
    over_tls keep_idle "$1"
}

keep_idle() { # COUNT
    measure_servers idle --sessions "$(scaled "$1")" --warmup 2 --duration "$(scaled 40)"
    record 'memory per session' KiB less "$(figure .server_rss_kb_per_session)"
    record 'ping p99' ms less "$(figure '.latency_us.p99 / 1000')"
    record 'CPU per ping' us less "$(figure .server.cpu_us_per_op)"
    record 'sessions lost' count less "$(figure .sessions_lost)"
}

idle_watches() {
    serve "$work/sample" "$(heap 1500)"
    measure_servers idle --sessions 100 --watches $((million / 100 + 1)) --keep --warmup 0 --duration 0.1
    record 'memory per watch' B less "$(figure ".server_rss_mb_of_watches * 1048576 / $million")"
    record 'time to set one' us less "$(figure ".seconds_to_watch * 1000000 / $million")"
}

reconnect() { # COUNT
    serve "$work/sample" 1g
    measure_servers reconnect --sessions "$(scaled "$1")"
    record_longest 'all are back'
    record 'sessions lost' count less "$(figure .sessions_lost)"
}
