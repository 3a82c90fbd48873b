# The rows of bench-ensemble-vs-java.sh in which the servers compete for the cores: with other
# programs, or with their own clients.
# shellcheck shell=bash disable=SC2034,SC2154 # The caller sets those, and reads these.

busy_rows=(idle-set100 idle-mixed busy-set1 busy-set10 busy-mixed)
storm_rows=(storm-get storm-get8 storm-get200 storm-mixed storm-children storm-set storm-watch)

# ---------------------------------------------------------------- a busy host

# restart_in_this_session CORES_OF_1 CORES_OF_2 CORES_OF_3
#
# The kernel may share the cores among sessions first (autogroup), and each server of a local cluster
# has its own. These servers are children of the script, as the busy processes are.
restart_in_this_session() {
    local id command
    member_pids=()
    for id in 1 2 3; do cp "/proc/$(pid_of "$id")/cmdline" "$cluster/$id/command"; done
    zk_cluster stop >/dev/null
    for id in 3 2 1; do
        mapfile -d '' command <"$cluster/$id/command"
        (cd "$cluster/$id" && exec taskset -c "${!id}" "${command[@]}") >"$cluster/$id/crowded.log" 2>&1 &
        member_pids[id]=$!
        # So 3 and 2 elect 3.
        ((id == 3)) || run_bench first-read --write --server "127.0.0.1:$(port_of "$id")" --timeout 120
    done
    server_pid=$(IFS=, && echo "${member_pids[*]}")
}

end_jobs() { # PID...
    kill -KILL "$@"
    wait "$@" 2>/dev/null || true
}

# The cores that this script may use, one in each line.
cores() {
    local range
    for range in $(taskset -cp $$ | sed 's/.*: //; s/,/ /g'); do seq "${range%-*}" "${range#*-}"; done
}

busy_row() { # ROW KIND ARG...
    wants "$1" || return 0
    measure_servers "${@:3}" --window 1 --warmup 1 --duration "$duration"
    record_load "$1" "$2"
}

measure_busy_host() {
    local kind=$1 all loops=() count server_pid
    wants "${busy_rows[@]}" || return 0
    all=$(cores | paste -sd ,)
    start_cluster "$kind" 3
    restart_in_this_session "$all" "$all" "$all"
    warm_up "$warmup_limit"
    busy_row idle-set100 "$kind" set
    busy_row idle-mixed "$kind" mixed
    for ((count = 2 * $(nproc); count > 0; count--)); do
        bash -c 'while :; do :; done' &
        loops+=($!)
    done
    busy_row busy-set1 "$kind" set --sessions 1
    busy_row busy-set10 "$kind" set --sessions 10
    busy_row busy-mixed "$kind" mixed
    end_jobs "${loops[@]}" "${member_pids[@]}"
}

# ---------------------------------------------------------------- storms

epoch_of_leader() {
    local zxid
    run_bench first-read --write --server "127.0.0.1:$(port_of 3)"
    zxid=$(zxid_of 3)
    echo $((zxid >> 32))
}

# storm_client NAME ID ARG...: a load at one server, whose report goes to NAME.json.
storm_client() {
    rm -f "$work/$1.json"
    exec taskset -c "$other_cores" "$bin" bench "${@:3}" --servers "127.0.0.1:$(port_of "$2")" \
        --root "/$1" --json "$work/$1.json" >"$work/$1.log" 2>&1
}

read_report() { # NAME
    [[ -s $work/$1.json ]] || die "the $1 has failed: $(tail -n 3 "$work/$1.log")"
    report=$(<"$work/$1.json")
    flaws=$(figure 'if .trouble then "trouble" else "" end')
}

# The time for which a hypervisor has kept the cores from running. One such pause decides a p99.
stolen_ms() { awk -v hz="$(getconf CLK_TCK)" '$1 == "cpu" { printf "%.0f", $9 * 1000 / hz }' /proc/stat; }

storm_row() { # ROW KIND ARG...
    wants "$1" || return 0
    local epoch name stolen clients=() closed=0 warmup=3
    local bystander=(--sessions 5 --rate 50 --window 0 --nodes 5 --warmup 1 --duration "$duration")
    case $3 in # The first load has not run their code.
    children | watch)
        run_bench "${@:3}" --sessions 10 --servers "127.0.0.1:$(port_of 3)" --server-pid "$server_pid" \
            --warmup "auto:$((warmup_limit / 8 + 1))" --duration 0
        ;;
    esac
    epoch=$(epoch_of_leader)
    : >"$work/storm.log"
    storm_client storm 3 "${@:3}" --sessions 250 --live --warmup "$warmup" \
        --duration "$(jq -n "$duration + 3")" &
    clients+=($!)
    # It prints a line each second.
    while (($(wc -l <"$work/storm.log") < warmup)) && kill -0 $! 2>/dev/null; do sleep 0.1; done
    stolen=$(stolen_ms)
    storm_client reader 3 get "${bystander[@]}" &
    clients+=($!)
    storm_client writer 1 set "${bystander[@]}" &
    clients+=($!)
    wait "${clients[@]}" || true # The reports tell of trouble.
    stolen=$(($(stolen_ms) - stolen))
    for name in reader writer storm; do
        read_report "$name"
        closed=$((closed + $(figure .sessions_lost)))
        [[ $name == storm ]] || record "$1" "p99 of a $name" ms less "$2" "$(figure '.latency_us.p99 / 1000')"
    done
    record "$1" throughput "$(figure .unit)/s" more "$2" "$(figure .throughput)"
    record "$1" 'closed connections' count less "$2" "$closed"
    record "$1" 'steal time' ms less "$2" "$stolen"
    record "$1" elections count less "$2" $(($(epoch_of_leader) - epoch))
}

measure_storms() {
    local kind=$1 other_cores server_pid core loops=()
    wants "${storm_rows[@]}" || return 0
    other_cores=$(cores | sed 1d | paste -sd ,)
    if [[ -z $other_cores ]]; then
        say "  left out: the storms need two cores"
        return
    fi
    chrt --idle 0 true || die "the storms need chrt --idle, of util-linux"
    start_cluster "$kind" 3
    restart_in_this_session "$other_cores" "$other_cores" "$(cores | sed -n 1p)"
    [[ $(with_role leader) == 3 ]] || die "server 3 does not lead"
    warm_up "$warmup_limit"
    # A hypervisor can take 100 ms to wake an idle core beside a busy one. These loops run only in idle time.
    for core in ${other_cores//,/ }; do
        taskset -c "$core" chrt --idle 0 bash -c 'while :; do :; done' &
        loops+=($!)
    done
    storm_row storm-get "$kind" get --window 1
    storm_row storm-get8 "$kind" get --window 8
    storm_row storm-get200 "$kind" get --window 200
    storm_row storm-mixed "$kind" mixed --read-percent 99 --window 8
    storm_row storm-children "$kind" children --names 2000 --window 1
    storm_row storm-set "$kind" set --window 8
    storm_row storm-watch "$kind" watch
    end_jobs "${loops[@]}" "${member_pids[@]}"
}
