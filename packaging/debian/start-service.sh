#!/bin/sh
# The command of zookeeper.service.

# What "systemctl edit" has set. Debian's first file would empty it.
unit_options="$JAVA_OPTS"
JAVA_OPTS=

# shellcheck source=scripts/zkServiceEnv.sh
. /usr/share/zookeeper/bin/zkServiceEnv.sh

set -f # "4lw.commands.whitelist=*" is no pattern for files.
# The log is opened as the server's user. systemd would do it as root, and follow a link that the server has
# put there.
# shellcheck disable=SC2086 # Word splitting is intended.
exec /usr/bin/zabkeeper server "$ZOOCFG" "-Dzookeeper.log.dir=$ZOO_LOG_DIR" \
  "-Dzookeeper.root.logger=$ZOO_LOG4J_PROP" $unit_options $JAVA_OPTS >>"$ZOO_LOG_DIR/zookeeper.log"
