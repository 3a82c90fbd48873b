#!/usr/bin/env bash
# Checks a commit for a release, in a fresh clone and with no prebuilt binary. Ends with what has passed,
# what has failed, and what could not run. It takes hours, and needs root on Debian 12 to run all steps.
#
#   scripts/dev/check-release.sh [--commit COMMIT] [--dir DIR] [--keep-dependencies] [--seeds N] [--list]
#                            [--first-seed N] [--clone NAME] [--all | STEP...]
#
# Without a STEP it resumes: it runs the usual steps that have not passed. The result of another commit
# counts if the files that the step reads are the same.
#
# STEP                 run this step, even if it has passed
# --all                also the steps applications, kubernetes and arm64
# --list               print the steps with their results so far, and run none
# --commit COMMIT      HEAD by default; uncommitted changes are never checked
# --dir DIR            for the clone, and each commit's logs and packages; target/check-release by default
# --clone NAME         use another clone in DIR, so that steps can run side by side; they share their results
# --keep-dependencies  keep the clone's tools and compiled crates from the commit that was checked before
# --seeds N            the number of new seeds for the simulator; 5000 by default
# --first-seed N       the first of them; by default it follows from the version
#
# Example: scripts/dev/check-release.sh --commit HEAD~1 packages faults
#
# Exit codes, for the chosen steps: 0 all have passed; 1 one has failed; 2 wrong usage, or no clone;
# 3 none has failed, but a step or a part of one could not run.
#
# Environment: ZOOKEEPER_HOME as for scripts/test.sh. Variables that name a binary, change the build or
# shorten the tests are ignored.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail
script="$(readlink -f "${BASH_SOURCE[0]}")"
top="${script%/*/*/*}"
# shellcheck source=scripts/lib/progress.sh
. "$top/scripts/lib/progress.sh"

usual=(checks packages tests ensembles comparisons stories java-releases images hosts faults java-failover
  seeds mutants long-tls install)
steps=("${usual[@]}" applications kubernetes arm64)
declare -A purposes=(
  [checks]="formatting, lints, documentation and cargo deny"
  [packages]="the release build, the archive and the Debian packages"
  [tests]="scripts/test.sh --all, without what the next five steps run"
  [ensembles]="all tests of ensembles, also beside Java and the earlier releases"
  [comparisons]="all tests of zabkeeper compare"
  [stories]="the stories and the table of files, on Java, on the last release and on this commit"
  [java-releases]="migrations from Java 3.4 to 3.10"
  [images]="the images and the service, with the Debian package's binary"
  [hosts]="the archive's binary with glibc 2.17, in Debian 11, and on Debian 12's kernel"
  [faults]="compare faults, with the archive's binary"
  [java-failover]="compare faults again, with failover=java"
  [seeds]="new seeds of the simulator, and the deeper search of elections"
  [mutants]="the deliberate bugs of the simulator and of the comparison"
  [long-tls]="2^24 records over one TLS 1.2 connection"
  [install]="cargo install --git"
  [applications]="Kafka, HBase, BookKeeper and Helix"
  [kubernetes]="the Helm chart on a cluster"
  [arm64]="the packages for arm64, under qemu"
)
stories=(file_table::the_ story::the_records_ story::the_shipped_ story::the_last_release_)
# Every step reads all files but these.
special_files='docs/|tests/|packaging/|\.ci/|\.github/|[^/]*\.md$|scripts/(lib/)?((bench|test)[-.]|README)'
# Those of them that a step reads. The packages contain the manual, and tests run its examples.
shared_by_tests='tests/(support|golden|java|interop/setup)'
test_script='scripts/(test\.sh|lib/test-)'
pages_of_java='docs/(reference/java-releases|start/migrate)\.md'
declare -A reads=(
  [checks]='tests/|packaging/|\.ci/|scripts/'
  [packages]='.'
  [tests]='.'
  [ensembles]="$shared_by_tests|tests/(ensemble|porcupine)/|packaging/|$test_script|$pages_of_java|docs/RUNBOOK"
  [comparisons]="$shared_by_tests|tests/compare/|$test_script|docs/reference/(differences|compare)"
  [stories]="$shared_by_tests|tests/compare/|$test_script"
  [java-releases]="$shared_by_tests|tests/ensemble/|scripts/test-java-|$pages_of_java"
  [images]='packaging/|tests/containers/|scripts/test-kubernetes'
  [hosts]="$shared_by_tests|tests/(hosts|ensemble|kerberos|interop)/|packaging/|scripts/dev/test-hosts|docs/reference/differences"
  [faults]='packaging/commit'
  [java-failover]='packaging/commit'
  [seeds]='tests/(sim|search)/'
  [mutants]='tests/(sim|compare/mutants)/'
  [long-tls]="$shared_by_tests|tests/standalone/"
  [install]='packaging/commit'
  [applications]='packaging/commit|tests/applications/|scripts/test-applications'
  [kubernetes]='packaging/|tests/containers/|scripts/test-kubernetes'
  [arm64]='packaging/|tests/(containers/(arm64|sandbox)|golden/)|scripts/test-arm64'
)
usual_seed_count=5000
# The exit code of a step that could not run, as in Automake.
could_not_run=77
# From tests/support/skip.rs.
platform_skip='skipped: not on this platform: '

die() {
  echo "check-release.sh: $*" >&2
  exit 2
}

# Runs in the clone, in a subshell with `set -e`.
run_step() { # STEP
  local programs
  # shellcheck source=scripts/lib/setup.sh
  . scripts/lib/setup.sh
  # shellcheck source=scripts/lib/setup-releases.sh
  . scripts/lib/setup-releases.sh
  case $1 in
    checks) scripts/dev/check.sh ;;
    packages) build_packages ;;
    tests)
      mapfile -t programs < <(sed -n -E '/^\[\[test\]\]/{n;/"(ensemble|compare)"/d;s/^name = "(.*)"$/\1/p}' Cargo.toml)
      scripts/test.sh --all -- --lib "${programs[@]/#/--test=}" -- --skip=the_images_and_the_service_run_in_containers
      ;;
    ensembles) scripts/test.sh --all -- --test ensemble -- --skip=java_releases::java_3_ ;;
    comparisons) scripts/test.sh --all -- --test compare -- "${stories[@]/#/--skip=}" ;;
    stories) scripts/test.sh -- --test compare -- --include-ignored --show-output "${stories[@]}" ;;
    java-releases) scripts/test-java-releases.sh ;;
    images)
      use_debian_binary
      with_packaged_binary scripts/test-kubernetes.sh images systemd
      ;;
    hosts) with_packaged_binary scripts/dev/test-hosts.sh ;;
    faults) compare_faults faults ;;
    java-failover) compare_faults java-failover --set failover=java ;;
    seeds)
      { ensure_compiler && ensure_rust; } || cannot_run "no C compiler or Rust"
      ((seed_count >= usual_seed_count)) || echo "left out: all seeds but $seed_count"
      scripts/simulate.sh --seeds "$seed_count" --from "$first_seed"
      cargo test --locked --profile sim --test search -- --ignored
      ;;
    mutants)
      scripts/dev/simulate-mutants.sh
      scripts/dev/compare-mutants.sh
      ;;
    long-tls)
      { ensure_compiler && ensure_rust; } || cannot_run "no C compiler or Rust"
      cargo test --locked --release --test standalone tls_1_2_lasts -- --ignored
      ;;
    install) install_from_git ;;
    applications) with_packaged_binary scripts/test-applications.sh ;;
    kubernetes)
      use_debian_binary
      with_packaged_binary scripts/test-kubernetes.sh chart secured member_tls upgrades rendered \
        rollouts migration memory
      ;;
    arm64) with_packaged_binary scripts/test-arm64.sh ;;
  esac
}

cannot_run() { # REASON
  echo "could not run: $1"
  exit "$could_not_run"
}

check_version() { # BINARY
  local version
  version="$("$1" version)"
  if [[ $version != *"-g${commit:0:12},"* ]]; then
    echo "failed: $1 is no clean build of this commit: $version"
    return 1
  fi
}

# The tests run in the checkout, and users do not.
check_outside_the_checkout() ( # BINARY
  local home
  home="$(mktemp -d)"
  trap '[ ! -e "$home/cluster" ] || "$1" cluster clean --dir "$home/cluster"; rm -rf "$home"' EXIT
  cd "$home"
  "$1" cluster start --dir cluster
  "$1" cluster cli --dir cluster create /hello world
  "$1" compare story --recorded zxid-decides
)

build_packages() {
  rm -rf "$results/package" "$results/unpacked"
  scripts/package.sh --output "$results/package"
  compgen -G "$results/package/*.deb" >/dev/null || echo "left out: the Debian packages"
  mkdir "$results/unpacked"
  tar -xzf "$results"/package/zabkeeper-*.tar.gz -C "$results/unpacked" --strip-components=1
  check_version "$binary"
  check_outside_the_checkout "$binary"
}

need_packages() { has_passed packages || cannot_run "the step packages has not passed"; }

# The images and the service use the system's libraries, unlike the archive.
use_debian_binary() {
  need_packages
  type -P dpkg-deb >/dev/null || cannot_run "no dpkg-deb"
  mkdir -p "$results/unpacked/debian"
  dpkg-deb --extract "$results"/package/zookeeper_*.deb "$results/unpacked/debian/$step"
  binary="$results/unpacked/debian/$step/usr/bin/zabkeeper"
  check_version "$binary"
}

with_packaged_binary() { # SCRIPT ARGUMENT...
  local status=0 last
  need_packages
  ZABKEEPER="$binary" "$@" || status=$?
  # An image that does not build gives 2 as well, so only the message tells that a tool is missing.
  last="$(tail -n 1 "$log")"
  if ((status == 2)) && [[ $last =~ ^test-[a-z]+\.sh:\ (no|cannot\ get)\  ]]; then cannot_run "$last"; fi
  return "$status"
}

compare_faults() { # NAME OPTION...
  local status=0 json="$results/$1.json"
  need_packages
  { ensure_java && ensure_zookeeper "$PWD/target"; } || cannot_run "no Java ZooKeeper"
  { type -P jq && type -P ip; } >/dev/null || apt_install jq iproute2 || cannot_run "no jq or ip"
  rm -rf "$json" "${results:?}/$1"
  "$binary" compare faults --json "$json" --html "$results/$1.html" --logs "$results/$1" "${@:2}" || status=$?
  [ -s "$json" ] || return 1
  # Where the control has run, the machine is not why another ensemble has not.
  jq -r '.cases[] | .case as $case
    | if .left.error and all(.right, .mixed; .verdict != "worse") then "could not run: \($case): \(.left.error)"
      else ("right", "mixed") as $side | .[$side] | "\($case), \($side): \(.error // .verdict)" as $text
        | if .error or .verdict == "worse" then "failed: \($text)" else empty end
      end' "$json"
  if ! grep -q '^failed: ' "$log" && grep -q '^could not run: ' "$log"; then return "$could_not_run"; fi
  return "$status"
}

# Keeps the compiled dependencies for the next run. Our own crates are built from cargo's checkout.
install_from_git() {
  { ensure_compiler && ensure_rust; } || cannot_run "no C compiler or Rust"
  rm -rf "$results/installed"
  # Cargo takes its checkouts for unchanged, and would install an earlier build without compiling.
  cargo clean --locked --release --workspace
  cargo install --locked --git "file://$PWD" --rev "$commit" --target-dir "$PWD/target" \
    --root "$results/installed"
  check_version "$results/installed/bin/zabkeeper"
  check_outside_the_checkout "$results/installed/bin/zabkeeper"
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
  # As in .ci/run. None of these changes a release build.
  export CI=true CARGO_TERM_COLOR=never CARGO_INCREMENTAL=0
  [ -z "${ZOOKEEPER_HOME:-}" ] || ZOOKEEPER_HOME="$(realpath -m "$ZOOKEEPER_HOME")"
}

# The clone has the same path for all commits, because the tools in its target directory cannot move.
make_clone() {
  if [ -e "$clone/.git/index" ] && [ "$(git -C "$clone" rev-parse HEAD)" = "$commit" ]; then
    [ -z "$(git -C "$clone" status --porcelain --untracked-files=no)" ] ||
      die "$clone has changes: undo them, or remove it"
    return 0
  fi
  if [ -n "$keep" ] && [ -d "$clone/.git" ]; then
    touch "$results/kept-dependencies"
    git -C "$clone" fetch --quiet origin "$commit" || die "cannot fetch from $top"
  else
    rm -rf "$clone"
    git clone --quiet --no-checkout "$top" "$clone" || die "cannot clone $top"
  fi
  # Unchanged files keep their times, so cargo does not compile them again.
  git -C "$clone" checkout --quiet --force -B check-release "$commit"
  git -C "$clone" clean --quiet -dffx --exclude=/target
  rm -f "$clone"/target/{debug,release,dist}/zabkeeper
}

# What decides a step's result. The packages also name their commit.
inputs() { # STEP
  [ "$1" != packages ] || echo "$commit"
  git -C "$top" -c core.quotePath=false ls-tree -r "$commit" |
    special="^($special_files)" is_read="^(${reads[$1]})" \
      awk -F '\t' '$2 !~ ENVIRON["special"] || $2 ~ ENVIRON["is_read"]'
}

# A step's result is a file with its verdict in the first line, and the reasons after it. This link
# leads to the newest one with the same inputs.
result_link() { echo "$dir/results/$1-$(inputs "$1" | git -C "$top" hash-object --stdin)"; }
verdict() { head -n 1 "$(result_link "$1")" 2>/dev/null || echo "NOT RUN"; }
has_passed() { [[ $(verdict "$1") == PASSED* ]]; }

record() { # EXIT_CODE
  local gaps
  gaps="$(grep -a -E '^(zabkeeper setup: )?left out: |^skipped: |^== .*, left out$' "$log" |
    grep -av "^$platform_skip")" || true
  case $1 in
    0) echo "PASSED${gaps:+ IN PART}" ;;
    "$could_not_run") echo "COULD NOT RUN" ;;
    *) echo FAILED ;;
  esac
  if (($1 != 0)); then grep -a -E '^(failed:|FAILED|could not run:) ' "$log" || tail -n 3 "$log"; fi
  [ -z "$gaps" ] || sed -E 's/^(zabkeeper setup:|==) //' <<<"$gaps"
  grep -a "^$platform_skip" "$log" || true
}

# Waits while another clone runs this step, or makes the packages that it tests.
lock_step() { # STEP
  exec 7>"$(result_link "$1").lock" 6>"$(result_link packages).lock"
  wait_for_lock "$1" 7
  case $1 in
    images | hosts | faults | java-failover | applications | kubernetes | arm64) wait_for_lock packages --shared 6 ;;
  esac
}

wait_for_lock() { # STEP FLOCK_ARGUMENT...
  ! flock --nonblock "${@:2}" || return 0
  echo "== waiting for another clone, which holds the step $1"
  flock "${@:2}"
}

run_and_record() { # STEP
  local log="$results/$1.log" result="$results/$1.result" start=$SECONDS status
  echo "== $1: see $log"
  rm -f "$result"
  ln -sfn "../${results##*/}/$1.result" "$(result_link "$1")"
  # Not in a condition, which would turn off the subshell's `set -e`.
  set +e
  (
    set -e
    cd "$clone"
    run_step "$1" 8>&-
  ) 6>&- 7>&- 9>&- 8> >(exec 6>&- 7>&- && report_progress "in the step $1") </dev/null >"$log" 2>&1
  status=$?
  set -e
  record "$status" >"$result.new"
  mv "$result.new" "$result"
  echo "$(verdict "$1") after $((SECONDS - start)) s"
}

summary() {
  local step result
  printf '\nThe commit %s, with its logs in %s\n' "${commit:0:12}" "$results"
  [ ! -e "$results/kept-dependencies" ] || echo "Tools and compiled crates were kept from another commit."
  for step in "${steps[@]}"; do
    printf '%-15s %-14s %s\n' "$(verdict "$step")" "$step" "${purposes[$step]}"
    result="$(readlink -e "$(result_link "$step")")" || continue
    [ "${result%/*}" = "$results" ] || echo "    with the same inputs in ${result%/*}"
    sed '1d; s/^/    /' "$result"
  done
}

revision=HEAD dir="${CARGO_TARGET_DIR:-$top/target}/check-release" keep='' list='' all='' named=()
seed_count=$usual_seed_count first_seed='' clone_name=clone
while [ "$#" -gt 0 ]; do
  case $1 in
    --commit | --dir)
      [ -n "${2:-}" ] || die "$1 needs a value"
      if [ "$1" = --dir ]; then dir=$2; else revision=$2; fi
      shift
      ;;
    --seeds | --first-seed)
      [[ ${2:-} =~ ^[1-9][0-9]*$ ]] || die "$1 needs a positive number"
      if [ "$1" = --seeds ]; then seed_count=$2; else first_seed=$2; fi
      shift
      ;;
    --clone)
      [[ ${2:-} =~ ^[[:alnum:]][[:alnum:]-]*$ ]] || die "$1 needs a name of letters, digits and dashes"
      clone_name="clone-$2"
      shift
      ;;
    --keep-dependencies) keep=1 ;;
    --list) list=1 ;;
    --all) all=1 ;;
    -h | --help)
      sed -n -E '2,/^set /{/^#/s/^# ?//p}' "$script"
      exit 0
      ;;
    *)
      [[ -n $1 && -n ${purposes[$1]:-} ]] || die "unknown step or option: $1 (see --list and --help)"
      named+=("$1")
      ;;
  esac
  shift
done
[[ -z $all || ${#named[@]} -eq 0 ]] || die "give either --all or steps"
chosen=("${usual[@]}")
[ -z "$all" ] || chosen=("${steps[@]}")
[ "${#named[@]}" -eq 0 ] || chosen=("${named[@]}")

# Hooks set these, and git would then use them for the clone too.
unset GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE
commit="$(git -C "$top" rev-parse --quiet --verify --end-of-options "$revision^{commit}")" ||
  die "$top has no commit $revision"
dir="$(realpath -m "$dir")"
clone="$dir/$clone_name" results="$dir/${commit:0:12}"
binary="$results/unpacked/bin/zabkeeper"
if [ -n "$list" ]; then
  summary
  exit 0
fi

mkdir -p "$dir" || die "cannot make $dir"
[[ -e $dir/check-release.lock || -z $(ls -A "$dir") ]] || die "$dir has other files"
touch "$dir/check-release.lock"
exec 9>"$clone.lock"
flock --nonblock 9 || die "another check runs in $clone: wait for it, or give --clone NAME"
mkdir -p "$results" "$dir/results"
clear_environment
make_clone
[ -n "$first_seed" ] || first_seed="$(grep -m 1 '^version = ' "$clone/Cargo.toml" | cksum | cut -d ' ' -f 1)0000"

trap 'summary; exit 130' INT
status=0
for step in "${chosen[@]}"; do
  lock_step "$step"
  if [ "${#named[@]}" -gt 0 ] || ! has_passed "$step"; then run_and_record "$step"; fi
  exec 6>&- 7>&-
  case "$(verdict "$step")" in
    PASSED) ;;
    FAILED) status=1 ;;
    *) ((status == 1)) || status=3 ;;
  esac
done
summary
exit "$status"
