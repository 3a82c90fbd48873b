//! `zabkeeper backup` and `zabkeeper restore`: copies a server's snapshots and log while it runs, and
//! gives back any state in between. Java has nothing like it.
//!
//! | file | task |
//! | --- | --- |
//! | [`shipper`] | checks the server's files again and again, and copies the new parts |
//! | [`source`] | the server's files |
//! | [`relation`] | compares the server's log with the backup |
//! | [`open_history`], [`store`], [`manifest`], [`edition`] | the backup's files |
//! | [`retention`], [`expiry`] | decide which files may be removed, and remove them |
//! | [`restore_command`], [`restore_point`], [`mod@restore`], [`restored_tree`], [`subtree`], [`to_server`] | restoring |
//! | [`restored_epochs`] | gives each restore an epoch of its own |
//! | [`inspection`] | list and verify |
//! | [`log_command`], [`changes`] | lists the changes of a part of the tree |
//!
//! A snapshot of ZooKeeper is fuzzy: it holds parts of transactions that came while it was written.
//! So it only counts with the log that covers it, and a state can only be restored if no
//! transaction is missing before it. A sequence of transactions without a gap is a *history*. A
//! backup has several if the server's log had a gap, or if the server has replaced transactions.

mod args;
mod changes;
mod edition;
mod error;
mod expiry;
mod inspection;
mod log_command;
mod manifest;
mod open_history;
mod relation;
mod restore;
mod restore_command;
mod restore_point;
mod restored_epochs;
mod restored_tree;
mod retention;
mod shipper;
mod source;
mod store;
mod subtree;
mod to_server;

use std::collections::HashSet;
use std::fs::{File, TryLockError};
use std::io::{self, Read};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

pub(super) use self::args::{BackupArgs, RestoreArgs};
use self::args::{BackupCommand, ShipArgs};
use self::error::{BackupError, at};
use self::restore_point::{Range, RestorePoint, RestoreSelector};
use self::shipper::Shipper;
use self::source::SourceDirectories;
use self::store::Store;
use super::ToolError;
use super::java_flags::system_properties;
use super::output::Output;
use crate::common::config::Configuration;
use crate::common::os::atomic_file::write_atomically;
use crate::common::os::exit_code::ExitCode;
use crate::common::time;
use crate::persistence::disk::Disk;
use crate::persistence::file_names::find_logs;
use crate::persistence::real_disk::RealDisk;
use crate::persistence::{VERSION_DIR, replaced_sets};

const LOCK_FILE: &str = "lock";
/// The priority of the copying process, from -20 to 19: the server comes first, on the processor and
/// at the disk.
const NICENESS: i32 = 10;
/// The number of polls after which a single run gives up waiting for the log after a snapshot.
const POLLS_MAX: u32 = 50;
/// The number of polls after which it gives up if the backup is still not up to date.
const STALE_POLLS_MAX: u32 = 5;
/// The pause between them.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Runs `zabkeeper backup`.
pub(super) fn backup(args: &BackupArgs, out: &mut Output) -> Result<ExitCode, ToolError> {
    let is_sound = match &args.command {
        None => return ship(&args.ship, out),
        Some(BackupCommand::List { folder, json }) => {
            inspection::list(&open(folder.path()), *json, out)?
        }
        Some(BackupCommand::Verify { folder, tree }) => {
            inspection::verify(&open(folder.path()), *tree, out)?
        }
        Some(BackupCommand::Log(args)) => log_command::run(&open(args.folder.path()), args, out)?,
    };
    Ok(if is_sound { ExitCode::ExecutionFinished } else { ExitCode::UnexpectedError })
}

fn open(dir: PathBuf) -> Store {
    Store { disk: Arc::new(RealDisk), dir }
}

fn ship(args: &ShipArgs, out: &mut Output) -> Result<ExitCode, ToolError> {
    let wrong = |why: &str| {
        let text = format!("{why}. See zabkeeper backup --help");
        ToolError::new(ExitCode::InvalidInvocation, text)
    };
    let Some(dir) = args.to.clone() else { return Err(wrong("--to is missing")) };
    let (data_dir, log_dir) = match (&args.conf, &args.data_dir) {
        (Some(conf), _) => {
            let conf = [conf.clone()];
            let server = Configuration::from_args(&conf, &system_properties()?)
                .map_err(|error| ToolError::new(error.exit_code(), error))?
                .server;
            (server.data_dir, server.data_log_dir)
        }
        (None, Some(data_dir)) => {
            (data_dir.clone(), args.log_dir.clone().unwrap_or_else(|| data_dir.clone()))
        }
        (None, None) => return Err(wrong("--conf or --data-dir is missing")),
    };
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    let (snap_dir, log_dir) = (data_dir.join(VERSION_DIR), log_dir.join(VERSION_DIR));
    for dir in [&snap_dir, &log_dir] {
        disk.list(dir).map_err(at("list", dir))?;
    }
    // No error: a new server has no log, nor has a member that has just got a snapshot.
    if args.conf.is_none() && find_logs(disk.as_ref(), &log_dir).is_ok_and(|logs| logs.is_empty()) {
        out.note(&format!(
            "Warning: {} has no transaction log. If the server has a dataLogDir, name it with \
             --log-dir, or the backup lacks all writes after the last snapshot",
            log_dir.display()
        ));
    }
    disk.create_dir_all(&dir).map_err(at("create", &dir))?;
    let _lock = lock(&dir)?;
    let _ = rustix::process::nice(NICENESS); // If it fails, the copy only disturbs the server more.
    let source = SourceDirectories { disk, log_dir, snap_dir };
    let keep_ms = args.keep.and_then(|keep| i64::try_from(keep.as_millis()).ok());
    let store = open(dir.clone());
    let lost = store.survey()?.lost;
    for history in &lost {
        out.note(&history.why);
    }
    if args.from_oldest {
        if !store.numbers()?.is_empty() {
            return Err(wrong("--from-oldest needs a new folder, and --to has a backup"));
        }
        ship_from_oldest(&source, &dir, out)?;
    }
    let mut shipper = Shipper::new(source, store, keep_ms);
    if args.follow {
        follow(&mut shipper, &dir, args, out)?;
        out.note("Stopping on SIGTERM, after a last copy");
    }
    let mut said = HashSet::new();
    let mut stale_polls = 0;
    for _ in 0..POLLS_MAX {
        let history_before = shipper.history().map(|history| history.number);
        for note in shipper.poll(time::wall_ms().0)?.notes {
            if !said.contains(&note) {
                out.note(&note);
                said.insert(note);
            }
        }
        // Each gap in the log takes a poll.
        if shipper.history().map(|history| history.number) == history_before {
            stale_polls += 1;
        }
        let is_done = shipper.is_current() && !shipper.is_waiting();
        if is_done || (!shipper.is_current() && stale_polls >= STALE_POLLS_MAX) {
            break;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    remove_empty_folders(&dir);
    let Some(history) = shipper.history() else {
        return Err(ToolError::unexpected("Nothing was copied"));
    };
    out.println(format_args!("{}", Range(&(history.number, history.manifest.clone()))));
    if !shipper.is_current() {
        return Err(ToolError::unexpected("The backup does not have the server's last state"));
    }
    if shipper.lacks_logs() && !shipper.is_waiting() && lost.is_empty() {
        let store = open(dir.clone());
        RestorePoint::find(&store, RestoreSelector::Newest, None)?.check_is_latest(&store)?;
    }
    record_success(&shipper, args)?;
    let is_sound = lost.is_empty() && !shipper.has_given_up();
    Ok(if is_sound { ExitCode::ExecutionFinished } else { ExitCode::UnexpectedError })
}

/// Copies each set of replaced files, and then the files in place.
fn ship_from_oldest(
    source: &SourceDirectories,
    dir: &Path,
    out: &mut Output,
) -> Result<(), BackupError> {
    let SourceDirectories { disk, log_dir, snap_dir } = source;
    let sets = replaced_sets(disk.as_ref(), log_dir, snap_dir)?;
    let replaced = sets.iter().map(|set| SourceDirectories {
        disk: Arc::clone(disk),
        log_dir: log_dir.join(set),
        snap_dir: snap_dir.join(set),
    });
    for source in replaced.chain([source.clone()]) {
        if source.snapshots()?.is_empty() && !find_logs(disk.as_ref(), &source.log_dir)?.is_empty()
        {
            let logs = source.log_dir.display();
            out.note(&format!("The logs in {logs} have no snapshot. txn-log-toolkit prints them"));
        }
        let shipped =
            Shipper::new(source, open(dir.to_owned()), None).ship_all(time::wall_ms().0)?;
        shipped.notes.iter().for_each(|note| out.note(note));
    }
    Ok(())
}

/// Polls until SIGTERM. A failure, such as a full disk, ends nothing: the next poll tries again.
fn follow(shipper: &mut Shipper, dir: &Path, args: &ShipArgs, out: &mut Output) -> io::Result<()> {
    // As process 1 of a container it would ignore the signal without a handler.
    let (mut terminated, handler) = UnixStream::pair()?;
    signal_hook::low_level::pipe::register(signal_hook::consts::SIGTERM, handler)?;
    terminated.set_read_timeout(Some(args.interval.max(Duration::from_millis(1))))?;
    let mut last_said = String::new();
    loop {
        let said = match shipper.poll(time::wall_ms().0) {
            Ok(mut poll) => {
                poll.notes.extend(record_success(shipper, args).err().map(|it| it.to_string()));
                poll.notes
            }
            Err(error) => vec![format!("{error}. Trying again")],
        };
        for line in said {
            // A repeated error needs one line.
            if line != last_said {
                out.note(&line);
                last_said = line;
            }
        }
        remove_empty_folders(dir);
        match terminated.read_exact(&mut [0]) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            other => return other,
        }
    }
}

/// Writes `--metrics-file`, if the backup has the server's last state. The time of the last
/// transaction would not do, because an idle server has none.
fn record_success(shipper: &Shipper, args: &ShipArgs) -> Result<(), BackupError> {
    const NAME: &str = "zabkeeper_backup_last_success_timestamp_seconds";
    let is_current = shipper.is_current() && shipper.history().is_some();
    let Some(file) = args.metrics_file.as_deref().filter(|_| is_current) else { return Ok(()) };
    let text = format!("# TYPE {NAME} gauge\n{NAME} {}\n", time::wall_ms().0 / 1000);
    write_atomically(file, |out| out.write_all(text.as_bytes())).map_err(at("write", file))
}

/// Makes sure that no other process writes to the backup. The lock ends with the process.
fn lock(dir: &Path) -> Result<File, BackupError> {
    let path = dir.join(LOCK_FILE);
    let file = File::create(&path).map_err(at("create", &path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            let dir = dir.display();
            Err(BackupError::Refused(format!("{dir}: another backup is writing there")))
        }
        Err(TryLockError::Error(error)) => Err(at("lock", &path)(error)),
    }
}

/// Removes the folders of histories that have expired.
fn remove_empty_folders(dir: &Path) {
    let Ok(entries) = std::fs::read_dir(dir) else { return };
    for entry in entries.flatten() {
        if entry.file_name().to_string_lossy().starts_with("history.") {
            let _ = std::fs::remove_dir(entry.path()); // Fails while there are files.
        }
    }
}

/// Runs `zabkeeper restore`.
pub(super) fn restore(args: &RestoreArgs, out: &mut Output) -> Result<ExitCode, ToolError> {
    restore_command::run(open(args.from.clone()), args, out)?;
    Ok(ExitCode::ExecutionFinished)
}
