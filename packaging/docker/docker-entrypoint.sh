#!/usr/bin/env bash
# Starts the server in a container. Obeys the environment variables of the official image of ZooKeeper, and
# the common ones of Bitnami's: docs/INSTALL.md lists them. They make zoo.cfg and myid only if these
# files are missing.
set -euo pipefail
set -f # "4lw.commands.whitelist=*" is no pattern for files.

note() { echo "docker-entrypoint.sh: $*" >&2; }

is_bitnami() { [ "${ZABKEEPER_IMAGE:-}" = bitnami ]; }

# NAME_FILE=FILE means NAME=(content of the file), so that passwords are in no environment. That holds only
# for the variables of this script: ZOO_LOG_FILE and others name a file of their own.
read_files() {
  local variable
  for variable in "${!ZOO_@}" "${!JVMFLAGS_@}"; do
    if [[ "$variable" != *_FILE || -z "${!variable}" ]]; then continue; fi
    case "${variable%_FILE}" in
      ZOO_TLS_*STORE) continue ;;
      JVMFLAGS | ZOO_*_DIR | ZOO_MY_ID | ZOO_SERVERS | ZOO_SERVER_* | ZOO_CLIENT_* | ZOO_QUORUM_*) ;;
      ZOO_ENABLE_* | ZOO_*_ENABLED | ZOO_*_NUMBER | ZOO_*_LIMIT | ZOO_MAX_* | ZOO_AUTOPURGE_*) ;;
      ZOO_TLS_* | ZOO_CFG_* | ZOO_ADMIN_SERVER_ADDRESS | ZOO_4LW_COMMANDS_WHITELIST | ZOO_FIPS_MODE) ;;
      ZOO_TICK_TIME | ZOO_LOG_LEVEL | ZOO_PEER_TYPE | ZOO_PRE_ALLOC_SIZE | ZOO_SNAPCOUNT | ZOO_HC_TIMEOUT) ;;
      *) continue ;;
    esac
    if [ -r "${!variable}" ]; then
      # Without the byte order mark and the line ends of Windows.
      export "${variable%_FILE}=$(LC_ALL=C sed 's/^\xef\xbb\xbf//; s/\r$//' <"${!variable}")"
      unset "$variable"
    else
      note "$variable is ignored: cannot read ${!variable}"
    fi
  done
}

# Gives each setting one variable. Where the two images have different names, that of this image counts.
choose_variables() {
  admin="${ZOO_ENABLE_ADMIN_SERVER:-}"
  if is_bitnami; then
    id="${ZOO_SERVER_ID:-${ZOO_MY_ID:-}}"
    admin="${admin:-${ZOO_ADMINSERVER_ENABLED:-false}}"
    retain_count="${ZOO_AUTOPURGE_RETAIN_COUNT:-${ZOO_AUTOPURGE_SNAPRETAINCOUNT:-3}}"
    purge_interval="${ZOO_AUTOPURGE_INTERVAL:-${ZOO_AUTOPURGE_PURGEINTERVAL:-0}}"
    : "${ZOO_INIT_LIMIT:=10}" "${ZOO_SYNC_LIMIT:=5}" "${ZOO_MAX_SESSION_TIMEOUT:=40000}"
    : "${ZOO_ADMIN_SERVER_ADDRESS:=127.0.0.1}" "${ZOO_4LW_COMMANDS_WHITELIST:=srvr, mntr}"
    : "${ZOO_CFG_electionPortBindRetry=0}"
  else
    id="${ZOO_MY_ID:-${ZOO_SERVER_ID:-}}"
    admin="${ZOO_ADMINSERVER_ENABLED:-${admin:-true}}"
    retain_count="${ZOO_AUTOPURGE_SNAPRETAINCOUNT:-${ZOO_AUTOPURGE_RETAIN_COUNT:-3}}"
    purge_interval="${ZOO_AUTOPURGE_PURGEINTERVAL:-${ZOO_AUTOPURGE_INTERVAL:-0}}"
    : "${ZOO_SERVERS:=server.1=localhost:2888:3888;${ZOO_PORT_NUMBER:-2181}}"
  fi
}

# An empty ZOO_DATA_LOG_DIR means that the log is beside the snapshots.
choose_directories() {
  : "${ZOO_CONF_DIR:=/conf}" "${ZOO_DATA_DIR:=/data}" "${ZOO_DATA_LOG_DIR=/datalog}" "${ZOO_LOG_DIR:=/logs}"
  # The official image lets ZOOCFGDIR name a mounted configuration.
  if is_bitnami || [ ! -f "${ZOOCFGDIR:-$ZOO_CONF_DIR}/${ZOOCFG:-zoo.cfg}" ]; then ZOOCFGDIR="$ZOO_CONF_DIR"; fi
  export ZOOCFGDIR="${ZOOCFGDIR:-$ZOO_CONF_DIR}" ZOO_LOG_DIR
  # An empty server beside somebody's data would look like a loss.
  if [ "$ZOO_DATA_DIR" = /data ] && [ -d /bitnami/zookeeper/data/version-2 ]; then
    note "the volume of Bitnami's image has data, which this server would not use."
    note "Build the image with --target bitnami, or set ZOO_DATA_DIR=/bitnami/zookeeper/data ZOO_DATA_LOG_DIR="
    exit 2
  fi
  mkdir -p "$ZOO_CONF_DIR" "$ZOO_DATA_DIR" "${ZOO_DATA_LOG_DIR:-$ZOO_DATA_DIR}" "$ZOO_LOG_DIR"
}

# The lines of zoo.cfg.
lines=()

# Adds a line, or replaces the one with this key.
put() { # KEY VALUE
  local n=0
  if [ -z "$2" ]; then return 0; fi
  while [[ "$n" -lt "${#lines[@]}" && "${lines[n]}" != "$1="* ]]; do n=$((n + 1)); done
  lines[n]="$1=$2"
}

# Bitnami's variables say yes and no. This makes each true, false or empty. To take another value for no would
# leave a server without its TLS or logins.
read_switches() {
  local variable value pattern=$'^[[:space:]"\']*([[:alnum:]]*)[[:space:]"\']*$'
  for variable in ZOO_ENABLE_{ADMIN_SERVER,AUTH,QUORUM_AUTH,PROMETHEUS_METRICS} ZOO_TLS_{CLIENT,QUORUM}_ENABLE \
    ZOO_{LISTEN_ALLIPS,RECONFIG}_ENABLED ZOO_FIPS_MODE; do
    value="${!variable:-}"
    if [[ "$value" =~ $pattern ]]; then value="${BASH_REMATCH[1]}"; fi
    case "${value,,}" in
      '') ;;
      yes | y | true | on | 1 | enabled) value=true ;;
      no | n | false | off | 0 | disabled) value=false ;;
      *)
        note "$variable must be yes or no"
        # With a zoo.cfg the variable has no effect.
        if [ ! -f "$ZOO_CONF_DIR/zoo.cfg" ]; then exit 2; fi
        ;;
    esac
    printf -v "$variable" %s "$value"
  done
}

# A word with "=" is a line, as in the official image. The others are Bitnami's lists of
# host:port:port[:role][::N] without a port for clients, of which a single one means a standalone server.
put_servers() {
  local port="${ZOO_PORT_NUMBER:-2181}" word server members=() n=0
  for word in ${ZOO_SERVERS:-}; do
    # shellcheck disable=SC2206 # Word splitting is intended.
    case "$word" in
      *=* | '#'*) lines+=("$word") n=$((n + 1)) ;;
      *) members+=(${word//[;,]/ }) ;;
    esac
  done
  if [ "${#members[@]}" -gt 0 ] || { is_bitnami && [ "$n" -eq 0 ]; }; then put clientPort "$port"; fi
  if [ "${#members[@]}" -lt 2 ]; then return 0; fi
  for n in "${!members[@]}"; do
    server="${members[n]}"
    if [[ "$server" =~ ::[0-9]+$ ]]; then
      put "server.${server##*::}" "${server%::*};$port"
    else
      put "server.$((n + 1))" "$server;$port"
    fi
  done
}

put_tls() { # KEY_PREFIX VARIABLE_PREFIX CLIENT_AUTH
  local store file password kind
  for store in keyStore trustStore; do
    file="$2_${store^^}_FILE" password="$2_${store^^}_PASSWORD" kind="$2_${store^^}_TYPE"
    put "$1.$store.location" "${!file:-}"
    put "$1.$store.password" "${!password:-}"
    put "$1.$store.type" "${!kind:-}"
  done
  put "$1.clientAuth" "$3"
}

put_settings() {
  put dataDir "$ZOO_DATA_DIR"
  put dataLogDir "$ZOO_DATA_LOG_DIR"
  put tickTime "${ZOO_TICK_TIME:-2000}"
  put initLimit "${ZOO_INIT_LIMIT:-5}"
  put syncLimit "${ZOO_SYNC_LIMIT:-2}"
  put autopurge.snapRetainCount "$retain_count"
  put autopurge.purgeInterval "$purge_interval"
  put maxClientCnxns "${ZOO_MAX_CLIENT_CNXNS:-60}"
  put standaloneEnabled "${ZOO_STANDALONE_ENABLED:-true}"
  put admin.enableServer "$admin"
  put_servers
  put 4lw.commands.whitelist "${ZOO_4LW_COMMANDS_WHITELIST:-}"

  put admin.serverAddress "${ZOO_ADMIN_SERVER_ADDRESS:-}"
  put admin.serverPort "${ZOO_ADMIN_SERVER_PORT_NUMBER:-}"
  put fips-mode "${ZOO_FIPS_MODE:-}"
  put log.level "${ZOO_LOG_LEVEL:-}"
  put maxCnxns "${ZOO_MAX_CNXNS:-}"
  put maxSessionTimeout "${ZOO_MAX_SESSION_TIMEOUT:-}"
  put peerType "${ZOO_PEER_TYPE:-}"
  put preAllocSize "${ZOO_PRE_ALLOC_SIZE:-}"
  put quorumListenOnAllIPs "${ZOO_LISTEN_ALLIPS_ENABLED:-}"
  put reconfigEnabled "${ZOO_RECONFIG_ENABLED:-}"
  put snapCount "${ZOO_SNAPCOUNT:-}"
  if [ "${ZOO_ENABLE_PROMETHEUS_METRICS:-}" = true ]; then
    put metricsProvider.className org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
    put metricsProvider.httpPort "${ZOO_PROMETHEUS_METRICS_PORT_NUMBER:-7000}"
  fi
  if [ "${ZOO_TLS_CLIENT_ENABLE:-}" = true ]; then
    put secureClientPort "${ZOO_TLS_PORT_NUMBER:-3181}"
    put_tls ssl ZOO_TLS_CLIENT "${ZOO_TLS_CLIENT_AUTH:-}"
  fi
  if [ "${ZOO_TLS_QUORUM_ENABLE:-}" = true ]; then
    put sslQuorum true
    put_tls ssl.quorum ZOO_TLS_QUORUM "${ZOO_TLS_QUORUM_CLIENT_AUTH:-}"
  fi
  if [ "${ZOO_ENABLE_AUTH:-}" = true ]; then
    put authProvider.1 org.apache.zookeeper.server.auth.SASLAuthenticationProvider
    put requireClientAuthScheme sasl
  fi
  if [ "${ZOO_ENABLE_QUORUM_AUTH:-}" = true ]; then
    put quorum.auth.enableSasl true
    put quorum.auth.learnerRequireSasl true
    put quorum.auth.serverRequireSasl true
  fi

  # ZOO_CFG_EXTRA has whole lines; ZOO_CFG_a_b=c means a.b=c.
  local variable key
  for variable in "${!ZOO_CFG_@}"; do
    key="${variable#ZOO_CFG_}"
    if [ "$key" != EXTRA ]; then put "${key//_/.}" "${!variable}"; fi
  done
  # shellcheck disable=SC2086 # Word splitting is intended.
  printf '%s\n' "${lines[@]}" ${ZOO_CFG_EXTRA:-}
}

# A section of the login configuration. Users and passwords are lists.
login_section() { # NAME LOGIN_USER LOGIN_PASSWORD USERS PASSWORDS
  local quoted="${3//\\/\\\\}" users passwords n
  if [ -z "$2$4" ]; then return 0; fi
  echo "$1 {"
  echo "  org.apache.zookeeper.server.auth.DigestLoginModule required"
  if [ -n "$2" ]; then printf '  username="%s"\n  password="%s"\n' "$2" "${quoted//\"/\\\"}"; fi
  read -r -a users <<<"${4//[;,]/ }"
  read -r -a passwords <<<"${5//[;,]/ }"
  if [ "${#users[@]}" -ne "${#passwords[@]}" ]; then
    note "the lists of users and passwords for $1 have different lengths"
    return 1
  fi
  for n in "${!users[@]}"; do
    quoted="${passwords[n]//\\/\\\\}"
    printf '  user_%s="%s"\n' "${users[n]}" "${quoted//\"/\\\"}"
  done
  echo "  ;"
  echo "};"
}

put_logins() {
  if [ "${ZOO_ENABLE_AUTH:-}" = true ]; then
    login_section Client "${ZOO_CLIENT_USER:-}" "${ZOO_CLIENT_PASSWORD:-}" '' ''
    login_section Server '' '' "${ZOO_SERVER_USERS:-}" "${ZOO_SERVER_PASSWORDS:-}"
  fi
  if [ "${ZOO_ENABLE_QUORUM_AUTH:-}" = true ]; then
    login_section QuorumLearner "${ZOO_QUORUM_LEARNER_USER:-}" "${ZOO_QUORUM_LEARNER_PASSWORD:-}" '' ''
    login_section QuorumServer '' '' "${ZOO_QUORUM_SERVER_USERS:-}" "${ZOO_QUORUM_SERVER_PASSWORDS:-}"
  fi
}

# So that zkCli.sh in this container logs in.
put_client_flags() {
  echo "export CLIENT_JVMFLAGS=\"-Djava.security.auth.login.config=$ZOO_CONF_DIR/zoo_jaas.conf \${CLIENT_JVMFLAGS:-}\""
}

# Writes a file in one step, because a half configuration would stay for ever.
make_file() { # FILE FUNCTION
  (umask 027 && "$2" >"$1.new") # It may hold passwords.
  mv "$1.new" "$1"
}

configure() {
  local config="$ZOO_CONF_DIR/zoo.cfg" logins="$ZOO_CONF_DIR/zoo_jaas.conf"
  if [ ! -f "$config" ]; then
    case "${ZOO_ENABLE_AUTH:-} ${ZOO_ENABLE_QUORUM_AUTH:-}" in
      *true*) make_file "$logins" put_logins ;;
    esac
    if [ "${ZOO_ENABLE_AUTH:-}" = true ] && [ ! -e "$ZOO_CONF_DIR/java.env" ]; then
      make_file "$ZOO_CONF_DIR/java.env" put_client_flags
    fi
    make_file "$config" put_settings
  elif is_bitnami && [ -n "${ZOO_PEER_TYPE:-}" ] && ! grep -qxF "peerType=$ZOO_PEER_TYPE" "$config"; then
    # The one variable that Bitnami's image also puts into a mounted file.
    mapfile -t lines <"$config"
    put peerType "$ZOO_PEER_TYPE"
    printf '%s\n' "${lines[@]}" >"$config"
  fi
  if [ -f "$logins" ]; then
    export SERVER_JVMFLAGS="-Djava.security.auth.login.config=$logins ${SERVER_JVMFLAGS:-}"
  fi
  if [ ! -f "$ZOO_DATA_DIR/myid" ]; then
    echo "${id:-1}" >"$ZOO_DATA_DIR/myid"
  elif [ -n "$id" ] && [ "$id" != "$(<"$ZOO_DATA_DIR/myid")" ]; then
    note "this is server $(<"$ZOO_DATA_DIR/myid") by $ZOO_DATA_DIR/myid, and not $id as the environment says"
  fi
}

# Bitnami's image starts server 1 once more to set these ACLs, if its data directory is empty.
warn_of_open_root() {
  local users acl
  read -r -a users <<<"${ZOO_SERVER_USERS//[;,]/ }"
  printf -v acl 'sasl:%s:cdrwa,' "${users[@]}"
  note "WARNING: ZOO_ENABLE_AUTH sets no ACLs here. Until / has one, clients without a login can create nodes."
  note "Unless that is done: for node in / /zookeeper /zookeeper/quota;" \
    "do zkCli.sh -server localhost:${ZOO_PORT_NUMBER:-2181} setAcl \$node ${acl%,}; done"
}

# Bitnami's name for the command.
case "${1:-}" in
  */run.sh) set -- zkServer.sh start-foreground ;;
esac

read_files
choose_directories
# Containers may also run as another user from the start (--user).
if [ "${1:-}" = zkServer.sh ] && [ "$(id -u)" -eq 0 ]; then
  find "$ZOO_DATA_DIR" "${ZOO_DATA_LOG_DIR:-$ZOO_DATA_DIR}" "$ZOO_LOG_DIR" ! -user zookeeper \
    -exec chown zookeeper:zookeeper {} + 2>/dev/null ||
    note "some files keep their owner"
  exec setpriv --reuid=zookeeper --regid=zookeeper --init-groups "$0" "$@"
fi
read_switches
choose_variables
configure
if [[ "${ZOO_ENABLE_AUTH:-}" = true && -n "${ZOO_SERVER_USERS:-}" ]]; then warn_of_open_root; fi
exec "$@"
