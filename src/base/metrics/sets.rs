//! One metric per key, for example per first element of the path (Java: `SimpleCounterSet`,
//! `AvgMinMaxCounterSet`, `AvgMinMaxPercentileCounterSet`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwap;
use parking_lot::Mutex;

use super::{AvgMinMax, Counter, MetricValue, Percentile};

/// The highest number of separate keys.
const KEYS_MAX: usize = 1000;
/// The longest key, in bytes. Longer ones are cut, because clients choose them.
const KEY_BYTES_MAX: usize = 256;
/// The key that all further ones share.
const OTHER: &str = "other";

/// Gives the values of a gauge the limits of a [`MetricSet`]. Values that share a key are added up.
pub fn limit_keys(values: impl Iterator<Item = (String, i64)>) -> Vec<(String, MetricValue)> {
    let mut sums: BTreeMap<String, i64> = BTreeMap::new();
    for (key, value) in values {
        let key = cut(&key);
        let key = if sums.len() < KEYS_MAX || sums.contains_key(key) { key } else { OTHER };
        let sum = sums.entry(key.to_owned()).or_default();
        *sum = sum.wrapping_add(value);
    }
    sums.into_iter().map(|(key, sum)| (key, MetricValue::Integer(sum))).collect()
}

fn cut(key: &str) -> &str {
    match key.len() {
        ..=KEY_BYTES_MAX => key,
        _ => &key[..key.floor_char_boundary(KEY_BYTES_MAX)],
    }
}

/// A metric that can exist per key.
pub trait KeyedMetric: Default + Send + Sync {
    /// Adds a value or a count.
    fn add(&self, value: i64);
    /// Removes all values.
    fn reset(&self);
    /// Counts all further values by size, so that it has a median.
    fn keep_values(&self) {}
    /// Passes all values to `sink`.
    fn dump(&self, name: &str, sink: &mut dyn FnMut(&str, MetricValue));
}

impl KeyedMetric for Counter {
    fn add(&self, value: i64) {
        Self::add(self, value);
    }
    fn reset(&self) {
        Self::reset(self);
    }
    fn dump(&self, name: &str, sink: &mut dyn FnMut(&str, MetricValue)) {
        sink(name, MetricValue::Integer(self.get()));
    }
}

impl KeyedMetric for AvgMinMax {
    fn add(&self, value: i64) {
        Self::add(self, value);
    }
    fn keep_values(&self) {
        Self::keep_values(self);
    }
    fn reset(&self) {
        Self::reset(self);
    }
    fn dump(&self, name: &str, sink: &mut dyn FnMut(&str, MetricValue)) {
        Self::dump(self, name, sink);
    }
}

impl KeyedMetric for Percentile {
    fn add(&self, value: i64) {
        Self::add(self, value);
    }
    fn reset(&self) {
        Self::reset(self);
    }
    fn dump(&self, name: &str, sink: &mut dyn FnMut(&str, MetricValue)) {
        Self::dump(self, name, sink);
    }
}

/// Metrics by key. Finding a known key takes no lock. A new key copies the table, so there must be
/// few. After [`KEYS_MAX`](Self::KEYS_MAX) keys all further ones share the key `other`. Java has no
/// limit, so a client that writes below many top-level nodes could fill its memory.
#[derive(Debug)]
pub struct MetricSet<M> {
    table: ArcSwap<BTreeMap<Box<str>, Arc<M>>>,
    growing: Mutex<()>,
    /// New metrics keep their values, too.
    keeps_values: AtomicBool,
}

/// Counters by key.
pub type CounterSet = MetricSet<Counter>;
/// Summaries by key.
pub type AvgMinMaxSet = MetricSet<AvgMinMax>;
/// Percentile summaries by key.
pub type PercentileSet = MetricSet<Percentile>;

impl<M> Default for MetricSet<M> {
    fn default() -> Self {
        Self {
            table: ArcSwap::default(),
            growing: Mutex::new(()),
            keeps_values: AtomicBool::new(false),
        }
    }
}

impl MetricSet<AvgMinMax> {
    /// Adds a value so many times under `key`.
    pub fn add_times(&self, key: &str, value: i64, times: i64) {
        if times > 0 {
            self.with(key, |metric| metric.add_times(value, times));
        }
    }
}

impl<M: KeyedMetric> MetricSet<M> {
    /// The highest number of separate keys.
    pub const KEYS_MAX: usize = KEYS_MAX;

    /// Adds a value under `key`.
    pub fn add(&self, key: &str, value: i64) {
        self.with(key, |metric| metric.add(value));
    }

    fn with(&self, key: &str, use_metric: impl FnOnce(&M)) {
        let key = cut(key);
        if let Some(metric) = self.table.load().get(key) {
            use_metric(metric);
            return;
        }
        use_metric(&self.grow(key));
    }

    fn grow(&self, key: &str) -> Arc<M> {
        let _growing = self.growing.lock();
        let table = self.table.load();
        let key = if table.len() < Self::KEYS_MAX { key } else { OTHER };
        if let Some(metric) = table.get(key) {
            return Arc::clone(metric);
        }
        let metric = Arc::new(M::default());
        if self.keeps_values.load(Ordering::Relaxed) {
            metric.keep_values();
        }
        let mut grown = BTreeMap::clone(&table);
        grown.insert(key.into(), Arc::clone(&metric));
        self.table.store(Arc::new(grown));
        metric
    }

    /// Counts all further values by size. Call it before the first key.
    pub(super) fn keep_values(&self) {
        // Relaxed: it is set before other threads get the metrics.
        self.keeps_values.store(true, Ordering::Relaxed);
        self.each(&mut |_, metric| metric.keep_values());
    }

    /// Removes the values of all keys. The keys stay, as in Java.
    pub fn reset(&self) {
        self.table.load().values().for_each(|metric| metric.reset());
    }

    /// Calls `each` with every key and its metric, in the order of keys.
    pub fn each(&self, each: &mut dyn FnMut(&str, &M)) {
        self.table.load().iter().for_each(|(key, metric)| each(key, metric));
    }

    /// Passes all values to `sink`, under `<key>_<name>`.
    pub fn dump(&self, name: &str, sink: &mut dyn FnMut(&str, MetricValue)) {
        self.each(&mut |key, metric| metric.dump(&format!("{key}_{name}"), sink));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines<M: KeyedMetric>(set: &MetricSet<M>) -> Vec<String> {
        let mut lines = Vec::new();
        set.dump("x", &mut |key, value| lines.push(format!("{key} {value}")));
        lines
    }

    #[test]
    fn keys_come_before_the_name() {
        let set = CounterSet::default();
        assert_eq!(lines(&set), Vec::<String>::new());
        set.add("b", 2);
        set.add("a", 1);
        set.add("b", 1);
        assert_eq!(lines(&set), ["a_x 1", "b_x 3"]);
        set.reset();
        assert_eq!(lines(&set), ["a_x 0", "b_x 0"]);
        let set = AvgMinMaxSet::default();
        set.add("a", 1);
        assert_eq!(
            lines(&set),
            ["avg_a_x 1.0", "min_a_x 1", "max_a_x 1", "cnt_a_x 1", "sum_a_x 1"]
        );
    }

    #[test]
    fn number_of_keys_is_bounded() {
        let set = CounterSet::default();
        let long = "é".repeat(KEY_BYTES_MAX);
        set.add(&format!("0{long}"), 1);
        set.add(&format!("0{long}suffix"), 1);
        let cut = "é".repeat(KEY_BYTES_MAX / 2 - 1);
        assert!(set.table.load().keys().map(AsRef::as_ref).eq([format!("0{cut}").as_str()]));
        let set = CounterSet::default();
        (0..CounterSet::KEYS_MAX + 5).for_each(|key| set.add(&key.to_string(), 1));
        let lines = lines(&set);
        assert_eq!(lines.len(), CounterSet::KEYS_MAX + 1);
        assert!(lines.contains(&"other_x 5".to_owned()));
    }
}
