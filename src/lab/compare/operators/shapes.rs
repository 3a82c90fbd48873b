//! The parts of answers that do not vary: keys with types, and names of metrics with types and labels.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, ensure};
use serde_json::Value;

/// Java's page has samples of this family only after the first collection of garbage.
const AFTER_COLLECTION: &str = "jvm_memory_pool_allocated_bytes_total";

/// Adds the keys below `name` with the types of their values: `connections[].session_id: number`.
pub(super) fn json_shape(name: &str, value: &Value, lines: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Object(members) => {
            let members = members.iter().filter(|(key, _)| !key.starts_with(AFTER_COLLECTION));
            for (key, value) in members {
                // Sessions, times and paths vary, and system properties belong to the machine.
                let is_varying = name.contains("_to_")
                    || name.ends_with("per_namespace")
                    || name == "system_properties";
                let key = if is_varying { "*".to_owned() } else { metric_shape(key) };
                json_shape(&format!("{name}.{key}"), value, lines);
            }
            "object"
        }
        Value::Array(items) => {
            items.iter().for_each(|item| json_shape(&format!("{name}[]"), item, lines));
            "list"
        }
        Value::Number(number) if number.is_f64() => "double",
        Value::Number(_) => "number",
        // A quantile without a value.
        Value::String(text) if text == "NaN" => "double",
        Value::String(_) => "text",
        Value::Bool(_) => "boolean",
        Value::Null => "null",
    };
    lines.insert(format!("{name}: {kind}"));
}

/// The labels whose values are the same everywhere. They are shown as well.
const FIXED_LABELS: [&str; 3] = ["area", "quantile", "state"];

/// The name of a metric, with its labels: `ack_latency{key,quantile=0.5}`. Other text stays as it is.
fn metric_shape(text: &str) -> String {
    let parts = text.split_once('{').and_then(|(name, rest)| Some((name, rest.strip_suffix('}')?)));
    match parts {
        Some((name, labels)) => format!("{name}{{{}}}", label_shapes(labels)),
        None => text.to_owned(),
    }
}

/// The labels of a sample. Only some have values that are the same everywhere.
fn label_shapes(labels: &str) -> String {
    let labels = labels.split_terminator("\",").map(|label| {
        let (name, value) = label.split_once("=\"").unwrap_or((label, ""));
        let value = value.trim_end_matches('"');
        if FIXED_LABELS.contains(&name) { format!("{name}={value}") } else { name.to_owned() }
    });
    labels.collect::<Vec<_>>().join(" ")
}

/// The families of a page for Prometheus: name, type, the names of their samples with labels, and the
/// help, unless it only repeats the name.
///
/// Errors: the page breaks a rule of the format.
pub fn metrics_shape(page: &str) -> anyhow::Result<BTreeSet<String>> {
    let mut families: BTreeMap<&str, (&str, BTreeSet<String>, &str)> = BTreeMap::new();
    let mut current = "";
    for line in page.lines() {
        if let Some(rest) = line.strip_prefix("# HELP ") {
            let (name, help) = rest.split_once(' ').unwrap_or((rest, ""));
            let help = if help == name { "" } else { help };
            current = name;
            let is_new = families.insert(current, ("", BTreeSet::new(), help)).is_none();
            ensure!(is_new, "{current} comes twice");
            continue;
        }
        let (kind, samples, _) = families.get_mut(current).context("a sample before its family")?;
        if let Some(rest) = line.strip_prefix("# TYPE ") {
            *kind = rest.strip_prefix(current).context("a type of another family")?.trim_start();
            continue;
        }
        let (sample, value) = line.rsplit_once(' ').context("a line without a value")?;
        let is_number = value.contains('.') && value.parse::<f64>().is_ok();
        ensure!(matches!(value, "NaN" | "+Inf" | "-Inf") || is_number, "{line}");
        let (name, labels) = sample.split_once('{').unwrap_or((sample, "}"));
        let suffix = name.strip_prefix(current).context("a sample of another family")?;
        let labels = labels.strip_suffix('}').context("labels without an end")?;
        if current != AFTER_COLLECTION {
            samples.insert(format!("{suffix}{{{}}}", label_shapes(labels)));
        }
    }
    let lines = families.into_iter().map(|(name, (kind, samples, help))| {
        let samples: Vec<String> = samples.into_iter().collect();
        let samples = samples.join(" ");
        [name, kind, &samples, help]
            .into_iter()
            .filter(|part| !part.is_empty())
            .collect::<Vec<_>>()
            .join(" ")
    });
    Ok(lines.collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn keys_have_their_types_and_varying_ones_share_a_line() {
        let mut lines = BTreeSet::new();
        let value = json!({"a": [{"b": 1}, {"b": 1.5}], "x_to_y": {"1": ["p"], "2": []}, "c": null,
                   "m{pool=\"heap\",quantile=\"0.5\"}": "NaN"});
        json_shape("dump", &value, &mut lines);
        let expected = [
            "dump.a: list",
            "dump.a[].b: double",
            "dump.a[].b: number",
            "dump.a[]: object",
            "dump.c: null",
            "dump.m{pool quantile=0.5}: double",
            "dump.x_to_y.*: list",
            "dump.x_to_y.*[]: text",
            "dump.x_to_y: object",
            "dump: object",
        ];
        assert!(lines.iter().eq(expected.iter()), "{lines:?}");
    }

    #[test]
    fn families_have_types_and_labels() {
        let page = "# HELP a a\n# TYPE a summary\na{key=\"1\",quantile=\"0.5\",} NaN\n\
                    a_count{key=\"1\",} 2.0\na_count{key=\"2\",} 2.0\n\
                    # HELP b More.\n# TYPE b gauge\nb 1.0\n# HELP c c\n# TYPE c counter\n";
        let shape: Vec<String> = metrics_shape(page).unwrap().into_iter().collect();
        let expected =
            ["a summary _count{key} {key quantile=0.5}", "b gauge {} More.", "c counter"];
        assert_eq!(shape, expected);
        for wrong in
            ["a 1.0\n", "# HELP a a\nb 1.0\n", "# HELP a a\na x\n", "# HELP a a\n# HELP a a"]
        {
            assert!(metrics_shape(wrong).is_err(), "{wrong:?}");
        }
    }
}
