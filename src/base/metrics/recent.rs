//! Quantiles since the last read, for charts.

use super::Percentile;
use super::histogram::quantiles;

/// The counts of a summary at the last read.
#[derive(Debug, Default)]
pub struct RecentQuantiles {
    earlier: Vec<u64>,
}

impl RecentQuantiles {
    /// The values below which the given shares (0 to 1, rising) of the new values lie; `None`
    /// without new values.
    pub fn next<const N: usize>(
        &mut self,
        summary: &Percentile,
        shares: [f64; N],
    ) -> Option<[i64; N]> {
        let counts = summary.counts();
        let earlier = std::mem::replace(&mut self.earlier, counts.clone());
        let was_reset = counts.iter().zip(&earlier).any(|(count, earlier)| count < earlier);
        let mut new = counts;
        if !was_reset {
            new.iter_mut().zip(&earlier).for_each(|(count, earlier)| *count -= earlier);
        }
        new.iter().any(|count| *count > 0).then(|| quantiles(&new, shares))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_values_count() {
        let (summary, mut recent) = (Percentile::default(), RecentQuantiles::default());
        assert_eq!(recent.next(&summary, [0.5]), None);
        [1, 1, 1, 9].iter().for_each(|value| summary.add(*value));
        assert_eq!(recent.next(&summary, [0.5, 0.99]), Some([1, 9]));
        assert_eq!(recent.next(&summary, [0.5]), None);
        summary.add(9);
        assert_eq!(recent.next(&summary, [0.5]), Some([9]));
        summary.reset();
        summary.add(5);
        assert_eq!(recent.next(&summary, [0.5]), Some([5]));
    }
}
