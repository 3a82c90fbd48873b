//! A histogram whose buckets are exact up to 127 and at most 1.6 % wide above. Histogram crates need
//! a lock or a single owner for recording, so this has its own few lines.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use super::shards::Shards;

/// Counts values by size. Adding costs one atomic addition.
#[derive(Debug, Default)]
pub(super) struct Histogram {
    /// The chunks of a shard, created when a thread first adds to it. Most shards of most metrics
    /// are never used, and most values of a metric are of a few sizes. Clients can make many
    /// metrics by key.
    chunks: Shards<OnceLock<Box<Chunks>>>,
}

/// The buckets of a shard, `PER_POWER` together.
type Chunks = [OnceLock<Box<[AtomicU64; PER_POWER as usize]>>; CHUNKS];

/// A value's bucket depends on its highest bit and on this many bits after it.
const PRECISION_BITS: u32 = 6;
const PER_POWER: u64 = 1 << PRECISION_BITS;
/// Values are milliseconds and sizes. Higher ones count as this one.
const VALUE_MAX: u64 = (1 << 40) - 1;
const BUCKETS: usize = bucket_of(VALUE_MAX) + 1;
const CHUNKS: usize = BUCKETS.div_ceil(PER_POWER as usize);

/// Buckets `0..128` hold one value each, the next 64 two each, the next 64 four each, and so on.
const fn bucket_of(value: u64) -> usize {
    let shift = (u64::BITS - PRECISION_BITS - 1).saturating_sub(value.leading_zeros());
    (shift as u64 * PER_POWER + (value >> shift)) as usize
}

/// The value in the middle of a bucket.
const fn middle_of(bucket: usize) -> u64 {
    let bucket = bucket as u64;
    if bucket < 2 * PER_POWER {
        return bucket;
    }
    let shift = bucket / PER_POWER - 1;
    let lowest = (bucket - shift * PER_POWER) << shift;
    lowest + (1 << (shift - 1))
}

impl Histogram {
    /// Counts a value so many times. Negative ones, from a clock that went back, count as 0.
    #[inline]
    pub(super) fn add(&self, value: i64, times: i64) {
        let chunks =
            self.chunks.mine().get_or_init(|| Box::new([const { OnceLock::new() }; CHUNKS]));
        let bucket = bucket_of(u64::try_from(value).unwrap_or(0).min(VALUE_MAX));
        let (chunk, bucket) = (bucket / PER_POWER as usize, bucket % PER_POWER as usize);
        if let Some(chunk) = chunks.get(chunk) {
            let counts = chunk.get_or_init(|| Box::new([const { AtomicU64::new(0) }; _]));
            if let Some(count) = counts.get(bucket) {
                // Relaxed: see `AvgMinMax::add`.
                count.fetch_add(times.cast_unsigned(), Ordering::Relaxed);
            }
        }
    }

    /// The number of values in each bucket, for [`quantiles`].
    pub(super) fn counts(&self) -> Vec<u64> {
        let mut merged = vec![0_u64; BUCKETS];
        for chunks in self.chunks.iter().filter_map(OnceLock::get) {
            for (sums, counts) in merged.chunks_mut(PER_POWER as usize).zip(&**chunks) {
                for (sum, count) in sums.iter_mut().zip(counts.get().into_iter().flat_map(|c| &**c))
                {
                    *sum = sum.saturating_add(count.load(Ordering::Relaxed));
                }
            }
        }
        merged
    }

    /// Removes all values.
    pub(super) fn reset(&self) {
        let chunks = self.chunks.iter().filter_map(OnceLock::get).flat_map(|chunks| &**chunks);
        for count in chunks.filter_map(OnceLock::get).flat_map(|counts| &**counts) {
            count.store(0, Ordering::Relaxed);
        }
    }
}

/// The values below which the given shares (0 to 1, rising) of all values lie; 0 if there are no
/// values.
pub(super) fn quantiles<const N: usize>(counts: &[u64], shares: [f64; N]) -> [i64; N] {
    let total: u64 = counts.iter().sum();
    let mut counts = counts.iter().enumerate();
    let (mut below, mut value) = (0_u64, 0_u64);
    shares.map(|share| {
        while below < rank_of(share, total)
            && let Some((bucket, count)) = counts.next()
        {
            if *count > 0 {
                (below, value) = (below + count, middle_of(bucket));
            }
        }
        value.cast_signed()
    })
}

/// The number of values at or below the quantile; at least 1.
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a share of a count, positive and far below 2^53"
)]
fn rank_of(share: f64, total: u64) -> u64 {
    ((share * total as f64).ceil() as u64).clamp(total.min(1), total)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_value_is_in_its_bucket() {
        for value in (0..5000).chain([1 << 20, (1 << 33) + 12_345, VALUE_MAX]) {
            let bucket = bucket_of(value);
            assert_eq!(bucket_of(middle_of(bucket)), bucket, "{value}");
            assert!(middle_of(bucket).abs_diff(value) * 64 <= value, "{value}");
        }
    }
}
