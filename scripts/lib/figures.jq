# The median, the numbers and the table of the benchmark.

def median: sort | if length == 0 then null
    else (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2 end;

# As unique, in the order of first appearance.
def distinct: reduce .[] as $one ([]; if any(.[]; . == $one) then . else . + [$one] end);

def number: if . == null then "" elif . >= 100 then round elif . >= 10 then (. * 10 | round) / 10
    else (. * 100 | round) / 100 end | tostring;

# Markdown for a list of rows, of which the first is the heading. So many columns have text.
def table($texts): .[0], [.[0] | keys[] | if . < $texts then "---" else "---:" end], .[1:][]
    | "| " + (map(tostring) | join(" | ")) + " |";

# A line that the function record has written.
def figure: split("\t") | {row: .[0], metric: .[1], unit: .[2], better: .[3], kind: .[4],
    pair: (.[5] | tonumber), value: (.[6] | tonumber),
    unsteady: (.[7] | contains("unsteady")), trouble: (.[7] | contains("trouble"))};

# Of the figures of one measure.
def summary: def of($kind): .[] | select(.kind == $kind);
    def ratio_to($kind): [of($kind) as $other | of("ours") | select(.pair == $other.pair and $other.value != 0)
        | .value / $other.value] | median;
    (reduce .[] as $one ({}; .[$one.kind] += [$one.value])) as $samples
    | (.[0] | {row, metric, unit, better, java: null, ours: null, limit: null})
    + ($samples | map_values(median))
    + (if .[0].unit == "count" then {total: ($samples | map_values(add))} else {} end)
    + (ratio_to("baseline") | if . then {ratio_to_baseline: .} else {} end)
    + {ratio: ratio_to("java"),
       range: ($samples | map_values([min, max])),
       unsteady: (map(select(.unsteady).kind) | unique), trouble: (map(select(.trouble).kind) | unique)};

def medians: [(map(.row) | distinct[]) as $row | map(select(.row == $row))
    | (map(.metric) | distinct[]) as $metric | map(select(.metric == $metric)) | summary];

def marks($kind): (if any(.unsteady[]; . == $kind) then " †" else "" end)
    + (if any(.trouble[]; . == $kind) then " ‡" else "" end);

# What the marks in a list of summaries mean.
def footnotes: (select(any(.unsteady != [])) | "† Not steady when the time for warming up ran out."),
    (select(any(.trouble != [])) | "‡ With errors, lost sessions or unanswered requests.");

# One kind's median in a summary, with its range.
def cell($kind; format): if .[$kind] == null then "" else
    (.[$kind] | format)
    + (.range[$kind] | map(format) | if .[0] == .[1] then "" else " (\(join("–")))" end) + marks($kind) end;

def head_line: [.machine, "commit \(.commit)", "build \(.build)", (.baseline | select(. != "") | "baseline \(.)"),
    (.java | select(. != "")), "median of \(.pairs) pair(s), \(.duration) s a run"] | join("; ");

def table_of_medians: def times: if . then "\(number) x" else "" end;
    (if any(.baseline) then 8 else 6 end) as $columns
    | ([["row", "measure", "Java", "zabkeeper", "zabkeeper / Java", "bare limit", "baseline", "zabkeeper / baseline"]]
        + map([.row, "\(.metric), \(.unit)", cell("java", "ours"; number), (.ratio | times),
            cell("limit", "baseline"; number), (.ratio_to_baseline | times)]) | map(.[:$columns]) | table(2)),
    (footnotes | "", .);
