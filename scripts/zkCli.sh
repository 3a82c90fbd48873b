#!/usr/bin/env bash
# The shell: Java's bin/zkCli.sh. See docs/reference/shell.md.

case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
# shellcheck source=scripts/zkEnv.sh
. "$ZOOBINDIR/zkEnv.sh" || exit 2

require_binary || exit 1
# Scripts that were written for Java's shell must reach the same server, as the same user.
unset ZABKEEPER_{SERVERS,SECURE,CA,CERT,KEY,AUTH_FILE,SASL,TIMEOUT}
exec "$ZABKEEPER_BIN" cli "$@"
