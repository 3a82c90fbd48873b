//! Judges one server: finds the faults of its files, and the repair that loses nothing that it has
//! acknowledged. It tries each repair that moves files away first: the server's recovery must work
//! without them, and reach as far.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::contents::{Contents, SnapshotFile};
use super::displaced::Displaced;
use super::failure::{Failure, describe_exchanged};
use super::finding::{Finding, Kind, Severity};
use super::last_log::Unlogged;
use super::misnamed;
use super::others::Others;
use super::repair::Repair;
use super::server_directories::{Role, ServerDirectories};
use super::trial::{Preparation, Trial};
use crate::inspect::user_process::User;
use crate::persistence::file_names::make_log_name;
use crate::persistence::{
    LogSurvey, PersistenceError, REPLACED_DIR, REPLACING_DIR, TrialChange, TxnLogIterator,
};
use crate::proto::Zxid;
use crate::quorum::zab::epoch::EPOCH_MAX;

/// The disk space that a new log should have.
const LOG_BYTES: u64 = 64 << 20;

/// The findings, and the repairs in their order.
#[derive(Debug, Default)]
pub(super) struct Verdict {
    pub(super) findings: Vec<Finding>,
    pub(super) repairs: Vec<Repair>,
}

impl Verdict {
    pub(super) fn add(&mut self, kind: Kind, text: impl Into<String>) {
        self.findings.push(Finding { kind, text: text.into() });
    }

    pub(super) fn repair(&mut self, repair: Repair) {
        if !self.repairs.contains(&repair) {
            self.repairs.push(repair);
        }
    }

    /// The worst finding.
    pub(super) fn severity(&self) -> Severity {
        let severities = self.findings.iter().map(|finding| finding.kind.severity());
        severities.max().unwrap_or(Severity::Note)
    }
}

/// Judges a server. `compared` has the findings of the comparison with the other members.
/// `is_undecided`: it contradicts them, and neither side has a majority.
pub(super) fn examine(
    place: &ServerDirectories,
    contents: &Contents,
    trial: &Trial,
    others: &Others,
    compared: Vec<Finding>,
    is_undecided: bool,
) -> Verdict {
    let mut verdict = Verdict::default();
    for finding in &compared {
        match finding.kind {
            Kind::SameMyId => verdict.repair(Repair::WriteMyId),
            Kind::ForeignFiles => verdict.repair(Repair::FindOwnData(match others {
                Others::Suffice(names) => Some(names.clone()),
                Others::None | Others::Unknown | Others::TooFew(_) => None,
            })),
            Kind::Diverged if is_undecided => verdict.repair(Repair::ChooseHistory),
            Kind::OlderFiles if !is_undecided => verdict.repair(others.help(Repair::Restore(None))),
            Kind::Diverged | Kind::FalseEpoch => verdict.repair(others.help(Repair::ChooseHistory)),
            _ => {}
        }
    }
    if is_undecided {
        verdict.repair(Repair::ChooseHistory);
    }
    verdict.findings = compared;
    check_settings(place, &mut verdict);
    check_system(place, contents, &mut verdict);
    if !matches!(others, Others::Suffice(_))
        && let Some(Displaced { moves, reached }) = Displaced::find(place, contents, trial)
    {
        let text = format!(
            "There are data up to {reached}, but not where a server looks for them. It would begin with an empty \
             tree"
        );
        verdict.add(Kind::DisplacedData, text);
        verdict.repair(Repair::MoveData(moves));
        return verdict;
    }
    let misnamed = misnamed::judge(place, contents, trial, others);
    match &trial.restored {
        Err(error) => {
            let (kind, text, repair) = Failure { place, contents, trial, others }.judge(error);
            verdict.add(kind, text);
            if !misnamed.comes_first {
                verdict.repair(repair);
            }
        }
        Ok(_) => check_restored(place, contents, trial, others, &mut verdict),
    }
    if misnamed.comes_first {
        // The missing files are found.
        verdict.repairs.retain(|repair| !matches!(repair, Repair::FindData | Repair::FindLogs));
    }
    verdict.findings.extend(misnamed.findings);
    misnamed.repairs.into_iter().for_each(|repair| verdict.repair(repair));
    check_epochs(place, trial, &mut verdict);
    // The disk with the newest data may not be mounted. Older files would take their place, and nobody
    // would look for them any more.
    if verdict.repairs.contains(&Repair::FindData) {
        verdict
            .repairs
            .retain(|repair| !matches!(repair, Repair::CopyFrom(_) | Repair::Restore(_)));
        verdict.repairs.sort_by_key(|repair| *repair != Repair::FindData);
    }
    let is_own = |repair: &Repair| !matches!(repair, Repair::FindOwnData(_));
    if !verdict.repairs.iter().all(is_own) {
        verdict.repairs.retain(|repair| !is_own(repair) || !repair.is_about_data());
    }
    // Advice about the old files would harm the new ones.
    if verdict.repairs.iter().any(Repair::replaces_data) {
        verdict.repairs.retain(|repair| repair.replaces_data() || !repair.is_about_data());
    }
    if verdict.repairs.is_empty() {
        verdict.repairs.push(Repair::Start);
    }
    verdict
}

fn check_settings(place: &ServerDirectories, verdict: &mut Verdict) {
    let file = place.my_id_file();
    let fault = match place.my_id() {
        Ok(Some(_)) => None,
        // The server reads it, even if it is to run alone.
        Err(error) => Some(format!("{error}. A start with a configuration file ends there")),
        Ok(None) if place.role == Role::Standalone || !place.config.data_dir.exists() => None,
        Ok(None) if file.exists() => Some("it holds no number for a member".to_owned()),
        // It may be a copy, or restored data that have no number yet.
        Ok(None) if place.is_role_guessed => {
            let text = "There is no myid, which a member needs to start".to_owned();
            verdict.add(Kind::WithoutMyId, text);
            None
        }
        Ok(None) => Some("there is no such file".to_owned()),
    };
    if let Some(fault) = fault {
        verdict.add(Kind::NoMyId, format!("{}: {fault}", file.display()));
        verdict.repair(Repair::WriteMyId);
    }
    if let Some(refusal) = &place.refusal {
        verdict.add(Kind::RefusedConfiguration, format!("A start ends at once: {refusal}"));
        if verdict.repairs.is_empty() {
            verdict.repair(Repair::CorrectConfiguration);
        }
    }
}

fn check_system(place: &ServerDirectories, contents: &Contents, verdict: &mut Verdict) {
    if let Some(user) = contents.user_process {
        let text = match user {
            User::Certain(process) => {
                format!("A server runs here: process {process}. Its newest files may look torn")
            }
            User::Possible(process) => format!(
                "A server may run here: process {process}, whose directories only its user and root can see"
            ),
        };
        verdict.add(Kind::InUse, text);
    }
    // A server that runs here has its own ports.
    for port in place.taken_ports.iter().filter(|_| contents.user_process.is_none()) {
        if port.is_free_soon {
            verdict.add(Kind::PortClosing, port.text.as_str());
        } else {
            verdict.add(Kind::PortTaken, port.text.as_str());
            verdict.repair(Repair::FreePort);
        }
    }
    if !contents.inaccessible.is_empty() {
        let paths: Vec<String> =
            contents.inaccessible.iter().take(5).map(|path| path.display().to_string()).collect();
        let text = format!(
            "The owner of the data directory cannot use {} of the files and directories: {}",
            contents.inaccessible.len(),
            paths.join(", ")
        );
        verdict.add(Kind::NoAccess, text);
        verdict.repair(Repair::GiveAccess(place.version_dirs()));
    }
    let pre_alloc_kb = u64::try_from(place.config.storage.pre_alloc_size_kb).unwrap_or(0);
    let snapshot = contents.snapshots.last().map_or(0, |snapshot| snapshot.bytes);
    // With less free space a log takes less ahead.
    let log = pre_alloc_kb.saturating_mul(1024).min(LOG_BYTES);
    let needed = log.saturating_add(snapshot);
    if let Some(free) = contents.free_bytes.filter(|free| *free < needed) {
        let text = format!("{free} bytes are free; the next log and snapshot need {needed}");
        verdict.add(Kind::FullDisk, text);
        verdict.repair(Repair::FreeSpace);
    }
}

/// The server starts, but its data may still have faults.
fn check_restored(
    place: &ServerDirectories,
    contents: &Contents,
    trial: &Trial,
    others: &Others,
    verdict: &mut Verdict,
) {
    let Ok(restored) = &trial.restored else { return };
    if contents.last_seen() == Zxid(0) && !restored.has_data {
        return check_empty(place, contents, trial, others, verdict);
    }
    if !place.log_dir().exists() {
        report_missing_log_dir(place, verdict);
    }
    if let Some(why) = &place.why_no_tree {
        let text = format!(
            "The tree was not built, so its digests were not compared with the leader's: {why}"
        );
        verdict.add(Kind::TreeNotBuilt, text);
    }
    let mut aside = find_wrong_snapshots(place, contents, trial);
    for snapshot in &aside {
        let text = format!(
            "{}: its tree is not the one that the leader had. Other files have everything that was in it",
            snapshot.display()
        );
        verdict.add(Kind::BrokenSnapshot, text);
    }
    if restored.digest_mismatches > 0 && aside.is_empty() {
        let text = format!(
            "After {} of the transactions the tree is not the one that the leader had. A start goes on with it",
            restored.digest_mismatches
        );
        verdict.add(Kind::WrongTree, text);
        verdict.repair(others.help(Repair::Restore(None)));
    }
    if let Some(zxid) = restored.report.uncovered_snapshot_zxid {
        let text = format!(
            "The snapshot was written while transactions up to {zxid} were applied, and the logs end at {}: \
             it may hold a part of them",
            trial.reached
        );
        verdict.add(Kind::IncompleteTree, text);
        verdict.repair(others.help(Repair::Restore(None)));
    } else if place.log_dir().exists()
        && let Some(unlogged) = Unlogged::find(place, contents, trial)
    {
        report_missing_log(place, contents, unlogged, others, verdict);
    }
    check_changes(trial, verdict);
    let logs = contents.strays.iter().filter(|stray| stray.is_log());
    let logs: Vec<&Path> = logs.map(|stray| stray.path.as_path()).collect();
    let snapshots = contents.snapshots.iter();
    // A log under the name of a snapshot may have what nobody else has.
    for snapshot in snapshots.filter(|snapshot| !logs.contains(&snapshot.file.path.as_path())) {
        let is_broken = restored.report.broken_snapshots.contains(&snapshot.file.path);
        if is_broken || !snapshot.is_readable {
            let file = snapshot.file.path.display();
            let text = format!("{file}: unreadable. Other files have everything that was in it");
            verdict.add(Kind::BrokenSnapshot, text);
            aside.push(snapshot.file.path.clone());
        }
    }
    for copy in &contents.log_copies {
        if let Some(log) = contents.logs.iter().find(|log| log.file.zxid == copy.zxid) {
            check_copy(place, others, (&copy.path, &log.file.path), &mut aside, verdict);
        }
    }
    for file in &contents.left_overs {
        let text = format!("{}: unfinished. Java's server takes it for a snapshot", file.display());
        verdict.add(Kind::LeftOver, text);
        aside.push(file.clone());
    }
    let exchanged = contents.exchanged_logs();
    if !exchanged.is_empty() {
        verdict.add(Kind::WrongName, describe_exchanged(&exchanged));
        verdict.repair(Repair::Exchange(exchanged.clone()));
    }
    for log in &contents.logs {
        if log.is_damaged() {
            let text = format!(
                "{}: damaged. A snapshot is newer, so a start does not read it. Check the disk",
                log.file.path.display()
            );
            verdict.add(Kind::OldDamage, text);
        } else if log.txns == 0 && log.torn_at.is_none() {
            let text = format!(
                "{}: has no transaction. If a crash has left it so, none of it was acknowledged",
                log.file.path.display()
            );
            verdict.add(Kind::TornEnd, text);
        }
        if !exchanged.iter().any(|(from, _)| *from == log.file.path) {
            check_name(place, others, log, &mut aside, verdict);
        }
    }
    for file in find_folder_names(place) {
        let text = format!(
            "{}: a file in the place of a folder that a member needs when its leader sends a snapshot",
            file.display()
        );
        verdict.add(Kind::ForeignLog, text);
        aside.push(file);
    }
    let mut old = find_old_damage(contents);
    old.retain(|file| !aside.contains(file));
    let all: Vec<PathBuf> = aside.iter().chain(&old).cloned().collect();
    // Each attempt is a trial.
    if !old.is_empty() && Trial::works_without(place, trial.reached, &all) {
        verdict.repair(Repair::SetAside(all));
    } else if !aside.is_empty() && Trial::works_without(place, trial.reached, &aside) {
        verdict.repair(Repair::SetAside(aside));
    }
}

/// The snapshots without which a start has the tree of the leader. Empty if it has that anyway, or never.
fn find_wrong_snapshots(
    place: &ServerDirectories,
    contents: &Contents,
    trial: &Trial,
) -> Vec<PathBuf> {
    /// Each attempt builds the tree.
    const TRIALS_MAX: usize = 3;
    let has_wrong_tree = |trial: &Trial| {
        trial.restored.as_ref().is_ok_and(|restored| restored.digest_mismatches > 0)
    };
    if !has_wrong_tree(trial) {
        return Vec::new();
    }
    let mut preparation = Preparation::default();
    let read = |file: &&SnapshotFile| file.is_readable && trial.snapshot >= Some(file.file.zxid);
    for snapshot in contents.snapshots.iter().rev().filter(read).take(TRIALS_MAX) {
        preparation.without.push(snapshot.file.path.clone());
        let without = Trial::run(place, &preparation);
        if without.restored.is_ok() && !has_wrong_tree(&without) && without.reached >= trial.reached
        {
            return preparation.without;
        }
    }
    Vec::new()
}

/// The files in the places of folders that a member makes.
fn find_folder_names(place: &ServerDirectories) -> Vec<PathBuf> {
    if place.role == Role::Standalone {
        return Vec::new();
    }
    let mut names = vec![place.snap_dir().join(REPLACING_DIR)];
    names.extend(place.version_dirs().iter().map(|dir| dir.join(REPLACED_DIR)));
    names.retain(|path| path.exists() && !path.is_dir());
    names
}

/// The damaged logs that a start does not read, with everything that is older. Without them there would be a
/// gap in the history: a leader might send a member what is before it, and then what is after it.
fn find_old_damage(contents: &Contents) -> Vec<PathBuf> {
    let logs = &contents.logs;
    let Some(damaged) = logs.iter().rposition(LogSurvey::is_damaged) else { return Vec::new() };
    let (Some(last), Some(next)) = (logs.get(damaged), logs.get(damaged + 1)) else {
        return Vec::new();
    };
    let end = last.last.max(last.last_hidden);
    let logs = logs.iter().map(|log| &log.file).chain(&contents.log_copies);
    let logs = logs.filter(|log| log.zxid <= last.file.zxid);
    let snapshots = contents.snapshots.iter().map(|snapshot| &snapshot.file);
    let snapshots = snapshots.filter(|file| file.zxid < end && file.zxid.next() < next.file.zxid);
    snapshots.chain(logs).map(|file| file.path.clone()).collect()
}

fn report_missing_log_dir(place: &ServerDirectories, verdict: &mut Verdict) {
    let dir = place.config.data_log_dir.display();
    let text = format!("{dir} has no logs: everything after the newest snapshot is missing");
    verdict.add(Kind::MissingDirectory, text);
    verdict.repair(Repair::FindData);
}

/// No log reaches the newest snapshot.
fn report_missing_log(
    place: &ServerDirectories,
    contents: &Contents,
    Unlogged { snapshot, is_sent, .. }: Unlogged,
    others: &Others,
    verdict: &mut Verdict,
) {
    let is_explained = verdict.findings.iter().any(|found| found.kind == Kind::SnapshotOnly);
    match others {
        _ if is_explained => return,
        Others::Unknown if is_sent => return,
        Others::Suffice(_) => {
            let text = format!(
                "No log reaches its newest snapshot, of {snapshot}. The other members have everything, and \
                 the leader sends it"
            );
            verdict.add(Kind::SnapshotOnly, text);
            // It may have lost transactions, and must not help to elect a leader without them.
            if place.role == Role::Voter {
                verdict.repair(Repair::StartLast);
            }
            return;
        }
        Others::None | Others::Unknown | Others::TooFew(_) => {}
    }
    let (dir, logged) = (place.log_dir(), contents.last_logged());
    let logs = match logged <= Zxid(0) {
        true => format!("{} has no transaction in a log", dir.display()),
        false => format!("The logs in {} end with {logged}", dir.display()),
    };
    let exception = match place.role {
        Role::Standalone => "",
        Role::Voter | Role::Observer => {
            ". Only a member that has just got it from its leader needs none"
        }
    };
    let text = format!(
        "{logs}, but the newest snapshot is of {snapshot}. So logs are missing, and perhaps acknowledged \
         transactions after it: look for them first{exception}"
    );
    verdict.add(Kind::NoLog, text);
    verdict.repair(match others {
        Others::TooFew(_) => others.help(Repair::FindLogs),
        _ => Repair::FindLogs,
    });
}

/// A directory without transactions.
fn check_empty(
    place: &ServerDirectories,
    contents: &Contents,
    trial: &Trial,
    others: &Others,
    verdict: &mut Verdict,
) {
    let data_dir = place.config.data_dir.display();
    let epoch = match &trial.epochs {
        Some(Ok(epochs)) => epochs.current.in_file.map_or(0, |epoch| epoch.0),
        _ => 0,
    };
    // A new ensemble has a first leader, and no transaction before its first client.
    let had_data = if contents.is_empty() { epoch > 0 } else { epoch > 1 };
    if !place.config.data_dir.exists() {
        verdict.add(Kind::MissingDirectory, format!("{data_dir} does not exist"));
        verdict.repair(Repair::FindData);
    } else if !contents.snapshots.is_empty() && !place.log_dir().exists() {
        // A new server makes the directory of its logs before its first snapshot, which has nothing.
        report_missing_log_dir(place, verdict);
    } else if had_data && (contents.is_empty() || *others != Others::None) {
        let text = format!(
            "{data_dir} has the epochs of a member, up to {epoch}, but not one transaction. With them the \
             empty server could win an election"
        );
        verdict.add(Kind::VanishedData, text);
        verdict.repair(others.help(Repair::FindData));
    } else {
        verdict.add(Kind::NoData, format!("{data_dir} has no data: a new server"));
        match others {
            Others::None => {}
            Others::Unknown | Others::Suffice(_) => verdict.repair(Repair::StartLast),
            Others::TooFew(_) => verdict.repair(others.help(Repair::StartLast)),
        }
    }
}

/// Reports the files that the start removes or finishes.
fn check_changes(trial: &Trial, verdict: &mut Verdict) {
    for change in &trial.changes {
        let (kind, text) = match change {
            TrialChange::Cut(path, bytes) => (
                Kind::TornEnd,
                format!(
                    "{}: the last transactions are torn, and the start cuts them off at offset {bytes}. A \
                     crash does that to transactions that were never acknowledged. If somebody has \
                     shortened the file, acknowledged ones are missing too",
                    path.display()
                ),
            ),
            TrialChange::Removed(path) if path.ends_with("replacing/plan") => (
                Kind::UnfinishedReplacement,
                "A snapshot from the leader has not taken its place yet. The start finishes that, or drops \
                 it if other files have changed since"
                    .to_owned(),
            ),
            TrialChange::Removed(path) if !path.ends_with("initialize") => (
                Kind::TornEnd,
                format!("{}: the remains of a crash. The start removes them", path.display()),
            ),
            _ => continue,
        };
        verdict.add(kind, text);
    }
}

/// A log is named after its first transaction, or another one may be read in its place.
fn check_name(
    place: &ServerDirectories,
    others: &Others,
    log: &LogSurvey,
    aside: &mut Vec<PathBuf>,
    verdict: &mut Verdict,
) {
    if log.txns == 0 || log.first == log.file.zxid {
        return;
    }
    let (from, to) = (&log.file.path, place.log_dir().join(make_log_name(log.first)));
    if to.exists() {
        return check_copy(place, others, (from, &to), aside, verdict);
    }
    let text = format!("{}: begins with transaction {}", from.display(), log.first);
    verdict.add(Kind::WrongName, text);
    verdict.repair(Repair::Rename(from.clone(), to));
}

/// Two logs have a right to the same name. The second one has it.
fn check_copy(
    place: &ServerDirectories,
    others: &Others,
    (copy, log): (&Path, &Path),
    aside: &mut Vec<PathBuf>,
    verdict: &mut Verdict,
) {
    let (file, other) = (copy.display(), log.display());
    let text = match has_more(place, copy, log) {
        Ok(false) => {
            let text = format!("{file}: a copy of {other}. Java's server stops there");
            verdict.add(Kind::LogCopy, text);
            aside.push(copy.to_owned());
            return;
        }
        Ok(true) => format!("{file}: has transactions that {other} lacks"),
        Err(_) => {
            format!("{file}: packed or damaged, so it may have transactions that {other} lacks")
        }
    };
    verdict.add(Kind::LogCopy, text);
    match others {
        Others::Suffice(_) => aside.push(copy.to_owned()),
        _ => verdict.repair(Repair::CompareLogs(copy.to_owned(), log.to_owned())),
    }
}

/// Whether a log has a transaction that another log does not have in that place. A server that has started
/// without a log may have written others under its name. Errors: the log is packed or damaged, and nobody
/// knows what else it has.
fn has_more(place: &ServerDirectories, log: &Path, other: &Path) -> Result<bool, PersistenceError> {
    let mut others = TxnLogIterator::of_file(&place.disk, other);
    for entry in TxnLogIterator::of_file(&place.disk, log) {
        let entry = entry?;
        let other = others.next().and_then(Result::ok);
        if other.is_none_or(|other| (&other.header, &other.txn) != (&entry.header, &entry.txn)) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn check_epochs(place: &ServerDirectories, trial: &Trial, verdict: &mut Verdict) {
    match &trial.epochs {
        None => {}
        // The number may be right, and without it the server would forget its promise.
        Some(Err(error)) if error.kind() == ErrorKind::PermissionDenied => {
            verdict.add(Kind::NoAccess, error.to_string());
            verdict.repair(Repair::GiveAccess(place.version_dirs()));
        }
        Some(Err(error)) => {
            let alone = match place.is_role_guessed && !place.my_id_file().exists() {
                true => ". A standalone server does not read it",
                false => "",
            };
            verdict.add(Kind::UnreadableEpoch, format!("{error}{alone}"));
            verdict.repair(Repair::CorrectEpoch);
        }
        Some(Ok(epochs)) if epochs.accepted.at_start >= EPOCH_MAX => {
            let text = format!(
                "The epoch is {}. No leader can have a later one, so this member never serves",
                epochs.accepted.at_start.0
            );
            verdict.add(Kind::UnreadableEpoch, text);
            verdict.repair(Repair::CorrectEpoch);
        }
        Some(Ok(epochs)) => {
            for (name, epoch) in
                [("currentEpoch", epochs.current), ("acceptedEpoch", epochs.accepted)]
            {
                if let Some(in_file) = epoch.in_file.filter(|_| epoch.is_changed()) {
                    let text = format!(
                        "{name} is {}, too low for the files. The start raises it to {}; Java's server may \
                         refuse to start",
                        in_file.0, epoch.at_start.0
                    );
                    verdict.add(Kind::StaleEpoch, text);
                }
            }
        }
    }
}
