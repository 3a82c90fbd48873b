# A local ensemble for the benchmarks, in a directory below $parent that is removed at the end; not to
# be run by itself. It needs bench-common.sh. With needs_admin set, our nodes have an admin server.
# With needs_relay set, the members reach each other through proxies.
#
# Example: root=$PWD parent=/tmp; . scripts/bench-common.sh; . scripts/bench-cluster.sh; start_cluster ours 3
# shellcheck shell=bash disable=SC2034,SC2154 # The caller sets those, and reads these.

if ! (return 0 2>/dev/null); then # Run, not sourced.
    sed -n -E '/^$/q; /^#!|^# shellcheck/d; s/^# ?//p' "$0"
    exit 0
fi

find_zabkeeper
export ZABKEEPER_BIN=$bin JAVA_OPTS=${JAVA_OPTS:--Xmx1g}
ulimit -n "$(ulimit -Hn)" || say "the limit of open files stays at $(ulimit -n)"

# ---------------------------------------------------------------- a place to work, left clean

work=$(mktemp -d "$parent/bench-ensemble.XXXXXX")
results=$work/results.tsv
: >"$results"
cluster=$work/cluster report=''

zk_cluster() { "$root/scripts/zkCluster.sh" "$@" --dir "$cluster"; }

remove_cluster() {
    [[ ! -d $cluster ]] || zk_cluster clean >/dev/null 2>&1 || true
    rm -rf "$cluster"
}

cleanup() {
    local status=$?
    trap - EXIT
    remove_cluster
    rm -rf "$work"
    exit "$status"
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# ---------------------------------------------------------------- an ensemble

# start_cluster KIND N [OPTION]...: N voters that serve. Sets servers, a list of host:port.
start_cluster() {
    local kind=$1 count=$2
    shift 2
    remove_cluster
    # One connection of a generator may open hundreds of sessions.
    local options=(-n "$count" --conf maxClientCnxns=0 --wait 60 "$@")
    # Nothing but the servers' own work is measured.
    [[ -n ${needs_relay:-} ]] || options+=(--no-relay)
    [[ $kind == ours && -n ${needs_admin:-} ]] || options+=(--conf admin.enableServer=false)
    [[ $kind == ours ]] || options+=(--java all)
    zk_cluster start "${options[@]}" >"$work/start.log" 2>&1 || {
        cat "$work/start.log" >&2
        die "the $kind ensemble does not start"
    }
    servers=$(awk -F '\t' '{ print "127.0.0.1:" $4 }' "$cluster/nodes.tsv" | paste -sd ,)
}

port_of() { awk -F '\t' -v id="$1" '$1 == id { print $4 }' "$cluster/nodes.tsv"; }
pid_of() { cut -d ' ' -f1 "$cluster/$1/pid"; }

pids() {
    local id list=()
    while read -r id _; do
        list+=("$(pid_of "$id")")
    done <"$cluster/nodes.tsv"
    (IFS=, && echo "${list[*]}")
}

# ensemble ARG...: a run against all nodes.
ensemble() { run_bench "$@" --servers "$servers" --server-pid "$(pids)"; }

# ask ID WORD
ask() {
    # shellcheck disable=SC2016 # For the inner shell.
    timeout 2 bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$1" && printf %s "$2" >&3 && cat <&3' - \
        "$(port_of "$1")" "$2" 2>/dev/null
}

# with_role ROLE: the first node that has it now.
with_role() {
    local id
    while read -r id _; do
        if ask "$id" srvr | grep -qx "Mode: $1"; then
            echo "$id"
            return
        fi
    done <"$cluster/nodes.tsv"
    return 1
}

# others ID: all nodes' addresses but this one's.
others() {
    awk -F '\t' -v id="$1" '$1 != id { print "127.0.0.1:" $4 }' "$cluster/nodes.tsv" | paste -sd ,
}
