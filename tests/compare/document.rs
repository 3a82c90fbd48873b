//! Keeps the tables of docs/reference/differences.md equal to those of the code.
//! `ZABKEEPER_BLESS=1` writes it.

use std::fmt::Write;
use std::path::Path;

use zabkeeper::compare::protocol::deliberate::RULES;
use zabkeeper::compare::verdict::deliberate::TABLE;

/// The document with `table` after the mark of this name, up to the next heading.
fn with_table(text: &str, name: &str, table: &str) -> String {
    let mark = format!("<!-- {name}: written by tests/compare with ZABKEEPER_BLESS=1. -->\n");
    let (head, rest) = text.split_once(&mark).unwrap_or_else(|| panic!("no mark {name}"));
    let tail = rest.find("\n## ").map_or("", |at| &rest[at..]);
    format!("{head}{mark}\n{table}{tail}")
}

fn deliberate() -> String {
    let mut table = String::from("| difference | what and why |\n| --- | --- |\n");
    for one in TABLE {
        writeln!(table, "| `{}` | {} |", one.id, one.reason).unwrap();
    }
    table
}

fn rules() -> String {
    let mut table =
        String::from("| Difference | What and why | With `failover=java` |\n| --- | --- | --- |\n");
    for rule in RULES {
        let state = if rule.is_of_quick_failover { "off" } else { "on" };
        writeln!(table, "| `{}` | {} | {state} |", rule.id, rule.reason).unwrap();
    }
    table
}

fn check(document: &str, name: &str, table: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs").join(document);
    let text = std::fs::read_to_string(&path).unwrap();
    let expected = with_table(&text, name, table);
    if std::env::var_os("ZABKEEPER_BLESS").is_some() {
        std::fs::write(&path, &expected).unwrap();
    } else {
        assert!(text == expected, "run: ZABKEEPER_BLESS=1 cargo test --test compare document");
    }
}

#[test]
fn the_tables_of_the_documents_are_those_of_the_code() {
    check("reference/differences.md", "DELIBERATE", &deliberate());
    check("reference/differences.md", "RULES", &rules());
}
