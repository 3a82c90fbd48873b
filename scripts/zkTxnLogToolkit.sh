#!/usr/bin/env bash
# Prints, verifies, repairs or cuts a transaction log: Java's bin/zkTxnLogToolkit.sh.
# See docs/reference/commands.md.

case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
# shellcheck source=scripts/zkEnv.sh
. "$ZOOBINDIR/zkEnv.sh" || exit 2

require_binary || exit 1
exec "$ZABKEEPER_BIN" txn-log-toolkit "$@"
