//! A learner compares its tree with its leader's, and acts on a difference.
//! [`divergence`](crate::guards::divergence) has the rule.

use std::sync::Arc;

use crate::guards::divergence::{DivergenceAction, MISMATCHES_IN_A_ROW, TreeDigest};
use crate::guards::learner_sync::SyncGuards;
use crate::learner::leader_link::LeaderLink;
use crate::links::packet_stream::PacketType;
use crate::peer::quorum_peer::QuorumPeer;
use crate::proto::{ServerId, Zxid};
use crate::server::state::zk_database::ZkDatabase;
use crate::tree::ZxidDigest;
use crate::zab::learner_sync::LearnerKind;

/// The learner has to leave its leader, and come back for a snapshot. The details are logged.
#[derive(Debug, thiserror::Error)]
#[error("the tree of this server is not its leader's")]
pub(crate) struct TreeDiffers;

/// What a learner has found out about its tree in one role.
pub(crate) struct TreeCheck {
    peer: Arc<QuorumPeer>,
    kind: LearnerKind,
    db: Arc<ZkDatabase>,
    /// The last seen value of `digest_mismatches_count`.
    mismatches: i64,
    /// Whether a difference was found.
    has_differed: bool,
    /// Whether the leader has said that a quorum has its tree.
    pub(crate) is_leader_confirmed: bool,
    /// Whether it has said so after the synchronisation, and `copiedTree` is still to be removed.
    is_copy_confirmed: bool,
}

/// The leader, and the connection to it.
pub(crate) type ToLeader<'a> = (ServerId, &'a LeaderLink);

impl TreeCheck {
    pub(crate) fn new(
        peer: &Arc<QuorumPeer>,
        kind: LearnerKind,
        db: &Arc<ZkDatabase>,
    ) -> TreeCheck {
        TreeCheck {
            peer: Arc::clone(peer),
            kind,
            db: Arc::clone(db),
            mismatches: peer.metrics().digest_mismatches_count.get(),
            has_differed: false,
            is_leader_confirmed: false,
            is_copy_confirmed: false,
        }
    }

    /// Whether a quorum has the leader's tree, and nothing says that this one is another.
    pub(crate) fn is_confirmed(&self) -> bool {
        self.is_leader_confirmed && !self.has_differed
    }

    /// True once after a quorum has confirmed the tree that this server has copied.
    pub(crate) fn take_copy_confirmed(&mut self) -> bool {
        std::mem::take(&mut self.is_copy_confirmed)
    }

    /// Called when the leader has sent the digest of its tree.
    pub(crate) fn compare(
        &mut self,
        guards: &SyncGuards,
        has_acknowledged: bool,
        told: TreeDigest,
        leader: ToLeader<'_>,
    ) -> Result<(), TreeDiffers> {
        let TreeDigest { zxid, version: digest_version, digest, is_confirmed } = told;
        self.is_leader_confirmed |= is_confirmed;
        if digest_version == TreeDigest::NOT_COMPARED {
            self.is_copy_confirmed |= is_confirmed && !self.has_differed && has_acknowledged;
            return Ok(());
        }
        let mut tree = self.db.tree_mut();
        let is_same = tree.expect_digest(ZxidDigest { zxid, digest_version, digest });
        let (own, now) = (tree.tree_digest(), tree.digest_now());
        drop(tree);
        if is_same {
            let is_known =
                |now: ZxidDigest| (now.digest_version, now.digest) == (digest_version, digest);
            if !guards.is_own_tree {
                vote(leader, PacketType::TreeCopied);
            } else if now.is_some_and(is_known) {
                if is_confirmed {
                    self.peer.epochs().confirm_copied_tree();
                }
                let is_copy = self.peer.epochs().is_tree_copied();
                vote(leader, if is_copy { PacketType::TreeCopied } else { PacketType::TreeAgrees });
            }
            return Ok(());
        }
        self.peer.metrics().digest_mismatches_count.increment();
        let what = format!("after {zxid} its digest is {own:#x}, the leader's {digest:#x}");
        self.differs(guards, is_confirmed, &what, leader)
    }

    /// Detects a run of wrong digests in the transactions of a follower's leader. Only a leader
    /// that sends the digest of its tree makes exact ones. Java's are predictions that build on
    /// each other, so one wrong prediction makes a row for as long as writes are in flight.
    pub(crate) fn check_transactions(
        &mut self,
        guards: &SyncGuards,
        leader: ToLeader<'_>,
    ) -> Result<(), TreeDiffers> {
        let mismatches = self.peer.metrics().digest_mismatches_count.get();
        if self.has_differed || mismatches == self.mismatches || !guards.is_told_digest {
            return Ok(());
        }
        self.mismatches = mismatches;
        let tree = self.db.tree();
        let (in_a_row, zxid) = (tree.mismatches_in_a_row(), tree.last_processed_zxid());
        drop(tree);
        if in_a_row < MISMATCHES_IN_A_ROW || !self.peer.has_guards() {
            return Ok(());
        }
        let what =
            format!("up to {zxid} the digests of {in_a_row} transactions in a row are wrong");
        // The leader's tree may be the one that has changed since a quorum confirmed it.
        self.differs(guards, false, &what, leader)
    }

    fn differs(
        &mut self,
        guards: &SyncGuards,
        is_confirmed: bool,
        what: &str,
        leader: ToLeader<'_>,
    ) -> Result<(), TreeDiffers> {
        self.has_differed = true;
        let action = self.peer.tree_differs(is_confirmed);
        let head = format!(
            "The tree of this server differs from that of the leader, {}: {what}",
            leader.0
        );
        match action {
            DivergenceAction::TakeSnapshot => {
                log::error!(
                    "{head}. A quorum has the leader's, whose snapshot will take the place of all logs and \
                     snapshots here; these are then set aside in the folders 'replaced'"
                );
                return Err(TreeDiffers);
            }
            DivergenceAction::Tell => {
                log::error!(
                    "{head}. It is served all the same, until a quorum has confirmed one of the two"
                );
                // A tree copied from a leader proves nothing. An observer's answer does not count
                // anyway, and only lets it hear of a confirmation.
                let is_own = guards.is_own_tree && !self.peer.epochs().is_tree_copied();
                if is_own || self.kind != LearnerKind::Follower {
                    vote(leader, PacketType::TreeDiffers);
                }
            }
            DivergenceAction::LogOnly(why) => {
                log::error!("{head}. It is served all the same: {why}")
            }
        }
        Ok(())
    }
}

fn vote((_, link): ToLeader<'_>, vote: PacketType) {
    link.send(&[vote.packet(Zxid(0), None)]);
}
