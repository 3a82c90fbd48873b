#!/bin/sh
# For a start by systemd: waits while it is mounting a disk on which a file of the server lies. No target
# waits for a disk with "nofail", and its empty mount point looks like a new server. It returns at once
# where systemd cannot be asked.
#
#   zkAwaitMounts.sh ZOO_CFG [FLAG...]
#
# Example: zkAwaitMounts.sh /etc/zookeeper/conf/zoo.cfg -Dzookeeper.log.dir=/var/log/zookeeper
export LC_ALL=C
# Under ProtectProc, systemctl cannot see the root of process 1, and would not ask it.
export SYSTEMD_IGNORE_CHROOT=1

case "${1:---help}" in
  -h | --help)
    sed -n -E '2,/^export /{/^#/s/^# ?//p}' "$0"
    exit 0
    ;;
esac

# All that looks like an absolute path, without its links, and with a slash at its end.
paths() {
  { printf '%s\n' "$@" && tr -d '\000' <"$1" | tr '\r' '\n' | grep -av '^[[:space:]]*[#!]'; } 2>/dev/null |
    sed -n -E 's,^[^/]*(/.*[^[:space:]]).*,\1,p' | xargs -r -d '\n' realpath -m -- 2>/dev/null | sed 's,$,/,'
}

awaited() {
  for unit in $(systemctl list-jobs --no-legend --full '*.mount' 2>/dev/null | awk '$3 == "start" {print $2}'); do
    where="$(systemctl show --property=Where -- "$unit" | cut -d= -f2-)"
    paths "$@" | WHERE="$where/" awk 'index($0, ENVIRON["WHERE"]) == 1 {print ENVIRON["WHERE"]; exit}'
  done
}

said=
while disks="$(awaited "$@")" && [ -n "$disks" ]; do
  [ "$disks" = "$said" ] || echo "Waiting until systemd has mounted $disks" >&2
  said="$disks"
  sleep 0.5
done
