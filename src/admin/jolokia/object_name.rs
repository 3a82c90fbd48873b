//! Names of beans, and patterns for them (`javax.management.ObjectName`).

use std::fmt;

/// `domain:key=value,key=value`. Values in quotes keep them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ObjectName {
    domain: String,
    /// Sorted by key.
    properties: Vec<(String, String)>,
    /// A pattern may accept further properties.
    accepts_more: bool,
}

impl ObjectName {
    /// The name of the bean at this place: `name0`, `name1`, …
    pub(super) fn at(domain: &str, place: &[String]) -> ObjectName {
        let names = place.iter().enumerate();
        let properties = names.map(|(depth, name)| (format!("name{depth}"), name.clone()));
        ObjectName {
            domain: domain.to_owned(),
            properties: properties.collect(),
            accepts_more: false,
        }
    }

    /// Parses a name or a pattern, in which `*` and `?` stand for any letters. `None` if it is neither.
    pub(crate) fn parse(text: &str) -> Option<ObjectName> {
        let (domain, list) = text.split_once(':')?;
        let (mut properties, mut accepts_more) = (Vec::new(), false);
        for property in split_properties(list) {
            if property == "*" {
                accepts_more = true;
                continue;
            }
            let (key, value) = property.split_once('=')?;
            if key.is_empty() || value.is_empty() {
                return None;
            }
            properties.push((key.to_owned(), value.to_owned()));
        }
        properties.sort();
        let is_valid = accepts_more || !properties.is_empty();
        is_valid.then(|| ObjectName { domain: domain.to_owned(), properties, accepts_more })
    }

    /// Whether it may stand for several names.
    pub(super) fn is_pattern(&self) -> bool {
        let has_wildcard = |text: &str| text.contains(['*', '?']);
        self.accepts_more
            || has_wildcard(&self.domain)
            || self.properties.iter().any(|(_, value)| has_wildcard(value))
    }

    /// Whether this name or pattern stands for `name`.
    pub(crate) fn matches(&self, name: &ObjectName) -> bool {
        let find = |key: &str| name.properties.iter().find(|(other, _)| other == key);
        let is_long_enough = match self.accepts_more {
            true => name.properties.len() >= self.properties.len(),
            false => name.properties.len() == self.properties.len(),
        };
        is_long_enough
            && fits(&self.domain, &name.domain)
            && self
                .properties
                .iter()
                .all(|(key, value)| find(key).is_some_and(|(_, other)| fits(value, other)))
    }

    pub(crate) fn domain(&self) -> &str {
        &self.domain
    }

    /// The keys and their values.
    pub(crate) fn pairs(&self) -> &[(String, String)] {
        &self.properties
    }

    /// The part after the domain.
    pub(super) fn properties(&self) -> String {
        let mut parts: Vec<String> =
            self.properties.iter().map(|(key, value)| format!("{key}={value}")).collect();
        if self.accepts_more {
            parts.push("*".to_owned());
        }
        parts.join(",")
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.domain, self.properties())
    }
}

/// Splits at the commas outside of quotes.
fn split_properties(list: &str) -> Vec<&str> {
    let (mut parts, mut start, mut is_quoted) = (Vec::new(), 0, false);
    for (at, c) in list.char_indices() {
        match c {
            '"' => is_quoted = !is_quoted,
            ',' if !is_quoted => {
                parts.push(&list[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    parts.push(&list[start..]);
    parts
}

/// Whether `text` fits `pattern`. Needs a time of the product of their lengths at most.
fn fits(pattern: &str, text: &str) -> bool {
    let (pattern, text): (Vec<char>, Vec<char>) =
        (pattern.chars().collect(), text.chars().collect());
    let (mut p, mut t) = (0, 0);
    // The position after the last star, and the letters that it stands for so far.
    let mut star: Option<(usize, usize)> = None;
    while let Some(letter) = text.get(t) {
        match pattern.get(p) {
            Some('*') => {
                p += 1;
                star = Some((p, t));
            }
            Some(expected) if *expected == '?' || expected == letter => {
                p += 1;
                t += 1;
            }
            _ => {
                let Some((after_star, taken)) = star else { return false };
                star = Some((after_star, taken + 1));
                (p, t) = (after_star, taken + 1);
            }
        }
    }
    pattern.iter().skip(p).all(|c| *c == '*')
}

#[cfg(test)]
mod tests {
    use super::*;

    const TREE: &str = "org.apache.ZooKeeperService:name0=Server_port1,name1=InMemoryDataTree";

    #[test]
    fn patterns_stand_for_names() {
        let name = ObjectName::parse(TREE).unwrap();
        assert_eq!(name.to_string(), TREE);
        for (pattern, expected) in [
            (TREE, true),
            ("org.apache.ZooKeeperService:name1=InMemoryDataTree,name0=Server_port1", true),
            ("org.apache.ZooKeeperService:name0=*,name1=InMemoryDataTree", true),
            ("*:*", true),
            ("org.apache.ZooKeeperService:name0=Server_port?,*", true),
            ("org.*:*,name1=In*Tr*e", true),
            ("org.apache.ZooKeeperService:name0=*", false),
            ("org.apache.ZooKeeperService:name0=*,name1=*,name2=*", false),
            ("org.apache.ZooKeeperService:name2=*,*", false),
            ("java.lang:*", false),
        ] {
            let pattern = ObjectName::parse(pattern).unwrap();
            assert_eq!(pattern.matches(&name), expected, "{pattern}");
            assert_eq!(pattern.is_pattern(), pattern != name, "{pattern}");
        }
    }

    #[test]
    fn wrong_names_are_none() {
        for text in ["", "a", "a:", "a:b", "a:b=", "a:=b", "a:b=c,"] {
            assert_eq!(ObjectName::parse(text), None, "{text}");
        }
        let quoted = "a:b=\"x,y:1=2\",c=d";
        assert_eq!(ObjectName::parse(quoted).unwrap().to_string(), quoted);
    }

    #[test]
    fn stars_take_as_many_letters_as_needed() {
        for (pattern, text, expected) in [
            ("*", "", true),
            ("", "", true),
            ("", "a", false),
            ("a*b*c", "aXbXbc", true),
            ("a*b", "abX", false),
            ("**a", "ba", true),
            ("?", "", false),
        ] {
            assert_eq!(fits(pattern, text), expected, "{pattern} {text}");
        }
        let (pattern, text) = ("a*".repeat(50), "a".repeat(5000));
        assert!(!fits(&format!("{pattern}b"), &text));
    }
}
