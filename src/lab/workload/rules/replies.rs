//! Rules that one reply can break alone.

use super::verdict::{Rule, Verdict};
use crate::proto::{Code, CreateMode};
use crate::workload::history::{Answer, History, Operation, Request};
use crate::workload::plan::{CONTAINED, SLOTS};

pub(super) fn check(history: &History, verdict: &mut Verdict) {
    for text in &history.log.bad_replies {
        verdict.report(Rule::ValidReply, text, &[]);
    }
    for (text, is_after_move) in &history.log.misplaced_replies {
        // Java's server drops the writes of a session that has moved, and may still answer its reads.
        if !is_after_move || verdict.sync_needs_quorum {
            verdict.report(Rule::SessionOrder, text, &[]);
        }
    }
    for op in &history.log.operations {
        let Some(answer) = &op.answer else { continue };
        if !is_possible(op, answer.code, history.plan.has_local_sessions) {
            verdict.report(Rule::ValidReply, "an unexpected code", &[op]);
        }
        if op.is_read_only && op.request.is_write() && answer.code == Code::Ok {
            verdict.report(Rule::ReadOnly, "a read-only server accepted a write", &[op]);
        }
        if op.observation().is_some() && answer.code == Code::Ok {
            check_nodes(op, answer, verdict);
        }
    }
}

fn is_possible(op: &Operation, code: Code, has_local_sessions: bool) -> bool {
    use Request::{Create, Delete, Exists, Get, Set, SetPair};
    match (code, &op.request) {
        (Code::Ok | Code::SessionExpired | Code::SessionMoved, _) => true,
        (Code::UnknownSession, _) => has_local_sessions,
        (Code::EphemeralOnLocalSession, request) => {
            has_local_sessions && request.creates_ephemeral()
        }
        (Code::NotReadOnly, request) => op.is_read_only && !request.is_read(),
        // It may have left the ensemble before the round began.
        (Code::NoNode, request) if op.is_read_only => request.is_read(),
        (Code::NoNode, Get { path, .. } | Exists { path, .. }) => SLOTS.contains(&path.as_str()),
        (Code::NoNode, Create { path, .. }) => path == CONTAINED,
        (Code::NoNode, Delete { .. }) => true,
        (Code::NodeExists, Create { mode, .. }) => {
            matches!(mode, CreateMode::Persistent | CreateMode::Container)
        }
        (Code::BadVersion, Set { version, .. }) => *version != -1,
        (Code::BadVersion, SetPair { must_fail, .. }) => *must_fail,
        _ => false,
    }
}

fn check_nodes(op: &Operation, answer: &Answer, verdict: &mut Verdict) {
    if matches!(op.request, Request::SetPair { must_fail: true, .. }) {
        verdict.report(Rule::AtomicMulti, "a multi passed a check that must fail", &[op]);
    }
    if let [a, b] = answer.nodes.as_slice()
        && (a.value, a.stat.version, a.stat.mzxid) != (b.value, b.stat.version, b.stat.mzxid)
    {
        verdict.report(Rule::AtomicMulti, "nodes that are set together differ", &[op]);
    }
    for node in &answer.nodes {
        let stat = &node.stat;
        if stat.czxid.max(stat.mzxid).max(stat.pzxid) > answer.zxid
            || (op.request.is_write() && stat.mzxid != answer.zxid)
            || node.children.as_ref().is_some_and(|all| all.len() != stat.num_children as usize)
        {
            verdict.report(Rule::OneState, "a reply contradicts itself", &[op]);
        }
        if matches!(op.request, Request::Set { version, .. }
            if version != -1 && Some(stat.version) != version.checked_add(1))
        {
            verdict.report(Rule::Versions, "a write succeeded at another version", &[op]);
        }
        if op.request.creates_ephemeral() && stat.ephemeral_owner != op.session.0 {
            verdict.report(Rule::EphemeralStays, "an ephemeral has another owner", &[op]);
        }
    }
}
