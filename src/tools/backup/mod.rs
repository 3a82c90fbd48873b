//! `zabkeeper backup` and `zabkeeper restore`: copies a server's snapshots and log while it runs, and
//! gives back any state in between. Java has nothing like it.
//!
//! | file | task |
//! | --- | --- |
//! | [`shipper`] | checks the server's files again and again, and copies the new parts |
//! | [`source`] | the server's files |
//! | [`relation`] | compares the server's log with the backup |
//! | [`open_history`], [`store`], [`manifest`], [`edition`] | the backup's files |
//! | [`retention`] | decides which files may be removed |
//! | [`restore_point`], [`mod@restore`], [`restored_tree`], [`subtree`] | restoring |
//! | [`restored_epochs`] | gives each restore an epoch of its own |
//! | [`inspection`] | list and verify |
//!
//! A snapshot of ZooKeeper is fuzzy: it holds parts of transactions that came while it was written.
//! So it only counts with the log that covers it, and a state can only be restored if no
//! transaction is missing before it. A sequence of transactions without a gap is a *history*. A
//! backup has several if the server's log had a gap, or if the server has replaced transactions.

mod args;
mod edition;
mod error;
mod inspection;
mod manifest;
mod open_history;
mod relation;
mod restore;
mod restore_point;
mod restored_epochs;
mod restored_tree;
mod retention;
mod shipper;
mod source;
mod store;
mod subtree;

use std::collections::HashSet;
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Parser;

use self::args::{BackupArgs, BackupCommand, RestoreArgs, ShipArgs};
use self::error::{BackupError, at};
use self::manifest::first_of;
use self::restore::RestoreDirectories;
use self::restore_point::{Range, RestorePoint, RestoreSelector};
use self::restored_epochs::RestoreRecord;
use self::shipper::Shipper;
use self::source::SourceDirectories;
use self::store::Store;
use super::java_flags::system_properties;
use super::output::Output;
use super::{ToolError, reconfig};
use crate::common::config::Configuration;
use crate::common::millis::WallMs;
use crate::common::os::exit_code::ExitCode;
use crate::common::path_utils::validate_path;
use crate::common::time;
use crate::persistence::VERSION_DIR;
use crate::persistence::disk::Disk;
use crate::persistence::real_disk::RealDisk;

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
pub(super) fn backup(arguments: &[String], out: &mut Output) -> Result<ExitCode, ToolError> {
    let args: BackupArgs = match parse("zabkeeper backup", arguments) {
        Ok(args) => args,
        Err(code) => return Ok(code),
    };
    match args.command {
        None => ship(&args.ship, out),
        Some(BackupCommand::List { dir }) => {
            let is_sound = inspection::list(&open(dir), out)?;
            Ok(if is_sound { ExitCode::ExecutionFinished } else { ExitCode::UnexpectedError })
        }
        Some(BackupCommand::Verify { dir, tree }) => {
            let is_sound = inspection::verify(&open(dir), tree, out)?;
            Ok(if is_sound { ExitCode::ExecutionFinished } else { ExitCode::UnexpectedError })
        }
    }
}

/// Parses a command line. For a mistake, or a request for help, prints the text and returns the
/// exit code.
fn parse<A: Parser>(name: &str, arguments: &[String]) -> Result<A, ExitCode> {
    let arguments = std::iter::once(name).chain(arguments.iter().map(String::as_str));
    A::try_parse_from(arguments).map_err(|error| {
        let _ = error.print(); // There is no other place to report it.
        match error.use_stderr() {
            true => ExitCode::InvalidInvocation,
            false => ExitCode::ExecutionFinished,
        }
    })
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
    let mut shipper = Shipper::new(source, store, keep_ms);
    if args.follow {
        return follow(&mut shipper, &dir, args.interval, out);
    }
    let mut said = HashSet::new();
    for count in 1..=POLLS_MAX {
        for note in shipper.poll(time::wall_ms().0)?.notes {
            if !said.contains(&note) {
                out.note(&note);
                said.insert(note);
            }
        }
        let is_done = shipper.is_current() && !shipper.is_waiting();
        if is_done || (!shipper.is_current() && count >= STALE_POLLS_MAX) {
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
    let is_sound = lost.is_empty() && !shipper.has_given_up();
    Ok(if is_sound { ExitCode::ExecutionFinished } else { ExitCode::UnexpectedError })
}

/// Polls without end. A failure, such as a full disk, ends nothing: the next poll tries again.
fn follow(
    shipper: &mut Shipper,
    dir: &Path,
    interval: Duration,
    out: &mut Output,
) -> Result<ExitCode, ToolError> {
    let mut last_said = String::new();
    loop {
        let said = match shipper.poll(time::wall_ms().0) {
            Ok(poll) => poll.notes,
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
        std::thread::sleep(interval);
    }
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

/// Names a directory of this machine.
fn place(dir: &Path) -> String {
    let dir = std::fs::canonicalize(dir).unwrap_or_else(|_| dir.to_owned());
    format!("{:?} {dir:?}", rustix::system::uname().nodename())
}

/// Runs `zabkeeper restore`.
pub(super) fn restore(arguments: &[String], out: &mut Output) -> Result<ExitCode, ToolError> {
    let args: RestoreArgs = match parse("zabkeeper restore", arguments) {
        Ok(args) => args,
        Err(code) => return Ok(code),
    };
    let store = open(args.from.clone());
    let wanted = match (args.to_zxid, args.to_time) {
        (Some(zxid), _) => RestoreSelector::Zxid(zxid),
        (None, Some(time_ms)) => RestoreSelector::Time(time_ms),
        (None, None) => RestoreSelector::Newest,
    };
    if let Some(path) = &args.subtree {
        validate_path(path).map_err(|error| {
            ToolError::new(ExitCode::InvalidInvocation, format!("--subtree {path}: {error}"))
        })?;
    }
    let point = RestorePoint::find(&store, wanted, args.history)?;
    let (number, last) = (point.history, point.last);
    let newest = store.numbers()?.last().copied();
    if wanted == RestoreSelector::Newest && args.history.is_none() && newest != Some(number) {
        out.note("The newest history has no state to restore yet, so this is an older one");
    }
    let time = point.time_ms.map_or_else(String::new, |time_ms| {
        format!(", whose last transaction is of {}", time::rfc3339(WallMs(time_ms)))
    });
    if let (Some(servers), Some(path)) = (&args.to_server, &args.subtree) {
        let (tree, _) = restored_tree::load(&store, &point)?;
        if tree.node(path).is_none() {
            return Err(ToolError::unexpected(format!("{path} did not exist at that time")));
        }
        let mut zk = reconfig::open_session(servers, args.secure, args.auth_file.as_deref(), out)?;
        let changes = subtree::write_to_server(&tree, path, &mut zk)?;
        let _ = zk.close(); // Everything is written.
        let subtree::Changes { created, changed, same, ephemerals } = changes;
        out.println(format_args!(
            "{path} is as it was after {last} of history {number}{time}: {created} nodes created, {changed} changed, \
             {same} the same, {ephemerals} ephemeral ones left out"
        ));
        return Ok(ExitCode::ExecutionFinished);
    }
    let Some(data_dir) = &args.to_data_dir else {
        return Err(ToolError::new(ExitCode::InvalidInvocation, "--to-data-dir is missing"));
    };
    let log_dir = args.to_log_dir.as_ref().unwrap_or(data_dir);
    let part = match &args.subtree {
        None => None,
        Some(path) => {
            let (mut tree, _) = restored_tree::load(&store, &point)?;
            subtree::prune(&mut tree, path)?;
            Some(tree)
        }
    };
    // From here on nothing should fail, because the directories count as unfinished.
    let target = RestoreDirectories::create(Arc::new(RealDisk), data_dir, log_dir)?;
    let restored = RestoreRecord::plan(&store, &point, args.subtree.as_deref(), &place(data_dir))?;
    let epoch = restored.epoch;
    match part {
        None => restore::restore(&store, &point, &target, epoch)?,
        Some(mut tree) => subtree::write(&mut tree, &target, first_of(epoch), point.is_member)?,
    }
    if let Some(error) = restored.finish(&store, &target)? {
        out.note(&format!(
            "{error}. So the next restore from this backup may use the epoch {epoch} once more: make \
             sure that no member keeps the data of this one then"
        ));
    }
    out.println(format_args!(
        "{} has the state after {last} of history {number}{time}. New transactions begin after {}",
        data_dir.display(),
        first_of(epoch)
    ));
    if point.is_member {
        out.note(
            "To take an ensemble back to this state, restore all of its members before any of them \
             starts. A member that has only lost its disk needs no restore: start it with an empty \
             directory, and it gets everything from its leader",
        );
    }
    Ok(ExitCode::ExecutionFinished)
}
