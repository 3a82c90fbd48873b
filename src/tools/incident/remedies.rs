//! `zabkeeper close-session` and `reload`, which change running members.

use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};

use super::table::{complain, plain, plain_json, rows};
use crate::ToolError;
use crate::admin_client::{Answer, Method, with_query};
use crate::members::{AdminOptions, HOSTS_HELP, Hosts};
use crate::output::Output;

const CLOSE_HELP: &str = "\
Example:
  zabkeeper close-session --servers zk1 0x100003d7a2b0001

Its ephemeral nodes are deleted. Most clients open a new session at once: see `zabkeeper limit`.
The client's server or the leader must run zabkeeper; for a local session, the client's server must.

Exit codes: 0 closed; 1 no member could close it; 2 wrong arguments.";

const RELOAD_HELP: &str = "\
Example:
  zabkeeper reload --servers zk1

It applies log.level, log.level.*, log.slowRequestMs, treeMaxBytes, maxClientCnxns,
admin.page.enabled, admin.jolokia.enabled and the super user's digest. A file with a mistake changes
nothing. SIGHUP does the same on zabkeeper, and also applies admin.enableServer. Never send SIGHUP to
Java's ZooKeeper: it ends the process.

The log levels undo the admin command log_level, and have no effect if RUST_LOG or ZK_LOG_LEVEL is
set. maxClientCnxns applies to new connections, and open ones keep the rights of an old digest.
Only `zabkeeper reconfig` changes the members.

Exit codes: 0 all changes are applied; 1 a file is wrong, a change needs a restart, or a member does
not answer; 2 wrong arguments.";

/// Longer than the server waits for its reload.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(70);

/// Ends a session, as if it had expired.
#[derive(Debug, Args)]
#[command(after_help = CLOSE_HELP, allow_missing_positional = true)]
pub(super) struct CloseSession {
    #[arg(value_name = "HOST[:PORT]", help = HOSTS_HELP)]
    hosts: Option<Hosts>,
    /// Its id, as top and sessions show it
    #[arg(value_parser = session)]
    session: String,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    options: AdminOptions,
}

/// Makes running members apply the changes of their zoo.cfg.
#[derive(Debug, Args)]
#[command(after_help = RELOAD_HELP)]
pub(super) struct Reload {
    #[arg(value_name = "HOST[:PORT]", help = HOSTS_HELP)]
    hosts: Option<Hosts>,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    options: AdminOptions,
}

impl CloseSession {
    pub(super) fn run(self, out: &mut Output) -> Result<bool, ToolError> {
        let members = self.options.members(self.hosts.as_ref())?;
        let command = with_query("close_session", &[("session", Some(self.session.clone()))]);
        let mut refusals = Vec::new();
        let closer = members.all.iter().find(|member| {
            let answer = member.run(Method::Post, &command, member.timeout);
            answer.and_then(Answer::content).map_err(|why| refusals.push((*member, why))).is_ok()
        });
        if self.json {
            let report = json!({"session": self.session, "closed_by": closer.map(|it| &it.name)});
            out.println(format_args!("{}", plain_json(&report)));
        } else if let Some(member) = closer {
            out.println(format_args!("{} closes the session {}.", member.name, self.session));
        }
        if closer.is_none() {
            refusals.iter().for_each(|(member, why)| complain(out, member, why));
        }
        Ok(closer.is_some())
    }
}

impl Reload {
    pub(super) fn run(self, out: &mut Output) -> Result<bool, ToolError> {
        let members = self.options.members(self.hosts.as_ref())?;
        let answers = members.each(|it| it.run(Method::Post, "reload", RELOAD_TIMEOUT)?.content());
        let (mut is_done, mut outcomes) = (!members.may_lack_some, Vec::new());
        for (member, answer) in members.all.iter().zip(answers) {
            let [applied, left] = ["applied", "not_applied"].map(|name| {
                let keys = answer.iter().flat_map(|answer| rows(answer, name));
                Vec::from_iter(keys.filter_map(Value::as_str).map(plain))
            });
            if answer.is_ok() && !self.json {
                let keys = if applied.is_empty() { "nothing" } else { &applied.join(", ") };
                out.println(format_args!("{}: applied {keys}", member.name));
            }
            let restart = || format!("a restart is needed for {}", left.join(", "));
            let error = answer.err().or_else(|| (!left.is_empty()).then(restart));
            error.iter().for_each(|why| complain(out, member, why));
            is_done &= error.is_none();
            outcomes.push(json!({
                "member": member.name, "applied": applied, "not_applied": left, "error": error,
            }));
        }
        if self.json {
            out.println(format_args!("{}", plain_json(&json!({"members": outcomes}))));
        }
        Ok(is_done)
    }
}

fn session(text: &str) -> Result<String, &'static str> {
    let is_id = match text.trim().to_ascii_lowercase().strip_prefix("0x") {
        Some(hex) => u64::from_str_radix(hex, 16).is_ok(),
        None => text.trim().parse::<i64>().is_ok(),
    };
    is_id.then(|| text.to_owned()).ok_or("expected an id such as 0x100003d7a2b0001")
}
