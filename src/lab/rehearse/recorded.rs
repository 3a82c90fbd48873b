//! A recording in a rehearsal: whether it belongs to the data, and what its replay shows.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;

use super::args::ANSWER_PREFIX;
use super::data_files::Directories;
use super::report::Findings;
use super::resources;
use crate::compare::launch::side::Side;
use crate::compare::recording::MEMORY_FACTOR;
use crate::compare::recording::replay::replay_on_both;
use crate::compare::recording::script::{Replay, replay_of};
use crate::compare::recording::{End, RecordingReader};
use crate::compare::script::Action;
use crate::persistence::LogTail;
use crate::persistence::real_disk::RealDisk;
use crate::proto::{OpCode, Zxid};

/// How many transactions of others may lie between a session's creation and its first reply.
const LEAD_TXNS: i64 = 100_000;
/// The deliberate differences in which zabkeeper refuses nothing that a client can rely on in Java.
const HARMLESS: [&str; 6] = [
    "undecodable-write-zxid",
    "null-acl-in-multi",
    "move-takes-a-zxid",
    "wrong-password-ends-the-owners-connection",
    "surrogate-pairs",
    "pipelined-after-set-acl",
];

pub(super) struct Recording {
    replay: Replay,
    /// The last transaction before its first request.
    pub start: Zxid,
}

impl Recording {
    pub(super) fn read(file: &Path) -> anyhow::Result<Recording> {
        resources::check_memory(MEMORY_FACTOR * file.metadata()?.len())?;
        let mut reader = RecordingReader::open(file)?;
        let mut replay = replay_of(reader.by_ref())?;
        if let Some(End::Torn(bytes)) = reader.end() {
            replay.left_out.push(format!("the recording is cut off after {bytes} bytes"));
        }
        // Words describe the process, which differs between the copies. Awaited events came from an
        // expiry or from another client, and would never come. The steps keep their numbers.
        for step in &mut replay.script.steps {
            if matches!(step.action, Action::Word(_) | Action::Event(_)) {
                step.action = Action::Wait(Duration::ZERO);
            }
        }
        ensure!(
            !replay.answers.is_empty(),
            "it has no reply about a znode. TLS cannot be replayed"
        );
        Ok(Recording { start: Zxid(replay.start_zxid.unwrap_or(0)), replay })
    }

    /// Whether these logs have a transaction of a recorded session. Another ensemble may well have the
    /// same znodes and zxids, but not the same session ids.
    pub(super) fn is_logged_in(&self, files: &Directories) -> anyhow::Result<bool> {
        for file in files.logs_from(Zxid(self.start.0 - LEAD_TXNS))? {
            let mut log = LogTail::open(&RealDisk, file, 0)?;
            while log.next_record()?.is_some() {
                if self.replay.sessions.contains(&log.entry()?.header.client_id.0) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Whether any server would have logged something of it, even one with local sessions.
    pub(super) fn has_writes(&self) -> bool {
        self.replay.script.steps.iter().any(|step| {
            matches!(&step.action, Action::Send(call) if OpCode::from_i32(call.request.op()).is_some_and(OpCode::is_change))
        })
    }

    /// The differences are named by operation, because requests and replies hold values.
    pub(super) fn replay(&self, java: &Side, ours: &Side, percent: u8) -> anyhow::Result<Findings> {
        let replayed = replay_on_both(&self.replay, java, ours)?;
        let mut found = Findings { warnings: self.replay.left_out.clone(), ..Findings::default() };
        if !self.replay.left_out.is_empty() {
            found.gaps.push("a part of the recording".to_owned());
        }
        if let Err(why) = replayed.check_as_recorded(percent) {
            let causes = "The client may use SASL, or depend on clients that were not recorded";
            found.problems.push(format!("{why}. {causes}"));
        }
        let mut kinds = BTreeMap::new();
        for one in &replayed.compared.differences {
            let kind = (self.operation(one.step), one.deliberate.map(|entry| entry.id));
            kinds.entry(kind).or_insert((one.step + 1, 0)).1 += 1;
        }
        for ((operation, deliberate), (line, count)) in kinds {
            let text = format!("{count} answers to {operation} differ, the first at step {line}");
            match deliberate {
                Some(id) if HARMLESS.contains(&id) => {
                    found.warnings.push(format!("{text}, on purpose: {id}"))
                }
                Some(id) => {
                    let name = format!("{}{id}", ANSWER_PREFIX);
                    found
                        .acceptable
                        .push((name, format!("{text}, on purpose: see {id} in differences.md")));
                }
                None => found.problems.push(text),
            }
        }
        found.counts = vec![
            ("replies", replayed.recorded as u64),
            ("as recorded", replayed.as_recorded as u64),
            ("differences", replayed.compared.differences.len() as u64),
        ];
        Ok(found)
    }

    fn operation(&self, step: usize) -> String {
        let op = match self.replay.script.steps.get(step).map(|step| &step.action) {
            Some(Action::Send(call)) => OpCode::from_i32(call.request.op()),
            _ => None,
        };
        op.map_or("connects, closes or waits".to_owned(), |op| format!("{op:?}"))
    }
}
