//! The command lines of the shell (`ZooKeeperMain.MyCommandOptions`): the options before a command, and
//! the tokens of a typed line.

use super::report::Format;

/// For `--help`. The commands follow.
pub(super) const HELP: &str = "\
Usage: zabkeeper cli [OPTION]... [COMMAND [ARGUMENT]...]
       zkCli.sh [OPTION]... [COMMAND [ARGUMENT]...]

ZooKeeper's shell. Runs one command, or those on standard input, where blank lines and
lines that begin with # are skipped. Options take one dash or two.

  -server HOST:PORT[,...][/CHROOT]  the servers (localhost:2181)
  -timeout MS                       the timeout of the session (30000)
  -r                                accept a read-only server
  -waitforconnection                connect before the first command, or fail
  -client-configuration FILE        settings for TLS and SASL, as in CLIENT_JVMFLAGS
  -q, --quiet                       only data on standard output: `get` prints the exact
                                    bytes, `ls` one name on each line
  --json                            one line of JSON for each command and each watch event
  --stop-on-error                   end at the first command that fails
  --history FILE                    keep the lines typed at a terminal, except those with
                                    credentials, data or ACLs
  -h, --help                        print this

Examples:
  zabkeeper cli -server zk1:2181,zk2:2181
  zabkeeper cli create -p /app/db/config '{\"pool\": 8}'      # -p creates missing parents
  zabkeeper cli -q get /app/db/config | jq .pool
  zabkeeper cli --json ls /app | jq -r '.children[]'
  zabkeeper cli --stop-on-error < commands.txt
  CLIENT_JVMFLAGS='-Dzookeeper.client.secure=true -Dzookeeper.ssl.trustStore.location=ca.pem' \\
    zabkeeper cli -server zk1:2281 ls /

The exit code is that of the last command: 0 done, 1 failed, 127 no such command; 2 is for
wrong options. With --quiet, --json or --stop-on-error the mistakes that Java's shell only
mentions are failures too, such as \"Not connected\".

Commands (`exit` is `quit`):
";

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
    /// `--quiet`, `--json`
    pub format: Format,
    /// `--stop-on-error`
    pub stops_on_error: bool,
    /// `--history`
    pub history: Option<String>,
    /// `--help`
    pub wants_help: bool,
    /// The command and its arguments. Empty: the user wants to type.
    pub command: Vec<String>,
    /// About mistakes after which Java goes on.
    pub warnings: Vec<String>,
}

impl MyCommandOptions {
    /// Reads the arguments of the process. As in Java an unknown option is skipped,
    /// unless [`MyCommandOptions::is_strict`]. The error is a message.
    pub(super) fn parse(args: &[String]) -> Result<MyCommandOptions, String> {
        let mut options = MyCommandOptions {
            server: "localhost:2181".to_owned(),
            timeout: "30000".to_owned(),
            read_only: false,
            wait_for_connection: false,
            client_configuration: None,
            format: Format::Java,
            stops_on_error: false,
            history: None,
            wants_help: false,
            command: Vec::new(),
            warnings: Vec::new(),
        };
        let mut mistake = None;
        let mut tokens = args.iter().peekable();
        while let Some(token) = tokens.next_if(|token| token.starts_with('-')) {
            let (option, attached) = match token.split_once('=') {
                Some((option, value)) => (option, Some(value)),
                None => (token.as_str(), None),
            };
            let name = option.trim_start_matches('-');
            if matches!(name, "server" | "timeout" | "client-configuration" | "history") {
                match attached.or_else(|| tokens.next().map(String::as_str)) {
                    Some(value) => options.set(name, value.to_owned()),
                    None => {
                        options
                            .warnings
                            .push(format!("Error: no argument found for option {option}"));
                        mistake = Some(format!("{option} needs a value"));
                    }
                }
                continue;
            }
            match (name, attached) {
                ("r", None) => options.read_only = true,
                ("waitforconnection" | "wait-for-connection", None) => {
                    options.wait_for_connection = true
                }
                // JSON is quiet as well.
                ("q" | "quiet", None) if options.format == Format::Json => {}
                ("q" | "quiet", None) => options.format = Format::Quiet,
                ("json", None) => options.format = Format::Json,
                ("stop-on-error", None) => options.stops_on_error = true,
                ("h" | "help", None) => options.wants_help = true,
                ("", None) => {}
                // Without the value, which may be a password.
                (_, Some(_)) => {
                    options
                        .warnings
                        .push(format!("Warning: ignoring the unknown option {option}=…"));
                    mistake = Some(format!("Unknown option, or one that takes no value: {option}"));
                }
                _ => {
                    options.warnings.push(format!("Warning: ignoring the unknown option {option}"));
                    mistake = Some(format!("Unknown option: {option}"));
                }
            }
        }
        options.command = tokens.cloned().collect();
        match mistake {
            Some(mistake) if options.is_strict() => Err(mistake),
            _ => Ok(options),
        }
    }

    fn set(&mut self, name: &str, value: String) {
        match name {
            "server" => self.server = value,
            "timeout" => self.timeout = value,
            "history" => self.history = Some(value),
            _ => self.client_configuration = Some(value),
        }
    }

    /// Whether an option for scripts is given. No script for Java's shell has one, so every mistake
    /// can be a failure.
    pub(super) fn is_strict(&self) -> bool {
        self.stops_on_error || self.format != Format::Java
    }
}

/// Whether it separates tokens.
pub(super) fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\n' | '\r' | '\x0b' | '\x0c')
}

/// Whether the line is a comment. Java takes the `#` for a command.
pub(super) fn is_comment(line: &str) -> bool {
    line.trim_start_matches(is_blank).starts_with('#')
}

/// The tokens of a typed line: matches of `\s*([^"']\S*|"[^"]*"|'[^']*')\s*`. So quotes count only
/// at the start of a token, there are no escapes, and a quote without its partner is dropped.
///
/// Difference: a line of blanks has no tokens. Java finds a token of one blank.
pub(super) fn tokenize(line: &str) -> Vec<String> {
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
        let parse = |line| MyCommandOptions::parse(&tokenize(line)).unwrap();
        let options = parse("-x -server a:1 -r ls -server b");
        assert_eq!((options.server.as_str(), options.read_only), ("a:1", true));
        assert_eq!(options.command, ["ls", "-server", "b"]);
        let options = parse("-timeout 5 -server");
        assert_eq!(options.warnings, ["Error: no argument found for option -server"]);
        assert_eq!((options.timeout.as_str(), options.command.len()), ("5", 0));
    }
}
