#!/usr/bin/env bash
# Runs an ensemble on this machine: `zabkeeper cluster`. See --help.
# In a source tree, --install first gets a JRE and Java's ZooKeeper.

if [ "${BASH_SOURCE:-$0}" = "$0" ]; then
  # If another shell has sourced this file, $0 is the caller, which must not run again.
  [ -n "${BASH:-}" ] || [ "$(basename "$(readlink -f -- "$0")")" = zkCluster.sh ] ||
    { echo "zkCluster.sh: run it, or source it from bash" >&2 && return 2; }
  case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
elif [ "${BASH_SOURCE[1]:-}" != "${BASH_SOURCE[0]}" ]; then
  # Sourced, it runs in a subshell, so that the caller goes on.
  # shellcheck disable=SC1090 # This file.
  (set +eu && . "${BASH_SOURCE[0]}" "$@")
  return
fi
ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
# shellcheck source=scripts/zkEnv.sh
. "$ZOOBINDIR/zkEnv.sh" || exit 2

install_java() (
  if ! is_source_tree; then
    if [ -n "${ZOOKEEPER_HOME:-}${ZK_JAVA:-}" ]; then
      echo "ZooKeeper is not installed, because one is named." >&2
      exit 0
    fi
    echo "Error: --install needs the source tree. Unpack a ZooKeeper release, and set ZOOKEEPER_HOME." >&2
    exit 2
  fi
  # shellcheck source=scripts/lib/setup.sh
  . "$ZOOBINDIR/lib/setup.sh"
  # shellcheck source=/dev/null # Its variables stay in this subshell.
  . "$ZOOBINDIR/lib/setup-releases.sh"
  unset ZABKEEPER_NO_INSTALL
  install_zookeeper "$(realpath -m "${CARGO_TARGET_DIR:-$ZOOKEEPER_PREFIX/target}")"
)

# What follows "cli" belongs to the shell.
arguments=() install=''
while [ "$#" -gt 0 ] && [ "$1" != cli ]; do
  if [ "$1" = --install ]; then install=1; else arguments+=("$1"); fi
  shift
done
set -- ${arguments[@]+"${arguments[@]}"} "$@"
if [ -n "$install" ]; then
  install_java || exit
  [ "$#" -gt 0 ] || exit 0
fi

require_binary || exit 1

# java.env need not export these.
export ZABKEEPER_BIN ZK_JAVA ZOOKEEPER_HOME JAVA_HOME JAVA_OPTS
exec "$ZABKEEPER_BIN" cluster "$@"
