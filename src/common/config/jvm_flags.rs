//! The system properties that a JVM would get from the environment, in Java's order of precedence.
//! A later place wins:
//!
//! 1. `JAVA_TOOL_OPTIONS`
//! 2. `JDK_JAVA_OPTIONS`
//! 3. the variables that Java's script puts on the command line, such as `JVMFLAGS`
//! 4. our own command line
//! 5. `_JAVA_OPTIONS`
//!
//! `@file` in 2 and 3, and `-XX:VMOptionsFile=file` in all variables, stand for the flags in the file.

use std::path::Path;

use super::error::ConfigError;
use super::flag_syntax::{split_argument_file, split_jvm_variable, split_script_variable};
use super::guards::is_guarded;
use super::system_properties::SystemProperties;
use crate::common::text_file;

/// The variables of `zkServer.sh`.
pub const SERVER_VARIABLES: &[&str] = &["SERVER_JVMFLAGS", "JVMFLAGS"];
/// The variables of `zkCli.sh`.
pub const CLIENT_VARIABLES: &[&str] = &["CLIENT_JVMFLAGS", "JVMFLAGS"];
/// The variables of the scripts for offline tools.
pub const TOOL_VARIABLES: &[&str] = &["JVMFLAGS"];

/// The flags of all places.
#[derive(Debug, Default)]
pub struct JvmFlags {
    /// The properties that count.
    pub system: SystemProperties,
    /// The properties by the names of their places. A later place wins.
    pub places: Vec<(String, SystemProperties)>,
    /// The other words: flags that only a JVM understands. They may hold passwords.
    pub ignored: Vec<String>,
    /// What is probably not meant as it counts.
    pub warnings: Vec<String>,
}

impl JvmFlags {
    /// Reads the environment, with these variables of a script. `own` are the properties of the
    /// command line. Errors: a JVM would not start, because of an open quote or a missing file.
    pub fn read(variables: &[&str], own: SystemProperties) -> Result<JvmFlags, ConfigError> {
        let value =
            |name| std::env::var_os(name).unwrap_or_default().to_string_lossy().into_owned();
        let quoted = |name| split_quoted(name, &value(name));
        let mut flags = JvmFlags::default();
        flags.add_for_jvm("JAVA_TOOL_OPTIONS", quoted("JAVA_TOOL_OPTIONS")?)?;
        flags.add_for_launcher("JDK_JAVA_OPTIONS", quoted("JDK_JAVA_OPTIONS")?)?;
        for name in variables.iter().copied() {
            flags.add_for_launcher(name, split_script_variable(&value(name)))?;
        }
        flags.add_place("command line", own);
        flags.add_for_jvm("_JAVA_OPTIONS", quoted("_JAVA_OPTIONS")?)?;
        Ok(flags)
    }

    /// Words that the launcher sees first. It expands `@file`, but not within such a file.
    fn add_for_launcher(&mut self, place: &str, words: Vec<String>) -> Result<(), ConfigError> {
        let mut before = Vec::new();
        for word in words {
            let Some(path) = word.strip_prefix('@').filter(|path| !path.starts_with('@')) else {
                before.push(word);
                continue;
            };
            self.add_for_jvm(place, std::mem::take(&mut before))?;
            let file = split_argument_file(&read_file(place, path)?);
            let place = format!("{place} @{path}");
            for name in file.dropped.iter().filter_map(|word| property_name(word)) {
                let text = format!(
                    "{place}: -D{name} runs into a #, so Java drops it with the comment. Put a \
                     blank before the #, or the value in quotes"
                );
                if is_guarded(name) {
                    return Err(ConfigError::config(text));
                }
                self.warnings.push(text);
            }
            self.add_for_jvm(&place, file.words)?;
        }
        self.add_for_jvm(place, before)
    }

    fn add_for_jvm(&mut self, place: &str, words: Vec<String>) -> Result<(), ConfigError> {
        let mut before = Vec::new();
        for word in words {
            let Some(path) = word.strip_prefix("-XX:VMOptionsFile=") else {
                before.push(word);
                continue;
            };
            self.add_words(place, std::mem::take(&mut before));
            let text = read_file(place, path)?;
            let place = format!("{place} {word}");
            self.add_words(&place, split_quoted(&place, &text)?);
        }
        self.add_words(place, before);
        Ok(())
    }

    fn add_words(&mut self, place: &str, words: Vec<String>) {
        for (word, next) in words.iter().zip(words.iter().skip(1)) {
            if let Some(name) = property_name(word).filter(|_| !next.starts_with('-')) {
                self.warnings.push(format!(
                    "{place}: the word after -D{name} is no flag, and is ignored. A value with a \
                     blank needs quotes"
                ));
            }
        }
        let mut properties = SystemProperties::default();
        self.ignored.extend(properties.take_flags(words));
        self.add_place(place, properties);
    }

    fn add_place(&mut self, place: &str, properties: SystemProperties) {
        for (name, value) in properties.iter() {
            self.system.set(name, value);
        }
        if properties.iter().next().is_some() {
            self.places.push((place.to_owned(), properties));
        }
    }
}

fn property_name(word: &str) -> Option<&str> {
    word.strip_prefix("-D")?.split('=').next()
}

fn split_quoted(place: &str, text: &str) -> Result<Vec<String>, ConfigError> {
    split_jvm_variable(text).ok_or_else(|| {
        ConfigError::unexpected(format!(
            "Unmatched quote in {place}. Put a value with ' between \", and one with \" between '"
        ))
    })
}

fn read_file(place: &str, path: &str) -> Result<String, ConfigError> {
    let refuse = |why: String| ConfigError::unexpected(format!("{place}: {path}: {why}"));
    let bytes = text_file::read_bytes(Path::new(path), text_file::BYTES_MAX);
    let bytes = bytes.map_err(|error| refuse(error.cause.to_string()))?;
    text_file::decode_lenient(&bytes).map_err(|error| refuse(error.to_string()))
}
