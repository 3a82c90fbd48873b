//! Completes the token before the cursor: a path if it begins with a slash, else a command
//! (`JLineZNodeCompleter`). Java does not quote.
//!
//! Quotes count only at the start of a token and there are no escapes, so a path is quoted whole.

use super::command_line::is_blank;
use super::commands;
use super::subtree::sorted;

const QUOTES: [char; 2] = ['"', '\''];

/// A way to complete a token.
#[derive(Debug)]
pub(super) struct Candidate {
    /// For the list of choices.
    pub name: String,
    /// The whole token.
    pub token: String,
}

/// The start of the last token of `before`, and what may replace it. `list` returns the children of
/// a node.
pub(super) fn candidates(
    before: &str,
    list: impl Fn(&str) -> Vec<String>,
) -> (usize, Vec<Candidate>) {
    let (start, typed_quote, typed) = last_token(before);
    let typed = typed.replace("\\!", "!");
    let Some((above, prefix)) = typed.rsplit_once('/').filter(|_| typed.starts_with('/')) else {
        let names = commands::all().into_iter().map(|(name, _)| name).chain(["exit"]);
        let names = names.filter(|name| name.starts_with(&typed));
        return (
            start,
            names.map(|name| Candidate { name: name.into(), token: name.into() }).collect(),
        );
    };
    let mut names = sorted(list(if above.is_empty() { "/" } else { above }));
    names.retain(|name| name.starts_with(prefix));
    // All get the same quote if they can, so that the editor finds their common prefix.
    let is_special = |c: char| is_blank(c) || QUOTES.contains(&c);
    let has_special =
        above.contains(is_special) || names.iter().any(|name| name.contains(is_special));
    let is_quoted = typed_quote.is_some() || has_special;
    let mut quotes: Vec<char> = typed_quote.into_iter().chain(QUOTES).collect();
    quotes.sort_by_key(|quote| names.iter().any(|name| name.contains(*quote)));
    let candidate = |name: &String| {
        // The shell reads `\!` as `!`.
        let path = format!("{above}/{name}").replace("\\!", "\\\\!");
        let token = match quotes.iter().find(|quote| is_quoted && !path.contains(**quote)) {
            Some(quote) => format!("{quote}{path}{quote}"),
            // With blanks and both quotes it cannot be typed.
            None if path.contains(is_blank) => return None,
            None => path,
        };
        Some(Candidate { name: name.clone(), token })
    };
    (start, names.iter().filter_map(candidate).collect())
}

/// The quote that `token` begins with and does not close.
pub(super) fn open_quote(token: &str) -> Option<char> {
    QUOTES
        .into_iter()
        .find(|quote| token.strip_prefix(*quote).is_some_and(|rest| !rest.contains(*quote)))
}

/// The start, the quote and the text of the last token. What follows a closing quote at once
/// continues the token, as in `"/my app"/co`.
fn last_token(before: &str) -> (usize, Option<char>, String) {
    let mut rest = before;
    loop {
        rest = rest.trim_start_matches(is_blank);
        let start = before.len() - rest.len();
        let quote = rest.chars().next().filter(|first| QUOTES.contains(first));
        let (quoted, after) = match quote {
            Some(quote) => {
                let inner = rest.split_at(1).1;
                inner.split_once(quote).unwrap_or((inner, ""))
            }
            None => ("", rest),
        };
        if !after.contains(is_blank) {
            return (start, quote, format!("{quoted}{after}"));
        }
        rest = after.trim_start_matches(|c| !is_blank(c));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(before: &str, want: (usize, &[&str])) {
        let list = |path: &str| {
            let names: &[&str] = match path {
                "/" => &["zookeeper", "app"],
                "/app" => &["b", "a"],
                "/s" => &["my config", "mine", "it's", "say \"hi\"", "both '\"", "x'\"", "y\\!"],
                "/s/my config" => &["child"],
                _ => &[],
            };
            names.iter().map(|name| (*name).to_owned()).collect()
        };
        let (start, found) = candidates(before, list);
        let tokens: Vec<&str> = found.iter().map(|one| one.token.as_str()).collect();
        assert_eq!((start, tokens.as_slice()), want, "{before}");
    }

    #[test]
    fn paths_and_commands_are_completed() {
        check("del", (0, &["delete", "deleteall", "delquota"]));
        check("ex", (0, &["exit"]));
        check("ls /", (3, &["/app", "/zookeeper"]));
        check("ls /z", (3, &["/zookeeper"]));
        check("ls /app/", (3, &["/app/a", "/app/b"]));
        check("get -s /none/x", (7, &[]));
        check("ls ver", (3, &["version"]));
    }

    #[test]
    fn names_with_blanks_or_quotes_are_quoted() {
        check("get /s/my", (4, &["\"/s/my config\""]));
        check("get /s/m", (4, &["\"/s/mine\"", "\"/s/my config\""]));
        check("get '/s/my c", (4, &["'/s/my config'"]));
        check("get \"/s/my config\"/c", (4, &["\"/s/my config/child\""]));
        check("x 'a b' /s/i", (8, &["\"/s/it's\""]));
        check("get \"/s/s", (4, &["'/s/say \"hi\"'"]));
        check("get /s/x", (4, &["/s/x'\""]));
        check("get /s/y", (4, &["/s/y\\\\!"]));
        check("get /s/b", (4, &[]));
    }
}
