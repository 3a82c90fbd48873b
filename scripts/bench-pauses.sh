#!/usr/bin/env bash
# Measures how long clients wait at Java and at zabkeeper, with a large tree and a fixed rate.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() {
    cat <<'EOF'
Usage: scripts/bench-pauses.sh [OPTION]...

  --rows LIST       of the rows below, separated by commas (default: all)
  --duration S      whole seconds of the rows one and three (default 180)
  --pairs N         runs of each program in the row one (default 3); the other rows run once
  --nodes N         znodes of 200 bytes in the tree (default 1500000)
  --only KIND       java or ours
  --collector NAME  only this one: G1, Parallel or Z (default: G1 and Z)
  --quick           a small tree and short runs: a check, not a measurement
  --dir DIR         directory for data, removed afterwards (default: below TMPDIR); its disk is
                    what is measured
  --json FILE       write all figures, with the longest wait of each second
  --svg FILE        plot these waits for the rows one and three

In two rows, 100 sessions send 3,000 requests a second, half of them writes. Each server then takes a
snapshot about every 50 s, because snapCount is set to 100000. A latency counts from when the request
was due.
  one            One server. The programs take turns, while the others are paused.
  three          Three servers. After a third of the time, a follower restarts with an empty disk. After
                 two thirds, and once that follower is back, the leader is killed and started again.

In the other rows, 40 sessions send 400 requests a second to one server, while another client acts.
  quiet          It does nothing.
  large-writes   It pipelines 100 writes of 1 MB.
  dump           It sends dump, while a session has 50,000 ephemeral znodes.
  close          It closes that session.
  watches        It lists 500,000 watches with wchc and wchp.

Each JVM is warmed up with reads and writes, but each action runs only once. A JVM takes its heap of
4 GiB at the start, unless JAVA_OPTS has -Xmx. The row one keeps the JVMs of both collectors at once.
Java and the binary are found as by bench-vs-java.sh. It needs jq.

Example: scripts/bench-pauses.sh --dir /var/tmp --rows one,three --svg pauses.svg
EOF
}

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)
actions=(quiet large-writes dump close watches)
rows_all=(one three "${actions[@]}")
rows=${rows_all[*]} pairs=3 parent=${TMPDIR:-/tmp} only='' json='' svg=''
duration=180 action_seconds=8 rate=3000 nodes=1500000 ephemerals=50000 watches=500000
heap_options='-Xms4g -Xmx4g -XX:+AlwaysPreTouch'
# This is Java's default. Unless it is set, zabkeeper waits for more log before a snapshot of a large tree.
snapshot_setting=snapCount=100000

# shellcheck source=scripts/lib/bench-common.sh
. "$root/scripts/lib/bench-common.sh"
# shellcheck source=scripts/lib/bench-servers.sh
. "$root/scripts/lib/bench-servers.sh"
# shellcheck source=scripts/lib/bench-method.sh
. "$root/scripts/lib/bench-method.sh"

make_quick() {
    pairs=1 duration=21 rate=200 nodes=5000 ephemerals=100 watches=1000 warmup_limit=2 heap_options=-Xmx512m
}
own_option() {
    own_arg_count=2
    case $1 in
    --nodes) nodes=${2:?--nodes N} ;;
    --svg) svg=${2:?--svg FILE} ;;
    *) return 1 ;;
    esac
}
for option in "$@"; do
    [[ $option != --markdown ]] || other_option "$option"
done
parse_options "$@"
[[ ${JAVA_OPTS:-} == *-Xmx* ]] || export JAVA_OPTS="$heap_options${JAVA_OPTS:+ $JAVA_OPTS}"
read -ra single_java_options <<<"$JAVA_OPTS"
[[ $only != limit ]] || die "--only: java or ours"
[[ $duration =~ ^[1-9][0-9]*$ ]] || die "--duration: not a whole number: $duration"
[[ $nodes =~ ^[1-9][0-9]*$ ]] || die "--nodes: not a number: $nodes"
[[ -z $svg ]] || wants one three || die "--svg needs the row one or three"
for file in "$json" "$svg"; do
    [[ -z $file ]] || touch -- "$file" || die "cannot write $file"
done
find_zabkeeper
[[ $only == ours ]] || choose_java
make_work

quietly() { "$@" >"$work/step.log" 2>&1 || die "$* has failed: $(tail -n 5 "$work/step.log")"; }

await() { # WHAT COMMAND...
    local deadline=$((SECONDS + 600))
    until "${@:2}" >/dev/null 2>&1; do
        ((SECONDS < deadline)) || die "$1 has taken more than ten minutes"
        sleep 0.5
    done
}

# The answer may take longer than ask_port waits.
send_word() ( exec 3<>"/dev/tcp/127.0.0.1/$port" && printf %s "$1" >&3 && cat <&3 )

fill_and_warm_up() {
    measure_servers create --count "$nodes" --size 200 --keep
    [[ -z $flaws ]] || die "$name has not created all znodes"
    warm_up "$warmup_limit"
    is_steady[$program]=$(figure .steady)
    sync -f "$work"
}

# ---------------------------------------------------------------- the measured clients

start_clients() { # ARG...
    : >"$work/events"
    rm -f "$work/pauses.json"
    # With an odd number of znodes, each is both read and written.
    "$bin" bench pauses --servers "$servers" --size 200 --nodes 1001 --warmup 2 \
        --json "$work/pauses.json" "$@" >/dev/null &
    clients=$!
    sleep 3
    clients_began=$SECONDS
}

await_second() { while ((SECONDS - clients_began < $1)); do sleep 0.2; done; }

note_event() { jq -n --arg what "$1" '{$what, at: now}' >>"$work/events"; }

finish_clients() { # ROW
    wait "$clients" || [[ -s $work/pauses.json ]] || die "the clients of $name have failed"
    jq -c -L "$root/scripts/lib" --arg row "$1" --arg name "$name" --slurpfile events "$work/events" \
        --argjson pair "$pair" --argjson steady "${is_steady[$program]}" \
        'include "pauses"; {$row, $name, $pair, $steady} + run($events)' \
        "$work/pauses.json" >>"$work/runs"
    say "  $1: the longest wait was $(jq '.latency_us.max / 1000 | round' "$work/pauses.json") ms"
}

# ---------------------------------------------------------------- one server

measure_action() { # ROW COMMAND...
    wants "$1" || return 0
    # With few sessions, a request would also wait for the earlier ones of its own session.
    start_clients --sessions 40 --rate 400 --duration "$action_seconds"
    note_event begins
    "${@:2}" >/dev/null
    note_event ends
    finish_clients "$1"
}

create_ephemerals() {
    echo 'create /owned'
    seq -f 'create -e /owned/%.0f' "$ephemerals"
    while [[ -e $work/is-open ]]; do sleep 0.1; done
    echo quit
}

close_owner() {
    rm -f "$work/is-open"
    wait "$owner"
}

measure_ephemerals() {
    touch "$work/is-open"
    create_ephemerals | "$bin" cli -server "$servers" -q >/dev/null 2>&1 &
    owner=$!
    await 'creating the ephemerals' "$bin" cli -server "$servers" stat "/owned/$ephemerals"
    measure_action dump send_word dump
    if wants close; then measure_action close close_owner; else close_owner; fi
}

has_watches() { [[ $(send_word wchs) == *"Total watches:$watches"* ]]; }

is_watcher_done() { has_watches || ! kill -0 "$1"; }

list_watches() { send_word wchc && send_word wchp; }

measure_watches() {
    "$bin" bench idle --servers "$servers" --sessions 1 --watches "$watches" --duration 3600 >/dev/null &
    local watcher=$!
    await 'setting the watches' is_watcher_done "$watcher"
    has_watches || die "the client with the watches has failed"
    measure_action watches list_watches
    kill "$watcher"
}

start_one() {
    start_server "$kind" "$work/one-$program" 4g '4lw.commands.whitelist=*' "$snapshot_setting"
    first_read "$work/one-$program"
    fill_and_warm_up
    pause_one
}

cpu_ticks() { sed 's/.*) //' "/proc/$server_pid/stat" | awk '{ print $12 + $13 }'; }

is_idle() {
    local before
    before=$(cpu_ticks)
    sleep 1
    (($(cpu_ticks) - before < 5))
}

# The next program must not pay for a snapshot of this one, nor for a collection that an idle JVM starts.
pause_one() {
    await "the work of $name after its load" is_idle
    kill -STOP "$server_pid"
    sync -f "$work"
}

resume_one() {
    select_servers "$work/one-$program"
    kill -CONT "$server_pid"
    await "the work of $name after its pause" is_idle
}

measure_one() {
    resume_one
    start_clients --rate "$rate" --duration "$duration"
    finish_clients one
    pause_one
}

measure_actions() {
    resume_one
    measure_action quiet true
    measure_action large-writes \
        measure_servers set --sessions 1 --nodes 1 --window 100 --count 100 --size 1000000
    ! wants dump close || measure_ephemerals
    ! wants watches || measure_watches
    remove_servers "$work/one-$program"
}

# ---------------------------------------------------------------- three servers

measure_three() {
    local leader emptied other
    cluster=$work/three
    start_cluster "$kind" 3 --conf "$snapshot_setting"
    fill_and_warm_up
    leader=$(with_role leader)
    emptied=$(with_role follower)
    other=$((6 - leader - emptied))
    # No client is at the emptied member, so the figures show what it costs the others.
    servers=127.0.0.1:$(port_of "$other"),127.0.0.1:$(port_of "$leader")
    start_clients --rate "$rate" --duration "$duration"

    await_second $((duration / 3))
    note_event 'follower emptied'
    quietly zk_cluster stop "$emptied"
    rm -r "$cluster/$emptied/data/version-2"
    quietly zk_cluster start "$emptied" --wait 600

    await_second $((2 * duration / 3))
    leader=$(with_role leader)
    note_event 'leader killed'
    kill -KILL "$(pid_of "$leader")"
    await 'the election' with_role leader
    quietly zk_cluster restart "$leader" --wait 600
    finish_clients three
    remove_servers "$work/three"
}

# ---------------------------------------------------------------- all programs

# for_each_program COMMAND: a program is one of Java's collectors, or ours.
for_each_program() {
    local program kind name collector
    for program in "${programs[@]}"; do
        if [[ $program == ours ]]; then
            kind=ours name=zabkeeper collector=''
        else
            kind=java name="Java with ${program/Z/ZGC}" collector=$program
        fi
        say "$name"
        "$1"
    done
}

declare -A is_steady
programs=()
collectors=${collector:-$(collector_of_options)}
[[ $only == ours ]] || read -ra programs <<<"${collectors:-G1 Z}"
[[ $only == java ]] || programs+=(ours)

! wants one "${actions[@]}" || for_each_program start_one
if wants one; then
    for ((pair = 1; pair <= pairs; pair++)); do for_each_program measure_one; done
fi
pair=1
! wants one "${actions[@]}" || for_each_program measure_actions
! wants three || for_each_program measure_three

jq -sc --arg machine "$(machine_and_binary)" --arg java "$java_release" --argjson nodes "$nodes" \
    --arg java_options "$JAVA_OPTS" '{$machine, $java, $java_options, $nodes, runs: .}' \
    "$work/runs" >"$work/all.json"
render() { jq -r -L "$root/scripts/lib" "include \"pauses\"; $1" "$work/all.json"; }
[[ -z $json ]] || cp "$work/all.json" "$json"
[[ -z $svg ]] || render plot >"$svg"
render report
