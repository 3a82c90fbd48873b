#!/usr/bin/env bash
# Makes empty data directories for a new server: Java's bin/zkServer-initialize.sh, word for word as
# seen from outside. See docs/reference/commands.md.
#
# Deliberate differences: the file that lets the empty server vote is also made in dataLogDir, where
# the server looks for it; a directory that cannot be made ends the script; --help has an example,
# and ends with code 0.

if [ "${BASH_SOURCE:-$0}" = "$0" ]; then
  # If another shell has sourced this file, $0 is the caller, which must not run again.
  [ -n "${BASH:-}" ] || [ "$(basename "$(readlink -f -- "$0")")" = zkServer-initialize.sh ] ||
    { echo "zkServer-initialize.sh: run it, or source it from bash" >&2 && return 2; }
  case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
elif [ "${BASH_SOURCE[1]:-}" != "${BASH_SOURCE[0]}" ]; then
  # Sourced, it runs in a subshell, so that the caller goes on.
  # shellcheck disable=SC1090 # This file.
  (set +eu && . "${BASH_SOURCE[0]}" "$@")
  return
fi
ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
# shellcheck source=scripts/zkEnv.sh
. "$ZOOBINDIR/zkEnv.sh" || exit 2

print_usage() {
  printf 'usage: %s <parameters>
  Optional parameters:
     -h                                                    Display this message
     --help                                                Display this message
     --configfile=%-40s ZooKeeper config file
     --myid=#                                              Set the myid to be used, if any (1-255)
     --force                                               Force creation of the data/txnlog dirs
' "$0" "$ZOOCFG"
}

usage() {
  print_usage
  exit 1
}

# Removes what a server left in a directory, and makes the directory again if it has gone. The parent
# stays: it may be a mount point, with permissions of its own.
make_empty() { # DIRECTORY
  rm -rf "$1/myid" "$1/version-2" "$1/initialize" 2>/dev/null
  # As the server would make it: ACLs do not protect the files.
  mkdir -p "$1" && (umask o= && mkdir -p "$1/version-2") || exit 1
}

initialize() {
  if [ ! -e "$ZOOCFG" ]; then
    echo "Unable to find config file at $ZOOCFG"
    exit 1
  fi
  ZOO_DATADIR="$(cfg_directory dataDir "$ZOOCFG")"
  ZOO_DATALOGDIR="$(cfg_directory dataLogDir "$ZOOCFG")"
  if [ -z "$ZOO_DATADIR" ]; then
    echo "Unable to determine dataDir from $ZOOCFG"
    exit 1
  fi
  check_directory_name dataDir "$ZOO_DATADIR" || exit 1
  check_directory_name dataLogDir "$ZOO_DATALOGDIR" || exit 1

  if [ -n "$force" ]; then
    echo "Force enabled, data/txnlog directories will be re-initialized"
  else
    if [ -d "$ZOO_DATADIR/version-2" ]; then
      echo "ZooKeeper data directory already exists at $ZOO_DATADIR (or use --force to force re-initialization)"
      exit 1
    fi
    if [ -n "$ZOO_DATALOGDIR" ] && [ -d "$ZOO_DATALOGDIR/version-2" ]; then
      echo "ZooKeeper txnlog directory already exists at $ZOO_DATALOGDIR (or use --force to force re-initialization)"
      exit 1
    fi
  fi

  make_empty "$ZOO_DATADIR"
  if [ -n "$ZOO_DATALOGDIR" ]; then
    make_empty "$ZOO_DATALOGDIR"
  fi

  if [ -n "$myid" ]; then
    echo "Using myid of $myid"
    echo "$myid" >"$ZOO_DATADIR/myid" || exit 1
  else
    echo "No myid provided, be sure to specify it in $ZOO_DATADIR/myid if using non-standalone"
  fi

  touch "$ZOO_DATADIR/initialize" || exit 1
  if [ -n "$ZOO_DATALOGDIR" ]; then
    touch "$ZOO_DATALOGDIR/initialize" || exit 1
  fi
}

myid=
force=
while [ -n "${1:-}" ]; do
  case "$1" in
    --configfile | --myid)
      if [ "$#" -lt 2 ]; then
        echo "$1 needs a value"
        usage
      fi
      if [ "$1" = --myid ]; then myid="$2"; else ZOOCFG="$2"; fi
      shift 2
      ;;
    --configfile=?*) ZOOCFG="${1#*=}"; shift ;;
    --myid=?*) myid="${1#*=}"; shift ;;
    --force) force=1; shift ;;
    -h | --help)
      print_usage
      printf '\nExample: %s --configfile=conf/zoo.cfg --myid=1\n' "$0"
      exit 0
      ;;
    *)
      echo "Unknown option: $1"
      usage
      ;;
  esac
done
initialize
