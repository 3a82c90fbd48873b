#!/usr/bin/env bash
# Tests the archive's binary with old libraries and on an older kernel. It needs root on Debian 12 for
# x86_64, and micromamba.
#
#   scripts/dev/test-hosts.sh [STAGE]...
#
# glibc      in a root with only glibc 2.17: key stores, host names, and the replacement of a Java
#            ensemble with TLS and SASL under load, and back
# kerberos   with Kerberos 1.14 in that root: logins of clients and members
# debian-11  all of these in a Debian 11, and the archive's systemd unit
# kernel     on Debian 12's kernel in qemu: an ensemble, frozen file systems, and memory with 32 processors
# openssl    the unit tests of TLS, and the comparison of certificates with Java, with the built-in OpenSSL
#
# Example: ZABKEEPER=/opt/zabkeeper/bin/zabkeeper scripts/dev/test-hosts.sh glibc kernel
#
# Exit codes: 0 all has passed; 2 wrong usage, or a tool is missing; any other means a failure.
# Environment: ZABKEEPER names the binary; without it the archive is built. ZOOKEEPER_HOME and
# CARGO_TARGET_DIR as for scripts/test.sh.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail
root="$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.." && pwd -P)"
# shellcheck source=scripts/lib/binary.sh
. "$root/scripts/lib/binary.sh"
choose_binary ''
cd "$root"
# shellcheck source=scripts/lib/setup.sh
. scripts/lib/setup.sh
# shellcheck source=scripts/lib/setup-releases.sh
. scripts/lib/setup-releases.sh
# shellcheck source=scripts/lib/setup-containers.sh
. scripts/lib/setup-containers.sh
# shellcheck source=scripts/lib/setup-hosts.sh
. scripts/lib/setup-hosts.sh

stages=(glibc kerberos debian-11 kernel openssl)
for stage in "$@"; do
  [[ " ${stages[*]} " != *" $stage "* ]] || continue
  sed -n -E '2,/^set /{/^#/s/^# ?//p}' scripts/dev/test-hosts.sh
  [[ $stage =~ ^(-h|--help)$ ]] || exit 2
  exit 0
done
[ "$#" -eq 0 ] || stages=("$@")

die() {
  echo "test-hosts.sh: $*" >&2
  exit 2
}

# Fails also if a test is skipped, or if none has such a name.
run_tests() { # CARGO_ARGUMENT...
  ZABKEEPER_SKIP_LOG="$work/skipped" cargo test --locked "$@" -- --include-ignored 2>&1 |
    with_progress "building or testing" tee "$work/log"
  if [ -s "$work/skipped" ]; then die "no tool for this test: $(head -n 1 "$work/skipped")"; fi
  grep -q '^test result: ok\. [1-9]' "$work/log"
}

# From now on the tests start their servers in this root.
use_root() { # NAME
  { ensure_java && ensure_zookeeper "$target" && ensure_kdc "$target"; } || die "cannot get Java or a KDC"
  { type -P openssl && type -P ip; } >/dev/null || apt_install openssl iproute2 || die "cannot get openssl or ip"
  install "$bin" "$home/$1/bin/zabkeeper"
  printf '#!/bin/bash\nexec unshare --mount %q %q /bin/zabkeeper "$@"\n' \
    "$root/tests/hosts/in-root.sh" "$home/$1" >"$work/zabkeeper"
  chmod +x "$work/zabkeeper"
  export ZABKEEPER_TEST_BINARY="$work/zabkeeper" ZABKEEPER_TEST_TARGETS=zabkeeper
  "$work/zabkeeper" version 2>&1 | tee "$work/log"
  grep -q '^Built in: OpenSSL' "$work/log"
}

test_replacement() {
  run_tests --test hosts key_stores::
  run_tests --test ensemble servers_find_each_other_whenever_their_names_get_addresses
  run_tests --test ensemble a_secured_java_ensemble_is_replaced_and_put_back_under_load
}

test_kerberos() {
  run_tests --test kerberos the_java_client_logs_in
  run_tests --test kerberos our_tools_log_in_inside_tls
  run_tests --test kerberos two_properties_take_the_place_of_krb5_conf
  run_tests --test ensemble _with_kerberos
}

test_unit() { # ROOT
  local complaints
  install -D -t "$1/opt/zabkeeper/bin" scripts/zkServer.sh
  install -m 644 packaging/archive/zookeeper.service "$1/etc/systemd/system"
  complaints="$(unshare --mount tests/hosts/in-root.sh "$1" systemd-analyze verify zookeeper.service 2>&1 ||
    echo "exit code $?")"
  echo "systemd's complaints about the unit: ${complaints:-none}"
  [ -z "$complaints" ]
}

test_guest() {
  local tree="$work/guest" kernel module number=10 kind disks=()
  kernel="$(compgen -G "$home/kernel/boot/vmlinuz-*")"
  cp -a "$home/glibc" "$tree"
  install "$home/kernel/bin/busybox" "$tree/bin"
  install "$bin" "$tree/bin/zabkeeper"
  install tests/hosts/guest-init.sh "$tree/init"
  while read -r module; do
    install -D "$module" "$tree/modules/$((number += 1)).ko"
  done < <(modprobe --dirname "$home/kernel" --set-version "${kernel##*vmlinuz-}" --show-depends --all \
    virtio_pci virtio_blk ext4 xfs | sed -n 's/^insmod //p' | awk '!seen[$0]++')
  (cd "$tree" && find . | cpio --quiet --create --format=newc) >"$work/initrd"
  for kind in ext4 xfs; do
    truncate -s 512M "$work/$kind"
    "mkfs.$kind" -q "$work/$kind"
    disks+=(-drive "file=$work/$kind,format=raw,if=virtio,cache=unsafe")
  done
  timeout --foreground 1200 qemu-system-x86_64 -cpu Nehalem -smp 32 -m 2G -nic none -display none -serial stdio \
    -no-reboot "${disks[@]}" -kernel "$kernel" -initrd "$work/initrd" \
    -append 'console=ttyS0 quiet panic=-1 mitigations=off transparent_hugepage=always' </dev/null |
    with_progress "running the guest" tee "$work/log"
  grep -q '^the guest has 0 failures' "$work/log"
}

[[ $(id -u) == 0 && $(uname -m) == x86_64 ]] || die "no root, or no x86_64"
{ ensure_compiler && ensure_rust; } || die "cannot get a C compiler or Rust"
target="$(realpath -m "${CARGO_TARGET_DIR:-target}")"
home="$target/hosts" work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
if [ -z "$bin" ]; then
  scripts/package.sh --quick --only archive --output "$work"
  tar -xf "$work"/zabkeeper-*.tar -C "$work" --strip-components=1
  bin="$work/bin/zabkeeper"
fi

for stage in "${stages[@]}"; do
  echo "== $stage"
  case $stage in
    glibc)
      ensure_glibc_root "$home" || die "cannot get glibc 2.17"
      use_root glibc
      test_replacement
      ;;
    kerberos)
      ensure_kerberos_root "$home" || die "cannot get Kerberos 1.14"
      use_root kerberos
      test_kerberos
      ;;
    debian-11)
      ensure_debian_11_root "$home" || die "cannot get Debian 11"
      use_root debian-11
      test_unit "$home/debian-11"
      test_replacement
      test_kerberos
      ;;
    kernel)
      ensure_guest "$home" || die "cannot get qemu or a kernel"
      test_guest
      ;;
    openssl)
      { ensure_perl && ensure_java && ensure_zookeeper "$target"; } || die "cannot get Perl or Java"
      unset ZABKEEPER_TEST_BINARY
      run_tests --features vendored-openssl --test interop tls_setups::
      run_tests --package zabkeeper-net --features vendored-openssl --lib tls::
      ;;
  esac
done
echo "PASSED: ${stages[*]}"
