# Debian's Java service, our Debian service and the archive's unit, each in a container with systemd. All
# three must keep the same promises, so Java shows that a promise is one.
# shellcheck shell=bash disable=SC2016 # The scripts in quotes are for the container.

in_debian() { podman exec debian sh -ec "PATH=\$PATH:/opt/zabkeeper/bin; $1"; }
property() { in_debian "systemctl show --value --property $1 zookeeper"; }
await_boot() { await 300 says running in_debian 'systemctl is-system-running | sed s/degraded/running/'; }

boot() {
  podman rm --force --ignore --time 0 debian >/dev/null
  # The unit's own sandbox needs mounts. Its two limits would need more than a container may have.
  # Debian's init script finds its server by the link /proc/PID/exe.
  podman run --detach --name debian --systemd always --cgroupns private --cap-add SYS_ADMIN,SYS_PTRACE \
    --network none --shm-size 1g systemd >/dev/null
  await_boot
}

reboot_debian() {
  podman restart --time 120 debian >/dev/null
  await_boot
}

install_ours() { in_debian 'dpkg --force-confold --install /packages/*.deb' >>"$WORK/dpkg.log" 2>&1; }

# Replaces Java's service, or not.
install_service() {
  case $service in
    java) ;;
    debian) install_ours ;;
    archive)
      in_debian 'systemctl stop zookeeper; update-rc.d zookeeper disable; rm /etc/init.d/zookeeper
        ln -s /etc/zookeeper/conf/zoo.cfg /opt/zabkeeper/conf; install -d -o zookeeper /opt/zabkeeper/logs
        cp /opt/zabkeeper/share/systemd/zookeeper.service /etc/systemd/system
        systemctl daemon-reload; systemctl --quiet enable zookeeper'
      ;;
  esac
}

upgrade_service() {
  case $service in
    java) in_debian 'dpkg-reconfigure --frontend=noninteractive zookeeperd' >>"$WORK/dpkg.log" 2>&1 ;;
    debian) install_ours ;;
    archive) in_debian 'systemctl daemon-reload; systemctl restart zookeeper' ;;
  esac
}

set_flags() { # FLAGS
  in_debian "echo 'JAVA_OPTS=\"-XX:TieredStopAtLevel=1 $1\"' >/etc/default/zookeeper
    echo 'JVMFLAGS=\"$1\"' >/opt/zabkeeper/conf/java.env"
}

await_service() { await 180 says Mode: in_debian 'zabkeeper four-letter-word localhost 2181 srvr'; }

# start_with PREPARATION LINE...: a server with these lines in its zoo.cfg, and 100 new znodes.
start_with() {
  in_debian "systemctl stop zookeeper; if pgrep -u zookeeper >&2; then exit 1; fi; $1
    printf '%s\n' tickTime=2000 initLimit=10 syncLimit=5 clientPort=2181 preAllocSize=64 admin.enableServer=false \
      ${*:2} >/etc/zookeeper/conf/zoo.cfg; systemctl start zookeeper"
  await_service
  in_debian 'seq -f "create /n%g" 100 | zabkeeper cli -q' >/dev/null 2>&1
  has_all 'a start'
}

has_all() { # AFTER
  local count
  await_service
  count=$(in_debian 'zabkeeper cli -q ls / | grep -o "n[0-9][0-9]*" | wc -l')
  ((count == 100)) || { echo "$service has $count of 100 znodes after $1" >&2 && return 1; }
}

# A disk that appears some seconds after the boot. A service that waits for it passes however long that is.
late_disk() { # DIRECTORY OPTIONS SECONDS
  local name=${1//\//-}
  in_debian "systemctl stop zookeeper; install -d -o zookeeper -g zookeeper /disks/$name $1
    printf '%s\n' [Unit] DefaultDependencies=no [Service] Type=oneshot RemainAfterExit=yes 'ExecStart=sleep $3' \
      >/etc/systemd/system/disk$name.service
    echo '/disks/$name $1 none bind,$2,x-systemd.requires=disk$name.service' >>/etc/fstab
    mount --bind /disks/$name $1; systemctl daemon-reload"
}

promise_network_disks() {
  late_disk /var/lib/zookeeper _netdev 4
  late_disk /srv/txn _netdev 6
  start_with : dataDir=/var/lib/zookeeper dataLogDir=/srv/txn
  reboot_debian
  has_all 'a reboot with late disks'
  in_debian 'printf "%s\n" standaloneEnabled=false server.1=127.0.0.1:2888:3888 >>/etc/zookeeper/conf/zoo.cfg
    echo 1 >/var/lib/zookeeper/myid'
  reboot_debian
  has_all 'the reboot of a member with late disks'
  in_debian ': >/etc/fstab'
}

promise_optional_disk() {
  late_disk /mnt/optional nofail 8
  start_with 'ln -s /mnt/optional /srv/link' dataDir=/srv/link/data
  reboot_debian
  has_all 'a reboot with a disk that has nofail'
  in_debian ': >/etc/fstab'
}

promise_memory() {
  start_with 'install -d -o zookeeper /dev/shm/zookeeper /dev/shm/txn; mount -t tmpfs -o uid=$(id -u zookeeper) txn /dev/shm/txn' \
    dataDir=/dev/shm/zookeeper dataLogDir=/dev/shm/txn
  in_debian 'systemctl restart zookeeper'
  has_all 'a restart with data in /dev/shm'
  in_debian 'test -d /dev/shm/txn/version-2'
  upgrade_service
  has_all 'an upgrade with data in /dev/shm'
}

promise_temporary_directories() {
  start_with 'install -d -o zookeeper /run/zookeeper /tmp/txn' dataDir=/run/zookeeper/data dataLogDir=/tmp/txn
  in_debian 'test -d /tmp/txn/version-2; systemctl restart zookeeper'
  has_all 'a restart with data in /run and /tmp'
}

promise_any_directory() {
  local home
  home=$(in_debian 'useradd zk; install -d -o zookeeper -g zookeeper -m 2770 ~zk /usr/local/zookeeper
    echo "Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_a=\"b\"; };" >~zk/jaas.conf
    echo ~zk')
  set_flags "-Djava.security.auth.login.config=$home/jaas.conf"
  start_with : "dataDir=$home/data" dataLogDir=/usr/local/zookeeper/txn
  in_debian 'rm -r /var/log/zookeeper'
  reboot_debian
  has_all 'a reboot with files in /home and /usr/local, and without the directory of the log'
  [[ $service == archive ]] || in_debian 'test -d /var/log/zookeeper'
  set_flags ''
}

promise_process() {
  local pid
  in_debian 'echo "ZOOMAIN=\"-Dzookeeper.4lw.commands.whitelist=* \$ZOOMAIN\"" >>/etc/default/zookeeper'
  start_with 'install -d -o zookeeper /srv/process' dataDir=/srv/process
  pid=$(in_debian 'pgrep -u zookeeper -f "QuorumPeerMain /.*/zoo.cfg$"')
  [[ $service != archive ]] || return 0
  [[ $(in_debian 'cat /var/run/zookeeper/zookeeper.pid') == "$pid" ]]
  says imok in_debian 'zabkeeper four-letter-word localhost 2181 ruok'
  in_debian 'systemctl stop zookeeper; test ! -e /var/run/zookeeper/zookeeper.pid'
}

# Each in a process of its own, so that one failure hides no other. ZABKEEPER_CASES chooses some.
check_promises() {
  local promise is_sound='' status=0
  for promise in network_disks optional_disk memory temporary_directories any_directory process; do
    [[ "$service $promise" =~ ${ZABKEEPER_CASES:-} ]] || continue
    # Java's service does not wait for such a disk.
    [[ "$service $promise" != 'java optional_disk' ]] || continue
    if [[ -z $is_sound ]]; then
      boot
      set_flags ''
      install_service
    fi
    checked=$((checked + 1))
    "promise_$promise" &
    if wait $!; then is_sound=1; else is_sound='' status=1; fi
    [[ -n $is_sound ]] || in_debian 'journalctl --boot --lines 150; tail -n 20 /var/log/zookeeper/*.log' \
      >"$WORK/$service-$promise.log" 2>&1 || true
    echo "$service: ${promise//_/ }: $([[ -n $is_sound ]] && echo kept || echo BROKEN)"
  done
  failures=$((failures + status))
}

# From Java's service, and from a unit with RemoveIPC as those up to 0.6.0 had. Then the purge.
check_package_changes() {
  service=debian
  boot
  start_with 'install -d -o zookeeper /dev/shm/zookeeper' dataDir=/dev/shm/zookeeper dataLogDir=/var/log/zookeeper
  in_debian 'mkdir /old; for package in /packages/*.deb; do dpkg-deb --raw-extract $package /tree
      sed -i -E "s/zabkeeper[0-9][0-9.~a-z]*/zabkeeper0.6.0/" /tree/DEBIAN/control
      find /tree -name zookeeper.service -exec sed -i "s/^ExecStopPost=.*/RemoveIPC=yes/" {} +
      dpkg-deb -Znone --build /tree /old; rm -r /tree
    done; dpkg --force-confold --install /old/*.deb' >>"$WORK/dpkg.log" 2>&1
  has_all "the replacement of Java's package"
  install_ours
  has_all 'the upgrade from 0.6.0'
  in_debian 'systemctl restart zookeeper'
  has_all 'a restart after the upgrade from 0.6.0'
  in_debian 'dpkg --purge zookeeperd zookeeper; test -s /var/log/zookeeper/version-2/log.1 -a -d /dev/shm/zookeeper/version-2
    test ! -e /var/log/zookeeper/zookeeper.log' >>"$WORK/dpkg.log" 2>&1
  echo "the data outlast the replacement of Java's package, an upgrade from 0.6.0, and a purge"
}

test_systemd() {
  local service failures=0 checked=0
  trap clear_containers EXIT
  for service in java debian archive; do check_promises; done
  [[ ! packages =~ ${ZABKEEPER_CASES:-} ]] || { check_package_changes; checked=$((checked + 1)); }
  [[ ! notify =~ ${ZABKEEPER_CASES:-} ]] || { check_notify; checked=$((checked + 1)); }
  echo "cases: $checked"
  ((failures == 0 && checked > 0))
}

# What Java's service lacks.
check_notify() {
  local pid
  boot
  # The purge of Java's package can leave a server that is still starting, and its unit active.
  await_service
  in_debian 'systemctl stop zookeeper; dpkg --purge zookeeperd zookeeper' >>"$WORK/dpkg.log" 2>&1
  install_ours
  says active/running echo "$(property ActiveState)/$(property SubState)"
  says standalone property StatusText
  in_debian 'zabkeeper cli create /a' 2>/dev/null
  pid=$(property MainPID)
  says zookeeper in_debian "stat -c %U /proc/$pid/"
  in_debian 'echo log.slowRequestMs=7s >>/etc/zookeeper/conf/zoo.cfg; systemctl reload zookeeper'
  await 30 in_debian 'grep "applied log.slowRequestMs" /var/log/zookeeper/zookeeper.log'
  [[ $(property MainPID) == "$pid" ]]
  echo "the service starts, reports its role, and reloads"

  in_debian "kill -KILL $pid"
  await 60 says '[a, zookeeper]' in_debian 'zabkeeper cli ls /'
  # Only a member drains.
  in_debian 'printf "%s\n" standaloneEnabled=false server.1=127.0.0.1:2888:3888 >>/etc/zookeeper/conf/zoo.cfg
    echo 1 >/var/lib/zookeeper/myid; systemctl restart zookeeper'
  await 60 says leader property StatusText
  podman exec --detach debian zabkeeper bench idle --servers 127.0.0.1:2181 --sessions 20 --duration 600 >/dev/null
  await 60 says 'Connections: 2' in_debian 'zabkeeper four-letter-word localhost 2181 srvr | grep "Connections: 2[01]"'
  in_debian 'systemctl stop zookeeper'
  says success/0 echo "$(property Result)/$(property ExecMainStatus)"
  says 'Draining 20 connections' in_debian 'tail -n 60 /var/log/zookeeper/zookeeper.log'
  echo "it restarts after a crash, and drains its clients when it stops"
}
