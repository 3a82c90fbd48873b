# What the servers' pods and the jobs both make of the chart's settings, and of the secrets in /secrets.
# shellcheck shell=bash

server_flags=()
[[ ! -e /secrets/jaas.conf ]] || server_flags+=(-Djava.security.auth.login.config=/secrets/jaas.conf)

# write_secret FILE TEXT: replaces the file at once, if its text differs.
write_secret() {
  [[ ! -e $1 || $2 != "$(<"$1")" ]] || return 0
  (umask 077 && echo "$2" >"$1.new") && mv "$1.new" "$1"
}

# Writes the secrets to /tmp, in the forms that the server and the tools read.
convert_secrets() {
  local use pair
  [[ ! -e /secrets/super ]] || write_secret /tmp/super "digest super:$(tr -d '\r\n' </secrets/super)"
  for use in clients members; do
    [[ -d /secrets/$use ]] || continue
    # The kubelet renews key and certificate at once, by the link ..data.
    pair=$(cd -P "/secrets/..data/$use" && cat tls.key && echo && cat tls.crt) || return 1
    write_secret "/tmp/$use.pem" "$pair"
    if [[ -s /secrets/$use/ca.crt ]]; then
      write_secret "/tmp/$use-ca.pem" "$(<"/secrets/$use/ca.crt")"
    else
      # ACME issuers write no CA. The tools then trust exactly this certificate.
      write_secret "/tmp/$use-ca.pem" "$(sed '/END CERTIFICATE/q' "/secrets/$use/tls.crt")"
    fi
  done
}

# check_settings TEXT: prints what check-config finds, and fails if that includes an error. The members
# and the data are stand-ins, so that the result depends neither on DNS nor on a volume.
check_settings() {
  local status=0 report
  mkdir -p /tmp/check
  echo 1 >/tmp/check/myid
  write_secret /tmp/check/zoo.cfg "$(
    grep -vE '^data(Log)?Dir=' <<<"$1"
    printf '%s\n' dataDir=/tmp/check server.1=localhost:2888:3888
  )"
  report=$(zabkeeper check-config /tmp/check/zoo.cfg "${server_flags[@]}" 2>&1) || status=$?
  grep -E '^(error|warning):' <<<"$report" || true
  ((status < 2))
}

# Prints the secret for port 2281, "clients" or "members". Prints nothing without that port, or if the values
# replace its stores and leave the plain port open.
tls_secret() {
  local use
  grep -qsx secureClientPort=2281 /chart/zoo.cfg || return 0
  if [[ -d /secrets/clients ]] && grep -q '^clientPortAddress=127' /chart/zoo.cfg; then
    echo clients
    return
  fi
  for use in clients members; do
    if [[ -d /secrets/$use ]] && grep -qxF "ssl.keyStore.location=/tmp/$use.pem" /chart/zoo.cfg &&
      grep -qxE "ssl.trustStore.location=(/secrets/$use/ca.crt|/tmp/$use-ca.pem)" /chart/zoo.cfg; then
      echo "$use"
    fi
  done
}

# connect_string PORT
connect_string() { sed -E "s/^[^=]*=([^:]*):.*/\1:$1/" /chart/servers | paste -sd,; }

# listens HOST PORT
# shellcheck disable=SC2016 # Expanded by the inner shell.
listens() { timeout 2 bash -c ': </dev/tcp/$0/$1' "$1" "$2" 2>/dev/null; }
