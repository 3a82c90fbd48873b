#!/usr/bin/env bash
# Measures export, import, diff, backup and restore with three nodes of zabkeeper, at two sizes, the polls
# of a backup that follows, and the start of a temporary server.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() {
    cat <<'EOF'
Usage: scripts/bench-transfer.sh [OPTION]...

  --nodes N         znodes of 100 bytes in the larger tree (default 1000000); the smaller has a tenth
  --children N      children of each parent (default 1000)
  --logs N          logs in the larger backup that follows (default 3000); the smaller has 30
  --quick           2,000 znodes and 60 logs: a check, not a measurement
  --dir DIR         directory for data, removed afterwards (default: below TMPDIR)

It measures the time and peak memory of import, export, diff, a first backup and both kinds of restore,
and of the shell's ls -R, which should take at most twice as long as export. It also measures the
bytes that a poll of backup --follow writes for one new transaction.
It prints tables in Markdown, and needs GNU time and jq.
ZABKEEPER is the binary to measure; by default target/release/zabkeeper, built when missing.
EOF
}

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)
nodes=1000000 children=1000 logs=3000 parent=${TMPDIR:-/tmp}

# shellcheck source=scripts/lib/bench-common.sh
. "$root/scripts/lib/bench-common.sh"

while (($#)); do
    case $1 in
    --nodes) nodes=${2:?--nodes N} && shift ;;
    --children) children=${2:?--children N} && shift ;;
    --dir) parent=${2:?--dir DIR} && shift ;;
    --logs) logs=${2:?--logs N} && shift ;;
    --quick) nodes=2000 logs=60 ;;
    *) other_option "$1" ;;
    esac
    shift
done
[[ $nodes =~ ^[1-9][0-9]+$ ]] || die "--nodes: not a number from 10 on: $nodes"
[[ $children =~ ^[1-9][0-9]*$ ]] || die "--children: not a number: $children"
[[ $logs =~ ^[1-9][0-9]*$ ]] || die "--logs: not a number: $logs"
command -v jq >/dev/null || die "jq is needed to write the table"
type -P time >/dev/null || die "GNU time is needed to measure memory"

# shellcheck source=scripts/lib/bench-servers.sh
. "$root/scripts/lib/bench-servers.sh"
find_zabkeeper
make_work

print_tree() {
    awk -v size="$size" -v children="$children" '
        function node(path) {
            printf "{\"path\":\"%s\",\"data\":\"%0100d\",\"acl\":[\"world:anyone:cdrwa\"]}\n", path, n
        }
        BEGIN {
            print "{\"format\":\"zabkeeper-export\",\"version\":1,\"root\":\"/app\"}"
            node("/app")
            # Names with ten digits would make import raise the sequence counters.
            for (n = 0; n < size - 1; n++) {
                if (n % (children + 1) == 0) node(folder = sprintf("/app/n%09d", n))
                else node(sprintf("%s/n%09d", folder, n))
            }
            print "{\"end\":true}"
        }'
}

# measure ROW ARG...: runs the binary, and leaves its output in $work/out.
measure() {
    command time -a -o "$results" -f "$1\t$size\t%e\t%M\t%U\t%S" "$bin" "${@:2}" >"$work/out" 2>"$work/err" ||
        die "$1 has failed: $(<"$work/err")"
}

# Microseconds from the start of a temporary server until a shell has created a znode there.
first_write_us() {
    local start line
    start=$(now_us)
    coproc server { exec "$bin" server --temporary 2>/dev/null; }
    local pid=$!
    read -r line <&"${server[0]}"
    [[ $line =~ 127\.0\.0\.1:[0-9]+ ]] || die "the temporary server does not start"
    "$bin" cli -server "${BASH_REMATCH[0]}" create /first >/dev/null 2>&1 || die "the first write has failed"
    echo $(($(now_us) - start))
    kill "$pid"
    wait "$pid"
}

# The bytes that a process has read (rchar) or written (wchar).
io_bytes() { awk -v key="$2:" '$1 == key { print $2 }' "/proc/$1/io"; }

# measure_polls LOGS: prints the row of a backup that has at least so many logs.
measure_polls() {
    local dir=$work/polls-$1 polls=50 files=() pid read written last n
    start_server ours "$dir" 1g snapCount=2 preAllocSize=1 forceSync=no
    first_read "$dir"
    while ((${#files[@]} < $1)); do
        seq -f 'set / %g' $(($1 - ${#files[@]})) | "$bin" cli -server "$servers" >/dev/null 2>&1
        files=("$dir"/data/version-2/log.*)
    done
    "$bin" backup --conf "$dir/zoo.cfg" --to "$dir/backup" --from-oldest >/dev/null 2>&1
    stop_server
    start_server ours "$dir" 1g
    first_read "$dir"
    mkfifo "$dir/commands"
    "$bin" cli -server "$servers" <"$dir/commands" >/dev/null 2>&1 &
    exec 3>"$dir/commands"
    "$bin" backup --conf "$dir/zoo.cfg" --to "$dir/backup" --follow --keep 30d --interval 200ms >/dev/null 2>&1 3>&- &
    pid=$!
    # The first polls open the backup, and copy a snapshot.
    for ((n = -5; n < polls; n++)); do
        ((n != 0)) || read=$(io_bytes "$pid" rchar) written=$(io_bytes "$pid" wchar)
        last=$(cksum <"$dir/backup/manifest.1")
        printf 'set / %0200d\n' "$n" >&3
        while [[ $(cksum <"$dir/backup/manifest.1") == "$last" ]]; do
            kill -0 "$pid" || die "the backup has ended"
            sleep 0.05
        done
    done
    printf '%s\t%s\t%s\n' "${#files[@]}" $((($(io_bytes "$pid" wchar) - written) / polls)) \
        $((($(io_bytes "$pid" rchar) - read) / polls))
    exec 3>&-
    kill "$pid"
    wait "$pid"
    stop_server
}

for count in 30 "$logs"; do measure_polls "$count"; done >"$work/polls"
cluster=$work/cluster
for _ in {1..11}; do first_write_us; done >"$work/starts"

for size in $((nodes / 10)) "$nodes"; do
    say "$size znodes"
    print_tree >"$work/tree"
    start_cluster ours 3
    measure import import "$work/tree" --servers "$servers"
    measure export export /app --servers "$servers"
    cmp "$work/tree" "$work/out" || die "the export differs from what was imported"
    measure 'ls -R' cli -q -server "$servers" ls -R /app
    (($(wc -l <"$work/out") == size)) || die "ls -R has not listed $size znodes"
    measure backup backup --conf "$cluster/$(with_role leader)/zoo.cfg" --to "$work/backup-$size"
    measure 'restore --to-data-dir' restore --from "$work/backup-$size" --to-data-dir "$work/restored-$size"
    start_cluster ours 3
    measure 'restore --to-server' restore --from "$work/backup-$size" --subtree /app --to-server "$servers"
    measure diff diff "$work/tree" --servers "$servers"
done

printf '%s; %s children of each parent\n\n' "$(machine_and_binary)" "$children"
sort -s -t $'\t' -k 1,1 "$results" |
    awk -F '\t' '{ printf "%s\t%d\t%.2f\t%.2f\t%.1f\t%.0f\n", $1, $2, $3, $5 + $6, $3 * 1e6 / $2, $4 / 1024 }' |
    markdown_table 1 command znodes seconds 'CPU seconds' 'µs per znode' 'peak memory, MiB'
awk -F '\t' '$1 == "export" { export = $3 }
    $1 == "ls -R" && export > 0 {
        printf "\nls -R of %d znodes beside export: %.2f times as long (goal: at most 2)\n", $2, $3 / export
    }' "$results"
echo
markdown_table 0 'logs in the backup' 'bytes written by a poll' 'bytes read' <"$work/polls"
median <"$work/starts" |
    awk '{ printf "\nserver --temporary, to the first write: %.0f ms (median of 11)\n", $1 / 1000 }'
