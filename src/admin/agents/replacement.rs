//! Replacements of `java.util.regex`, for the crate `regex`. Pure.

use regex::{Captures, Regex};

/// A text with references to groups: `$1`, `${name}` (`Matcher.appendReplacement`).
pub(super) struct Replacement(Vec<Part>);

enum Part {
    Letter(char),
    Group(usize),
}

impl Replacement {
    /// Errors: it refers to a group that `pattern` lacks.
    pub(super) fn parse(text: &str, pattern: &Regex) -> Result<Replacement, String> {
        let (mut parts, mut chars) = (Vec::new(), text.chars());
        while let Some(letter) = chars.next() {
            match letter {
                '\\' => parts.extend(chars.next().map(Part::Letter)),
                '$' => {
                    let (group, rest) = split_group(chars.as_str(), pattern)
                        .ok_or_else(|| format!("`{text}` names a group that the pattern lacks"))?;
                    parts.push(Part::Group(group));
                    chars = rest.chars();
                }
                _ => parts.push(Part::Letter(letter)),
            }
        }
        Ok(Replacement(parts))
    }

    pub(super) fn expand(&self, groups: &Captures<'_>) -> String {
        let mut text = String::new();
        for part in &self.0 {
            match part {
                Part::Letter(letter) => text.push(*letter),
                Part::Group(group) => text.extend(groups.get(*group).map(|found| found.as_str())),
            }
        }
        text
    }
}

/// The group that the text after a `$` names, and the rest. A second digit counts only if there is
/// such a group.
fn split_group<'a>(text: &'a str, pattern: &Regex) -> Option<(usize, &'a str)> {
    if let Some(named) = text.strip_prefix('{') {
        let (name, rest) = named.split_once('}')?;
        return Some((pattern.capture_names().position(|one| one == Some(name))?, rest));
    }
    [2, 1].into_iter().find_map(|digits| {
        let (number, rest) = text.split_at_checked(digits)?;
        Some((number.parse().ok().filter(|group| *group < pattern.captures_len())?, rest))
    })
}
