//! The messages that the condition `sent` means.
//!
//! A field or a value that no message can have is refused, because `expect no sent` would always hold.

use anyhow::{Context, Result, bail, ensure};

use crate::proto::{Code, OpCode};
use crate::trace::{self, Message};

/// Their values are long texts, or only the lengths of private bytes.
const UNCHECKED: [&str; 11] = [
    "address",
    "authinfo",
    "config",
    "data",
    "digest",
    "extension",
    "members",
    "record",
    "sessions",
    "signature",
    "undecoded",
];

/// A type of message, with some of its fields.
#[derive(Debug, Clone)]
pub(super) struct Pattern {
    kind: &'static str,
    /// Each value as a trace shows it.
    fields: Vec<(String, String)>,
}

impl Pattern {
    /// `servers` are the ids that the story has had so far.
    pub(super) fn parse(kind: &str, words: &[&str], servers: &[u16]) -> Result<Pattern> {
        let kind = one_of("message", kind, trace::kinds().collect())?;
        let known = [vec!["from", "to"], trace::fields_of(kind)].concat();
        let mut fields = Vec::<(String, String)>::new();
        for word in words {
            let parts = word.split_once('=');
            let (name, text) =
                parts.with_context(|| format!("expected FIELD=VALUE, not {word:?}"))?;
            let name = name.to_ascii_lowercase();
            ensure!(
                known.contains(&name.as_str()),
                "{kind} has no field {name:?}, but {}",
                known.join(", ")
            );
            let value = value(&name, text, servers).with_context(|| (*word).to_owned())?;
            let contradicts = |(other, its): &(String, String)| match [&**other, &*name] {
                ["from", "to"] | ["to", "from"] => *its == value,
                _ => *other == name && *its != value && name != "path",
            };
            ensure!(!fields.iter().any(contradicts), "{word} contradicts an earlier field");
            fields.push((name, value));
        }
        Ok(Pattern { kind, fields })
    }

    /// A field whose value could be wrong without anybody noticing.
    pub(super) fn unchecked_field(&self) -> Option<&str> {
        self.fields.iter().map(|field| field.0.as_str()).find(|name| UNCHECKED.contains(name))
    }

    pub(super) fn matches(&self, message: &Message) -> bool {
        let has = |(name, wanted): &(String, String)| match name.as_str() {
            "from" => message.from.to_string() == *wanted,
            "to" => message.to.to_string() == *wanted,
            _ => message.content.get(name).map(ToString::to_string).is_some_and(|value| {
                // A multi has several paths.
                value == *wanted || (name == "path" && value.split(',').any(|it| it == wanted))
            }),
        };
        message.content.kind == self.kind && self.fields.iter().all(has)
    }
}

/// The names of all error codes, and `OK`.
pub(super) fn code_names() -> Vec<&'static str> {
    (-200..=0).rev().filter_map(Code::from_i32).map(Code::name).collect()
}

fn value(name: &str, text: &str, servers: &[u16]) -> Result<String> {
    Ok(match name {
        "from" | "to" => {
            let id = text.parse().ok().filter(|id| servers.contains(id));
            id.with_context(|| format!("expected one of the numbers {servers:?}"))?.to_string()
        }
        "op" => {
            let names = (-20..200).filter_map(OpCode::from_i32).map(OpCode::name);
            one_of("operation", text, names.collect())?.into()
        }
        "error" => one_of("error", text, code_names())?.into(),
        "state" => one_of("state", text, trace::STATES.into())?.into(),
        "path" if !text.starts_with('/') => bail!("a path begins with /"),
        "zxid" | "txn_zxid" | "config_version" | "session" if !text.starts_with('-') => {
            let lower = text.to_ascii_lowercase();
            let number = lower.strip_prefix("0x").and_then(|it| u64::from_str_radix(it, 16).ok());
            format!("{:#x}", number.context("expected a number such as 0x100000002")?)
        }
        _ if name == "path" || UNCHECKED.contains(&name) => text.into(),
        _ => text.parse::<i64>().ok().context("expected a decimal number")?.to_string(),
    })
}

/// Letter case does not count.
fn one_of(what: &str, word: &str, known: Vec<&'static str>) -> Result<&'static str> {
    let found = known.iter().copied().find(|it| it.eq_ignore_ascii_case(word));
    found.with_context(|| format!("there is no {what} {word:?}, but {}", known.join(", ")))
}
