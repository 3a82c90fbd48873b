#!/usr/bin/env bash
# Draws the matrix of `zabkeeper compare faults --json FILE` as SVG, on standard output. Needs jq.
#
#   scripts/draw-faults.sh FILE
#
# Example: scripts/draw-faults.sh faults.json >docs/images/faults.svg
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
    {"better": "#bfe6c8", "worse on purpose": "#fbe9b0", "worse once": "#f9cfa0", "worse": "#f4b0ab"}[.] // "#eef0f2";
  def text($x; $y; $style): "<text x=\"\($x)\" y=\"\($y)\"\($style)>\(@html)</text>";
  def bold: " font-weight=\"bold\"";

  (([.cases[].case | length] + [40] | max) * 6.7 + 24 | ceil) as $names
  | [{side: "left", x: $names, width: 84}, {side: "right", x: ($names + 86), width: 184},
     {side: "mixed", x: ($names + 272), width: 184}] as $columns
  | ($names + 468) as $width | (58 + 22 * (.cases | length)) as $foot
  | "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 \($width) \($foot + 46)\" width=\"\($width)\""
    + " font-family=\"sans-serif\" font-size=\"12\" fill=\"#1f2328\">",
    "<rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>",
    ("The longest time without writes, and the verdict on all measures" | text(12; 24; bold + " font-size=\"14\"")),
    ("case" | text(12; 50; bold)),
    ($columns[] as $column | .servers + {mixed: "mixed"} | .[$column.side] // "–" | split(" ")[0]
      | text($column.x + 8; 50; bold)),
    (.cases | sort_by(.case) | to_entries[] | (58 + 22 * .key) as $y | .value
      | "<path d=\"M12 \($y - 1)H\($names)\" stroke=\"#e1e4e8\"/>",
        (.case | text(12; $y + 14; " font-family=\"monospace\" font-size=\"11\"")),
        ($columns[] as $column | .[$column.side]
          | "<rect x=\"\($column.x)\" y=\"\($y)\" width=\"\($column.width)\" height=\"20\" fill=\"\(.verdict // "" | colour)\"/>",
            (outage | text($column.x + 60; $y + 14; " text-anchor=\"end\"")),
            (select($column.side != "left") | .verdict // empty | text($column.x + 70; $y + 14; "")))),
    ("Times are medians of the runs. ≥ marks a case in which a run reached its time limit." | text(12; $foot + 18; "")),
    ("Servers: " + ([.servers | .left, .right | values] | join(" and ")) | text(12; $foot + 35; "")),
    "</svg>"' <"$1"
