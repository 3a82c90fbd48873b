#!/usr/bin/env bash
# Measures what clients notice of maintenance, at ensembles of Java ZooKeeper and of zabkeeper on this
# machine, and prints a table in Markdown.
# shellcheck disable=SC2016 # Programs of jq, and commands for another shell.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() {
    cat <<'EOF'
Usage: scripts/bench-maintenance.sh [OPTION]...

  --rows LIST       of planned, rolling, killed, stale and latency, separated by commas (default: all)
                    With a sick member, on demand: frozen, owners, cut, disk, firewall, dns, proxies, busy
                    owners is frozen with 300 owners of ephemeral znodes, and one that crashes each minute
  --minutes N       the length of busy (default 30)
  --nodes LIST      sizes of the ensembles (default 3,5)
  --only KIND       java or ours
  --clients N       sessions (default 1000); each writes every two seconds
  --quick           few runs: a check, not a measurement
  --dir DIR         directory for data, removed afterwards (default: below TMPDIR)
  --json FILE       write all reports, with each run's figures, one a line

Each client writes its own znode, and reads and watches its neighbour's. Without a connection, it tries
another server once a second. The write gap is the longest time in which no write was answered. A write is
in doubt if its connection ended before the reply. An event is missed if a read shows the change first.

  planned           The leader hands over. Java's cannot, so it is restarted.
  rolling, killed   All members are restarted in turn, or the leader is killed.
  stale             The leader is paused until its successor has committed a write, and then gets sync
                    and a read.
  frozen, cut       The leader gets SIGSTOP, or loses its traffic to the other members.
  disk              Each fdatasync of one member hangs for 8 s.
  firewall          The leader is killed while a follower's ports drop packets.
  dns, proxies      It is killed while names do not resolve, or while proxies accept for the members.
  busy              Elections are counted under full load, beside twice as many busy loops as cores.

Java is found as bench-vs-java.sh finds it: ZK_JAVA, ZOOKEEPER_HOME, 3.10.0 or Debian's package.
ZABKEEPER is the binary to measure; by default target/release/zabkeeper, built when missing.
EOF
}

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)
# shellcheck source=scripts/lib/bench-common.sh
. "$root/scripts/lib/bench-common.sh"

rows_usual=(planned rolling killed stale latency)
rows_sick=(frozen owners cut disk firewall dns proxies busy)
rows_all=("${rows_usual[@]}" "${rows_sick[@]}")
minutes=30
rows=${rows_usual[*]} sizes='3 5' kinds='java ours' clients=1000 json=/dev/null parent=${TMPDIR:-/tmp}
# Java needs seconds for each run.
declare -A changes=([java]=2 [ours]=100) kills=([java]=2 [ours]=5) pauses=([java]=2 [ours]=10)
declare -A faults=([java]=2 [ours]=10)

while (($#)); do
    case $1 in
    --rows) rows=${2:?--rows LIST} && rows=${rows//,/ } && shift ;;
    --nodes) sizes=${2:?--nodes LIST} && sizes=${sizes//,/ } && shift ;;
    --only) kinds=${2:?--only KIND} && shift ;;
    --clients) clients=${2:?--clients N} && shift ;;
    --dir) parent=${2:?--dir DIR} && shift ;;
    --json) json=${2:?--json FILE} && shift ;;
    --minutes) minutes=${2:?--minutes N} && shift ;;
    --quick)
        changes=([java]=1 [ours]=5) kills=([java]=1 [ours]=2) pauses=([java]=1 [ours]=2)
        faults=([java]=1 [ours]=2) warmup_limit=0.5
        ;;
    *) other_option "$1" ;;
    esac
    shift
done
for row in $rows; do
    [[ " ${rows_all[*]} " == *" $row "* ]] || die "unknown row: $row"
done
[[ $sizes =~ ^[3-9](\ [3-9])*$ ]] || die "--nodes: numbers from 3 to 9"
[[ $kinds =~ ^(java|ours|java\ ours)$ ]] || die "--only: java or ours"
[[ $clients =~ ^[1-9][0-9]*$ ]] || die "--clients: not a number: $clients"
[[ $minutes =~ ^[1-9][0-9]*$ ]] || die "--minutes: not a number: $minutes"
# shellcheck source=scripts/lib/bench-sick-members.sh
. "$root/scripts/lib/bench-sick-members.sh"
command -v jq >/dev/null || die "jq is needed to read the reports"
: >"$json"

needs_admin=yes
# shellcheck source=scripts/lib/bench-servers.sh
. "$root/scripts/lib/bench-servers.sh"
# shellcheck source=scripts/lib/bench-method.sh
. "$root/scripts/lib/bench-method.sh"
find_zabkeeper
make_work
[[ $kinds == ours ]] || choose_java

# ---------------------------------------------------------------- the commands that clients endure

leader() {
    local tries
    for ((tries = 0; tries < 600; tries++)); do
        with_role leader && return
        sleep 0.1
    done
    die "no leader"
}

# cycle HOW ID: ends the node with "stop" or "kill", and starts it again once the others serve.
cycle() {
    local others
    others=$(others "$2")
    echo "stopped 127.0.0.1:$(port_of "$2")"
    zk_cluster "$1" "$2" >/dev/null
    "$bin" bench first-read --write --server "${others%%,*}" >/dev/null
    zk_cluster start "$2" >/dev/null
}

cycle_leader() { cycle "$1" "$(leader)"; }

# The node of this run: the followers, then the leader.
cycle_next() { cycle stop "$(sed -n "${RUN}p" "$work/order")"; }

transfer() {
    local admins
    admins=$(jq -r '[.nodes[] | "127.0.0.1:\(.admin_port)"] | join(",")' "$cluster/cluster.json")
    printf '%q leader transfer --admin %s' "$bin" "$admins"
}

# as_command FUNCTION ARG...: a command for sh that calls the function.
as_command() {
    {
        echo 'set -euo pipefail'
        declare -p root bin work cluster collector
        declare -f
        echo '"$@"'
    } >"$work/functions.sh"
    printf 'bash %q %s' "$work/functions.sh" "$*"
}

# ---------------------------------------------------------------- the rows

# cell ROW MEASURE FILTER: a cell of the current column, from the report.
cell() {
    local value
    value=$(figure 'def ms: "\(round) ms"; def all: .with_write + .without_write; '"$3")
    printf '%s\t%s\t%s\t%s\n' "$1" "$2" "$column" "$value" >>"$results"
    say "  $1, $2: $value"
}

keep_report() { jq -c --arg row "$1" --arg column "$column" '{$row, $column} + .' <<<"$report" >>"$json"; }

# endure ROW RUNS COMMAND
endure() {
    run_bench maintenance --servers "$servers" --sessions "$clients" --rate "$(((clients + 1) / 2))" \
        --runs "$2" --pause 0.25 --command "$3"
    tabulate "$1"
}

# tabulate ROW: the cells of what the clients noticed.
tabulate() {
    keep_report "$1"
    cell "$1" runs '"\(.runs | length)\(if .trouble then " (\(.trouble))" else "" end)"'
    cell "$1" 'connections closed at the server that stops' '.total.closed_at_stopped | all'
    cell "$1" 'at the others, without; with a write in flight' \
        '.total.closed_at_others | "\(.without_write); \(.with_write)"'
    cell "$1" 'writes in doubt; errors; missed events' \
        '.total | "\(.writes_in_doubt); \(.errors); \(.missed_events)"'
    cell "$1" 'write gap: median; longest; before the runs' \
        '([.runs[].write_gap_ms] | sort) as $gaps
        | [($gaps | median), $gaps[-1], .warmup.write_gap_ms] | map(ms) | join("; ")'
}

measure_planned() {
    local command
    if [[ $kind == ours ]]; then command=$(transfer); else command=$(as_command cycle_leader stop); fi
    endure 'planned change of leader' "${changes[$kind]}" "$command"
}

measure_rolling() {
    local last
    last=$(leader)
    { seq "$size" | grep -vx "$last" && echo "$last"; } >"$work/order"
    endure 'rolling restart' "$size" "$(as_command cycle_next)"
}

measure_killed() { endure 'leader killed' "${kills[$kind]}" "$(as_command cycle_leader kill)"; }

measure_latency() {
    local role id operation reports
    for role in leader follower; do
        id=$(with_role "$role") || die "no $role"
        reports=''
        for operation in get sync set; do
            run_bench "$operation" --servers "127.0.0.1:$(port_of "$id")" --sessions 1 --window 1 \
                --nodes 1 --server-pid "$(pids)" --warmup "auto:$warmup_limit" --duration 0.5
            keep_report "latency at the $role"
            reports+=$report
        done
        report=$(jq -s . <<<"$reports")
        cell 'median latency' "read; \`sync\`; write, at a $role" \
            'map("\(.latency_us.p50 | round)\(if .steady then "" else " (not steady)" end)")
            | join("; ") + " µs"'
    done
}

measure_stale() {
    local round id deadline reports=''
    # The followers give up on a silent leader after a second.
    start_cluster "$kind" "$size" --tick 200 --conf initLimit=100 --conf maxSessionTimeout=60000
    for ((round = 0; round < pauses[$kind]; round++)); do
        id=$(leader)
        run_bench replaced-leader --leader "127.0.0.1:$(port_of "$id")" --pid "$(pid_of "$id")" \
            --others "$(others "$id")" --sessions 10
        keep_report stale
        reports+=$report
        deadline=$((SECONDS + 60))
        until [[ $(ask "$id" srvr) == *'Mode: follower'* ]]; do
            ((SECONDS < deadline)) || die "node $id does not follow its successor"
            sleep 0.05
        done
    done
    report=$(jq -s . <<<"$reports")
    cell '`sync` and read at a replaced leader' 'stale; fresh; no answer' \
        '[map(.stale), map(.fresh), map(.refused)] | map(add) | join("; ")'
}

for size in $sizes; do
    for kind in $kinds; do
        column="${kind/java/Java}, $size nodes" && column=${column/ours/zabkeeper}
        say "$column, after $SECONDS s"
        if wants latency planned rolling killed; then
            start_cluster "$kind" "$size"
        fi
        for row in planned rolling killed latency stale "${rows_sick[@]}"; do
            if wants "$row"; then "measure_$row"; fi
        done
    done
done

java=$(measured_java)
echo "$(machine_and_binary); ${java:+$java; }$clients clients"
echo
with_figures '[inputs | split("\t")] as $cells | ($cells | map(.[2]) | distinct) as $columns
    | ($cells | map(.[:2]) | distinct) as $rows
    | [["case", "measure"] + $columns,
      (range($rows | length) as $at | $rows[$at] as $row
       | [if $at > 0 and $rows[$at - 1][0] == $row[0] then "" else $row[0] end, $row[1]]
         + [$columns[] as $column | $cells[] | select(.[:3] == $row + [$column]) | .[3]])]
    | table(2)' -rnR "$results"
