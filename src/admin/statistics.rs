//! The commands about the server as a whole: `server_stats`, `monitor`, `hash`.

use super::json::Json;
use crate::metrics::{MetricValue, ServerMetrics};
use crate::server::report::{DirectorySizes, ServerReport};
use crate::server::state::server_role::ServerRole;
use crate::server::state::server_stats::{BufferSizes, ServerStats};
use crate::server::state::zk_database::ZkDatabase;
use crate::server::state::zookeeper_server::ZooKeeperServer;
use crate::server::version;

/// `server_stats`, which `stats` begins with (`SrvrCommand`).
pub(super) fn server_stats(server: &ZooKeeperServer, json: &mut Json) {
    let (report, stats) = (ServerReport::new(server), server.stats());
    let sizes = DirectorySizes::new(server.snap_dir(), server.log_dir());
    json.key("version").text(&version::full());
    json.key("read_only").boolean(report.is_read_only);
    json.key("server_stats").object(|json| describe(&report, stats, sizes, json));
    let client_response = stats.client_response_sizes();
    json.key("client_response").object(|json| buffer_sizes(client_response, json));
    if let Some(sizes) = report.proposal_sizes {
        json.key("proposal_stats").object(|json| buffer_sizes(sizes, json));
    }
    json.key("node_count").integer(report.node_count as i64);
}

/// The getters of `ServerStats`. Java's order varies from start to start.
fn describe(report: &ServerReport, stats: &ServerStats, sizes: DirectorySizes, json: &mut Json) {
    json.key("packets_sent").integer(report.packets_sent);
    json.key("packets_received").integer(report.packets_received);
    json.key("fsync_threshold_exceed_count").integer(stats.fsync_threshold_exceed_count().get());
    let client_response = stats.client_response_sizes();
    json.key("client_response_stats").object(|json| buffer_sizes(client_response, json));
    json.key("data_dir_size").integer(sizes.data);
    json.key("log_dir_size").integer(sizes.log);
    json.key("provider_null").boolean(false);
    json.key("last_processed_zxid").integer(report.last_processed_zxid.0);
    json.key("outstanding_requests").integer(report.outstanding_requests);
    json.key("server_state").text(report.state);
    json.key("avg_latency").double(report.latency_ms.avg());
    json.key("max_latency").integer(report.latency_ms.max);
    json.key("min_latency").integer(report.latency_ms.min);
    json.key("num_alive_client_connections").integer(report.connections as i64);
    json.key("auth_failed_count").integer(stats.auth_failed_count().get());
    // Jackson's way to write `getNonMTLSRemoteConnCount`.
    json.key("non_mtlsremote_conn_count").integer(stats.non_mtls_remote_conn_count().get());
    json.key("non_mtlslocal_conn_count").integer(stats.non_mtls_local_conn_count().get());
    json.key("uptime").integer(stats.uptime_ms());
}

fn buffer_sizes(sizes: BufferSizes, json: &mut Json) {
    json.key("last_buffer_size").integer(sizes.last);
    json.key("min_buffer_size").integer(sizes.min);
    json.key("max_buffer_size").integer(sizes.max);
}

/// `monitor`: version and state, then every metric, as the four letter word `mntr`. `metrics` is
/// `None` if the server keeps none.
pub(super) fn monitor(role: &dyn ServerRole, metrics: Option<&ServerMetrics>, json: &mut Json) {
    json.key("version").text(&version::full());
    json.key("server_state").text(role.state());
    if let Some(peer) = role.peer_report() {
        json.key("peer_state").text(&peer.state);
        if let Some(id) = peer.observer_master_id {
            json.key("observer_master_id").integer(id.0);
        }
    }
    if let Some(metrics) = metrics {
        metrics.dump(&mut |name, value| match value {
            MetricValue::Integer(value) => json.key(name).integer(value),
            MetricValue::Double(value) => json.key(name).double(value),
        });
    }
}

/// `hash`: the tree's digests at some zxids.
pub(super) fn digests(db: &ZkDatabase, json: &mut Json) {
    let digests: Vec<_> = db.tree().digest_log().cloned().collect();
    json.key("digests").list(digests, |json, logged| {
        json.object(|json| {
            json.key("zxid").integer(logged.zxid.0);
            json.key("digest").integer(logged.digest as i64);
            json.key("digest_version").integer(logged.digest_version);
        });
    });
}
