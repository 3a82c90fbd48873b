//! Leaders, followers and observers: synchronisation, order, and faults.

pub mod chains;
pub mod differences;
pub mod failures;
pub mod fresh_reads;
pub mod full_disk;
pub mod javas_limits;
mod javas_steps;
pub mod large_values;
pub mod leader_sync;
pub mod learner_sync;
pub mod linearizability;
mod long_logs;
pub mod mixed;
pub mod names;
pub mod observer_master;
pub mod partitions;
pub mod read_only;
pub mod roles;
pub mod session_upgrades;
pub mod syncs;
pub mod tree_limit;
pub mod workload;
