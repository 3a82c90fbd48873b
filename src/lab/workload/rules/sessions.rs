//! Rules about the life of sessions and of their ephemerals.

use std::collections::BTreeMap;
use std::time::Duration;

use super::facts::{Fact, Facts, Property};
use super::order::reads_after_sync;
use super::verdict::{Rule, Verdict};
use crate::proto::{Code, CreateMode, SessionId, Zxid};
use crate::workload::history::{Answer, History, Operation, Request};

/// A silent session gets this time and some ticks beyond its timeout, for a busy machine.
const EXPIRY_DELAY: Duration = Duration::from_millis(500);
/// A leader that has lost a session's member, or is new, adds this and up to half of the timeout.
const ELECTION_GRACE: Duration = Duration::from_secs(1);

type Answered<'a> = (&'a Operation, &'a Answer);

struct Ephemeral<'a> {
    path: &'a str,
    acknowledged_at: Option<Duration>,
    first_seen: Fact<'a>,
    last_seen: Fact<'a>,
    /// The first absence after its creation.
    gone: Option<Fact<'a>>,
}

struct Life<'a> {
    /// In the order of sending.
    ops: Vec<&'a Operation>,
    timeout: Duration,
    ephemerals: Vec<Ephemeral<'a>>,
    has_local_sessions: bool,
}

pub(super) fn check<'a>(
    history: &'a History,
    facts: &Facts<'a>,
    ends: &BTreeMap<SessionId, Zxid>,
    verdict: &mut Verdict,
) {
    let ops = &history.log.operations;
    let mut sessions: BTreeMap<_, Vec<&Operation>> = BTreeMap::new();
    for op in ops.iter().filter(|op| !op.is_read_only) {
        sessions.entry((op.client, op.session)).or_default().push(op);
    }
    let mut writes: Vec<_> =
        ops.iter().filter_map(|op| Some((op, op.acknowledged_write()?))).collect();
    writes.sort_by_key(|(op, _)| op.sent);
    // From each sync on, the read with the least zxid.
    let mut synced = reads_after_sync(history);
    synced.sort_by_key(|(sync, ..)| std::cmp::Reverse(sync.sent));
    synced.dedup_by(|earlier, kept| earlier.2.zxid >= kept.2.zxid);
    synced.reverse();
    for ((_, session), ops) in sessions {
        let Some(Request::Connect { timeout }) = ops.first().map(|op| &op.request) else {
            continue;
        };
        let ephemerals = ops.iter().filter_map(|op| ephemeral(op, facts)).collect();
        let has_local_sessions = history.plan.has_local_sessions;
        let life = Life { ops, timeout: *timeout, ephemerals, has_local_sessions };
        life.check_ephemerals_stay(verdict);
        life.check_ephemerals_go(&synced, verdict);
        if let Some(end) = ends.get(&session) {
            life.check_known_end(*end, verdict);
        }
        life.check_early_expiry(verdict);
        life.check_silences(&writes, verdict);
    }
}

fn ephemeral<'a>(op: &'a Operation, facts: &Facts<'a>) -> Option<Ephemeral<'a>> {
    let Request::Create { path, mode: CreateMode::Ephemeral } = &op.request else { return None };
    let list = facts.about(path, Property::Exists);
    let present = || list.iter().filter(|fact| fact.value == 1).copied();
    let first_seen = present().next()?;
    Some(Ephemeral {
        path,
        acknowledged_at: op.acknowledged_write().map(|answer| answer.at),
        first_seen,
        last_seen: present().max_by_key(|fact| fact.to)?,
        gone: list.iter().find(|fact| fact.value == 0 && fact.from > first_seen.from).copied(),
    })
}

fn is_handshake(op: &Operation) -> bool {
    matches!(op.request, Request::Connect { .. })
}

impl<'a> Life<'a> {
    /// The reply, if the leader has found the session alive. With local sessions it lets unknown
    /// sessions write, except for ephemerals.
    fn proof(&self, op: &'a Operation) -> Option<&'a Answer> {
        op.acknowledged_write()
            .filter(|_| !self.has_local_sessions || op.request.creates_ephemeral())
    }

    fn check_ephemerals_stay(&self, verdict: &mut Verdict) {
        let proofs = self.ops.iter().filter_map(|op| Some((self.proof(op)?.zxid, *op)));
        let last_proof = proofs.max_by_key(|(zxid, _)| *zxid);
        for Ephemeral { path, first_seen, last_seen, gone, .. } in &self.ephemerals {
            let Some(gone) = gone else { continue };
            if let Some((_, proof)) = last_proof.filter(|(zxid, _)| *zxid >= gone.from) {
                let what = format!("{path} is missing while its session lives");
                verdict.report(Rule::EphemeralStays, what, &[first_seen.op, gone.op, proof]);
            }
            if last_seen.to > gone.from {
                let what = format!("{path} has come back");
                verdict.report(Rule::EphemeralStays, what, &[gone.op, last_seen.op]);
            }
        }
    }

    fn check_ephemerals_go(
        &self,
        synced: &[(&Operation, &Operation, &Answer)],
        verdict: &mut Verdict,
    ) {
        for op in &self.ops {
            // A create in flight may still upgrade a local session after another server has denied it.
            let certain = |one: &&Ephemeral<'_>| {
                !self.has_local_sessions || one.acknowledged_at.is_some_and(|at| at <= op.sent)
            };
            let (zxid, mut shown) = match (&op.request, &op.answer) {
                (Request::Close, Some(answer)) if answer.code == Code::Ok => {
                    (answer.zxid, vec![*op])
                }
                (Request::Connect { .. }, Some(answer))
                    if answer.code == Code::SessionExpired && verdict.sync_needs_quorum =>
                {
                    // The answer does not wait for closeSession, which a failing leader may lose.
                    let proposed_at = answer.at + EXPIRY_DELAY;
                    let next = synced.partition_point(|(sync, ..)| sync.sent <= proposed_at);
                    let Some((sync, read, answer)) = synced.get(next) else { continue };
                    if !verdict.is_calm(op.sent, answer.at) {
                        continue;
                    }
                    (answer.zxid, vec![*op, sync, read])
                }
                _ => continue,
            };
            let mut left = self.ephemerals.iter().filter(certain);
            if let Some(left) = left.find(|one| one.last_seen.to >= zxid) {
                shown.push(left.last_seen.op);
                let what = format!("{} exists after the end of its session", left.path);
                verdict.report(Rule::EphemeralGoes, what, &shown);
            }
        }
    }

    fn check_known_end(&self, end: Zxid, verdict: &mut Verdict) {
        for Ephemeral { path, last_seen, gone, .. } in &self.ephemerals {
            if last_seen.to >= end {
                let what = format!("{path} exists after {end} has closed its session");
                verdict.report(Rule::EphemeralGoes, what, &[last_seen.op]);
            }
            if let Some(gone) = gone.filter(|gone| gone.from < end) {
                let what = format!("{path} is missing before {end} closes its session");
                verdict.report(Rule::EphemeralStays, what, &[gone.op]);
            }
        }
    }

    /// The first reply that shows that the session has expired, and its time.
    fn first_sign_of_expiry(&self) -> Option<(Duration, &'a Operation)> {
        let first = self.ops.first()?;
        let home = first.server;
        // Other servers do not know a local session, and an upgrade in flight may be lost with its
        // connection.
        let is_known_to = |op: &Operation| {
            !self.has_local_sessions
                || op.connection == first.connection
                || self
                    .ephemerals
                    .iter()
                    .any(|one| one.acknowledged_at.is_some_and(|at| at <= op.sent))
                || (op.server == home && !self.ops.iter().any(|op| op.request.creates_ephemeral()))
        };
        let told = self.ops.iter().copied().filter(|op| {
            op.answered(Code::SessionExpired).is_some() && !op.is_after_move && is_known_to(op)
        });
        let missed = self.ephemerals.iter().filter_map(|one| Some(one.gone?.op));
        let signs = told.chain(missed).filter_map(|op| Some((op.answer.as_ref()?.at, op)));
        signs.min_by_key(|(at, _)| *at)
    }

    /// The expiry came between the last proof of life and its first sign. It is early if the client
    /// kept sending through all that time, and nothing was disturbed.
    fn check_early_expiry(&self, verdict: &mut Verdict) {
        let Some((end, sign)) = self.first_sign_of_expiry() else { return };
        let earlier = || self.ops.iter().copied().filter(|op| op.sent <= end);
        if earlier().any(|op| op.request == Request::Close) {
            return;
        }
        let is_resumed = |op: &Operation| is_handshake(op) && op.answered(Code::Ok).is_some();
        let Some(handshake) = earlier().rfind(|op| is_resumed(op)) else { return };
        let proof = earlier().rfind(|op| self.proof(op).is_some()).unwrap_or(handshake);
        // A handshake restarts the timeout at the leader. A write's contact is reported later.
        let start = handshake.sent.max(proof.sent.saturating_sub(self.timeout));
        let contacts = earlier().filter(|op| {
            op.sent >= start && op.connection == handshake.connection && !op.is_after_move
        });
        let (mut last, mut longest) = (start, Duration::ZERO);
        for time in contacts.map(|op| op.sent).chain([end]) {
            longest = longest.max(time.saturating_sub(last));
            last = time;
        }
        if longest <= self.timeout / 2
            && longest + verdict.tick < self.timeout
            && verdict.is_calm(start.saturating_sub(self.timeout), end)
        {
            let what = format!(
                "session {} with a timeout of {:?} expired, but was silent for only {longest:.4?}",
                handshake.session, self.timeout
            );
            verdict.report(Rule::NoEarlyExpiry, what, &[handshake, proof, sign]);
        }
    }

    /// Two writes of one epoch show that a leader was at work for the whole timeout. The second is
    /// then ordered after the expiry, however slow the disks are.
    fn check_silences(&self, writes: &[Answered<'_>], verdict: &mut Verdict) {
        let allowed = self.timeout + verdict.tick * 4 + EXPIRY_DELAY;
        let first_after = |time| writes.get(writes.partition_point(|(op, _)| op.sent <= time));
        let is_denied =
            |op: &Operation| is_handshake(op) && op.answered(Code::SessionExpired).is_some();
        let mut contacts = self.ops.iter().filter(|op| !is_denied(op)).peekable();
        let mut silent_since = Duration::ZERO;
        while let Some(last) = contacts.next().filter(|_| !self.ephemerals.is_empty()) {
            silent_since = silent_since.max(last.answer.as_ref().map_or(last.sent, |one| one.at));
            let end = contacts.peek().map_or(Duration::MAX, |next| next.sent);
            let mut from = silent_since;
            let grace = |began: &Answer| {
                let epoch = last.answer.as_ref().map(|answer| answer.zxid.epoch());
                let is_served =
                    epoch == Some(began.zxid.epoch()) && verdict.is_calm(last.sent, began.at);
                if is_served { Duration::ZERO } else { self.timeout / 2 + ELECTION_GRACE }
            };
            while let Some((first, began)) = first_after(from)
                && let Some((second, ended)) = first_after(began.at + allowed + grace(began))
                && ended.at < end
            {
                // A delayed request of the session may arrive until a disturbance is over.
                let disturbed = verdict.disturbed_until(ended.at).filter(|end| *end >= first.sent);
                if disturbed.is_some() || began.zxid.epoch() != ended.zxid.epoch() {
                    from = disturbed.unwrap_or(second.sent);
                    continue;
                }
                let is_left = |one: &&Ephemeral<'_>| {
                    one.first_seen.from <= began.zxid && one.last_seen.to >= ended.zxid
                };
                if let Some(left) = self.ephemerals.iter().find(is_left) {
                    let what = format!("{} outlasts a timeout of {:?}", left.path, self.timeout);
                    let shown = [*last, first, second, left.last_seen.op];
                    verdict.report(Rule::SilentSessionExpires, what, &shown);
                }
                break;
            }
        }
    }
}
