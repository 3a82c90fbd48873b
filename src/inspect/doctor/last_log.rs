//! Whether the newest log is missing. A server logs a transaction before a snapshot can have it. So if no
//! log reaches the newest snapshot, logs are missing, and nobody knows how far they went. Or a leader has
//! sent the snapshot, and nothing was written since.

use super::contents::Contents;
use super::server_directories::{Role, ServerDirectories, entries, name_of};
use super::trial::Trial;
use crate::persistence::{Loss, REPLACED_DIR};
use crate::proto::Zxid;

/// The newest snapshot, if no log reaches it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Unlogged {
    pub(super) snapshot: Zxid,
    /// Whether a leader may have sent it. Then it is the only one that no log reaches. A server whose
    /// logs were lost mostly has several.
    pub(super) may_be_sent: bool,
    /// Whether the log directory shows that a leader has: early releases left a folder with
    /// the replaced logs. Java's leaves no sign.
    pub(super) is_sent: bool,
}

impl Unlogged {
    /// Looks for it among the files of a server that starts.
    pub(super) fn find(
        place: &ServerDirectories,
        contents: &Contents,
        trial: &Trial,
    ) -> Option<Unlogged> {
        let has_data = trial.restored.as_ref().ok()?.has_data;
        let snapshot = match trial.loss.as_ref()? {
            // The start of an epoch is no transaction, and a new ensemble has had none before it.
            Loss::NoLog(zxid) if zxid.counter() == 0 && (*zxid == Zxid(0) || !has_data) => {
                return None;
            }
            Loss::NoLog(zxid) => *zxid,
            Loss::Unsaved(_)
            | Loss::MissingSnapshot(_)
            | Loss::UnreadableSnapshot(_)
            | Loss::ShortLog(_)
            | Loss::InDoubt(_) => {
                return Some(Unlogged {
                    snapshot: trial.reached,
                    may_be_sent: false,
                    is_sent: false,
                });
            }
        };
        let logged = contents.last_logged();
        let is_unlogged = |zxid: Zxid| match zxid.counter() {
            0 => zxid > Zxid(0) && logged <= Zxid(0) && has_data,
            _ => zxid > logged,
        };
        let mut older =
            contents.snapshots.iter().filter(|it| it.is_readable && it.file.zxid < snapshot);
        let may_be_sent =
            place.role != Role::Standalone && !older.any(|it| is_unlogged(it.file.zxid));
        // A cut of the log makes the folder too, but seldom puts a snapshot into it.
        let replaced = entries(&place.snap_dir().join(REPLACED_DIR));
        let has_snapshot = replaced.iter().any(|path| name_of(path).starts_with("snapshot."));
        let is_sent = may_be_sent && has_snapshot && place.log_dir().join(REPLACED_DIR).exists();
        Some(Unlogged { snapshot, may_be_sent, is_sent })
    }
}
