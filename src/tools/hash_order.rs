//! The order in which Java iterates over a `HashSet` or `HashMap`: by bucket, and within a bucket
//! by insertion. The tools print children and sessions in this order.
//!
//! Gap: if one of 64 or more buckets has nine entries, Java orders that bucket as a tree. Only
//! names that were chosen to collide get there.

/// The table grows when it is fuller than three quarters.
const LOAD_FACTOR: (usize, usize) = (3, 4);
/// A ninth entry in a bucket makes the table grow if it has fewer than `TREEIFY_CAPACITY` buckets.
const TREEIFY_THRESHOLD: usize = 8;
/// See above.
const TREEIFY_CAPACITY: usize = 64;

/// Sorts entries, given in the order of insertion, as a table iterates over them that was created
/// with this `capacity`, a power of two. `hash_code` is Java's.
pub(super) fn sort<T>(entries: &mut [T], capacity: usize, hash_code: impl Fn(&T) -> i32) {
    let bucket = |entry: &T, capacity: usize| {
        let hash = hash_code(entry) as u32;
        (hash ^ (hash >> 16)) as usize & (capacity - 1)
    };
    let mut capacity = capacity.next_power_of_two();
    for (size, entry) in entries.iter().enumerate() {
        if capacity < TREEIFY_CAPACITY {
            let place = bucket(entry, capacity);
            let before = entries.iter().take(size).filter(|other| bucket(other, capacity) == place);
            if before.count() >= TREEIFY_THRESHOLD {
                capacity *= 2;
            }
        }
        if size + 1 > capacity * LOAD_FACTOR.0 / LOAD_FACTOR.1 {
            capacity *= 2;
        }
    }
    entries.sort_by_cached_key(|entry| bucket(entry, capacity));
}

/// `String.hashCode`.
pub(super) fn string_hash(text: &str) -> i32 {
    text.encode_utf16().fold(0, |hash: i32, unit| hash.wrapping_mul(31).wrapping_add(unit.into()))
}

/// `Long.hashCode`.
pub(super) fn long_hash(value: i64) -> i32 {
    (value ^ (value as u64 >> 32) as i64) as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sorted(names: impl IntoIterator<Item = String>) -> String {
        let mut names: Vec<String> = names.into_iter().collect();
        sort(&mut names, 8, |name| string_hash(name));
        names.join(" ")
    }

    /// Java 17 printed these: `String.join(" ", set).hashCode()` of a `HashSet<String>(8)` with
    /// that many names.
    #[test]
    fn names_come_as_from_a_hash_set() {
        for (count, hash) in
            [(3, -894_673_629), (9, -160_771_066), (40, -297_508_962), (300, 294_435_662)]
        {
            let names = sorted((0..count).map(|n| format!("n{n}")));
            assert_eq!(string_hash(&names), hash, "{names}");
        }
    }

    /// From Java as well: with a ninth name in a bucket the table grows earlier, and `p5` comes
    /// first.
    #[test]
    fn an_overfull_bucket_makes_the_table_grow() {
        let colliding = |n: u32| format!("a{}", char::from_u32(1024 + 64 * n).unwrap());
        let others = || ["pB", "p5"].map(str::to_owned);
        assert!(sorted((0..8).map(colliding).chain(others())).starts_with("pB p5 "));
        assert!(sorted((0..9).map(colliding).chain(others())).starts_with("p5 pB "));
    }

    #[test]
    fn hashes_are_those_of_java() {
        assert_eq!(string_hash(""), 0);
        assert_eq!(string_hash("zookeeper"), 1_600_681_804);
        assert_eq!(string_hash("\u{1f600}"), 1_772_899);
        assert_eq!(long_hash(0x1000_0037_df2d_0000), 0x1000_0037 ^ 0xdf2d_0000_u32 as i32);
        assert_eq!(long_hash(-1), 0);
    }
}
