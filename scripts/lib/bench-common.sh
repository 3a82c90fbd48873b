# Functions for the scripts that measure and compare; not to be run by itself. Each script has a
# function usage and sets root, the directory of the tree.
#
# The two benchmarks also set rows_all, the defaults of the options, and for each run pair and work (a
# directory of their own). They have the functions make_quick, which applies --quick, and own_option.
#
# Example: root=$PWD; . scripts/lib/bench-common.sh; find_zabkeeper; "$bin" version
# shellcheck shell=bash disable=SC2034,SC2154 # They set those, and read these.

if ! (return 0 2>/dev/null); then # Run, not sourced.
    sed -n -E '/^$/q; /^#!|^# shellcheck/d; s/^# ?//p' "$0"
    exit 0
fi

# shellcheck source=scripts/lib/binary.sh
. "$root/scripts/lib/binary.sh"
# shellcheck source=scripts/lib/progress.sh
. "$root/scripts/lib/progress.sh"

# Java's collector once it is chosen, and the seconds that a warm-up may take.
collector='' warmup_limit=120
# What is wrong with the last report: "unsteady", "trouble" or both.
flaws=''

die() {
    echo "$(basename "$0"): $*" >&2
    exit 2
}

say() { echo "$*" >&2; }

# other_option ARG: shows the help, or refuses an option that the script does not have.
other_option() {
    if [[ $1 == -h || $1 == --help ]]; then
        usage
        exit
    fi
    usage >&2
    die "unknown option: $1"
}

# parse_options ARG...: sets rows, pairs, duration, parent, markdown, json and only. For an option that is
# the script's alone own_option ARG... sets own_arg_count to the number it takes, or fails.
parse_options() {
    local row own_arg_count selected=()
    while (($#)); do
        case $1 in
        --rows) rows=${2:?--rows LIST} && rows=${rows//,/ } && shift ;;
        --pairs) pairs=${2:?--pairs N} && shift ;;
        --duration) duration=${2:?--duration S} && shift ;;
        --dir) parent=${2:?--dir DIR} && shift ;;
        --markdown) markdown=${2:?--markdown FILE} && shift ;;
        --json) json=${2:?--json FILE} && shift ;;
        --only) only=${2:?--only KIND} && shift ;;
        --collector) collector=${2:?--collector NAME} && shift ;;
        --quick) make_quick ;;
        --list)
            printf '%s\n' "${rows_all[@]}"
            exit
            ;;
        *)
            own_option "$@" || other_option "$1"
            shift $((own_arg_count - 1))
            ;;
        esac
        shift
    done
    [[ $pairs =~ ^[1-9][0-9]*$ ]] || die "--pairs: not a number: $pairs"
    [[ $duration =~ ^[0-9]+(\.[0-9]+)?$ ]] || die "--duration: not a number: $duration"
    [[ $only =~ ^(|java|ours|limit)$ ]] || die "--only: java, ours or limit"
    [[ $collector =~ ^(|G1|Parallel|Z)$ ]] || die "--collector: G1, Parallel or Z"
    for row in $rows; do
        case $row in # Aliases.
        crowd8) row=set8-1000 ;;
        behind) row=lagging ;;
        esac
        [[ " ${rows_all[*]} " == *" $row "* ]] || die "unknown row: $row (--list names them)"
        selected+=("$row")
    done
    rows=${selected[*]}
    command -v jq >/dev/null || die "jq is needed to read the reports"
}

# Sets bin to the binary that is measured, built when missing.
find_zabkeeper() { choose_or_build_binary "${build_profile:-release}" || die "cannot build zabkeeper"; }

# A port below the range that the kernel gives to clients, with no listener.
free_port() {
    local candidate
    while true; do
        candidate=$((20000 + RANDOM % 12000))
        if ! (exec 3<>"/dev/tcp/127.0.0.1/$candidate") 2>/dev/null; then
            echo "$candidate"
            return
        fi
    done
}

wants() {
    local row
    for row in "$@"; do
        [[ " $rows " == *" $row "* ]] && return 0
    done
    return 1
}

# run_bench ARG...: sets report to the report of a run.
run_bench() {
    local file=$work/report.json status=0
    rm -f "$file"
    with_progress measuring "$bin" bench "$@" --json "$file" >/dev/null || status=$?
    [[ -s $file ]] || die "bench $* failed"
    report=$(<"$file")
    flaws=''
    [[ $report != *'"steady": false'* ]] || flaws=unsteady
    if ((status != 0)); then
        flaws+=' trouble'
        say "  trouble: $(jq -r .trouble "$file")"
    fi
}

# with_figures PROGRAM ARG...: jq with the definitions of figures.jq.
with_figures() { jq -L "$root/scripts/lib" "include \"figures\"; $1" "${@:2}"; }

# The median of the numbers on standard input.
median() { with_figures median -s; }

# markdown_table TEXTS HEADING...: the lines of standard input, whose cells are separated by tabs. The
# first TEXTS columns have text.
markdown_table() {
    { (IFS=$'\t' && echo "${*:2}") && cat; } | with_figures "[inputs | split(\"\\t\")] | table($1)" -rnR
}

# figure FILTER: a number of the report.
figure() { with_figures "$1" -r <<<"$report"; }

# record ROW METRIC UNIT BETTER KIND VALUE: one figure; BETTER is "more" or "less".
record() {
    printf '%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n' "$1" "$2" "$3" "$4" "$5" "$pair" "$6" "$flaws" >>"$results"
    say "$(printf '  %-15s %-22s %-8s %12.2f %s' "$1" "$2" "$5" "$6" "$3")${flaws:+ ($flaws)}"
}

# record_load ROW KIND: throughput, CPU and p99 of the report.
record_load() {
    record "$1" throughput "$(figure .unit)/s" more "$2" "$(figure .throughput)"
    record "$1" 'CPU per operation' us less "$2" "$(figure .server.cpu_us_per_op)"
    record "$1" p99 ms less "$2" "$(figure '.latency_us.p99 / 1000')"
}

# steady_row ROW KIND DIRS COMMAND...: runs the command and records it, if the row is wanted. Meanwhile
# the data directories that match the pattern DIRS are purged, and their snapshots counted. Java's
# own purge cannot run more often than hourly.
steady_row() {
    wants "$1" || return 0
    local dirs purger
    mapfile -t dirs < <(compgen -G "$3")
    list_snapshots "${dirs[@]}" >"$work/old-snapshots"
    touch "$work/purging"
    while [[ -e $work/purging ]]; do
        list_snapshots "${dirs[@]}"
        printf '%s\n' "${dirs[@]}" | xargs -d '\n' -I {} "$bin" purge-txn-log {} -n 3 >/dev/null
        sleep 1
    done >"$work/snapshots" &
    purger=$!
    "${@:4}"
    rm "$work/purging"
    wait "$purger" || die "a purge has failed"
    record_load "$1" "$2"
    list_snapshots "${dirs[@]}" >>"$work/snapshots"
    record "$1" 'snapshots of a server' '' more "$2" "$(sort -u "$work/snapshots" |
        awk -v servers=${#dirs[@]} 'FILENAME != "-" { old[$0]; next } !($0 in old) { n++ }
            END { print n / servers }' "$work/old-snapshots" -)"
}

list_snapshots() { # DIR...
    local dir
    for dir in "$@"; do
        compgen -G "$dir/version-2/snapshot.*" | grep -E '/snapshot\.[0-9a-f]+$' || true
    done
}

machine() {
    local model memory
    model=$(sed -n '/^model name/{s/.*: //p;q}' /proc/cpuinfo)
    memory=$(awk '/^MemTotal:/ { printf "%.0f GiB", $2 / 1048576 }' /proc/meminfo)
    echo "$(nproc) CPUs (${model:-$(uname -m)}), $memory, Linux $(uname -r | cut -d . -f 1,2), $(file_system)"
}

# That of the data. A journal makes the first write to each block of a log slower.
file_system() {
    local type number device task journal='(journal unknown)'
    read -r type number < <(findmnt -rn -o FSTYPE,MAJ:MIN -T "$parent" | tail -n 1) || type='a file system'
    device=$(basename "$(readlink -m "/sys/dev/block/$number")")
    task=/sys/fs/ext4/$device/journal_task
    if [[ $type == tmpfs ]] || grep -qs none "$task"; then
        journal='without a journal'
    elif [[ $type == xfs || -r $task ]]; then
        journal='with a journal'
    fi
    [[ $device != loop* ]] || journal+=' on a loop device'
    echo "$type $journal"
}

# version_of BINARY: such as 0.3.0-g0123456789ab.
version_of() { "$1" version 2>/dev/null | sed -E 's/.*-zabkeeper-([^, ]*).*/\1/'; }

# build_of BINARY: such as "dist (fully optimised)". Releases before 0.4.0 do not say it.
build_of() { "$1" version 2>&1 | sed -n 's/^Build: //p' | grep . || echo unknown; }

# That of the binary, which need not be that of this tree.
commit() { version_of "$bin" | sed 's/.*-g//'; }

# For the first line of a report.
machine_and_binary() { echo "$(machine); commit $(commit); build $(build_of "$bin")"; }

# Prints the medians of all pairs, and writes them to where they were asked for.
publish_table() {
    local machine commit java head_line
    machine=$(machine) commit=$(commit) java=$(measured_java)
    # shellcheck disable=SC2016 # Variables of jq.
    with_figures '[inputs | figure] | {$machine, $commit, $build, $java, $pairs, figures: ., medians: medians}' \
        -nR --arg machine "$machine" --arg commit "$commit" --arg java "$java" --argjson pairs "$pairs" \
        --arg build "$(build_of "$bin")" "$results" >"$work/medians.json"
    head_line="$(machine_and_binary); ${java:+$java; }median of $pairs pair(s), $duration s a run"
    [[ -z $json ]] || cp "$work/medians.json" "$json"
    if [[ $markdown == - ]]; then
        printf '%s\n\n' "$head_line"
        table
        return
    fi
    if [[ -n $markdown ]]; then
        { printf '%s\n\n' "$head_line" && table; } >"$markdown"
    fi
    echo "$head_line"
    if command -v column >/dev/null; then
        table | sed -e '/^| ---/d; /^|/!d' -e 's/^| //; s/ |$//' | column -t -s '|' -o ' '
        table | sed '/^|/d'
    else
        table
    fi
}

table() { with_figures '.medians | table_of_medians' -r "$work/medians.json"; }
