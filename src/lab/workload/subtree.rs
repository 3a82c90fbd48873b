//! A round's subtree as a whole: its creation, its final state, and its deletion.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use super::connection::Shared;
use super::history::{History, Node, Request};
use super::plan::{EPHEMERALS, PAIR, PAIR_PARENT, PARENTS, Plan, REGISTERS};
use super::records;
use super::session::Session;
use crate::client::{ClientError, ZooKeeper};
use crate::ensemble::tree;
use crate::proto::multi::{MultiOp, MultiOperationRecord};
use crate::proto::{Code, CreateMode, OpCode, Zxid};

pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Why a round could not start or end, or its final state could not be confirmed.
#[derive(Debug, thiserror::Error)]
pub enum WorkloadError {
    /// No server did the work in time.
    #[error("no server served in time: {0}")]
    NotServing(String),
    /// The plan or the history does not allow the call.
    #[error("{0}")]
    Unusable(String),
    /// A server has another state than the round's final one.
    #[error("the final state has changed: {0}")]
    Changed(String),
    /// The kernel refused a thread.
    #[error("cannot start a client: {0}")]
    Thread(#[from] std::io::Error),
}

/// Repeats `work` in a new session on one server after the other, until it succeeds.
fn on_any_server<T>(
    plan: &Plan,
    timeout: Duration,
    mut work: impl FnMut(&mut ZooKeeper) -> Result<T, ClientError>,
) -> Result<T, WorkloadError> {
    let deadline = Instant::now() + timeout;
    let timeout_ms = plan.session_timeout.as_millis().try_into().unwrap_or(i32::MAX);
    for (attempt, server) in plan.servers.iter().cycle().enumerate() {
        // A silent server must not take all the time, and a slow one must get enough in the end.
        let wait = plan.session_timeout / 2 * (1 + attempt / plan.servers.len()).min(8) as u32;
        let wait = wait.min(deadline.saturating_duration_since(Instant::now())).max(RETRY_PAUSE);
        let outcome = ZooKeeper::connect(*server, timeout_ms, wait).and_then(|mut zk| {
            let result = work(&mut zk)?;
            // If this fails, the session expires.
            let _ = zk.raw().call(1, OpCode::CloseSession, &());
            Ok(result)
        });
        match outcome {
            Ok(result) => return Ok(result),
            Err(error) if Instant::now() >= deadline => {
                return Err(WorkloadError::NotServing(format!("{server}: {error}")));
            }
            Err(_) => std::thread::sleep(RETRY_PAUSE),
        }
    }
    Err(WorkloadError::Unusable("the plan has no servers".into()))
}

/// Creates the round's nodes, and returns a zxid at which they exist.
pub(super) fn create(plan: &Plan, timeout: Duration) -> Result<Zxid, WorkloadError> {
    let request = |path: &str| records::create(plan, path, CreateMode::Persistent);
    let below = [PAIR_PARENT].into_iter().chain(PAIR).chain(REGISTERS).chain(PARENTS);
    let paths = [plan.root.clone()].into_iter().chain(below.map(|path| plan.absolute(path)));
    let ops = paths.map(|path| MultiOp::Create(request(&path))).collect();
    let multi = MultiOperationRecord { ops };
    let mut attempts = 0;
    let zxid = on_any_server(plan, timeout, |zk| {
        let raw = zk.raw();
        for (end, _) in plan.root.match_indices('/').skip(1) {
            let reply = raw.call(1, OpCode::Create, &request(plan.root.split_at(end).0))?;
            if reply.code() != Some(Code::NodeExists) {
                ClientError::check(reply.header.err)?;
            }
        }
        attempts += 1;
        let reply = raw.call(1, OpCode::Multi, &multi)?;
        match records::multi_code(&reply.decode()?) {
            Code::NodeExists if attempts == 1 => Ok(None),
            Code::Ok | Code::NodeExists => Ok(Some(reply.header.zxid)),
            code => Err(ClientError::Code(code)),
        }
    })?;
    zxid.ok_or_else(|| WorkloadError::Unusable(format!("{} exists already", plan.root)))
}

/// Deletes the plan's root and all below it, through any server.
pub fn delete_subtree(plan: &Plan, timeout: Duration) -> Result<(), WorkloadError> {
    let deadline = Instant::now() + timeout;
    on_any_server(plan, timeout, |zk| {
        zk.sync(&plan.root)?;
        let paths = unless_gone(tree::paths(zk, &plan.root, deadline))?;
        paths.iter().rev().try_for_each(|path| unless_gone(zk.delete(path, -1)))
    })
}

fn unless_gone<T: Default>(outcome: Result<T, ClientError>) -> Result<T, ClientError> {
    outcome.or_else(|it| if it.code() == Some(Code::NoNode) { Ok(T::default()) } else { Err(it) })
}

/// Syncs and reads the nodes that only clients change. `None` if the server does not answer.
pub(super) fn read_state(session: &mut Session, server: SocketAddr) -> Option<Vec<Node>> {
    session.seen.clear();
    let values = REGISTERS.into_iter().chain(PAIR);
    let requests = [Request::Sync]
        .into_iter()
        .chain(values.map(|path| Request::Get { path: path.into(), watch: false }))
        .chain(PARENTS.map(|path| Request::List { path: path.into(), watch: false }));
    let is_read = session.connect(server, false) && session.call(requests.collect());
    session.close();
    is_read.then(|| session.seen.values().filter(|node| node.path != EPHEMERALS).cloned().collect())
}

/// Confirms that `server` has the final state of a finished round: values, children and stats.
pub fn verify_final_state(
    history: &History,
    server: SocketAddr,
    timeout: Duration,
) -> Result<(), WorkloadError> {
    if history.final_servers.is_empty() {
        return Err(WorkloadError::Unusable("an abandoned round has no final state".into()));
    }
    let (plan, start) = (history.plan.clone(), Instant::now());
    let shared = Arc::new(Shared { plan, start, acknowledged_writes: AtomicU64::new(0) });
    let mut session = Session::new(&shared, 0, Zxid(0));
    session.is_patient = true;
    loop {
        if let Some(state) = read_state(&mut session, server) {
            let Some(lost) = history.final_state.iter().find(|node| !state.contains(node)) else {
                return Ok(());
            };
            let found = state.iter().find(|node| node.path == lost.path);
            return Err(WorkloadError::Changed(format!("{server} has {found:?} for {lost:?}")));
        }
        if let Some(text) = session.recorder.log.bad_replies.pop() {
            return Err(WorkloadError::Changed(text));
        }
        if start.elapsed() >= timeout {
            return Err(WorkloadError::NotServing(server.to_string()));
        }
        std::thread::sleep(RETRY_PAUSE);
    }
}
