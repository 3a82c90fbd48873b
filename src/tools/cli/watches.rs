//! The commands about watches: addWatch and removewatches.

use super::context::Context;
use super::failure::Failure;
use super::nodes::path;
use crate::default_parser::CommandLine;
use crate::proto::{AddWatchMode, WatcherType};

/// `AddWatchCommand`. Difference: Java keeps the mode of the last call as the default.
pub(super) fn add_watch(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let mode = match line.value("m").map(str::to_uppercase).as_deref() {
        None | Some("PERSISTENT_RECURSIVE") => AddWatchMode::PersistentRecursive,
        Some("PERSISTENT") => AddWatchMode::Persistent,
        Some(_) => {
            return Err(Failure::new(
                "addWatch [-m mode] path # optional mode is one of [PERSISTENT, \
                 PERSISTENT_RECURSIVE] - default is PERSISTENT_RECURSIVE",
            ));
        }
    };
    Ok(context.zk.add_watch(path(line), mode)?)
}

/// `RemoveWatchesCommand`
pub(super) fn remove_watches(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let kinds = [
        ("c", WatcherType::Children),
        ("d", WatcherType::Data),
        ("p", WatcherType::Persistent),
        ("r", WatcherType::PersistentRecursive),
    ];
    let kind = kinds.into_iter().find(|(option, _)| line.has_option(option));
    let kind = kind.map_or(WatcherType::Any, |(_, kind)| kind);
    Ok(context.zk.remove_all_watches(path(line), kind, line.has_option("l"))?)
}
