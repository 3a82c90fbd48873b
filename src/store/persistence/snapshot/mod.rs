//! The content of one snapshot: its tree, its checksum, its compression and the pace of its syncs.

pub(super) mod read_ahead;
pub(super) mod snapshot_check;
pub(super) mod stream_mode;
pub(super) mod sync_pace;
pub(super) mod tree_snapshot;
