//! The names that jmx_exporter gives to Java's beans with the rules of Strimzi and of Confluent.
//! Dashboards that were made for them work without a Java machine.

use super::text_format::{Family, Kind};
use crate::metrics::Member;

/// The gauge, and the name with which its value appears again.
const NAMES: &[(&str, &str, Kind)] = &[
    ("num_alive_connections", "zookeeper_numaliveconnections", Kind::Gauge),
    ("outstanding_requests", "zookeeper_outstandingrequests", Kind::Gauge),
    ("avg_latency", "zookeeper_avgrequestlatency", Kind::Gauge),
    ("min_latency", "zookeeper_minrequestlatency", Kind::Gauge),
    ("max_latency", "zookeeper_maxrequestlatency", Kind::Gauge),
    ("packets_received", "zookeeper_packetsreceived", Kind::Counter),
    ("packets_sent", "zookeeper_packetssent", Kind::Counter),
    ("last_client_response_size", "zookeeper_lastclientresponsesize", Kind::Gauge),
    ("min_client_response_size", "zookeeper_minclientresponsesize", Kind::Gauge),
    ("max_client_response_size", "zookeeper_maxclientresponsesize", Kind::Gauge),
    ("auth_failed_count", "zookeeper_authfailedcount", Kind::Gauge),
    ("non_mtls_remote_conn_count", "zookeeper_nonmtlsremoteconncount", Kind::Gauge),
    ("non_mtls_local_conn_count", "zookeeper_nonmtlslocalconncount", Kind::Gauge),
    ("znode_count", "zookeeper_inmemorydatatree_nodecount", Kind::Gauge),
    ("watch_count", "zookeeper_inmemorydatatree_watchcount", Kind::Gauge),
    ("znode_count", "zookeeper_nodecount", Kind::Gauge),
    ("watch_count", "zookeeper_watchcount", Kind::Gauge),
];
/// The families of the Java machine, and their names since version 1.0 of the exporter.
const JVM_NAMES: &[(&str, &str)] = &[
    ("jvm_memory_bytes_used", "jvm_memory_used_bytes"),
    ("jvm_memory_bytes_committed", "jvm_memory_committed_bytes"),
    ("jvm_memory_bytes_max", "jvm_memory_max_bytes"),
    ("jvm_memory_bytes_init", "jvm_memory_init_bytes"),
    ("jvm_memory_pool_bytes_used", "jvm_memory_pool_used_bytes"),
    ("jvm_memory_pool_bytes_committed", "jvm_memory_pool_committed_bytes"),
    ("jvm_memory_pool_bytes_max", "jvm_memory_pool_max_bytes"),
    ("jvm_memory_pool_bytes_init", "jvm_memory_pool_init_bytes"),
];

/// The aliases of these gauges. `member` is `None` on a standalone server.
pub(super) fn aliases(gauges: &[Family], member: Option<Member>, tick_time_ms: i32) -> Vec<Family> {
    let id = member.map(|member| member.id.to_string()).unwrap_or_default();
    let labels = match member {
        Some(member) => vec![("replicaId", &*id), ("memberType", bean(member.role))],
        None => Vec::new(),
    };
    let alias = |gauge: &str, name, kind, labels: &[(&'static str, &str)]| {
        let value = gauges.iter().find(|family| family.name == gauge)?.samples.first()?.value;
        let mut family = Family::new(name, kind);
        family.push(labels, value);
        Some(family)
    };
    let mut families = Vec::new();
    families.extend(alias("quorum_size", "zookeeper_quorumsize", Kind::Gauge, &[]));
    families.extend(alias(
        "quorum_size",
        "zookeeper_status_quorumsize",
        Kind::Gauge,
        &[("server_id", &id)],
    ));
    families
        .extend(NAMES.iter().filter_map(|(gauge, name, kind)| alias(gauge, name, *kind, &labels)));
    // Dashboards multiply the latencies by it, so it comes and goes with them and has their labels.
    if gauges.iter().any(|family| family.name == "avg_latency") {
        let mut tick_time = Family::new("zookeeper_ticktime", Kind::Gauge);
        tick_time.push(&labels, tick_time_ms.into());
        families.push(tick_time);
    }
    families
}

/// The aliases of these families of the Java machine.
pub(super) fn jvm_aliases(families: &[Family]) -> Vec<Family> {
    let alias = |family: &Family| {
        let &(_, name) = JVM_NAMES.iter().find(|(old, _)| *old == family.name)?;
        Some(Family { name, ..family.clone() })
    };
    families.iter().filter_map(alias).collect()
}

/// The name of the bean of a role.
fn bean(role: &'static str) -> &'static str {
    match role {
        "leader" => "Leader",
        "follower" => "Follower",
        "observer" => "Observer",
        "read-only" => "ReadOnlyServer",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::prometheus::page;
    use crate::proto::ServerId;

    #[test]
    fn aliases_have_the_values_of_their_gauges() {
        let gauge = |name, value| {
            let mut family = Family::new(name, Kind::Gauge);
            family.push(&[], value);
            family
        };
        let gauges = [gauge("quorum_size", 3.0), gauge("packets_sent", 7.0), gauge("uptime", 1.0)];
        let text = |member| {
            let page = page(&aliases(&gauges, member, 2000), &[]);
            page.lines().filter(|line| !line.starts_with("# HELP")).collect::<Vec<_>>().join("\n")
        };
        let leader = Member { id: ServerId(2), role: "leader" };
        assert_eq!(
            text(Some(leader)),
            "# TYPE zookeeper_quorumsize gauge\nzookeeper_quorumsize 3.0\n\
             # TYPE zookeeper_status_quorumsize gauge\n\
             zookeeper_status_quorumsize{server_id=\"2\",} 3.0\n\
             # TYPE zookeeper_packetssent counter\n\
             zookeeper_packetssent{replicaId=\"2\",memberType=\"Leader\",} 7.0"
        );
        assert!(text(None).ends_with("\nzookeeper_packetssent 7.0"));
    }
}
