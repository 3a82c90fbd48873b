//! The rules for the notifications of elections.

use std::collections::BTreeMap;

use zabkeeper::proto::{ServerId, Zxid};
use zabkeeper::quorum::election::notification;
use zabkeeper::quorum::zab::ServerState;

use super::disks::{Disks, Durable};
use super::history::{History, members_in, version_in};
use super::{Verdict, require};
use crate::kernel::process::ProcessId;
use crate::world::members::Sid;

#[derive(Default)]
pub struct Votes {
    /// The highest round that each process has sent.
    rounds: BTreeMap<ProcessId, i64>,
}

impl Votes {
    pub fn on_notification(
        &mut self,
        (sid, process): (Sid, ProcessId),
        receiver: Sid,
        bytes: &[u8],
        history: &mut History,
        disks: &Disks,
    ) -> Verdict {
        let message =
            notification::decode(bytes).map_err(|error| ("well-formed", error.to_string()))?;
        let config = message.config.unwrap_or_default();
        history.activate(version_in(&config), &disks.ends())?;
        if !members_in(&config).voters().contains(&receiver) {
            return Ok(()); // As in Java, others are told the result of the last election.
        }
        // A notification may wait for a connection or be repeated, while the log grows. So only the
        // first of a round counts.
        let (vote, round) = (message.vote, self.rounds.entry(process).or_default());
        let is_first = vote.election_epoch > *round;
        *round = vote.election_epoch.max(*round);
        let Durable { end, current_epoch, .. } = disks.of(sid);
        let is_own = vote.state == ServerState::Looking && vote.id == ServerId(sid.into());
        if is_first && is_own && vote.peer_epoch == current_epoch && vote.zxid >= Zxid(0) {
            // It may have taken over a vote for itself from before its log was cut.
            require!(
                history.transaction(vote.zxid) >= end,
                "names-end-of-log",
                "votes with {}, but its disk ends with {end}",
                vote.zxid
            );
        }
        Ok(())
    }
}
