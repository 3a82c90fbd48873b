#!/usr/bin/env bash
# Prints, verifies, repairs or cuts a transaction log: Java's bin/zkTxnLogToolkit.sh.
# See docs/reference/commands.md.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
# shellcheck source=scripts/zkEnv.sh
. "$ZOOBINDIR/zkEnv.sh"

require_binary || exit 1
exec "$ZABKEEPER_BIN" txn-log-toolkit "$@"
