//! How fast a server's disk and links were in the last seconds, and how `srvr` tells that.

use std::fmt;

use crate::proto::{ServerId, Zxid};

/// The median from which a disk or a link is slow. Every write that needs it takes so long.
const SLOW_US: i64 = 100_000;
/// A voter does not count if a sync of its log takes so long.
pub const STUCK_MS: i64 = 1000;

/// Recent durations of one kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Percentiles {
    pub p50_us: i64,
    pub p99_us: i64,
}

impl Percentiles {
    /// Whether most of them are long.
    #[must_use]
    pub const fn is_slow(self) -> bool {
        self.p50_us >= SLOW_US
    }

    fn parse(text: &str) -> Option<Percentiles> {
        let (p50, p99) = text.split_once('/')?;
        Some(Percentiles { p50_us: p50.parse().ok()?, p99_us: p99.parse().ok()? })
    }
}

impl From<[i64; 2]> for Percentiles {
    fn from([p50_us, p99_us]: [i64; 2]) -> Self {
        Percentiles { p50_us, p99_us }
    }
}

/// `0.4/12`: both in milliseconds, for a table.
impl fmt::Display for Percentiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = |us: i64| format!("{:.*}", usize::from(us < 10_000), us as f64 / 1000.0);
        write!(f, "{}/{}", ms(self.p50_us), ms(self.p99_us))
    }
}

/// What one server has measured.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Timings {
    /// The syncs of its log, if there were any.
    pub sync: Option<Percentiles>,
    /// For how long its log has been waiting for the disk.
    pub unfinished_ms: i64,
    /// Its last durable transaction, if it tells that.
    pub synced: Option<Zxid>,
    /// A leader's pings, by learner.
    pub round_trips: Vec<(ServerId, Percentiles)>,
}

impl Timings {
    /// Asks for them, if it follows `srvr` in the same packet. The plain word answers as Java's.
    pub const ARGUMENT: &str = " timings";

    /// Whether its log hangs, or is so slow that the ensemble cannot rely on it.
    #[must_use]
    pub fn is_stuck(&self) -> bool {
        self.unfinished_ms >= STUCK_MS || self.sync.is_some_and(|it| it.p50_us / 1000 >= STUCK_MS)
    }

    /// Reads them from an answer to `srvr`.
    pub(super) fn parse(answer: &str) -> Timings {
        let field = |name| answer.lines().find_map(|line| line.strip_prefix(name));
        let mut timings = Timings {
            unfinished_ms: field("Unfinished sync ms: ")
                .and_then(|ms| ms.parse().ok())
                .unwrap_or(0),
            synced: field("Synced zxid: 0x").and_then(Zxid::from_hex),
            ..Timings::default()
        };
        for (name, value) in answer.lines().filter_map(|line| line.split_once(" p50/p99 us: ")) {
            let times = Percentiles::parse(value);
            match name.strip_prefix("Round trip ").and_then(|id| id.parse().ok()) {
                Some(id) => timings.round_trips.extend(times.map(|times| (ServerId(id), times))),
                None if name == "Sync" => timings.sync = times,
                None => {}
            }
        }
        timings
    }
}

/// The lines for `srvr`.
impl fmt::Display for Timings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let links = self.round_trips.iter().map(|(id, times)| (format!("Round trip {id}"), *times));
        for (name, times) in self.sync.map(|it| ("Sync".to_owned(), it)).into_iter().chain(links) {
            writeln!(f, "{name} p50/p99 us: {}/{}", times.p50_us, times.p99_us)?;
        }
        writeln!(f, "Unfinished sync ms: {}", self.unfinished_ms)?;
        self.synced.iter().try_for_each(|zxid| writeln!(f, "Synced zxid: {zxid}"))
    }
}
