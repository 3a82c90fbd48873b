//! The commands that change the members: `add`, `remove`, `replace` and `role`. Each checks first, and
//! undoes its work if the ensemble declines.

use std::time::Duration;

use rustix::process::Signal;

use super::args::Kinds;
use super::directory::{self, Directory};
use super::error::{ClusterError, Result, refused};
use super::model::{Cluster, Node, NodeId, Role, list};
use super::probe::active;
use super::reconfig::{Ensemble, ReconfigError};
use super::{conf, launch, lifecycle, plan, ports, relay_control};

/// The ensemble cannot take a node before it has caught up, whatever `--wait` says.
const CATCH_UP_TIMEOUT_MIN: Duration = Duration::from_secs(10);

/// A cluster whose members can change.
pub(super) struct Members<'a> {
    dir: &'a Directory,
    old: &'a Cluster,
    ensemble: Ensemble<'a>,
    timeout: Duration,
}

impl<'a> Members<'a> {
    pub(super) fn new(dir: &'a Directory, old: &'a Cluster, timeout: Duration) -> Result<Self> {
        if !dir.has_common_cfg() {
            return Err(refused(
                "this cluster has no common.cfg, so its members are fixed: make a new one",
            ));
        }
        plan::check_reconfigurable(old, dir.has_groups(old))?;
        let ensemble = Ensemble::new(dir, old, timeout.max(CATCH_UP_TIMEOUT_MIN))?;
        Ok(Members { dir, old, ensemble, timeout })
    }

    /// Without ids, one node joins with the next id.
    pub(super) fn add(&self, ids: &[NodeId], role: Role, kinds: &Kinds) -> Result {
        let ids = if ids.is_empty() { vec![plan::next_id(self.old)] } else { ids.to_vec() };
        let joining = ids.into_iter().map(|id| Node { id, role, ..Node::default() });
        self.exchange(joining.collect(), &[], kinds)
    }

    pub(super) fn remove(&self, ids: &[NodeId]) -> Result {
        self.exchange(Vec::new(), ids, &Kinds::default())
    }

    pub(super) fn replace(&self, ids: &[NodeId], kinds: &Kinds) -> Result {
        let mut joining = Vec::new();
        for (old, id) in ids.iter().zip(plan::next_id(self.old)..) {
            joining.push(Node { id, ..self.old.node(*old)?.clone() });
        }
        self.exchange(joining, ids, kinds)
    }

    pub(super) fn set_role(&self, ids: &[NodeId], role: Role) -> Result {
        let Members { dir, old, ensemble, .. } = self;
        let mut wanted = (*old).clone();
        let changing = wanted.nodes.iter_mut().filter(|n| ids.contains(&n.id) && n.role != role);
        let ids = Vec::from_iter(changing.map(|node| {
            node.role = role;
            node.id
        }));
        self.check_quorums(&wanted, &[])?;
        // An observer does not count towards the quorum that a new configuration needs at once. A
        // server that is no member does.
        if role == Role::Voter {
            ensemble.change(&without(old, &ids), &ids).map_err(|failure| failure.error)?;
        }
        if let Err(ReconfigError { error, .. }) = ensemble.change(&wanted, &ids) {
            return Err(match ensemble.change(old, &ids) {
                Ok(()) => error,
                Err(second) => error.and(format!("The undo failed too: {}", second.error)),
            });
        }
        dir.save(&wanted)?;
        ensemble.probe.await_roles(&wanted, self.timeout)
    }

    /// Lets nodes join and others leave, in one reconfiguration.
    fn exchange(&self, joining: Vec<Node>, leaving: &[NodeId], kinds: &Kinds) -> Result {
        let Members { dir, old, ensemble, .. } = self;
        let new_ids: Vec<NodeId> = joining.iter().map(|node| node.id).collect();
        let mut all = (*old).clone();
        let (common, mut unused_ports) = (dir.common_settings()?, ports::unused()?);
        for node in joining {
            plan::add_node(&mut all, node, &common, &mut unused_ports)?;
        }
        let mut all = lifecycle::with_kinds(dir, &all, kinds)?;
        dir.check_unused(&all, Some(old))?;
        let launches = launch::prepare(dir, &all, &new_ids)?;
        launches.iter().for_each(|launch| all.update(&launch.node));
        plan::check_reconfigurable(&all, false)?;
        launch::check_ports(&all, &launches)?;
        self.check_quorums(&without(&all, leaving), &new_ids)?;

        self.start_joining(&mut all, &launches).map_err(|error| self.undo(&new_ids, error))?;
        let wanted = without(&all, leaving);
        match ensemble.change(&wanted, &[&new_ids[..], leaving].concat()) {
            Ok(()) => {}
            Err(ReconfigError { error, is_in_doubt: false }) => {
                return Err(self.undo(&new_ids, error));
            }
            Err(ReconfigError { error, is_in_doubt: true }) => {
                return Err(error.and(format!(
                    "The ensemble may still commit the change, so the nodes {} all stay. Use `remove` \
                     for those that you do not want.",
                    list(&all.ids())
                )));
            }
        }
        self.discard(leaving, &wanted)?;
        ensemble.probe.await_roles(&wanted, self.timeout)
    }

    /// Both the present and the wanted voters must have a quorum, with the nodes that will start.
    fn check_quorums(&self, wanted: &Cluster, starting: &[NodeId]) -> Result {
        let up = active(self.dir, self.old);
        if wanted.voters().next().is_some() && !plan::has_majority(self.old, &up) {
            return Err(refused("nobody serves, because too few voters run: start them"));
        }
        plan::check_quorum(wanted, &[&up[..], starting].concat())?;
        relay_control::reconcile(self.dir, self.old)
    }

    /// Starts new nodes, which follow the others until they become members.
    fn start_joining(&self, all: &mut Cluster, launches: &[launch::Launch]) -> Result {
        if launches.is_empty() {
            return Ok(());
        }
        let members = self.ensemble.members(self.old)?;
        self.dir.save(all)?;
        for launch::Launch { node, .. } in launches {
            if members.iter().filter_map(|line| conf::member_of(line)).any(|(id, _)| id == node.id)
            {
                return Err(refused(format!("the ensemble has a member {} already", node.id)));
            }
            // As an observer it cannot vote before the others know it.
            let own = conf::member_line(all, &Node { role: Role::Observer, ..node.clone() });
            launch::create_node(self.dir, all, node, &[&members[..], &[own]].concat())?;
        }
        launch::start(self.dir, all, launches)?;
        let ids: Vec<NodeId> = launches.iter().map(|launch| launch.node.id).collect();
        self.ensemble.probe.await_serving(all, &ids, self.timeout)
    }

    fn undo(&self, new_ids: &[NodeId], error: ClusterError) -> ClusterError {
        match self.discard(new_ids, self.old) {
            Ok(()) => error.and("The cluster is as it was."),
            Err(second) => error.and(second),
        }
    }

    /// Ends nodes that are no members and removes their files, so that `rest` remains.
    fn discard(&self, ids: &[NodeId], rest: &Cluster) -> Result {
        lifecycle::end(self.dir, ids, Signal::TERM, self.timeout)?;
        ids.iter().try_for_each(|id| directory::remove(self.dir.node(*id)))?;
        self.dir.save(rest)?;
        relay_control::reconcile(self.dir, rest)
    }
}

fn without(cluster: &Cluster, ids: &[NodeId]) -> Cluster {
    let mut rest = cluster.clone();
    rest.nodes.retain(|node| !ids.contains(&node.id));
    rest
}
