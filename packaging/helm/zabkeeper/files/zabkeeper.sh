#!/usr/bin/env bash
# Comes first in a pod's PATH, and tells zabkeeper's commands how to reach this ensemble. Variables in the
# pod's spec would not do: the members and the secrets change while it runs.
set -euo pipefail
PATH=${PATH//\/usr\/local\/sbin:/}

takes_value() { # OPTION COMMAND...
  [[ $1 =~ ^-(add|authFile|file|members|remove|v)$ || ($1 == --* && $(zabkeeper "${@:2}" --help) == *" $1 <"*) ]]
}

# Such a command may go to another ensemble or port, so it gets neither the password nor TLS.
names_servers() {
  local word command=("${1:-}") previous=
  [[ -z ${ZABKEEPER_SERVERS:-} && ! " $* " =~ \ (-server|--servers|--to-server|--admin)[\ =] ]] || return 0
  case ${1:-} in
    close-session | diff | du | limit | reconfig | reload | sessions | status | top) ;;
    four-letter-word) (($# > 2)) && return 0 || return 1 ;;
    leader) command+=(transfer) ;;
    cli | export | import) return 1 ;;
    *) return 0 ;;
  esac
  for word in "${@:${#command[@]}+1}"; do
    [[ $word =~ ^([-/]|0x|[0-9]+$) || ($1 == diff && -f $word) ]] || takes_value "$previous" "${command[@]}" || return 0
    previous=$word
  done
  return 1
}

reach_all_members() {
  local secret port=2181
  secret=$(tls_secret)
  if [[ -n $secret ]]; then
    port=2281
    export ZABKEEPER_CA=/tmp/$secret-ca.pem ZABKEEPER_CERT=/secrets/$secret/tls.crt ZABKEEPER_KEY=/secrets/$secret/tls.key
    # A public certificate cannot have the pods' names, and only this one is trusted.
    [[ -s /secrets/$secret/ca.crt ]] || export CLIENT_JVMFLAGS="-Dzookeeper.ssl.hostnameVerification=false ${CLIENT_JVMFLAGS:-}"
  fi
  [[ ! -d /secrets/members ]] || export ZABKEEPER_ADMIN_CA=/tmp/members-ca.pem
  # A release with any TLS sends the password only over TLS.
  if [[ -n $secret ]] || ! grep -qE '^(secureClientPort|ssl\..*keyStore\.location)=' /chart/zoo.cfg; then
    export ZABKEEPER_AUTH_FILE=${ZABKEEPER_AUTH_FILE-/tmp/super}
  fi
  ZABKEEPER_SERVERS=$(connect_string "$port")
  export ZABKEEPER_SERVERS
}

if names_servers "$@"; then exec zabkeeper "$@"; fi
# shellcheck source=packaging/helm/zabkeeper/files/common.sh
. /chart/common.sh
if grep -qsw Client /secrets/jaas.conf; then export ZABKEEPER_SASL=${ZABKEEPER_SASL-/secrets/jaas.conf}; fi

if [[ $1 =~ ^(cli|four-letter-word)$ ]]; then
  # These stay ordinary clients of their own pod, so that ACLs guard against a typo in the shell.
  export ZABKEEPER_SERVERS=localhost:2181
elif [[ $1 =~ ^(close-session|du|leader|limit|reload|top)$ ]] && grep -qxF admin.serverAddress=127.0.0.1 /chart/zoo.cfg; then
  echo "Warning: this reaches only $POD_NAME, because each admin port listens within its pod. See helm get notes" >&2
  export ZABKEEPER_AUTH_FILE=${ZABKEEPER_AUTH_FILE-/tmp/super}
  if [[ $1 == leader ]]; then set -- "$@" 127.0.0.1; else set -- "$1" 127.0.0.1 "${@:2}"; fi
else
  reach_all_members
fi
exec zabkeeper "$@"
