//! Shares the threads that the system allows among the connections, and leaves some for others.
//!
//! The server's roles, its admin port and other processes need threads too, so connections get less
//! than half of the limit. Of that budget:
//!
//! | threads at work | effect |
//! | --- | --- |
//! | half | threads are scarce: a connection gives its thread back when its requests are handled |
//! | three quarters | clients with a session wait for a thread |
//! | all | new connections wait too; they may be probes, and go first |
//!
//! The pool's reserve is outside the budget. It takes a job whenever one waits, because the threads
//! at work may all be blocked by their clients.

use std::collections::VecDeque;

/// About the threads that a leader has without any client.
pub const OWN_THREADS: usize = 48;
/// The budget while the system is short of threads.
const SHORTAGE_MAX: usize = 32;
const BUDGET_MIN: usize = 4;
/// So many threads are left for short jobs, so that each probe does not make threads scarce.
const SHORT_JOBS: usize = 4;

/// The most connections that get a thread of their own under this limit of the system.
pub fn dedicated_max(limit: u64) -> usize {
    ThreadBudget::<()>::new(Some(limit)).dedicated_max()
}

/// Whom a job serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Priority {
    /// A connection that was just accepted.
    New,
    /// A client with a session.
    Session,
}

/// The jobs at work, and those that wait. Each connection has at most one.
pub(super) struct ThreadBudget<J> {
    /// By the system's limit.
    configured: usize,
    /// Lower after the system has refused a thread, until no job is left.
    max: usize,
    /// Whether the system is short of threads.
    pub(super) is_short: bool,
    is_reserve_busy: bool,
    /// Without the reserve.
    working: usize,
    new: VecDeque<J>,
    sessions: VecDeque<J>,
}

impl<J> ThreadBudget<J> {
    /// For a process that may have `limit` threads.
    pub(super) fn new(limit: Option<u64>) -> ThreadBudget<J> {
        let limit = limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX);
        let max = (limit.saturating_sub(OWN_THREADS) / 2).max(BUDGET_MIN);
        let (new, sessions) = (VecDeque::new(), VecDeque::new());
        ThreadBudget {
            configured: max,
            max,
            is_short: false,
            is_reserve_busy: false,
            working: 0,
            new,
            sessions,
        }
    }

    /// The most threads for connections.
    pub(super) fn max(&self) -> usize {
        if self.is_short { self.max.min(SHORTAGE_MAX) } else { self.max }
    }

    /// The most connections that can keep a thread for as long as they are active.
    pub(super) fn dedicated_max(&self) -> usize {
        (self.configured / 2).saturating_sub(SHORT_JOBS)
    }

    /// Whether connections have to give their threads back as soon as they can.
    pub(super) fn is_scarce(&self) -> bool {
        self.is_reserve_busy || self.working >= self.max() / 2
    }

    /// Whether a job waits for a thread.
    pub(super) fn has_waiting(&self) -> bool {
        !(self.new.is_empty() && self.sessions.is_empty())
    }

    /// Returns the job if it may have a thread now. Otherwise it waits.
    pub(super) fn admit(&mut self, job: J, priority: Priority) -> Option<J> {
        self.queue(priority).push_back(job);
        self.next()
    }

    /// Lets the rest of a job wait behind the others. Finish the job next.
    pub(super) fn postpone(&mut self, rest: J) {
        self.sessions.push_back(rest);
    }

    /// Called when a job has ended. Returns the next one for its thread.
    pub(super) fn finish(&mut self) -> Option<J> {
        self.abandon();
        self.next()
    }

    /// Called when a job has ended, and its thread with it.
    pub(super) fn abandon(&mut self) {
        assert!(self.working > 0, "more jobs have ended than begun");
        self.working -= 1;
        self.restore_max_if_done();
    }

    /// Called when the system has refused the thread for an admitted job: others use more than their
    /// half. The job waits again.
    pub(super) fn refused(&mut self, job: J, priority: Priority) {
        self.queue(priority).push_front(job);
        self.abandon();
        self.max = self.max.min(self.working / 2).max(BUDGET_MIN);
    }

    /// Returns a waiting job if the reserve is free for it.
    pub(super) fn next_for_reserve(&mut self) -> Option<J> {
        if self.is_reserve_busy {
            return None;
        }
        let job = self.new.pop_front().or_else(|| self.sessions.pop_front());
        self.is_reserve_busy = job.is_some();
        job
    }

    /// Called when a job has ended on the reserve. Returns its next one.
    pub(super) fn finish_on_reserve(&mut self) -> Option<J> {
        assert!(self.is_reserve_busy, "the reserve has ended a job that it did not begin");
        self.is_reserve_busy = false;
        self.restore_max_if_done();
        self.next_for_reserve()
    }

    /// Takes all waiting jobs.
    pub(super) fn take_waiting(&mut self) -> Vec<J> {
        self.new.drain(..).chain(self.sessions.drain(..)).collect()
    }

    fn restore_max_if_done(&mut self) {
        if self.working == 0 && !self.has_waiting() {
            self.max = self.configured;
        }
    }

    fn next(&mut self) -> Option<J> {
        let has_room_for_session = self.working < self.max() - self.max() / 4;
        let job = match self.working < self.max() {
            true => self
                .new
                .pop_front()
                .or_else(|| self.sessions.pop_front_if(|_| has_room_for_session)),
            false => None,
        };
        self.working += usize::from(job.is_some());
        job
    }

    fn queue(&mut self, priority: Priority) -> &mut VecDeque<J> {
        match priority {
            Priority::New => &mut self.new,
            Priority::Session => &mut self.sessions,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Priority::{New, Session};
    use super::*;

    /// With room for eight.
    fn budget() -> ThreadBudget<u32> {
        ThreadBudget::new(Some(OWN_THREADS as u64 + 16))
    }

    #[test]
    fn clients_leave_threads_for_new_connections_which_go_first() {
        let mut budget = budget();
        let sessions: Vec<u32> = (0..8).filter_map(|job| budget.admit(job, Session)).collect();
        assert_eq!(sessions, [0, 1, 2, 3, 4, 5]);
        assert!(budget.is_scarce());
        let new: Vec<u32> = (10..13).filter_map(|job| budget.admit(job, New)).collect();
        assert_eq!(new, [10, 11]);
        let next: Vec<_> = (0..6).map(|_| budget.finish()).collect();
        assert_eq!(next, [Some(12), None, None, Some(6), Some(7), None]);
    }

    #[test]
    fn a_refused_thread_halves_the_budget_until_all_is_done() {
        let mut budget = ThreadBudget::new(None);
        (0..21).for_each(|job| assert_eq!(budget.admit(job, Session), Some(job)));
        budget.refused(20, Session);
        assert_eq!(budget.max(), 10);
        assert_eq!((0..21).filter_map(|_| budget.finish()).collect::<Vec<_>>(), [20]);
        assert_eq!(budget.admit(0, New), Some(0));
        assert!(!budget.is_scarce() && budget.max() > 1_000_000);
    }

    #[test]
    fn the_reserve_takes_the_waiting_jobs_one_by_one_however_many_threads_are_blocked() {
        for blocked in 0..6 {
            let mut budget = budget();
            (0..=blocked).for_each(|job| assert_eq!(budget.admit(job, Session), Some(job)));
            assert_eq!(budget.next_for_reserve(), None);
            budget.refused(blocked, Session);
            assert_eq!(budget.next_for_reserve(), Some(blocked));
            assert!(budget.is_scarce());
            budget.postpone(9);
            assert_eq!(budget.next_for_reserve(), None);
            assert_eq!([budget.finish_on_reserve(), budget.finish_on_reserve()], [Some(9), None]);
            (0..blocked).for_each(|_| assert_eq!(budget.finish(), None));
            assert!(!budget.is_scarce() && budget.max() == 8);
        }
    }
}
