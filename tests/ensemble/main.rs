//! Ensembles of real processes: zabkeeper's, Java's, and mixed ones.
//!
//! `cluster` has the servers, `proxy` the links between them, and `netns` separate networks. Tests
//! first show on Java's server, if it is available, what they expect of zabkeeper. `election` needs
//! no roles, because its servers only elect.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]
#![allow(dead_code, reason = "the parts of the harness are for all the files")]

#[path = "../support/mod.rs"]
mod support;

mod admin;
mod audit;
mod chains;
mod cluster;
mod differences;
mod doctor;
mod earlier_releases;
mod election;
mod encrypted;
mod failures;
mod fake_leader;
mod fake_learner;
mod fake_voter;
mod fresh_reads;
mod full_disk;
mod harness;
mod java_releases;
mod kerberos;
mod leader_sync;
mod learner_sync;
mod load;
mod long_logs;
mod member_crashes;
mod member_files;
mod member_origins;
mod member_packets;
mod member_rollover;
mod member_troubles;
mod member_waits;
mod members_under_load;
mod metrics_page;
mod migration;
mod mixed;
mod names;
mod netns;
mod observer_master;
mod page;
mod partitions;
mod ports;
mod proxy;
mod read_only;
mod reconfig;
mod release;
mod replacement;
mod roles;
mod sasl;
mod scenarios;
mod secured;
mod shell;
mod strangers;
mod words;
