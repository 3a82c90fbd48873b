//! Finds out whether a leader that was paused and replaced answers `sync`, and then a stale read.
//!
//! The requests are sent during the pause, after the next leader has committed a write. So they wait
//! in the old leader's sockets when it wakes up, and compete with its noticing the change.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use signal_hook::low_level::emulate_default_handler;

use super::args::ReplacedLeaderArgs;
use super::report::Report;
use crate::client::{ClientError, Endpoint, ZooKeeper};
use crate::loadgen::control::Measured;
use crate::loadgen::outcome::Outcome;
use crate::loadgen::requests::node_path;
use crate::loadgen::setup::Setup;
use crate::proto::messages::{GetDataRequest, GetDataResponse, SyncRequest};
use crate::proto::{OpCode, Zxid};

/// The timeout of the sessions, and the longest wait for the next leader or for an answer.
const TIMEOUT: Duration = Duration::from_secs(60);
const SESSION_TIMEOUT_MS: i32 = 60_000;
/// The time to wait for one of the other servers.
const ATTEMPT: Duration = Duration::from_secs(1);
/// The pause between attempts.
const RETRY: Duration = Duration::from_millis(20);

/// A stopped process. It continues when this is dropped.
pub(super) struct Paused(Pid);

impl Paused {
    pub(super) fn new(pid: Pid) -> anyhow::Result<Paused> {
        // A signal that ends this program runs no destructor.
        let mut signals = Signals::new([SIGHUP, SIGINT, SIGTERM])?;
        kill_process(pid, Signal::STOP).context("cannot pause the process")?;
        let paused = Paused(pid);
        thread::Builder::new().name("SignalHandler".to_owned()).spawn(move || {
            signals.forever().try_for_each(|signal| {
                drop(Paused(pid));
                emulate_default_handler(signal)
            })
        })?;
        Ok(paused)
    }
}

impl Drop for Paused {
    fn drop(&mut self) {
        // This fails only if the process has ended.
        let _ = kill_process(self.0, Signal::CONT);
    }
}

/// Pauses the leader once, and counts the answers of all sessions.
pub fn replaced_leader(args: &ReplacedLeaderArgs) -> anyhow::Result<Report> {
    let leader =
        args.common.security.servers(&args.leader)?.into_iter().next().context("no leader")?;
    let others = args.common.security.servers(&args.others)?;
    let pid = i32::try_from(args.pid).ok().and_then(Pid::from_raw);
    let pid = pid.with_context(|| format!("--pid {}: not a process id", args.pid))?;
    let setup = Setup::new(&others, SESSION_TIMEOUT_MS, &args.common.root, "replaced-leader")?;
    setup.create_nodes(1, 0)?;
    let path = node_path(setup.dir(), 0);
    let connect = |_| ZooKeeper::connect(&leader, SESSION_TIMEOUT_MS, TIMEOUT);
    let mut clients = (0..args.sessions).map(connect).collect::<Result<Vec<_>, _>>()?;
    let before = clients.first_mut().context("no sessions")?.set(&path, None, -1)?.mzxid;

    let began = Instant::now();
    let paused = Paused::new(pid)?;
    let written = write_in_later_epoch(&others, &path, before)?;
    let send = |zk: &mut ZooKeeper| {
        let sync = zk.send(OpCode::Sync, &SyncRequest { path: Some(path.as_str().into()) })?;
        Ok((sync, zk.send(OpCode::GetData, &GetDataRequest { path: path.clone(), watch: false })?))
    };
    let xids = clients.iter_mut().map(send).collect::<Result<Vec<_>, ClientError>>();
    let xids = xids.context("the server at --leader is not the paused one")?;
    drop(paused);

    let (mut stale, mut fresh, mut refused) = (0_u32, 0_u32, 0_u32);
    for (mut zk, (sync, read)) in clients.into_iter().zip(xids) {
        let synced = zk.receive(sync).and_then(|reply| ClientError::check(reply.header.err));
        match synced.and_then(|()| zk.receive(read)?.decode::<GetDataResponse>()) {
            Ok(response) if response.stat.mzxid < written => stale += 1,
            Ok(_) => fresh += 1,
            Err(_) => refused += 1,
        }
    }
    let seconds = began.elapsed().as_secs_f64();
    let mut outcome = Outcome { completed: args.sessions.into(), ..Outcome::default() };
    outcome.problems.extend(setup.remove().err().map(|error| format!("{error:#}")));
    let parameters = vec![
        ("workload", json!("replaced-leader")),
        ("leader", json!(args.leader)),
        ("sessions", json!(args.sessions)),
    ];
    let mut report =
        Report::new(parameters, "tries", Measured { outcome, seconds, usage: None, warmed: None });

    report.details =
        vec![("stale", json!(stale)), ("fresh", json!(fresh)), ("refused", json!(refused))];
    Ok(report)
}

/// Writes until a leader after that of `before` has committed it. Returns the zxid.
fn write_in_later_epoch(servers: &[Endpoint], path: &str, before: Zxid) -> anyhow::Result<Zxid> {
    let deadline = Instant::now() + TIMEOUT;
    let write = |server| {
        let mut zk = ZooKeeper::connect(server, SESSION_TIMEOUT_MS, ATTEMPT)?;
        let zxid = zk.set(path, None, -1)?.mzxid;
        zk.close().map(|()| zxid)
    };
    for server in servers.iter().cycle().take_while(|_| Instant::now() < deadline) {
        match write(server) {
            Ok(zxid) if zxid.epoch() > before.epoch() => return Ok(zxid),
            _ => thread::sleep(RETRY),
        }
    }
    bail!("no other leader after {} s: is --pid the leader's?", TIMEOUT.as_secs())
}
