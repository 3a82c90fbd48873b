//! Converts a report to JSON and back. The names are those of the structures' fields. Missing
//! fields read as empty, so that files of older and newer versions can be shown.

use serde::Deserialize;
use serde_json::{Value, json};

use super::Report;

/// The version of the layout, for other readers.
const VERSION: u64 = 1;

impl Report {
    /// The whole report, with its totals.
    pub fn to_json(&self) -> Value {
        let mut report = json!(self);
        if let Some(fields) = report.as_object_mut() {
            fields.insert("version".into(), VERSION.into());
            fields.insert("operations".into(), self.operations().into());
            fields.insert("unexplained".into(), self.unexplained().into());
            fields.insert("failed".into(), self.failed().into());
            fields.insert("on_purpose".into(), self.on_purpose().into());
            fields.insert("equal".into(), self.is_equal().into());
        }
        report
    }

    /// Reads the output of [`Report::to_json`]. The error describes the problem.
    pub fn from_json(value: &Value) -> Result<Report, String> {
        if value.get("rows").is_none() {
            return Err("there are no \"rows\": this is not a report of zabkeeper compare".into());
        }
        Report::deserialize(value).map_err(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::super::Row;
    use super::super::tests::sample;
    use super::*;

    #[test]
    fn a_report_comes_back_as_it_was() {
        let value = sample().to_json();
        assert_eq!(Report::from_json(&value), Ok(sample()));
        let text = serde_json::to_string_pretty(&value).unwrap();
        assert_eq!(Report::from_json(&serde_json::from_str(&text).unwrap()), Ok(sample()));
        assert_eq!(value["unexplained"], 1);
        assert_eq!(value["equal"], false);
    }

    #[test]
    fn missing_and_foreign_fields_do_not_hinder() {
        let value = json!({"rows": [{"name": "x", "new": 1}], "more": 1});
        let report = Report::from_json(&value).unwrap();
        assert_eq!(report.rows, [Row { name: "x".into(), ..Row::default() }]);
    }

    #[test]
    fn other_json_is_told() {
        assert!(Report::from_json(&json!([])).is_err());
        assert!(Report::from_json(&json!({"medians": []})).is_err());
        assert!(Report::from_json(&json!({"rows": [{"operations": "many"}]})).is_err());
    }
}
