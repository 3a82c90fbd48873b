//! A history as calls on versioned registers, for a checker of linearizability that is not ours
//! (`tests/porcupine`). It leaves out the zxids, on which our own rules rely.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};

use super::history::{History, Node, Operation, Request};
use super::plan::{PAIR, PAIR_PARENT, REGISTERS};
use crate::proto::Code;

impl History {
    /// The writes, and the reads that follow a `sync` on their connection. Such a read begins with
    /// that `sync`. The two znodes that only a multi sets count as one register.
    pub fn register_calls(&self) -> Vec<Value> {
        let mut syncs = BTreeMap::new();
        let mut calls = Vec::new();
        for op in self.log.operations.iter().filter(|op| !op.is_read_only) {
            let connection = (op.client, op.connection);
            match &op.request {
                Request::Sync if op.answered(Code::Ok).is_some() => {
                    syncs.insert(connection, op.sent);
                }
                Request::Set { path, value, version } => {
                    calls.push(write(op, path, *value, *version))
                }
                Request::SetPair { value, must_fail: false } => {
                    calls.push(write(op, PAIR_PARENT, *value, -1))
                }
                Request::Get { .. } | Request::GetPair => {
                    if let Some((sent, answer)) = syncs.get(&connection).zip(op.answered(Code::Ok))
                    {
                        calls.extend(
                            answer.nodes.iter().filter_map(|it| read(it, *sent, answer.at)),
                        );
                    }
                }
                _ => {}
            }
        }
        calls
    }
}

fn write(op: &Operation, register: &str, value: u64, expected: i32) -> Value {
    let answer = op.answer.as_ref();
    let kind = match answer.map(|answer| answer.code) {
        Some(Code::Ok) => "write",
        Some(Code::BadVersion) => "refused",
        _ => "unknown",
    };
    json!({
        "kind": kind,
        "register": register,
        "value": value,
        "expected": expected,
        "version": answer.and_then(|it| it.nodes.first()).map(|node| node.stat.version),
        "sent": op.sent.as_nanos(),
        "answered": answer.map(|answer| answer.at.as_nanos()),
    })
}

fn read(node: &Node, sent: Duration, answered: Duration) -> Option<Value> {
    let register = match node.path.as_str() {
        path if REGISTERS.contains(&path) => path,
        path if PAIR.contains(&path) => PAIR_PARENT,
        _ => return None,
    };
    Some(json!({
        "kind": "read",
        "register": register,
        "value": node.value,
        "version": node.stat.version,
        "sent": sent.as_nanos(),
        "answered": answered.as_nanos(),
    }))
}
