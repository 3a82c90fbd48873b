# The servers that rows share, and what makes a comparison fair: Java's release, its collector, and its
# warm-up. Each function start_NAME starts the servers of $kind in $work/$kind, and selects them.
# shellcheck shell=bash disable=SC2034,SC2154 # bench-vs-java.sh sets those, and reads these.

# Without ZK_JAVA and ZOOKEEPER_HOME, takes the release that figures are published for, if it can be had.
choose_java() {
    local target
    if [[ -z ${ZK_JAVA:-}${ZOOKEEPER_HOME:-} ]]; then
        target=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}")
        ZOOKEEPER_HOME=$(
            # shellcheck source=scripts/lib/setup.sh
            . "$root/scripts/lib/setup.sh"
            # shellcheck source=scripts/lib/setup-releases.sh
            . "$root/scripts/lib/setup-releases.sh"
            if ensure_zookeeper "$target"; then prefer_measured_release "$target"; fi >&2
            echo "${ZOOKEEPER_HOME:-}"
        )
        export ZOOKEEPER_HOME
    fi
    find_java
}

# replace_servers SETUP: the column "servers" of a row.
replace_servers() {
    local kind
    members=1 single_flags=()
    [[ ! $1 =~ ^(three|shared|local_sessions|children|pinned) ]] || members=3
    for kind in "${kinds[@]}"; do remove_servers "$work/$kind"; done
    [[ $1 != - ]] || return 0
    for kind in "${kinds[@]}"; do
        [[ $kind != java || $1 != shared ]] || continue
        say "  starting $kind: $1"
        # Where waits are measured, Java keeps G1, whose pauses are shorter.
        [[ $kind != java || $1 =~ ^(children|pinned|tree)$ ]] || choose_collector
        # shellcheck disable=SC2086 # Several words.
        start_$1
        [[ $kind != java ]] || warm_up
    done
}

# ---------------------------------------------------------------- a warm Java

# It runs the code of reads and of writes.
first_load=(mixed --read-percent 50 --window 1)

# `zabkeeper bench --warmup auto` decides when a server is warm. zabkeeper compiles nothing, and needs none.
warm_up() {
    measure_servers "${first_load[@]}" --warmup "auto:$warmup_limit" --duration 0
    say "  $(figure '"\(if .steady then "steady" else "NOT steady" end) after \(.warmup_seconds | round) s"')"
}

# Sets collector, unless an option has done so. All groups with so many members use the same one.
choose_collector() {
    local chosen=$shared_dir/collector-$members
    [[ -z $collector$(collector_of_options) ]] || return 0
    [[ -e $chosen ]] || race_collectors >"$chosen"
    collector=$(<"$chosen")
}

# Prints the faster collector.
race_collectors() {
    local round collector kind results=$work/collectors.tsv row=collector pair=1
    for collector in G1 Parallel; do
        say "  Java with $collector"
        start_servers java "$work/$collector" "$members"
        warm_up
    done
    for ((round = 0; round < 3; round++)); do
        for kind in G1 Parallel; do
            select_servers "$work/$kind"
            measure_servers "${first_load[@]}" --warmup 0.3 --duration 2
            record throughput ops/s more "$(figure .throughput)"
        done
    done
    for kind in G1 Parallel; do remove_servers "$work/$kind"; done
    with_figures '[inputs | figure] | summary | if .G1 >= .Parallel then "G1" else "Parallel" end' -rnR "$results"
}

# ---------------------------------------------------------------- one server

start_one() { serve "$work/$kind" 1g "$@"; }

# serve DIR HEAP [LINE]...: starts a standalone server of $kind, and waits for it.
serve() {
    start_server "$kind" "$@"
    first_read "$1"
}

# Java needs Netty for TLS, and the other rows have its default.
start_tls() { serve_tls "$work/$kind"; }

serve_tls() { # DIR
    [[ -e $work/server.pem ]] || make_certificate
    serve "$1" 1g "secureClientPort=$(free_port)" secureClientPortAddress=127.0.0.1 \
        serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory "ssl.clientAuth=$tls_client_auth" \
        "ssl.keyStore.location=$work/server.pem" "ssl.trustStore.location=$work/trust.pem"
}

# The key, and a certificate that both servers and the generator trust and show.
make_certificate() {
    local key=(-newkey rsa:2048)
    [[ $tls_key == rsa ]] || key=(-newkey ec -pkeyopt ec_paramgen_curve:prime256v1)
    command -v openssl >/dev/null || die "openssl is needed for the rows with TLS"
    openssl req -x509 "${key[@]}" -nodes -days 30 -subj /CN=localhost \
        -addext subjectAltName=DNS:localhost,IP:127.0.0.1 \
        -keyout "$work/key.pem" -out "$work/trust.pem" 2>/dev/null
    cat "$work/key.pem" "$work/trust.pem" >"$work/server.pem"
}

# setting KEY: its value at the selected server.
setting() { sed -n "s/^$1=//p" "$server_dir/zoo.cfg" | tail -n 1; }

# The rows name the clients' files, which are in the generator's working directory.
start_features() {
    local module=org.apache.zookeeper.server.auth.DigestLoginModule
    echo "Server { $module required user_bench=\"secret\"; };" >"$work/server.jaas"
    echo "Client { $module required username=\"bench\" password=\"secret\"; };" >"$work/client.jaas"
    echo 'digest bench:secret' >"$work/digest.auth"
    single_flags=("-Djava.security.auth.login.config=$work/server.jaas" -Dzookeeper.fips-mode=false)
    start_one authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider \
        extendedTypesEnabled=true enforceQuota=true
}

start_audit() { start_one audit.enable=true; }

# Java's provider for Prometheus has jars of its own.
start_metrics() {
    local lines=(metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
        metricsProvider.httpHost=127.0.0.1 "metricsProvider.httpPort=$(free_port)")
    [[ $kind != java ]] || compgen -G "${ZOOKEEPER_HOME:-}/lib/*prometheus-metrics*.jar" >/dev/null || lines=()
    start_one '4lw.commands.whitelist=*' "${lines[@]}"
}

# ---------------------------------------------------------------- three servers

start_three() { # OPTION...
    cluster=$work/$kind
    start_cluster "$kind" 3 "$@"
}

start_shared() { start_three --conf "dedicatedConnectionThreads=$((2 * $(nproc)))"; }

start_local_sessions() { start_three --conf localSessionsEnabled=true --conf localSessionsUpgradingEnabled=true; }
