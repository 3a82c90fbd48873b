# The samples in which the servers compete for cores or threads: with other programs, or with their own
# clients.
# shellcheck shell=bash disable=SC2034,SC2154 # bench-vs-java.sh sets those, and reads these.

# The cores that this script may use, one in each line.
cores() {
    local range
    for range in $(taskset -cp $$ | sed 's/.*: //; s/,/ /g'); do seq "${range%-*}" "${range#*-}"; done
}

all_cores() { cores | paste -sd ,; }
first_core() { cores | sed -n 1p; }
other_cores() { cores | sed 1d | paste -sd ,; }

# start_loop [WRAPPER]...: adds a busy process to loops.
start_loop() {
    "$@" bash -c 'while :; do :; done' &
    loops+=($!)
}

# start_on_cores CORES_OF_1 CORES_OF_2 CORES_OF_3
#
# The kernel may share the cores among sessions first (autogroup), and each server of a local cluster
# has its own. These servers are children of the script, as the busy processes are.
start_on_cores() {
    local id command
    start_three
    for id in 1 2 3; do cp "/proc/$(pid_of "$id")/cmdline" "$cluster/$id/command"; done
    zk_cluster stop >/dev/null
    for id in 3 2 1; do
        mapfile -d '' command <"$cluster/$id/command"
        (cd "$cluster/$id" && exec taskset -c "${!id}" "${command[@]}") >>"$cluster/$id/log" 2>&1 &
        echo $! >>"$cluster/children"
        # So 3 and 2 elect 3.
        ((id == 3)) || run_bench first-read --write --server "127.0.0.1:$(port_of "$id")" --timeout 120
    done
}

# ---------------------------------------------------------------- a busy host

start_children() { start_on_cores "$(all_cores)" "$(all_cores)" "$(all_cores)"; }

busy() { # ARG...
    local loops=()
    warm "$@"
    while ((${#loops[@]} < 2 * $(nproc))); do start_loop; done
    timed "$@"
    end_jobs "${loops[@]}"
}

# The server and one busy process share a core, from when all sessions are open.
reconnect_beside_loop() { # SESSIONS
    local sessions clients loops=()
    sessions=$(scaled "$1")
    warm connect --sessions 32
    in_background clients reconnect --sessions "$sessions" --session-timeout 40000 --pause 2
    clients=$!
    await 'opening the sessions' has_connections "$sessions" "$clients"
    taskset -acp "$(first_core)" "$server_pid" >/dev/null 2>&1 || true # A thread may end meanwhile.
    start_loop taskset -c "$(first_core)"
    read_report clients "$clients"
    end_jobs "${loops[@]}"
    taskset -acp "$(all_cores)" "$server_pid" >/dev/null 2>&1 || true
    record_longest 'all are back'
    record 'not back' count less $((sessions - $(figure .operations)))
}

# ---------------------------------------------------------------- a limit on threads

# slow_clients THREADS SESSIONS: each write of 100 KB takes two seconds to arrive.
slow_clients() {
    # The kernel counts the threads of a user, in each user namespace, and exempts root.
    local server_wrapper=(unshare --map-current-user)
    ((EUID != 0)) || server_wrapper=(setpriv "--reuid=$((2000000 + $$))" --securebits=+no_setuid_fixup
        --inh-caps=+dac_override --ambient-caps=+dac_override)
    server_wrapper+=(prlimit "--nproc=$1")
    if ! "${server_wrapper[@]}" true; then
        left_out "needs root or a user namespace"
        return
    fi
    serve "$work/sample" 1g
    measure_servers slow --sessions "$2" --size 100000 --warmup 0 --duration "$(calculate "$duration + 3")" --keep
    record throughput ops/s more "$(figure .throughput)"
    record 'closed connections' count less "$(figure .sessions_lost)"
    record_longest longest
}

# ---------------------------------------------------------------- storms

# The leader has one core to itself.
start_pinned() {
    [[ -n $(other_cores) ]] || die "the storms need two cores"
    chrt --idle 0 true || die "the storms need chrt --idle, of util-linux"
    start_on_cores "$(other_cores)" "$(other_cores)" "$(first_core)"
    [[ $(with_role leader) == 3 ]] || die "server 3 does not lead"
}

epoch_of_leader() {
    run_bench first-read --write --server "127.0.0.1:$(port_of 3)"
    echo $(($(zxid_of 3) >> 32))
}

# The time for which a hypervisor has kept the cores from running. One such pause decides a p99.
stolen_ms() { awk -v hz="$(getconf CLK_TCK)" '$1 == "cpu" { printf "%.0f", $9 * 1000 / hz }' /proc/stat; }

# start_storm ARG...: 250 sessions load the leader. Sets storm_pid, and returns when they have begun.
start_storm() {
    servers=127.0.0.1:$(port_of 3) in_background storm "$@" --sessions 250 --live --warmup 1 \
        --duration "$(calculate "$duration + 2")"
    storm_pid=$!
    await 'the storm' has_storm_begun
}

# It prints a line each second.
has_storm_begun() { [[ -s $work/storm.log ]] || has_ended "$storm_pid"; }

# Five bystanders read at the leader, and five write at a follower, each ten times a second.
storm() { # ARG...
    local client_cores core epoch stolen reader writer closed=0 loops=()
    local bystander=(--sessions 5 --rate 50 --window 0 --nodes 5 --warmup 0.5 --duration "$duration")
    [[ -n $row_rate && $sample == paced* ]] || warm "$@" --sessions 10
    client_cores=$(other_cores)
    # A hypervisor can take 100 ms to wake an idle core beside a busy one. These loops run only in idle time.
    for core in ${client_cores//,/ }; do start_loop taskset -c "$core" chrt --idle 0; done
    epoch=$(epoch_of_leader)
    start_storm "$@"
    stolen=$(stolen_ms)
    servers=127.0.0.1:$(port_of 3) in_background reader get "${bystander[@]}"
    reader=$!
    servers=127.0.0.1:$(port_of 1) in_background writer set "${bystander[@]}"
    writer=$!
    record_bystander reader "$reader"
    record_bystander writer "$writer"
    stolen=$(($(stolen_ms) - stolen))
    read_report storm "$storm_pid"
    end_jobs "${loops[@]}"
    record throughput "$(figure .unit)/s" more "$(figure .throughput)"
    record 'closed connections' count less $((closed + $(figure .sessions_lost)))
    record 'steal time' ms less "$stolen"
    record elections count less $(($(epoch_of_leader) - epoch))
}

record_bystander() { # NAME PID
    read_report "$1" "$2"
    closed=$((closed + $(figure .sessions_lost)))
    record "$1's p99" ms less "$(figure '.latency_us.p99 / 1000')"
}

# All kinds carry the same load: nine tenths of Java's highest rate, because at all of it its queues would grow.
paced_storm() { # ARG...
    if [[ -z $row_rate && $kind == java ]]; then
        warm "$@" --sessions 10
        client_cores=$(other_cores) start_storm "$@"
        read_report storm "$storm_pid"
        row_rate=$(figure '.throughput * 0.9 | floor + 1')
    fi
    ! has_rate || storm "$@" --rate "$row_rate"
}
