//! Rules about watches. They follow the frames of each session in the order of their arrival.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::{Facts, Property};
use super::verdict::{Rule, Verdict};
use crate::proto::{Code, EventType, Zxid};
use crate::workload::history::{Answer, Event, History, Node, Operation, Request, Watch};
use crate::workload::plan::PAIR;

enum Frame<'a> {
    Reply(&'a Operation, &'a Answer),
    Event(&'a Event),
}

/// A one-shot watch.
struct Armed<'a> {
    watch: Watch,
    op: &'a Operation,
    /// Any change after this zxid fires it. A watch for a creation has none after a move, until the
    /// next reply: it misses a node that came and went in between.
    since: Option<Zxid>,
}

#[derive(Default)]
struct Watches<'a> {
    armed: BTreeMap<&'a str, Armed<'a>>,
    /// The watches that have fired on this connection. The next server may not have the change yet.
    fired: BTreeMap<&'a str, Armed<'a>>,
    has_persistent: bool,
    /// For the persistent watch on this connection: a node's last version, and the events since.
    counted: BTreeMap<&'a str, (i32, &'a Operation, i32)>,
}

pub(super) fn check(history: &History, facts: &Facts<'_>, verdict: &mut Verdict) {
    let mut frames = BTreeMap::new();
    for op in history.log.operations.iter().filter(|op| !op.is_after_move && !op.is_read_only) {
        let Some(answer) = &op.answer else { continue };
        frames.insert((op.client, answer.position), (op.session, Frame::Reply(op, answer)));
    }
    let read_only = history.log.operations.iter().filter(|op| op.is_read_only);
    let read_only: BTreeSet<_> = read_only.map(|op| (op.client, op.connection)).collect();
    for event in &history.log.events {
        if !read_only.contains(&(event.client, event.connection)) {
            frames.insert((event.client, event.position), (event.session, Frame::Event(event)));
        }
    }
    let mut sessions: BTreeMap<_, Watches<'_>> = BTreeMap::new();
    for ((client, _), (session, frame)) in frames {
        let watches = sessions.entry((client, session)).or_default();
        match frame {
            Frame::Event(event) => watches.on_event(event, verdict),
            Frame::Reply(op, answer) => watches.on_reply(op, answer, facts, verdict),
        }
    }
}

/// The zxid of the last change that this kind of watch is about.
fn last_change(watch: Watch, node: &Node) -> Zxid {
    if watch == Watch::Children { node.stat.pzxid } else { node.stat.mzxid }
}

/// An operation that shows a change after `since` and not after `until`.
fn change<'a>(
    facts: &Facts<'a>,
    (path, watch): (&'a str, Watch),
    (since, until): (Zxid, Zxid),
) -> Option<&'a Operation> {
    let first = |property, value: Option<i64>| {
        let list = facts.about(path, property);
        let later = list.get(list.partition_point(|fact| fact.from <= since)..)?;
        let mut within = later.iter().take_while(|fact| fact.from <= until);
        within.find(|fact| value.is_none_or(|value| value == fact.value)).map(|fact| fact.op)
    };
    match watch {
        Watch::Children => first(Property::Pzxid, None),
        Watch::Creation => first(Property::Exists, Some(1)),
        Watch::Data => first(Property::Mzxid, None).or_else(|| first(Property::Exists, Some(0))),
    }
}

impl<'a> Watches<'a> {
    fn on_event(&mut self, event: &'a Event, verdict: &mut Verdict) {
        let is = |event_type: EventType| event.event_type == event_type as i32;
        let path = event.path.as_str();
        if self.has_persistent && PAIR.contains(&path) && is(EventType::NodeDataChanged) {
            self.counted.entry(path).and_modify(|(.., events)| *events += 1);
            return;
        }
        let armed = self.armed.remove(path).filter(|armed| match armed.watch {
            Watch::Data => is(EventType::NodeDataChanged) || is(EventType::NodeDeleted),
            Watch::Creation => is(EventType::NodeCreated),
            Watch::Children => is(EventType::NodeChildrenChanged),
        });
        if let Some(armed) = armed {
            self.fired.insert(path, armed);
            return;
        }
        let Event { client, session, connection, at, event_type, .. } = event;
        let what = format!(
            "client {client}, session {session}, connection {connection}: at {at:.4?} an event of \
             type {event_type} for {path}, without such a watch"
        );
        let earlier = self.fired.get(path).map(|fired| fired.op);
        verdict.report(Rule::EventOnce, what, earlier.as_slice());
    }

    fn on_reply(
        &mut self,
        op: &'a Operation,
        answer: &'a Answer,
        facts: &Facts<'a>,
        verdict: &mut Verdict,
    ) {
        self.has_persistent |= op.request == Request::AddWatch && answer.code == Code::Ok;
        if matches!(op.request, Request::Connect { .. }) {
            self.fired.clear();
            self.counted.clear();
            let creations = self.armed.values_mut().filter(|one| one.watch == Watch::Creation);
            creations.for_each(|armed| armed.since = None);
        }
        if op.observation().is_none() {
            return;
        }
        self.armed.retain(|path, armed| {
            let since = armed.since.replace(answer.zxid).unwrap_or(answer.zxid);
            let Some(change) = change(facts, (path, armed.watch), (since, answer.zxid)) else {
                return true;
            };
            let what = format!("no event for {path} before a reply with the newer state");
            verdict.report(Rule::EventBeforeData, what, &[armed.op, change, op]);
            false
        });
        answer.nodes.iter().for_each(|node| self.on_node(op, node, verdict));
        if let Some((path, watch)) = op.request.watch(answer.code) {
            self.armed.insert(path, Armed { watch, op, since: Some(answer.zxid) });
        }
    }

    fn on_node(&mut self, op: &'a Operation, node: &'a Node, verdict: &mut Verdict) {
        let path = node.path.as_str();
        if let Some(Armed { watch, op: armed, .. }) = self.fired.remove(path)
            && let Some(old) = armed.answer.as_ref().and_then(|answer| answer.nodes.first())
            && last_change(watch, old) == last_change(watch, node)
        {
            verdict.report(Rule::EventOnce, "an event between two equal states", &[armed, op]);
        }
        if self.has_persistent
            && PAIR.contains(&path)
            && let Some((version, earlier, events)) =
                self.counted.insert(path, (node.stat.version, op, 0))
        {
            let changes = node.stat.version.saturating_sub(version);
            if events != changes {
                let rule = if events > changes { Rule::EventOnce } else { Rule::EventBeforeData };
                let what = format!("{events} events for {changes} changes of {path}");
                verdict.report(rule, what, &[earlier, op]);
            }
        }
    }
}
