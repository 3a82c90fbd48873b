//! Which members are a quorum, and which one wins an election.
#![expect(clippy::indexing_slicing, reason = "every index is the position of a server")]

use std::collections::BTreeSet;

use super::server::Server;
use super::server_directories::Role;
use crate::proto::{ServerId, Zxid};
use crate::quorum::verifier::{QuorumVerifier, VerifierOptions};

/// The voter that wins an election among these.
pub(super) fn newest_of(servers: &[Server], among: &BTreeSet<usize>) -> Option<usize> {
    let voters = among.iter().map(|index| (*index, &servers[*index]));
    let voters = voters.filter(|(_, server)| server.place.role != Role::Observer);
    voters.max_by_key(|(index, server)| (server.vote(), *index)).map(|(index, _)| index)
}

/// The rule for quorums.
pub(super) struct Quorum {
    /// `None` for a server without a number, or with the number of another one.
    ids: Vec<Option<ServerId>>,
    /// Each list of members that counts. Empty if none is known.
    members: Vec<QuorumVerifier>,
    /// The number of directories of voters.
    voters: usize,
}

impl Quorum {
    /// From the configurations, or else from the newest tree that names the members, as most do
    /// since 3.5. A list that lacks one of the servers belongs to another ensemble or another time.
    pub(super) fn of(servers: &[Server], sound: &BTreeSet<usize>) -> Quorum {
        let all: Vec<Option<ServerId>> = servers.iter().map(Server::id).collect();
        let is_single =
            |id: &ServerId| all.iter().flatten().filter(|other| *other == id).count() == 1;
        let ids = all.iter().map(|id| id.filter(is_single)).collect();
        let mut members: Vec<QuorumVerifier> = servers
            .iter()
            .filter_map(|server| Some(server.place.members.as_ref()?.with_version(Zxid(0))))
            .collect();
        if members.is_empty() {
            members.extend(members_in_trees(servers, sound));
        }
        let knows_all = |members: &QuorumVerifier| {
            all.iter().flatten().all(|id| members.all_members().contains_key(id))
        };
        if !members.iter().all(knows_all) {
            members.clear();
        }
        let is_voter = |server: &&Server| server.place.role != Role::Observer;
        Quorum { members, voters: servers.iter().filter(is_voter).count(), ids }
    }

    fn ids_of(&self, servers: &BTreeSet<usize>) -> BTreeSet<ServerId> {
        servers.iter().filter_map(|index| self.ids[*index]).collect()
    }

    /// Whether a list names the members.
    pub(super) fn is_known(&self) -> bool {
        !self.members.is_empty()
    }

    /// Whether no voter is missing among these.
    pub(super) fn has_all_voters(&self, servers: &BTreeSet<usize>) -> bool {
        let ids = self.ids_of(servers);
        let is_there = |members: &QuorumVerifier| {
            members.voting_members().keys().all(|voter| ids.contains(voter))
        };
        !self.members.is_empty() && self.members.iter().all(is_there)
    }

    /// Whether these are certainly a quorum.
    pub(super) fn is_in(&self, servers: &BTreeSet<usize>) -> bool {
        let ids = self.ids_of(servers);
        let has_quorum = |members: &QuorumVerifier| {
            members.contains_quorum(ids.iter().filter(|id| members.is_voter(**id)))
        };
        !self.members.is_empty() && self.members.iter().all(has_quorum)
    }

    /// Whether the other voters can be a quorum, those that nobody has named among them.
    pub(super) fn can_do_without(&self, servers: &BTreeSet<usize>) -> bool {
        let ids = self.ids_of(servers);
        let has_quorum = |members: &QuorumVerifier| {
            let others = members.voting_members().keys().filter(|voter| !ids.contains(voter));
            members.contains_quorum(others)
        };
        self.members.is_empty() || self.members.iter().any(has_quorum)
    }

    /// Whether these are a quorum, or most of the directories if the members are unknown. Enough
    /// for a warning, but not to empty a directory.
    pub(super) fn is_majority(&self, servers: &BTreeSet<usize>) -> bool {
        self.is_in(servers) || (self.members.is_empty() && servers.len() > self.voters / 2)
    }
}

/// The members according to the newest sound tree that names them.
fn members_in_trees(servers: &[Server], sound: &BTreeSet<usize>) -> Option<QuorumVerifier> {
    // Reads more than the settings may allow, because only the ids matter.
    let options = VerifierOptions { multi_address_enabled: true, ..VerifierOptions::default() };
    let mut rest = sound.clone();
    while let Some(newest) = newest_of(servers, &rest) {
        rest.remove(&newest);
        let tree = servers[newest].trial.restored.as_ref().ok();
        let text = tree.and_then(|tree| tree.members.as_ref()).filter(|text| !text.is_empty());
        if let Some(text) = text {
            return QuorumVerifier::from_config_text(text, &options).ok();
        }
    }
    None
}
