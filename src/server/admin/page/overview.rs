//! The server and its ensemble at this moment.

use std::sync::Arc;

use super::json_response::json_response;
use super::others::Others;
use crate::http::{Request, Response};
use crate::metrics::prometheus::resident_bytes;
use crate::proto::{Acl, ServerId, Zxid, perms};
use crate::server::admin::authorization::{Authorizer, Caller};
use crate::server::admin::json::Json;
use crate::server::report::{LearnerReport, MemberReport, MemoryReport, ServerReport};
use crate::server::state::server_role::ServerRole;
use crate::server::state::zk_database::ZkDatabase;
use crate::server::state::zookeeper_server::{CurrentServer, ZooKeeperServer};
use crate::server::timers::request_path_metrics_collector::RequestPathMetricsCollector;
use crate::server::version;
use crate::tree::DataTree;

/// The number of paths in the list of the most requested ones.
const PATHS_MAX: usize = 10;

/// `is_serving` is false, and almost everything missing, while a member looks for a leader.
pub(super) fn overview(
    current: &Arc<CurrentServer>,
    others: &Others,
    authorizer: &Authorizer,
    request: &Request<'_>,
) -> Response {
    let mut json = Json::new();
    json.key("version").text(version::ZOOKEEPER_VERSION);
    json.key("release").text(env!("CARGO_PKG_VERSION"));
    json.key("resident_bytes").integer(resident_bytes());
    let server = current.get().filter(|server| server.is_running());
    json.key("is_serving").boolean(server.is_some());
    if let Some(server) = server {
        describe_server(&server, &mut json);
        describe_ensemble(&**server.role(), server.db(), others, &mut json);
        if let Some(path_stats) = server.path_stats() {
            match authorizer.admit(request) {
                Ok(viewer) => describe_paths(path_stats, server.db(), &viewer, &mut json),
                Err(_) => json.key("paths").texts([""; 0]),
            }
        }
    }
    json_response(200, json)
}

fn describe_server(server: &ZooKeeperServer, json: &mut Json) {
    let report = ServerReport::new(server);
    let tree = server.db().tree();
    let (watches, ephemerals) = (tree.watches_summary(), tree.ephemerals_count());
    let data_bytes = tree.cached_approximate_data_size();
    drop(tree);
    let (unsent, admission) = (server.cnxns().unsent(), server.intake().admission());
    let memory = MemoryReport::new(server.db(), unsent, admission);
    json.key("id").integer(server.role().server_id().0);
    json.key("role").text(report.state);
    json.key("uptime_ms").integer(server.stats().uptime_ms());
    json.key("zxid").text(&report.last_processed_zxid.to_string());
    json.key("epoch").integer(report.last_processed_zxid.epoch().0);
    json.key("nodes").integer(report.node_count as i64);
    json.key("ephemerals").integer(ephemerals as i64);
    json.key("data_bytes").integer(data_bytes);
    json.key("sessions").integer(server.db().session_count() as i64);
    json.key("local_sessions").integer(server.tracker().local_session_count() as i64);
    json.key("connections").integer(report.connections as i64);
    json.key("outstanding").integer(report.outstanding_requests);
    json.key("watches").object(|json| {
        json.key("total").integer(watches.num_total_watches as i64);
        json.key("paths").integer(watches.num_paths as i64);
        json.key("clients").integer(watches.num_connections as i64);
    });
    json.key("memory").object(|json| {
        for (name, bytes) in memory.parts() {
            json.key(name).integer(bytes as i64);
        }
    });
}

/// The members as this one knows them: a leader from its learners, the others from their answers.
fn describe_ensemble(role: &dyn ServerRole, db: &ZkDatabase, asked: &Others, json: &mut Json) {
    let Some(member) = role.member_report() else { return };
    let answers = asked.answers();
    let (learners, me) = (role.learners(), role.server_id());
    let last = db.last_processed_zxid();
    json.key("phase").text(&member.zab_state);
    json.key("leader")
        .text(&member.leader.as_ref().map(|(id, _)| id.to_string()).unwrap_or_default());
    let others = learners.iter().filter(|learner| !is_voter(&member, learner.link.id));
    let others = others.map(|learner| (learner.link.id, None));
    let voters = member.voters.iter().map(|voter| (voter.id, Some(voter)));
    let own = (!is_voter(&member, me)).then_some((me, None));
    json.key("members").list(voters.chain(own).chain(others), |json, (id, voter)| {
        json.object(|json| {
            let learner = learners.iter().rev().find(|learner| learner.link.id == id);
            json.key("id").text(&id.to_string());
            json.key("is_self").boolean(id == me);
            json.key("is_voter").boolean(voter.is_some());
            let address = match (voter, learner) {
                (Some(voter), _) => voter.quorum_address.one().map(ToString::to_string),
                (None, Some(learner)) => Some(learner.link.remote.to_string()),
                (None, None) => member.quorum_address.one().map(ToString::to_string),
            };
            json.key("address").text(&address.unwrap_or_default());
            if id == me {
                json.key("role").text(role.state());
                json.key("zxid").text(&last.to_string());
            } else if let Some(learner) = learner {
                describe_learner(learner, last, json);
            } else if member.is_leader {
                json.key("role").text("away");
            } else if let Some(other) = answers.get(&id) {
                json.key("role").text(&other.role);
                json.key("zxid").text(&other.zxid);
            } else if member.leader.as_ref().is_some_and(|(leader, _)| *leader == id) {
                json.key("role").text("leader");
            }
        });
    });
}

fn is_voter(member: &MemberReport, id: ServerId) -> bool {
    member.voters.iter().any(|voter| voter.id == id)
}

fn describe_learner(learner: &LearnerReport, last: Zxid, json: &mut Json) {
    json.key("role").text(if learner.is_follower { "follower" } else { "observer" });
    json.key("is_synced").boolean(learner.is_synced);
    json.key("queued_packets").integer(learner.link.queued_packets as i64);
    json.key("connected_at_ms").integer(learner.link.established_ms.0);
    // Observers acknowledge nothing, and followers nothing that they had before they connected.
    let known = learner.last_acked.unwrap_or(learner.link.last_zxid);
    if known > Zxid(0) {
        json.key("zxid").text(&known.to_string());
    }
    if let Some(zxid) = learner.last_acked.filter(|zxid| zxid.epoch() == last.epoch()) {
        json.key("lag").integer((last.0 - zxid.0).max(0));
    }
}

/// The most requested paths. The viewer sees those below nodes that he may read.
fn describe_paths(
    path_stats: &RequestPathMetricsCollector,
    db: &ZkDatabase,
    viewer: &Caller<'_>,
    json: &mut Json,
) {
    let paths = path_stats.recent_paths(PATHS_MAX);
    let acls: Vec<Arc<[Acl]>> = {
        let tree = db.tree();
        paths.iter().map(|(path, _)| acl_above(&tree, path)).collect()
    };
    let shown = paths.iter().zip(acls).filter(|(_, acl)| viewer.may(perms::READ, acl));
    json.key("paths").list(shown, |json, ((path, counts), _)| {
        json.object(|json| {
            json.key("path").text(if path.is_empty() { "/" } else { path });
            json.key("reads").integer(counts.reads);
            json.key("writes").integer(counts.writes);
        });
    });
}

/// The ACL of the nearest node above `path`, which shows the names below it.
fn acl_above(tree: &DataTree, path: &str) -> Arc<[Acl]> {
    let mut above = path;
    while let Some((parent, _)) = above.rsplit_once('/') {
        if let Some(node) = tree.node(parent) {
            return Arc::clone(node.acl());
        }
        above = parent;
    }
    tree.node("/").map(|root| Arc::clone(root.acl())).unwrap_or_default()
}
