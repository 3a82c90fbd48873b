#!/usr/bin/env bash
# Makes the run that docs/reference/benchmarks.md shows, and writes its tables and its chart.
# shellcheck disable=SC2016 # Programs of jq.
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() {
    cat <<'EOF'
Usage: scripts/bench-publish.sh [OPTION]...

  --dir DIR         directory for 12 GB of data, removed afterwards (default: below TMPDIR); its disk is
                    what is measured
  --baseline FILE   a second zabkeeper binary to measure, such as the last release. Its figures are
                    printed and kept in the JSON; the page has their column only with --out
  --sections LIST   measure these again: server, ensemble, zone, failover, memory
                    (default: those that the JSON lacks for these binaries and options)
  --out DIR         write the JSON, the page and the chart below DIR, and not into docs/
  --render          measure nothing; write the page and the chart from the JSON in docs/
  --pairs N         samples of each server in each row (default 3)
  --duration S      seconds per sample. The default is 2, but the README's rates, get8 and set1, get
                    a minute in all for each server
  --warmup-limit S  the longest warm-up of a new ensemble (default 90); one server gets half of that,
                    and each row a fifth
  --collector NAME  G1 or Parallel (default: the one that is faster in a trial)

These give no complete run, and so need --out:
  --rows LIST       only these rows, separated by commas (--list names them)
  --only KIND       java, or ours with the baseline; both with the bare server
  --quick           short runs and a small tree: a check, not a measurement

Java and the binary are found as by bench-vs-java.sh, but the default is the packages' build,
target/dist/zabkeeper. It needs jq, openssl, iproute2 and user namespaces.

Example: scripts/bench-publish.sh --dir /var/tmp
EOF
}

root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.." && pwd)
# shellcheck source=scripts/lib/bench-common.sh
. "$root/scripts/lib/bench-common.sh"
# shellcheck source=scripts/lib/bench-servers.sh
. "$root/scripts/lib/bench-servers.sh"
# shellcheck source=scripts/lib/bench-method.sh
. "$root/scripts/lib/bench-method.sh"
# shellcheck source=scripts/lib/bench-sections.sh
. "$root/scripts/lib/bench-sections.sh"

rows=${rows_all[*]} pairs=3 duration=2 warmup_limit=90 parent=${TMPDIR:-/tmp} only=''
baseline='' sections='' out='' renders_only='' quick='' inner_section=''

make_quick() { quick=1 pairs=1 duration=0.3 warmup_limit=2 million=20000 minute=1 heap_steps=1; }
own_option() {
    own_arg_count=2
    case $1 in
    --baseline) baseline=${2:?--baseline FILE} ;;
    --sections) sections=${2:?--sections LIST} && sections=${sections//,/ } ;;
    --out) out=${2:?--out DIR} ;;
    --warmup-limit) warmup_limit=${2:?--warmup-limit S} ;;
    --render) renders_only=1 own_arg_count=1 ;;
    --inner-section) inner_section=$2 ;; # Each section has a process of its own.
    *) return 1 ;;
    esac
}
long_total=60
for option in "$@"; do
    [[ ! $option =~ ^--(duration|quick)$ ]] || long_total=0
    [[ ! $option =~ ^--(json|markdown)$ ]] || other_option "$option"
done
parse_options "$@"
long_duration=$(jq -n "[$duration, ($long_total / $pairs | ceil)] | max")
[[ $only != limit ]] || die "--only: java or ours"
[[ $warmup_limit =~ ^[1-9][0-9]*$ ]] || die "--warmup-limit: not a number: $warmup_limit"
[[ -z $baseline || -f $baseline && -x $baseline ]] || die "--baseline: no such binary: $baseline"
[[ -d $parent ]] || die "--dir: no such directory: $parent"
[[ -n $out || -z $quick$only && $rows == "${rows_all[*]}" ]] || die "--quick, --rows and --only need --out"
for section in $sections; do
    [[ -v rows_of[$section] ]] || die "unknown section: $section"
done
baseline=${baseline:+$(realpath "$baseline")} out=${out:-$root/docs}
json=$out/reference/benchmarks.json
mkdir -p "$out/reference" "$out/images"

# replace FILE COMMAND...: the command may read the file, which stays as it is if that fails.
replace() {
    local text
    text=$("${@:2}")
    printf '%s\n' "$text" >"$1"
}

render() { # JSON
    local jq=(jq -r -L "$root/scripts/lib") filter=without_baseline
    [[ -n $renders_only || $out -ef $root/docs ]] || filter=.
    replace "$out/reference/benchmarks.md" "${jq[@]}" --rawfile text "$root/docs/reference/benchmarks.md" \
        "include \"page\"; $filter | page(\$text)" "$1"
    replace "$out/images/benchmark.svg" "${jq[@]}" 'include "chart"; chart' "$1"
    say "written: $out/reference/benchmarks.md, $out/images/benchmark.svg"
}

# What all sections of one run have in common.
describe_run() {
    jq -n --arg machine "$(machine)" --arg ours "$(version_of "$bin")" --arg build "$(build_of "$bin")" \
        --arg baseline "${baseline:+$(version_of "$baseline")}" --arg rows "$rows" --arg only "$only" \
        --argjson pairs "$pairs" --argjson duration "$duration" --argjson nodes "$million" \
        --argjson long_duration "$long_duration" \
        '{$machine, $ours, $build, $baseline, $pairs, $duration, $long_duration, $nodes, $rows, $only}'
}

# The sections that the JSON has of this run. Those of another binary or machine do not count.
finished_sections() {
    { [[ ! -e $json ]] || cat "$json"; } | jq -s --argjson run "$run" '(.[] | select(.run == $run).sections) // {}'
}

# reuse_collector SECTION: takes the collector of that section, if it has run.
reuse_collector() {
    collector=${collector:-$(finished_sections | jq -r --arg name "$1" '.[$name].collector // ""')}
    collector=$(collector_name)
}

measure_section() {
    local finished
    make_work
    "section_$1"
    finished=$(finished_sections)
    replace "$json" with_figures '{$run, sections: ($finished + {($name): {$java, $collector,
        $collector_rates, $warmup_limit, $seconds, medians: ([inputs | figure] | medians)}})}' -nR \
        --argjson run "$run" --argjson finished "$finished" --arg name "$1" --arg java "$java_release" \
        --arg collector "$(collector_name)" --argjson collector_rates "${collector_rates:-null}" \
        --argjson warmup_limit "$warmup_limit" --argjson seconds "$SECONDS" "$results"
}

if [[ -n $renders_only ]]; then
    render "$root/docs/reference/benchmarks.json"
    exit
fi
build_profile=dist find_zabkeeper
[[ $only == ours ]] || choose_java
run=$(describe_run)
kinds=()
[[ $only == ours ]] || kinds+=(java)
[[ $only == java ]] || kinds+=(ours ${baseline:+baseline})
if [[ -n $inner_section ]]; then
    [[ $only == java || ! $inner_section =~ ^(server|ensemble)$ ]] || kinds+=(shared)
    measure_section "$inner_section"
    exit
fi

trap 'exit 130' INT
failed=''
for section in ${sections:-${sections_all[*]}}; do
    # shellcheck disable=SC2086 # Several words.
    wants ${rows_of[$section]} || continue
    if [[ -z $sections ]] && finished_sections | jq -e ".$section" >/dev/null; then
        say "== $section is measured already"
        continue
    fi
    say "== $section, after $SECONDS s"
    place=()
    [[ $section != zone ]] || place=("$bin" bench zone --)
    [[ $section != zone || $EUID == 0 ]] || place=(unshare --map-root-user "${place[@]}")
    "${place[@]}" "$root/scripts/bench-publish.sh" "$@" --inner-section "$section" || failed+=" $section"
done
[[ ! -e $json ]] || render "$json"
[[ ! -e $json || -z $baseline ]] || jq -r -L "$root/scripts/lib" 'include "page"; all_tables' "$json"
[[ -z $failed ]] || die "failed:$failed; the same command measures what is missing"
