//! Other releases, Java's and ours, in one ensemble with this one.

pub mod answers;
pub mod java_releases;
pub mod last_release;
pub mod locales;
pub mod migration;
pub mod packets;
pub mod readiness;
pub mod stored;
