//! What one side did in a story, and the text in which that is recorded.
//!
//! The text has each step on a line, followed by what was observed, with `  | ` before each line.

use std::fmt;

use anyhow::{Context, Result, ensure};

use super::model::{Story, TREE_STEP};
use crate::compare::protocol::Recording;

const PREFIX: &str = "  |";
/// In place of a tree, before the server's state.
pub(super) const NOT_READ: &str = "not read: ";
/// Far more than a story gives within its limit of messages. A line may take 200 bytes in memory.
const LINES_MAX: usize = 500_000;

/// A step has missed its deadline.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Late(pub String);

/// One run of a story on one side.
#[derive(Debug, Clone)]
pub struct Run {
    pub outcome: Outcome,
    /// `None` if the messages are unknown.
    pub recording: Option<Recording>,
}

/// An observation for each step, and then one for each member's tree. It is shorter if a step could not
/// be carried out.
#[derive(Debug, Clone, Default)]
pub struct Outcome(pub Vec<Observation>);

/// What a step has shown.
#[derive(Debug, Clone, Default)]
pub struct Observation {
    pub step: String,
    /// The line in the story's file, if it is known.
    pub line: Option<usize>,
    /// What is compared. Invariant: no line has a control character, or ends with a blank.
    pub lines: Vec<String>,
    /// What helps to understand it, such as the end of a log. It is neither compared nor recorded.
    pub notes: Vec<String>,
    /// Whether the step could not be carried out, or its expectation was not met.
    pub has_failed: bool,
    /// Whether the story has dropped a connection that the server might have kept.
    pub has_dropped_connection: bool,
    /// Whether its request could not be sent.
    pub is_unsent: bool,
    /// Whether it has failed by its deadline, which a slow machine can cause.
    pub is_late: bool,
}

impl Observation {
    pub(super) fn add(&mut self, text: &str) {
        self.lines.extend(text.lines().map(printable));
    }

    pub(super) fn note(&mut self, text: &str) {
        self.notes.extend(text.lines().map(printable));
    }

    pub(super) fn fail(&mut self, why: &str) {
        self.has_failed = true;
        self.add(&format!("FAILED: {why}"));
    }

    /// The server's id, if this stands for a tree that was not read.
    pub(super) fn unread_tree(&self) -> Option<&str> {
        let id = self.step.strip_prefix(TREE_STEP)?.trim();
        self.lines.first()?.starts_with(NOT_READ).then_some(id)
    }

    /// The step with the number of its line.
    pub fn title(&self) -> String {
        self.line.map_or_else(|| self.step.clone(), |line| format!("line {line}: {}", self.step))
    }
}

impl Outcome {
    /// Whether it has just the steps of this story, and a tree for each server.
    pub fn belongs_to(&self, story: &Story) -> bool {
        self.0.split_at_checked(story.steps.len()).is_some_and(|(steps, trees)| {
            steps.iter().zip(&story.steps).all(|(seen, step)| seen.step == step.text)
                && trees.len() == story.last_size()
                && trees.iter().all(|seen| seen.step.starts_with(TREE_STEP))
        })
    }

    /// Reads what `Display` has written.
    pub fn parse(text: &str) -> Result<Outcome> {
        ensure!(text.lines().count() <= LINES_MAX, "it has more than {LINES_MAX} lines");
        let mut observations = Vec::<Observation>::new();
        for line in text.lines().filter(|line| !line.trim().is_empty() && !line.starts_with('#')) {
            match line.strip_prefix(PREFIX) {
                Some(text) => {
                    let last = observations.last_mut().context("it does not begin with a step")?;
                    last.lines.push(printable(text.strip_prefix(' ').unwrap_or(text)));
                }
                None => observations
                    .push(Observation { step: printable(line), ..Observation::default() }),
            }
        }
        Ok(Outcome(observations))
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for observation in &self.0 {
            writeln!(f, "{}", observation.step)?;
            for line in &observation.lines {
                writeln!(f, "{}", format!("{PREFIX} {line}").trim_end())?;
            }
        }
        Ok(())
    }
}

fn printable(line: &str) -> String {
    let shown = |c: char| if c.is_control() { c.escape_default().to_string() } else { c.into() };
    line.trim_end().chars().map(shown).collect()
}
