#!/bin/sh
# Becomes a program that sees only the libraries of another root directory, and the files of the tests.
#
#   unshare --mount tests/hosts/in-root.sh ROOT PROGRAM ARGUMENT...
set -eu
root=$1
shift
sources=$(cd "$(dirname "$0")/.." && pwd -P)
mkdir -p "$root/var/tmp"
for dir in /dev /proc /sys /tmp "${TMPDIR:-/tmp}" "$sources" "$PWD"; do
  mkdir -p "$root$dir"
  mount --rbind "$dir" "$root$dir"
done
touch "$root/etc/hosts"
mount --bind /etc/hosts "$root/etc/hosts"
# The tests of Kerberos name this machine's libraries, and a place for the replay cache. Servers lack both.
unset LD_LIBRARY_PATH KRB5RCACHEDIR
exec unshare --root="$root" --wd="$PWD" "$@"
