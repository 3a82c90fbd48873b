# The rows of bench-maintenance.sh in which one member is sick; not to be run by itself.
#
# Example: scripts/bench-maintenance.sh --rows frozen,cut,disk,firewall,dns,proxies --nodes 3
# shellcheck shell=bash disable=SC2034,SC2154 # The caller sets those, and reads these.

if ! (return 0 2>/dev/null); then # Run, not sourced.
    sed -n -E '/^$/q; /^#!|^# shellcheck/d; s/^# ?//p' "$0"
    exit 0
fi

# await_write ID: waits for a write at a node other than this one.
await_write() {
    local others
    others=$(others "$1")
    "$bin" bench first-read --write --server "${others%%,*}" >/dev/null
}

await_all() { zk_cluster status --wait 120 >/dev/null; }

# silence_leader pause|partition
silence_leader() {
    local id
    id=$(leader)
    echo "stopped 127.0.0.1:$(port_of "$id")"
    if [[ $1 == pause ]]; then zk_cluster pause "$id"; else zk_cluster partition "$id" --wait 0; fi >/dev/null
    await_write "$id"
    if [[ $1 == pause ]]; then zk_cluster resume "$id"; else zk_cluster heal --wait 0; fi >/dev/null
    sleep 1
    await_all
}

# The disk of the leader hangs in odd runs, and that of a follower in even ones. `status` must name it.
hang_disk() {
    local id tracer text
    if ((RUN % 2)); then id=$(leader); else id=$(with_role follower); fi
    echo "stopped 127.0.0.1:$(port_of "$id")"
    timeout 8 strace -qq -f -o /dev/null -e inject=fdatasync:delay_enter=600s -p "$(pid_of "$id")" &
    tracer=$!
    sleep 1.5
    text=$("$bin" status "$(others 0)" --timeout 2) || true
    wait "$tracer" || true
    await_all
    [[ $(ask "$id" srvr) != *zabkeeper* || $text == *"disk of server $id is stuck"* ]]
}

# endure_case ROW CASE: as endure, by `zabkeeper compare faults`, for rows that need their own network.
endure_case() {
    local row=$1 side=right
    [[ $kind == ours ]] || side=left
    remove_cluster
    say "  $row: the data is in memory, not below $parent"
    report=$("$bin" compare faults --case "$2,voters=$size" --only "$side" --writers "$clients" \
        --runs "${faults[$kind]}" --json -) ||
        die "$row: $(figure ".cases[].$side.error // empty")"
    report=$(jq --arg side "$side" 'def tally: {
            closed_at_stopped: {
                with_write: (.writes_in_doubt - .closed_at_others_with_write),
                without_write: (.closed - .writes_in_doubt - .closed_at_others_without_write)},
            closed_at_others: {
                with_write: .closed_at_others_with_write, without_write: .closed_at_others_without_write},
            writes_in_doubt, errors: (.errors + .expired), missed_events, write_gap_ms};
        [.cases[][$side].runs[]] | all(.settled) as $settled | map(.measures)
        | (reduce (.[] | to_entries[]) as $one ({}; .[$one.key] += $one.value)) as $sum
        | {runs: map(tally), total: (($sum | tally) + {write_gap_ms: (map(.write_gap_ms) | max)}),
           warmup: {write_gap_ms: (map(.write_gap_before_ms) | max)},
           trouble: (if $sum.lost_writes + $sum.crashes > 0 then "lost writes or a crash"
                     elif $settled then null else "no recovery within the time limit" end)}' <<<"$report")
    tabulate "$row"
}

# start_owner NAME: a shell that owns an ephemeral znode until it is killed, or the pipe "owners" closes.
start_owner() {
    "$bin" cli -server "$OWNERS_SERVERS" -timeout 30000 7>&- >/dev/null 2>&1 \
        < <(exec 7>&- 2>/dev/null && echo "create -e /owner-$1" && cat "$work/owners") &
}

await_owners() { # COUNT
    local deadline=$((SECONDS + 120))
    until (($("$bin" cli -server "$OWNERS_SERVERS" ls / 2>&1 | grep -o owner- | wc -l) == $1)); do
        ((SECONDS < deadline)) || die "there are not $1 owners"
        sleep 0.5
    done
}

# One minute. The leader freezes after the crashed client has missed a ping, and before it expires.
crash_owner_and_freeze_leader() {
    await_owners 300
    start_owner "crashes-$RUN"
    await_owners 301
    disown $! # Otherwise bash reports its death.
    kill -KILL $!
    sleep $((10 + (RUN - 1) % 20))
    silence_leader pause
    sleep $((SECONDS < 60 ? 60 - SECONDS : 0))
}

measure_owners() {
    local number
    start_cluster "$kind" "$size"
    export OWNERS_SERVERS=$servers
    mkfifo "$work/owners"
    exec 7<>"$work/owners"
    for ((number = 0; number < 300; number++)); do start_owner "$number"; done
    await_owners 300
    endure 'leader frozen, with a crashed owner' $((2 * ${faults[$kind]})) \
        "$(as_command crash_owner_and_freeze_leader)"
    exec 7>&-
    rm "$work/owners"
}

measure_frozen() {
    start_cluster "$kind" "$size"
    endure 'leader frozen' "${faults[$kind]}" "$(as_command silence_leader pause)"
}

measure_cut() {
    needs_relay=yes start_cluster "$kind" "$size"
    endure 'leader cut off' "${faults[$kind]}" "$(as_command silence_leader partition)"
}

measure_disk() {
    command -v strace >/dev/null || die "strace is needed to let a disk hang"
    start_cluster "$kind" "$size"
    endure 'a disk hangs' "${faults[$kind]}" "$(as_command hang_disk)"
}

measure_proxies() {
    needs_relay=yes start_cluster "$kind" "$size"
    endure 'proxies, leader killed' "${faults[$kind]}" "$(as_command cycle_leader kill)"
}

measure_dns() { endure_case 'no DNS, leader killed' no-dns:all:forever+kill:leader:forever@0.5s; }

measure_firewall() {
    endure_case 'firewall, leader killed' \
        cut-quorum-port:follower:forever+cut-election-port:follower:forever+kill:leader:0s
}

# The loops end by themselves, also if this script is killed.
measure_busy() {
    local before loop seconds=$((minutes * 60))
    start_cluster "$kind" "$size" --conf autopurge.purgeInterval=1m
    before=$(epoch)
    for ((loop = 0; loop < 2 * $(nproc); loop++)); do timeout "$seconds" sh -c 'while :; do :; done' & done
    run_bench set --servers "$servers" --duration "$seconds"
    wait
    keep_report busy
    cell "$minutes minutes of full load" 'elections; writes a second' \
        "\"$(($(epoch) - before)); \\(.throughput | round)\""
}

epoch() { cat "$cluster/$(leader)/data/version-2/currentEpoch"; }
