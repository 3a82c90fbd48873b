//! Keeps a server that has lost its disk from electing a leader that lacks committed transactions.
//!
//! - A server without data votes for no candidate while another voter may have more
//!   ([`known_histories`](super::known_histories)).
//! - A server does not count votes for a history that it no longer has. In Java it leads with them, and
//!   can truncate the log of a voter that connects late.
//! - A server does not count votes for a candidate that lacks what it knows to be committed. In Java such a
//!   candidate wins if its epoch files are wrong, or if it has lost its logs.

use std::collections::BTreeMap;

use super::known_histories::{Basis, VoterHistory, history_end};
use crate::proto::{Epoch, ServerId, Zxid};
use crate::zab::election::{ElectionView, Notification, OwnHistory, Phase, Rounds};
use crate::zab::{Candidate, ServerState, Vote};

/// The longest notification timeout of a voter without data, while it waits to hear all others.
pub const EMPTY_VOTER_ASK_MS: u64 = 800;

/// Whether the vote is for this server with more history than it has. The others still repeat its
/// earlier vote after it has restarted with an emptied or older disk.
pub(crate) fn is_for_lost_history(rounds: &Rounds, vote: &Vote) -> bool {
    let OwnHistory { current_epoch, last_logged_zxid, .. } = rounds.own();
    // The start of an epoch is in no log, so a restart forgets that zxid without any loss.
    let zxid = if vote.zxid.counter() == 0 { last_logged_zxid } else { vote.zxid };
    vote.id == rounds.my_id() && (vote.peer_epoch, zxid) > (current_epoch, last_logged_zxid)
}

/// Whether the candidate would win by its epoch, although the leader of that epoch must have had `proven`.
pub(crate) fn lacks_committed(rounds: &Rounds, vote: &Vote, proven: Zxid) -> bool {
    let own = rounds.own();
    // An ensemble that has begun without a standalone server never had that server's transactions.
    let is_of_ensemble = proven.epoch() > Epoch(0) && proven <= own.last_logged_zxid;
    is_of_ensemble && vote.peer_epoch > own.epoch_in_file && (Zxid(0)..proven).contains(&vote.zxid)
}

/// A server without its logs votes with its snapshot's epoch, so that a longer history wins. Java does
/// not do that, and would win with a shorter one. Against such a vote this server votes as Java does.
pub(crate) fn outvote_shorter_history(rounds: &mut Rounds, view: &ElectionView, vote: &Vote) {
    let own = rounds.own();
    let wins_by_that = own.current_epoch < vote.peer_epoch && vote.peer_epoch <= own.epoch_in_file;
    let is_shorter = (Zxid(0)..rounds.init_zxid()).contains(&vote.zxid);
    if wins_by_that && is_shorter && vote.state == ServerState::Looking {
        rounds.restart_with_epoch(view, own.epoch_in_file);
    }
}

/// Observers have no vote to withhold, and their zxid is negative.
fn counts_as_empty(rounds: &Rounds) -> bool {
    let zxid = rounds.init_zxid();
    zxid == Zxid(0) || (rounds.own().has_lost_logs && zxid > Zxid(0))
}

/// If this server has no data: one of the `others` that may have more than the candidate.
pub(crate) fn voter_with_more(
    rounds: &Rounds,
    view: &ElectionView,
    others: &[VoterHistory],
    candidate: Candidate,
) -> Option<VoterHistory> {
    if !counts_as_empty(rounds) || !view.valid_voter(candidate.id) {
        return None;
    }
    let end = history_end(candidate.peer_epoch, candidate.zxid);
    others
        .iter()
        .copied()
        .filter(|it| it.sid != candidate.id && it.end > end)
        .max_by_key(|it| (it.end, it.basis))
}

/// A server without data may learn of a longer history after it has voted for another server.
pub(crate) fn revoke_vote_for_stale_candidate(
    rounds: &mut Rounds,
    view: &ElectionView,
    others: &[VoterHistory],
) {
    let has_chosen = rounds.phase() != Phase::Idle && rounds.proposal().id != rounds.my_id();
    if has_chosen && voter_with_more(rounds, view, others, rounds.proposal()).is_some() {
        rounds.restart_in_round(view, rounds.logical_clock().wrapping_add(1));
    }
}

/// When a server without data repeats its vote.
///
/// During a timed wait it does so regularly, because a voter counts as silent only if it is asked. Other
/// waits may last for ever, and each notification restarts the timers of the voters that must elect a leader.
/// So it then asks for the outcome soon after one of them has changed its vote, and backs off as Java does.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Asking {
    last_votes: BTreeMap<ServerId, Vote>,
}

impl Asking {
    /// A voter that returns begins an election, even if it votes as before.
    pub(crate) fn forget(&mut self, sid: ServerId) {
        self.last_votes.remove(&sid);
    }

    /// Called after each event. If a short timer `is_running`, notifications do not restart it.
    pub(crate) fn keep_asking(
        &mut self,
        rounds: &mut Rounds,
        others: &[VoterHistory],
        heard: Option<Notification>,
        is_running: bool,
    ) {
        // A damaged server ignores the election of the others.
        let is_damaged = rounds.own().has_lost_logs && rounds.init_zxid() == Zxid::NONE;
        let unknown = others.iter().find(|it| it.basis != Basis::Shown && counts_as_empty(rounds));
        if !is_damaged && unknown.is_none() || rounds.phase() != Phase::Looking {
            return;
        }
        let is_news = |n: Notification| self.last_votes.insert(n.sid, n.vote) != Some(n.vote);
        if unknown.is_some_and(|it| it.basis == Basis::UnknownForNow) || heard.is_some_and(is_news)
        {
            rounds.limit_timeout(EMPTY_VOTER_ASK_MS);
            rounds.keep_running_timer();
            if !is_running {
                rounds.restart_timer();
            }
        }
    }
}
