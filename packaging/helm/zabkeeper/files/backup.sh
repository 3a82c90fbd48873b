#!/usr/bin/env bash
# Runs the backup of a pod with these further options. It serves the backup's metric at METRICS_ADDRESS on
# port 7001, because a pod has no node exporter to read that file.
set -euo pipefail

metrics=/tmp/backup.prom

answer_scrape() {
  local line text
  while read -r line && [[ $line != $'\r' ]]; do :; done
  text=$(<"$metrics")$'\n'
  printf '%s\r\n' 'HTTP/1.0 200 OK' 'Content-Type: text/plain; version=0.0.4' "Content-Length: ${#text}" ''
  printf %s "$text"
}

serve_metrics() {
  [[ -e $metrics ]] || echo 'zabkeeper_backup_last_success_timestamp_seconds 0' >"$metrics"
  [[ -e /tmp/scrape ]] || mkfifo /tmp/scrape
  while true; do
    # shellcheck disable=SC2094 # A named pipe.
    nc -lnN -w 5 "$METRICS_ADDRESS" 7001 </tmp/scrape | answer_scrape >/tmp/scrape || sleep 1
  done
}

trap 'exit 0' TERM # Process 1 would ignore it.
until [[ -e /tmp/configured ]]; do sleep 1; done
trap - TERM
serve_metrics &
exec zabkeeper backup --conf=/var/lib/zookeeper/conf/zoo.cfg --to=/backup/store --follow --metrics-file="$metrics" "$@"
