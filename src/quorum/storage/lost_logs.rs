//! A member that has lost its logs and kept its snapshots, as after the loss of the disk of
//! `dataLogDir`. It may lack transactions that it has acknowledged, so it
//! [counts as empty](crate::guards::known_histories) until it has a leader's history. Java votes as usual.
//! The same holds if it has lost a snapshot whose transactions are in none of its logs.
//!
//! It still offers its snapshot in elections, so an ensemble that has nothing else starts from that.
//! A snapshot without epoch files is no loss: an operator has put it there.
//!
//! A member that finds an `unsaved.ZXID` of 0.5.0 knows that it lacks transactions. It votes like a
//! server without a database (ZOOKEEPER-261): it joins a leader, but elects none.

use std::io;

use super::epoch_files::{EpochFiles, StartEpochs};
use crate::persistence::{FileTxnSnapLog, Loss, PersistenceError};
use crate::proto::{Epoch, Zxid};

/// Loads the epochs at the start, and judges the logs. Errors: those of [`EpochFiles::load`].
pub fn load_epochs(files: &FileTxnSnapLog, last_logged: Zxid) -> io::Result<EpochFiles> {
    let stored = StartEpochs::read(files.snap_dir(), last_logged)?;
    let had_leader = stored.accepted.in_file > Some(Epoch(0)) && !stored.is_just_restored();
    match files.loss() {
        Some(loss @ Loss::Unsaved(_)) => log::error!("{loss}"),
        Some(loss) if had_leader => log::warn!(
            "{}: {loss}. This server counts as empty until it has synchronised with a leader",
            files.data_log_dir().display()
        ),
        _ => {
            files.mark_logs_complete().map_err(io::Error::other)?;
            return EpochFiles::load(files.snap_dir(), last_logged);
        }
    }
    let epochs = EpochFiles::load(files.snap_dir(), last_logged)?;
    epochs.fall_back_to(last_logged);
    Ok(epochs)
}

/// Called when the member has the history of a new epoch on its disk.
pub(crate) fn end(epochs: &EpochFiles, files: &FileTxnSnapLog) -> Result<(), PersistenceError> {
    if !epochs.take_lost_logs() {
        return Ok(());
    }
    // The leader's history counts, even if it lacks proposals that this member once had.
    files.mark_saved(Zxid(i64::MAX))?;
    files.mark_logs_complete()
}

/// Whether the member knows that it lacks transactions which it has acknowledged.
pub(crate) fn is_certain(epochs: &EpochFiles, files: &FileTxnSnapLog) -> bool {
    epochs.has_lost_logs() && matches!(files.loss(), Some(Loss::Unsaved(_)))
}
