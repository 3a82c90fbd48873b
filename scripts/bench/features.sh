# The samples that need more than a load: ACLs, quotas, and a scrape of the metrics.
# shellcheck shell=bash disable=SC2154 # bench-vs-java.sh sets those.

# below_acl ENTRIES SAMPLE...: only the last entry lets the clients in. The directory of a run inherits the ACL.
below_acl() {
    local acl
    acl=$(seq -f 'ip:10.0.0.%.0f:r' $(($1 - 1)) | paste -sd ,),ip:127.0.0.1:cdrwa
    ((pair > 1)) || quietly cli create "/$row" data "$acl"
    "${@:2}" --root "/$row"
}

# below_quota COUNT SAMPLE...: the limits are enforced, and never reached.
below_quota() {
    ((pair > 1)) || quietly cli < <(
        echo "create /$row"
        seq -f "create /$row/%.0f" "$1"
        seq -f "setquota -B 1000000000 /$row/%.0f" "$1"
    )
    "${@:2}" --root "/$row/1"
}

# scrape SIZE: some metrics have a line for each top znode that was written. The times include the client's start.
scrape() {
    local size sessions page=http://127.0.0.1:
    size=$(scaled "$1") page+=$(setting metricsProvider.httpPort)/metrics
    ((pair > 1)) || quietly cli < <(seq -f "create /$row-%.0f" "$size")
    in_background sessions idle --sessions "$size" --duration 3600
    sessions=$!
    await 'opening the sessions' has_connections "$size" "$sessions"
    repeat mntr send_word mntr
    if [[ $page == *:/metrics ]]; then
        left_out "has no jars for Prometheus, so only mntr is measured"
    elif has curl; then
        repeat Prometheus curl -fsS --noproxy '*' "$page"
    fi
    end_jobs "$sessions"
}

# repeat MEASURE COMMAND...: its mean time, after as many calls for warming up.
repeat() {
    local calls call began
    calls=$(scaled 50)
    for ((call = -calls; call < calls; call++)); do
        ((call != 0)) || began=$(now_us)
        "${@:2}" >"$work/answer"
    done
    grep -q znode_count "$work/answer" || die "$1 has no metrics: $(head -n 3 "$work/answer")"
    record "$1" ms less "$(calculate "($(now_us) - $began) / $calls / 1000")"
}

# The answer may take longer than ask_port waits.
send_word() (exec 3<>"/dev/tcp/127.0.0.1/$port" && printf %s "$1" >&3 && cat <&3)
