//! The four letter words `srvr`, `stat`, `mntr` and `hash` (`StatCommand`, `MonitorCommand`,
//! `DigestCommand`).

use std::fmt::Write as _;

use super::connections;
use crate::cnxn::cnxn_table::CnxnTable;
use crate::metrics::{ServerMetrics, java_double};
use crate::report::ServerReport;
use crate::state::server_role::ServerRole;
use crate::state::zk_database::ZkDatabase;
use crate::status::verdict::TreeSize;
use crate::version;

/// `srvr`, or `stat` if it includes the clients.
pub(super) fn srvr(report: &ServerReport, clients: Option<&CnxnTable>, out: &mut String) {
    let _ = writeln!(out, "Zookeeper version: {}", version::full()); // Never fails on a String.
    if report.is_read_only {
        out.push_str("READ-ONLY mode; serving only read-only clients\n");
    }
    if let Some(cnxns) = clients {
        connections::clients(cnxns, out);
    }
    describe(report, out);
}

/// `ServerStats.toString`, and the lines that `StatCommand` adds.
fn describe(report: &ServerReport, out: &mut String) {
    let latency = &report.latency_ms;
    let avg = java_double(latency.avg());
    // Never fails on a String.
    let _ = writeln!(out, "Latency min/avg/max: {}/{avg}/{}", latency.min, latency.max);
    let _ = writeln!(out, "Received: {}", report.packets_received);
    let _ = writeln!(out, "Sent: {}", report.packets_sent);
    let _ = writeln!(out, "Connections: {}", report.connections);
    let _ = writeln!(out, "Outstanding: {}", report.outstanding_requests);
    let _ = writeln!(out, "Zxid: {}", report.last_processed_zxid);
    let _ = writeln!(out, "Mode: {}", report.state);
    let _ = writeln!(out, "Node count: {}", report.node_count);
    if let Some(sizes) = &report.proposal_sizes {
        let _ = writeln!(out, "Proposal sizes last/min/max: {sizes}");
    }
    // Java has no such line. It is here because no other word is allowed by default.
    if let Some(TreeSize { size_bytes, limit_bytes }) = report.tree {
        let _ = writeln!(out, "{}: {size_bytes}/{limit_bytes}", TreeSize::FIELD);
    }
}

/// `mntr`: version and state, then every metric. `metrics` is `None` if the server keeps none.
pub(super) fn mntr(role: &dyn ServerRole, metrics: Option<&ServerMetrics>, out: &mut String) {
    // Never fails on a String.
    let _ = writeln!(out, "zk_version\t{}", version::full());
    let _ = writeln!(out, "zk_server_state\t{}", role.state());
    if let Some(peer) = role.peer_report() {
        let _ = writeln!(out, "zk_peer_state\t{}", peer.state);
        if let Some(id) = peer.observer_master_id {
            let _ = writeln!(out, "zk_observer_master_id\t{id}");
        }
    }
    if let Some(metrics) = metrics {
        metrics.dump(&mut |name, value| {
            let _ = writeln!(out, "zk_{name}\t{value}"); // Never fails on a String.
        });
    }
}

/// `hash`: the tree's digests at some zxids.
pub(super) fn hash(db: &ZkDatabase, out: &mut String) {
    for logged in db.tree().digest_log() {
        // Never fails on a String.
        let _ = writeln!(out, "{:x}: {}", logged.zxid.0, logged.digest as i64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Totals;
    use crate::proto::Zxid;
    use crate::state::server_stats::BufferSizes;

    #[test]
    fn a_server_is_described_as_java_does() {
        let mut report = ServerReport {
            is_read_only: false,
            latency_ms: Totals { count: 3, sum: 5, min: 1, max: 2 },
            packets_received: 3,
            packets_sent: 1,
            connections: 2,
            outstanding_requests: 4,
            last_processed_zxid: Zxid(0x1c),
            state: "standalone",
            node_count: 5,
            proposal_sizes: None,
            tree: None,
        };
        let mut out = String::new();
        describe(&report, &mut out);
        let expected = "Latency min/avg/max: 1/1.6667/2\nReceived: 3\nSent: 1\nConnections: 2\n\
                        Outstanding: 4\nZxid: 0x1c\nMode: standalone\nNode count: 5\n";
        assert_eq!(out, expected);
        report.proposal_sizes = Some(BufferSizes { last: 20, min: 16, max: 37 });
        out.clear();
        describe(&report, &mut out);
        assert_eq!(out, format!("{expected}Proposal sizes last/min/max: 20/16/37\n"));
    }
}
