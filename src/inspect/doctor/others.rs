//! The help that the other members of an ensemble can give to a server whose own files are
//! incomplete.

use super::repair::{CopySourceMember, Repair};

/// The state of the other members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Others {
    /// The server has no others.
    None,
    /// It is not known.
    Unknown,
    /// These are sound, and have a quorum without this server.
    Suffice(Vec<String>),
    /// The sound ones have no quorum. Names the newest of them, if it shows as much as all others.
    TooFew(Option<CopySourceMember>),
}

impl Others {
    /// The repair of a server whose own files do not have everything any more.
    pub(super) fn help(&self, alone: Repair) -> Repair {
        self.help_or(|| alone)
    }

    /// The same, if it takes time to find out what the server can do alone.
    pub(super) fn help_or(&self, alone: impl FnOnce() -> Repair) -> Repair {
        match self {
            Others::None | Others::TooFew(None) => alone(),
            Others::Unknown => Repair::Resync(None),
            Others::Suffice(names) => Repair::Resync(Some(names.clone())),
            Others::TooFew(Some(newest)) => Repair::CopyFrom(newest.clone()),
        }
    }
}
