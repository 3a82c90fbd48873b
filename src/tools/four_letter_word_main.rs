//! `org.apache.zookeeper.client.FourLetterWordMain`: sends a four letter word to a server and
//! prints the answer.
//!
//! For TLS the `-D` settings `zookeeper.ssl.*` in `CLIENT_JVMFLAGS` name the files, as for Java's
//! scripts. Differences: without a trust store Java trusts the CAs that come with it. Java ends with
//! 0 after its usage, and if the server does not carry out the word. It takes host and port only apart.

use std::time::Duration;

use super::ToolError;
use super::java_flags::{NO_FILE, client_properties, install_network};
use super::output::Output;
use crate::client::{Endpoint, Security, four_letter_word};
use crate::common::config::TlsSettings;
use crate::common::net::host_and_port::client_address;
use crate::common::net::net_utils::HostPort;
use crate::common::os::exit_code::ExitCode;
use crate::common::text::java_number;

pub(super) const HELP: &str = "\
Usage: zabkeeper four-letter-word HOST[:PORT] WORD [true]
       zabkeeper four-letter-word HOST PORT WORD [true]

Sends a four letter word (srvr, ruok, mntr, conf, ...) to a server and prints the answer.
The port is 2181 if none is given. With `true` it uses TLS, with the settings
zookeeper.ssl.* in CLIENT_JVMFLAGS.

Example:
  zabkeeper four-letter-word localhost:2181 srvr

Exit codes: 0 answered; 1 no connection, no answer, the word is not in the server's
4lw.commands.whitelist, or the server is not serving requests; 2 wrong usage.
";

/// Java's, for mistakes.
const USAGE: &str = "Usage: FourLetterWordMain <host> <port> <cmd> <secure(optional)>";
/// The timeout of the connection, and of each part of the answer.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The variables of Java's `zkServer.sh status`. The last one wins.
const STATUS_FLAGS: [&str; 3] = ["CLIENT_JVMFLAGS", "SERVER_JVMFLAGS", "JVMFLAGS"];

/// Runs the tool.
pub(super) fn run(args: &[String], out: &mut Output) -> Result<ExitCode, ToolError> {
    let (HostPort { host, port }, word, secure) = read_args(args, out)?;
    let is_secure = secure.is_some_and(|secure| java_number::parse_boolean(secure));
    if let Some(secure) = secure.filter(|text| !is_secure && !text.eq_ignore_ascii_case("false")) {
        out.complain(&format!("Warning: `{secure}` counts as false; TLS needs `true`"));
    }
    let at_host =
        |error: &dyn std::fmt::Display| ToolError::unexpected(format!("{host}:{port}: {error}"));
    install_network(&STATUS_FLAGS);
    let mut server = Endpoint::resolve(&host, port).map_err(|error| at_host(&error))?;
    if is_secure {
        let settings = TlsSettings::of_client(&client_properties(&STATUS_FLAGS, NO_FILE)?);
        let mut settings = settings.map_err(ToolError::unexpected)?;
        // Compat: by default this client does not check the server's host name.
        settings.hostname_verification &= !settings.fips_mode;
        server = server.with(&Security::tls(&settings).map_err(ToolError::unexpected)?);
    }
    let answer = four_letter_word(server, word, TIMEOUT).map_err(|error| at_host(&error))?;
    // Java reads the answer line by line, and prints a newline more.
    for line in answer.lines() {
        out.println(format_args!("{line}"));
    }
    out.println(format_args!(""));
    match refusal(&answer) {
        Some(why) => Err(at_host(&why)),
        None => Ok(ExitCode::ExecutionFinished),
    }
}

/// The server, the word, and the argument for TLS.
fn read_args<'a>(
    args: &'a [String],
    out: &mut Output,
) -> Result<(HostPort, &'a String, Option<&'a String>), ToolError> {
    let is_boolean =
        |text: &str| ["true", "false"].iter().any(|one| text.eq_ignore_ascii_case(one));
    let is_word = |text: &str| java_number::parse_int(text).is_none();
    let wrong = |why: &str| ToolError::new(ExitCode::InvalidInvocation, why);
    match args {
        [server, word] | [server, word, _]
            if is_word(word) && args.get(2).is_none_or(|secure| is_boolean(secure)) =>
        {
            let address =
                client_address(server).map_err(|why| wrong(&format!("{server}: {why}")))?;
            Ok((address, word, args.get(2)))
        }
        [host, port, word] | [host, port, word, _] => {
            let port = java_number::parse_int(port).and_then(|port| u16::try_from(port).ok());
            let port =
                port.ok_or_else(|| ToolError::unexpected("The port is not a number up to 65535"))?;
            Ok((HostPort::new(host, port), word, args.get(3)))
        }
        _ => {
            out.println(format_args!("{USAGE}"));
            Err(wrong("Name a server and a word: zabkeeper four-letter-word localhost:2181 srvr"))
        }
    }
}

/// Why the server has not carried out the word, if its answer says so.
fn refusal(answer: &str) -> Option<&'static str> {
    match answer.lines().next() {
        None => Some("no answer: the server does not know the word, or the port expects TLS"),
        Some("This ZooKeeper instance is not currently serving requests") => {
            Some("the server is starting or stopping, or has no quorum")
        }
        Some(line) if line.ends_with("is not executed because it is not in the whitelist.") => {
            Some("the word is not in the server's 4lw.commands.whitelist")
        }
        _ => None,
    }
}
