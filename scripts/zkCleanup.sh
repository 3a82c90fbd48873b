#!/usr/bin/env bash
# Removes logs and snapshots that newer snapshots make superfluous: Java's bin/zkCleanup.sh. See
# docs/reference/commands.md.

if [ "${BASH_SOURCE:-$0}" = "$0" ]; then
  # If another shell has sourced this file, $0 is the caller, which must not run again.
  [ -n "${BASH:-}" ] || [ "$(basename "$(readlink -f -- "$0")")" = zkCleanup.sh ] ||
    { echo "zkCleanup.sh: run it, or source it from bash" >&2 && return 2; }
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

# The help needs no configuration.
for argument in "$@"; do
  case "$argument" in
    --help | -h)
      require_binary || exit 1
      exec "$ZABKEEPER_BIN" purge-txn-log --help
      ;;
  esac
done

require_binary || exit 1
# Both directories are named, or one is and there is no configuration to add the other.
if [ "${3:-}" = -n ] || { [ "${2:-}" = -n ] && [ ! -e "$ZOOCFG" ]; }; then
  exec "$ZABKEEPER_BIN" purge-txn-log "$@"
fi

if [ ! -f "$ZOOCFG" ] || [ ! -r "$ZOOCFG" ]; then
  echo "$ZOOCFG: no such file, or it cannot be read" >&2
  exit 1
fi
ZOO_DATADIR="$(cfg_directory dataDir "$ZOOCFG")"
ZOO_DATALOGDIR="$(cfg_directory dataLogDir "$ZOOCFG")"
if [ -z "$ZOO_DATADIR" ]; then
  echo "Unable to determine dataDir from $ZOOCFG" >&2
  exit 1
fi

if [ "${2:-}" = -n ]; then
  # The snapshots of one server must not decide about the logs of another.
  if [ ! "$1" -ef "$ZOO_DATADIR" ] && [ ! "$1" -ef "$ZOO_DATALOGDIR" ]; then
    exec "$ZABKEEPER_BIN" purge-txn-log "$@"
  fi
  shift
fi
exec "$ZABKEEPER_BIN" purge-txn-log "${ZOO_DATALOGDIR:-$ZOO_DATADIR}" "$ZOO_DATADIR" "$@"
