//! The members of the ensemble, their files, and changes to them.

pub mod config_files;
mod current_membership;
pub mod oracle;
pub mod reconfiguration;

pub use current_membership::{CurrentMembership, verifier_options};
