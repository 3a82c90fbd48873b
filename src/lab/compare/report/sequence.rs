//! The messages of a story on both sides, as data and as two sequence diagrams beside each other.

use serde_json::{Value, json};

use super::escape::escape;
use crate::compare::protocol::{Entry, Pairing, Story, Verdict};
use crate::trace::Line;
use crate::trace::diagram::{Lanes, ROW};

const SAME: &str = "same";
const TIMING: &str = "timing";
const DIFFERENT: &str = "different";

/// One story.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sequence {
    /// The name of its row in the report.
    name: String,
    pairs: Vec<DrawnPair>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct DrawnPair {
    step: String,
    from: u16,
    to: u16,
    /// A summary, and on further lines what differs. Empty if this side lacks the message.
    left: String,
    right: String,
    /// `same`, `timing`, `different`, or the ids of deliberate differences with blanks between them.
    verdict: String,
    is_periodic: bool,
}

impl Sequence {
    pub fn of(name: &str, story: &Story, pairs: &[Pairing]) -> Sequence {
        let drawn = |pair: &Pairing| {
            let message = &pair.left.as_ref().or(pair.right.as_ref())?.message;
            let rules = pair.rules().join(" ");
            let verdict = match pair.verdict() {
                Verdict::Same => SAME,
                Verdict::Timing => TIMING,
                Verdict::Deliberate => &rules,
                Verdict::Different => DIFFERENT,
            };
            Some(DrawnPair {
                step: format!("{}. {}", pair.step + 1, story.steps.get(pair.step)?),
                from: message.from,
                to: message.to,
                left: label(pair.left.as_ref(), pair.right.as_ref()),
                right: label(pair.right.as_ref(), pair.left.as_ref()),
                verdict: verdict.to_owned(),
                is_periodic: message.content.is_periodic(),
            })
        };
        Sequence { name: name.to_owned(), pairs: pairs.iter().filter_map(drawn).collect() }
    }

    /// The number of messages with this verdict.
    pub(super) fn count(&self, verdict: &str) -> u64 {
        self.pairs.iter().filter(|pair| pair.verdict.split(' ').any(|it| it == verdict)).count()
            as u64
    }

    pub(super) fn to_json(&self) -> Value {
        let message = |pair: &DrawnPair| {
            json!({
                "step": pair.step,
                "from": pair.from,
                "to": pair.to,
                "left": pair.left,
                "right": pair.right,
                "verdict": pair.verdict,
                "periodic": pair.is_periodic,
            })
        };
        json!({ "name": self.name, "messages": Vec::from_iter(self.pairs.iter().map(message)) })
    }

    pub(super) fn from_json(value: &Value) -> Option<Sequence> {
        let pair = |value: &Value| {
            let text = |name| Some(value.get(name)?.as_str()?.to_owned());
            let id = |name| value.get(name)?.as_u64()?.try_into().ok();
            Some(DrawnPair {
                step: text("step")?,
                from: id("from")?,
                to: id("to")?,
                left: text("left")?,
                right: text("right")?,
                verdict: text("verdict")?,
                is_periodic: value.get("periodic")?.as_bool()?,
            })
        };
        let pairs = value.get("messages")?.as_array()?.iter().map(pair).collect::<Option<_>>()?;
        Some(Sequence { name: value.get("name")?.as_str()?.to_owned(), pairs })
    }

    fn html(&self, sides: [&str; 2], is_open: bool) -> String {
        let lanes = Lanes::new(self.pairs.iter().flat_map(|pair| [pair.from, pair.to]));
        let open = if is_open { " open=\"open\"" } else { "" };
        let badge = match self.count(DIFFERENT) {
            0 => String::new(),
            count => format!(" <span class=\"badge worse\">{count} unexplained</span>"),
        };
        let heads =
            sides.map(|side| format!("{}<th>{}</th>", cell(&lanes, &lanes.heads()), escape(side)));
        let mut out = format!(
            "<details{open}><summary><b>{}</b>{badge}</summary><div class=\"sequence\"><table>\n\
             <thead><tr>{}<th class=\"mark\">Difference</th></tr></thead>\n<tbody>\n",
            escape(&self.name),
            heads.concat(),
        );
        let mut step = "";
        for pair in &self.pairs {
            if pair.step != step {
                step = &pair.step;
                out +=
                    &format!("<tr class=\"group\"><th colspan=\"5\">{}</th></tr>\n", escape(step));
            }
            if !pair.is_periodic || pair.verdict == DIFFERENT {
                out += &pair.html(&lanes);
            }
        }
        out + "</tbody></table></div></details>\n"
    }
}

impl DrawnPair {
    fn html(&self, lanes: &Lanes) -> String {
        let side = |text: &String| {
            let arrow =
                if text.is_empty() { String::new() } else { lanes.arrow(self.from, self.to, 0) };
            format!(
                "{}<td class=\"mono\">{}</td>",
                cell(lanes, &(lanes.lines(0) + &arrow)),
                escape(text)
            )
        };
        let class = match self.verdict.as_str() {
            known @ (SAME | TIMING | DIFFERENT) => known,
            _ => "purpose",
        };
        let link = |id| format!("<a href=\"#{0}\">{0}</a> ", escape(id));
        let mark = match class {
            SAME => String::new(),
            TIMING | DIFFERENT => class.to_owned(),
            _ => self.verdict.split(' ').map(link).collect(),
        };
        format!(
            "<tr class=\"{class}\">{}{}<td>{mark}</td></tr>\n",
            side(&self.left),
            side(&self.right)
        )
    }
}

/// The part of the page with all stories. The first that differs is unfolded, or else the first.
pub(super) fn section(sequences: &[Sequence], sides: [&str; 2]) -> String {
    if sequences.is_empty() {
        return String::new();
    }
    let mut out = String::from(
        "<h2 id=\"protocol\">The election and Zab, message by message</h2>\n<p class=\"soft\">Each \
         member is a vertical line. The rows have the order of the left side. Yellow ones differ on \
         purpose, red ones are unexplained, and grey ones depend on timing. Pings are drawn only if \
         they differ.</p>\n",
    );
    let unfolded = sequences.iter().position(|it| it.count(DIFFERENT) > 0).unwrap_or(0);
    for (index, sequence) in sequences.iter().enumerate() {
        out += &sequence.html(sides, index == unfolded);
    }
    out
}

fn cell(lanes: &Lanes, drawing: &str) -> String {
    format!(
        "<td class=\"lanes\" style=\"width: {0}px\"><svg xmlns=\"http://www.w3.org/2000/svg\" \
         width=\"{0}\" height=\"{ROW}\">{drawing}</svg></td>",
        lanes.width()
    )
}

fn label(entry: Option<&Entry>, other: Option<&Entry>) -> String {
    let Some(entry) = entry else { return String::new() };
    let mut lines = vec![Line::of(&entry.message).summary()];
    if other.is_some() {
        lines.extend(entry.details_beside(other));
    }
    lines.join("\n")
}
