#!/usr/bin/env bash
# The shell: Java's bin/zkCli.sh. See docs/reference/shell.md.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
# shellcheck source=scripts/zkEnv.sh
. "$ZOOBINDIR/zkEnv.sh"

require_binary || exit 1
exec "$ZABKEEPER_BIN" cli "$@"
