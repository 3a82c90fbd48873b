# Writes the tables of docs/reference/benchmarks.md from the JSON of bench-publish.sh.
include "figures";

def headings: {server: "One server", ensemble: "Three servers", zone: "Three servers in a cloud zone",
    failover: "Failover", memory: "Start and memory"};

# What is published: row, measure, title and unit.
def titles: [
    ["get8", "throughput", "100 readers, pipelined", "reads/s"],
    ["tls-get8", "throughput", "the same over TLS", "reads/s"],
    ["set8", "throughput", "100 writers, pipelined", "writes/s"],
    ["writers", "throughput", "100 writers", "writes/s"],
    ["single", "p50", "one writer, median latency", "µs"],
    ["connect", "throughput", "opening and closing", "sessions/s"],
    ["watch-recursive", "throughput", "100 recursive watches", "events/s"],
    ["set1", "throughput", "100 writers", "writes/s"],
    ["large1", "throughput", "100 writers of 10 KB", "writes/s"],
    ["multi1", "throughput", "100 writers of multis", "multis/s"],
    ["mixed1", "throughput", "100 clients, 90 % reads", "requests/s"],
    ["ten", "throughput", "ten writers", "writes/s"],
    ["rate", "p50", "1,000 writes/s, median latency", "µs"],
    ["rate", "p99", "1,000 writes/s, p99", "µs"],
    ["idle", "CPU time", "1,000 idle sessions, CPU time", "ms/s"],
    ["zone-ten", "throughput", "ten writers", "writes/s"],
    ["zone-single", "p50", "one writer, median latency", "µs"],
    ["kill3", "outage", "leader killed", "ms"],
    ["frozen3", "outage", "leader frozen", "ms"],
    ["start3", "start to first write", "start of all three", "ms"],
    ["start-empty", "start to first read", "start, empty", "ms"],
    ["start-snapshot", "start to first read", "start, a million znodes", "ms"],
    ["idle-rss", "resident memory", "memory, empty", "MiB"],
    ["rss-million", "resident memory", "memory, a million znodes", "MiB"],
    ["least-heap", "resident memory", "a million znodes, Java's least heap", "MiB"],
    ["least-heap", "heap", "that heap", "MiB"],
    ["rss-deleted", "resident memory", "a minute after their deletion", "MiB"]];

def grouped: if length > 3 then "\(.[:-3] | grouped),\(.[-3:])" else . end;

# Three significant digits.
def rounded: if . < 999.5 then number else
    pow(10; (log10 | floor) - 2) as $step | (. / $step | round) * $step | tostring | grouped end;

def factor: (. * 10 | round) as $tenths
    | if $tenths >= 100 then "\(round) ×" else "\($tenths / 10 | floor).\($tenths % 10) ×" end;

# These say more about the heap that Java may fill than about what it needs, so they get no gain.
def depends_on_heap: .row == "rss-million" or .row == "rss-deleted";

# The summaries of a section that are published. A gain above 1 is in zabkeeper's favour.
def published($section): (.sections[$section].medians // []) as $all
    | def find($row; $metric): $all[] | select(.row == $row and .metric == $metric);
    # zabkeeper has no heap to choose.
    def with_our_memory: (select(.row == "least-heap") | find("rss-million"; .metric) as $ours
        | .ours = $ours.ours | .range.ours = $ours.range.ours) // .;
    [titles[] as [$row, $metric, $title, $unit] | find($row; $metric) | with_our_memory | . + {$title, $unit,
        cpu: (find($row; "CPU per operation") // null),
        gain: (if depends_on_heap or (.java > 0 and .ours > 0 | not) then null
            elif .better == "more" then .ours / .java else .java / .ours end)}];

def section_table($section): published($section) | select(length > 0)
    | ([["measure", "Java", "zabkeeper", "gain", "baseline", "bare", "CPU, µs"]] + map([
            "\(.title), \(.unit)", cell("java", "ours"; rounded), ((.gain | values | factor) // ""),
            cell("baseline", "limit"; rounded), ([.cpu | .java, .ours | values | rounded] | join("; "))])
        | transpose | map(select(any(.[1:][]; . != ""))) | transpose | table(1)),
    (map((.unsteady, .trouble) -= ["shared"]) | footnotes | "", .);

# The rates with few dedicated threads.
def shared_table: [("server", "ensemble") as $section | published($section)[]
        | select(.shared and .metric == "throughput") | . + {$section}]
    | select(length > 0)
    | ([["measure", "shared threads", "beside the default", "CPU, µs"]] + map([
            "\(headings[.section] | ascii_downcase), \(.title), \(.unit)", cell("shared"; rounded),
            ((select(.ours > 0) | .shared / .ours | factor) // ""), (.cpu.shared | rounded)]) | table(1)),
    (map((.unsteady, .trouble) |= map(select(. == "shared"))) | footnotes | "", .);

def all_tables: ((.sections | keys_unsorted[]) as $section | "", headings[$section], "", section_table($section)),
    "", shared_table;

# The manual describes one release.
def without_baseline: .run.baseline = ""
    | .sections[].medians[] |= (del(.baseline) | (.unsteady, .trouble) -= ["baseline"]);

# Runs before 0.4.0 name no build, because there was only one.
def build: .run.build // "fully optimised";

# A line for each row with long samples, with what happened during them.
def long_samples: .run as $run | .sections | to_entries[] | .key as $section | .value.medians as $all
    | $all[] | select(.metric == "snapshots") | .row as $row
    | ["\(headings[$section] | ascii_downcase), \(first(titles[] | select(.[0] == $row))[2])",
        (["\($run.pairs) samples of \($run.long_duration) s",
            (.total.java as $snapshots | $all[] | select(.row == $row and .metric == "collections")
                | "Java: \($snapshots) snapshots and \(.total.java) garbage collections in all"),
            (.total.ours | values | "zabkeeper: \(.) snapshots")] | join("; "))];

def run_table: def collector($section; $what): .sections[$section].collector | values | "\(.) for \($what)";
    ([["", "this run"], ["machine", .run.machine], ["zabkeeper", .run.ours],
        ["build", build], ["baseline", .run.baseline],
        ["Java", ([.sections[].java] - [""] | unique | join("; "))],
        ["collector", ([collector("server"; "one server"), collector("ensemble"; "three")] | join(", "))],
        long_samples,
        [if .run.long_duration then "other samples" else "samples" end,
            "\(.run.pairs) of \(.run.duration) s each; [the JSON](benchmarks.json) has more measures"]]
        | map(select(.[1] != "")) | table(2)),
    "", "![zabkeeper's gain over Java in the tables below](../images/benchmark.svg)";

# Replaces what stands between "<!-- figures: NAME -->" and "<!-- end -->".
def page($text): . as $all | $text | rtrimstr("\n") | split("<!-- figures: ")
    | .[1:] |= map(split(" -->")[0] as $name | ["\($name) -->", "",
        ($all | if $name == "run" then run_table elif $name == "shared" then shared_table
            else section_table($name) end),
        "", "<!-- end -->" + split("<!-- end -->")[1]] | join("\n"))
    | join("<!-- figures: ");
