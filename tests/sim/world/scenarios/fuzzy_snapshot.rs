//! Nodes, ACLs and sessions come and go while a snapshot is written. A start from it must give the
//! same tree.

use std::sync::atomic::Ordering;

use zabkeeper::tree::NODES_PER_CHUNK;

use super::{LONG_TIMEOUT, Roles};
use crate::kernel::rng::Rng;
use crate::kernel::trace::{count, fail};
use crate::kernel::{self, MILLISECOND, Nanos, SECOND};
use crate::world::churn::Subtree;
use crate::world::ensemble::Ensemble;
use crate::world::fault::Fault;
use crate::world::members::Sid;
use crate::world::settings::Settings;
use crate::world::{log, probe, rare, trees};

const BEGIN_LINE: &str = "Snapshotting";
const END_LINE: &str = "Snapshot taken";

/// One voter has no leader that could repair its tree. `closeSessionTxn.enabled` stays on: without
/// it the log lacks what such a replay needs, as in Java (ZOOKEEPER-3145).
pub fn settings(rng: &mut Rng) -> Settings {
    let mut settings = Settings::usual_with(rng.pick(&[1, 1, 1, 3]), 0);
    settings.options.push("snapCount=80".into());
    settings
}

pub fn replay(ensemble: &mut Ensemble, _: &Roles) {
    NODES_PER_CHUNK.store(1, Ordering::Relaxed);
    let members = ensemble.members.ids();
    for _ in 0..3 / members.len() {
        let (sid, since) = (ensemble.rng.pick(&members), kernel::now());
        let stall = ensemble.rng.between(2, 8) * MILLISECOND;
        kernel::with(|kernel| kernel.scheduler.slow_threads = Some(("Snapshot", stall)));
        let deletions = change_until_snapshot(ensemble, sid);
        let before = trees::read(ensemble, sid);
        members.iter().for_each(|sid| ensemble.inject(Fault::Killed(*sid), 0));
        let last = |line, before| {
            let mut times = log::times_since(since, line).into_iter();
            times.find(|(by, at)| *by == sid && *at < before).map_or(0, |(_, at)| at)
        };
        let end = last(END_LINE, Nanos::MAX);
        let written = last(BEGIN_LINE, end)..end;
        if deletions.iter().any(|at| written.contains(at)) {
            count(rare::FUZZY_DELETION);
        }
        if let Some(what) = trees::difference(&before, &trees::read(ensemble, sid)) {
            fail("same-tree", &format!("a restart of zk{sid} has changed {what}"));
        }
    }
}

/// Returns the times of the deletions.
fn change_until_snapshot(ensemble: &mut Ensemble, sid: Sid) -> Vec<Nanos> {
    let open = |ensemble: &Ensemble| {
        let mut zk = probe::lock_holder(ensemble, sid, LONG_TIMEOUT);
        let root = format!("/fuzzy-{}", zk.session_id());
        (Subtree::create(&mut zk, root, true).unwrap(), zk)
    };
    let (since, mut deletions) = (kernel::now(), Vec::new());
    let mut owners = [open(ensemble), open(ensemble)];
    while !log::has_logged(sid, since, END_LINE) {
        if kernel::now() > since + 10 * SECOND {
            fail("progress", &format!("zk{sid} takes no snapshot"));
        }
        let owner = &mut owners[ensemble.rng.index(2)];
        if ensemble.rng.is_one_in(40) {
            std::mem::replace(owner, open(ensemble)).1.close().unwrap();
        } else if owner.0.change(&mut owner.1, &mut ensemble.rng).unwrap() {
            deletions.push(kernel::now());
        }
    }
    deletions
}
