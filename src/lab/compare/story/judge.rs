//! Compares the runs of a story, and tells a difference between the sides from one between runs.

use std::collections::BTreeSet;

use super::model::TREE_STEP;
use super::outcome::{Observation, Run};
use crate::compare::protocol::{Pairing, Verdict, compare};

/// A run of each side.
#[derive(Debug, Clone)]
pub struct Runs {
    pub left: Run,
    pub right: Run,
}

/// What a step says about the two sides.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StepVerdict {
    Same,
    /// The left side differs from itself there.
    Timing,
    Different,
    /// On both sides, or by a deadline. Neither shows that the servers differ.
    Failed,
    /// Neither side has shown anything.
    NotCompared,
}

/// The first runs of both sides, judged with the help of later ones.
#[derive(Debug)]
pub struct Comparison<'a> {
    /// As far as both sides have come.
    pub steps: Vec<(&'a Observation, &'a Observation, StepVerdict)>,
    pub messages: Vec<Pairing>,
    first: &'a Runs,
}

impl<'a> Comparison<'a> {
    pub fn of(first: &'a Runs, repeats: &[Runs]) -> Comparison<'a> {
        let mut steps = Vec::new();
        for (index, (left, right)) in
            first.left.outcome.0.iter().zip(&first.right.outcome.0).enumerate()
        {
            let mut again = repeats.iter().filter_map(|runs| runs.left.outcome.0.get(index));
            let verdict = if (left.has_failed && right.has_failed) || left.is_late || right.is_late
            {
                StepVerdict::Failed
            } else if left.has_failed || right.has_failed {
                StepVerdict::Different
            } else if left.lines == right.lines {
                left.unread_tree().map_or(StepVerdict::Same, |_| StepVerdict::NotCompared)
            } else if again.any(|it| it.lines != left.lines && !it.has_failed) {
                StepVerdict::Timing
            } else {
                StepVerdict::Different
            };
            steps.push((left, right, verdict));
        }
        let mut messages = pairs(&first.left, &first.right);
        for runs in repeats.iter().filter(|runs| runs.is_as_long_as(first)) {
            let varying = steps_that_differ(&first.left, &runs.left);
            let repeated = steps_that_differ(&runs.left, &runs.right);
            for pair in &mut messages {
                pair.varies |= varying.contains(&pair.step) || !repeated.contains(&pair.step);
            }
        }
        Comparison { steps, messages, first }
    }

    /// Whether another run could show that a difference is a matter of timing.
    pub fn needs_repeat(&self) -> bool {
        let has_left_failed = self.steps.iter().any(|(left, ..)| left.has_failed);
        let differs = self.steps.iter().any(|(.., verdict)| *verdict == StepVerdict::Different)
            || self.messages.iter().any(|pair| pair.verdict() == Verdict::Different);
        differs && !has_left_failed
    }

    /// What a verdict says nothing about: each a kind, with its details in brackets.
    pub fn not_compared(&self) -> Vec<String> {
        let with = |verdict| self.steps.iter().filter(move |it| it.2 == verdict).map(|it| it.1);
        let place =
            |it: &Observation| it.line.map_or(it.step.clone(), |line| format!("line {line}"));
        let last = self.steps.last().map(|it| it.1).filter(|it| !it.step.starts_with(TREE_STEP));
        let unread = with(StepVerdict::NotCompared).filter_map(Observation::unread_tree);
        let dropping = self.steps.iter().map(|it| it.1).filter(|it| it.has_dropped_connection);
        let unsent = self.steps.iter().map(|it| it.1).filter(|it| it.is_unsent);
        let lacks_messages =
            self.first.left.recording.is_none() || self.first.right.recording.is_none();
        let timed = self.messages.iter().filter(|pair| pair.verdict() == Verdict::Timing).count();
        let kinds = [
            (
                "the later steps and the trees",
                Vec::from_iter(last.map(|it| format!("after {}", place(it)))),
            ),
            ("the trees of servers that take no writes", unread.map(str::to_owned).collect()),
            ("requests that were not sent", unsent.map(place).collect()),
            ("answers that depend on timing", with(StepVerdict::Timing).map(place).collect()),
            ("whether connections outlive a change of roles", dropping.map(place).collect()),
            ("all messages", Vec::from_iter(lacks_messages.then(|| "not recorded".into()))),
            (
                "single messages that depend on timing",
                Vec::from_iter((timed > 0).then(|| timed.to_string())),
            ),
        ];
        let present = kinds.into_iter().filter(|(_, details)| !details.is_empty());
        let text = |(kind, mut details): (&str, Vec<String>)| {
            details.dedup();
            format!("{kind} ({})", details.join(", "))
        };
        present.map(text).collect()
    }
}

impl Runs {
    /// A run that has ended early excuses nothing.
    fn is_as_long_as(&self, other: &Runs) -> bool {
        self.left.outcome.0.len() >= other.left.outcome.0.len()
            && self.right.outcome.0.len() >= other.right.outcome.0.len()
    }
}

fn pairs(left: &Run, right: &Run) -> Vec<Pairing> {
    let both = left.recording.as_ref().zip(right.recording.as_ref());
    both.map_or_else(Vec::new, |(left, right)| compare(left, right))
}

fn steps_that_differ(left: &Run, right: &Run) -> BTreeSet<usize> {
    let different =
        pairs(left, right).into_iter().filter(|pair| pair.verdict() == Verdict::Different);
    different.map(|pair| pair.step).collect()
}
