//! The samples of jmx_exporter as a page for Prometheus. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use crate::metrics::prometheus::{escape, number};

/// Version 1 takes these off the names that rules make.
const RESERVED_SUFFIXES: [&str; 4] = ["_total", "_created", "_bucket", "_info"];

/// The major version of the agent. The same rules give other series in each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Version {
    /// Names stay as they are, and of two equal series the first counts.
    Zero,
    /// Counters, and only they, end in `_total`. Equal series get the label `_objectname`.
    One,
}

#[derive(Clone)]
pub(super) struct Sample {
    pub(super) name: String,
    /// `gauge`, `counter` or `untyped`.
    pub(super) kind: &'static str,
    pub(super) help: String,
    pub(super) labels: Vec<(String, String)>,
    pub(super) value: f64,
    /// The bean and the attribute, as the pattern saw them.
    pub(super) origin: String,
}

/// The page. With `names`, only the samples of these names.
pub(super) fn write(samples: Vec<Sample>, version: Version, names: &[&str]) -> String {
    let mut families: BTreeMap<String, Vec<Sample>> = BTreeMap::new();
    for sample in samples {
        let mut name = sample.name.as_str();
        while version == Version::One
            && let Some(rest) = RESERVED_SUFFIXES.iter().find_map(|end| name.strip_suffix(end))
        {
            name = rest;
        }
        families.entry(name.to_owned()).or_default().push(sample);
    }
    let mut page = String::new();
    for (mut name, mut samples) in families {
        let Some(Sample { mut kind, help, .. }) = samples.first().cloned() else { continue };
        if version == Version::One {
            if samples.iter().any(|sample| sample.kind != kind) {
                kind = "untyped";
            } else if kind == "counter" {
                name.push_str("_total");
            }
            tell_apart(&mut samples);
        }
        if !names.is_empty() && !names.contains(&name.as_str()) {
            continue;
        }
        let help = help.replace('\\', "\\\\").replace('\n', "\\n");
        // Writing to a `String` cannot fail.
        let _ = writeln!(page, "# HELP {name} {help}\n# TYPE {name} {kind}");
        let mut seen = BTreeSet::new();
        for sample in samples.iter().filter(|sample| seen.insert(&sample.labels)) {
            let _ = writeln!(page, "{name}{} {}", labels(sample, version), number(sample.value));
        }
    }
    page
}

fn tell_apart(samples: &mut [Sample]) {
    let distinct = BTreeSet::from_iter(samples.iter().map(|sample| &sample.labels)).len();
    let has_equal_series = distinct < samples.len();
    for sample in samples {
        if has_equal_series {
            sample.labels.push(("_objectname".to_owned(), sample.origin.clone()));
        }
        sample.labels.sort();
    }
}

fn labels(sample: &Sample, version: Version) -> String {
    let mut text = String::new();
    for (name, value) in &sample.labels {
        text.extend([name, "=\""]);
        escape(value, &mut text);
        text.push_str("\",");
    }
    if version == Version::One {
        text.pop();
    }
    if text.is_empty() { text } else { format!("{{{text}}}") }
}
