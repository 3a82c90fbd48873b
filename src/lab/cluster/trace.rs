//! `zabkeeper cluster trace`: turns the relay's recording on and off, and shows it.

use std::fs;
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use super::args::{TraceArgs, parse_ids};
use super::directory::Directory;
use super::error::{Result, at, failed, refused, warn};
use super::model::Cluster;
use super::trace_files::{MARKS, MESSAGES, PINGS, TraceReader};
use super::{network, relay_control};
use crate::trace::{Line, diagram};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A browser has to open the diagram.
const DIAGRAM_LINES_MAX: usize = 2000;

pub(super) fn run(dir: &Directory, args: &TraceArgs) -> Result {
    let cluster = dir.load()?;
    let ids = parse_ids(&args.ids.join(",")).map_err(refused)?;
    cluster.select(&ids)?;
    network::check_traceable(&cluster)?;
    network::trace_gaps(&cluster).iter().for_each(warn);
    if args.on || args.off || (args.follow && !cluster.is_traced) {
        let _lock = dir.lock()?.ok_or_else(|| dir.no_cluster())?;
        set_recording(dir, &dir.load()?, !args.off)?;
        if !args.follow {
            return Ok(());
        }
        eprintln!("The messages are recorded from now on, until `trace --off`.");
    }
    let folder = relay_control::folder(dir);
    if !args.follow && !folder.join(MESSAGES).exists() {
        return Err(refused(
            "nothing has been recorded: begin with `trace --on`, `trace -f` or `start --trace`",
        ));
    }
    let names = [MESSAGES].into_iter().chain(args.pings.then_some(PINGS));
    let mut readers = Vec::from_iter(names.map(|name| TraceReader::new(folder.join(name))));
    loop {
        let mut lines = Vec::new();
        for reader in &mut readers {
            lines.extend(reader.read()?);
        }
        let mut marks = diagram::new_leaders(&lines);
        lines.retain(|line| ids.is_empty() || ids.contains(&line.from) || ids.contains(&line.to));
        if args.pings {
            lines.sort_by_key(|line| line.time);
        }
        if let Some(path) = &args.diagram {
            marks.extend(TraceReader::new(folder.join(MARKS)).read()?);
            marks.sort_by_key(|mark| mark.time);
            return draw(&lines, marks, path);
        }
        match print(&lines, args.json) {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => return Ok(()),
            printed => printed.map_err(failed)?,
        }
        if !args.follow || !dir.has_common_cfg() {
            return Ok(());
        }
        sleep(POLL_INTERVAL);
    }
}

/// Returns the changed cluster. The caller has the directory's lock.
pub(super) fn set_recording(dir: &Directory, old: &Cluster, is_traced: bool) -> Result<Cluster> {
    network::check_traceable(old)?;
    let cluster = Cluster { is_traced, ..old.clone() };
    relay_control::reconcile(dir, &cluster)?;
    dir.save(&cluster)?;
    Ok(cluster)
}

fn print(lines: &[Line], is_json: bool) -> io::Result<()> {
    let mut out = io::BufWriter::new(io::stdout().lock());
    for line in lines {
        writeln!(out, "{}", if is_json { line.json() } else { line.to_string() })?;
    }
    out.flush()
}

fn draw(lines: &[Line], marks: Vec<Line>, path: &Path) -> Result {
    let (older, drawn) = lines.split_at(lines.len().saturating_sub(DIAGRAM_LINES_MAX));
    if !older.is_empty() {
        warn(format!("the diagram has the last {} of {} messages", drawn.len(), lines.len()));
    }
    let is_shown = |mark: &Line| older.last().is_none_or(|line| line.time < mark.time);
    let mut marks = marks.into_iter().filter(is_shown).peekable();
    let mut rows = Vec::new();
    // The messages keep their order, even if the clock was set back.
    for line in drawn {
        rows.extend(std::iter::from_fn(|| marks.next_if(|mark| mark.time <= line.time)));
        rows.push(line.clone());
    }
    rows.extend(marks);
    // It shows paths and values, as the private trace does.
    let file = fs::File::options().write(true).create(true).truncate(true).mode(0o600).open(path);
    file.and_then(|mut file| file.write_all(diagram::svg(&rows).as_bytes())).map_err(at(path))
}
