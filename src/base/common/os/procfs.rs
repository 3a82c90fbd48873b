//! Reads `/proc`: processes, their threads and open files, and the machine's memory (proc(5)).
//!
//! A process may end at any time or belong to another user, and a sandbox may lack a file. So what
//! cannot be read is `None` or empty here.

use std::fs;
use std::os::fd::RawFd;
use std::path::{Path, PathBuf};

/// The directory of a process, or of one of its threads.
#[derive(Debug, Clone)]
pub struct Process(PathBuf);

impl Process {
    /// This process.
    #[must_use]
    pub fn own() -> Process {
        Process(path("self"))
    }

    /// The thread that reads it.
    #[must_use]
    pub fn own_thread() -> Process {
        Process(path("thread-self"))
    }

    /// The process `id`, which need not exist.
    #[must_use]
    pub fn with_id(id: u32) -> Process {
        Process(path(&id.to_string()))
    }

    /// Its threads, with their ids.
    pub fn threads(&self) -> impl Iterator<Item = (u32, Process)> + use<> {
        numbered(&self.path("task"))
    }

    /// The path of one of its files.
    #[must_use]
    pub fn path(&self, file: &str) -> PathBuf {
        self.0.join(file)
    }

    /// The text of one of its files.
    #[must_use]
    pub fn text(&self, file: &str) -> String {
        text(&self.path(file))
    }

    /// The first 15 bytes of its name.
    #[must_use]
    pub fn name(&self) -> String {
        self.text("comm").trim_end().to_owned()
    }

    /// Its file `status`.
    #[must_use]
    pub fn status(&self) -> Fields {
        Fields(self.text("status"))
    }

    /// Its file `stat`.
    #[must_use]
    pub fn stat(&self) -> Option<Stat> {
        Stat::parse(&self.text("stat"))
    }

    /// A thread's time on a processor.
    #[must_use]
    pub fn cpu_ns(&self) -> Option<u64> {
        self.text("schedstat").split_whitespace().next()?.parse().ok()
    }

    /// The link to one of its open files.
    #[must_use]
    pub fn descriptor(&self, fd: RawFd) -> PathBuf {
        self.path(&format!("fd/{fd}"))
    }

    /// The links to all of its open files.
    #[must_use]
    pub fn descriptors(&self) -> Option<impl Iterator<Item = PathBuf> + use<>> {
        Some(fs::read_dir(self.path("fd")).ok()?.flatten().map(|link| link.path()))
    }
}

/// The fields of a file `stat` that are of use here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stat {
    /// `R` is runnable, `S` sleeping, `D` waiting for a device, `T` and `t` stopped.
    pub state: char,
    /// User and system time, in steps of 10 ms (`USER_HZ`).
    pub cpu_ms: u64,
    /// The number of threads.
    pub threads: u64,
    /// The time of its start, in clock ticks since the boot.
    pub started: u64,
}

impl Stat {
    fn parse(text: &str) -> Option<Stat> {
        // The name is in parentheses, and may contain anything.
        let mut fields = text.rsplit_once(')')?.1.split_whitespace();
        let state = fields.next()?.chars().next()?;
        let user: u64 = fields.nth(10)?.parse().ok()?;
        let system: u64 = fields.next()?.parse().ok()?;
        let threads = fields.nth(4)?.parse().ok()?;
        let started = fields.nth(1)?.parse().ok()?;
        Some(Stat { state, cpu_ms: (user + system) * 10, threads, started })
    }
}

/// A file whose lines have a key and a value, such as `VmRSS:  80 kB`.
#[derive(Debug)]
pub struct Fields(String);

impl Fields {
    /// Reads such a file.
    #[must_use]
    pub fn read(path: &Path) -> Fields {
        Fields(text(path))
    }

    /// The value of `key`, without its unit. A colon is part of the key.
    #[must_use]
    pub fn value(&self, key: &str) -> Option<&str> {
        self.0.lines().find_map(|line| {
            let mut tokens = line.split_whitespace();
            (tokens.next() == Some(key)).then(|| tokens.next())?
        })
    }

    /// The same as a decimal number.
    #[must_use]
    pub fn number(&self, key: &str) -> Option<u64> {
        self.value(key)?.parse().ok()
    }
}

/// All processes, with their ids.
pub fn processes() -> impl Iterator<Item = (u32, Process)> {
    numbered(&path(""))
}

/// The machine's memory, in KiB.
#[must_use]
pub fn meminfo() -> Fields {
    Fields::read(&path("meminfo"))
}

/// The path of a file in `/proc`.
#[must_use]
pub fn path(file: &str) -> PathBuf {
    Path::new("/proc").join(file)
}

/// The text of a file of the kernel, here or in `/sys`. A name in it may be cut inside a character.
#[must_use]
pub fn text(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

/// The number that is all of such a file. `None` also for `max`.
#[must_use]
pub fn number(path: &Path) -> Option<u64> {
    text(path).trim().parse().ok()
}

fn numbered(directory: &Path) -> impl Iterator<Item = (u32, Process)> + use<> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.filter_map(|entry| {
        Some((entry.file_name().to_str()?.parse().ok()?, Process(entry.path())))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_found_after_any_name() {
        let stat = Stat::parse("42 (a) R (c) S 1 2 3 4 5 6 7 8 9 10 300 20 0 0 20 0 5 0 1");
        assert_eq!(
            (stat, Stat::parse("")),
            (Some(Stat { state: 'S', cpu_ms: 3200, threads: 5, started: 1 }), None)
        );
        let status = Fields("Name:\tVmRSS: 1\nVmRSS:\t  80 kB\n".to_owned());
        assert_eq!((status.number("VmRSS:"), status.number("VmHWM:")), (Some(80), None));
    }
}
