//! Runs a command with the delays of a cloud zone. They are the same for any server and its clients.

use std::process::Command;
use std::time::Duration;

use anyhow::Context;

use super::args::ZoneArgs;
use crate::fault::{Disks, delay_loopback};

/// Returns whether the command has succeeded.
pub(super) fn run_in_zone(args: &ZoneArgs) -> anyhow::Result<bool> {
    let (program, arguments) = args.command.split_first().context("no command")?;
    delay_loopback(Duration::from_micros(args.round_trip_us.into()))?;
    let _disks = Disks::with_delay(Duration::from_micros(args.sync_us.into()))?;
    let status = Command::new(program).args(arguments).status();
    Ok(status.with_context(|| format!("cannot run {}", program.display()))?.success())
}
