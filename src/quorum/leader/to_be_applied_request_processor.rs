//! `Leader.ToBeAppliedRequestProcessor`: removes applied transactions from the leader's list.
//!
//! The next stage applies everything, and puts it into the committed log, before it returns. Only
//! then are the transactions removed from the list. So a learner that starts to synchronise in
//! between gets each transaction once.

use std::sync::Arc;

use super::leader::Leader;
use crate::chain::commit_processor::Applier;
use crate::server::chain::final_request_processor::FinalRequestProcessor;
use crate::server::chain::request_processor::ToApply;
use crate::session::leader_session_tracker::LeaderSessionTracker;

/// The stage between CommitProcessor and FinalRequestProcessor.
pub(super) struct ToBeAppliedRequestProcessor {
    leader: Arc<Leader>,
    tracker: Arc<LeaderSessionTracker>,
    next: FinalRequestProcessor,
}

impl ToBeAppliedRequestProcessor {
    /// Removes what `next` has applied from the list of `leader`.
    pub(super) fn new(
        leader: Arc<Leader>,
        tracker: Arc<LeaderSessionTracker>,
        next: FinalRequestProcessor,
    ) -> ToBeAppliedRequestProcessor {
        ToBeAppliedRequestProcessor { leader, tracker, next }
    }
}

impl Applier for ToBeAppliedRequestProcessor {
    fn apply(&self, work: &mut Vec<ToApply>) {
        // Their zxids rise.
        let last = work.iter().rev().find_map(|work| match work {
            ToApply::Request(request) => request.outcome.entry.as_ref().map(|entry| entry.zxid()),
            ToApply::Txn(entry) => Some(entry.zxid()),
        });
        Applier::apply(&self.next, work);
        if let Some(zxid) = last {
            self.leader.broadcast.applied(zxid);
            // Answer clients whose sessions have just moved.
            self.tracker.deliver(zxid);
        }
    }

    fn shutdown(&self) {
        Applier::shutdown(&self.next);
    }
}
