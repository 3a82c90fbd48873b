//! Decides what a server that looks for a leader makes of a newer configuration in another server's
//! notification (Java: the first part of `WorkerReceiver.run`).
//!
//! Deliberate difference: Java adopts every newer configuration of everybody. But anybody may connect,
//! and Java's servers may have activated one that was never committed (see
//! [`learner_sync`](crate::zab::learner_sync)). Voters that adopt it lose their votes, and its members may
//! elect a leader that has no data. So here one of these must prove that the configuration was
//! committed:
//!
//! - A server that [this one knows](Membership::knows) confirms it, or one that has authenticated.
//! - Its voters that confirm it are a quorum, with this server if that is one of them. This server may
//!   know none of them, if all others were replaced while it was away.
//! - An ensemble runs with it: its leader and a quorum of its voters say so.
//! - This server has the reconfiguration in its log, and so many voters of the old configuration
//!   have the new one in effect that the rest is no quorum. Then nobody can go on with the old one,
//!   and the log has everything that was committed with it.
//!
//! A server *confirms* a configuration that it has in effect, if it runs our code, which activates
//! only committed ones, or if the version has the counter 0. A leader has given such a version to
//! the members of the configuration files, and servers activate it only after a quorum has
//! acknowledged that.
//!
//! A single unknown server that needs nobody else for its quorum proves nothing: it may belong to
//! another ensemble. This guards against mistakes only. Without authentication between servers anybody
//! can use the id of a member.
//!
//! Without a proof the server connects to the voters of that configuration, to hear more. A server that
//! follows a leader of a later epoch proves nothing: it names that leader as soon as it has chosen
//! it, and the leader may still refuse it.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use crate::proto::{ServerId, Zxid};
use crate::verifier::QuorumVerifier;
use crate::zab::Membership;
use crate::zab::{ServerState, Vote};

/// The limit on remembered reports. Ensembles are much smaller.
const REPORTS_MAX: usize = 256;

/// The reaction to a reported configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gossip {
    /// Nothing.
    Ignore,
    /// Connect to its voters, and tell them our vote, so that they answer.
    Dial,
    /// It is in effect. Activate it, and start the election again.
    Adopt,
}

/// Identifies a configuration. Two servers may give one version to different members, if one of them
/// lies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ConfigId {
    version: Zxid,
    lines_hash: u64,
}

impl ConfigId {
    fn of(config: &QuorumVerifier) -> ConfigId {
        let text = config.to_string();
        // The order of the lines differs between servers.
        let mut lines: Vec<&str> = text.lines().collect();
        lines.sort_unstable();
        let mut hasher = DefaultHasher::new();
        lines.hash(&mut hasher);
        ConfigId { version: config.version(), lines_hash: hasher.finish() }
    }
}

/// The configuration that another server has in effect.
#[derive(Debug, Clone, Copy)]
struct Report {
    config: ConfigId,
    /// Whether the server confirms that it was committed.
    is_confirmed: bool,
    /// With the server's state.
    vote: Vote,
}

/// The newer configurations that others have reported.
#[derive(Debug, Default)]
pub struct ConfigGossip {
    reports: BTreeMap<ServerId, Report>,
    /// Whether only servers that have authenticated can report.
    are_peers_authenticated: bool,
}

impl ConfigGossip {
    /// Starts without reports.
    pub fn new(are_peers_authenticated: bool) -> ConfigGossip {
        ConfigGossip { reports: BTreeMap::new(), are_peers_authenticated }
    }

    /// The newest version that was reported and not adopted, and a server that has it in effect.
    pub fn unproven(&self, membership: &Membership) -> Option<(Zxid, ServerId)> {
        let newest = self.reports.iter().map(|(sid, report)| (report.config.version, *sid)).max();
        newest.filter(|(version, _)| *version > membership.committed().version())
    }

    /// Handles a notification of `sid`, which is in the state `sender` and has `config` in effect.
    /// `is_vouched` tells whether the text has the mark of our servers.
    #[expect(clippy::too_many_arguments, reason = "all of them are parts of one notification")]
    pub fn report(
        &mut self,
        membership: &Membership,
        my_state: ServerState,
        sid: ServerId,
        sender: ServerState,
        vote: &Vote,
        config: &QuorumVerifier,
        is_vouched: bool,
    ) -> Gossip {
        self.reports.remove(&sid);
        let version = config.version();
        if my_state != ServerState::Looking || version <= membership.committed().version() {
            return Gossip::Ignore;
        }
        let is_known = membership.knows(sid);
        let is_confirmed = is_vouched || version.counter() == 0;
        if is_confirmed && (is_known || self.are_peers_authenticated) {
            return Gossip::Adopt;
        }
        let vote = Vote { state: sender, ..*vote };
        let report = Report { config: ConfigId::of(config), is_confirmed, vote };
        if is_known || self.reports.len() < REPORTS_MAX {
            self.reports.insert(sid, report);
        }
        let confirming = self.confirming_voters(config, &report);
        let me = Some(membership.my_id()).filter(|me| config.is_voter(*me));
        let with_me: BTreeSet<ServerId> = confirming.iter().copied().chain(me).collect();
        let has_quorum = config.contains_quorum(&confirming);
        if !has_quorum && !confirming.is_empty() && config.contains_quorum(&with_me) {
            return Gossip::Adopt;
        }
        let is_proven = has_quorum
            || self.is_running(config, &report)
            || self.is_only_way_on(membership, &report);
        if is_proven && !self.is_from_one_non_member(membership, &report) {
            return Gossip::Adopt;
        }
        Gossip::Dial
    }

    /// The servers that have the configuration of `report` in effect.
    fn backers(&self, report: &Report) -> impl Iterator<Item = (&ServerId, &Report)> {
        let config = report.config;
        self.reports.iter().filter(move |(_, other)| other.config == config)
    }

    fn is_from_one_non_member(&self, membership: &Membership, report: &Report) -> bool {
        self.backers(report).count() < 2
            && !self.backers(report).any(|(sid, _)| membership.knows(*sid))
    }

    fn confirming_voters(&self, config: &QuorumVerifier, report: &Report) -> BTreeSet<ServerId> {
        let confirming = self.backers(report).filter(|(_, other)| other.is_confirmed);
        confirming.map(|(sid, _)| *sid).filter(|sid| config.is_voter(*sid)).collect()
    }

    /// Whether this server's log has the configuration, and the old one has no quorum without those
    /// that have left it.
    fn is_only_way_on(&self, membership: &Membership, report: &Report) -> bool {
        let has_left = |sid: &ServerId| {
            self.reports.get(sid).is_some_and(|other| other.config == report.config)
        };
        let old = membership.committed();
        let rest = old.voting_members().keys().filter(|sid| !has_left(sid));
        ConfigId::of(membership.last_seen()) == report.config && !old.contains_quorum(rest)
    }

    /// Whether the leader that the report names, and a quorum that follows it, have `config` in
    /// effect.
    fn is_running(&self, config: &QuorumVerifier, report: &Report) -> bool {
        let agrees = |other: &Report| {
            let has_leader =
                matches!(other.vote.state, ServerState::Leading | ServerState::Following);
            has_leader && other.vote.agrees_with(&report.vote)
        };
        let followers = || self.backers(report).filter(|(_, other)| agrees(other));
        let does_lead = followers()
            .any(|(sid, other)| *sid == report.vote.id && other.vote.state == ServerState::Leading);
        let voters = followers().map(|(sid, _)| sid).filter(|sid| config.is_voter(**sid));
        does_lead && config.contains_quorum(voters)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::Epoch;
    use crate::zab::testing::voters;

    /// This server has version 5.3 and looks for a leader, unless the scenario says otherwise. Each
    /// line has a sender with its state and the leader that it names, the version and voters of its
    /// configuration, and the reaction.
    const SCENARIOS: &str = "
# Only newer ones count, and only for a server that looks for a leader.
1 looking 1     5.3 1 2 3    ignore
1 looking 1     4.9 1 2 3    ignore
following 1
4 leading 4     5.7 3 4 5    ignore

# A member that runs our code is enough.
4 looking 4     5.7 3 4 5    dial
3 looking! 4    5.7 3 4 5    adopt

# So is any member if the version is that of a configuration file's members.
2 observing 1   6.0 1 2 4    adopt

# So is a server that only the files list, or only the log.
in effect 5.5 1 4 5
3 looking! 4    5.7 4 5 6    adopt
log has 5.6 1 4 5
4 looking! 4    5.7 4 5 6    adopt

# A non-member replaces nobody, whatever it says.
9 looking! 9    5.7 9        dial
9 leading! 9    5.7 9        dial
9 leading 9     6.0 9        dial
4 observing 1   6.0 1 2 3    dial

# Unless it has authenticated.
authenticated
9 leading 9     5.7 9        dial
9 leading! 9    5.7 9        adopt

# This server completes the quorum of those that confirm.
9 looking 9     5.7 1 9      dial
8 looking! 8    5.7 1 6 7 8  dial
9 looking 9     6.0 1 9      adopt

# Nor does it with the name of a configuration that others confirm.
4 looking! 4    5.7 4 5 6    dial
9 looking! 9    5.7 4 9      dial

# Everybody else was replaced while this server was away.
4 looking! 4    5.7 4 5 6    dial
9 looking! 4    5.7 4 5 6    dial
5 looking 4     5.7 4 5 6    dial
6 looking! 4    5.7 4 5 6    adopt

# By a single server, of which a member knows.
2 following 9   5.7 9        dial
9 leading 9     5.7 9        adopt

# Servers that look for a leader prove nothing, however many.
3 looking 4     5.7 3 4 5    dial
4 looking 4     5.7 3 4 5    dial
5 looking 4     5.7 3 4 5    dial

# An ensemble runs with it.
5 following 4   5.7 3 4 5    dial
4 leading 4     5.7 3 4 5    adopt

# Its leader has another one in effect, and two late learners have activated a pending one.
3 leading 3     5.3 1 2 3    ignore
4 following 3   5.7 3 4 5    dial
5 following 3   5.7 3 4 5    dial

# Without a quorum that could go on with the old one.
log has 5.7 3 4 5
8 looking 8     5.7 3 4 5    dial
3 looking 4     5.7 3 4 5    dial
2 looking 4     5.7 3 4 5    adopt

# Its log has another one.
log has 5.6 3 4 6
3 looking 4     5.7 3 4 5    dial
2 looking 4     5.7 3 4 5    dial

# A leader without a quorum, followed by non-members and by a server with another configuration.
4 leading 4     5.7 3 4 5    dial
8 following 4   5.7 3 4 5    dial
3 following 4   5.8 3 4 6    dial
5 looking 5     5.7 3 4 5    dial
5 following 3   5.7 3 4 5    dial
5 following 4   5.7 3 4 5    adopt
";

    #[test]
    fn configurations_are_adopted_as_the_scenarios_say() {
        let first = Membership::new(ServerId(1), voters(&[1, 2, 3], Zxid::new(Epoch(5), 3)));
        let mut membership = first.clone();
        let (mut gossip, mut my_state) = (ConfigGossip::default(), ServerState::Looking);
        let mut count = 0;
        for line in SCENARIOS.lines() {
            let tokens: Vec<&str> = line.split_whitespace().collect();
            let [sid, state, leader, version, members @ .., expected] = tokens.as_slice() else {
                if line.is_empty() {
                    (gossip, my_state) = (ConfigGossip::default(), ServerState::Looking);
                    membership = first.clone();
                } else if line == "authenticated" {
                    gossip = ConfigGossip::new(true);
                } else if line == "following 1" {
                    my_state = ServerState::Following;
                }
                continue;
            };
            let zxid = |text: &str| {
                let (epoch, counter) = text.split_once('.').unwrap();
                Zxid::new(Epoch(epoch.parse().unwrap()), counter.parse().unwrap())
            };
            let config = |text: &str| {
                let (version, members) = text.split_once(' ').unwrap();
                let members = members.split_whitespace().map(|id| id.parse().unwrap());
                voters(&members.collect::<Vec<i64>>(), zxid(version))
            };
            if let Some(logged) = line.strip_prefix("log has ") {
                membership = first.saw(config(logged));
            } else if let Some(active) = line.strip_prefix("in effect ") {
                membership = first.activated(config(active)).unwrap();
            }
            let Ok(sid) = sid.parse() else { continue };
            let sender = match state.trim_end_matches('!') {
                "looking" => ServerState::Looking,
                "leading" => ServerState::Leading,
                "following" => ServerState::Following,
                "observing" => ServerState::Observing,
                _ => panic!("not understood: {line}"),
            };
            let vote = Vote::looking(ServerId(leader.parse().unwrap()), Zxid(9), 2, Epoch(6));
            let config = config(&format!("{version} {}", members.join(" ")));
            let is_vouched = state.ends_with('!');
            let (sid, vote) = (ServerId(sid), &vote);
            let reaction =
                gossip.report(&membership, my_state, sid, sender, vote, &config, is_vouched);
            let reaction = format!("{reaction:?}").to_lowercase();
            assert_eq!(reaction, *expected, "{line}");
            count += 1;
        }
        assert!(count >= 36, "the scenarios were not found");
    }

    #[test]
    fn memory_is_bounded() {
        let membership = Membership::new(ServerId(1), voters(&[1, 2, 3], Zxid(3)));
        let mut gossip = ConfigGossip::default();
        let config = voters(&[3, 4, 5], Zxid(7));
        let vote = Vote::looking(ServerId(4), Zxid(9), 2, Epoch(6));
        let (me, sender) = (ServerState::Looking, ServerState::Following);
        for sid in 10..1000 {
            gossip.report(&membership, me, ServerId(sid), sender, &vote, &config, false);
        }
        assert_eq!(gossip.reports.len(), REPORTS_MAX);
    }
}
