# The rows of bench-maintenance.sh in which one member is sick; not to be run by itself.
#
# Example: scripts/bench-maintenance.sh --rows frozen,cut,disk,firewall,dns,proxies --nodes 3
# shellcheck shell=bash disable=SC2034,SC2154 # The caller sets those, and reads these.

if ! (return 0 2>/dev/null); then # Run, not sourced.
    sed -n -E '/^$/q; /^#!|^# shellcheck/d; s/^# ?//p' "$0"
    exit 0
fi

# endure_cases ROW CASE...: as endure, for cases of `zabkeeper compare faults`, which share the runs.
endure_cases() {
    local row=$1 side=right runs=${faults[$kind]} one options=()
    shift
    [[ $kind == ours ]] || side=left
    for one in "$@"; do options+=(--case "$one,voters=$size"); done
    remove_cluster
    report=$("$bin" compare faults "${options[@]}" --only "$side" --writers "$clients" --jobs 1 \
        --runs "$(((runs + $# - 1) / $#))" --json -) ||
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

measure_frozen() { endure_cases 'leader frozen' pause:leader:forever; }
measure_cut() { endure_cases 'leader cut off' cut:leader:forever; }
measure_disk() { endure_cases 'a disk hangs' stuck-disk:{leader,follower}:8s; }
measure_dns() { endure_cases 'no DNS, leader killed' no-dns:all:forever+kill:leader:forever@0.5s; }
# After their fault the proxies close at once.
measure_proxies() { endure_cases 'proxies, leader killed' proxy:all:0s+kill:leader:forever; }

measure_firewall() {
    endure_cases 'firewall, leader killed' \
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
