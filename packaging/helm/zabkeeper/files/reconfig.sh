#!/usr/bin/env bash
# Gives the ensemble at SERVICE the members in WANTED. "pre" runs before Helm changes anything, so /chart
# has the old files; it removes members. "post" adds them when their pods run. The job puts common.sh and
# checks.sh before this file.
set -euo pipefail

phase=$1 port=2181 servers=$SERVICE:2181 options=() login=(-authFile /tmp/super) CLIENT_JVMFLAGS=
export CLIENT_JVMFLAGS

refuse() {
  echo "reconfig.sh: $*" >&2
  exit 1
}

# retry SECONDS COMMAND...
retry() {
  local deadline=$((SECONDS + $1))
  until "${@:2}"; do
    ((SECONDS < deadline)) || return 1
    sleep 1
  done
}

# shellcheck disable=SC2120 # Through retry.
reconfig() { convert_secrets && zabkeeper reconfig "$servers" "${options[@]}" "${login[@]}" "$@"; }
read_active() { active=$(reconfig | grep '^server\.' | sort -V); }
voters() { grep -c ':participant$' <<<"$1" || true; }

change_to() {
  ((${#login[@]} > 0)) ||
    refuse "TLS with the stores of config.ssl.* has failed, and a change of the members needs the super user's" \
      "password. In extraEnv, set ZABKEEPER_CA, ZABKEEPER_CERT and ZABKEEPER_KEY, or ZABKEEPER_SECURE=false to" \
      "send it in plain text"
  # The kubelet may take a minute and a half to give the servers a new password.
  retry 120 reconfig -members "${1//$'\n'/,}" ||
    refuse "the ensemble has refused these members. NOAUTH means that its pods have another password of the" \
      "super user: upgrade with the old number of members first, and then with the new one"
}

# A certificate may have the pods' names or the Service's. Leaves the ones that worked in `servers`.
find_servers() { # PORT
  for servers in "$(connect_string "$1")" "$SERVICE:$1"; do
    if read_active; then return 0; fi
  done
  return 1
}

# Uses TLS that config.* sets up, with the servers' own stores. Those need not suit a client, and such a
# release must still upgrade, so the last resort is to read the members at the plain port, without a login.
try_configured_tls() {
  local tls_port=2281 line
  [[ ${ZABKEEPER_SECURE:-} != false ]] || return 0
  if ! grep -qsx secureClientPort=2281 /chart/zoo.cfg; then
    grep -qsix 'client\.portUnification=true *' /chart/zoo.cfg || return 0
    tls_port=2181
  fi
  # Unlike CLIENT_JVMFLAGS, this variable has quotes, which a password may need.
  while read -r line; do
    export JAVA_TOOL_OPTIONS+=" '-Dzookeeper.${line//\'/\'\"\'\"\'}'"
  done < <(grep -E '^ssl\.(key|trust)Store\.' /chart/zoo.cfg)
  servers=$SERVICE:$tls_port options=(-secure)
  # An ensemble that is down is no reason to give up TLS.
  retry 120 listens "$SERVICE" 2181 || return 0
  if retry 20 find_servers "$tls_port" || [[ -n ${ZABKEEPER_CA:-} ]]; then return 0; fi
  servers=$SERVICE:2181 options=() login=()
}

convert_secrets
secret=$(tls_secret)
case $secret in
  clients) port=2281 servers=$SERVICE:2281 ;;
  members) servers=$(connect_string 2281) ;; # Their certificate lacks the Service's name.
esac
if [[ -n $secret ]]; then
  options=(-secure)
  CLIENT_JVMFLAGS="-Dzookeeper.ssl.keyStore.location=/tmp/$secret.pem -Dzookeeper.ssl.trustStore.location=/tmp/$secret-ca.pem"
  [[ -s /secrets/$secret/ca.crt ]] || CLIENT_JVMFLAGS+=' -Dzookeeper.ssl.hostnameVerification=false'
fi
if grep -qsw Client /secrets/jaas.conf; then
  CLIENT_JVMFLAGS+=' -Djava.security.auth.login.config=/secrets/jaas.conf'
fi

if [[ $phase == pre ]]; then
  [[ $CHECK_SETTINGS == false ]] || refuse_wrong_settings
  [[ $CHECK_QUORUM == false ]] || refuse_unsafe_rollout "$port"
  # An upgrade that repairs an ensemble must not need it.
  if [[ ! -e /chart/servers || $WANTED == "$(sort -V /chart/servers)" ]]; then exit 0; fi
fi
[[ -n $secret ]] || try_configured_tls
retry 120 read_active || refuse "cannot read the members at $servers. If no pod is ready, delete all of" \
  "them: Kubernetes replaces the next pod only when the last one serves"

if [[ $phase == pre ]]; then
  now=$(voters "$active") next=$(voters "$WANTED")
  # Otherwise the new servers, which have no data, would be a quorum by themselves.
  ((next < 2 * now + 1)) ||
    refuse "$now voters cannot become $next in one step. Upgrade with members=$((2 * now)) first"
  # This also logs the members, so that they count if a pod restarts with the new list.
  change_to "$(head -n "$(wc -l <<<"$active")" <<<"$WANTED")"
elif [[ $active != "$WANTED" ]]; then
  while IFS='=:' read -r _ host _; do
    retry 180 listens "$host" "$port" || refuse "$host does not run. When it does, repeat the upgrade"
  done <<<"$WANTED"
  change_to "$WANTED"
fi
