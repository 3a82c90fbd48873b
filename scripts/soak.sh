#!/usr/bin/env bash
# Runs a local cluster under load and faults for hours, with a verdict: `zabkeeper soak`. See --help.

case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
# shellcheck source=scripts/zkEnv.sh
. "$ZOOBINDIR/zkEnv.sh" || exit 2

# Exit code 1 would say that the servers have failed.
require_binary || exit 2

# java.env need not export these.
export ZK_JAVA ZOOKEEPER_HOME JAVA_HOME JAVA_OPTS
exec "$ZABKEEPER_BIN" soak "$@"
