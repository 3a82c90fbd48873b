//! Asks nodes what they do now, and waits until they do what a command expects.

use std::net::{Ipv4Addr, SocketAddr};
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::directory::Directory;
use super::error::{Result, failed};
use super::model::{Cluster, Node, NodeId, Role};
use super::{credentials, plan, relay_control};
use crate::client::{Endpoint, Security, four_letter_word};
use crate::common::net::net_utils::HostPort;
use crate::ensemble::Release;
use crate::status::survey::Survey;
use crate::status::verdict::{Ensemble, srvr_field};

/// The first TLS handshake of a JVM takes seconds on a busy machine.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What a node does now.
#[derive(Debug, Clone, Default)]
pub(super) struct NodeState {
    pub id: NodeId,
    /// The mode that `srvr` names, or why there is none: stopped, paused, looking, silent, unknown.
    pub role: String,
    pub pid: Option<i32>,
    pub zxid: Option<String>,
    pub release: Option<Release>,
}

/// Reaches the nodes of one cluster.
pub(super) struct Probe<'a> {
    dir: &'a Directory,
    security: Security,
}

impl NodeState {
    pub(super) fn is_serving(&self) -> bool {
        matches!(self.role.as_str(), "leader" | "follower" | "observer" | "standalone")
    }

    pub(super) fn is_leader(&self) -> bool {
        self.role == "leader"
    }

    fn with_answer(self, srvr: &str) -> NodeState {
        let field = |name| srvr_field(srvr, name);
        let role = field("Mode").unwrap_or(match srvr {
            "" => "silent",
            _ if srvr.contains("not currently serving") => "looking",
            _ => "unknown",
        });
        NodeState {
            role: role.to_owned(),
            zxid: field("Zxid").map(str::to_owned),
            release: field("Zookeeper version").and_then(Release::parse),
            ..self
        }
    }
}

/// The nodes that run and are not paused.
pub(super) fn active(dir: &Directory, cluster: &Cluster) -> Vec<NodeId> {
    let is_active = |id: &NodeId| dir.member(*id).find().is_some_and(|one| !one.is_paused);
    cluster.ids().into_iter().filter(is_active).collect()
}

impl<'a> Probe<'a> {
    pub(super) fn new(dir: &'a Directory, cluster: &Cluster) -> Result<Probe<'a>> {
        Ok(Probe { dir, security: credentials::security(dir, cluster)? })
    }

    /// See [`active`].
    pub(super) fn active(&self, cluster: &Cluster) -> Vec<NodeId> {
        active(self.dir, cluster)
    }

    pub(super) fn endpoint(&self, node: &Node) -> Endpoint {
        Endpoint::from(SocketAddr::from((Ipv4Addr::LOCALHOST, node.client_port)))
            .with(&self.security)
    }

    pub(super) fn state(&self, node: &Node) -> NodeState {
        let process = self.dir.member(node.id).find();
        let pid = process.map(|process| process.pid.as_raw_nonzero().get());
        let state = NodeState { id: node.id, pid, ..NodeState::default() };
        match process {
            None => NodeState { role: "stopped".to_owned(), ..state },
            Some(process) if process.is_paused => NodeState { role: "paused".to_owned(), ..state },
            Some(_) => {
                let answer = four_letter_word(self.endpoint(node), "srvr", ANSWER_TIMEOUT);
                state.with_answer(answer.as_deref().unwrap_or(""))
            }
        }
    }

    /// The ensemble as `zabkeeper status` finds it.
    pub(super) fn survey(&self, cluster: &Cluster) -> Ensemble {
        let hosts = cluster.nodes.iter().map(|node| HostPort::new("127.0.0.1", node.client_port));
        let survey = Survey {
            security: self.security.clone(),
            auth: None,
            timeout: ANSWER_TIMEOUT,
            explain: |error, _| error.to_string(),
        };
        survey.run(&Vec::from_iter(hosts))
    }

    /// Waits until these nodes serve; in a partition, until each side does what it can.
    pub(super) fn await_serving(
        &self,
        cluster: &Cluster,
        ids: &[NodeId],
        timeout: Duration,
    ) -> Result {
        if cluster.sides.is_empty() {
            return self.await_all(cluster, ids, timeout, "not serving", &|states| {
                // A replaced leader calls itself one until it misses its quorum.
                states.iter().all(NodeState::is_serving)
                    && states.iter().filter(|state| state.is_leader()).count() <= 1
            });
        }
        let mut watched = self.active(cluster);
        watched.extend(Vec::from_iter(ids.iter().filter(|id| !watched.contains(id))));
        let has_groups = self.dir.has_groups(cluster);
        self.await_all(cluster, &watched, timeout, "not settled", &|states| {
            cluster.sides.iter().all(|side| is_settled(cluster, side, states, has_groups))
        })
    }

    /// Waits until the active nodes have the roles of the table. A change of the members makes some
    /// of them, above all Java's, leave their leader and look for one again.
    pub(super) fn await_roles(&self, cluster: &Cluster, timeout: Duration) -> Result {
        let has_its_role = |state: &NodeState| {
            let is_observer = cluster.node(state.id).is_ok_and(|node| node.role == Role::Observer);
            state.is_serving() && (state.role == "observer") == is_observer
        };
        self.await_all(cluster, &self.active(cluster), timeout, "not serving", &|states| {
            states.iter().all(has_its_role) && states.iter().filter(|s| s.is_leader()).count() == 1
        })
    }

    /// Fails early if one of the nodes ends. A timeout of zero does not look at all.
    fn await_all(
        &self,
        cluster: &Cluster,
        ids: &[NodeId],
        timeout: Duration,
        complaint: &str,
        is_done: &dyn Fn(&[NodeState]) -> bool,
    ) -> Result {
        if timeout.is_zero() {
            return Ok(());
        }
        let deadline = Instant::now() + timeout;
        loop {
            let nodes = cluster.nodes.iter().filter(|node| ids.contains(&node.id));
            let states: Vec<NodeState> = nodes.map(|node| self.state(node)).collect();
            if let Some(NodeState { id, .. }) = states.iter().find(|state| state.pid.is_none()) {
                let log = self.dir.member(*id).log_tail();
                return Err(failed(format!("node {id} has ended; {log}")));
            }
            if is_done(&states) {
                return Ok(());
            }
            if relay_control::is_needed(self.dir, cluster)
                && relay_control::find(self.dir).is_none()
            {
                let log = relay_control::process(self.dir).log_tail();
                return Err(failed(format!("the relay has ended; {log}")));
            }
            if Instant::now() >= deadline {
                let states = states.iter().map(|state| format!("{} ({})", state.id, state.role));
                let (states, seconds) = (Vec::from_iter(states).join(", "), timeout.as_secs_f64());
                return Err(failed(format!("{complaint} after {seconds} s: {states}")));
            }
            sleep(POLL_INTERVAL);
        }
    }
}

/// Whether a side of a partition has noticed it: with a quorum it serves under a leader of its own,
/// and without one it does not serve.
fn is_settled(cluster: &Cluster, side: &[NodeId], states: &[NodeState], has_groups: bool) -> bool {
    let states: Vec<&NodeState> = states.iter().filter(|state| side.contains(&state.id)).collect();
    let serves = states.iter().all(|state| state.is_serving())
        && states.iter().filter(|state| state.is_leader()).count() == 1;
    let has_given_up = states.iter().all(|state| matches!(&*state.role, "looking" | "read-only"));
    if has_groups {
        return serves || has_given_up;
    }
    let active: Vec<NodeId> = states.iter().map(|state| state.id).collect();
    if plan::has_majority(cluster, &active) { serves } else { has_given_up }
}
