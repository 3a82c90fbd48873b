//! Reads and changes the members of a running cluster, as its super user.
//!
//! A change names all members. The incremental form would demand a plain client port, which a cluster
//! with TLS does not have.

use std::thread::sleep;
use std::time::{Duration, Instant};

use super::conf::{member_line, member_of};
use super::credentials::SuperUser;
use super::directory::Directory;
use super::error::{ClusterError, Result, refused};
use super::model::{Cluster, NodeId, Role};
use super::probe::Probe;
use crate::client::{ClientError, ZooKeeper};
use crate::proto::messages::ReconfigRequest;
use crate::proto::{Code, Zxid};

const CONFIG_NODE: &str = "/zookeeper/config";
const SESSION_TIMEOUT_MS: i32 = 10_000;
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// A change of the members that has failed.
#[derive(Debug)]
pub(super) struct ReconfigError {
    pub error: ClusterError,
    /// Whether a request got no answer, so that the ensemble may still commit it.
    pub is_in_doubt: bool,
}

/// The ensemble of a cluster.
pub(super) struct Ensemble<'a> {
    pub probe: Probe<'a>,
    super_user: SuperUser,
    timeout: Duration,
}

impl<'a> Ensemble<'a> {
    /// `timeout` is how long each call tries again.
    pub(super) fn new(dir: &'a Directory, cluster: &Cluster, timeout: Duration) -> Result<Self> {
        Ok(Ensemble {
            probe: Probe::new(dir, cluster)?,
            super_user: SuperUser::read(dir)?,
            timeout,
        })
    }

    /// The members' lines.
    pub(super) fn members(&self, cluster: &Cluster) -> Result<Vec<String>> {
        let deadline = Instant::now() + self.timeout;
        loop {
            match self.in_session(cluster, read_members) {
                Err(error) if is_transient(&error) && Instant::now() < deadline => {
                    sleep(RETRY_INTERVAL)
                }
                members => {
                    return members.map_err(|error| refused(format!("nobody serves: {error}")));
                }
            }
        }
    }

    /// Makes the nodes `ids` members as `wanted` has them, or no members if it lacks them. Tries
    /// again while servers catch up or elect; doing the same twice changes nothing more.
    pub(super) fn change(
        &self,
        wanted: &Cluster,
        ids: &[NodeId],
    ) -> std::result::Result<(), ReconfigError> {
        let deadline = Instant::now() + self.timeout;
        let mut is_in_doubt = false;
        loop {
            let outcome = self.in_session(wanted, |zk| {
                let Some(members) = changed(&read_members(zk)?, wanted, ids) else { return Ok(()) };
                let request = ReconfigRequest {
                    joining_servers: None,
                    leaving_servers: None,
                    new_members: Some(members.join(",")),
                    cur_config_id: Zxid::NONE,
                };
                let answer = zk.reconfigure(&request).map(drop);
                is_in_doubt |= answer.as_ref().is_err_and(|error| error.code().is_none());
                answer
            });
            match outcome {
                Ok(()) => return Ok(()),
                // An open outcome is worth more attempts than the user has asked for.
                Err(error) if is_transient(&error) => {
                    let extra = if is_in_doubt { CALL_TIMEOUT } else { Duration::ZERO };
                    if Instant::now() >= deadline + extra {
                        return Err(failure(&error, is_in_doubt));
                    }
                    sleep(RETRY_INTERVAL);
                }
                Err(error) => return Err(failure(&error, is_in_doubt)),
            }
        }
    }

    /// Runs `work` on the first node that serves.
    fn in_session<T>(
        &self,
        cluster: &Cluster,
        work: impl FnOnce(&mut ZooKeeper) -> std::result::Result<T, ClientError>,
    ) -> std::result::Result<T, ClientError> {
        let node =
            self.probe.ensemble(cluster).nodes.into_values().find(|it| it.srvr().is_serving());
        let endpoint = node.ok_or(ClientError::Timeout)?.endpoint();
        let mut zk = ZooKeeper::connect(endpoint, SESSION_TIMEOUT_MS, CALL_TIMEOUT)?;
        zk.auth("digest", self.super_user.credentials())?;
        let result = work(&mut zk);
        let _ = zk.close(); // A leader that hands over may be gone already.
        result
    }
}

fn read_members(zk: &mut ZooKeeper) -> std::result::Result<Vec<String>, ClientError> {
    zk.sync(CONFIG_NODE)?;
    let (data, _) = zk.get(CONFIG_NODE, false)?;
    let text = String::from_utf8_lossy(data.as_deref().unwrap_or(&[]));
    let lines = text.lines().filter(|line| line.starts_with("server."));
    let lines: Vec<String> = lines.map(str::to_owned).collect();
    if lines.is_empty() {
        return Err(ClientError::BadReply(format!("{CONFIG_NODE} names no members")));
    }
    Ok(lines)
}

/// The members' lines after the change. `None`: they are so already.
fn changed(present: &[String], wanted: &Cluster, ids: &[NodeId]) -> Option<Vec<String>> {
    let role_now = |id: NodeId| -> Option<Role> {
        present.iter().filter_map(|line| member_of(line)).find(|one| one.0 == id).map(|one| one.1)
    };
    if ids.iter().all(|id| role_now(*id) == wanted.node(*id).ok().map(|node| node.role)) {
        return None;
    }
    let others =
        present.iter().filter(|line| member_of(line).is_none_or(|(id, _)| !ids.contains(&id)));
    let named = wanted.nodes.iter().filter(|node| ids.contains(&node.id));
    Some(others.cloned().chain(named.map(|node| member_line(wanted, node))).collect())
}

fn is_transient(error: &ClientError) -> bool {
    error
        .code()
        .is_none_or(|code| matches!(code, Code::NewConfigNoQuorum | Code::ReconfigInProgress))
}

fn failure(error: &ClientError, is_in_doubt: bool) -> ReconfigError {
    let hint = match error.code() {
        Some(Code::ReconfigDisabled) => "; the cluster was made with reconfigEnabled=false",
        Some(Code::NewConfigNoQuorum) => "; too few of the new voters follow the leader",
        Some(Code::BadArguments) => "; the leader's log has the reason",
        _ => "",
    };
    let text = format!("the members could not be changed: {error}{hint}");
    let error = if is_in_doubt { ClusterError::Failed(text) } else { refused(text) };
    ReconfigError { error, is_in_doubt }
}
