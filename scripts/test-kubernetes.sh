#!/usr/bin/env bash
# Builds the container images and runs them: with podman, under systemd, and with the Helm chart on a
# Kubernetes of one node. Ends with a verdict. It needs root, and no registry. See docs/start/containers.md.
#
#   scripts/test-kubernetes.sh [STEP...]
#
# STEP  lint, images, systemd, chart, secured, member_tls, upgrades, rendered, rollouts, migration or
#       memory; all of them by default
#
# Example: scripts/test-kubernetes.sh lint images
#
# It runs Kubernetes 1.34 with one node, kube-proxy, and CoreDNS 1.8 with a
# cache of 30 s. It needs root, Debian 12 and micromamba, and no registry. Twelve sessions of Java's
# client write all the time, and check that no acknowledged write is lost.
#
# It covers these cases:
#
# - an installation, rolling upgrades, an upgrade from the last release's chart, and the refusal
#   of unsafe upgrades,
# - the loss of the leader's pod, of all pods at once, and of a volume,
# - growing from three members to five and back, and an observer,
# - renewed certificates with SASL and backups, and TLS only between the members,
# - a migration from Java and back, pod by pod, and the adoption of Java's volumes,
# - 100,000 znodes of 100 bytes and 1,000 clients, within a memory limit of 128 MiB.
#
# The step rollouts prints the longest time without an acknowledged write in each of five upgrades.
# Its sessions connect through the Service, and pause for 20 ms after each write. The steps
# member_tls, upgrades, rendered, migration and memory run without the DNS cache.
#
# All containers run in namespaces of their own, without a route to this machine or beyond, and end with
# the script. The exit code is 0 if all steps have passed, 1 if one has failed, and 2 without a verdict.
# A failed run keeps its directory, with the logs.
#
# The step systemd has Debian's Java service as its control. ZABKEEPER_CASES, a pattern such as
# "debian memory", chooses among its cases.
#
# Environment: ZABKEEPER names the binary; without it a release build is made. ZOOKEEPER_HOME and
# CARGO_TARGET_DIR as for scripts/test.sh. Tools and images are kept in target/containers.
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

die() {
  echo "test-kubernetes.sh: $*" >&2
  exit 2
}

all=(lint images systemd chart secured member_tls upgrades rendered rollouts migration memory)
for step in "$@"; do
  if [[ $step =~ ^(-h|--help)$ ]]; then
    sed -n -E '2,/^set /{/^#/s/^# ?//p}' scripts/test-kubernetes.sh
    exit 0
  fi
  [[ " ${all[*]} " == *" $step "* ]] || die "unknown step: $step (see --help)"
done
[ "$#" -gt 0 ] || set -- "${all[@]}"

target="${CARGO_TARGET_DIR:-$PWD/target}"
mkdir -p "$target"
target="$(cd "$target" && pwd)"
in_cluster='chart|secured|member_tls|upgrades|rendered|rollouts|migration|memory'
if [[ $* =~ lint|$in_cluster ]]; then ensure_helm "$target" || die "no Helm"; fi
if [[ $* =~ lint ]]; then ensure_prometheus "$target" || die "no promtool"; fi
if [[ $* =~ $in_cluster ]]; then ensure_kubernetes "$target" || die "no Kubernetes"; fi
if [ "$*" != lint ]; then
  ensure_podman "$target" || die "no podman"
  { ensure_java && ensure_zookeeper "$target"; } || die "no Java ZooKeeper"
  [ -n "$ZABKEEPER" ] || ZABKEEPER="$(build_binary release)" || die "cannot build zabkeeper"
fi
export ZABKEEPER TOOLS="$target/containers"
export PATH="$TOOLS/helm/bin:$TOOLS/kubernetes/bin:$TOOLS/coredns/bin:$TOOLS/containerd/usr/bin:$PATH:/usr/sbin:$target/prometheus/usr/bin"
exec tests/containers/run.sh "$@"
