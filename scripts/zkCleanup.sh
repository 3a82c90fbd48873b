#!/usr/bin/env bash
# Removes logs and snapshots that newer snapshots make superfluous: Java's bin/zkCleanup.sh. See
# docs/reference/commands.md.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
# shellcheck source=scripts/zkEnv.sh
. "$ZOOBINDIR/zkEnv.sh"

# The help needs no configuration.
for argument in "$@"; do
  case "$argument" in
    --help | -h)
      require_binary || exit 1
      exec "$ZABKEEPER_BIN" purge-txn-log --help
      ;;
  esac
done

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

require_binary || exit 1
exec "$ZABKEEPER_BIN" purge-txn-log "${ZOO_DATALOGDIR:-$ZOO_DATADIR}" "$ZOO_DATADIR" "$@"
