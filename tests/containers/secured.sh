# Releases with TLS, SASL and backups.
# shellcheck shell=bash disable=SC2154 # The variables of chart.sh.

# certify SECRET SERIAL: a new certificate from the secret's own CA, in cert-manager's form.
certify() {
  local keys=$WORK/keys/$1 new=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -x509)
  mkdir -p "$keys"
  [[ -e $keys/ca.crt ]] || openssl req "${new[@]}" -subj "/CN=$1" -keyout "$keys/ca.key" -out "$keys/ca.crt" 2>/dev/null
  openssl req "${new[@]}" -subj /CN=zk -CA "$keys/ca.crt" -CAkey "$keys/ca.key" -set_serial "$2" \
    -addext 'subjectAltName=DNS:zk.default.svc.cluster.local,DNS:*.zk-headless.default.svc.cluster.local' \
    -addext basicConstraints=CA:FALSE -keyout "$keys/tls.key" -out "$keys/tls.crt" 2>/dev/null
  kubectl create secret generic "$1" --from-file="$keys/"{tls.key,tls.crt,ca.crt} --dry-run=client --output=yaml |
    kubectl apply --filename=- >/dev/null
}

serial() { # SECRET HOST:PORT
  local keys=$WORK/keys/$1
  openssl s_client -connect "$2" -CAfile "$keys/ca.crt" -cert "$keys/tls.crt" -key "$keys/tls.key" </dev/null 2>/dev/null |
    openssl x509 -noout -serial
}

# The runbook's commands, without any address or credentials.
check_tools() {
  await 60 top_shows 3
  in_pod 0 zabkeeper status --can-stop 1 >/dev/null || (($? == 5)) # A member may be slow under the load.
  says sasl:bob in_pod 0 zabkeeper top --once
  says /load- in_pod 0 zabkeeper du /
  says load- in_pod 0 zabkeeper cli ls /
  in_pod 0 zabkeeper limit --address 127.0.0.9 --requests 100 >/dev/null
  says 127.0.0.9 in_pod 2 zabkeeper limit 127.0.0.1 --auth-file /tmp/super
  in_pod 1 zabkeeper limit --address 127.0.0.9 --remove >/dev/null
  # A named server gets no password.
  says 'super user' in_pod 0 zabkeeper du 127.0.0.1 /
}

check_metrics() {
  local get=(in_pod 1 wget -qO- --tries=1)
  says 'certificate_expiry_timestamp_seconds{key="quorum"' "${get[@]}" "http://${hosts%%,*}:7000/metrics"
  await 60 says "_last_success_timestamp_seconds $(date +%s | cut -c 1-2)" "${get[@]}" "http://${hosts%%,*}:7001/metrics"
}

# Counts the packets between pods that have the super user's login in plain text.
plain_logins() { iptables --table mangle --list FORWARD --numeric --verbose --exact | awk '/super:/ { print $1 }'; }

test_member_tls() {
  begin 0
  certify members 1
  helm install zk "$(last_chart)" \
    --set fullnameOverride=zk,image.repository=localhost/zabkeeper,image.tag=latest \
    --set members=2,tls.members.secretName=members --wait --timeout 3m >/dev/null
  iptables --table mangle --append FORWARD --match string --algo kmp --string super:
  upgrade --set dnsCacheSeconds=0
  in_pod 0 zabkeeper cli create /closed text ip:127.0.0.9:r >/dev/null 2>&1
  says 'Insufficient permission' in_pod 0 zabkeeper cli get /closed
  says text in_pod 0 zabkeeper cli --auth-file /tmp/super get /closed
  says 'Connection refused' bash -c ": </dev/tcp/${hosts%%,*}/8080"
  says 'reaches only zk-0' in_pod 0 zabkeeper top --once
  await 60 top_shows 1
  says /closed in_pod 0 zabkeeper du /

  upgrade --set members=3
  upgrade --set networkPolicy.enabled=true
  await 60 top_shows 3
  in_pod 0 zabkeeper status >/dev/null
  in_pod 0 zabkeeper sessions >/dev/null
  says '"text"' in_pod 1 zabkeeper export /closed
  says 'leads now' in_pod 0 zabkeeper leader transfer --timeout 10s
  (($(plain_logins) == 0))
  # The counter does see such a login.
  await 60 in_pod 1 zabkeeper cli -server "${hosts%%,*}" --auth-file /tmp/super get /closed
  (($(plain_logins) > 0))
  echo 'TLS only between the members: no command or job sends the password in plain text'
}

test_secured() {
  local host pods module=org.apache.zookeeper.server.auth.DigestLoginModule
  begin
  certify clients 1
  certify members 1
  printf '%s\n' "Server { $module required user_bob=secret; };" \
    "Client { $module required username=bob password=secret; };" >"$WORK/keys/jaas.conf"
  kubectl create secret generic logins --from-file="$WORK/keys/jaas.conf" >/dev/null
  kubectl create configmap zk-trust --from-file="all.pem=$WORK/keys/members/ca.crt" >/dev/null
  install_chart --set tls.members.ca.configMapName=zk-trust,tls.members.ca.key=all.pem \
    --set tls.clients.secretName=clients,tls.members.secretName=members,sasl.secretName=logins \
    --set config.sessionRequireClientSASLAuth=true,backup.size=1Gi,persistence.logSize=1Gi,networkPolicy.enabled=true
  says 'Connection refused' bash -c ": </dev/tcp/${hosts%%,*}/2181"
  cat "$WORK"/keys/clients/tls.{key,crt} >"$WORK/keys/client.pem"
  cp "$WORK/keys/clients/ca.crt" "$WORK/keys/ca.pem"
  JAVA_TOOL_OPTIONS="-Dzookeeper.client.secure=true -Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty
    -Dzookeeper.ssl.keyStore.location=$WORK/keys/client.pem -Dzookeeper.ssl.trustStore.location=$WORK/keys/ca.pem
    -Dzookeeper.fips-mode=false -Djava.security.auth.login.config=$WORK/keys/jaas.conf" start_load "${hosts//,/:2281,}:2281"
  check_tools
  check_metrics

  pods=$(containers)
  certify clients 2
  certify members 3
  for host in ${hosts//,/ }; do
    await 120 says serial=02 serial clients "$host:2281"
    await 120 says serial=03 serial members "$host:3888"
  done
  [[ $(containers) == "$pods" ]]
  check_load 'renewed certificates, without a restart' 'not_executed=0 in_doubt=0 .*expired=0'

  kubectl patch secret zk-super --patch '{"stringData": {"password": "another"}}' >/dev/null
  upgrade --set members=4
  await 60 says Mode: srvr 3
  says server.4= in_pod 0 sh -c 'cat /var/lib/zookeeper/conf/zoo.cfg.dynamic.*'
  check_load 'a new password, and a fourth member'
  await 60 top_shows 4
  says setData kubectl exec zk-0 --container backup -- zabkeeper backup log /backup/store --path /
  kubectl exec zk-0 --container backup -- zabkeeper backup verify /backup/store >/dev/null
  says --cascade=orphan helm upgrade zk "$chart" --reuse-values --set backup.size=

  kubectl create configmap zk-pause --from-literal=pause= >/dev/null
  # Less than the grace period, which the backup must not use up.
  kubectl delete pods --all --timeout=25s >/dev/null
  await 120 says paused kubectl logs zk-0 --container server
  await 60 kubectl exec zk-0 --container backup -- zabkeeper restore --from /backup/store --to-data-dir /backup/restored
  kubectl delete configmap zk-pause >/dev/null
  check_load 'a pause, in which a backup is restored' ''
}
