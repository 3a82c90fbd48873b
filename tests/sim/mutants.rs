//! Historic bugs, added to the parts of a server's driver that keep the order of actions. They test
//! the simulator: if it does not find a bug, it does not check that rule.

use std::fmt;

/// A bug of `known-bugs` that a run can be given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutant {
    /// ZOOKEEPER-4646, 3911, 4785: NEWLEADER is acknowledged before the history is synced to disk.
    AckNewLeaderBeforeSync,
    /// ZOOKEEPER-4643: `currentEpoch` is written before the transactions that belong to it.
    EpochBeforeTxns,
    /// ZOOKEEPER-2845: a server keeps its tree during an election, and votes with the tree's last
    /// zxid.
    VoteWithTheTree,
    /// ZOOKEEPER-4925: transactions of a synchronisation do not come into the committed log.
    HoleInCommittedLog,
    /// ZOOKEEPER-3104: a learner's history is cut before it is put on the list of those who are
    /// sent what follows.
    CutBeforeForwarding,
    /// Proposals are acknowledged before they are synced to disk.
    AckProposalBeforeSync,
    /// `acceptedEpoch` is not written before the epoch is promised.
    PromiseBeforeAcceptedEpoch,
    /// ZOOKEEPER-4712: the next role writes the transactions that the last one had queued for its
    /// log.
    SyncThreadSurvivesItsRole,
    /// A role drops its queue for the log when it ends, although the tree may have those
    /// transactions: a commit can overtake the server's own log.
    DropUnlogged,
    /// At a first start nobody waits for servers that have yet to start, and a leader without a
    /// quorum starts no election when it hears of a better one.
    FirstStartAsFailOver,
    /// A server takes damage to synced data for a torn write, and cuts it off.
    DamageIsCutOff,
    /// Java deletes `.dynamic.next` when it starts, so a second start forgets the pending
    /// configuration.
    NextDeletedAtStart,
    /// A server acknowledges a reconfiguration, and does not know it after a restart.
    AckWithoutNext,
    /// Java's learners activate the configuration of NEWLEADER although it is pending.
    ActivatePendingAtUpToDate,
    /// A reconfiguration needs a quorum of the new configuration only.
    RuleIsNewOnly,
    /// Servers that have a leader adopt the configurations that others name.
    GossipWhileFollowing,
    /// As in Java, learners activate pending configurations, and everybody adopts them.
    GossipFromOne,
    /// ZOOKEEPER-4708: the leader does not find itself in the new configuration, because its name
    /// could not be resolved.
    DesignatedByIp,
    /// A server still counts with a pending configuration that a leader has cut off its log.
    LostLsOnTruncKept,
    /// A server compares its new role with the one that it had in the proposal already, so a promoted
    /// observer goes on observing.
    PromotedObserverStays,
    /// ZOOKEEPER-5088: a follower that begins to serve observers passes on no commits of the proposals
    /// that are outstanding then. Our observers notice, so it needs a patch as well.
    UnseededQueue,
}

impl Mutant {
    /// Those that do harm by themselves.
    pub const ALL: [Mutant; 20] = [
        Mutant::AckNewLeaderBeforeSync,
        Mutant::EpochBeforeTxns,
        Mutant::VoteWithTheTree,
        Mutant::HoleInCommittedLog,
        Mutant::CutBeforeForwarding,
        Mutant::AckProposalBeforeSync,
        Mutant::PromiseBeforeAcceptedEpoch,
        Mutant::SyncThreadSurvivesItsRole,
        Mutant::DropUnlogged,
        Mutant::FirstStartAsFailOver,
        Mutant::DamageIsCutOff,
        Mutant::NextDeletedAtStart,
        Mutant::AckWithoutNext,
        Mutant::ActivatePendingAtUpToDate,
        Mutant::RuleIsNewOnly,
        Mutant::GossipWhileFollowing,
        Mutant::GossipFromOne,
        Mutant::DesignatedByIp,
        Mutant::LostLsOnTruncKept,
        Mutant::PromotedObserverStays,
    ];

    /// Those that need one of the patches in `tests/sim/mutants`, because a core guards against them.
    const GUARDED: [Mutant; 1] = [Mutant::UnseededQueue];

    /// As on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Mutant::AckNewLeaderBeforeSync => "4646-ack-newleader-before-sync",
            Mutant::EpochBeforeTxns => "4643-epoch-before-txns",
            Mutant::VoteWithTheTree => "2845-vote-with-the-tree",
            Mutant::HoleInCommittedLog => "4925-hole-in-committed-log",
            Mutant::CutBeforeForwarding => "3104-cut-before-forwarding",
            Mutant::AckProposalBeforeSync => "ack-proposal-before-sync",
            Mutant::PromiseBeforeAcceptedEpoch => "promise-before-accepted-epoch",
            Mutant::SyncThreadSurvivesItsRole => "4712-sync-thread-survives-its-role",
            Mutant::DropUnlogged => "drop-unlogged",
            Mutant::FirstStartAsFailOver => "first-start-as-fail-over",
            Mutant::DamageIsCutOff => "damage-is-cut-off",
            Mutant::NextDeletedAtStart => "next-deleted-at-start",
            Mutant::AckWithoutNext => "ack-without-next",
            Mutant::ActivatePendingAtUpToDate => "activate-pending-at-uptodate",
            Mutant::RuleIsNewOnly => "rule-is-new-only",
            Mutant::GossipWhileFollowing => "gossip-while-following",
            Mutant::GossipFromOne => "gossip-from-one",
            Mutant::DesignatedByIp => "4708-designated-by-ip",
            Mutant::LostLsOnTruncKept => "lost-ls-on-trunc-kept",
            Mutant::PromotedObserverStays => "promoted-observer-stays",
            Mutant::UnseededQueue => "5088-om-unseeded-queue",
        }
    }

    pub fn of_name(name: &str) -> Option<Mutant> {
        Mutant::ALL.into_iter().chain(Mutant::GUARDED).find(|mutant| mutant.name() == name)
    }
}

impl fmt::Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
