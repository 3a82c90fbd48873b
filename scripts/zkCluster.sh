#!/usr/bin/env bash
# Runs an ensemble on this machine: `zabkeeper cluster`. See --help.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
# shellcheck source=scripts/zkEnv.sh
. "$ZOOBINDIR/zkEnv.sh"

has_cluster_command() { "$ZABKEEPER_BIN" cluster --help >/dev/null 2>&1; }

require_binary || exit 1
nodes_binary="$ZABKEEPER_BIN"
# The nodes may run a release from before this command. Then the usual binary manages them.
if ! has_cluster_command; then
  unset ZABKEEPER_BIN ZABKEEPER
  ZABKEEPER_NO_INSTALL=named require_binary || exit 1
  if ! has_cluster_command; then
    echo "Error: $ZABKEEPER_BIN has no command \"cluster\": build or install a newer one." >&2
    exit 1
  fi
fi

# java.env need not export these.
export ZK_JAVA ZOOKEEPER_HOME JAVA_HOME JAVA_OPTS
exec env "ZABKEEPER_BIN=$nodes_binary" "$ZABKEEPER_BIN" cluster "$@"
