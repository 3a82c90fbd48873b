//! Spreads a value over several cache lines, so that threads that add at the same time rarely
//! collide.

use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use crossbeam_utils::CachePadded;

/// More than the number of cores that are likely to add at the same time; a power of two.
const SHARDS: usize = 16;

static NEXT: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// This thread's shard; `SHARDS` before the first use.
    static MINE: Cell<usize> = const { Cell::new(SHARDS) };
}

/// One `T` per shard. Each thread uses its own shard, and the reader merges them. They exist from the
/// first use on: they take 2 KiB, and a server uses half of its 400 metrics at most.
#[derive(Debug)]
pub(crate) struct Shards<T>(OnceLock<Box<[CachePadded<T>; SHARDS]>>);

impl<T> Default for Shards<T> {
    fn default() -> Self {
        Self(OnceLock::new())
    }
}

impl<T: Default> Shards<T> {
    /// This thread's shard. Other threads may use it as well.
    #[inline]
    #[expect(clippy::indexing_slicing, reason = "the remainder is in bounds")]
    pub(crate) fn mine(&self) -> &T {
        let shards = self.0.get_or_init(all_default);
        // The remainder costs an AND, and tells the compiler that the index is in bounds.
        &shards[MINE.try_with(Cell::get).map_or(0, |at| if at == SHARDS { assign() } else { at })
            % SHARDS]
    }

    /// All shards, to be merged or reset; none before the first use.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.get().into_iter().flat_map(|shards| shards.iter()).map(|padded| &**padded)
    }
}

#[cold]
fn all_default<T: Default>() -> Box<[CachePadded<T>; SHARDS]> {
    Box::new(std::array::from_fn(|_| CachePadded::default()))
}

#[cold]
fn assign() -> usize {
    // Relaxed: any distribution is correct, and an even one is fast.
    let at = NEXT.fetch_add(1, Ordering::Relaxed) % SHARDS;
    let _ = MINE.try_with(|mine| mine.set(at)); // Fails only while the thread ends.
    at
}
