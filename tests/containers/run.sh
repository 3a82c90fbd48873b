#!/usr/bin/env bash
# The work of scripts/test-kubernetes.sh, after its set-up. It calls itself in two sets of namespaces: one
# with the machine's network, to build the images, and one without, to run the steps.
set -euo pipefail
here=tests/containers
# shellcheck source=tests/containers/sandbox.sh
. "$here/sandbox.sh"
# shellcheck source=tests/containers/images.sh
. "$here/images.sh"
# shellcheck source=tests/containers/systemd.sh
. "$here/systemd.sh"
# shellcheck source=tests/containers/cluster.sh
. "$here/cluster.sh"
# shellcheck source=tests/containers/chart.sh
. "$here/chart.sh"
# shellcheck source=tests/containers/templates.sh
. "$here/templates.sh"
# shellcheck source=tests/containers/secured.sh
. "$here/secured.sh"
# shellcheck source=tests/containers/upgrades.sh
. "$here/upgrades.sh"

# Each step is a process of its own, so that `set -e` ends it and no other.
run_steps() {
  local step verdicts=() status=0
  for step in "$@"; do
    printf '\n== %s\n' "$step"
    if "$0" --step "$step"; then verdicts+=("PASSED  $step"); else verdicts+=("FAILED  $step: see $WORK") status=1; fi
  done
  printf '%s\n' '' "${verdicts[@]}"
  return "$status"
}

finish() {
  local status=$?
  remove_cgroups || status=2
  if ((status == 1)); then rm -rf "$WORK"/{context,packages,runtime,kubelet,etcd}; else rm -rf "$WORK"; fi
  exit "$status"
}

case $1 in
  --build) build_images "${@:2}" ;;
  --inside)
    furnish_sandbox
    # Those of an interrupted run.
    podman ps --all --external --quiet | xargs -r podman rm --force >/dev/null
    run_steps "${@:2}"
    ;;
  --step)
    trap 'echo "failed in ${FUNCNAME[0]:-}: $BASH_COMMAND" >&2' ERR
    set -E
    "test_$2"
    ;;
  *)
    # Not in TMPDIR: its path must be short for sockets, and its file system must take overlays.
    WORK=$(mktemp -d /var/tmp/zabkeeper-XXXXXX)
    export WORK HELM_CACHE_HOME=$WORK/helm KUBECACHEDIR=$WORK/kube KUBECONFIG=$WORK/kubeconfig
    trap finish EXIT
    if [[ $* == lint ]]; then
      run_steps lint
    else
      # All runs share the store of images.
      exec {lock}>"$TOOLS/lock"
      flock "$lock"
      configure_podman
      if ! unshare --mount "$0" --build "$@" >"$WORK/build.log" 2>&1; then
        tail -n 30 "$WORK/build.log" >&2
        exit 2
      fi
      in_sandbox "$0" --inside "$@"
    fi
    ;;
esac
