//! The options of the tree and its nodes (Java: `ZooKeeperServer`, `EphemeralType`,
//! `ContainerManager`).

use super::settings::options;

options! {
    /// The options of the tree and its transactions.
    pub struct DataSettings for "both" {
        /// compute tree digests, append TxnDigest to txns, write digest to snapshots
        digest_enabled: bool = true => "digest.enabled", after "snapshot.compression.method";
        /// closeSession txn carries the list of ephemeral paths; false writes no body
        close_session_txn_enabled: bool = true => "closeSessionTxn.enabled",
            after "serializeLastProcessedZxid.enabled";
        /// hard quota limits reject with -125, else only log
        enforce_quota: bool = false => "enforceQuota";
        /// allow TTL nodes; server ids are then at most 254
        extended_types_enabled: bool = false => "extendedTypesEnabled",
            after "readonlymode.enabled";
        /// read TTL nodes as ZooKeeper 3.5.3 encoded them
        emulate_353_ttl_nodes: bool = false => "emulate353TTLNodes";
    }
}

options! {
    /// The options for deleting empty containers and expired nodes.
    pub struct ContainerSettings for "both" {
        /// scan period for empty container and expired TTL nodes (leader or standalone)
        check_interval_ms: i32 = 60_000 =>
            "znode.container.checkIntervalMs" = "znode.container.checkIntervalMs",
            after "emulate353TTLNodes";
        /// most deletions of such nodes per minute
        max_per_minute: i32 = 10_000 =>
            "znode.container.maxPerMinute" = "znode.container.maxPerMinute";
        /// delete containers that never had children after this age
        max_never_used_interval_ms: i64 = 0 =>
            "znode.container.maxNeverUsedIntervalMs" = "znode.container.maxNeverUsedIntervalMs",
            note "= never";
    }
}
