//! The servers' log lines, which go into the trace.

use log::{Level, LevelFilter, Log, Metadata, Record};

use crate::kernel;

/// What is counted, by the beginning of its line.
const COUNTED: &[(&str, &str)] = &[
    ("LEADING", "leaderships"),
    ("Getting a diff", "synchronisations by DIFF"),
    ("Truncating log", "synchronisations by TRUNC"),
    ("Getting a snapshot", "synchronisations by SNAP"),
    ("Snapshotting", "snapshots"),
    ("Removing file", "purged files"),
];

struct TraceLog;

/// The server leaves a logger alone that is there before it.
pub fn install(is_verbose: bool) {
    log::set_logger(&TraceLog).unwrap();
    log::set_max_level(if is_verbose { LevelFilter::Debug } else { LevelFilter::Info });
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
        });
    }

    fn flush(&self) {}
}
