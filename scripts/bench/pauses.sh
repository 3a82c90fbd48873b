# The samples of how long the clients of one server with a large tree wait. A wait counts from when the
# request was due.
# shellcheck shell=bash disable=SC2034,SC2154 # bench-vs-java.sh sets those, and reads these.

# That snapCount is Java's default. Unless it is set, zabkeeper waits for more log before a snapshot of a
# large tree. Java has no admin page.
start_tree() {
    local size lines=('4lw.commands.whitelist=*' snapCount=100000) single_flags=()
    size=$(heap "$(scaled 4096)")
    if [[ $kind == java ]]; then
        single_flags=("-Xms$size" -XX:+AlwaysPreTouch)
    else
        lines+=(admin.enableServer=true admin.serverAddress=127.0.0.1 "admin.serverPort=$(free_port)"
            admin.page.enabled=true)
    fi
    serve "$work/$kind" "$size" "${lines[@]}"
    fill --size 200 --keep --root /browsed
}

cpu_ticks() { sed 's/.*) //' "/proc/$server_pid/stat" | awk '{ print $12 + $13 }'; }

is_idle() {
    local before
    before=$(cpu_ticks)
    sleep 0.5
    (($(cpu_ticks) - before < 5))
}

# start_clients SECONDS ARG...: half of their requests are writes. Sets clients.
start_clients() {
    # With an odd number of znodes, each is both read and written.
    in_background clients pauses --size 200 --nodes 1001 --warmup 1 --duration "$(calculate "$1 | ceil")" "${@:2}"
    clients=$!
}

# The next sample must not pay for a snapshot or a collection of this one.
finish_clients() {
    read_report clients "$clients"
    await "the work of $kind after its load" is_idle
}

# Each server takes a snapshot about every 50 s.
waits_beside_snapshots() {
    local percentile
    start_clients "18 * $duration" --rate "$(scaled 3000)"
    finish_clients
    for percentile in p50 p99 p99.9; do
        record "$percentile" ms less "$(figure ".latency_us.${percentile/./} / 1000")"
    done
    record_longest longest
}

# waits_beside COMMAND...: with few sessions, a request would also wait for the earlier ones of its own session.
waits_beside() {
    local began ended
    start_clients "$duration + 4" --sessions 40 --rate 400
    sleep 2
    began=$(now_s)
    "$@" >/dev/null
    ended=$(now_s)
    finish_clients
    [[ $(figure ".began_unix_s <= $began and $ended <= .began_unix_s + .seconds") == true ]] || {
        say "  trouble: the action was not within the measured time; try a longer --duration"
        flaws+=' trouble'
    }
    record_longest longest
}

large_pipeline() { measure_servers set --sessions 1 --nodes 1 --window 100 --count "$(scaled 100)" --size 1000000; }

multi_pipeline() { measure_servers multi --sessions 1 --nodes 1 --ops 1000 --window 128 --count "$(scaled 128)"; }

walk_tree() { "$bin" du "127.0.0.1:$(setting admin.serverPort)" /; }

browse_page() { ! has python3 || python3 "$root/scripts/bench/browse.py" "$(setting admin.serverPort)" "$duration"; }

with_ephemerals() { # COMMAND...
    local count owner parent=/$row-$pair
    count=$(scaled 50000)
    touch "$work/is-open"
    {
        echo "create $parent"
        seq -f "create -e $parent/%.0f" "$count"
        while [[ -e $work/is-open ]]; do sleep 0.1; done
        echo quit
    } | cli >/dev/null 2>&1 &
    owner=$!
    await 'creating the ephemerals' slowly cli stat "$parent/$count"
    waits_beside "$@"
    [[ ! -e $work/is-open ]] || close_owner
}

slowly() { sleep 0.5 && "$@"; }

close_owner() {
    rm "$work/is-open"
    wait "$owner"
}

with_watches() { # COMMAND...
    local count=$((million / 2)) watcher
    in_background watcher idle --sessions 1 --watches "$count" --duration 3600
    watcher=$!
    await 'setting the watches' slowly is_watcher_done
    has_watches || die "the client with the watches has failed: $(tail -n 3 "$work/watcher.log")"
    waits_beside "$@"
    end_jobs "$watcher"
    quietly cli deleteall /watcher
}

has_watches() { [[ $(send_word wchs) == *"Total watches:$count"* ]]; }

is_watcher_done() { has_watches || has_ended "$watcher"; }

list_watches() { send_word wchc && send_word wchp; }
