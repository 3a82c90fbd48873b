#!/usr/bin/env bash
# Counts the nodes and the bytes below each node of a snapshot: Java's
# bin/zkSnapshotRecursiveSummaryToolkit.sh. See docs/reference/commands.md.

if [ "${BASH_SOURCE:-$0}" = "$0" ]; then
  # If another shell has sourced this file, $0 is the caller, which must not run again.
  [ -n "${BASH:-}" ] || [ "$(basename "$(readlink -f -- "$0")")" = zkSnapshotRecursiveSummaryToolkit.sh ] ||
    { echo "zkSnapshotRecursiveSummaryToolkit.sh: run it, or source it from bash" >&2 && return 2; }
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
exec "$ZABKEEPER_BIN" snapshot-recursive-summary "$@"
