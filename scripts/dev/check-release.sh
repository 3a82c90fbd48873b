#!/usr/bin/env bash
# Checks this checkout for a release. It needs root on Debian 12, and installs the tools that are missing.
# All steps run even if one fails, and the end has the result and the time of each.
#
#   scripts/dev/check-release.sh [STEP...]
#
# ci        .ci/run
# packages  builds the archive and the Debian packages, and runs a cluster and a story with the archive
# debian    installs packages with the new binary in a fresh Debian
# images    runs the images with that binary, and lints the chart
# java      the scenarios and the stories beside Java; the archive's binary replaces Java 3.4, 3.9 and 3.10
# files     the whole table of changed files, against Java's record
# seeds     500 seeds of the simulator that no other version has had
#
# Example: scripts/dev/check-release.sh packages debian
#
# The logs and the packages are in target/check-release. The steps debian, images and java take the
# packages from there. Exit codes: 0 all has passed; 1 a step has failed; 2 nothing was checked.
#
# Environment: ZOOKEEPER_HOME as for scripts/test.sh. Variables that name a binary, change the build or
# shorten the tests are ignored.
# shellcheck disable=SC2317 # run_step calls the steps by their names.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.."
# shellcheck source=scripts/lib/setup.sh
. scripts/lib/setup.sh
# shellcheck source=scripts/lib/setup-releases.sh
. scripts/lib/setup-releases.sh
# shellcheck source=scripts/lib/setup-containers.sh
. scripts/lib/setup-containers.sh
# shellcheck source=scripts/lib/setup-tests.sh
. scripts/lib/setup-tests.sh

steps=(ci packages debian images java files seeds)
out="$PWD/target/check-release"
archive_binary="$out/archive/bin/zabkeeper"
debian_binary="$out/debian/usr/bin/zabkeeper"

step_ci() { .ci/run; }

step_packages() {
  rm -rf "$out"/{package,archive,debian}
  scripts/package.sh --output "$out/package"
  mkdir "$out/archive"
  tar -xzf "$out"/package/zabkeeper-*.tar.gz -C "$out/archive" --strip-components=1
  dpkg-deb --extract "$out"/package/zookeeper_*.deb "$out/debian"
  check_version "$archive_binary"
  check_outside_the_checkout "$archive_binary"
}

step_debian() {
  check_version "$debian_binary"
  ensure_lintian
  ensure_debian_trees "$PWD/target"
  ZABKEEPER_TEST_BINARY="$debian_binary" run_ignored package ''
}

step_images() {
  check_version "$debian_binary"
  ZABKEEPER="$debian_binary" scripts/test-kubernetes.sh lint images
}

step_java() {
  local status=0
  run_ignored compare zabkeeper_is_like_java_in_every_scenario the_shipped_stories_have_the_messages_of_java ||
    status=1
  check_version "$archive_binary"
  ZABKEEPER_TEST_BINARY="$archive_binary" scripts/test-java-releases.sh 3.4.14 3.9.7 3.10.0
  return "$status"
}

step_files() { run_ignored compare the_whole_table_has_no_unexplained_case; }

# A second run of the same version meets the seed that has failed. For so few seeds, the tests' build is
# done before an optimised one has compiled.
step_seeds() {
  local first
  first="$(awk -F '[".]' '/^version = / { printf "%d%02d%02d0000", $2 + 1, $3, $4; exit }' Cargo.toml)"
  scripts/simulate.sh --seeds 500 --from "$first" --debug
}

# Runs the ignored tests that have one of these texts in their names. Each text must find a test, and
# none may be skipped.
run_ignored() { # PROGRAM TEXT...
  local text
  scripts/test.sh -- --test "$1" -- --ignored "${@:2}" || return 1
  for text in "${@:2}"; do
    grep -aq "^test .*$text.* \.\.\. ok$" target/test.log || fail "$1 has no ignored test $text" || return 1
  done
  [ ! -s target/skipped.tsv ] || fail "tests were skipped: $(cut -f 3 target/skipped.tsv | sort -u)"
}

check_version() { # BINARY
  [[ $("$1" version) == *"-g$commit,"* ]] || fail "$1 is no clean build of $commit: run the step packages"
}

# The tests run in the checkout, and users do not.
check_outside_the_checkout() ( # BINARY
  home="$(mktemp -d)"
  trap '[ ! -e "$home/cluster" ] || "$1" cluster clean --dir "$home/cluster"; rm -rf "$home"' EXIT
  cd "$home"
  "$1" cluster start --dir cluster
  "$1" cluster cli --dir cluster create /hello world
  "$1" compare story --recorded zxid-decides
)

fail() {
  echo "failed: $*"
  return 1
}

die() {
  echo "check-release.sh: $*" >&2
  exit 2
}

clear_environment() {
  local name
  for name in $(compgen -e); do
    case $name in
      ZABKEEPER_NO_INSTALL) ;;
      ZABKEEPER* | ZK_JAVA | *JVMFLAGS | *RUSTFLAGS | CARGO_PROFILE_* | CARGO_TARGET_DIR | CARGO_BUILD_TARGET*)
        unset "$name"
        ;;
    esac
  done
  # As in .ci/run, so that the later steps use what that has compiled.
  export CI=true CARGO_TERM_COLOR=never CARGO_INCREMENTAL=0
}

minutes_since() { printf '%d:%02d' $(((SECONDS - $1) / 60)) $(((SECONDS - $1) % 60)); }

# Adds a line to results, and after a failure the lines of the log that tell why.
run_step() { # STEP
  local log="$out/$1.log" start=$SECONDS verdict=PASSED code
  echo "== $1: see $log"
  # Not in a condition, which would turn off the subshell's `set -e`.
  set +e
  (
    set -e
    "step_$1" 8>&-
  ) 8> >(report_progress "in the step $1") </dev/null >"$log" 2>&1
  code=$?
  set -e
  ((code == 0)) || verdict=FAILED status=1
  results+=("$(printf '%s  %-8s %6s' "$verdict" "$1" "$(minutes_since "$start")")")
  echo "${results[-1]}"
  ((code == 0)) || results+=("$({ grep -aE '^(failed:|FAILED) ' "$log" || tail -n 3 "$log"; } | sed 's/^/    /')")
}

for step in "$@"; do
  if [[ $step =~ ^(-h|--help)$ ]]; then
    sed -n -E '2,/^# shellcheck/{/^# shellcheck/d; s/^# ?//p}' scripts/dev/check-release.sh
    exit 0
  fi
  [[ " ${steps[*]} " == *" $step "* ]] || die "unknown step: $step (see --help)"
done
[ "$#" -gt 0 ] || set -- "${steps[@]}"
commit="$(git rev-parse --short=12 HEAD)" || die "a release is checked in a clone with its history"
[ -z "$(git status --porcelain)" ] || die "a release is a commit: commit or remove what git status lists"

clear_environment
mkdir -p "$out"
results=() status=0
for step in "$@"; do run_step "$step"; done
printf '\nThe commit %s, after %s minutes:\n' "$commit" "$(minutes_since 0)"
printf '%s\n' "${results[@]}"
exit "$status"
