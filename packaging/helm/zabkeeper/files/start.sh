#!/usr/bin/env bash
# Starts the server of a pod, from the chart's files in /chart and the secrets in /secrets.
set -euo pipefail
# shellcheck source=packaging/helm/zabkeeper/files/common.sh
. /chart/common.sh

home=/var/lib/zookeeper id=$((${POD_NAME##*-} + 1))
config=$home/conf/zoo.cfg
# The chart's settings at the last start on this volume.
previous=$home/conf/chart.cfg
# The lines that change without a restart. See also "zabkeeper.restartConfig" in _config.tpl.
reloadable='^(treeMaxBytes|maxClientCnxns|log\.level|DigestAuthenticationProvider\.superDigest)='

refuse() {
  echo "start.sh: $*" >&2
  exit 2
}

check_volume() {
  local logs
  grep -q "^server\.$id=" /chart/servers ||
    refuse "the ensemble has no server $id. Change its size with helm upgrade, not with kubectl scale"
  if [[ -e $home/data/myid && $(tr -cd 0-9 <"$home/data/myid") != "$id" ]]; then
    refuse "this volume belongs to another server than $id: see its data/myid. The chart counts from 1"
  fi
  # Without its log the server would start from the last snapshot.
  logs=$(sed -n 's/^dataLogDir=//p' /chart/zoo.cfg)
  if [[ -e $config && $(sed -n 's/^dataLogDir=//p' "$config") != "$logs" ]]; then
    refuse "persistence.logSize was switched on or off, and the transaction log has not moved. Switch it back"
  fi
  if [[ ! -e $config ]] && compgen -G "$home/data/version-2/snapshot.*" >/dev/null &&
    ! compgen -G "${logs:-$home/data}/version-2/log.*" >/dev/null; then
    refuse "this volume has snapshots, but no transaction log. If that is on another volume, install with" \
      "persistence.logSize. If the other members have all data, delete this volume"
  fi
}

super_digest() {
  local hex
  hex=$(printf 'super:%s' "$(tr -d '\r\n' </secrets/super)" | sha1sum | sed -E 's/ .*//; s/../\\x&/g')
  printf %b "$hex" | base64
}

# All revisions of the release share /chart, so a pod that is lost during an upgrade gets the new settings
# before its turn. If they are wrong it keeps its old ones. The highest pod is the first of an upgrade: it
# fails, and so stops the rollout.
choose_settings() {
  local findings
  settings=$(</chart/zoo.cfg)
  [[ -e /chart/check-settings && -e $previous && $settings != "$(<"$previous")" ]] || return 0
  if findings=$(check_settings "$settings") || ! check_settings "$(<"$previous")" >/dev/null; then return 0; fi
  grep '^error:' <<<"$findings" >&2 || true
  grep -q "^server\.$((id + 1))=" /chart/servers || refuse "the new settings are wrong. Correct them, or run helm rollback"
  echo "start.sh: the new settings are wrong, so this pod keeps its old ones" >&2
  settings=$(<"$previous")
}

reloadable_lines() { # SETTINGS
  grep -E "$reloadable" <<<"$1" || true
  grep -q '^treeMaxBytes=' <<<"$1" || echo "treeMaxBytes=$((MEMORY_LIMIT / 3))"
  echo "DigestAuthenticationProvider.superDigest=super:$(super_digest)"
}

# write_config RELOADABLE_LINES FILE...: the other lines come from the files.
write_config() {
  rm -f "$config.new"
  (umask 027 && { echo "$1" && grep -hvE "$reloadable" "${@:2}"; } >"$config.new") &&
    sync "$config.new" && mv "$config.new" "$config"
}

# Passes on to the server what the kubelet changes in /secrets and /chart.
follow_changes() {
  local wanted version done_version=
  while sleep 5; do
    version=$(readlink /secrets/..data /chart/..data) || continue
    [[ $version != "$done_version" ]] || continue
    convert_secrets || continue
    wanted=$(reloadable_lines "$(</chart/zoo.cfg)") || continue
    [[ $wanted == "$applied" ]] || { write_config "$wanted" "$config" && kill -HUP $$; } || continue
    applied=$wanted done_version=$version
  done
}

# DNS caches may still have the address of this pod's predecessor, so the next pod must not stop yet. The
# readiness probe waits for this file. If no pod is ready, waiting would only prolong the outage.
await_dns() {
  if ((${DNS_CACHE_SECONDS:-0} > 0)) && listens "${SERVICE%:*}" "${SERVICE##*:}"; then
    # The new address takes a moment to reach the name servers.
    sleep $((DNS_CACHE_SECONDS + 5))
  fi
  touch /tmp/in-dns
}

convert_secrets
[[ ! -e /secrets/pause ]] || echo "start.sh: paused until the ConfigMap ${POD_NAME%-*}-pause is deleted"
trap 'exit 0' TERM # Process 1 would ignore it.
while [[ -e /secrets/pause ]]; do sleep 1 && convert_secrets; done
trap - TERM
check_volume
# On the volume, because the server keeps proposed members beside this file.
mkdir -p "$home"/{conf,data}
[[ -e $home/data/myid ]] || { echo "$id" >"$home/myid.new" && sync "$home/myid.new" && mv "$home/myid.new" "$home/data/myid"; }
choose_settings
(umask 027 && echo "$settings" >"$previous.new")
sync "$previous.new"
mv "$previous.new" "$previous"
applied=$(reloadable_lines "$settings")
write_config "$applied" "$previous" /chart/servers
touch /tmp/configured

{ await_dns & follow_changes; } &
exec zabkeeper server "$config" "${server_flags[@]}"
