//! `Places`: the znodes that a finding concerns, as their number and a few examples. Pure.

use std::collections::BTreeSet;

use crate::proto::Stat;

const EXAMPLES_MAX: usize = 5;

#[derive(Default)]
pub(super) struct Places {
    count: u64,
    /// Whether each is a leaf, its depth, and its path. High parents concern the most clients.
    examples: BTreeSet<(bool, usize, String)>,
}

impl Places {
    pub(super) fn add(&mut self, path: &str, stat: &Stat) {
        self.count += 1;
        self.examples.insert((stat.num_children == 0, path.matches('/').count(), path.to_owned()));
        if self.examples.len() > EXAMPLES_MAX {
            self.examples.pop_last();
        }
    }

    /// `None` if there are none.
    pub(super) fn sentence(&self) -> Option<String> {
        let Places { count, examples } = self;
        let paths = Vec::from_iter(examples.iter().map(|(_, _, path)| path.as_str())).join(", ");
        (*count > 0).then(|| format!("This concerns {count} of the znodes, such as {paths}"))
    }
}
