//! The client of `write IDS during STEP`, which creates one znode after the other on its own thread.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use crossbeam_channel::{RecvTimeoutError, Sender, bounded};

use crate::client::{ClientError, Endpoint, ZooKeeper};
use crate::ensemble::session::MovingSession;
use crate::proto::{Acl, Code, CreateMode};

const ROOT: &str = "/story-writes";
/// So the messages of some minutes fit into a recording.
const PAUSE: Duration = Duration::from_millis(20);
/// It outlasts any step.
const SESSION_TIMEOUT_MS: i32 = 3_600_000;
/// After that the writer goes to its next server, as at a paused one.
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// Dropping it ends the writes.
pub(super) struct Writer {
    running: Sender<()>,
    thread: JoinHandle<Writes>,
}

#[derive(Default)]
pub(super) struct Writes {
    /// The names of the znodes.
    pub acknowledged: BTreeSet<String>,
    pub failed: usize,
}

impl Writer {
    /// Returns after its first write. The names of its znodes begin with `line`.
    pub(super) fn start(servers: &[SocketAddr], line: usize, timeout: Duration) -> Result<Writer> {
        let first = *servers.first().context("no server is named")?;
        let mut zk = ZooKeeper::connect(first, SESSION_TIMEOUT_MS, timeout)?;
        let mut writes = Writes::default();
        match create(&mut zk, ROOT) {
            Ok(()) | Err(ClientError::Code(Code::NodeExists)) => {}
            Err(error) => return Err(error.into()),
        }
        create(&mut zk, &format!("{ROOT}/{line}"))?;
        writes.acknowledged.insert(line.to_string());
        let endpoints = Vec::from_iter(servers.iter().map(|addr| Endpoint::from(*addr)));
        let (running, ended) = bounded(0);
        let thread = thread::spawn(move || {
            let mut session = MovingSession::new(&endpoints, 0, SESSION_TIMEOUT_MS, ANSWER_MAX);
            for name in (1..).map(|number| format!("{line}-{number}")) {
                match session.call(|zk| create(zk, &format!("{ROOT}/{name}"))) {
                    Ok(()) => drop(writes.acknowledged.insert(name)),
                    Err(_) => writes.failed += 1,
                }
                if ended.recv_timeout(PAUSE) != Err(RecvTimeoutError::Timeout) {
                    break;
                }
            }
            writes
        });
        Ok(Writer { running, thread })
    }

    pub(super) fn finish(self) -> Result<Writes> {
        drop(self.running);
        self.thread.join().map_err(|_| anyhow!("the writer has died"))
    }
}

/// Whether timing decides about a znode, which is then not compared.
pub(super) fn owns(path: &str) -> bool {
    path.strip_prefix(ROOT).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Fails if the server lacks one of these writes.
pub(super) fn check(zk: &mut ZooKeeper, acknowledged: &BTreeSet<String>) -> Result<()> {
    if acknowledged.is_empty() {
        return Ok(());
    }
    let present = match zk.children(ROOT, false) {
        Err(ClientError::Code(Code::NoNode)) => BTreeSet::new(),
        children => BTreeSet::from_iter(children?),
    };
    let lost = acknowledged.difference(&present).count();
    ensure!(lost == 0, "{lost} of {} acknowledged writes are lost", acknowledged.len());
    Ok(())
}

fn create(zk: &mut ZooKeeper, path: &str) -> Result<(), ClientError> {
    zk.create(path, None, &Acl::open_unsafe(), CreateMode::Persistent).map(drop)
}
