#!/usr/bin/env bash
# Shows where a server's time goes, per operation: CPU by stage, by function and by system call, and
# how often threads sleep, wake others, enter the kernel and allocate.
# An inlined function counts for its caller. CONTRIBUTING.md says how to compare two builds.
# On tmpfs, each new log stops writes for about 0.1 s, because its preallocation takes memory.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() {
    cat <<'USAGE'
Usage: scripts/bench/profile.sh [OPTION]...

  --rows LIST      only these of the benchmark's rows, separated by commas (--list names them)
  --duration S     seconds for each of the four measurements of a workload (default 5)
  --functions N    length of the table of functions (default 25)
  --dir DIR        directory for data, removed afterwards (default: below TMPDIR)
  --install        on a Debian-like machine, install what is missing (perf, strace)
  --list           name the workloads and stop

CPU time and sleeps by stage come from /proc and need nothing. Functions, wake-ups and system calls
need perf, and the rights to use it: root, or kernel.perf_event_paranoid=-1. Without perf, strace
counts the system calls. Allocations need perf, root, and a binary with its symbols. The script says
what it leaves out and why.

ZABKEEPER is the binary to profile; by default target/release/zabkeeper, built when missing.
USAGE
}

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.." && pwd)
# The rows of the benchmark that are one load on plain servers, as "NAME|TITLE|SERVERS|ARGUMENTS".
loads=$(awk -F ' *[|] *' '$2 ~ /^(one|three)$/ && sub(/^(long )?(load|bulk) /, "", $3) {
    print $1 "|" $5 "|" ($2 == "one" ? 1 : 3) "|" $3 }' "$root/scripts/bench/rows.txt")
mapfile -t rows_all < <(cut -d '|' -f 1 <<<"$loads")
rows=${rows_all[*]}
duration=5 functions=25 parent=${TMPDIR:-/tmp} install=''
# Seconds of load before the first measurement.
warmup=3

# shellcheck source=scripts/lib/bench-common.sh
. "$root/scripts/lib/bench-common.sh"
# shellcheck source=scripts/lib/bench-servers.sh
. "$root/scripts/lib/bench-servers.sh"

while (($#)); do
    case $1 in
    --rows) rows=${2:?--rows LIST} && rows=${rows//,/ } && shift ;;
    --duration) duration=${2:?--duration S} && shift ;;
    --functions) functions=${2:?--functions N} && shift ;;
    --dir) parent=${2:?--dir DIR} && shift ;;
    --install) install=1 ;;
    --list)
        printf '%s\n' "${rows_all[@]}"
        exit
        ;;
    *) other_option "$1" ;;
    esac
    shift
done
[[ $duration =~ ^[1-9][0-9]*$ ]] || die "--duration: not a number of whole seconds: $duration"
[[ $functions =~ ^[1-9][0-9]*$ ]] || die "--functions: not a number: $functions"
for row in $rows; do
    [[ " ${rows_all[*]} " == *" $row "* ]] || die "unknown workload: $row (--list names them)"
done

# ---------------------------------------------------------------- tools

# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
[[ -n $install ]] || export ZABKEEPER_NO_INSTALL=unasked

find_zabkeeper

has_perf='' counts_allocations=''
if ! type -P perf >/dev/null && ! apt_install linux-perf; then
    say "no perf: no functions, wake-ups and allocations (Debian: linux-perf, or run with --install)"
elif ! perf stat -e sched:sched_wakeup true >/dev/null 2>&1; then
    say "perf may not look at the kernel: no functions, wake-ups and allocations"
    say "  (run as root, or set kernel.perf_event_paranoid=-1 and open /sys/kernel/tracing)"
else
    has_perf=1
fi
if [[ -z $has_perf ]] && ! type -P strace >/dev/null && ! apt_install strace; then
    say "neither perf nor strace: no system calls"
fi

# ---------------------------------------------------------------- a place to work, left clean

make_work
probes="zkprofile$$" # The group of our probes, which the kernel keeps until they are removed.
load_pid='' pids='' ports=''

end_process() { # PID
    kill "$1" 2>/dev/null || true
    wait "$1" 2>/dev/null || true
}

stop_all() {
    [[ -z $load_pid ]] || end_process "$load_pid"
    load_pid=''
    remove_servers "$work/servers"
}

remove_probes() {
    local status=$?
    stop_all
    [[ -z $counts_allocations ]] || perf probe -q -d "$probes:*" 2>/dev/null || true
    return "$status"
}
trap 'remove_probes && true; cleanup' EXIT

# The allocator's entry points. Rust calls these and no others.
if [[ -n $has_perf ]]; then
    counts_allocations=1
    for entry in malloc mallocx calloc realloc rallocx; do
        perf probe -q -x "$bin" "$probes:$entry=_rjem_$entry" 2>"$work/probe.log" ||
            counts_allocations=''
    done
    if [[ -z $counts_allocations ]]; then
        perf probe -q -d "$probes:*" 2>/dev/null || true
        say "no allocations: $(grep -v '^ *$' "$work/probe.log" | tail -n 1)"
    fi
fi

# ---------------------------------------------------------------- servers and load

start_profiled() { # HOW_MANY
    start_servers ours "$work/servers" "$1"
    ports=$(tr , '\n' <<<"$servers" | cut -d : -f2)
    pids=${server_pid:-$(pids | tr , '\n')}
}

start_load() { # BENCH_ARGUMENT...
    "$bin" bench "$@" --servers "$servers" --warmup 0 --duration 3600 >"$work/load.log" 2>&1 &
    load_pid=$!
    sleep "$warmup"
    kill -0 "$load_pid" 2>/dev/null || {
        cat "$work/load.log" >&2
        die "bench $* ended early"
    }
}

# The number of packets that the servers have received. Each is an operation, except for a few pings.
operations() {
    local port sum=0 received
    for port in $ports; do
        # shellcheck disable=SC2016 # For the inner shell.
        received=$(timeout 10 bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$1" && printf srvr >&3 && cat <&3' \
            - "$port" | awk '/^Received:/ { print $2 }')
        sum=$((sum + ${received:-0}))
    done
    echo "$sum"
}

# sample COMMAND...: runs it, sets done_ops to the number of operations meanwhile. Fails if the
# command does.
sample() {
    local before
    before=$(operations)
    "$@" || return 1
    done_ops=$(($(operations) - before))
    ((done_ops > 0)) || die "the servers have done nothing: $(tail -n 1 "$work/load.log")"
}

# count EVENTS SECONDS: counts them in $work/stat, and sets done_ops to about the number of operations
# meanwhile. perf needs a while to begin, and gives up if a thread ends just then.
count() {
    local attempt begin
    for attempt in 1 2 3; do
        begin=$(now_s)
        if sample attach "$1" "$2"; then
            done_ops=$(awk -v ops="$done_ops" -v from="$begin" -v to="$(now_s)" -v seconds="$2" \
                'BEGIN { printf "%d", ops * seconds / (to - from) }')
            return 0
        fi
    done
    say "perf stat failed $attempt times: $(grep -v '^ *$' "$work/perf.log" | head -n 2 | tail -n 1)"
    return 1
}

attach() {
    # The thread that has just answered our query ends within a second.
    sleep 1.3
    perf stat -x '|' -e "$1" -p "$(comma_pids)" -o "$work/stat" -- sleep "$2" >/dev/null 2>"$work/perf.log"
}

# --------------------------------------------------------- the measurements

# A line per thread: its id, stage, ns on a core, ticks in user and in kernel mode, sleeps,
# preemptions.
threads() {
    local pid
    for pid in $pids; do
        # grep goes on when a thread has ended meanwhile.
        grep -sHE '^([0-9]+ |Name:|(non)?voluntary_ctxt_switches:)' \
            "/proc/$pid/task"/*/{schedstat,stat,status} || true
    done | awk '
        {
            colon = index($0, ":"); file = substr($0, 1, colon - 1); line = substr($0, colon + 1)
            split(file, part, "/"); id = part[5]; seen[id]
        }
        part[6] == "schedstat" { split(line, field, " "); ran[id] = field[1] }
        part[6] == "stat" {
            sub(/^.*\) /, "", line); split(line, field, " ")
            user[id] = field[12]; kernel[id] = field[13]
        }
        part[6] == "status" { sub(/^[^\t]*\t/, "", line); status[id] = status[id] line "\t" }
        END {
            for (id in seen) {
                if (split(status[id], field, "\t") < 3) continue
                print id "\t" field[1] "\t" ran[id] "\t" user[id] "\t" kernel[id] "\t" field[2] "\t" field[3]
            }
        }'
}

# A stage is what the threads with one name do; their numbers do not matter.
stage_of='function stage_of(name) {
    sub(/[-:([\/0-9].*$/, "", name)
    return name == "" ? "?" : name
}'

# Prints the CPU time by stage, and sets cpu_us to that of an operation.
cpu_by_stage() {
    threads >"$work/before"
    sample sleep "$duration"
    threads >"$work/after"
    awk -F '\t' -v ops="$done_ops" "$stage_of"'
        FILENAME ~ /before$/ { for (i = 3; i <= 7; i++) old[$1, i] = $i; next }
        {
            stage = stage_of($2); count[stage]++
            for (i = 3; i <= 7; i++) sum[stage, i] += $i - old[$1, i]
        }
        END {
            for (stage in count) {
                ran = sum[stage, 3] / 1000 / ops; ticks = sum[stage, 4] + sum[stage, 5]
                kernel = ticks ? ran * sum[stage, 5] / ticks : 0
                printf "%f\t%s\t%d\t%f\t%f\t%f\t%f\n", ran, stage, count[stage], ran - kernel, kernel,
                    sum[stage, 6] / ops, sum[stage, 7] / ops
            }
        }' "$work/before" "$work/after" | sort -nr >"$work/stages"
    awk -F '\t' '
        function row(stage, threads, ran, user, kernel, sleeps, preempted) {
            printf "%-18s %7d %8.2f %8.2f %8.2f %9.3f %9.3f\n", stage, threads, ran, user, kernel,
                sleeps, preempted
        }
        BEGIN {
            printf "%-18s %7s %8s %8s %8s %9s %9s\n", "stage", "threads", "CPU", "user", "kernel",
                "sleeps", "preempted"
        }
        { for (i = 1; i <= 7; i++) sum[i] += $i }
        $1 >= 0.005 { row($2, $3, $1, $4, $5, $6, $7) }
        END { row("all", sum[3], sum[1], sum[4], sum[5], sum[6], sum[7]) }' "$work/stages"
    cpu_us=$(awk -F '\t' '{ sum += $1 } END { print sum }' "$work/stages")
}

comma_pids() { tr -s ' \n' ',' <<<"$pids" | sed 's/,$//'; }

# The share of each function and of each system call in the samples, as CPU time of an operation.
cpu_by_function() {
    perf record -q -e cpu-clock -F 1999 --call-graph fp -p "$(comma_pids)" -o "$work/perf.data" \
        -- sleep "$duration" >/dev/null 2>"$work/perf.log" || {
        say "perf record failed: $(tail -n 1 "$work/perf.log")"
        return 0
    }
    # A sample is a line with the thread, then a line per frame, the innermost first, and a blank.
    perf script -i "$work/perf.data" --no-inline -F comm,ip,sym 2>/dev/null |
        awk -v cpu="$cpu_us" -v most="$functions" "$stage_of"'
        function finish() {
            if (stage == "") return
            samples++; function_of[stage "\t" leaf]++; calls[stage "\t" call]++
            stage = ""
        }
        NF == 0 { finish(); next }
        /^[^ \t]/ { finish(); stage = stage_of($0); leaf = ""; call = "(user code)"; next }
        {
            symbol = $0; sub(/^[ \t]*[0-9a-f]+ /, "", symbol)
            sub(/::h[0-9a-f]+$/, "", symbol); sub(/^[ \t]+/, "", symbol)
            if (symbol == "") symbol = "(unknown)"
            if (leaf == "") {
                leaf = symbol
                if ($1 ~ /^ffff/) call = "(faults, interrupts)"
            }
            if (symbol ~ /^__(x64|arm64)_sys_/) { call = symbol; sub(/^__[a-z0-9]+_sys_/, "", call) }
        }
        END {
            finish()
            if (!samples) exit
            sorted = "sort -t \"\t\" -k 1,1nr | head -n " most " | awk -F \"\t\" \047{ printf \"%8.3f  %-16s %s\\n\", $1, $2, substr($3, 1, 110) }\047"
            print "\nCPU by system call:"; fflush()
            for (key in calls) printf "%f\t%s\n", cpu * calls[key] / samples, key | sorted
            close(sorted)
            print "\nCPU by function:"; fflush()
            for (key in function_of) printf "%f\t%s\n", cpu * function_of[key] / samples, key | sorted
            close(sorted)
        }'
}

# The system calls that a server makes often; the others are counted together.
call_names=(recvfrom sendto sendmsg read write futex sched_yield fdatasync pwrite64 pwritev poll ppoll
    epoll_wait epoll_pwait2 fallocate madvise munmap)

count_events() {
    local name events='sched:sched_wakeup,raw_syscalls:sys_enter'
    for name in "${call_names[@]}"; do
        [[ ! -d /sys/kernel/tracing/events/syscalls/sys_enter_$name ]] || events+=,syscalls:sys_enter_$name
    done
    count "$events" "$duration" || return 0
    awk -F '|' -v ops="$done_ops" '
        $3 ~ /sched_wakeup/ { printf "\nwake-ups of other threads, clients included: %.3f\n", $1 / ops }
        $3 ~ /raw_syscalls/ { all = $1 }
        $3 ~ /sys_enter_/ && $1 / ops >= 0.0005 {
            name = $3; sub(/.*sys_enter_/, "", name)
            list = list sprintf("%s %.3f, ", name, $1 / ops); named += $1
        }
        END { printf "system calls: %.3f (%sothers %.3f)\n", all / ops, list, (all - named) / ops }
    ' "$work/stat"
}

count_events_with_strace() {
    type -P strace >/dev/null || return 0
    local attach=() pid
    for pid in $pids; do attach+=(-p "$pid"); done
    sample timeout --signal INT "$duration" strace -q -f -c -o "$work/strace" "${attach[@]}" || true
    printf '\nsystem calls (strace slows the server down, so its batches differ):\n'
    awk -v ops="$done_ops" '$1 ~ /^[0-9.]+$/ && $4 / ops >= 0.0005 {
        printf "  %-16s %.3f\n", $NF, $4 / ops }' "$work/strace"
}

# Each probe takes a microsecond, so this comes last and alone.
count_allocations() {
    count "$probes:*" 2 || return 0
    awk -F '|' -v ops="$done_ops" '$3 ~ /:/ { sum += $1 }
        END { printf "allocations: %.2f\n", sum / ops }' "$work/stat"
}

profile() { # TITLE HOW_MANY BENCH_ARGUMENT...
    local title=$1 count=$2
    shift 2
    start_profiled "$count"
    start_load "$@"
    cpu_by_stage >"$work/table"
    printf '\n== %s: %d operations a second\n' "$title" "$((done_ops / duration))"
    printf 'Everything is per operation, times in microseconds.\n\n'
    cat "$work/table"
    if [[ -n $has_perf ]]; then
        cpu_by_function
        count_events
        [[ -z $counts_allocations ]] || count_allocations
    else
        count_events_with_strace
    fi
    stop_all
}

echo "$(nproc) CPUs, Linux $(uname -r), commit $(commit), build $(build_of "$bin")"
for row in $rows; do
    IFS='|' read -r _ title count arguments < <(grep "^$row|" <<<"$loads")
    # shellcheck disable=SC2086 # Several words.
    profile "$row: $title" "$count" $arguments
done
