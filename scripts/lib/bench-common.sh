# Functions for the scripts that measure and compare; not to be run by itself. Each script has a
# function usage and sets root, the directory of the tree.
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

# Java's collector once it is chosen.
collector=''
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

# run_bench ARG...: sets report to the report of a run, which begins in $work.
run_bench() {
    local file=$work/report.json status=0
    rm -f "$file"
    (cd "$work" && with_progress measuring "$bin" bench "$@" --json "$file" >/dev/null) || status=$?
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

# figure FILTER: a number of the report.
figure() { with_figures "$1" -r <<<"$report"; }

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

# build_of BINARY: such as "dist (fully optimised)".
build_of() { "$1" version 2>&1 | sed -n 's/^Build: //p'; }

# That of the binary, which need not be that of this tree.
commit() { version_of "$bin" | sed 's/.*-g//'; }
