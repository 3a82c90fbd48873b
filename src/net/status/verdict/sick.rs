//! Voters that serve, and still would not help if another one stopped: their log is stuck, their
//! files were changed, or they cannot reach each other.

use super::reach::Ports;
use super::{Ensemble, Ids, Role, named};
use crate::proto::ServerId;

impl Ensemble {
    /// Sentences about slow or stuck disks, slow links and closed ports.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let slow = super::slowness(&self.servers).into_iter().map(|(_, text)| text);
        let limits = super::limits_warning(self.servers.iter().filter_map(|it| it.admin.as_ref()));
        let files = self.servers.iter().filter_map(super::Server::files_warning);
        files.chain(slow).chain(self.closed_ports()).chain(limits).collect()
    }

    /// The voters whose acknowledgements cannot be relied on.
    pub(super) fn stuck(&self) -> Ids {
        &self.voting() & &self.members_that(|one| one.is_some_and(|it| it.timings.is_stuck()))
    }

    /// The voters that have their data only in memory. An election may end them.
    pub(super) fn with_changed_files(&self) -> Ids {
        &self.voting() & &self.members_that(|one| one.is_some_and(|it| it.changed_files.is_some()))
    }

    pub(super) fn unreliable(&self) -> Ids {
        &self.stuck() | &self.with_changed_files()
    }

    pub(super) fn closed_ports(&self) -> Vec<String> {
        let voters = self.voting();
        let pairs = voters.iter().flat_map(|from| voters.iter().map(move |to| (*from, *to)));
        let sentence = |(from, to)| {
            let port = self.ports(from, to).filter(|ports| *ports != Ports::Open)?.name();
            Some(format!("Server {from} cannot reach the {port} of server {to}."))
        };
        pairs.filter_map(sentence).collect()
    }

    /// Whether a quorum of these reaches one of them, as far as that is known. Of two voters the one with
    /// the higher id opens the connection for elections.
    pub(super) fn can_elect(&self, voters: &Ids) -> bool {
        let follows = |id: ServerId, leader: ServerId| {
            self.ports(id, leader).is_none_or(|ports| ports == Ports::Open)
                && (id > leader || self.ports(leader, id) != Some(Ports::ElectionClosed))
        };
        voters.iter().any(|leader| {
            self.spare(&voters.iter().copied().filter(|id| follows(*id, *leader)).collect())
                .is_some()
        })
    }

    /// Says what is not known about the voters that stay, with a blank before each sentence.
    pub(super) fn unchecked(&self, staying: &Ids, needs_election: bool) -> String {
        let is_untold =
            |id: &&ServerId| self.server(**id).is_some_and(|it| it.timings.synced.is_none());
        let logs: Ids = staying.iter().filter(is_untold).copied().collect();
        let is_untried = |to: &&ServerId| {
            needs_election
                && staying.iter().any(|from| from != *to && self.ports(*from, **to).is_none())
        };
        let ports: Ids = staying.iter().filter(is_untried).copied().collect();
        [("the log", logs), ("the ports", ports)]
            .iter()
            .filter(|(_, ids)| !ids.is_empty())
            .map(|(what, ids)| format!(" Not checked: {what} of {}.", named(ids)))
            .collect()
    }

    fn ports(&self, from: ServerId, to: ServerId) -> Option<Ports> {
        let from = self.server(from).filter(|it| it.role == Role::Follower)?;
        from.reach.0.get(&to).copied()
    }
}
