//! The command lines of the shell (`ZooKeeperMain.MyCommandOptions`): the options before a command, and
//! the tokens of a typed line.

/// The options before a command, and the command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct MyCommandOptions {
    /// `-server`
    pub server: String,
    /// `-timeout`, in milliseconds.
    pub timeout: String,
    /// `-r`
    pub read_only: bool,
    /// `-waitforconnection`
    pub wait_for_connection: bool,
    /// `-client-configuration`
    pub client_configuration: Option<String>,
    /// The command and its arguments. Empty: the user wants to type.
    pub command: Vec<String>,
    /// The option whose value is missing. Everything after it is ignored.
    pub without_value: Option<String>,
}

impl MyCommandOptions {
    /// Reads the arguments of the process. Unknown options are skipped, as in Java.
    pub(super) fn parse(args: &[String]) -> MyCommandOptions {
        let mut options = MyCommandOptions {
            server: "localhost:2181".to_owned(),
            timeout: "30000".to_owned(),
            read_only: false,
            wait_for_connection: false,
            client_configuration: None,
            command: Vec::new(),
            without_value: None,
        };
        let mut tokens = args.iter();
        while let Some(token) = tokens.next() {
            let is_value_wanted =
                matches!(token.as_str(), "-server" | "-timeout" | "-client-configuration");
            let value = if is_value_wanted { tokens.next() } else { None };
            match (token.as_str(), value) {
                ("-server", Some(value)) => options.server.clone_from(value),
                ("-timeout", Some(value)) => options.timeout.clone_from(value),
                ("-client-configuration", Some(value)) => {
                    options.client_configuration = Some(value.clone());
                }
                ("-r", _) => options.read_only = true,
                ("-waitforconnection", _) => options.wait_for_connection = true,
                (option, None) if is_value_wanted => {
                    options.without_value = Some(option.to_owned());
                    return options;
                }
                (option, _) if option.starts_with('-') => {}
                (command, _) => {
                    options.command =
                        std::iter::once(command.to_owned()).chain(tokens.cloned()).collect();
                    return options;
                }
            }
        }
        options
    }
}

/// The tokens of a typed line: matches of `\s*([^"']\S*|"[^"]*"|'[^']*')\s*`. So quotes count only
/// at the start of a token, there are no escapes, and a quote without its partner is dropped.
///
/// Difference: a line of blanks has no tokens. Java finds a token of one blank.
pub(super) fn tokenize(line: &str) -> Vec<String> {
    let is_blank = |c: char| matches!(c, ' ' | '\t' | '\n' | '\r' | '\x0b' | '\x0c');
    let mut tokens = Vec::new();
    let mut rest = line.trim_start_matches(is_blank);
    while let Some(first) = rest.chars().next() {
        let remainder = rest.split_at(first.len_utf8()).1;
        let (token, left) = if first == '"' || first == '\'' {
            match remainder.split_once(first) {
                Some(quoted) => quoted,
                None => {
                    rest = remainder.trim_start_matches(is_blank);
                    continue;
                }
            }
        } else {
            rest.split_at(rest.find(is_blank).unwrap_or(rest.len()))
        };
        tokens.push(token.to_owned());
        rest = left.trim_start_matches(is_blank);
    }
    tokens
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(line: &str, want: &[&str]) {
        assert_eq!(tokenize(line), want, "{line}");
    }

    #[test]
    fn quotes_hold_tokens_together_only_at_their_start() {
        check(" create  /a \"two words\" 'it\"s'\t", &["create", "/a", "two words", "it\"s"]);
        check("set /a \"x\"y z'z", &["set", "/a", "x", "y", "z'z"]);
        check("set /a \"open end", &["set", "/a", "open", "end"]);
        check("set /a \"\"", &["set", "/a", ""]);
        check("   ", &[]);
        check("a\\ b", &["a\\", "b"]);
    }

    #[test]
    fn options_end_with_the_first_other_token() {
        let parse = |line| MyCommandOptions::parse(&tokenize(line));
        let options = parse("-x -server a:1 -r ls -server b");
        assert_eq!((options.server.as_str(), options.read_only), ("a:1", true));
        assert_eq!(options.command, ["ls", "-server", "b"]);
        let options = parse("-timeout 5 -server");
        assert_eq!(options.without_value.as_deref(), Some("-server"));
        assert_eq!((options.timeout.as_str(), options.command.len()), ("5", 0));
    }
}
