#!/bin/busybox sh
# shellcheck shell=dash
# The first process of the guest of scripts/dev/test-hosts.sh, which has 32 processors, huge pages, an ext4 and
# an XFS. Its last line says whether all has passed.
set -eu
[ "$$" = 1 ] || exit 2 # It must never touch the disks of another machine.
/bin/busybox --install -s /bin
export PATH=/bin
trap 'poweroff -f' EXIT

failures=0
check() { # WHAT COMMAND...
  local what="$1"
  shift
  if "$@"; then echo "ok: $what"; else echo "failed: $what" && failures=$((failures + 1)); fi
}

boot() {
  mkdir -p /proc /sys /dev /tmp /ext4 /xfs
  mount -t proc proc /proc
  mount -t sysfs sysfs /sys
  mount -t devtmpfs devtmpfs /dev
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  for module in /modules/*; do insmod "$module"; done
  mount -t ext4 /dev/vda /ext4
  mount -t xfs /dev/vdb /xfs
  ip link set lo up
  echo "Linux $(uname -r), $(nproc) processors, huge pages: $(cat /sys/kernel/mm/transparent_hugepage/enabled)"
}

configure() { # ID DIRECTORY LINE...
  local id="$1" dir="$2/$1"
  shift 2
  mkdir "$dir"
  echo "$id" >"$dir/myid"
  printf '%s\n' "dataDir=$dir" "clientPort=218$id" tickTime=5000 initLimit=20 syncLimit=20 maxClientCnxns=0 \
    admin.enableServer=false 4lw.commands.whitelist=ruok "$@" >"/tmp/$id.cfg"
}

bench() { zabkeeper bench "$@" >/tmp/bench 2>&1 || ! cat /tmp/bench; }

in_a_container() {
  local group=/sys/fs/cgroup/pod peak
  echo '+cpu +memory' >/sys/fs/cgroup/cgroup.subtree_control
  mkdir "$group"
  echo 256M >"$group/memory.max"
  echo '100000 100000' >"$group/cpu.max"
  configure 4 /ext4
  (echo 0 >"$group/cgroup.procs" && exec zabkeeper server /tmp/4.cfg >/tmp/4.log 2>&1) &
  bench first-read --server 127.0.0.1:2184 --timeout 120
  check "300 clients write" bench set --servers 127.0.0.1:2184 --sessions 300 --window 1 --count 900
  peak=$(awk '/^VmHWM:/ { print int($2 / 1024) }' "/proc/$!/status") || peak=256
  check "the peak is $peak MiB, of at most 60" [ "$peak" -le 60 ]
  check "a quota of one processor gives one thread for parked connections" \
    [ "$(cat /proc/$!/task/*/comm 2>/dev/null | grep -c ParkedCnxns)" = 1 ]
  kill "$!" || true
}

# The pauses let the threads of the connections end, so that each question needs a new one.
keeps_answering() { # ID
  for _ in 1 2 3 4; do
    sleep 2
    [ "$(timeout 10 zabkeeper four-letter-word 127.0.0.1 "218$1" ruok)" = imok ] || return 1
  done
}

has_all_nodes() { # ID
  printf 'sync /\ngetAllChildrenNumber /load\n' | zabkeeper cli -q -server "127.0.0.1:218$1" | grep -qx '300[0-9]'
}

as_an_ensemble() {
  local id=0 dir
  for dir in /ext4 /xfs /tmp; do
    id=$((id + 1))
    configure "$id" "$dir" server.1=localhost:2881:3881 server.2=localhost:2882:3882 server.3=localhost:2883:3883
    zabkeeper server "/tmp/$id.cfg" >"/tmp/$id.log" 2>&1 &
  done
  for id in 1 2 3; do bench first-read --server "127.0.0.1:218$id" --timeout 120; done
  check "three members take 3,000 znodes" bench create --servers 127.0.0.1:2181,127.0.0.1:2182,127.0.0.1:2183 \
    --sessions 6 --count 3000 --root /load --keep
  id=0
  for dir in /ext4 /xfs; do
    id=$((id + 1))
    fsfreeze --freeze "$dir"
    bench set --servers 127.0.0.1:2183 --sessions 1 --nodes 1 --rate 5 --warmup 0 --duration 8 &
    check "a member answers while $dir is frozen" keeps_answering "$id"
    fsfreeze --unfreeze "$dir"
    check "no write fails meanwhile" wait "$!"
  done
  for id in 1 2 3; do check "member $id has all znodes" has_all_nodes "$id"; done
}

boot
in_a_container
as_an_ensemble
echo "the guest has $failures failures"
