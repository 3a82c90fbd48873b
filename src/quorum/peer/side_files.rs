//! The small files beside a member's snapshots, which it writes again after `version-2` was removed.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::quorum_peer::QuorumPeer;
use crate::common::os::atomic_file::write_atomically;
use crate::persistence::RESTORED_AT_FILE;
use crate::storage::guards::start_members::STARTED_WITH_FILE;

pub(super) struct SideFiles {
    peer: Arc<QuorumPeer>,
    /// The files that do not change while the server runs, with their content.
    constant: Vec<(PathBuf, Vec<u8>)>,
}

impl SideFiles {
    pub(super) fn read(peer: &Arc<QuorumPeer>, snap_dir: &Path) -> SideFiles {
        let mut constant = Vec::new();
        for path in [STARTED_WITH_FILE, RESTORED_AT_FILE].map(|name| snap_dir.join(name)) {
            match fs::read(&path) {
                Ok(content) => constant.push((path, content)),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => log::warn!("Cannot read {}: {error}", path.display()),
            }
        }
        SideFiles { peer: Arc::clone(peer), constant }
    }

    pub(super) fn write_again(&self) -> io::Result<()> {
        for (path, content) in self.constant.iter().filter(|(path, _)| !path.exists()) {
            write_atomically(path, |out| out.write_all(content))?;
        }
        self.peer.epochs().write_again()
    }
}
