//! `zabkeeper compare record`.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;

use super::output::print_line;
use crate::compare::recording::proxy::RecordingProxy;

/// Options of `record`.
#[derive(Debug, Clone, Args)]
pub struct RecordArgs {
    /// Address for clients, HOST:PORT; port 0 takes a free one and prints it.
    #[arg(long, default_value = "127.0.0.1:0")]
    pub listen: String,
    /// The server, HOST:PORT.
    #[arg(long)]
    pub to: String,
    /// File for the recording; must not exist.
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
}

/// Records until SIGINT or SIGTERM. An error means that the file is incomplete.
pub(super) fn run(args: &RecordArgs) -> anyhow::Result<()> {
    // Do this first, so that no signal is lost.
    let mut signals = Signals::new([SIGTERM, SIGINT]).context("handling signals")?;
    let file = args.out.display().to_string();
    let proxy = RecordingProxy::start(&*args.listen, &*args.to, &args.out)
        .with_context(|| format!("recording from {} into {file}", args.listen))?;
    print_line(format_args!(
        "Recording connections to {}, forwarded to {}, into {file}\nEnd with Ctrl-C.",
        proxy.addr(),
        args.to
    ))?;
    let _ = signals.forever().next();
    let recorded = proxy.shutdown().with_context(|| file.clone())?;
    print_line(format_args!(
        "{file}: {} connections, {} frames",
        recorded.connections, recorded.frames
    ))?;
    Ok(())
}
