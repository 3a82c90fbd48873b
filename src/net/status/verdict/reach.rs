//! Whether a follower can connect to other followers, and how `srvr` tells that. Nothing else uses
//! those links before the leader is lost.

use std::collections::BTreeMap;
use std::fmt;

use crate::proto::ServerId;

/// The result for one other voter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ports {
    /// Its election port accepts, and its quorum port accepts or refuses: only a leader listens there.
    Open,
    /// Its election port does not accept.
    ElectionClosed,
    /// Its quorum port does not answer.
    QuorumClosed,
}

impl Ports {
    const ALL: [Ports; 3] = [Ports::Open, Ports::ElectionClosed, Ports::QuorumClosed];

    /// The word in `srvr`.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Ports::Open => "open",
            Ports::ElectionClosed => "election port",
            Ports::QuorumClosed => "quorum port",
        }
    }
}

/// The voters that a follower has tried.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Reach(pub BTreeMap<ServerId, Ports>);

impl Reach {
    const ARGUMENT: &str = " reach";

    /// What follows `srvr` in the same packet to ask for these voters.
    #[must_use]
    pub fn question(ids: &[ServerId]) -> String {
        ids.iter().fold(Self::ARGUMENT.to_owned(), |text, id| format!("{text} {id}"))
    }

    /// The voters that these bytes after `srvr` ask for.
    #[must_use]
    pub fn asked(bytes: &[u8]) -> Vec<ServerId> {
        let ids = str::from_utf8(bytes).ok().and_then(|text| text.strip_prefix(Self::ARGUMENT));
        let ids = ids.into_iter().flat_map(str::split_whitespace);
        ids.filter_map(|id| id.parse().ok().map(ServerId)).collect()
    }

    /// Reads an answer to `srvr`.
    pub(super) fn parse(answer: &str) -> Reach {
        let read = |line: &str| {
            let (id, name) = line.strip_prefix("Reach ")?.split_once(": ")?;
            Some((ServerId(id.parse().ok()?), Ports::ALL.into_iter().find(|it| it.name() == name)?))
        };
        Reach(answer.lines().filter_map(read).collect())
    }
}

/// The lines for `srvr`.
impl fmt::Display for Reach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(id, ports)| writeln!(f, "Reach {id}: {}", ports.name()))
    }
}
