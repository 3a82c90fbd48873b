#!/usr/bin/env bash
# Compares two snapshots: Java's bin/zkSnapshotComparer.sh. See docs/reference/commands.md.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
# shellcheck source=scripts/zkEnv.sh
. "$ZOOBINDIR/zkEnv.sh"

require_binary || exit 1
exec "$ZABKEEPER_BIN" snapshot-comparer "$@"
