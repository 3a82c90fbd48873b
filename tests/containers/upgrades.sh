# Upgrades of a release: from the last chart, with mistakes, without Helm's hooks, and with cached DNS.
# shellcheck shell=bash disable=SC2154 # The variables of chart.sh.

# refuses TEXT VALUES: the job "pre" says so, and no pod stops.
refuses() {
  local before
  before=$(containers)
  if upgrade --set "$2" 2>/dev/null; then false; fi
  says "$1" kubectl logs job/zk-pre
  [[ $(containers) == "$before" ]]
}

test_upgrades() {
  local before
  begin 0
  helm install zk "$(last_chart)" \
    --set fullnameOverride=zk,image.repository=localhost/zabkeeper,image.tag=latest --wait --timeout 3m >/dev/null
  start_load "$service"
  upgrade --set dnsCacheSeconds=0
  await_members 3
  check_load "an upgrade from the last release's chart"

  before=$(containers)
  upgrade --set config.maxClientCnxns=77
  await 120 says 'applied maxClientCnxns' kubectl logs zk-1
  says 'kubectl patch pvc data-zk-N' upgrade --set persistence.size=9Gi
  kubectl delete statefulset zk --cascade=orphan >/dev/null
  upgrade --set persistence.size=9216Mi
  [[ $(containers) == "$before" ]]
  check_load 'a reloaded setting, and larger volumes' 'not_executed=0 in_doubt=0 .*expired=0'

  check_wrong_values
  check_missing_member
}

check_wrong_values() {
  refuses tickTime config.tickTime=2s
  refuses config.snapCuont config.snapCuont=1000
  says 'Only the jobs' upgrade --set jobs.enabled=false,members=5
  helm upgrade zk "$chart" --reuse-values --no-hooks --set config.tickTime=2s >/dev/null
  await 120 says 'the new settings are wrong' kubectl logs zk-2
  kubectl delete pod zk-0 >/dev/null
  await 120 says 'keeps its old ones' kubectl logs zk-0
  check_load 'a wrong value without hooks, and a lost pod' ''
  # Not refused, because the pod that is down is replaced first.
  upgrade --set config.tickTime=2000
  await_members 3
  check_load 'the value is corrected'
}

check_missing_member() {
  kubectl create configmap zk-pause --from-literal=pause= >/dev/null
  await 120 in_pod 0 test -e /secrets/pause
  kubectl delete pod zk-0 >/dev/null
  await 120 says paused kubectl logs zk-0
  refuses 'Repair these pods first: zk-0' podAnnotations.round=x
  check_load 'no restarts while a member is down'
  kubectl delete configmap zk-pause >/dev/null
}

# apply_rendered VALUES: as a tool would that knows no hooks. Each time has a new password.
apply_rendered() {
  helm template zk "$chart" --values tests/containers/rendered-values.yaml --set "$1" | kubectl apply --filename=- >/dev/null
  kubectl rollout status statefulset/zk --timeout=3m >/dev/null
  kubectl wait jobs --all --for=condition=Complete --timeout=3m >/dev/null
}

test_rendered() {
  begin 0
  certify public 1
  kubectl patch secret public --type=json --patch '[{"op": "remove", "path": "/data/ca.crt"}]' >/dev/null
  kubectl create secret generic keytab --from-literal=keytab=keys >/dev/null
  apply_rendered members=2
  in_pod 0 zabkeeper cli create /kept >/dev/null 2>&1
  # shellcheck disable=SC2016 # The pod's variable.
  [[ $(in_pod 0 sh -c 'cat "$KRB5_KTNAME"') == keys ]]
  apply_rendered members=3
  apply_rendered members=3,image.repository=localhost/zabkeeper,image.tag=latest
  await_members 3
  await 60 says /kept in_pod 2 zabkeeper du /
  await 60 top_shows 3
  echo 'helm template | kubectl apply: a third member, and another image'
}

# The gaps are a measurement. What must hold is that each pod outlasts the cache before the next one stops.
test_rollouts() {
  local round
  begin
  install_chart
  start_load "$service"
  for round in 1 2 3 4 5; do
    upgrade --set-string "podAnnotations.round=$round"
    check_load "rolling upgrade $round, with cached DNS"
    kubectl get pods zk-{0,1,2} --output=json | jq --exit-status --argjson cache "$dns_cache" \
      '[.items[].metadata.creationTimestamp | fromdate] | .[0] - .[1] > $cache and .[1] - .[2] > $cache' >/dev/null
  done
}
