#!/usr/bin/env bash
# The part of scripts/test-arm64.sh that builds the image for arm64, and runs it. The kernel starts qemu for
# arm64's programs only in this script's user namespace, which needs root and Linux 6.7.
#
#   tests/containers/arm64-image.sh TARGET_DIR CONTEXT      CONTEXT/zabkeeper is the unpacked archive
set -euo pipefail
# shellcheck source=tests/containers/sandbox.sh
. tests/containers/sandbox.sh

if [[ $1 != --inside ]]; then
  unshare --user --mount sleep infinity &
  holder=$!
  trap 'kill "$holder"' EXIT
  await 10 grep -qx sleep "/proc/$holder/comm"
  # Debian's packages give their files to several users.
  for map in uid_map gid_map; do echo '0 0 65536' >"/proc/$holder/$map"; done
  nsenter --user --mount --target "$holder" --wd=. unshare --pid --fork --kill-child --mount-proc "$0" --inside "$@"
  exit
fi

(($$ == 1)) || { echo "--inside is only for this script's own namespaces" >&2 && exit 2; }
qemu=$2/qemu-static base=$2/arm64-debian context=$3
# shellcheck source=scripts/lib/setup.sh
. scripts/lib/setup.sh
# shellcheck source=scripts/lib/setup-releases.sh
. scripts/lib/setup-releases.sh
# shellcheck source=scripts/lib/setup-containers.sh
. scripts/lib/setup-containers.sh

mount -t binfmt_misc binfmt_misc /proc/sys/fs/binfmt_misc
sed "s|:/usr/libexec/|:$qemu/usr/libexec/|" "$qemu/usr/lib/binfmt.d/qemu-aarch64.conf" >/proc/sys/fs/binfmt_misc/register
ensure_directory "$base" "a Debian for arm64" \
  bootstrap_debian new/base.tar --variant=minbase --architectures=arm64 --skip=check/qemu,chroot/mount/sys

# Buildah keeps its images and caches there.
for where in /run /var/lib; do mount -t tmpfs tmpfs "$where"; done
export TMPDIR=/run STORAGE_DRIVER=vfs BUILDAH_ISOLATION=chroot
container=$(buildah from scratch)
buildah add --quiet "$container" "$base/base.tar" >/dev/null
buildah config --arch arm64 --env PATH=/usr/sbin:/usr/bin:/sbin:/bin "$container"
buildah commit --quiet "$container" docker.io/library/debian:bookworm-slim >/dev/null
buildah build --quiet --pull-never --platform linux/arm64 --build-context "build=$context" \
  --file packaging/docker/Dockerfile --target zabkeeper --tag zabkeeper . >/dev/null

container=$(buildah from --pull-never --platform linux/arm64 zabkeeper)
in_image() { buildah run --user zookeeper "$container" -- "$@"; }
[[ $(in_image dpkg --print-architecture) == arm64 ]]
# shellcheck disable=SC2016 # For the shell in the image.
unshare --net bash -c 'ip link set lo up && exec "$@"' - buildah run --user zookeeper "$container" -- bash -c '
  /docker-entrypoint.sh zkServer.sh start-foreground >/logs/out 2>&1 &
  until zabkeeper cli create /in-the-image >/dev/null 2>&1; do kill -0 $! && ((SECONDS < 120)) || { cat /logs/out; exit 1; }; done
  kill $! && wait $!'
echo "the image serves"
