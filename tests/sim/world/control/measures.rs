//! What the clients of one run have noticed, and whether that is clearly worse than in the control.
//!
//! The margins are those of `zabkeeper compare faults`. The exceptions are the list "Worse on purpose"
//! in `docs/reference/differences.md`.

use std::collections::BTreeSet;
use std::ops::Range;

use super::case::Case;
use crate::kernel::{MILLISECOND, Nanos};
use crate::world::members::Sid;
use crate::world::steady_clients::{Answer, Record};

pub struct Run {
    pub records: Vec<Record>,
    /// Earlier answers do not count.
    pub since: Nanos,
    /// The members that had a fault.
    pub sick: BTreeSet<Sid>,
    /// The leader and the time of the fault, if no member could reach another.
    pub isolated_leader: Option<(Sid, Range<Nanos>)>,
    /// From a client's death until another one could take its lock.
    pub dead_lock: Nanos,
    pub has_new_leader: bool,
    pub tick: Nanos,
}

#[derive(Debug, Clone, Copy)]
pub enum Measure {
    /// The longest time in which no client's write was answered.
    WriteGapMs,
    ReadGapMs,
    /// The longest time between two answers to one reader.
    ReaderWaitMs,
    ReaderWaitAtOthersMs,
    /// The longest time for which a reader has still got a value that was replaced.
    StaleReadMs,
    LockReleaseMs,
    Closed,
    ClosedReadersAtOthers,
    ExpiredSessions,
}

impl Measure {
    pub const ALL: [Measure; 9] = [
        Measure::WriteGapMs,
        Measure::ReadGapMs,
        Measure::ReaderWaitMs,
        Measure::ReaderWaitAtOthersMs,
        Measure::StaleReadMs,
        Measure::LockReleaseMs,
        Measure::Closed,
        Measure::ClosedReadersAtOthers,
        Measure::ExpiredSessions,
    ];
}

impl Run {
    pub fn is_worse(&self, measure: Measure, controls: &[Run], case: &Case) -> bool {
        let worst = |measure| controls.iter().map(|run| run.get(measure)).max().unwrap();
        let control = worst(measure);
        let has_saved_sessions =
            self.get(Measure::ExpiredSessions) < worst(Measure::ExpiredSessions);
        let has_failed_over = self.has_new_leader && case.may_move_leader();
        let limit = match measure {
            // The measures at the other members still count.
            Measure::Closed if has_failed_over => return false,
            Measure::ReaderWaitMs if case.cuts_leader_off() => return false,
            // A leader without a quorum expires nobody, where Java's also expires living clients. The
            // next leader restarts the timeout.
            Measure::LockReleaseMs if has_saved_sessions || has_failed_over => {
                control + case.length_ms + (case.timeout() + self.tick) / MILLISECOND + 3500
            }
            Measure::WriteGapMs
            | Measure::ReadGapMs
            | Measure::ReaderWaitMs
            | Measure::ReaderWaitAtOthersMs => {
                let syncs =
                    if has_failed_over { (control * 3 / 10).min(5 * case.fsync_ms) } else { 0 };
                control + (control / 10 + 1000).max(syncs + 500)
            }
            Measure::StaleReadMs => control + control / 10 + 1000,
            Measure::LockReleaseMs => control + self.tick / MILLISECOND + 500 + 3000,
            Measure::Closed | Measure::ClosedReadersAtOthers => control + control / 3 + 1,
            Measure::ExpiredSessions => control + control / 3,
        };
        self.get(measure) > limit
    }

    pub fn get(&self, measure: Measure) -> u64 {
        let is_other = |sid: &Sid| !self.sick.contains(sid);
        match measure {
            Measure::WriteGapMs => self.gap_ms(&self.answers(true), |_| true),
            Measure::ReadGapMs => self.read_gap_ms(),
            Measure::ReaderWaitMs => self.reader_wait_ms(|_| true),
            Measure::ReaderWaitAtOthersMs => self.reader_wait_ms(is_other),
            Measure::StaleReadMs => self.stale_read_ms(),
            Measure::LockReleaseMs => self.dead_lock / MILLISECOND,
            Measure::Closed => self.records.iter().map(|it| it.closed_at.len() as u64).sum(),
            Measure::ClosedReadersAtOthers => {
                self.clients(false).flat_map(|it| &it.closed_at).filter(|sid| is_other(sid)).count()
                    as u64
            }
            Measure::ExpiredSessions => {
                self.records.iter().filter(|it| it.has_expired).count() as u64
            }
        }
    }

    fn clients(&self, writes: bool) -> impl Iterator<Item = &Record> {
        self.records.iter().filter(move |record| record.writes == writes)
    }

    /// Those to all writers or all readers, oldest first.
    fn answers(&self, writes: bool) -> Vec<Answer> {
        let mut answers = Vec::from_iter(self.clients(writes).flat_map(|it| &it.answers).copied());
        answers.sort_by_key(|answer| answer.at);
        answers
    }

    /// The longest gap after an answer of a member that counts.
    fn gap_ms(&self, answers: &[Answer], counts: impl Fn(&Sid) -> bool) -> u64 {
        let pairs =
            answers.windows(2).filter(|pair| pair[1].at > self.since && counts(&pair[0].sid));
        pairs.map(|pair| pair[1].at - pair[0].at).fold(0, u64::max) / MILLISECOND
    }

    /// Reads wait on purpose at a leader that is cut off. Java's answers them for up to a tick after
    /// its followers have stopped, so only the other members are compared.
    fn read_gap_ms(&self) -> u64 {
        let mut answers = self.answers(false);
        if let Some((leader, fault)) = &self.isolated_leader {
            answers.retain(|answer| answer.sid != *leader || !fault.contains(&answer.at));
        }
        self.gap_ms(&answers, |_| true)
    }

    fn reader_wait_ms(&self, counts: impl Fn(&Sid) -> bool) -> u64 {
        self.clients(false).map(|it| self.gap_ms(&it.answers, &counts)).fold(0, u64::max)
    }

    fn stale_read_ms(&self) -> u64 {
        let writes = self.answers(true);
        let age = |read: &Answer| {
            let next = writes.iter().find(|write| write.stat.version > read.stat.version)?;
            read.asked_at.checked_sub(next.at)
        };
        self.answers(false).iter().filter_map(age).fold(0, u64::max) / MILLISECOND
    }
}
