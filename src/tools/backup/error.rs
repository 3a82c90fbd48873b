//! The reason why a backup or a restore fails.

use std::io;
use std::path::{Path, PathBuf};

use crate::ToolError;
use crate::persistence::PersistenceError;

/// A failure, with the file or the option at fault.
#[derive(Debug, thiserror::Error)]
pub(super) enum BackupError {
    /// A system call failed, or the server's log is damaged.
    #[error("{0}")]
    Files(#[from] PersistenceError),
    /// A file of the backup is not as it was written.
    #[error("{path}: {what}", path = path.display())]
    Damaged { path: PathBuf, what: String },
    /// The request cannot be fulfilled.
    #[error("{0}")]
    Refused(String),
}

impl BackupError {
    /// Whether a file is damaged or missing, so that another attempt finds the same.
    pub(super) fn is_damage(&self) -> bool {
        match self {
            BackupError::Files(error) => is_damage(error) || is_gone(error),
            BackupError::Damaged { .. } => true,
            BackupError::Refused(_) => false,
        }
    }

    /// Whether the disk, or the user's quota of it, is used up.
    pub(super) fn is_disk_full(&self) -> bool {
        let BackupError::Files(PersistenceError::Io { source, .. }) = self else { return false };
        matches!(source.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
    }
}

impl From<BackupError> for ToolError {
    fn from(error: BackupError) -> ToolError {
        ToolError::unexpected(error)
    }
}

/// Adds the place to a system error.
pub(super) fn at(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> BackupError {
    move |source| PersistenceError::Io { action, path: path.to_owned(), source }.into()
}

/// Whether a log cannot be read on, so that only a later snapshot helps.
pub(super) fn is_damage(error: &PersistenceError) -> bool {
    matches!(
        error,
        PersistenceError::DamagedLog { .. }
            | PersistenceError::OlderThanRest { .. }
            | PersistenceError::LogHeader { .. }
            | PersistenceError::Record { .. }
    )
}

/// Whether the file or folder has gone.
pub(super) fn is_gone(error: &PersistenceError) -> bool {
    matches!(error, PersistenceError::Io { source, .. } if source.kind() == io::ErrorKind::NotFound)
}
