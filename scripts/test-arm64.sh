#!/usr/bin/env bash
# Builds the packages for arm64, and tests them under qemu-user on a Debian 12 with another processor: the
# unit tests of the formats, an ensemble of both processors, data that move between them, and the image.
# The image needs root, and Linux 6.7.
#
#   scripts/test-arm64.sh
#
# Example: ZABKEEPER=target/debug/zabkeeper scripts/test-arm64.sh
#
# The exit code is 0 if all has passed. Environment: ZABKEEPER names this processor's binary; without it
# a release build is made. CARGO_TARGET_DIR as for cargo.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail
root="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
# shellcheck source=scripts/lib/binary.sh
. "$root/scripts/lib/binary.sh"
choose_binary ''
ZABKEEPER="$bin"
cd "$root"
# shellcheck source=scripts/lib/setup.sh
. scripts/lib/setup.sh
# shellcheck source=scripts/lib/setup-releases.sh
. scripts/lib/setup-releases.sh
# shellcheck source=scripts/lib/setup-containers.sh
. scripts/lib/setup-containers.sh

if [ "$#" -gt 0 ]; then
  sed -n -E '2,/^set /{/^#/s/^# ?//p}' scripts/test-arm64.sh
  [[ $1 =~ ^(-h|--help)$ ]] || exit 2
  exit 0
fi

target="$(realpath -m "${CARGO_TARGET_DIR:-target}")"
work="$(mktemp -d)"
cluster() { "$ZABKEEPER" cluster "$1" --dir "$work/cluster" "${@:2}"; }
trap '[ ! -e "$work/cluster" ] || cluster clean >/dev/null; rm -rf "$work"' EXIT

scripts/package.sh --target arm64 --output "$work"
ensure_rust
ensure_arm64 "$target"
ensure_podman "$target"
type -P mmdebstrap >/dev/null || apt_install mmdebstrap
# Unpacked, because the package would register qemu with the machine's kernel.
[ -d "$target/qemu-static/usr" ] || apt_unpack "a static qemu" "$target/qemu-static" qemu-user-static
[ -n "$ZABKEEPER" ] || ZABKEEPER="$(build_binary release)"

echo "== the packages"
mkdir -p "$work/context/zabkeeper"
tar -xzf "$work"/zabkeeper-*-linux-aarch64.tar.gz -C "$work/context/zabkeeper" --strip-components=1
binary="$work/context/zabkeeper/bin/zabkeeper"
[ "$(dpkg-deb --field "$work"/zookeeper_*_arm64.deb Architecture)" = arm64 ]
dpkg-deb --fsys-tarfile "$work"/zookeeper_*_arm64.deb | tar -xO ./usr/bin/zabkeeper >"$work/debian"
chmod +x "$work/debian"
qemu-aarch64 "$work/debian" version | grep -F zabkeeper-

echo "== the formats"
for name in jute:: proto:: digest {log_records,mapped_file,real_disk,snap_stream,sync_mark,tree_snapshot}::; do
  with_progress "building or testing" cargo test --locked --quiet --target aarch64-unknown-linux-gnu \
    --package zabkeeper-base --package zabkeeper-net --package zabkeeper-store --lib -- "$name" | tee "$work/tests"
  if ! grep -q '^test result: ok\. [1-9]' "$work/tests"; then
    echo "failed: no test has $name in its name"
    exit 1
  fi
done

echo "== an ensemble of both processors"
# The script chooses the processor of each node, so that the next start may choose the other one.
cat >"$work/either" <<END
#!/bin/sh
case "\$*" in *"/cluster/\$(cat "$work/arm-node")/"*) exec qemu-aarch64 "$binary" "\$@" ;; esac
exec "$ZABKEEPER" "\$@"
END
chmod +x "$work/either"
options=(--conf snapCount=500)
for node in 3 1; do
  echo "$node" >"$work/arm-node"
  ZABKEEPER_BIN="$work/either" cluster start "${options[@]}" >/dev/null
  options=() # Only a new cluster takes them.
  status="$(cluster status --json)"
  [[ $(readlink "/proc/$(jq ".nodes[$node - 1].pid" <<<"$status")/exe") == *qemu-aarch64* ]]
  ports="$(jq -r '.nodes[].client_port' <<<"$status")"
  "$ZABKEEPER" bench create --servers "127.0.0.1:${ports//$'\n'/,127.0.0.1:}" \
    --sessions 6 --count 3000 --root "/on-$node" --keep >/dev/null
  for port in $ports; do
    printf '%s\n' 'sync /' 'getAllChildrenNumber /on-3' "getAllChildrenNumber /on-$node" |
      "$ZABKEEPER" cli -q -server "127.0.0.1:$port" | grep -c '^300[0-9]$' | grep -qx 2
  done
  cluster stop >/dev/null
  # Each processor replays all files, and compares the digests in them.
  "$ZABKEEPER" doctor "$work"/cluster/*/zoo.cfg >/dev/null
  qemu-aarch64 "$binary" doctor "$work"/cluster/*/zoo.cfg >/dev/null
  echo "node $node on arm64: all nodes have all data, and both processors read all files"
done

echo "== the image"
tests/containers/arm64-image.sh "$target" "$work/context"
echo PASSED
