//! The gauge with the checks of `/readyz`, for alerts. Java has none.
//!
//! It belongs to the process, because it matters most while no role serves.

use std::sync::Arc;

use crate::admin::{Health, ProcessView};
use crate::metrics::{MetricValue, ServerMetrics};

/// Registers it: 1 for each check that fails, and 0 for the others.
pub(super) fn register(metrics: &ServerMetrics, process: &Arc<ProcessView>) {
    let process = Arc::downgrade(process);
    metrics.process_gauges.register_set("readiness_check_failed", move || {
        let checks = process.upgrade().map(|it| Health::readiness(&it)).unwrap_or_default();
        let sample = |(name, has_failed): (&str, bool)| {
            (name.to_owned(), MetricValue::Integer(has_failed.into()))
        };
        checks.into_iter().map(sample).collect()
    });
}
