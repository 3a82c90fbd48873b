#!/usr/bin/env bash
# The shell: Java's bin/zkCli.sh. See docs/reference/commands.md.

if [ "${BASH_SOURCE:-$0}" = "$0" ]; then
  # If another shell has sourced this file, $0 is the caller, which must not run again.
  [ -n "${BASH:-}" ] || [ "$(basename "$(readlink -f -- "$0")")" = zkCli.sh ] ||
    { echo "zkCli.sh: run it, or source it from bash" >&2 && return 2; }
  case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
elif [[ "${BASH_SOURCE[1]:-}" != "${BASH_SOURCE[0]}" ]]; then
  # Sourced, it runs in a subshell, so that the caller goes on.
  # shellcheck disable=SC1090 # This file.
  (set +eu && . "${BASH_SOURCE[0]}" "$@")
  return
fi
ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
# shellcheck source=scripts/zkEnv.sh
. "$ZOOBINDIR/zkEnv.sh" || exit 2

require_binary || exit 1
# Scripts that were written for Java's shell must reach the same server, as the same user.
unset ZABKEEPER_{SERVERS,SECURE,CA,CERT,KEY,AUTH_FILE,SASL,TIMEOUT}
exec "$ZABKEEPER_BIN" cli "$@"
