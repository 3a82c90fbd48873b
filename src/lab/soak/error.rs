//! Why a soak ends before its time.

use std::fmt::Display;

use crate::workload::WorkloadError;

#[derive(Debug, thiserror::Error)]
pub(super) enum SoakError {
    /// The servers have done something wrong.
    #[error("{0}")]
    Failed(String),
    /// The soak cannot do its work here, which says nothing about the servers.
    #[error("{0}")]
    Setup(String),
    /// SIGINT or SIGTERM.
    #[error("interrupted")]
    Interrupted,
}

pub(super) type Result<T = ()> = std::result::Result<T, SoakError>;

pub(super) fn failed(why: impl Display) -> SoakError {
    SoakError::Failed(why.to_string())
}

pub(super) fn setup(why: impl Display) -> SoakError {
    SoakError::Setup(why.to_string())
}

impl From<WorkloadError> for SoakError {
    fn from(error: WorkloadError) -> SoakError {
        if matches!(error, WorkloadError::Thread(_)) { setup(error) } else { failed(error) }
    }
}
