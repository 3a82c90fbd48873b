//! `zabkeeper restore`: finds the state, gives it to its target, and reports. With `--dry-run` it
//! makes the checks that need no write, and reports what it would do.

use std::path::Path;
use std::sync::Arc;

use serde_json::{Value, json};

use super::args::RestoreArgs;
use super::error::{BackupError, at};
use super::manifest::first_of;
use super::restore::{self, RestoreDirectories};
use super::restore_point::{RestorePoint, RestoreSelector};
use super::restored_epochs::RestoreRecord;
use super::store::Store;
use super::{restored_tree, subtree, to_server};
use crate::ToolError;
use crate::common::millis::WallMs;
use crate::common::os::exit_code::ExitCode;
use crate::common::path_utils::validate_path;
use crate::common::progress::Progress;
use crate::common::time;
use crate::output::Output;
use crate::persistence::real_disk::RealDisk;
use crate::transfer::pipeline::Pipeline;
use crate::transfer::report::Report;
use crate::tree::DataTree;

/// The line about a target, and its fields for JSON.
type Summary = (String, Vec<(&'static str, Value)>);

/// A restore whose state was found.
struct Restore<'a> {
    args: &'a RestoreArgs,
    store: Store,
    point: RestorePoint,
    /// The state, for people: "after 0x5 of history 1".
    state: String,
}

pub(super) fn run(store: Store, args: &RestoreArgs, out: &mut Output) -> Result<(), ToolError> {
    let mut report = Report::new(out, args.json);
    let summary = restore(store, args, &mut report);
    report.finish(summary)
}

/// Returns the summary, as text and as JSON.
fn restore(
    store: Store,
    args: &RestoreArgs,
    report: &mut Report<'_>,
) -> Result<(String, Value), ToolError> {
    let wanted = match (args.to_zxid, args.before_zxid, args.to_time) {
        (Some(zxid), ..) => RestoreSelector::Zxid(zxid),
        (_, Some(zxid), _) => RestoreSelector::Before(zxid),
        (.., Some(time_ms)) => RestoreSelector::Time(time_ms),
        (None, None, None) => RestoreSelector::Newest,
    };
    if let Some(path) = &args.subtree {
        validate_path(path).map_err(|error| {
            ToolError::new(ExitCode::InvalidInvocation, format!("--subtree {path}: {error}"))
        })?;
    }
    let point = RestorePoint::find(&store, wanted, args.history)?;
    if wanted == RestoreSelector::Newest && args.history.is_none() {
        point.check_is_latest(&store)?;
    }
    if matches!(wanted, RestoreSelector::Newest | RestoreSelector::Time(_))
        && args.history.is_none()
    {
        point.check_has_earlier_ends(&store)?.iter().for_each(|warning| report.out.note(warning));
    }
    if wanted == RestoreSelector::Newest
        && args.history.is_none()
        && store.load(point.history)?.seen_ms.is_none()
    {
        report
            .out
            .note("This history was never up to date, so the server may have had a later state");
    }
    let (number, last) = (point.history, point.last);
    let newest = store.numbers()?.last().copied();
    if wanted == RestoreSelector::Newest && args.history.is_none() && newest != Some(number) {
        report.out.note("The newest history has no state to restore yet, so this is an older one");
    }
    let detail = match (args.before_zxid, point.time_ms) {
        (Some(zxid), _) => format!(", right before {zxid}"),
        (None, Some(time_ms)) => {
            format!(", whose last transaction is of {}", time::rfc3339(WallMs(time_ms)))
        }
        (None, None) => String::new(),
    };
    let state = format!("after {last} of history {number}{detail}");
    let restore = Restore { args, store, point, state };
    let (text, target) = match (&args.to_data_dir, &args.subtree) {
        (Some(data_dir), _) => {
            let log_dir = args.to_log_dir.as_ref().unwrap_or(data_dir);
            match args.dry_run {
                true => (restore.preview_directories(data_dir, log_dir, report.out)?, Vec::new()),
                false => restore.write_directories(data_dir, log_dir, report.out)?,
            }
        }
        (None, Some(path)) => restore.write_to_server(path, report)?,
        (None, None) => return Err(ToolError::usage("--servers needs --subtree")),
    };
    let state = [
        ("history", json!(number)),
        ("zxid", json!(last.to_string())),
        ("bytes", json!(restore.point.bytes())),
        ("dry_run", json!(args.dry_run)),
    ];
    Ok((text, Value::from_iter(state.into_iter().chain(target))))
}

impl Restore<'_> {
    fn write_to_server(&self, path: &str, report: &mut Report<'_>) -> Result<Summary, ToolError> {
        let Restore { args, state, .. } = self;
        let servers = args.connection.servers(args.to_server.as_ref())?;
        if !servers.chroot.is_empty() {
            return Err(ToolError::usage(format!(
                "{servers}: a backup has whole paths. Leave out the chroot, and begin --subtree with it"
            )));
        }
        let connector = args.connection.load(&servers)?;
        let tree = self.load_tree(report.out)?;
        if tree.node(path).is_none() {
            return Err(ToolError::unexpected(format!(
                "{path} did not exist at that time; `backup log` shows when it did"
            )));
        }
        report.out.note(&format!("Target: {servers}"));
        let pipeline = Pipeline::open(connector, &servers)?;
        let (counts, kept) = match args.dry_run {
            true => to_server::preview(&tree, path, pipeline, args.counters, report)?,
            false => (to_server::write(&tree, path, pipeline, args.counters)?, 0),
        };
        let (counts, nodes) = counts.summary()?;
        let ephemerals = to_server::ephemerals(&tree, path);
        let counts = format!("{counts}, {ephemerals} ephemeral ones left out");
        let text = match args.dry_run {
            true => format!(
                "Dry run, nothing was written. {path} would be as it was {state}: {counts}. Nothing would \
                 be deleted. The server has {kept} subtrees there that the backup lacks"
            ),
            false => format!("{path} is as it was {state}: {counts}"),
        };
        Ok((text, vec![("path", json!(path)), ("nodes", nodes), ("ephemerals", json!(ephemerals))]))
    }

    /// A part is restored without its log, so no server will compare the digests later. A mismatch
    /// is no reason to refuse: Java logs some wrong digests, and this may be the only copy.
    fn load_tree(&self, out: &mut Output) -> Result<DataTree, BackupError> {
        let (tree, _) = restored_tree::load(&self.store, &self.point)?;
        if tree.digest_mismatches() > 0 || restored_tree::missing_txn(&tree).is_some() {
            out.note(
                "Warning: this state does not match the digests in the log, so transactions may be \
                 missing. Check the result, or use a backup of another member",
            );
        }
        Ok(tree)
    }

    /// The tree with only the wanted part; `None` if all is wanted.
    fn load_part(&self, out: &mut Output) -> Result<Option<DataTree>, BackupError> {
        let Some(path) = &self.args.subtree else { return Ok(None) };
        let mut tree = self.load_tree(out)?;
        subtree::prune(&mut tree, path)?;
        Ok(Some(tree))
    }

    fn write_directories(
        &self,
        data_dir: &Path,
        log_dir: &Path,
        out: &mut Output,
    ) -> Result<Summary, BackupError> {
        let Restore { args, store, point, state } = self;
        let part = self.load_part(out)?;
        // From here on nothing should fail, because the directories count as unfinished.
        let target = RestoreDirectories::create(Arc::new(RealDisk), data_dir, log_dir)?;
        let restored =
            RestoreRecord::plan(store, point, args.subtree.as_deref(), &place(data_dir))?;
        let epoch = restored.epoch;
        match part {
            None => restore::restore(store, point, &target, epoch)?,
            Some(mut tree) => subtree::write(&mut tree, &target, first_of(epoch), point.is_member)?,
        }
        if let Some(error) = restored.finish(store, &target)? {
            out.note(&format!(
                "{error}. So the next restore from this backup may use the epoch {epoch} once more: make \
                 sure that no member keeps the data of this one then"
            ));
        }
        if point.is_member {
            out.note(
                "To take an ensemble back to this state, restore all of its members before any of them \
                 starts. A member that has only lost its disk needs no restore: start it with an empty \
                 directory while the others serve, and it gets everything from its leader",
            );
        }
        let (dir, first) = (data_dir.display(), first_of(epoch));
        let text = format!("{dir} has the state {state}. New transactions begin after {first}");
        Ok((text, vec![("begins_after", json!(first.to_string()))]))
    }

    fn preview_directories(
        &self,
        data_dir: &Path,
        log_dir: &Path,
        out: &mut Output,
    ) -> Result<String, BackupError> {
        let Restore { store, point, state, .. } = self;
        let target = RestoreDirectories::find_empty(Arc::new(RealDisk), data_dir, log_dir)?;
        for dir in [&target.snap_dir, &target.log_dir] {
            // A relative path may have no part that exists.
            let existing = dir.ancestors().find(|dir| dir.exists()).unwrap_or(Path::new("."));
            if !existing.is_dir() || !target.disk.can_write(existing) {
                let why = format!("{} is no directory that can be written", existing.display());
                return Err(at("create", dir)(std::io::Error::other(why)));
            }
        }
        let content = match self.load_part(out)? {
            Some(tree) => format!("a snapshot of {} nodes", tree.node_count()),
            None => {
                let mut progress = Progress::new(point.bytes(), false);
                store.check_snapshot(point.history, &point.snapshot, &mut progress)?;
                for segment in &point.segments {
                    store.open_checked(point.history, segment)?;
                    progress.add(segment.bytes);
                }
                let (logs, mib) = (point.segments.len(), point.bytes().div_ceil(1 << 20));
                format!("{} and {logs} logs, up to {mib} MiB", point.snapshot.name)
            }
        };
        Ok(format!(
            "Dry run, nothing was written. {} would get the state {state}: {content}",
            data_dir.display()
        ))
    }
}

/// Names a directory of this machine.
fn place(dir: &Path) -> String {
    let dir = std::fs::canonicalize(dir).unwrap_or_else(|_| dir.to_owned());
    format!("{:?} {dir:?}", rustix::system::uname().nodename())
}
