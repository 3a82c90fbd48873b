//! Rules about the nodes: all replies fit one sequence of states, and requests explain its changes.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::{Fact, Facts, Property};
use super::verdict::{Rule, Verdict};
use crate::proto::{Code, CreateMode};
use crate::workload::history::{History, Operation, Request};
use crate::workload::plan::{CONTAINER, EPHEMERALS, PAIR, QUEUE, REGISTERS};

const SEQUENCE_DIGITS: usize = 10;

pub(super) fn check(history: &History, facts: &Facts<'_>, verdict: &mut Verdict) {
    let ops = &history.log.operations;
    check_agreement(facts, verdict);
    check_values(ops, verdict);
    check_existence(ops, facts, verdict);
    check_sequence(ops, verdict);
    for path in REGISTERS.into_iter().chain(PAIR) {
        check_versions(ops, path, facts.about(path, Property::Version), verdict);
    }
}

fn check_agreement(facts: &Facts<'_>, verdict: &mut Verdict) {
    for ((path, property), list) in &facts.0 {
        let Some(mut longest) = list.first() else { continue };
        for fact in list {
            if fact.from <= longest.to && fact.value != longest.value {
                let what = format!("replies disagree on {property:?} of {path} at {}", fact.from);
                verdict.report(Rule::OneState, what, &[longest.op, fact.op]);
                break;
            }
            if fact.to > longest.to {
                longest = fact;
            }
        }
    }
}

/// Each value was sent for its node, by a write that did not fail and took effect once.
fn check_values(ops: &[Operation], verdict: &mut Verdict) {
    let mut writes = BTreeMap::new();
    for op in ops {
        let Some((value, paths)) = op.request.sets() else { continue };
        writes.extend(paths.into_iter().map(|path| ((path, value), op)));
    }
    let mut zxids = BTreeMap::new();
    for (op, answer) in ops.iter().filter_map(|op| Some((op, op.answer.as_ref()?))) {
        for node in &answer.nodes {
            let Some(value) = node.value.filter(|v| *v != 0 || node.stat.version != 0) else {
                continue;
            };
            let write = writes.get(&(node.path.as_str(), value));
            let Some(&write) = write.filter(|write| write.sent <= answer.at) else {
                verdict.report(Rule::ChangeHasCause, "a value that nobody had sent", &[op]);
                continue;
            };
            if op.is_read_only {
                continue;
            }
            if write.answer.as_ref().is_some_and(|answer| answer.code != Code::Ok) {
                let is_multi = matches!(write.request, Request::SetPair { .. });
                let rule = if is_multi { Rule::AtomicMulti } else { Rule::ChangeHasCause };
                verdict.report(rule, "the value of a write that failed", &[write, op]);
            } else if matches!(write.request, Request::SetPair { must_fail: true, .. }) {
                verdict.report(
                    Rule::AtomicMulti,
                    "the value of a multi that must fail",
                    &[write, op],
                );
            } else if matches!(write.request, Request::Set { version, .. }
                if version != -1 && version.checked_add(1) != Some(node.stat.version))
            {
                verdict.report(Rule::Versions, "a write happened at another version", &[write, op]);
            }
            let (zxid, first) = *zxids.entry(value).or_insert((node.stat.mzxid, op));
            if zxid != node.stat.mzxid {
                verdict.report(Rule::ChangeHasCause, "a write happened twice", &[write, first, op]);
            }
        }
    }
}

/// For a node that is never deleted.
fn check_versions(ops: &[Operation], path: &str, facts: &[Fact<'_>], verdict: &mut Verdict) {
    let mut spans: BTreeMap<i64, Fact<'_>> = BTreeMap::new();
    for fact in facts {
        if let Some((_, newer)) = spans.last_key_value().filter(|(last, _)| **last > fact.value) {
            verdict.report(Rule::Versions, "a version went down", &[newer.op, fact.op]);
        }
        let span = spans.entry(fact.value).or_insert(*fact);
        span.to = span.to.max(fact.to);
    }
    let mut possible = 0;
    for op in ops.iter().filter(|op| op.request.sets().is_some_and(|set| set.1.contains(&path))) {
        possible += i64::from(op.answer.as_ref().is_none_or(|answer| answer.code == Code::Ok));
        if let (Request::Set { version, .. }, Some(answer)) =
            (&op.request, op.answered(Code::BadVersion))
            && let Some(span) = spans.get(&i64::from(*version))
            && (span.from..=span.to).contains(&answer.zxid)
        {
            verdict.report(Rule::Versions, "a write failed at its version", &[span.op, op]);
        }
    }
    if let Some((_, last)) = spans.last_key_value().filter(|(version, _)| **version > possible) {
        let what = format!("only {possible} writes can have changed {path}");
        verdict.report(Rule::ChangeHasCause, what, &[last.op]);
    }
}

/// A node comes and goes by an acknowledged request, or by one of those without a reply.
fn check_existence(ops: &[Operation], facts: &Facts<'_>, verdict: &mut Verdict) {
    let mut acknowledged = BTreeSet::new();
    let mut unanswered: BTreeMap<(&str, i64), usize> = BTreeMap::new();
    for op in ops {
        let change = match &op.request {
            Request::Create { path, .. } => (path.as_str(), 1),
            Request::Delete { path } => (path.as_str(), 0),
            _ => continue,
        };
        if op.answer.is_none() {
            *unanswered.entry(change).or_default() += 1;
        }
        acknowledged.extend(op.acknowledged_write().map(|answer| (change, answer.zxid)));
    }
    for (&(path, _), list) in facts.0.iter().filter(|((_, what), _)| *what == Property::Exists) {
        let mut previous: Option<&Fact<'_>> = None;
        // The nodes of the setup have no request in the history.
        if !(path == CONTAINER || (path.contains('/') && !PAIR.contains(&path))) {
            continue;
        }
        for fact in list {
            let before = previous.replace(fact);
            let is_servers = fact.value == 0 && (path == CONTAINER || path.starts_with(EPHEMERALS));
            if is_servers || fact.value == before.map_or(0, |before| before.value) {
                continue;
            }
            let is_sequential = fact.value == 1 && path.starts_with(QUEUE);
            let end = path.len().saturating_sub(if is_sequential { SEQUENCE_DIGITS } else { 0 });
            let change = (path.get(..end).unwrap_or(path), fact.value);
            if acknowledged.contains(&(change, fact.from)) {
                continue;
            }
            if let Some(left) = unanswered.get_mut(&change).filter(|left| **left > 0) {
                *left -= 1;
                continue;
            }
            let verb = if fact.value == 1 { "created" } else { "deleted" };
            let shown: Vec<_> = before.into_iter().chain([fact]).map(|fact| fact.op).collect();
            verdict.report(Rule::ChangeHasCause, format!("nobody {verb} {path}"), &shown);
            break;
        }
    }
}

fn check_sequence(ops: &[Operation], verdict: &mut Verdict) {
    let mut created = Vec::new();
    for op in ops {
        if let Request::Create { path, mode: CreateMode::PersistentSequential } = &op.request
            && let Some(node) = op.acknowledged_write().and_then(|answer| answer.nodes.first())
        {
            let number = node.path.strip_prefix(path).and_then(|rest| rest.parse::<u32>().ok());
            created.push((node.stat.czxid, number, op));
        }
    }
    created.sort_by_key(|(zxid, ..)| *zxid);
    for (earlier, later) in created.iter().zip(created.iter().skip(1)) {
        if earlier.1 >= later.1 {
            verdict.report(Rule::Versions, "a sequence number did not grow", &[earlier.2, later.2]);
        }
    }
}
