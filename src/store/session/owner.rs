//! The server that holds the client's connection of a session (`SessionImpl.owner`,
//! `Request.owner`).

/// The owner of a session. Java stores any object and compares references.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Owner {
    /// Nobody has claimed the session yet, or the request is the server's own.
    #[default]
    Unclaimed,
    /// A connection of this server.
    Me,
    /// A learner, identified by the number of its connection to this leader.
    Learner(u64),
}

impl Owner {
    /// The owner as a number, for an atomic.
    pub(super) const fn as_u64(self) -> u64 {
        match self {
            Owner::Unclaimed => 0,
            Owner::Me => 1,
            Owner::Learner(link) => link.saturating_add(2),
        }
    }

    /// The reverse of [`Owner::as_u64`].
    pub(super) const fn from_u64(number: u64) -> Owner {
        match number {
            0 => Owner::Unclaimed,
            1 => Owner::Me,
            number => Owner::Learner(number - 2),
        }
    }
}
