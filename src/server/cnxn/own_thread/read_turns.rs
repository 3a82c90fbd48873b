//! Lets only a few threads answer a storm of reads at once, as Java's `WorkerService` does.
//!
//! The kernel shares a core equally among all runnable threads. So each stage of a write would wait
//! behind hundreds of readers. Here those sleep until their turn, and the one that has worked least
//! goes first (start-time fair queueing). A client that often writes takes no turns: it waits for
//! replication, and so cannot starve it.
//!
//! A thread never keeps its turn while it waits for a client. The turn is a thread local, so that a
//! request can [end](end_turn) it wherever it has to wait.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::Thread;

use crate::common::sync::{Mutex, Rank, yielding};
use crate::common::time;

/// As many as Java has workers.
const TURNS_PER_CORE: usize = 2;
/// A connection takes turns after so many packets in a row that have not entered the chain.
const FREE_READS: u64 = 32;
/// A turn ends with the first packet after this time.
const TURN_NS: i64 = 200_000;

thread_local! {
    static READER: RefCell<Reader> = RefCell::default();
}

/// The turns of a server.
pub(crate) struct ReadTurns(Mutex<TurnQueue<Arc<Waiter>>>);

struct TurnQueue<W> {
    free: usize,
    /// By the time that they have worked, and then by their arrival.
    waiting: BTreeMap<(i64, u64), W>,
    arrivals: u64,
    /// That time of the last one to get a turn. A silent client saves up no more than this.
    worked_ns: i64,
}

struct Waiter {
    thread: Thread,
    has_turn: AtomicBool,
}

#[derive(Default)]
struct Reader {
    /// The packets since the last one that has entered the chain.
    reads: u64,
    worked_ns: i64,
    /// With the time at which it began.
    turn: Option<(Arc<ReadTurns>, i64)>,
}

impl ReadTurns {
    pub(super) fn new(cores: usize) -> Arc<ReadTurns> {
        Arc::new(ReadTurns(Mutex::new(Rank::Leaf, TurnQueue::new(cores * TURNS_PER_CORE))))
    }

    /// Call it before each packet, without a lock. Waits if this thread needs a turn.
    pub(crate) fn before_packet(self: &Arc<Self>, before_wait: impl FnOnce()) {
        READER.with_borrow_mut(|reader| {
            reader.reads = reader.reads.saturating_add(1);
            if reader.reads.is_multiple_of(FREE_READS) {
                yielding::note_reads(FREE_READS as usize);
            }
            let is_over = |since_ns| time::elapsed_ns() - since_ns > TURN_NS;
            if reader.reads > FREE_READS && reader.turn.as_ref().is_none_or(|it| is_over(it.1)) {
                reader.end_turn();
                before_wait();
                self.await_turn(&mut reader.worked_ns);
                reader.turn = Some((Arc::clone(self), time::elapsed_ns()));
            }
        });
    }

    fn await_turn(&self, worked_ns: &mut i64) {
        let waiter = || Arc::new(Waiter { thread: std::thread::current(), has_turn: false.into() });
        let Some(waiter) = self.0.lock().arrive(worked_ns, waiter).cloned() else { return };
        while !waiter.has_turn.load(Ordering::Acquire) {
            std::thread::park();
        }
    }
}

impl Reader {
    fn end_turn(&mut self) {
        let Some((turns, since_ns)) = self.turn.take() else { return };
        // The thread may have lost its core meanwhile, which is not the client's fault.
        self.worked_ns += (time::elapsed_ns() - since_ns).min(TURN_NS);
        let Some(next) = turns.0.lock().leave() else { return };
        next.has_turn.store(true, Ordering::Release);
        next.thread.unpark();
    }
}

/// Passes this thread's turn on, if it has one.
pub fn end_turn() {
    READER.with_borrow_mut(Reader::end_turn);
}

/// The same, and the next reads need no turn. Call it before a request enters the chain.
pub fn end_reads() {
    READER.with_borrow_mut(|reader| {
        reader.end_turn();
        reader.reads = 0;
    });
}

/// Calls [`end_reads`] when it is dropped, also in a panic.
pub(super) struct EndReads;

impl Drop for EndReads {
    fn drop(&mut self) {
        end_reads();
    }
}

impl<W> TurnQueue<W> {
    fn new(free: usize) -> TurnQueue<W> {
        TurnQueue { free, waiting: BTreeMap::new(), arrivals: 0, worked_ns: 0 }
    }

    /// Takes a turn, or returns the new waiter.
    fn arrive(&mut self, worked_ns: &mut i64, waiter: impl FnOnce() -> W) -> Option<&W> {
        if self.free > 0 {
            self.free -= 1;
            // Work for which nobody has waited does not count.
            *worked_ns = self.worked_ns;
            return None;
        }
        *worked_ns = self.worked_ns.max(*worked_ns);
        self.arrivals += 1;
        Some(self.waiting.entry((*worked_ns, self.arrivals)).or_insert_with(waiter))
    }

    /// Returns who gets the turn.
    fn leave(&mut self) -> Option<W> {
        let Some(((worked_ns, _), next)) = self.waiting.pop_first() else {
            self.free += 1;
            return None;
        };
        self.worked_ns = worked_ns;
        Some(next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_has_worked_least_goes_first_but_saves_nothing_up() {
        let mut queue = TurnQueue::new(1);
        assert_eq!(queue.arrive(&mut 900, || "first"), None);
        for (name, mut worked_ns) in [("heavy", 300), ("busy", 100), ("as busy", 100)] {
            assert!(queue.arrive(&mut worked_ns, || name).is_some());
        }
        assert_eq!(queue.leave(), Some("busy"));
        queue.arrive(&mut 0, || "bystander");
        let rest = Vec::from_iter(std::iter::from_fn(|| queue.leave()));
        assert_eq!(rest, ["as busy", "bystander", "heavy"]);
        assert_eq!(queue.free, 1);
    }
}
