//! `PrometheusMetricsProvider`: the metrics as Prometheus reads them, with Java's names, types and
//! labels.
//!
//! Java's provider keeps its own numbers, which another thread updates. This one reads the same
//! metrics as the four letter word `mntr`.

mod default_exports;
mod families;
mod jmx_names;
mod own_families;
mod quantile_window;
mod text_format;

pub use default_exports::{DefaultExports, resident_bytes};
pub use families::{Exports, PrometheusMetricsProvider};
pub use own_families::own_families;
pub use text_format::{CONTENT_TYPE, Family, Kind, Sample, escape, number, page};
