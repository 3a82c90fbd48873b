#!/usr/bin/env bash
# Draws the matrix of `zabkeeper compare faults --json FILE` as SVG, on standard output. Needs jq.
#
#   scripts/draw-faults.sh FILE
#
# Example: scripts/draw-faults.sh faults.json >docs/images/faults.svg
case "${BASH:-sh}" in sh | */sh) exec bash "$0" "$@" ;; esac # For "sh SCRIPT".
set -euo pipefail

usage() { sed -n -E '2,/^set /{/^#/s/^# ?//p}' "$0"; }

if [[ ${1:-} =~ ^(-h|--help)$ ]]; then
  usage
  exit 0
elif [ "$#" -ne 1 ]; then
  usage >&2
  exit 2
fi
if ! jq -e -n 'input | .servers and (.cases | length > 0)' <"$1" >/dev/null; then
  echo "draw-faults.sh: $1 is no result of zabkeeper compare faults --json" >&2
  exit 1
fi

jq -r -L "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/lib" '
  include "figures";
  def seconds: (. / 100 | round) as $tenths | "\($tenths / 10 | floor).\($tenths % 10) s";
  def outage:
    if (.runs | length) == 0 then "–"
    else (if all(.runs[]; .settled) then "" else "≥ " end) + ([.runs[].measures.write_gap_ms] | median | seconds)
    end;
  def colour:
    {"better": "#bfe6c8", "worse on purpose": "#fbe9b0", "worse": "#f4b0ab"}[.] // "#eef0f2";
  # The colour is that of the time. The words name the other measures that are worse.
  def time_verdict: if .verdict == "not run" then .verdict else .measures.write_gap_ms.verdict // "" end;
  def worse_elsewhere:
    [.measures // {} | del(.write_gap_ms)[] | select(.verdict | startswith("worse"))]
    | group_by(.verdict) | .[0] // empty
    | "\(.[0].verdict): \(.[0].heading)\(if length > 1 then " and \(length - 1) more" else "" end)";
  def fault_words:
    (split("@")[0] | split(":")) as [$kind, $where, $length]
    | ({leader: "leader", follower: "a follower", all: "all"}[$where // ""] // "") + " "
      + ({kill: "killed", term: "stopped", pause: "frozen", cut: "cut off", "cut-in": "deaf", "cut-out": "unheard",
          unplug: "unplugged", "cut-quorum-port": "without quorum port", "cut-election-port": "without election port",
          "stuck-disk": "with a stuck disk", "empty-disk": "emptied", "stale-dns": "with stale DNS",
          "empty-log-disk": "with an emptied log disk", "removed-logs": "with logs removed",
          "removed-snapshots": "with snapshots removed", cleanup: "with a cleanup job",
          "no-dns": "without DNS", proxy: "behind proxies"}[$kind] // $kind)
      + if $length == null or $length == "forever" or $length == "0s" then "" else " for \($length | sub("s$"; " s"))" end;
  def option_words:
    split("=") as [$key, $value]
    | {rounds: "\($value) times", before: "one voter \($value)", fsync: "slow disks", rtt: "far apart",
       voters: "\($value) voters"}[$key] // empty;
  def words: split(",") | [(.[0] | split("+")[] | fault_words), (.[1:][] | option_words)] | join(", ");
  def text($x; $y; $style): "<text x=\"\($x)\" y=\"\($y)\"\($style)>\(@html)</text>";
  def bold: " font-weight=\"bold\"";

  (([.cases[].case | words, . | length] + [40] | max) * 6.2 + 24 | ceil) as $names
  | [{side: "left", x: $names, width: 84}, {side: "right", x: ($names + 86), width: 280},
     {side: "mixed", x: ($names + 368), width: 280}] as $columns
  | ($names + 660) as $width | (58 + 34 * (.cases | length)) as $foot
  | "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 \($width) \($foot + 46)\" width=\"\($width)\""
    + " font-family=\"sans-serif\" font-size=\"12\" fill=\"#1f2328\">",
    "<rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>",
    ("The longest time without writes, coloured by its own verdict" | text(12; 24; bold + " font-size=\"14\"")),
    ("case" | text(12; 50; bold)),
    ($columns[] as $column | .servers + {mixed: "mixed"} | .[$column.side] // "–" | split(" ")[0]
      | text($column.x + 8; 50; bold)),
    (.cases | sort_by(.case) | to_entries[] | (58 + 34 * .key) as $y | .value
      | "<path d=\"M12 \($y - 1)H\($names)\" stroke=\"#e1e4e8\"/>",
        (.case | words | text(12; $y + 14; "")),
        (.case | text(12; $y + 27; " font-family=\"monospace\" font-size=\"10\" fill=\"#59636e\"")),
        ($columns[] as $column | .[$column.side]
          | "<rect x=\"\($column.x)\" y=\"\($y)\" width=\"\($column.width)\" height=\"32\" fill=\"\(time_verdict | colour)\"/>",
            (outage | text($column.x + 60; $y + 14; " text-anchor=\"end\"")),
            (select($column.side != "left") | time_verdict | text($column.x + 70; $y + 14; "")),
            (worse_elsewhere | text($column.x + 8; $y + 27; " font-size=\"10\"")))),
    ("Times are medians of the runs. ≥ marks a case in which a run reached its time limit." | text(12; $foot + 18; "")),
    ("Servers: " + ([.servers | .left, .right | values] | join(" and ")) | text(12; $foot + 35; "")),
    "</svg>"' <"$1"
