//! A summary with percentiles (Java: `AvgMinMaxPercentileCounter`).
//!
//! Java keeps a random sample of 4096 values. This counts every value in a [`Histogram`]. So high
//! percentiles are more accurate than Java's, and small values are equal.

use super::avg_min_max::AvgMinMax;
use super::histogram::{Histogram, quantiles};
use super::run::Run;
use super::value::MetricValue;

/// A summary with percentiles. Adding a value costs three atomic additions.
#[derive(Debug, Default)]
pub struct Percentile {
    summary: AvgMinMax,
    values: Histogram,
}

impl Percentile {
    /// Adds a value. The percentiles count negative ones as 0.
    #[inline]
    pub fn add(&self, value: i64) {
        self.add_times(value, 1);
    }

    /// Adds a value so many times.
    #[inline]
    pub fn add_times(&self, value: i64, times: i64) {
        if times == 0 {
            return;
        }
        self.summary.add_times(value, times);
        self.values.add(value, times);
    }

    /// Adds the values of a batch, a [`Run`] at a time.
    pub fn add_all(&self, values: impl IntoIterator<Item = i64>) {
        self.add_all_times(values.into_iter().map(|value| (value, 1)));
    }

    /// As [`add_all`](Self::add_all), for pairs of a value and the number of times that it has come.
    pub fn add_all_times(&self, values: impl IntoIterator<Item = (i64, i64)>) {
        let mut run = Run::default();
        for (value, times) in values {
            if let Some((earlier, times)) = run.add_times(value, times) {
                self.add_times(earlier, times);
            }
        }
        let (last, times) = run.end();
        self.add_times(last, times);
    }

    /// Average, minimum and so on.
    #[must_use]
    pub fn summary(&self) -> &AvgMinMax {
        &self.summary
    }

    /// The values below which the given shares (0 to 1, rising) of all values lie; 0 if there are
    /// no values.
    #[must_use]
    pub fn quantiles<const N: usize>(&self, shares: [f64; N]) -> [i64; N] {
        quantiles(&self.values.counts(), shares)
    }

    /// The values by size.
    pub(super) fn counts(&self) -> Vec<u64> {
        self.values.counts()
    }

    /// Removes all values.
    pub fn reset(&self) {
        self.summary.reset();
        self.values.reset();
    }

    /// Passes the keys of the summary, and `p50_`, `p95_`, `p99_`, `p999_<name>`, to `sink`.
    pub fn dump(&self, name: &str, sink: &mut dyn FnMut(&str, MetricValue)) {
        self.summary.dump(name, sink);
        let keys = ["p50", "p95", "p99", "p999"];
        for (key, value) in keys.into_iter().zip(self.quantiles([0.5, 0.95, 0.99, 0.999])) {
            sink(&format!("{key}_{name}"), MetricValue::Integer(value));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(values: impl IntoIterator<Item = i64>, expected: [i64; 4]) {
        let percentile = Percentile::default();
        values.into_iter().for_each(|value| percentile.add(value));
        assert_eq!(percentile.quantiles([0.5, 0.95, 0.99, 0.999]), expected);
    }

    #[test]
    fn percentiles_of_small_values_are_exact() {
        check([], [0; 4]);
        check([5], [5; 4]);
        check([-5], [0; 4]);
        check(1..=100, [50, 95, 99, 100]);
        check((0..1000).map(|n| i64::from(n >= 900)), [0, 1, 1, 1]);
    }

    #[test]
    fn a_batch_counts_like_its_values() {
        let (batch, single) = (Percentile::default(), Percentile::default());
        let values = [3, 3, 3, 0, 7, 7, -1, 3];
        batch.add_all(values);
        batch.add_all([]);
        values.into_iter().for_each(|value| single.add(value));
        assert_eq!(batch.summary().totals(), single.summary().totals());
        assert_eq!(batch.counts(), single.counts());
        batch.reset();
        batch.add_all_times([(3, 3), (0, 1), (7, 1), (7, 1), (-1, 1), (3, 1)]);
        assert_eq!(batch.counts(), single.counts());
    }

    #[test]
    fn percentiles_of_great_values_are_near() {
        let percentile = Percentile::default();
        (0..100_000).for_each(|value| percentile.add(value));
        for (share, exact) in [(0.5, 50_000), (0.95, 95_000), (0.99, 99_000), (0.999, 99_900)] {
            let [value] = percentile.quantiles([share]);
            assert!((value - exact).abs() * 100 < exact * 2, "{share}: {value}");
        }
        percentile.add(i64::MAX);
        percentile.reset();
        assert_eq!(percentile.quantiles([0.5]), [0]);
    }

    #[test]
    fn dump_has_javas_keys() {
        let percentile = Percentile::default();
        (0..4).for_each(|value| percentile.add(value));
        let mut lines = Vec::new();
        percentile.dump("readlatency", &mut |key, value| lines.push(format!("{key} {value}")));
        let expected = [
            "avg_readlatency 1.5",
            "min_readlatency 0",
            "max_readlatency 3",
            "cnt_readlatency 4",
            "sum_readlatency 6",
            "p50_readlatency 1",
            "p95_readlatency 3",
            "p99_readlatency 3",
            "p999_readlatency 3",
        ];
        assert_eq!(lines, expected);
    }
}
