#!/usr/bin/env bash
# Counts the nodes and the bytes below each node of a snapshot: Java's
# bin/zkSnapshotRecursiveSummaryToolkit.sh. See docs/reference/commands.md.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
# shellcheck source=scripts/zkEnv.sh
. "$ZOOBINDIR/zkEnv.sh"

require_binary || exit 1
exec "$ZABKEEPER_BIN" snapshot-recursive-summary "$@"
