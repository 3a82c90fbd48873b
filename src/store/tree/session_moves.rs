//! The last move of each session to another connection, by the log.
//!
//! A leader logs a move as an error transaction, which Java's servers apply without an effect. So a
//! member that has held a connection through an election knows whether its session has left it.
//! Snapshots lack this table, because a member closes its connections when it loads one.

use std::collections::BTreeMap;

use crate::proto::{Code, SessionId, Txn, TxnHeader, Zxid};

/// The cxid of a move. Java's learners would take the transaction for the answer to a request with
/// the same number, and no client uses this one.
pub const SESSION_MOVE_CXID: i32 = -12;

/// The zxids of the last moves of open sessions.
#[derive(Debug, Default)]
pub(super) struct SessionMoves(BTreeMap<SessionId, Zxid>);

impl SessionMoves {
    pub(super) fn note(&mut self, header: &TxnHeader, txn: &Txn) {
        match txn {
            Txn::Error(error)
                if header.cxid == SESSION_MOVE_CXID && error.err == Code::SessionMoved.as_i32() =>
            {
                self.0.insert(header.client_id, header.zxid);
            }
            Txn::CloseSession(_) => drop(self.0.remove(&header.client_id)),
            _ => {}
        }
    }

    pub(super) fn has_moved_after(&self, session: SessionId, zxid: Zxid) -> bool {
        self.0.get(&session).is_some_and(|moved_at| *moved_at > zxid)
    }
}
