//! A follower that leaves a leader without a quorum, as soon as that can get none any more.
//!
//! Deliberate difference: Java's followers wait for such a leader up to `initLimit`. Of four voters, two
//! may follow a new leader that refuses the others, because it lacks a transaction of theirs. Neither
//! pair is a quorum. Our leaders notice that as well (`leader/epoch_gate`), and Java's do not.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::leader_link::LeaderLink;
use crate::common::sync::{Mutex, Rank};
use crate::proto::ServerId;
use crate::quorum::quorum_peer::QuorumPeer;

/// Listens to voters that look for a leader, until it is dropped.
pub(super) struct QuorumLossWatch {
    peer: Arc<QuorumPeer>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// The voters that look for another leader. They return only to one with a quorum.
    left: BTreeSet<ServerId>,
    cannot_reach_quorum: bool,
    link: Option<Arc<LeaderLink>>,
}

impl QuorumLossWatch {
    /// Begins to listen. Call it when the election is over.
    pub(super) fn listen(peer: &Arc<QuorumPeer>) -> QuorumLossWatch {
        let state = Arc::new(Mutex::new(Rank::Leaf, State::default()));
        let (heard, quorum) = (Arc::clone(&state), Arc::clone(peer.membership().quorum()));
        peer.set_on_looking_voter(Some(Arc::new(move |voter| {
            // With an oracle's permission one follower is enough.
            if !voter.has_left || quorum.committed().has_oracle() {
                return;
            }
            let mut state = heard.lock();
            state.left.insert(voter.sid);
            if state.cannot_reach_quorum || quorum.has_quorum_without(&state.left) {
                return;
            }
            state.cannot_reach_quorum = true;
            let link = state.link.clone();
            drop(state);
            log::info!("Leaving the leader: too many voters look for another one");
            if let Some(link) = link {
                link.close();
            }
        })));
        QuorumLossWatch { peer: Arc::clone(peer), state }
    }

    /// Waits before another attempt to connect. Returns whether to make it.
    pub(super) fn goes_on(&self, wait: Duration) -> bool {
        let is_running = match wait.is_zero() {
            true => self.peer.is_running(),
            false => !self.peer.shutdown().wait_for(wait),
        };
        is_running && !self.state.lock().cannot_reach_quorum
    }

    /// Closes this link when the leader cannot reach a quorum, perhaps at once.
    pub(super) fn connected(&self, link: &Arc<LeaderLink>) {
        let mut state = self.state.lock();
        state.link = Some(Arc::clone(link));
        let cannot_reach_quorum = state.cannot_reach_quorum;
        drop(state);
        if cannot_reach_quorum {
            link.close();
        }
    }
}

impl Drop for QuorumLossWatch {
    fn drop(&mut self) {
        self.peer.set_on_looking_voter(None);
    }
}
