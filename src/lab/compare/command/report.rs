//! `zabkeeper compare report`, and the output of a report for all commands.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use clap::Args;
use serde_json::Value;

use super::files::{check_fits, write};
use super::output::print;
use crate::compare::report::{Report, page, table};

/// Parsed JSON takes up to this many times its length.
const JSON_MEMORY_FACTOR: u64 = 32;

/// Options of `report`.
#[derive(Debug, Clone, Args)]
pub struct ReportArgs {
    /// Results that the other commands wrote with --json; several are combined.
    #[arg(long, value_name = "FILE", required = true)]
    pub json: Vec<PathBuf>,
    /// Figures that scripts/bench-vs-java.sh wrote with --json.
    #[arg(long, value_name = "FILE")]
    pub bench: Option<PathBuf>,
    /// Write the page to this file; "-" is standard output.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Write the combined result to this file; "-" is standard output.
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Print no table.
    #[arg(long)]
    pub quiet: bool,
}

/// Returns true if all differences are explained.
pub(super) fn run(args: &ReportArgs) -> anyhow::Result<bool> {
    let mut report = Report::default();
    for path in &args.json {
        let one = Report::from_json(&read_json(path)?);
        report.merge(one.map_err(|error| anyhow!("{}: {error}", path.display()))?);
    }
    let bench = args.bench.as_deref().map(read_json).transpose()?;
    if let Some(path) = &args.html {
        write(path, &page(&report, bench.as_ref()))?;
    }
    if let Some(path) = &args.out {
        write_json(&report, path)?;
    }
    if !args.quiet {
        print(table(&report))?;
    }
    Ok(report.is_equal())
}

/// Writes the report to `json` if it is given, and to the terminal unless the JSON goes there.
/// Returns true if all differences are explained.
pub(super) fn publish(report: &Report, json: Option<&Path>) -> anyhow::Result<bool> {
    if let Some(path) = json {
        write_json(report, path)?;
    }
    if json != Some(Path::new("-")) {
        print(table(report))?;
    }
    Ok(report.is_equal())
}

/// Writes a report as JSON; "-" is standard output.
pub(super) fn write_json(report: &Report, path: &Path) -> anyhow::Result<()> {
    let text = serde_json::to_string_pretty(&report.to_json())?;
    write(path, &format!("{text}\n"))
}

fn read_json(path: &Path) -> anyhow::Result<Value> {
    check_fits(path, JSON_MEMORY_FACTOR)?;
    let text = fs::read_to_string(path).with_context(|| path.display().to_string())?;
    serde_json::from_str(&text).with_context(|| path.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::launch::side::SideInfo;
    use crate::compare::report::Row;

    #[test]
    fn files_are_put_together_and_the_exit_tells_of_differences() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        let report = |name: &str, different| Report {
            left: SideInfo { name: "java".into(), ..SideInfo::default() },
            rows: vec![Row {
                name: name.into(),
                operations: 5,
                same: 5 - different,
                different,
                ..Row::default()
            }],
            ..Report::default()
        };
        write_json(&report("good", 0), &path("good.json")).unwrap();
        write_json(&report("bad", 2), &path("bad.json")).unwrap();
        let args = |names: &[&str]| ReportArgs {
            json: names.iter().map(|name| path(name)).collect(),
            bench: None,
            html: Some(path("page.html")),
            out: Some(path("all.json")),
            quiet: true,
        };
        assert!(run(&args(&["good.json"])).unwrap());
        assert!(!run(&args(&["good.json", "bad.json"])).unwrap());
        let all = Report::from_json(&read_json(&path("all.json")).unwrap()).unwrap();
        assert_eq!((all.rows.len(), all.unexplained()), (2, 2));
        assert!(fs::read_to_string(path("page.html")).unwrap().contains("2 unexplained"));
        assert!(run(&args(&["page.html"])).is_err());
    }
}
