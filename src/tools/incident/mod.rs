//! The commands for an incident, which ask the members' admin servers: `top`, `du` and `sessions` find
//! the cause, and `limit`, `close-session` and `reload` act. Java has none of them.

mod connections;
mod du;
mod java_member;
mod limit;
mod remedies;
mod screen;
mod sessions;
mod table;
mod top;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};

use super::ToolError;
use super::output::Output;

#[derive(Debug, Parser)]
#[command(name = "zabkeeper", bin_name = "zabkeeper", no_binary_name = true)]
enum Command {
    Top(top::Top),
    Du(du::Du),
    Limit(limit::Limit),
    Sessions(sessions::Sessions),
    CloseSession(remedies::CloseSession),
    Reload(remedies::Reload),
}

/// The syntax of each, for completions.
pub(crate) fn syntax() -> Vec<clap::Command> {
    Command::command().get_subcommands().cloned().collect()
}

/// Runs the command `name` with the arguments after it.
pub fn run(name: &str, args: impl Iterator<Item = OsString>) -> ExitCode {
    let command = Command::parse_from(std::iter::once(name.into()).chain(args));
    let run = || -> Result<bool, ToolError> {
        let mut out = Output::stdout()?;
        let is_done = match command {
            Command::Top(top) => top.run(&mut out),
            Command::Du(du) => du.run(&mut out),
            Command::Sessions(sessions) => sessions.run(&mut out),
            Command::Limit(limit) => limit.run(&mut out),
            Command::CloseSession(close) => close.run(&mut out),
            Command::Reload(reload) => reload.run(&mut out),
        };
        out.finish()?;
        is_done
    };
    match run() {
        Ok(is_done) => ExitCode::from(u8::from(!is_done)),
        Err(error) => {
            eprintln!("error: {error}");
            error.exit_code().into()
        }
    }
}
