//! Collects the voters' verdicts on their leader's tree, and acts on them.
//! [`divergence`](crate::guards::divergence) has the rule.
//!
//! The leader tells all learners that have answered of a later confirmation, and an observer master
//! tells its observers. Those that differ are disconnected, and come back for the snapshot.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::common::sync::{Mutex, Rank};
use crate::guards::divergence::{MISMATCHES_IN_A_ROW, TreeDigest, TreeVote, TreeVotes};
use crate::leader::learner_link::LearnerLink;
use crate::leader::learners::Learners;
use crate::links::extensions::Extension;
use crate::peer::quorum_peer::QuorumPeer;
use crate::proto::{ServerId, Zxid};
use crate::server::state::zk_database::ZkDatabase;

/// The votes on the leader's tree in one leadership.
pub(crate) struct TreePoll {
    peer: Arc<QuorumPeer>,
    db: Arc<ZkDatabase>,
    /// Whether the tree was changed without a transaction before this leadership. Then nobody may
    /// compare it.
    has_changed_tree: bool,
    votes: Mutex<TreeVotes>,
    is_copy_confirmed: AtomicBool,
}

/// The consequences of a vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct TreeVerdict {
    /// A quorum has the leader's tree.
    pub is_confirmed: bool,
    /// A quorum has another tree, so the leader must let another server lead.
    pub steps_down: bool,
}

impl TreePoll {
    /// Starts without votes.
    pub(crate) fn new(
        peer: &Arc<QuorumPeer>,
        db: &Arc<ZkDatabase>,
        has_changed_tree: bool,
    ) -> TreePoll {
        let votes = Mutex::new(Rank::Leaf, TreeVotes::default());
        TreePoll {
            peer: Arc::clone(peer),
            db: Arc::clone(db),
            has_changed_tree,
            votes,
            is_copy_confirmed: AtomicBool::new(false),
        }
    }

    /// Forgets the vote of `sid`, which has reconnected and may have another tree.
    pub(crate) fn forget(&self, sid: ServerId) {
        self.votes.lock().forget(sid);
    }

    /// Whether the tree contradicts the digests of its own transactions. Other members may have the
    /// right tree.
    pub(crate) fn contradicts_itself(&self) -> bool {
        let (peer, mismatches) = (&self.peer, self.db.tree().mismatches_in_a_row());
        let repairs = peer.has_guards() && peer.settings().learner.digest_repair_enabled;
        mismatches >= MISMATCHES_IN_A_ROW && repairs && peer.steps_down()
    }

    /// Whether `copiedTree` is due to be removed. The thread that counts a vote must not do that: while it
    /// waited for the disk, it would read no ACK of its learner.
    pub(crate) fn take_confirmation(&self) -> bool {
        self.is_copy_confirmed.swap(false, Ordering::Relaxed)
    }

    fn is_confirmed(&self, votes: &TreeVotes) -> bool {
        let (my_id, is_copied) = (self.peer.my_id(), self.peer.epochs().is_tree_copied());
        votes.is_confirmed(my_id, is_copied, self.peer.membership().quorum())
    }

    /// The current digest for learners to compare their trees with.
    pub(crate) fn digest(&self) -> Option<TreeDigest> {
        let now = self.db.tree().digest_now().filter(|_| self.peer.has_guards())?;
        Some(TreeDigest {
            zxid: now.zxid,
            version: match self.has_changed_tree {
                true => TreeDigest::NOT_COMPARED,
                false => now.digest_version,
            },
            digest: now.digest,
            is_confirmed: self.is_confirmed(&self.votes.lock()),
        })
    }

    /// Called when a learner has compared its tree. Once a quorum has the leader's tree, tells all
    /// `learners`.
    pub(crate) fn compared(
        &self,
        learners: &Learners,
        link: &LearnerLink,
        vote: TreeVote,
    ) -> TreeVerdict {
        let membership = self.peer.membership();
        let is_voter = link.is_participant()
            && !link.sid_probe().is_extra()
            && membership.quorum().is_voter(link.sid());
        if self.has_changed_tree {
            return TreeVerdict::default();
        }
        link.set_tree_vote(vote);
        let mut votes = self.votes.lock();
        if is_voter {
            votes.vote(link.sid(), vote);
        }
        let is_outvoted = is_voter && votes.is_outvoted(membership.quorum());
        let is_confirmed = self.is_confirmed(&votes);
        drop(votes);
        if is_confirmed && vote != TreeVote::Differs {
            if is_voter {
                self.is_copy_confirmed
                    .store(self.peer.epochs().is_tree_copied(), Ordering::Relaxed);
                learners.all().iter().for_each(|link| tell_confirmed(link));
            } else {
                tell_confirmed(link);
            }
        }
        let steps_down = is_outvoted && self.peer.steps_down();
        TreeVerdict { is_confirmed, steps_down }
    }
}

/// Tells a learner that has compared its tree that a quorum has its master's, once.
pub(crate) fn tell_confirmed(link: &LearnerLink) {
    match link.take_tree_vote() {
        // It will reconnect and take the tree.
        Some(TreeVote::Differs) => link.close(),
        // A copy gets its vote back, and an observer master tells its observers.
        Some(TreeVote::Agrees | TreeVote::Copied) => {
            link.tell(&Extension::TreeDigest(CONFIRMATION));
        }
        None => {}
    }
}

/// It carries no digest to compare.
const CONFIRMATION: TreeDigest =
    TreeDigest { zxid: Zxid(0), version: TreeDigest::NOT_COMPARED, digest: 0, is_confirmed: true };
