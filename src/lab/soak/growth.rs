//! Whether a resource grows, judged from one quiet sample of each round.
//!
//! The first quarter of the run is warm-up. A resource grows if even the lowest sample of the last
//! quarter exceeds the highest of the second quarter by more than an allowance. So neither a peak
//! nor the cycle of snapshots and purges counts.

/// With fewer samples, a quarter says too little.
pub(super) const SAMPLES_MIN: usize = 20;
const SAMPLES_MAX: usize = 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Resource {
    /// Anonymous memory, resident or swapped, in KiB.
    Memory,
    Descriptors,
    Threads,
    /// The logs and snapshots, in KiB.
    Disk,
}

impl Resource {
    pub(super) const ALL: [Resource; 4] =
        [Resource::Memory, Resource::Descriptors, Resource::Threads, Resource::Disk];

    pub(super) fn name(self) -> &'static str {
        match self {
            Resource::Memory => "memory KiB",
            Resource::Descriptors => "descriptors",
            Resource::Threads => "threads",
            Resource::Disk => "disk KiB",
        }
    }

    fn allowance(self, early: u64) -> u64 {
        match self {
            Resource::Memory => 4096 + early / 10,
            // A follower may have become the leader of six others.
            Resource::Descriptors | Resource::Threads => 24,
            Resource::Disk => 4096 + early / 4,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Growth {
    TooShort,
    Steady { early: u64, late: u64 },
    Grows { early: u64, late: u64 },
}

/// Evenly spaced samples of a whole run, in bounded memory.
#[derive(Debug, Default)]
pub(super) struct Series {
    samples: Vec<u64>,
    count: u64,
    /// How often every second sample was dropped.
    halvings: u32,
    pub last: Option<u64>,
}

impl Series {
    pub(super) fn push(&mut self, sample: u64) {
        if self.count.is_multiple_of(1 << self.halvings) {
            self.samples.push(sample);
        }
        if self.samples.len() == SAMPLES_MAX {
            self.samples = self.samples.iter().copied().step_by(2).collect();
            self.halvings += 1;
        }
        (self.count, self.last) = (self.count + 1, Some(sample));
    }

    pub(super) fn judge(&self, resource: Resource) -> Growth {
        let (samples, quarter) = (self.samples.iter().copied(), self.samples.len() / 4);
        let early = samples.clone().skip(quarter).take(quarter).max();
        match early.zip(samples.rev().take(quarter).min()) {
            Some((early, late)) if self.samples.len() >= SAMPLES_MIN => {
                if late > early + resource.allowance(early) {
                    Growth::Grows { early, late }
                } else {
                    Growth::Steady { early, late }
                }
            }
            _ => Growth::TooShort,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn series(rounds: u64, sample: impl Fn(u64) -> u64) -> Series {
        let mut series = Series::default();
        (0..rounds).for_each(|round| series.push(sample(round)));
        series
    }

    fn grows(resource: Resource, sample: impl Fn(u64) -> u64) -> bool {
        matches!(series(160, sample).judge(resource), Growth::Grows { .. })
    }

    #[test]
    fn a_short_run_is_not_judged() {
        assert_eq!(series(19, |round| round * 99).judge(Resource::Threads), Growth::TooShort);
        let growth = series(20, |round| round * 99).judge(Resource::Threads);
        assert_eq!(growth, Growth::Grows { early: 9 * 99, late: 15 * 99 });
    }

    #[test]
    fn a_leak_is_found_also_under_noise() {
        assert!(grows(Resource::Descriptors, |round| 30 + round + round % 3 * 5));
        assert!(grows(Resource::Memory, |round| 20_000 + round * 300 + round % 5 * 500));
    }

    #[test]
    fn warm_up_peaks_cycles_and_a_new_role_are_no_growth() {
        assert!(!grows(Resource::Memory, |round| 10_000 + round.min(40) * 2000));
        assert!(!grows(Resource::Threads, |round| if round > 150 { 500 } else { 30 }));
        assert!(!grows(Resource::Disk, |round| 5000 + round % 30 * 4000));
        assert!(!grows(Resource::Threads, |round| if round > 100 { 48 } else { 30 }));
    }

    #[test]
    fn a_long_run_keeps_few_samples_of_its_whole_length() {
        let series = series(100_000, |round| round);
        assert!(series.samples.len() < SAMPLES_MAX);
        let Growth::Grows { early, late } = series.judge(Resource::Threads) else { panic!() };
        assert!(early.abs_diff(50_000) < 500 && late.abs_diff(75_000) < 500, "{early} {late}");
    }
}
