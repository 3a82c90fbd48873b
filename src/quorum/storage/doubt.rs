//! The one rule for a member that finds its files not whole: **a voter with evidence that it may have
//! lost something does not count until a leader has synchronised it.** No clock and no restart ends that.
//! Java refuses to start, or votes as usual.
//!
//! - With damaged files it has no tree. It votes like a server without a database (ZOOKEEPER-261), joins a
//!   leader that was elected without it, and takes that leader's snapshot. It exits if too many are damaged.
//! - If it only lacks files, or its epochs are wrong, it has a true beginning of its history. It offers that,
//!   and [counts](crate::guards::known_histories) once every other voter has shown that it has no more than
//!   the candidate.
//!
//! The start leaves the evidence in place, because the operator may still mount a disk or repair the files.
//! A snapshot without epoch files and without an end mark is no loss: an operator has put it there.
//!
//! A voter that lacks files votes with the epoch of its data, or it would win against a voter that has
//! more. The file `currentEpoch` stays as it is, because the logs may come back.

use std::io;
use std::sync::atomic::Ordering;

use super::epoch_files::{Doubt, EpochFiles, StartEpochs};
use super::quorum_database::QuorumDatabase;
use crate::persistence::{
    FileTxnSnapLog, Loss, PersistenceError, lost_writes_file, mark_lost_writes,
};
use crate::proto::{Epoch, ServerId};

/// Loads the epochs at the start, and judges the files. Errors: those of [`EpochFiles::load`].
pub fn load_epochs(database: &QuorumDatabase) -> io::Result<EpochFiles> {
    let (files, last_logged) = (&database.snap_log, database.last_logged_zxid());
    let stored = StartEpochs::read_leniently(files.snap_dir(), last_logged)?;
    let had_leader = stored.accepted.in_file.max(stored.current.in_file) > Some(Epoch(0));
    let is_marked = matches!(files.loss(), Some(Loss::ShortLog(_) | Loss::InDoubt(_)));
    let had_data = had_leader || is_marked && !files.is_new();
    let loss = files.loss().filter(|_| had_data && !stored.is_just_restored());
    let missing = || format!("{} has no currentEpoch", files.snap_dir().display());
    let wrong_epochs = stored.fault.clone().or(stored.lacks_current().then(missing));
    let wrong_epochs = wrong_epochs.filter(|_| files.has_other_voters);
    if let Some(why) = files.damage.clone().or(wrong_epochs) {
        log::error!(
            "{why}. This server does not count until it has synchronised with a leader, which repairs its \
             files. If the others cannot elect one, run `zabkeeper doctor` on all members"
        );
        return EpochFiles::untrusted(files.snap_dir(), &stored, last_logged);
    }
    let Some(loss) = loss else {
        files.mark_complete().map_err(io::Error::other)?;
        return EpochFiles::load(files.snap_dir(), last_logged);
    };
    let (doubt, until) = match loss.is_evidence() {
        true => (Doubt::Evidence, "does not count"),
        false => (Doubt::Possible, "counts as empty"),
    };
    log::warn!(
        "{}: {loss}. This server {until} until it has synchronised with a leader",
        files.data_log_dir().display()
    );
    let epochs = EpochFiles::load(files.snap_dir(), last_logged)?;
    epochs.fall_back_to(last_logged, doubt);
    // The mark does not say whether it is from `on_earlier_leader`. Otherwise no leader has an earlier epoch.
    epochs.may_be_foreign.store(matches!(loss, Loss::InDoubt(_)), Ordering::Release);
    Ok(epochs)
}

/// Called when a quorum has chosen an epoch below `currentEpoch`. A leader of `currentEpoch` would have had that
/// quorum's promise, so both epoch files are wrong, or all files are another ensemble's. The member cannot tell
/// which, and stays out. But it must not win the next election by an epoch that its data do not confirm.
pub(crate) fn on_earlier_leader(
    epochs: &EpochFiles,
    database: &QuorumDatabase,
    leaders_epoch: Epoch,
) {
    let (current, last_logged) = (epochs.current_epoch(), database.last_logged_zxid());
    if !(last_logged.epoch()..current).contains(&leaders_epoch) {
        return;
    }
    log::error!(
        "currentEpoch is {current}, but the ensemble has only reached the epoch {leaders_epoch}, and the data \
         end with {last_logged}. This server does not count until it has synchronised with a leader"
    );
    epochs.fall_back_to(last_logged, Doubt::Evidence);
    epochs.may_be_foreign.store(true, Ordering::Release);
    // An operator may be emptying the directory.
    if let Err(error) = record(epochs, &database.snap_log) {
        log::warn!("{error}");
    }
}

/// Call it before a new epoch changes any file, and so the evidence.
pub(crate) fn record(epochs: &EpochFiles, files: &FileTxnSnapLog) -> Result<(), PersistenceError> {
    if epochs.doubt() == Some(Doubt::Evidence) { files.mark_doubt() } else { Ok(()) }
}

/// Call it before [`end`] on a voter, whose history is then its ensemble's. If that lacks what the voter had
/// served, no voter had it, and the end of the doubt would remove the only evidence.
pub(crate) fn report_unrepaired_loss(
    my_id: ServerId,
    epochs: &EpochFiles,
    database: &QuorumDatabase,
) -> Result<(), PersistenceError> {
    let files = &database.snap_log;
    let kept = database.last_logged_zxid().max(files.last_zxid_seen());
    let Some(served) = files.missing_served.filter(|served| *served > kept) else { return Ok(()) };
    let mark = lost_writes_file(files.snap_dir());
    if epochs.doubt() != Some(Doubt::Evidence) {
        return Ok(());
    }
    let text = format!(
        "Server {my_id} has given up transactions that it had served: its files lack those after {kept}, \
         up to {served}, and so does its ensemble. If a disk was not mounted, stop all servers now. Move \
         the new logs away before you mount it, because only they have the writes since this start. \
         Otherwise restore from a backup. Then remove {}",
        mark.display()
    );
    log::error!("{text}");
    // An earlier report may name files to rescue.
    if files.disk().exists(&mark) {
        return Ok(());
    }
    mark_lost_writes(files.disk().as_ref(), files.snap_dir(), &text)?;
    files.own_files().look_for_lost_writes();
    Ok(())
}

/// Called when the member has the history of a new epoch on its disk.
pub(crate) fn end(epochs: &EpochFiles, files: &FileTxnSnapLog) -> Result<(), PersistenceError> {
    if epochs.doubt().is_none() {
        return Ok(());
    }
    let path = files.snap_dir().to_owned();
    epochs.end_doubt().map_err(|source| PersistenceError::Io {
        action: "write the epochs in",
        path,
        source,
    })?;
    files.unmark_doubt()?;
    log::info!("This server has the history of its ensemble, and counts again");
    Ok(())
}
