//! Lets only a few threads answer a storm of reads at once, as Java's `WorkerService` does.
//!
//! The kernel shares a core equally among all runnable threads. So each stage of a write would wait
//! behind hundreds of readers. Here those sleep until their turn, and the one that has worked least
//! goes first (start-time fair queueing).
//!
//! In a storm a thread would sleep twice for each request: for the bytes, and then for its turn. So after
//! a long wait it queues again before it reads. Its client's next request arrives meanwhile.
//!
//! A thread never keeps its turn while it waits for a client. The turn is a thread local, so that a
//! request can [end](end_turn) it wherever it has to wait.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::Thread;

use crate::threads::sync::{Mutex, Rank, yielding};
use crate::time;

/// As many as Java has workers.
const TURNS_PER_CORE: usize = 2;
/// A connection takes turns after so many packets in a row that have not entered the chain. A turn for each
/// packet would halve the rate of clients that both read and write.
const SERIES_READS: u64 = 32;
/// A wait for a turn that outlasts a round trip to most clients.
const LONG_WAIT_NS: i64 = 1_000_000;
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
    has_waited_long: bool,
}

impl ReadTurns {
    pub(super) fn new(cores: usize) -> Arc<ReadTurns> {
        Arc::new(ReadTurns(Mutex::new(Rank::Leaf, TurnQueue::new(cores * TURNS_PER_CORE))))
    }

    /// Call it before each packet, without a lock. Waits if this thread needs a turn.
    pub(crate) fn before_packet(self: &Arc<Self>, before_wait: impl FnOnce()) {
        READER.with_borrow_mut(|reader| {
            reader.reads = reader.reads.saturating_add(1);
            if reader.reads.is_multiple_of(SERIES_READS) {
                yielding::note_reads(SERIES_READS as usize);
            }
            let is_over = |since_ns| time::elapsed_ns() - since_ns > TURN_NS;
            if reader.reads > SERIES_READS && reader.turn.as_ref().is_none_or(|it| is_over(it.1)) {
                reader.end_turn();
                before_wait();
                self.await_turn(reader);
            }
        });
    }

    /// After a long wait: waits for the next turn, and then calls `read_now`, which must not block. Returns
    /// whether that has read anything, and keeps the turn only then.
    pub(crate) fn read_in_turn(self: &Arc<Self>, read_now: impl FnOnce() -> bool) -> bool {
        let has_turn = READER.with_borrow_mut(|reader| {
            reader.end_turn();
            reader.has_waited_long.then(|| self.await_turn(reader)).is_some()
        });
        let has_bytes = has_turn && read_now();
        if has_turn && !has_bytes {
            READER.with_borrow_mut(|reader| {
                reader.end_turn();
                reader.has_waited_long = false;
            });
        }
        has_bytes
    }

    fn await_turn(self: &Arc<Self>, reader: &mut Reader) {
        let waiter = || Arc::new(Waiter { thread: std::thread::current(), has_turn: false.into() });
        let waiter = self.0.lock().arrive(&mut reader.worked_ns, waiter).cloned();
        let arrived_ns = time::elapsed_ns();
        let mut begun_ns = arrived_ns;
        while waiter.as_ref().is_some_and(|waiter| !waiter.has_turn.load(Ordering::Acquire)) {
            std::thread::park();
            begun_ns = time::elapsed_ns();
        }
        reader.has_waited_long = begun_ns - arrived_ns > LONG_WAIT_NS;
        let earlier = reader.turn.replace((Arc::clone(self), begun_ns));
        assert!(earlier.is_none(), "a thread has at most one turn");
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

/// The same, and ends a series of reads. Call it before a request enters the chain, whose answer the
/// client will wait for.
pub fn end_reads() {
    READER.with_borrow_mut(|reader| {
        reader.end_turn();
        reader.reads = 0;
        reader.has_waited_long = false;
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
