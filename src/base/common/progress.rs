//! A line on the terminal that shows how far a tool has read.

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

/// The time between two updates of the progress.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// What is counted.
#[derive(Clone, Copy)]
struct Unit {
    name: &'static str,
    /// The count that is shown as 1.
    size: u64,
    /// The count between two checks of the clock.
    step: u64,
}

const BYTES: Unit = Unit { name: "MiB", size: 1 << 20, step: 4 << 20 };
const NODES: Unit = Unit { name: "nodes", size: 1, step: 100 };

/// A line on the terminal that shows how much of a file was read. It vanishes at the end.
pub struct Progress {
    out: Option<Box<dyn Write + Send>>,
    unit: Unit,
    total: u64,
    /// The last reported offset.
    done: u64,
    /// The next offset at which to check the clock.
    next: u64,
    shown: Option<Instant>,
}

impl Progress {
    /// For a file of `total` bytes. Shows nothing unless standard error is a terminal, or if the
    /// tool's own output scrolls over the same one (`is_chatty`).
    pub fn new(total: u64, is_chatty: bool) -> Progress {
        let is_shown = io::stderr().is_terminal() && !(is_chatty && io::stdout().is_terminal());
        Progress::on(is_shown.then(|| Box::new(io::stderr()) as Box<dyn Write + Send>), total)
    }

    /// For work on `total` nodes.
    pub fn of_nodes(total: u64) -> Progress {
        let mut progress = Progress::new(total, false);
        (progress.unit, progress.next) = (NODES, NODES.step);
        progress
    }

    fn on(out: Option<Box<dyn Write + Send>>, total: u64) -> Progress {
        let next = if out.is_some() { BYTES.step } else { u64::MAX };
        Progress { out, unit: BYTES, total, done: 0, next, shown: None }
    }

    /// Reports that so much more is done.
    pub fn add(&mut self, count: u64) {
        self.advance(self.done.saturating_add(count));
    }

    /// Reports that the file was read up to `offset`.
    pub fn advance(&mut self, offset: u64) {
        self.done = offset;
        if offset < self.next {
            return;
        }
        self.next = offset.saturating_add(self.unit.step);
        if self.shown.is_some_and(|shown| shown.elapsed() < PROGRESS_INTERVAL) {
            return;
        }
        self.shown = Some(Instant::now());
        if let Some(out) = &mut self.out {
            let percent = offset.saturating_mul(100) / self.total.max(1);
            let Unit { name, size, .. } = self.unit;
            let (done, total) = (offset / size, self.total.max(offset) / size);
            // If the progress cannot be shown, go on without it.
            let _ = write!(out, "\r{:>3} %  {done} of {total} {name}", percent.min(100));
            let _ = out.flush();
        }
    }

    /// Removes the line, to make space for a message.
    pub fn clear(&mut self) {
        if self.shown.take().is_some()
            && let Some(out) = &mut self.out
        {
            let _ = write!(out, "\r\x1b[K"); // As above.
            let _ = out.flush();
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::written::Written;

    #[test]
    fn progress_is_one_line_that_vanishes() {
        let written = Written::default();
        let mut progress = Progress::on(Some(Box::new(written.clone())), 16 << 20);
        progress.advance(1);
        progress.advance(8 << 20);
        progress.advance(9 << 20);
        drop(progress);
        assert_eq!(written.text(), "\r 50 %  8 of 16 MiB\r\x1b[K");
    }
}
