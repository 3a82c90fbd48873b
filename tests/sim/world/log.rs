//! The servers' log lines, which go into the trace.

use log::{Level, LevelFilter, Log, Metadata, Record};
use zabkeeper::proto::SessionId;

use super::members::Sid;
use crate::kernel::{self, Nanos, SECOND};

/// What is counted, by the beginning of its line.
const COUNTED: &[(&str, &str)] = &[
    ("LEADING", "leaderships"),
    ("Handing over", "hand-overs"),
    ("Kept ", "roles that began with held connections"),
    ("Draining", "drains"),
    ("Getting a diff", "synchronisations by DIFF"),
    ("Truncating log", "synchronisations by TRUNC"),
    ("Getting a snapshot", "synchronisations by SNAP"),
    ("Snapshotting", "snapshots"),
    ("Continuing the snapshot", "snapshots that a later role continued"),
    ("Continuing log file", "continued logs"),
    ("Removing file", "purged files"),
];

struct TraceLog;

/// The server leaves a logger alone that is there before it.
pub fn install(is_verbose: bool) {
    log::set_logger(&TraceLog).unwrap();
    log::set_max_level(if is_verbose { LevelFilter::Debug } else { LevelFilter::Info });
}

/// The log lines since `since` that contain `part`, newest first, each with its server.
pub fn logged_since(since: Nanos, part: &str) -> Vec<(Sid, String)> {
    kernel::with(|kernel| {
        let lines = kernel.trace.text.lines().rev().filter_map(|line| {
            let mut words = line.split_whitespace();
            let time: f64 = words.next()?.parse().ok()?;
            let sid: Sid = words.next()?.strip_prefix("zk")?.parse().ok()?;
            Some((time * SECOND as f64, sid, line))
        });
        let recent = lines.take_while(|(time, ..)| *time >= since as f64);
        let found = recent.filter(|(.., line)| line.contains(part));
        found.map(|(_, sid, line)| (sid, line.to_owned())).collect()
    })
}

/// The same with the times in place of the lines.
pub fn times_since(since: Nanos, part: &str) -> Vec<(Sid, Nanos)> {
    let time = |line: &str| line.split_whitespace().next().unwrap().parse::<f64>().unwrap();
    let lines = logged_since(since, part).into_iter();
    lines.map(|(sid, line)| (sid, (time(&line) * SECOND as f64) as Nanos)).collect()
}

/// Whether this server has logged `part` since then.
pub fn has_logged(sid: Sid, since: Nanos, part: &str) -> bool {
    logged_since(since, part).iter().any(|(by, _)| *by == sid)
}

/// When a leader has first decided that this session has expired.
pub fn expiry_since(since: Nanos, session: SessionId) -> Option<Nanos> {
    times_since(since, &format!("Expiring session {session},")).pop().map(|(_, at)| at)
}

/// The leaders that have begun to serve since then, newest first.
pub fn leaders_since(since: Nanos) -> Vec<(Sid, Nanos)> {
    times_since(since, "Peer state changed: leading - broadcast")
}

impl Log for TraceLog {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.level() <= log::max_level()
    }

    fn log(&self, record: &Record<'_>) {
        let line = record.args().to_string();
        if line.starts_with("Server environment:") {
            return; // Partly that of the real machine.
        }
        kernel::with(|kernel| {
            if let Some((_, name)) = COUNTED.iter().find(|(start, _)| line.starts_with(start)) {
                kernel.trace.count(name, 1);
            }
            match record.level() {
                Level::Info => kernel.note(format_args!("{line}")),
                level => kernel.note(format_args!("{level} {line}")),
            }
            kernel.on_log(&line);
            let host = kernel.current_host();
            let trigger = &mut kernel.hosts[host].crashes_after_line;
            if let Some((_, crash)) = trigger.take_if(|(start, _)| line.starts_with(*start)) {
                kernel.hosts[host].planned_crash = Some(crash);
            }
            if kernel.hosts[host].resets_at_line.take_if(|start| line.starts_with(*start)).is_some()
            {
                kernel.note(format_args!("FAULT resets its connections"));
                kernel.reset_connections(host, 1);
            }
        });
    }

    fn flush(&self) {}
}
