//! Rate-limits replies to notifications. Two servers that are in no configuration of each other would
//! answer each other's replies for ever.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The number of keys that may be allowed within the pause.
const KEYS_MAX: usize = 32;

/// Allows something once within a pause for each key, and for a limited number of keys.
pub(super) struct Pacer<K> {
    pause: Duration,
    allowed: BTreeMap<K, Instant>,
}

impl<K: Ord> Pacer<K> {
    pub(super) fn new(pause: Duration) -> Pacer<K> {
        Pacer { pause, allowed: BTreeMap::new() }
    }

    /// Whether it is allowed at this time. If so, the pause begins.
    pub(super) fn allows(&mut self, key: K, now: Instant) -> bool {
        self.allowed.retain(|_, at| now.saturating_duration_since(*at) < self.pause);
        if self.allowed.len() >= KEYS_MAX || self.allowed.contains_key(&key) {
            return false;
        }
        self.allowed.insert(key, now);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_key_has_its_pause_and_there_are_few() {
        let (start, pause) = (Instant::now(), Duration::from_secs(1));
        let mut pacer = Pacer::new(pause);
        assert!(pacer.allows(1, start) && pacer.allows(2, start));
        assert!(!pacer.allows(1, start + pause / 2));
        assert!(pacer.allows(1, start + pause));
        let allowed = (0..100).filter(|key| pacer.allows(*key, start + pause * 3)).count();
        assert_eq!(allowed, KEYS_MAX);
    }
}
