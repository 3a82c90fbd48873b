//! Whether the newest log is missing. A server logs a transaction before a snapshot can have it. So if no
//! log reaches the newest snapshot, logs are missing, and nobody knows how far they went. Or a leader has
//! sent the snapshot, and nothing was written since.

use super::contents::Contents;
use super::server_directories::{Role, ServerDirectories, entries, name_of};
use super::trial::Trial;
use crate::persistence::{NO_LOG_FILE, REPLACED_DIR};
use crate::proto::Zxid;

/// The newest snapshot, if no log reaches it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Unlogged {
    pub(super) snapshot: Zxid,
    /// Whether a leader may have sent it. Then it is the only one that no log reaches. A server whose
    /// logs were lost mostly has several.
    pub(super) may_be_sent: bool,
    /// Whether the log directory shows that a leader has: our server leaves a mark there, and its
    /// earlier releases a folder with the replaced logs. Java's leaves no sign.
    pub(super) is_sent: bool,
}

impl Unlogged {
    /// Looks for it among the files of a server that starts.
    pub(super) fn find(
        place: &ServerDirectories,
        contents: &Contents,
        trial: &Trial,
    ) -> Option<Unlogged> {
        let logged = contents.last_logged();
        let has_data = trial.restored.as_ref().is_ok_and(|restored| restored.has_data);
        let is_unlogged = |zxid: &Zxid| match zxid.counter() {
            // The beginning of a leader's epoch, not a transaction. The logs end somewhere before it.
            0 => *zxid > Zxid(0) && logged <= Zxid(0) && has_data,
            _ => *zxid > logged,
        };
        // A running server may have written the last one since the logs were read.
        let snapshots = contents
            .snapshots
            .iter()
            .filter(|snapshot| snapshot.is_readable && trial.snapshot >= Some(snapshot.file.zxid));
        let zxids = snapshots.map(|snapshot| snapshot.file.zxid).filter(is_unlogged);
        let mut unlogged: Vec<Zxid> = zxids.collect();
        // A running server may also have begun a log since.
        let snapshot = unlogged.pop().filter(|snapshot| trial.reached <= *snapshot)?;
        if place.log_dir().join(NO_LOG_FILE).exists() {
            let marked = Unlogged { snapshot, may_be_sent: true, is_sent: true };
            return (place.role != Role::Standalone).then_some(marked);
        }
        let may_be_sent = place.role != Role::Standalone && unlogged.is_empty();
        // A cut of the log makes the folder too, but seldom puts a snapshot into it.
        let replaced = entries(&place.snap_dir().join(REPLACED_DIR));
        let has_snapshot = replaced.iter().any(|path| name_of(path).starts_with("snapshot."));
        let is_sent = may_be_sent && has_snapshot && place.log_dir().join(REPLACED_DIR).exists();
        Some(Unlogged { snapshot, may_be_sent, is_sent })
    }
}
