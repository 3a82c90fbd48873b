#!/usr/bin/env bash
# Sourced after setup.sh and setup-releases.sh: the programs of scripts/test-applications.sh. Their jars
# are kept in TARGET_DIR/applications.
#
# Example: . scripts/lib/setup-applications.sh; ensure_application "$PWD/target" kafka

if ! (return 0 2>/dev/null); then # Run, not sourced.
  sed -n -E '/^$/q; /^#!|^# shellcheck/d; s/^# ?//p' "$0"
  exit 0
fi

setup_top="$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.." && pwd -P)"

# shellcheck disable=SC2034 # For the caller.
applications=(kafka bookkeeper helix hbase)
# In tests/applications.
declare -A application_classes=([kafka]=Kafka [bookkeeper]=Bookies [helix]=Helix [hbase]=HBase)
# The program's own artifact is the first. Kafka leaves the choice of a logger to its archive. Hadoop
# runs on Java 25 from 3.4.3 on.
declare -A application_artifacts=(
  [kafka]='org.apache.kafka:kafka_2.13:3.9.2 org.slf4j:slf4j-reload4j:1.7.36'
  [bookkeeper]='org.apache.bookkeeper:bookkeeper-server:4.17.2'
  [helix]='org.apache.helix:helix-core:1.4.3'
  [hbase]="org.apache.hbase:hbase-server:2.6.4-hadoop3 $(echo org.apache.hadoop:hadoop-{common,auth}:3.4.3)"
)

application_jars() { # TARGET_DIR NAME
  local own="${application_artifacts[$2]%% *}"
  echo "$1/applications/$2-${own##*:}"
}

ensure_application() { # TARGET_DIR NAME
  # shellcheck disable=SC2086 # A list.
  ensure_directory "$(application_jars "$1" "$2")" "$2" maven_jars new ${application_artifacts[$2]}
}

# Compiles the story and one program's part of it. A warning is an error, unless it is about the jars.
compile_application() { # TARGET_DIR NAME OUTPUT
  local sources="$setup_top/tests/applications"
  javac -J-XX:TieredStopAtLevel=1 -Xlint:all,-path,-classfile -Werror -proc:none -d "$3" \
    -cp "$(application_jars "$1" "$2")/*" -sourcepath "$sources" \
    "$sources/Story.java" "$sources/${application_classes[$2]}.java"
}
