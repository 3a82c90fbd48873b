//! Decides when a server is warm. Every figure beside Java's is measured after this rule holds.
//!
//! The rate and the CPU time per operation must be the same in the last two windows. That alone
//! would miss a JVM that gains 3 % a second for a minute, because a machine's noise is greater. So
//! its compilers must be idle too, or the windows must be long if its process cannot be seen.

/// The difference between two windows that counts as none.
const TOLERANCE: f64 = 0.1;
/// The share of the servers' CPU time that compilers may take. They never stop altogether.
const COMPILER_SHARE_MAX: f64 = 0.03;
const WINDOW_SECONDS_MIN: f64 = 1.5;
const WINDOW_SECONDS_MAX: f64 = 15.0;
/// Windows grow to this share of the time so far, which averages the noise out.
const WINDOW_SHARE: f64 = 1.0 / 6.0;

/// Running totals. The seconds count from the start of the load.
#[derive(Debug, Clone, Copy, Default)]
pub struct Reading {
    pub seconds: f64,
    pub operations: f64,
    /// CPU time of the servers; 0 if their processes are unknown.
    pub cpu_seconds: f64,
    /// The part of it that JIT compilers took.
    pub compiler_seconds: f64,
}

/// Whether the load is steady at the last of these readings. The first one is that of its start.
pub fn is_steady(readings: &[Reading]) -> bool {
    let Some((earlier, later)) = last_windows(readings) else { return false };
    let is_level = |measure: fn(&Reading) -> f64| {
        let (earlier, later) = (measure(&earlier), measure(&later));
        (earlier - later).abs() <= TOLERANCE * earlier.min(later)
    };
    later.operations > 0.0
        && is_level(|window| window.operations / window.seconds)
        && is_level(|window| window.cpu_seconds / window.operations)
        && later.compiler_seconds <= COMPILER_SHARE_MAX * later.cpu_seconds
}

fn last_windows(readings: &[Reading]) -> Option<(Reading, Reading)> {
    let end = readings.last()?;
    let length = if end.cpu_seconds > 0.0 {
        (end.seconds * WINDOW_SHARE).clamp(WINDOW_SECONDS_MIN, WINDOW_SECONDS_MAX)
    } else {
        WINDOW_SECONDS_MAX
    };
    let before = |end: &Reading| readings.iter().rfind(|it| end.seconds - it.seconds >= length);
    let middle = before(end)?;
    Some((middle.since(before(middle)?), end.since(middle)))
}

impl Reading {
    fn since(&self, earlier: &Reading) -> Reading {
        Reading {
            seconds: self.seconds - earlier.seconds,
            operations: self.operations - earlier.operations,
            cpu_seconds: self.cpu_seconds - earlier.cpu_seconds,
            compiler_seconds: self.compiler_seconds - earlier.compiler_seconds,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// When a load is first steady. `load` gives its rate, its busy cores and those of its compilers.
    fn steady_after(load: impl Fn(f64) -> (f64, f64, f64)) -> Option<f64> {
        let mut total = Reading::default();
        let mut readings = vec![total];
        while total.seconds < 120.0 {
            let (rate, cores, compilers) = load(total.seconds);
            total.seconds += 0.25;
            total.operations += rate / 4.0;
            total.cpu_seconds += cores / 4.0;
            total.compiler_seconds += compilers / 4.0;
            readings.push(total);
            if is_steady(&readings) {
                return Some(total.seconds);
            }
        }
        None
    }

    /// A factor from 0.85 to 1.15 for each second.
    fn noise(seed: u32, at: f64) -> f64 {
        let hash = crc32fast::hash(format!("{seed} {}", at.floor()).as_bytes());
        0.85 + f64::from(hash % 301) / 1000.0
    }

    /// The rate of three JVMs on two cores.
    fn rising(at: f64) -> f64 {
        4000.0 + 175.0 * at.min(40.0)
    }

    fn check_with_noise(from: f64, to: f64, load: impl Fn(f64) -> (f64, f64, f64)) {
        for seed in 0..100 {
            let after = steady_after(|at| {
                let (rate, cores, compilers) = load(at);
                (rate * noise(seed, at), cores, compilers)
            });
            assert!(after.is_some_and(|it| (from..=to).contains(&it)), "seed {seed}: {after:?}");
        }
    }

    #[test]
    fn a_warm_server_takes_three_seconds_and_noise_adds_few() {
        assert_eq!(steady_after(|_| (9000.0, 1.5, 0.01)), Some(3.0));
        check_with_noise(3.0, 10.0, |_| (9000.0, 1.5, 0.0));
    }

    #[test]
    fn a_jvm_is_not_steady_while_it_compiles() {
        check_with_noise(40.0, 65.0, |at| (rising(at), 1.5, if at < 40.0 { 0.3 } else { 0.01 }));
    }

    #[test]
    fn a_slow_rise_is_noticed_without_the_process_too() {
        check_with_noise(40.0, 80.0, |at| (rising(at), 0.0, 0.0));
    }

    #[test]
    fn at_a_fixed_rate_the_cpu_time_decides() {
        let after = steady_after(|at| (1000.0, 0.8_f64.powf(at.min(10.0)), 0.0));
        assert!(after.is_some_and(|it| it > 10.0), "{after:?}");
    }

    #[test]
    fn a_server_that_does_not_answer_is_never_steady() {
        assert_eq!(steady_after(|_| (0.0, 1.0, 0.0)), None);
    }
}
