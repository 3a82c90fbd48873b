#!/usr/bin/env bash
# Comes first in a pod's PATH, and tells zabkeeper's commands how to reach this ensemble. Variables in the
# pod's spec would not do: the members and the secrets change while it runs.
set -euo pipefail
PATH=${PATH//\/usr\/local\/sbin:/}

takes_value() { # COMMAND OPTION
  [[ $2 =~ ^-(add|authFile|file|members|remove|v)$ || ($2 == --* && $(zabkeeper "$1" --help) == *" $2 <"*) ]]
}

# Such a command may go to another ensemble or port, so it gets neither the password nor TLS.
names_servers() {
  local word previous=
  [[ -z ${ZABKEEPER_SERVERS:-} && ! " $* " =~ \ (-server|--servers|--to-server|--admin)[\ =] ]] || return 0
  case ${1:-} in
    close-session | diff | du | limit | reconfig | reload | sessions | status | top) ;;
    four-letter-word) (($# > 2)) && return 0 || return 1 ;;
    cli | export | import | leader) return 1 ;;
    *) return 0 ;;
  esac
  for word in "${@:2}"; do
    [[ $word =~ ^([-/]|0x|[0-9]+$) || ($1 == diff && -f $word) ]] || takes_value "$1" "$previous" || return 0
    previous=$word
  done
  return 1
}

if ! names_servers "$@"; then
  port=2181
  if [[ -d /secrets/clients ]]; then
    port=2281
    export ZABKEEPER_CA=/tmp/clients-ca.pem ZABKEEPER_CERT=/secrets/clients/tls.crt ZABKEEPER_KEY=/secrets/clients/tls.key
    # A public certificate cannot have the pods' names, and only this one is trusted.
    [[ -s /secrets/clients/ca.crt ]] || export CLIENT_JVMFLAGS="-Dzookeeper.ssl.hostnameVerification=false ${CLIENT_JVMFLAGS:-}"
  fi
  [[ ! -d /secrets/members ]] || export ZABKEEPER_ADMIN_CA=/tmp/members-ca.pem
  if grep -qsw Client /secrets/jaas.conf; then export ZABKEEPER_SASL=${ZABKEEPER_SASL-/secrets/jaas.conf}; fi
  ZABKEEPER_SERVERS=$(sed -E "s/^[^=]*=([^:]*):.*/\1:$port/" /chart/servers | paste -sd,)
  # These stay ordinary clients of their own pod, so that ACLs guard against a typo in the shell.
  if [[ $1 =~ ^(cli|four-letter-word)$ ]]; then
    export ZABKEEPER_SERVERS=localhost:2181 ZABKEEPER_CA='' ZABKEEPER_CERT='' ZABKEEPER_KEY=''
  else
    export ZABKEEPER_SERVERS ZABKEEPER_AUTH_FILE=${ZABKEEPER_AUTH_FILE-/tmp/super}
  fi
fi
exec zabkeeper "$@"
