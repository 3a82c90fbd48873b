# What makes a comparison fair: Java's release, its collector, and the warm-up. To be sourced after
# bench-servers.sh. `zabkeeper bench --warmup auto` decides when a server is warm.
# shellcheck shell=bash disable=SC2034,SC2154 # The caller sets those, and reads these.

# Without ZK_JAVA and ZOOKEEPER_HOME, takes the release that figures are published for, if it can be had.
choose_java() {
    local target
    if [[ -z ${ZK_JAVA:-}${ZOOKEEPER_HOME:-} ]]; then
        target=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}")
        ZOOKEEPER_HOME=$(
            # shellcheck source=scripts/lib/setup.sh
            . "$root/scripts/lib/setup.sh"
            # shellcheck source=scripts/lib/setup-releases.sh
            . "$root/scripts/lib/setup-releases.sh"
            if ensure_zookeeper "$target"; then prefer_measured_release "$target"; fi >&2
            echo "${ZOOKEEPER_HOME:-}"
        )
        export ZOOKEEPER_HOME
    fi
    find_java
}

# It runs the code of reads and of writes.
first_load=(mixed --read-percent 50 --window 1)

# warm_up SECONDS: the first load of new servers, for at most so long.
warm_up() {
    measure_servers "${first_load[@]}" --warmup "auto:$1" --duration 0
    say "  $(figure '"\(if .steady then "steady" else "NOT steady" end) after \(.warmup_seconds | round) s"')"
}

# warm_up_for ROW KIND ARG...: for a row whose own load would fill the heap in a long warm-up.
warm_up_for() {
    wants "$1" || return 0
    measure_servers "${@:3}" --warmup "auto:$warmup_limit" --duration 0
    record "$1" warm-up s less "$2" "$(figure .warmup_seconds)"
}

# race_collectors COUNT SECONDS: warms up COUNT servers of Java with each collector, and sets collector
# to the faster one. Its servers keep running in $work/$collector.
race_collectors() {
    local round name results=$work/collectors.tsv pair=1
    for collector in G1 Parallel; do
        say "Java with $collector"
        start_servers java "$work/$collector" "$1"
        warm_up "$2"
    done
    for ((round = 0; round < 3; round++)); do
        for name in G1 Parallel; do
            select_servers "$work/$name"
            measure_servers "${first_load[@]}" --warmup 0.3 --duration 2
            record collector throughput ops/s more "$name" "$(figure .throughput)"
        done
    done
    collector_rates=$(with_figures '[inputs | figure] | summary | {G1, Parallel}' -cnR "$results")
    read -r name collector < <(jq -r 'to_entries | sort_by(.value) | map(.key) | @tsv' <<<"$collector_rates")
    remove_servers "$work/$name"
}

# choose_collector COUNT: sets collector, unless an option has done so.
choose_collector() {
    [[ -z $collector && -z $(collector_of_options) ]] || return 0
    race_collectors "$1" "$warmup_limit"
    remove_servers "$work/$collector"
}
