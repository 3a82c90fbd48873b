//! The target of a request: a path, normalised as Jetty does it, and the parameters.

use percent_encoding::percent_decode_str;

/// A path and its parameters, decoded.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Target {
    /// Begins with a slash.
    pub(super) path: String,
    /// The names and values, in their order.
    pub(super) parameters: Vec<(String, String)>,
}

impl Target {
    /// Parses `/path;parameter?name=value`, also after `http://host`. `None` if it is no path,
    /// leads out of the root, is ambiguous, or has a NUL or a wrong escape.
    pub(super) fn parse(target: &str) -> Option<Target> {
        let target = match target.split_once("://") {
            Some((scheme, rest)) if scheme.bytes().all(|byte| byte.is_ascii_alphabetic()) => {
                rest.find('/').map_or("/", |at| rest.split_at(at).1)
            }
            _ => target,
        };
        let target = target.split('#').next().unwrap_or_default();
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        if !path.starts_with('/') {
            return None;
        }
        Some(Target { path: normalize(path)?, parameters: parameters(query) })
    }
}

/// Cuts `;x=y` off each name, decodes the path, and only then resolves `.` and `..`, because these may
/// be encoded. Empty names stay.
fn normalize(path: &str) -> Option<String> {
    let mut encoded = String::with_capacity(path.len());
    for part in path.split('/').skip(1) {
        let (name, parameter) = part.split_once(';').map_or((part, None), |(a, b)| (a, Some(b)));
        // Programs differ in whether this is a name.
        if parameter.is_some() && matches!(name, "." | "..") {
            return None;
        }
        encoded.push('/');
        encoded.push_str(name);
    }
    let has_wrong_escape = encoded
        .split('%')
        .skip(1)
        .any(|tail| tail.bytes().take(2).filter(u8::is_ascii_hexdigit).count() < 2);
    let path = decode(&encoded);
    if has_wrong_escape || path.contains('\0') {
        return None;
    }
    let mut names: Vec<&str> = Vec::new();
    let mut parts = path.split('/').skip(1).peekable();
    while let Some(part) = parts.next() {
        match part {
            ".." => {
                names.pop()?;
            }
            "." => {}
            name => {
                names.push(name);
                continue;
            }
        }
        // A folder at the end keeps its slash.
        if parts.peek().is_none() {
            names.push("");
        }
    }
    Some(format!("/{}", names.join("/")))
}

fn parameters(query: &str) -> Vec<(String, String)> {
    let query = query.replace('+', " ");
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    pairs
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")))
        .map(|(name, value)| (decode(name), decode(value)))
        .collect()
}

/// Wrong escapes stay as they are. Bytes that are no UTF-8 count as Latin-1.
fn decode(text: &str) -> String {
    text_of(percent_decode_str(text).collect())
}

/// Bytes as UTF-8, or else as Latin-1.
pub(super) fn text_of(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes)
        .unwrap_or_else(|error| error.as_bytes().iter().map(|byte| char::from(*byte)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(target: &str) -> Option<String> {
        Target::parse(target).map(|target| target.path)
    }

    #[test]
    fn paths_are_normalized_before_anyone_compares_them() {
        for (target, expected) in [
            ("/commands/ruok", "/commands/ruok"),
            ("/x/../commands/%72uok;a=b?c#d", "/commands/ruok"),
            ("/commands;x/./ruok", "/commands/ruok"),
            ("/commands/x/..", "/commands/"),
            ("http://host:1/commands", "/commands"),
            ("http://host", "/"),
            ("//ruok", "//ruok"),
            ("/%c3%a4%E4", "/Ã¤ä"),
            ("/%c3%a4", "/ä"),
            ("/x%2f..%2fcommands/ruok", "/commands/ruok"),
            ("/a+b", "/a+b"),
        ] {
            assert_eq!(path(target).as_deref(), Some(expected), "{target}");
        }
    }

    #[test]
    fn wrong_paths_are_refused() {
        for target in [
            "*",
            "",
            "commands",
            "/..",
            "/a/../..",
            "/a/%2e%2e/%2e%2e/b",
            "/%00",
            "/%zz",
            "/%4",
            "/a/..;/b",
        ] {
            assert_eq!(path(target), None, "{target}");
        }
    }

    #[test]
    fn parameters_are_decoded_in_their_order() {
        let target = Target::parse("/?a=b+c&&a=%26&d&e=f=g").unwrap();
        let expected = [("a", "b c"), ("a", "&"), ("d", ""), ("e", "f=g")];
        let expected = expected.map(|(name, value)| (name.to_owned(), value.to_owned()));
        assert_eq!(target.parameters, expected);
    }
}
