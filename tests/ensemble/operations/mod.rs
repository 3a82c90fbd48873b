//! What operators see of an ensemble and do with it.

pub mod admin;
mod alerts;
pub mod audit;
pub mod bench;
pub mod changed_files;
pub mod cleanup_jobs;
mod data_files;
pub mod doctor;
pub mod drain;
pub mod failover_rule;
pub mod hand_over;
pub mod hand_over_mixed;
pub mod hanging_member;
pub mod held_clients;
mod held_guarantees;
mod incidents;
mod late_writes;
pub mod leader_tool;
pub mod metrics_page;
pub mod page;
mod page_tree;
pub mod removed_files;
pub mod shell;
mod sick_members;
pub mod status;
mod task_limit;
pub mod words;
