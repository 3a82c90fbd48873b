//! The commands about watches: addWatch and removewatches.

use super::context::Context;
use super::failure::Failure;
use super::nodes::path;
use crate::shell::default_parser::CommandLine;
use crate::shell::words::{watch_mode, watcher_type};

/// `AddWatchCommand`. Difference: Java keeps the mode of the last call as the default.
pub(super) fn add_watch(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let mode = watch_mode(line).ok_or_else(|| {
        Failure::new(
            "addWatch [-m mode] path # optional mode is one of [PERSISTENT, \
             PERSISTENT_RECURSIVE] - default is PERSISTENT_RECURSIVE",
        )
    })?;
    Ok(context.zk.add_watch(path(line), mode)?)
}

/// `RemoveWatchesCommand`
pub(super) fn remove_watches(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    Ok(context.zk.remove_all_watches(path(line), watcher_type(line), line.has_option("l"))?)
}
