//! Finds members that have gone back to older files: somebody has put a backup into their place, or a disk
//! has lost the newest ones. Each of them looks sound. But together they could elect a leader that lacks
//! acknowledged transactions.
//!
//! The newest member proves what a quorum once had. No leader begins an epoch before a quorum has accepted
//! it. And a snapshot has what was committed. Only the one with which a leader begins may have more. Then this
//! errs on the safe side: the others get early what that leader would have sent them.

use std::collections::BTreeSet;

use super::server::Server;
use super::server_directories::Role;
use super::voters::Quorum;
use crate::proto::Zxid;

/// Members with older files than they, or some of them, once had.
pub(super) struct OlderFiles {
    pub(super) members: BTreeSet<usize>,
    /// What they lack, for people.
    pub(super) lost: String,
}

impl OlderFiles {
    /// Looks for them among the sound members. `None`: a quorum may still have everything.
    #[expect(clippy::indexing_slicing, reason = "every index is the position of a server")]
    pub(super) fn find(
        servers: &[Server],
        sound: &BTreeSet<usize>,
        newest: &Server,
        quorum: &Quorum,
    ) -> Option<OlderFiles> {
        let voters = |has: &dyn Fn(&Server) -> bool| -> BTreeSet<usize> {
            let lacks = |index: &usize| {
                servers[*index].place.role != Role::Observer && !has(&servers[*index])
            };
            let lacking = sound.iter().copied().filter(lacks).collect();
            if quorum.can_do_without(&lacking) { BTreeSet::new() } else { lacking }
        };
        let (mut members, mut lost) = (BTreeSet::new(), Vec::new());
        let (epoch, _) = newest.vote();
        let without_epoch = voters(&|server| server.has_accepted(epoch));
        if !without_epoch.is_empty() {
            members.extend(without_epoch);
            lost.push(format!("epoch {}", epoch.0));
        }
        // Counter 0 is the beginning of an epoch, and no transaction.
        let snapshot = newest.trial.snapshot.filter(|zxid| *zxid > Zxid(0) && zxid.counter() != 0);
        if let Some(zxid) = snapshot {
            let without_txns = voters(&|server| server.has_reached(zxid));
            if !without_txns.is_empty() {
                members.extend(without_txns);
                lost.push(format!("everything up to {zxid}"));
            }
        }
        (!members.is_empty()).then(|| OlderFiles { members, lost: lost.join(" and ") })
    }
}
