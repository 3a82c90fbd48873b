//! A reference to a metric of any kind.

use super::{AvgMinMax, AvgMinMaxSet, Counter, CounterSet, Percentile, PercentileSet};

/// A metric of any kind.
#[derive(Debug, Clone, Copy)]
pub enum MetricRef<'a> {
    /// A counter.
    Counter(&'a Counter),
    /// The sum of other counters.
    Sum(i64),
    /// Counters by key.
    CounterSet(&'a CounterSet),
    /// A summary.
    AvgMinMax(&'a AvgMinMax),
    /// A summary with percentiles.
    Percentile(&'a Percentile),
    /// Summaries by key.
    AvgMinMaxSet(&'a AvgMinMaxSet),
    /// Summaries with percentiles by key.
    PercentileSet(&'a PercentileSet),
}

impl MetricRef<'_> {
    /// The position of this kind in Java's dump.
    pub(super) const fn kind(&self) -> u8 {
        match self {
            Self::Counter(_) | Self::Sum(_) => 0,
            Self::CounterSet(_) => 1,
            Self::AvgMinMax(_) => 2,
            Self::Percentile(_) => 3,
            Self::AvgMinMaxSet(_) => 4,
            Self::PercentileSet(_) => 5,
        }
    }
}
