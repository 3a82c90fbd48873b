# The table and the plot of bench-pauses.sh.
include "figures";

# What is kept of a report of `zabkeeper bench pauses`.
def run($events): .began_unix_s as $began | .seconds as $seconds
    | ($events | map({what, second: (.at - $began | floor)})) as $events
    | [$events[] | select(.second < 0 or .second >= $seconds) | "\"\(.what)\" was outside the measured time"]
        as $missed
    | {latency_us, $events, longest_us: [.timeline[].longest_us], trouble: ([.trouble | values] + $missed)};

def ms: . / 1000 | number;

# The longest wait before the first event, and from each event to the next.
def longest_by_phase: .longest_us as $longest | [0, .events[].second, ($longest | length)] as $bounds
    | [range(1; $bounds | length) | $longest[$bounds[. - 1]:$bounds[.]] | max | values | ms] | join("; ");

def title: if .row == "one" then "one, run \(.pair)" else .row end;

def report: ([.machine, .java, "\(.nodes) znodes"] - [""] | join("; ")), "",
    (.runs | [["row", "server", "p50, ms", "p99, ms", "p99.9, ms", "longest, ms", "in each third"]] + [
        (map(.row) | distinct[]) as $row | .[] | select(.row == $row)
        | [title, .name, (.latency_us | .p50, .p99, .p999, .max | ms),
            if .row == "three" then longest_by_phase else "" end]] | table(2)),
    (.runs[] | select(.trouble != []) | "", "\(title), \(.name): \(.trouble | join("; "))"),
    (.runs[] | select(.steady == false and .pair == 1) | "", "\(.row), \(.name): not steady after the warm-up");

def left: 70;
def right: 800;
def decade_height: 32;
# From 1 ms to 100 s.
def decades: ["1 ms", "10 ms", "100 ms", "1 s", "10 s", "100 s"];
def plot_height: decade_height * ((decades | length) - 1);
def panel_height: plot_height + 70;

def text($class; $x; $y): @html "<text class=\"\($class)\" x=\"\($x)\" y=\"\($y)\">\(.)</text>";
def colour: {zabkeeper: "#3b8eea", "Java with ZGC": "#a371f7"}[.] // "#e16f24";

# Draws one run of each program above the line $bottom.
def panel($bottom): (.[0].longest_us | length) as $seconds | ($bottom - plot_height) as $top
    | def x: left + (right - left) * . / $seconds | round;
    def y: [$bottom - decade_height * ([. / 1000, 1] | max | log10), $top] | max | round;
    ({one: "One server, run \(.[0].pair)", three: "Three servers"}[.[0].row] | text("bold"; left; $top - 10)),
    (map(select(.trouble != []) | .name) | select(. != [])
        | "Incomplete, see the report: \(join(", "))" | text("bold end"; right; $top + 16)),
    (decades | to_entries[] | ($bottom - decade_height * .key) as $y
        | "<path class=\"grid\" d=\"M\(left) \($y)H\(right)\"/>", (.value | text("soft end"; left - 8; $y + 4))),
    (range(0; $seconds + 1; $seconds / 6 | ceil) | x as $x | "\(.) s" | text("soft middle"; $x; $bottom + 18)),
    (.[] | (.name | colour) as $colour
        | (.events[].second | "<path class=\"event\" stroke=\"\($colour)\" d=\"M\(x) \($top)V\($bottom)\"/>"),
        "<polyline stroke=\"\($colour)\" points=\"\(
            .longest_us | to_entries | map("\(.key | x),\(.value | y)") | join(" "))\"/>"),
    (.[-1].events[] | (.second | x) as $x | .what | text("soft middle"; $x; $top - 10));

def plot: (.runs | map(select(.row == "one" or .row == "three")) | group_by([.row, .pair]))
    as $panels
    | (100 + panel_height * ($panels | length)) as $height
    | "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"830\" height=\"\($height)\" viewBox=\"0 0 830 \($height)\">",
    "<style>
svg { --back: #fff; --text: #1f2328; --soft: #59636e; font: 13px Helvetica, Arial, sans-serif }
@media (prefers-color-scheme: dark) { svg { --back: #0d1117; --text: #e6edf3; --soft: #9198a1 } }
rect { fill: var(--back) } text { fill: var(--text) } polyline { fill: none; stroke-width: 1.5 }
.soft { fill: var(--soft) } .bold { font-weight: bold } .end { text-anchor: end } .middle { text-anchor: middle }
.grid { stroke: var(--soft); opacity: 0.3 } .event { stroke-dasharray: 3 }
</style>",
    "<rect width=\"100%\" height=\"100%\" rx=\"6\"/>",
    ("The longest wait in each second, with \(.nodes / 1e6) million znodes" | text("bold"; 16; 26)),
    ($panels[0] | to_entries[] | (16 + 170 * .key) as $x | .value.name
        | "<path stroke=\"\(colour)\" stroke-width=\"3\" d=\"M\($x) 46h20\"/>", text(""; $x + 26; 50)),
    ($panels | to_entries[] | (24 + panel_height * (.key + 1)) as $bottom | .value | panel($bottom)),
    (.machine | split("; ")[0] | text("soft"; 16; $height - 32)),
    ((.machine | split("; ")[1:]) + [.java] - [""] | join("; ") | text("soft"; 16; $height - 12)),
    "</svg>";
