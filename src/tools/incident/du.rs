//! `zabkeeper du`: the largest subtrees of a running server.

use std::time::Duration;

use clap::Args;
use serde_json::Value;

use super::table::{complain, plain_json, rows, table};
use crate::ToolError;
use crate::admin_client::{Answer, Method, with_query};
use crate::members::{AdminOptions, HOSTS_HELP, Hosts};
use crate::output::Output;

const AFTER_HELP: &str = "\
Examples:
  zabkeeper du /
  zabkeeper du --servers zk1 /apps --sort nodes --depth 1

Each row counts a node and all below it. Bytes are those of paths and data. Watches are those of
the clients of the member that answers. Without any servers it asks localhost:8080.
A watch on a missing node counts for the nearest ancestor. Writes continue during the count, so it
may miss nodes that come or go meanwhile.

Exit codes: 0 listed; 1 no member could list it; 2 wrong arguments.";

/// A busy server with tens of millions of nodes needs many seconds.
const WALK_TIMEOUT: Duration = Duration::from_secs(300);

/// Shows the largest subtrees below a node of a running server, at any depth.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP, allow_missing_positional = true)]
pub(super) struct Du {
    #[arg(value_name = "HOST[:PORT]", help = HOSTS_HELP)]
    hosts: Option<Hosts>,
    /// The top of the subtree
    path: String,
    /// What makes a subtree large
    #[arg(long, default_value = "bytes", ignore_case = true)]
    #[arg(value_parser = ["nodes", "bytes", "ephemerals", "watches"])]
    sort: String,
    /// The number of subtrees
    #[arg(long, value_name = "N", default_value_t = 20)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=100))]
    rows: u16,
    /// List only subtrees up to N levels below PATH
    #[arg(long, value_name = "N")]
    depth: Option<u32>,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    options: AdminOptions,
}

impl Du {
    pub(super) fn run(self, out: &mut Output) -> Result<bool, ToolError> {
        if !self.path.starts_with('/') {
            return Err(ToolError::usage("the last argument is a path, as in: zabkeeper du zk1 /"));
        }
        let default = "localhost".parse().ok().filter(|_| !self.options.connection.has_servers());
        let members = self.options.members(self.hosts.or(default).as_ref())?;
        let path = members.path(&self.path);
        let path = Some(path.trim_end_matches('/')).filter(|path| !path.is_empty());
        let parameters = [
            ("path", path.map(str::to_owned)),
            ("sort", Some(self.sort)),
            ("rows", Some(self.rows.to_string())),
            ("depth", self.depth.map(|depth| depth.to_string())),
        ];
        for member in &members.all {
            // A member that hangs is skipped after the short timeout.
            let answer = member.run(Method::Get, "leader", member.timeout).and_then(|_| {
                member.run(Method::Get, &with_query("du", &parameters), WALK_TIMEOUT)
            });
            match answer.and_then(Answer::content) {
                Err(why) => complain(out, member, &why),
                Ok(answer) if self.json => {
                    out.println(format_args!("{}", plain_json(&answer)));
                    return Ok(true);
                }
                Ok(answer) => {
                    let keys = ["nodes", "bytes", "ephemerals", "watches", "path"];
                    let lines = table(&keys, rows(&answer, "subtrees"));
                    out.println(format_args!("{}", lines.join("\n")));
                    if let Some(count @ 1..) = answer.get("hidden").and_then(Value::as_u64) {
                        out.note(&format!("{count} more are hidden by ACLs: see --auth-file"));
                    }
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}
