#!/usr/bin/env bash
# The tests with one command, on a fresh Debian-like machine too: installs what is missing (see
# scripts/lib/setup*.sh), then runs all that guard a change, those beside Java's server and with other
# people's clients included.
#
#   scripts/test.sh [--quick | --all] [--no-install] [--setup-only] [-- CARGO_TEST_ARGUMENT...]
#
# --quick       the unit tests, one server, storage, the tools, the simulator and the house rules, all
#               without Java; installs only the compiler. With arguments for cargo, these choose
# --all         also Java's server against its own recorded answers, older releases, the packages in a
#               fresh Debian, the images, the chart's lint, Kafka, the long stories, and more seeds and random inputs
# --no-install  fail instead of installing what is missing
# --setup-only  install, say what was found, run nothing
#
# Example: scripts/test.sh -- --test ensemble members::
#
# The end of the output has the time of each program, the slowest tests, the skipped and the failed
# tests with their reasons, and the totals.
#
# Environment: ZOOKEEPER_HOME names an unpacked Apache ZooKeeper 3.9.4 (a directory with lib/*.jar);
# without it one beside the source tree is used, or one from Maven Central, or else one is put together
# from PyPI and Debian's packages. The last resort is Apache's release: ZOOKEEPER_RELEASES names a mirror
# of https://archive.apache.org/dist/zookeeper.
# CARGO_TARGET_DIR as for cargo.
# ZABKEEPER_COMMITS names the earlier releases to build and test beside this one:
# 4124d8ca by default, and with --all also 709183c, 547e723 and 4b6048d4. Each takes a minute or two,
# once. The run fails if one cannot be built. A copy without the git history leaves them out, except in CI.
# ZABKEEPER_FUZZ_ITERATIONS makes the fuzz run longer.
set -euo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
# shellcheck source=scripts/lib/setup.sh
. scripts/lib/setup.sh
# shellcheck source=scripts/lib/setup-releases.sh
. scripts/lib/setup-releases.sh
# shellcheck source=scripts/lib/setup-applications.sh
. scripts/lib/setup-applications.sh
# shellcheck source=scripts/lib/setup-containers.sh
. scripts/lib/setup-containers.sh

usage() { sed -n -E '2,/^set /{/^#/s/^# ?//p}' scripts/test.sh; }

quick='' all='' setup_only=''
while [ "$#" -gt 0 ]; do
  case "$1" in
    --quick) quick=1 all='' ;;
    --all) all=1 quick='' ;;
    --no-install) export ZABKEEPER_NO_INSTALL=1 ;;
    --setup-only) setup_only=1 ;;
    --)
      shift
      break
      ;;
    --help | -h)
      usage
      exit 0
      ;;
    *)
      usage >&2
      exit 2
      ;;
  esac
  shift
done

left_out=()
leave_out() { # WHAT
  note "going on without $1"
  left_out+=("$1")
}

if [ -n "$quick" ] && [ "$#" -eq 0 ]; then
  set -- --lib --test standalone --test storage --test tools --test sim --test model --test tidy
  export ZABKEEPER_SIM_SEEDS="${ZABKEEPER_SIM_SEEDS:-40}"
  unset ZOOKEEPER_HOME
  leave_out "the tests of ensembles, scripts, packages, foreign clients, abuse and fuzzing"
fi

target="${CARGO_TARGET_DIR:-$PWD/target}"
mkdir -p "$target"
# Links lead into it, and servers get its files, wherever they run.
target="$(cd "$target" && pwd)"

ensure_compiler
ensure_rust
type -P python3 >/dev/null || apt_install python3 # The stand-in server of tests/scripts.
if [ -z "$quick" ]; then
  ensure_java
  ensure_kazoo "$target"
  ensure_zookeeper "$target"
  commits=4124d8ca
  if [ -n "$all" ]; then
    commits="709183c 547e723 4b6048d4 $commits"
    if ensure_metrics_provider "$target"; then
      export ZABKEEPER_REQUIRE_PROMETHEUS=1
    else
      leave_out "a running PrometheusMetricsProvider of Java's (its pages are compared as recorded)"
    fi
    if ensure_jmx_exporter "$target" 0.20.0 && ensure_jmx_exporter "$target" 1.0.1; then
      export ZABKEEPER_REQUIRE_JMX_EXPORTER=1
    else
      leave_out "a running jmx_exporter (its pages are compared as recorded)"
    fi
    ensure_lintian
    export ZABKEEPER_REQUIRE_LINTIAN=1
    if ensure_debian_tree "$target"; then
      export ZABKEEPER_REQUIRE_DEBIAN=1
    else
      leave_out "tests of the packages in a fresh Debian"
    fi
    # The oldest and the newest; scripts/test-java-releases.sh fetches those between them.
    for version in 3.4.14 3.9.7; do
      ensure_java_release "$target" "$version" || leave_out "tests beside ZooKeeper $version"
    done
    if ensure_application "$target" kafka; then
      export ZABKEEPER_REQUIRE_KAFKA=1
    else
      leave_out "the story of Kafka"
    fi
    if ensure_helm "$target"; then export ZABKEEPER_REQUIRE_HELM=1; else leave_out "the chart's lint"; fi
    if ensure_podman "$target"; then export ZABKEEPER_REQUIRE_PODMAN=1; else leave_out "tests of the images"; fi
  fi
  ensure_java_archive "$target"
  type -P jq >/dev/null || apt_install jq
  type -P git >/dev/null || apt_install git
  ensure_c_client
  ensure_kdc "$target"
  ensure_browser
  ensure_prometheus "$target"
  if ensure_fault_tools; then
    export ZABKEEPER_REQUIRE_NAMESPACES=1
  else
    leave_out "tests with system calls that fail, disks that are full, or networks that are cut"
  fi
  for commit in ${ZABKEEPER_COMMITS-$commits}; do
    if [ -n "${CI:-}" ] || git cat-file -e "$commit^{commit}" 2>/dev/null; then
      ensure_zabkeeper_release "$target" "$commit"
    else
      leave_out "tests beside zabkeeper $commit, which this copy's history lacks"
    fi
  done
  export ZABKEEPER_REQUIRE_JAVA=1 ZABKEEPER_REQUIRE_INTEROP=1 ZABKEEPER_REQUIRE_BROWSER=1
  export ZABKEEPER_REQUIRE_ALERTS=1
  note "Java reference: $(zookeeper_version) in $ZOOKEEPER_HOME"
fi
if [ ! -e "${ZOOKEEPER_HOME:-}/lib/zookeeper-$zookeeper_release.jar" ]; then
  leave_out "a running ZooKeeper $zookeeper_release (its answers are compared as recorded)"
fi
note "$(rustc --version)"
if [ -n "$setup_only" ]; then
  exit 0
fi

if [ -n "$all" ]; then
  [[ " $* " == *" -- "* ]] || set -- "$@" --
  # Three ignored tests are no part of any run. The reason of each has its command.
  set -- "$@" --include-ignored --skip=corpus_is_written_when_asked_for \
    --skip=the_transcript_of_the_environment --skip=a_connection_with_tls_1_2_lasts
else
  # Java's answers are recorded, so only blessing needs its server.
  [ -n "${ZABKEEPER_BLESS:-}" ] || export ZABKEEPER_TEST_TARGETS="${ZABKEEPER_TEST_TARGETS:-zabkeeper}"
  export ZABKEEPER_SIM_SEEDS="${ZABKEEPER_SIM_SEEDS:-80}"
  export ZABKEEPER_FUZZ_ITERATIONS="${ZABKEEPER_FUZZ_ITERATIONS:-2500}"
  export ZABKEEPER_RANDOM_SEQUENCES="${ZABKEEPER_RANDOM_SEQUENCES:-1..11}"
  export ZABKEEPER_CHAOS_SECONDS="${ZABKEEPER_CHAOS_SECONDS:-10}"
fi

# A sync of a busy disk can take longer than a server's timeouts. So temporary files go to a tmpfs, if
# it has 4 GiB free and may hold programs. tests/storage uses the disk all the same.
if [ -z "${TMPDIR:-}" ] && [ -w /dev/shm ] && ! grep -q ' /dev/shm .*noexec' /proc/mounts &&
  [ "$(df --output=avail -k /dev/shm | tail -n 1)" -gt $((4 << 20)) ]; then
  export TMPDIR=/dev/shm
fi

# Copies its input, and writes each line to FILE after the time at which it came.
note_times() { # FILE
  local line
  while IFS= read -r line; do
    printf '%s\n' "$line"
    printf '%s %s\n' "${EPOCHREALTIME/,/.}" "$line" >&3
  done 3>"$1"
}

# One binary after the other. Most tests wait for servers, so there are more threads than cores.
# --no-fail-fast: one run tells all that is broken.
export RUST_TEST_THREADS="${RUST_TEST_THREADS:-$(($(nproc) + 2))}"
log="$target/test.log" times="$target/test-times.log"
export ZABKEEPER_SKIP_LOG="$target/skipped.tsv" # See tests/support/skip.rs.
: >"$ZABKEEPER_SKIP_LOG"
status=0
cargo test --locked --workspace --exclude zabkeeper-fuzz --no-fail-fast "$@" 2>&1 | tee "$log" |
  note_times "$times" || status=$?

for what in ${left_out[@]+"${left_out[@]}"}; do
  note "left out: $what"
done
LC_ALL=C awk -v threads="$RUST_TEST_THREADS" -f scripts/lib/test-times.awk "$times"
awk -f scripts/lib/test-summary.awk "$log" "$ZABKEEPER_SKIP_LOG"
exit "$status"
