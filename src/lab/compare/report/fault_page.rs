//! The result of `compare faults` as a page: a matrix of cases and measures, and timelines.

use super::escape::escape;
use super::faults::{FaultReport, figure, remarks};
use super::html::opening;
use crate::compare::faults::run::{COMPARED, Measure, Run, shown};
use crate::compare::faults::runner::Outcome;
use crate::compare::faults::verdict::{ON_PURPOSE_PAGE, Verdict, WORSE_RUNS};

const LABEL_WIDTH: f64 = 110.0;
const PLOT_WIDTH: f64 = 290.0;
const ROW_HEIGHT: usize = 12;

const LEGEND: &str = "<p class=\"legend soft\"><i class=\"fault\"></i>fault <i class=\"served\"></i>served \
    <i class=\"waiting\"></i>waiting <i class=\"away\"></i>no connection <i class=\"lock\"></i>lock held</p>\n";

/// The whole page.
pub fn fault_page(report: &FaultReport) -> String {
    let mut out = opening("What clients notice of faults");
    let mut facts =
        Vec::from_iter(report.servers.iter().map(|(it, text)| (report.label(*it), text.clone())));
    let taken = report.settings.taken.iter().map(|(key, value)| format!("{key}={value}"));
    facts.push(("settings".to_owned(), Vec::from_iter(taken).join(", ")));
    facts.push(("left out".to_owned(), report.settings.left_out.join(", ")));
    for (label, text) in facts.iter().filter(|(_, text)| !text.is_empty()) {
        out += &format!("<p class=\"soft\"><b>{label}</b>: {}</p>\n", escape(text));
    }
    let class = if report.has_passed() { "good" } else { "bad" };
    out += &format!(
        "<p class=\"verdict {class}\">{}</p>\n<p class=\"soft\">Each figure is the median of its \
         runs, and less is better. Worse means that {WORSE_RUNS} runs clearly exceeded every run of \
         the control. For lost writes, missed events and crashes one suffices, and the highest figure \
         is shown. A case's name leads to its timelines; <code>--case</code> runs it again.</p>\n",
        report.summary()
    );
    out += &matrix(report);
    for (number, outcome) in report.outcomes.iter().enumerate() {
        out += &format!("<h2 id=\"case-{number}\" class=\"case\">{}</h2>\n{LEGEND}", outcome.case);
        out += &panels(report, outcome);
    }
    out + "<footer>Written by <code>zabkeeper compare faults</code>. The member with the highest id \
           leads at the start.</footer>\n</main>\n</body>\n</html>\n"
}

fn matrix(report: &FaultReport) -> String {
    let mut out =
        String::from("<div class=\"matrix\"><table>\n<thead><tr><th>ensemble</th><th>verdict</th>");
    out.extend(COMPARED.map(|(_, heading)| format!("<th>{heading}</th>")));
    out += "</tr></thead>\n<tbody>\n";
    for (number, Outcome { case, ensembles }) in report.outcomes.iter().enumerate() {
        out += &format!(
            "<tr class=\"group\"><th colspan=\"{}\"><a href=\"#case-{number}\">{case}</a></th></tr>\n",
            COMPARED.len() + 2
        );
        for (ensemble, series) in ensembles {
            out += &format!(
                "<tr><td>{}</td><td>{}</td>",
                report.label(*ensemble),
                badge(series.verdict())
            );
            for (measure, _) in COMPARED {
                let finding = series.findings.iter().find(|finding| finding.measure == measure);
                let verdict = finding.map(|finding| finding.verdict);
                let (class, title) = verdict.map_or(("", ""), |it| (class(it), it.text()));
                let figure = figure(series, measure);
                out += &format!("<td class=\"n {class}\" title=\"{title}\">{figure}</td>");
            }
            out += "</tr>\n";
        }
    }
    out + "</tbody></table></div>\n"
}

/// The ensembles side by side. Each shows its run for the measure that decided the case.
fn panels(report: &FaultReport, outcome: &Outcome) -> String {
    let findings = outcome.ensembles.values().flat_map(|series| &series.findings);
    let measure =
        findings.rev().max_by_key(|it| it.verdict).map_or(Measure::WriteGapMs, |it| it.measure);
    let runs = outcome.ensembles.values().filter_map(|series| shown(&series.runs, measure));
    let length_ms = runs.map(|run| run.length_ms).fold(1, u64::max);
    let link = format!("<a href=\"{ON_PURPOSE_PAGE}\">{ON_PURPOSE_PAGE}</a>");
    let mut out = String::from("<div class=\"pair\">\n");
    for (ensemble, series) in &outcome.ensembles {
        let (label, badge) = (report.label(*ensemble), badge(series.verdict()));
        out += &format!("<div class=\"panel timeline\"><h3>{label} {badge}</h3>\n");
        out.extend(shown(&series.runs, measure).map(|run| timeline(run, length_ms)));
        for remark in remarks(outcome, series) {
            out += &format!("<p>{}</p>\n", escape(&remark).replace(ON_PURPOSE_PAGE, &link));
        }
        out += "</div>\n";
    }
    out + "</div>\n"
}

fn timeline(run: &Run, length_ms: u64) -> String {
    let x = |at_ms: u64| LABEL_WIDTH + PLOT_WIDTH * at_ms as f64 / length_ms as f64;
    let bottom = run.timeline.len() * ROW_HEIGHT;
    let mut out = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" role=\"img\" aria-label=\"timeline\" \
         viewBox=\"0 0 {} {}\">\n",
        x(length_ms) + 12.0,
        bottom + 18
    );
    for at_ms in (0..=length_ms).step_by(length_ms.div_ceil(35_000) as usize * 5000) {
        out += &format!(
            "<path d=\"M{0:.1} 0V{bottom}\"/><text class=\"tick\" x=\"{0:.1}\" y=\"{1}\">{2} s</text>\n",
            x(at_ms),
            bottom + 9,
            at_ms / 1000
        );
    }
    for ((label, spans), y) in run.timeline.iter().zip((0_usize..).step_by(ROW_HEIGHT)) {
        let (right, middle) = (LABEL_WIDTH - 5.0, y + 5);
        out += &format!("<text class=\"label\" x=\"{right}\" y=\"{middle}\">{label}</text>\n");
        for (state, from, to) in spans {
            out += &format!(
                "<rect class=\"{state}\" x=\"{:.1}\" y=\"{y}\" width=\"{:.1}\" height=\"10\">\
                 <title>{state}: {from} to {to} ms</title></rect>\n",
                x(*from),
                (x(*to) - x(*from)).max(1.5)
            );
        }
    }
    out + "</svg>\n"
}

fn badge(verdict: Option<Verdict>) -> String {
    verdict.map_or(String::new(), |it| {
        format!("<span class=\"badge {}\">{}</span>", class(it), it.text())
    })
}

fn class(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Same => "same",
        Verdict::Better => "better",
        Verdict::WorseOnPurpose => "purpose",
        Verdict::NotRun | Verdict::Worse => "worse",
    }
}
