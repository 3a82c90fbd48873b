//! The result of a rehearsal, as one screen or as JSON. It has paths and counts, but no values.

use std::time::Duration;

use serde_json::{Map, Value, json};

use crate::common::os::process::Process;
use crate::common::text::table::aligned;

/// The exit code of a rehearsal that could not run.
pub(super) const REFUSED: u8 = 2;
/// Of each list of a step that compares data. The JSON has all.
const LINES_SHOWN: usize = 10;
const NEVER_CHECKED: [&str; 2] = [
    "TLS and SASL handshakes, elections and replication: the copies ran alone, in plain text",
    "the other members, and the speed under your load",
];

/// The steps, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    Configuration,
    Files,
    Trees,
    WayBack,
    Start,
    Replay,
}

impl Step {
    const ALL: [Step; 6] =
        [Step::Configuration, Step::Files, Step::Trees, Step::WayBack, Step::Start, Step::Replay];

    pub(super) fn name(self) -> &'static str {
        match self {
            Step::Configuration => "configuration",
            Step::Files => "files",
            Step::Trees => "trees",
            Step::WayBack => "way-back",
            Step::Start => "start",
            Step::Replay => "replay",
        }
    }
}

/// What a step has found.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// How much it has compared.
    pub counts: Vec<(&'static str, u64)>,
    /// Any of them fails the step.
    pub problems: Vec<String>,
    pub warnings: Vec<String>,
}

/// The start of a server on the copy.
#[derive(Debug)]
pub(super) struct Start {
    pub server: String,
    pub version: Option<String>,
    pub time: Duration,
    pub resident_bytes: u64,
}

#[derive(Debug, Default)]
pub(super) struct Report {
    steps: Vec<(Step, Findings)>,
    pub starts: Vec<Start>,
    pub not_checked: Vec<String>,
    /// What was observed of the running Java server.
    pub java_facts: Vec<String>,
    /// The differences that `--accept` has named.
    pub accepted: Vec<String>,
    /// The lines that remove problems and warnings, by their files.
    pub lines_to_add: Map<String, Value>,
    /// The same for people.
    pub advice: String,
    /// Whether the files and settings were compared with a running Java server.
    pub is_beside_java: bool,
    /// Why the rehearsal could not go on. It says nothing about the migration.
    refusal: Option<String>,
}

impl Report {
    /// Adds a step, for which an error is a problem too. Returns whether it has passed.
    pub(super) fn add(&mut self, step: Step, found: anyhow::Result<Findings>) -> bool {
        let failed =
            |error| Findings { problems: vec![format!("{error:#}")], ..Findings::default() };
        self.steps.push((step, found.unwrap_or_else(failed)));
        self.result(step) == "passed"
    }

    pub(super) fn refused(self, error: &anyhow::Error) -> Report {
        Report { refusal: Some(format!("{error:#}")), ..self }
    }

    pub(super) fn exit_code(&self) -> u8 {
        match self.steps.iter().any(|(_, found)| !found.problems.is_empty()) {
            true => 1,
            false if self.refusal.is_some() => REFUSED,
            false => {
                assert!(
                    self.findings(Step::WayBack).is_some(),
                    "only a failure ends the steps early"
                );
                0
            }
        }
    }

    fn findings(&self, step: Step) -> Option<&Findings> {
        self.steps.iter().find(|(done, _)| *done == step).map(|(_, found)| found)
    }

    fn result(&self, step: Step) -> &'static str {
        self.findings(step)
            .map_or("not run", |it| if it.problems.is_empty() { "passed" } else { "failed" })
    }

    fn all_not_checked(&self) -> Vec<String> {
        self.not_checked.iter().cloned().chain(NEVER_CHECKED.map(str::to_owned)).collect()
    }

    pub(super) fn text(&self) -> String {
        let verdict = match (&self.refusal, self.exit_code()) {
            (Some(why), REFUSED) => format!("Cannot rehearse: {}\n", visible(why)),
            (Some(why), _) => {
                format!("NOT READY. The rehearsal has ended early: {}\n", visible(why))
            }
            (None, 0) if !self.is_beside_java => {
                "READY for these files only. No running Java server was compared, so a lost flag or a \
                 lost newest log would not show.\n".to_owned()
            }
            (None, 0) => {
                "READY: zabkeeper reads these data as Java does, and Java reads them back.\n"
                    .to_owned()
            }
            (None, _) => "NOT READY.\n".to_owned(),
        };
        if self.steps.is_empty() {
            return verdict;
        }
        let steps = Step::ALL.map(|step| {
            let counts = self.findings(step).into_iter().flat_map(|found| &found.counts);
            let counts = Vec::from_iter(counts.map(|(what, count)| format!("{count} {what}")));
            [step.name().to_owned(), self.result(step).to_owned(), counts.join(", ")]
        });
        let starts = self.starts.iter().map(|start| {
            let name = format!("{} {}", start.server, start.version.as_deref().unwrap_or_default());
            [
                name,
                format!("{:.1} s", start.time.as_secs_f64()),
                format!("{} MiB", start.resident_bytes >> 20),
            ]
        });
        let mut text = String::new();
        for (title, lines) in [
            ("The running Java server", self.java_facts.clone()),
            ("Steps", aligned(&steps, |_| false)),
            (
                "Start time at a low priority, and memory",
                aligned(&Vec::from_iter(starts), |column| column > 0),
            ),
            ("Not checked", self.all_not_checked()),
            ("Accepted", self.accepted.clone()),
            ("Warnings", self.lines(|found| &found.warnings)),
            ("To change", self.lines(|found| &found.problems)),
        ] {
            if !lines.is_empty() {
                let lines = lines.iter().map(|line| format!("  {}\n", visible(line.trim_end())));
                text += &format!("{title}:\n{}\n", String::from_iter(lines));
            }
        }
        if !self.advice.is_empty() {
            text += &format!("{}\n", self.advice);
        }
        text + &verdict
    }

    fn lines(&self, list: fn(&Findings) -> &Vec<String>) -> Vec<String> {
        let mut lines = Vec::new();
        for (step, found) in &self.steps {
            let name = step.name();
            let all = list(found);
            let is_about_settings = matches!(step, Step::Configuration | Step::Start);
            let shown = if is_about_settings { all.len() } else { LINES_SHOWN };
            lines.extend(all.iter().take(shown).map(|line| format!("{name}: {line}")));
            if all.len() > shown {
                lines.push(format!("{name}: --json shows {} more", all.len() - shown));
            }
        }
        lines
    }

    pub(super) fn json(&self) -> Value {
        let none = Findings::default();
        let steps = Step::ALL.map(|step| {
            let Findings { counts, problems, warnings } = self.findings(step).unwrap_or(&none);
            let counts = Map::from_iter(counts.iter().map(|(what, it)| (what.replace(' ', "_"), json!(it))));
            let result = self.result(step);
            (step.name(), json!({"result": result, "counts": counts, "problems": problems, "warnings": warnings}))
        });
        let starts = self.starts.iter().map(|Start { server, version, time, resident_bytes }| {
            let ms = time.as_millis();
            (server, json!({"version": version, "start_ms": ms, "resident_bytes": resident_bytes}))
        });
        json!({
            "ready": self.exit_code() == 0,
            "beside_java": self.is_beside_java,
            "error": self.refusal,
            "steps": Value::from_iter(steps),
            "servers": Value::from_iter(starts),
            "java": self.java_facts,
            "accepted": self.accepted,
            "lines_to_add": self.lines_to_add,
            "not_checked": self.all_not_checked(),
            "own_peak_bytes": Process::own().status().peak_resident_bytes().ok(),
        })
    }
}

/// Paths come from files, and must not control the terminal.
fn visible(text: &str) -> String {
    text.replace(char::is_control, " ")
}
