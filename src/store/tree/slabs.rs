//! `Slabs` and `Pool`: long lists whose items never move, so that growth copies nothing.

use crate::common::os::allocator::prefault;

const SLAB_BITS: u32 = 12;
const SLAB_SIZE: usize = 1 << SLAB_BITS;

/// A number that no item has.
pub(super) const NONE: u32 = u32::MAX;

/// A list that only grows.
#[derive(Debug)]
pub(super) struct Slabs<T> {
    slabs: Vec<Vec<T>>,
}

impl<T> Default for Slabs<T> {
    fn default() -> Self {
        Slabs { slabs: Vec::new() }
    }
}

impl<T> Slabs<T> {
    #[inline]
    pub(super) fn get(&self, number: u32) -> Option<&T> {
        self.slabs.get((number >> SLAB_BITS) as usize)?.get(number as usize % SLAB_SIZE)
    }

    pub(super) fn get_mut(&mut self, number: u32) -> Option<&mut T> {
        self.slabs.get_mut((number >> SLAB_BITS) as usize)?.get_mut(number as usize % SLAB_SIZE)
    }

    /// The number of the next item.
    pub(super) fn len(&self) -> u32 {
        let full = self.slabs.len().saturating_sub(1) * SLAB_SIZE;
        (full + self.slabs.last().map_or(0, Vec::len)) as u32
    }

    /// All items in order.
    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.slabs.iter().flatten()
    }

    /// Adds an item and returns its number.
    pub(super) fn push(&mut self, item: T) -> u32 {
        let number = self.len();
        match self.slabs.last_mut() {
            Some(slab) if slab.len() < SLAB_SIZE => slab.push(item),
            last => {
                let mut slab = Vec::with_capacity(SLAB_SIZE);
                // Most trees are small, and never fill their first one.
                if last.is_some() {
                    prefault(slab.spare_capacity_mut());
                }
                slab.push(item);
                self.slabs.push(slab);
            }
        }
        number
    }

    /// The bytes of the items themselves.
    pub(super) fn memory_bytes(&self) -> usize {
        self.slabs.len() * SLAB_SIZE * size_of::<T>()
    }
}

/// A list whose places are reused.
#[derive(Debug)]
pub(super) struct Pool<T> {
    items: Slabs<T>,
    free: Vec<u32>,
}

impl<T> Default for Pool<T> {
    fn default() -> Self {
        Pool { items: Slabs::default(), free: Vec::new() }
    }
}

impl<T: Default> Pool<T> {
    pub(super) fn get(&self, number: u32) -> Option<&T> {
        self.items.get(number)
    }

    pub(super) fn get_mut(&mut self, number: u32) -> Option<&mut T> {
        self.items.get_mut(number)
    }

    /// Adds an item and returns its number.
    #[expect(clippy::expect_used, reason = "only `remove` lists free places")]
    pub(super) fn insert(&mut self, item: T) -> u32 {
        let Some(number) = self.free.pop() else { return self.items.push(item) };
        *self.items.get_mut(number).expect("a free place that does not exist") = item;
        number
    }

    /// Takes an item out. Call this once for each item; ignores [`NONE`].
    pub(super) fn remove(&mut self, number: u32) -> T {
        let Some(place) = self.items.get_mut(number) else { return T::default() };
        self.free.push(number);
        std::mem::take(place)
    }

    /// The bytes of the items themselves.
    pub(super) fn memory_bytes(&self) -> usize {
        self.items.memory_bytes() + self.free.capacity() * size_of::<u32>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_follow_each_other_and_are_reused() {
        let mut pool = Pool::default();
        for number in 0..3 * SLAB_SIZE as u32 {
            assert_eq!(pool.insert(number + 7), number);
        }
        assert_eq!(pool.remove(5000), 5007);
        assert_eq!(pool.remove(NONE), 0);
        assert_eq!(pool.get(5000), Some(&0));
        assert_eq!((pool.insert(1), pool.insert(2)), (5000, 3 * SLAB_SIZE as u32));
        assert_eq!((pool.get(5000), pool.get(5001), pool.get(NONE)), (Some(&1), Some(&5008), None));
    }
}
