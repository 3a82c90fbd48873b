//! The table of a report for the terminal.

use std::collections::BTreeMap;

use super::Report;
use crate::common::text::table::aligned;

/// A line for each row, the totals, the unexplained differences and the verdict. Ends with a
/// newline.
pub fn table(report: &Report) -> String {
    let mut lines: Vec<[String; 5]> =
        vec![["what", "operations", "same", "on purpose", "different"].map(str::to_owned)];
    let mut kind = "";
    for row in &report.rows {
        if row.kind != kind {
            kind = &row.kind;
            lines.push([kind, "", "", "", ""].map(str::to_owned));
        }
        let name = format!("  {}", row.name);
        if row.skipped.is_empty() {
            let counts = [row.operations, row.same, row.deliberate, row.different];
            let [operations, same, deliberate, different] = counts.map(grouped);
            lines.push([name, operations, same, deliberate, different]);
        } else {
            let name = format!("{name}  (left out: {})", row.skipped);
            lines.push([&name, "-", "-", "-", "-"].map(str::to_owned));
        }
    }

    let sums = [report.operations(), report.same(), report.on_purpose(), report.unexplained()];
    let [operations, same, deliberate, different] = sums.map(grouped);
    lines.push(["all".into(), operations, same, deliberate, different]);

    let mut out = aligned(&lines, |column| column > 0).join("\n") + "\n";
    for difference in report.differences.iter().filter(|one| one.deliberate.is_empty()) {
        out.push_str(&format!(
            "\n{} {}: {}\n",
            difference.kind, difference.name, difference.operation
        ));
        for step in &difference.sequence {
            out.push_str(&format!("    {step}\n"));
        }
        for (side, reply) in [(&report.left, &difference.left), (&report.right, &difference.right)]
        {
            out.push_str(&format!("  {}:\n", side.name));
            for line in reply.lines() {
                out.push_str(&format!("    {line}\n"));
            }
        }
        if !difference.replay.is_empty() {
            out.push_str(&format!("  again: {}\n", difference.replay));
        }
    }
    out.push_str(&format!("\n{}\n", verdict(report)));
    out
}

/// The verdict in one line: what has failed, what differs, and what was not compared.
pub(super) fn verdict(report: &Report) -> String {
    let first =
        report.differences.iter().find(|it| it.failed).map_or("", |it| it.operation.as_str());
    let failed = match report.failed() {
        0 => String::new(),
        1 => format!("1 step has failed ({first}). "),
        count => format!("{count} steps have failed (first {first}). "),
    };
    let left_out = match not_compared(report).as_slice() {
        [] => String::new(),
        parts => format!(" Not compared: {}.", parts.join("; ")),
    };
    format!("{failed}{}{left_out}", differences(report))
}

/// Several stories have their details in their own places.
fn not_compared(report: &Report) -> Vec<String> {
    if let [only] = report.rows.as_slice() {
        return only.not_compared.clone();
    }
    let mut counts = BTreeMap::<&str, usize>::new();
    for part in report.rows.iter().flat_map(|row| &row.not_compared) {
        *counts.entry(part.split_once(" (").map_or(part.as_str(), |it| it.0)).or_default() += 1;
    }
    let stories = report.rows.len();
    counts.iter().map(|(kind, count)| format!("{kind} (in {count} of {stories} stories)")).collect()
}

fn differences(report: &Report) -> String {
    let operations = report.operations();
    let purpose = match report.on_purpose() {
        0 => String::new(),
        count => format!(", {} on purpose", grouped(count)),
    };
    let (left, right) = (&report.left.name, &report.right.name);
    match report.unexplained() {
        0 if operations == 0 => "Nothing was compared.".into(),
        0 => format!(
            "No unexplained difference between {left} and {right} in {} operations{purpose}.",
            grouped(operations)
        ),
        count => format!(
            "{} unexplained difference{} between {left} and {right} in {} operations{purpose}.",
            grouped(count),
            if count == 1 { "" } else { "s" },
            grouped(operations)
        ),
    }
}

/// Adds a comma between thousands.
pub(super) fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut out = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::super::tests::sample;
    use super::*;

    #[test]
    fn numbers_are_grouped() {
        let check = |number, text: &str| assert_eq!(grouped(number), text);
        check(0, "0");
        check(999, "999");
        check(1000, "1,000");
        check(1_234_567, "1,234,567");
    }

    #[test]
    fn the_table_has_rows_sums_differences_and_the_verdict() {
        let text = table(&sample());
        let expected = "\
what                              operations   same  on purpose  different
scenario
  create                               1,200  1,198           1          1
data directory
  snappy  (left out: no <codec>)           -      -           -          -
all                                    1,200  1,198           1          1

scenario create: create \"/<b>\"
    open a
    create /<b>
  java:
    err NONODE (-101)
    zxid 0x2
  zabkeeper:
    err OK (0)
    zxid 0x2
  again: zabkeeper compare run --script '<x>'

1 unexplained difference between java and zabkeeper in 1,200 operations, 1 on purpose.
";
        assert_eq!(text, expected);
    }

    #[test]
    fn the_verdict_says_when_nothing_was_compared() {
        assert_eq!(verdict(&Report::default()), "Nothing was compared.");
    }
}
