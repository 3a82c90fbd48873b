//! The thread `ConfigWriter`: writes a member's small files while its role serves.
//!
//! The member's own thread sends or answers the pings, which carry the activity of all sessions. A
//! reconfiguration takes up to nine syncs, so on a slow disk that thread would let live sessions expire.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crossbeam_channel::{Sender, bounded};

use super::quorum_peer::QuorumPeer;
use crate::common::thread::{self, OwnedThread};

/// The running thread. Dropping it waits for what it was asked to write.
pub(crate) struct ConfigWriter {
    /// Dropped before the thread is joined.
    wake: Sender<()>,
    is_tree_confirmed: Arc<AtomicBool>,
    _thread: OwnedThread,
}

impl ConfigWriter {
    /// Starts the thread. Until it has ended, nobody else may write the files beside `zoo.cfg`.
    pub(crate) fn start(peer: &Arc<QuorumPeer>) -> io::Result<ConfigWriter> {
        let (wake, woken) = bounded(1);
        let is_tree_confirmed = Arc::new(AtomicBool::new(false));
        let (member, is_confirmed) = (Arc::clone(peer), Arc::clone(&is_tree_confirmed));
        let name = format!("ConfigWriter:{}", peer.my_id());
        let thread =
            thread::spawn_critical(name, thread::STACK_BYTES, peer.listener(), move || {
                for () in woken {
                    member.sync_activated_config()?;
                    member.reconfiguration().rewrite_files();
                    if is_confirmed.swap(false, Ordering::AcqRel) {
                        member.epochs().confirm_copied_tree();
                    }
                }
                Ok(())
            })?;
        Ok(ConfigWriter { wake, is_tree_confirmed, _thread: thread })
    }

    /// Has the files brought to the present membership. Never waits.
    pub(crate) fn write_members(&self) {
        let _ = self.wake.try_send(()); // Full: the thread has yet to wake up.
    }

    /// Has `copiedTree` removed. Never waits.
    pub(crate) fn confirm_copied_tree(&self) {
        self.is_tree_confirmed.store(true, Ordering::Release);
        self.write_members();
    }
}
