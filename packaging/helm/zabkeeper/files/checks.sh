# What the job "pre" checks before Helm changes anything. /chart still has the old release's files.
# It uses the functions of common.sh and reconfig.sh.
# shellcheck shell=bash

refuse_wrong_settings() {
  local findings key remedy='Correct the values, or set checks.settings=false'
  findings=$(check_settings "$SETTINGS") ||
    refuse "$(grep '^error:' <<<"$findings")"$'\n'"The servers would not work with these settings. $remedy"
  [[ -e /chart/zoo.cfg ]] || return 0
  # A server only warns of a misspelt key or value. Those that the release already has may stay.
  while IFS='=' read -r key _; do
    if grep -E "^warning.*zoo.cfg:[0-9]+: $key: " <<<"$findings" >&2; then
      refuse "the servers would not take config.$key as it is written. $remedy"
    fi
  done < <(grep -vxFf /chart/zoo.cfg <<<"$SETTINGS")
}

# Asks without credentials: this job has the new release's, which the old pods may not accept.
serves() {
  local page failed=$'\nreadiness_check_failed[^ ]* 1'
  page=$(wget -qO- --no-proxy --timeout=3 --tries=1 "http://$1:7000/metrics") || true
  [[ ! $page =~ $failed ]] || return 1
  # Pods before 0.7.0 lack that gauge.
  [[ $page == *$'\nznode_count'* ]] ||
    [[ $(timeout 3 zabkeeper four-letter-word "$1" 2181 srvr 2>&1) =~ Mode:\ (leader|follower) ]]
}

# Kubernetes replaces the pods from the highest number down. It waits for those that it has replaced, and
# ignores the lower ones. Sets `risk` if it fails.
is_rollout_safe() { # CLIENT_PORT
  local host now staying seen=0 down=()
  now=$(voters "$(</chart/servers)") staying=$(voters "$WANTED") risk=
  ((staying < now)) || staying=$now
  while IFS='=:' read -r _ host _; do
    seen=$((seen + 1))
    if ! serves "$host"; then
      down+=("${host%%.*}")
    elif ((${#down[@]} > 0 && seen <= staying && 2 * (staying - ${#down[@]} - 1) <= staying)); then
      risk="no quorum would serve while ${host%%.*} restarts. Repair these pods first: ${down[*]}"
    fi
  done < <(grep ':participant$' /chart/servers)
  if ((2 * (now - ${#down[@]}) <= now)); then
    # Nothing serves, and this upgrade may be the repair.
    listens "$SERVICE" "$1" || return 0
    risk="the ensemble serves, but this job cannot confirm that for ${down[*]}"
  fi
  [[ -z $risk ]]
}

refuse_unsafe_rollout() { # CLIENT_PORT
  [[ -e /chart/servers ]] || return 0
  [[ ! -e /chart/pod-checksum || $(</chart/pod-checksum) != "$POD_CHECKSUM" ]] || return 0
  retry 15 is_rollout_safe "$1" || refuse "$risk. To accept an outage, set checks.quorum=false"
}
