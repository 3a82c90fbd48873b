//! The result of `compare faults`, as text and as JSON.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Map, Value, json};

use crate::compare::faults::case::name;
use crate::compare::faults::run::{COMPARED, Measure, shown};
use crate::compare::faults::runner::{Ensemble, Outcome, Series};
use crate::compare::faults::settings::Settings;
use crate::compare::faults::verdict::{Finding, ON_PURPOSE_PAGE, Verdict};

/// All cases of one command.
pub struct FaultReport {
    /// The servers of each ensemble, with their releases.
    pub servers: BTreeMap<Ensemble, String>,
    pub settings: Settings,
    pub outcomes: Vec<Outcome>,
    /// The cases that have yet to run.
    pub cases_left: usize,
    pub took: Duration,
}

impl FaultReport {
    /// Whether all cases ran, and none is worse.
    pub fn has_passed(&self) -> bool {
        let mut all = self.outcomes.iter().flat_map(|outcome| outcome.ensembles.values());
        self.cases_left == 0 && all.all(|series| series.verdict() < Some(Verdict::NotRun))
    }

    /// For the terminal: the verdicts with the measures that differ. Without verdicts, all measures.
    pub fn text(&self) -> String {
        let mut out = String::new();
        for outcome in &self.outcomes {
            out += &format!("{}\n", outcome.case);
            let has_verdicts =
                outcome.ensembles.len() > 1 && outcome.ensembles.contains_key(&Ensemble::Left);
            for (ensemble, series) in &outcome.ensembles {
                let (verdict, lines) = match series.verdict() {
                    Some(verdict) => (verdict.text(), remarks(outcome, series)),
                    None if has_verdicts => continue,
                    None => {
                        let line =
                            |(measure, heading)| format!("{heading}: {}", figure(series, measure));
                        ("measured", COMPARED.map(line).to_vec())
                    }
                };
                out += &format!("  {}: {verdict}\n", self.label(*ensemble));
                out.extend(lines.iter().flat_map(|it| it.lines()).map(|it| format!("    {it}\n")));
            }
        }
        format!("{out}\n{}\n", self.summary())
    }

    /// Everything, with each run.
    pub fn to_json(&self) -> Value {
        let case = |outcome: &Outcome| {
            let ensembles =
                outcome.ensembles.iter().map(|(it, series)| (name(it), series_json(series)));
            Map::from_iter(ensembles.chain([("case".to_owned(), outcome.case.to_string().into())]))
        };
        json!({
            "servers": BTreeMap::from_iter(self.servers.iter().map(|(it, text)| (name(it), text))),
            "settings": self.settings.taken,
            "settings_left_out": self.settings.left_out,
            "cases": Vec::from_iter(self.outcomes.iter().map(case)),
            "cases_left": self.cases_left,
            "passed": self.has_passed(),
            "took_ms": self.took.as_millis() as u64,
        })
    }

    /// `java` or `zabkeeper`, where that tells the sides apart.
    pub(super) fn label(&self, ensemble: Ensemble) -> String {
        let kind = |ensemble| self.servers.get(&ensemble).and_then(|text| text.split(' ').next());
        let is_clear = ensemble != Ensemble::Mixed && kind(Ensemble::Left) != kind(Ensemble::Right);
        kind(ensemble).filter(|_| is_clear).map_or(name(&ensemble), str::to_owned)
    }

    /// The number of each verdict, for each ensemble.
    pub(super) fn summary(&self) -> String {
        let mut out = String::new();
        for ensemble in self.servers.keys() {
            let mut counts = BTreeMap::<Verdict, usize>::new();
            for verdict in
                self.outcomes.iter().filter_map(|it| it.ensembles.get(ensemble)?.verdict())
            {
                *counts.entry(verdict).or_default() += 1;
            }
            let counts =
                Vec::from_iter(counts.iter().map(|(it, count)| format!("{count} {}", it.text())));
            if !counts.is_empty() {
                out += &format!("{}: {}. ", self.label(*ensemble), counts.join(", "));
            }
        }
        if self.cases_left > 0 {
            out += &format!("Cases that have not run: {}. ", self.cases_left);
        }
        format!("{out}It took {} s.", self.took.as_secs())
    }
}

/// The figure of a measure, with its unit.
pub(super) fn figure(series: &Series, measure: Measure) -> String {
    shown(&series.runs, measure).map_or("–".to_owned(), |run| measure.show(run.get(measure)))
}

/// A line for each measure that differs from the control's, with the values of all runs.
pub(super) fn remarks(outcome: &Outcome, series: &Series) -> Vec<String> {
    let remark = |Finding { measure, heading, verdict, reason, worse_runs, .. }: &Finding| {
        let values = |series: &Series| {
            Vec::from_iter(series.runs.iter().map(|run| measure.show(run.get(*measure)))).join(", ")
        };
        let verdict = match (verdict, reason) {
            (Verdict::WorseOnPurpose, Some(reason)) => {
                format!("on purpose: {reason}; {ON_PURPOSE_PAGE}")
            }
            (_, Some(reason)) => (*reason).to_owned(),
            (Verdict::Same, _) if *worse_runs == 0 => return None,
            (Verdict::Same, _) => "not confirmed".to_owned(),
            _ => verdict.text().to_owned(),
        };
        let control = outcome.ensembles.get(&Ensemble::Left);
        let against = control.map_or(String::new(), |it| format!(" against {}", values(it)));
        Some(format!("{heading}: {}{against} ({verdict})", values(series)))
    };
    let is_cut_short = series.runs.iter().any(|run| !run.has_settled);
    let limit =
        is_cut_short.then(|| "a run ended at the time limit, before full recovery".to_owned());
    let retried = series.retried.iter().map(|why| format!("a run was started again: {why}"));
    series
        .findings
        .iter()
        .filter_map(remark)
        .chain(series.kept_logs.iter().map(|dir| format!("the logs are in {}", dir.display())))
        .chain(limit)
        .chain(retried)
        .chain(series.error.clone())
        .collect()
}

fn series_json(series: &Series) -> Value {
    let finding = |it: &Finding| {
        let finding = json!({
            "verdict": it.verdict.text(),
            "heading": it.heading,
            "worse_runs": it.worse_runs,
            "reason": it.reason,
            "see": (it.verdict == Verdict::WorseOnPurpose).then_some(ON_PURPOSE_PAGE),
        });
        (name(&it.measure), finding)
    };
    json!({
        "verdict": series.verdict().map(Verdict::text),
        "error": series.error,
        "kept_logs": Vec::from_iter(series.kept_logs.iter().map(|dir| dir.to_string_lossy())),
        "retried": series.retried,
        "measures": Map::from_iter(series.findings.iter().map(finding)),
        "runs": series.runs,
    })
}
