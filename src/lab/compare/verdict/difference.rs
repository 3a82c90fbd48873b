//! Finds the differences between two transcripts of a script.

use std::collections::BTreeSet;

use super::deliberate::{self, Deliberate, StepAnswers};
use super::mask;
use crate::compare::drive::transcript::{Entry, Seen, Transcript};
use crate::compare::script::Script;

/// A difference.
#[derive(Debug, Clone)]
pub struct Difference {
    /// The step whose answers differ.
    pub step: usize,
    /// The text of that step.
    pub request: String,
    /// The left side's answer, as lines; empty if there was none.
    pub left: Vec<String>,
    /// The right side's answer.
    pub right: Vec<String>,
    /// The deliberate difference that explains it.
    pub deliberate: Option<&'static Deliberate>,
}

/// The result of a comparison.
#[derive(Debug, Clone, Default)]
pub struct Compared {
    /// The number of answered steps.
    pub operations: usize,
    /// All differences, in order.
    pub differences: Vec<Difference>,
}

impl Compared {
    /// The first unexplained difference.
    pub fn unexplained(&self) -> Option<&Difference> {
        self.differences.iter().find(|difference| difference.deliberate.is_none())
    }
}

/// The entries of one side during one step.
struct During<'a> {
    transcript: &'a Transcript,
    entries: Vec<&'a Entry>,
}

impl<'a> During<'a> {
    fn step_answers(&'a self) -> StepAnswers<'a> {
        StepAnswers { transcript: self.transcript, entries: &self.entries }
    }

    fn masked(&self) -> Vec<(String, Vec<u8>)> {
        let masked = |entry: &&Entry| (entry.who.to_string(), mask::entry(self.transcript, entry));
        self.entries.iter().map(masked).collect()
    }

    fn lines(&self) -> Vec<String> {
        self.entries.iter().map(|entry| self.transcript.line(entry)).collect()
    }
}

/// Compares step by step. Changes `left` and `right` in one way only: if a deliberate difference
/// has cost one side an additional zxid, later zxids are adjusted.
pub fn compare(script: &Script, left: &mut Transcript, right: &mut Transcript) -> Compared {
    let mut compared = Compared { operations: left.operations, differences: Vec::new() };
    let steps: BTreeSet<usize> =
        left.entries.iter().chain(&right.entries).map(|entry| entry.step).collect();
    for step in steps {
        let (one, other) = (during(left, step), during(right, step));
        if one.masked() == other.masked() {
            continue;
        }
        let request = script.steps.get(step).map_or_else(
            || "(the end: packets in flight, and closeSession)".to_owned(),
            ToString::to_string,
        );
        let (one_lines, other_lines) = differing_lines(&one, &other);
        let deliberate =
            deliberate::explain(script, step, one.step_answers(), other.step_answers());
        let skew = deliberate
            .filter(|found| found.skews_zxids)
            .and_then(|_| skew(&one.entries, &other.entries, left, right));
        compared.differences.push(Difference {
            step,
            request,
            left: one_lines,
            right: other_lines,
            deliberate,
        });
        // Adjust the side that is ahead.
        match skew {
            Some(Skew { left: true, from, by }) => left.names.skews.push((from, by)),
            Some(Skew { left: false, from, by }) => right.names.skews.push((from, by)),
            None => {}
        }
    }
    compared
}

/// Up to this many lines are shown completely. Of more, only those that differ.
const LINES_MAX: usize = 6;

/// The lines of both sides. If there are many, leaves out equal lines in the same place.
fn differing_lines(one: &During<'_>, other: &During<'_>) -> (Vec<String>, Vec<String>) {
    let (mut left, mut right) = (one.lines(), other.lines());
    if left.len() == right.len() && left.len() > LINES_MAX {
        let differs: Vec<bool> =
            one.masked().iter().zip(&other.masked()).map(|(a, b)| a != b).collect();
        let mut keep = differs.iter();
        left.retain(|_| keep.next().copied().unwrap_or(true));
        let mut keep = differs.iter();
        right.retain(|_| keep.next().copied().unwrap_or(true));
    }
    (left, right)
}

fn during(transcript: &Transcript, step: usize) -> During<'_> {
    let entries = mask::in_order(transcript, step);
    During { transcript, entries }
}

/// The zxid from which one side is ahead, and by how much.
struct Skew {
    left: bool,
    from: i64,
    by: i64,
}

/// Determines it from the first reply that differs.
fn skew(
    left_entries: &[&Entry],
    right_entries: &[&Entry],
    left: &Transcript,
    right: &Transcript,
) -> Option<Skew> {
    left_entries.iter().zip(right_entries).find_map(|(one, other)| {
        let (Seen::Packet(one), Seen::Packet(other)) = (&one.seen, &other.seen) else {
            return None;
        };
        let by = right.names.offset(other.header.zxid.0)? - left.names.offset(one.header.zxid.0)?;
        match by {
            0 => None,
            1.. => Some(Skew { left: false, from: other.header.zxid.0, by }),
            _ => Some(Skew { left: true, from: one.header.zxid.0, by: -by }),
        }
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::client::Reply;
    use crate::jute::Jute;
    use crate::proto::messages::{ReplyHeader, WatcherEvent};
    use crate::proto::{Code, OpCode, Zxid};

    fn packet(step: usize, xid: i32, zxid: i64, err: Code, body: Vec<u8>) -> Entry {
        let header = ReplyHeader { xid, zxid: Zxid(zxid), err: err.as_i32() };
        let op = if xid == -1 { 0 } else { OpCode::CheckWatches.as_i32() };
        let seen = Seen::Packet(Reply { header, body });
        Entry { step, who: Arc::from("a"), answers: step, op, seen }
    }

    fn event(step: usize, zxid: i64, path: &str) -> Entry {
        let event = WatcherEvent { event_type: 3, state: 3, path: path.to_owned() };
        packet(step, -1, zxid, Code::Ok, event.to_bytes())
    }

    fn reply(step: usize, err: Code) -> Entry {
        packet(step, 1, 0, err, Vec::new())
    }

    /// Which deliberate differences explain the answers to a setWatches and two checkWatches.
    fn explained(java: Vec<Entry>, here: Vec<Entry>) -> Vec<Option<&'static str>> {
        let text = r#"a open 20000
            a setWatches +0 ["/t/n"] [] []
            a checkWatches "/t/n" 2
            a checkWatches "/t/m" 2"#;
        let script = text.parse().unwrap();
        let [mut java, mut here] =
            [java, here].map(|entries| Transcript { entries, ..Transcript::default() });
        let compared = compare(&script, &mut java, &mut here);
        compared.differences.iter().map(|one| one.deliberate.map(|found| found.id)).collect()
    }

    #[test]
    fn an_event_that_set_watches_kept_back_may_come_later_once() {
        const MEANT: Option<&str> = Some("hidden-set-watches");
        let told = || vec![event(1, -1, "/t/n"), reply(1, Code::Ok)];
        let with = |mut first: Vec<Entry>, rest: Vec<Entry>| {
            first.extend(rest);
            first
        };
        let ok = |step| reply(step, Code::Ok);
        let late = |step, path| vec![event(step, 7, path), ok(step)];
        let java = || with(told(), vec![ok(2), ok(3)]);
        let here = |second, third| with(with(vec![ok(1)], second), third);
        assert_eq!(explained(java(), here(late(2, "/t/n"), vec![ok(3)])), [MEANT, MEANT]);
        assert_eq!(explained(java(), here(vec![ok(2)], late(3, "/t/n"))), [MEANT, MEANT]);
        assert_eq!(explained(java(), here(late(2, "/t/m"), vec![ok(3)])), [MEANT, None]);
        let twice = here(late(2, "/t/n"), late(3, "/t/n"));
        assert_eq!(explained(java(), twice), [MEANT, MEANT, None]);
    }

    #[test]
    fn the_watch_of_a_hidden_node_is_there_until_then() {
        const MEANT: Option<&str> = Some("hidden-set-watches");
        let answers = |second, third| vec![reply(2, second), reply(3, third)];
        let java = |rest: Vec<Entry>| {
            [event(1, -1, "/t/n"), reply(1, Code::Ok)].into_iter().chain(rest).collect()
        };
        let here = |rest: Vec<Entry>| std::iter::once(reply(1, Code::Ok)).chain(rest).collect();
        let (ok, none) = (Code::Ok, Code::NoWatcher);
        assert_eq!(explained(java(answers(none, none)), here(answers(ok, none))), [MEANT, MEANT]);
        assert_eq!(explained(java(answers(none, none)), here(answers(none, ok))), [MEANT, None]);
        assert_eq!(explained(java(answers(ok, none)), here(answers(none, none))), [MEANT, None]);
    }
}
