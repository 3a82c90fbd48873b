//! Rules about the order of zxids: within a client, and in real time between clients.

use std::collections::BTreeMap;
use std::time::Duration;

use super::verdict::{Rule, Verdict};
use crate::proto::{Code, Zxid};
use crate::workload::history::{Answer, History, Operation, Request};

/// The least time that Java's leader gets to apply a commit that a learner has acknowledged to its
/// client already. Its sync does not wait for that.
const JAVA_APPLY_TIME: Duration = Duration::from_millis(500);

/// The greatest zxid that had been received at each time.
struct Progress<'a>(Vec<(Duration, Zxid, &'a Operation)>);

impl<'a> Progress<'a> {
    fn of(history: &'a History, answer: fn(&Operation) -> Option<&Answer>) -> Progress<'a> {
        let ops = history.log.operations.iter();
        let mut steps: Vec<_> =
            ops.filter_map(|op| answer(op).map(|answer| (answer.at, answer.zxid, op))).collect();
        steps.sort_by_key(|(at, ..)| *at);
        steps.dedup_by(|later, kept| later.1 <= kept.1);
        Progress(steps)
    }

    fn before(&self, time: Duration) -> Option<(Zxid, &'a Operation)> {
        let count = self.0.partition_point(|(at, ..)| *at < time);
        self.0.get(count.checked_sub(1)?).map(|(_, zxid, op)| (*zxid, *op))
    }
}

/// The reads that follow a sync on their connection, each with the latest such sync.
pub(super) fn reads_after_sync(history: &History) -> Vec<(&Operation, &Operation, &Answer)> {
    let mut syncs = BTreeMap::new();
    let mut reads = Vec::new();
    for op in &history.log.operations {
        let connection = (op.client, op.connection);
        if op.request == Request::Sync && op.answered(Code::Ok).is_some() {
            syncs.insert(connection, op);
        } else if let (Some(sync), Some(answer)) = (syncs.get(&connection), op.observation()) {
            reads.extend(op.request.is_read().then_some((*sync, op, answer)));
        }
    }
    reads
}

pub(super) fn check(history: &History, verdict: &mut Verdict) {
    check_clients(history, verdict);
    check_writes(history, verdict);
    check_syncs(history, verdict);
}

/// A write that succeeds has a new zxid. Anything else may show the same state again.
fn is_after(op: &Operation, answer: &Answer, zxid: Zxid) -> bool {
    answer.zxid > zxid || (answer.zxid == zxid && op.acknowledged_write().is_none())
}

fn check_clients(history: &History, verdict: &mut Verdict) {
    let mut latest = BTreeMap::new();
    for op in history.log.operations.iter().filter(|op| !op.is_after_move) {
        let Some(answer) = op.observation() else { continue };
        let Some((zxid, earlier)) = latest.insert(op.client, (answer.zxid, op)) else { continue };
        if !is_after(op, answer, zxid) {
            let is_same = earlier.connection == op.connection;
            let rule = if is_same { Rule::SessionOrder } else { Rule::NeverBackInTime };
            verdict.report(rule, "the later request has the earlier state", &[earlier, op]);
        }
    }
}

fn check_writes(history: &History, verdict: &mut Verdict) {
    let seen = Progress::of(history, Operation::observation);
    let mut zxids = BTreeMap::new();
    for op in history.log.operations.iter().filter(|op| op.request.is_write()) {
        let Some(answer) = op.observation() else { continue };
        if let Some((_, earlier)) = seen.before(op.sent).filter(|s| !is_after(op, answer, s.0)) {
            let what = "a write is ordered before a state that was seen before it was sent";
            verdict.report(Rule::LinearizableWrites, what, &[earlier, op]);
        }
        if answer.code == Code::Ok
            && let Some(other) = zxids.insert(answer.zxid, op)
        {
            verdict.report(Rule::LinearizableWrites, "two writes have one zxid", &[other, op]);
        }
    }
}

fn check_syncs(history: &History, verdict: &mut Verdict) {
    let acknowledged = Progress::of(history, Operation::acknowledged_write);
    for (sync, read, answer) in reads_after_sync(history) {
        let time = if verdict.sync_needs_quorum {
            sync.sent
        } else if verdict.is_calm(sync.sent, answer.at) {
            sync.sent.saturating_sub(verdict.tick.max(JAVA_APPLY_TIME))
        } else {
            continue;
        };
        if let Some((_, write)) = acknowledged.before(time).filter(|last| last.0 > answer.zxid) {
            let what = "a read after a sync misses an acknowledged write";
            verdict.report(Rule::SyncThenRead, what, &[write, sync, read]);
        }
    }
}
