//! Measures what clients notice of a command that changes the leader, or stops a server.
//!
//! The clients take turns on a fixed schedule, and each alternates between a write and a read. One
//! thread drives them all, and another waits for the command.

mod client;
mod tally;

use std::process::{Command, Output, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, ensure};
use serde_json::{Value, json};

use self::client::{Client, Shared};
use self::tally::Tally;
use super::args::MaintenanceArgs;
use super::argument_error::ArgumentError;
use super::report::Report;
use super::security_args::server_names;
use crate::client::Endpoint;
use crate::loadgen::control::Measured;
use crate::loadgen::link::Scratch;
use crate::loadgen::outcome::Outcome;
use crate::loadgen::poller::Poller;
use crate::loadgen::requests::{data, node_path};
use crate::loadgen::sessions::{close_sessions, open_sessions};
use crate::loadgen::setup::{self, Setup};
use crate::proto::messages::SetDataRequest;

/// The data bytes of a node.
const NODE_BYTES: usize = 100;
/// The time after a command within which all clients must be back and a write must succeed.
const RECOVERY_NANOS_MAX: u64 = 60_000_000_000;

/// Runs the clients and the command, and measures.
pub fn maintenance(args: &MaintenanceArgs) -> anyhow::Result<Report> {
    ensure!(
        args.common.security.login(&args.servers).is_none()
            && args.common.security.auth_file.is_none(),
        ArgumentError("--auth-file or --sasl does not go with sessions that come back")
    );
    let servers = args.common.security.servers(&args.servers)?;
    let names: Vec<&str> = server_names(&args.servers).collect();
    let setup = Setup::new(&servers, args.session_timeout, &args.common.root, "maintenance")?;
    setup.create_nodes(u64::from(args.sessions), NODE_BYTES)?;
    setup::catch_up(&servers, args.session_timeout)?;
    let mut load = Load::start(args, &servers, setup.dir())?;

    // The times of the first half show only that all clients set their watches at once.
    load.run_for(nanos(args.warmup)? / 2)?;
    (load.shared.tally.write_gap_ns, load.shared.tally.slowest_write_ns) = (0, 0);
    load.run_for(nanos(args.warmup)? / 2)?;
    let warmup = std::mem::take(&mut load.shared.tally);
    let (mut runs, mut total, mut problems) = (Vec::new(), Tally::default(), Vec::new());
    for number in 1..=args.runs {
        let output = load.run_command(&args.command, number)?;
        if !output.status.success() {
            problems.push(format!("run {number} of the command: {}", output.status));
        }
        let has_recovered = load.await_recovery()?;
        load.run_for(nanos(args.pause)?)?;
        if number == args.runs {
            // A lost watch shows when its node has been written and then read.
            load.run_for(4 * load.round_ns())?;
        }
        let mut tally = std::mem::take(&mut load.shared.tally);
        for server in stopped_servers(&String::from_utf8_lossy(&output.stdout), &names)? {
            tally.mark_stopped(server);
        }
        total.add(&tally);
        runs.push(tally.to_json(&names));
        if !has_recovered {
            problems.push(format!("the service is not back a minute after run {number}"));
            break;
        }
    }

    let seconds = load.origin.elapsed().as_secs_f64();
    close_sessions(load.clients.into_iter().filter_map(Client::into_link));
    problems.extend(setup.remove().err().map(|error| format!("{error:#}")));
    let missed = warmup.missed_events + total.missed_events;
    problems.extend((missed > 0).then(|| format!("{missed} missed events")));
    let outcome = Outcome { problems, stall_max_ns: total.write_gap_ns, ..load.shared.outcome };
    let parameters: Vec<(&'static str, Value)> = vec![
        ("workload", json!("maintenance")),
        ("servers", json!(args.servers)),
        ("sessions", json!(args.sessions)),
        ("rate", json!(args.rate)),
        ("command", json!(args.command)),
    ];
    let mut report =
        Report::new(parameters, "ops", Measured { outcome, seconds, usage: None, warmed: None });
    report.details = vec![
        ("warmup", warmup.to_json(&names)),
        ("runs", Value::Array(runs)),
        ("total", total.to_json(&names)),
    ];
    Ok(report)
}

fn nanos(seconds: f64) -> anyhow::Result<u64> {
    Ok(Duration::try_from_secs_f64(seconds)?.as_nanos().try_into()?)
}

/// The indexes of the servers that the command names in lines `stopped HOST:PORT`.
fn stopped_servers(output: &str, names: &[&str]) -> anyhow::Result<Vec<usize>> {
    let index = |name: &str| {
        let index = names.iter().position(|known| *known == name);
        index.with_context(|| format!("the command has stopped {name}, which --servers lacks"))
    };
    output.lines().filter_map(|line| line.strip_prefix("stopped ")).map(index).collect()
}

/// The clients and their schedule.
struct Load<'a> {
    clients: Vec<Client>,
    shared: Shared<'a>,
    scratch: Scratch,
    origin: Instant,
    /// The time from one client's turn to the next one's.
    turn_ns: u64,
    /// The number of turns so far.
    turns: u64,
}

impl<'a> Load<'a> {
    fn start(args: &MaintenanceArgs, servers: &'a [Endpoint], dir: &str) -> anyhow::Result<Self> {
        let count = u64::from(args.sessions);
        let turn_ns = nanos(0.5 / args.rate)?.max(1);
        let sessions = open_sessions(servers, args.sessions as usize, args.session_timeout)?;
        let granted_ms = sessions.iter().map(|it| it.granted.timeout_ms).min().unwrap_or(0);
        ensure!(
            turn_ns.saturating_mul(3 * count) <= nanos(f64::from(granted_ms) / 1000.0)?,
            "--rate is too low to keep sessions of {granted_ms} ms alive"
        );
        let (tally, outcome) = (Tally::default(), Outcome::default());
        let mut shared =
            Shared { servers, poller: Poller::new()?, tally, outcome, last_write_ns: 0 };
        let mut clients = Vec::new();
        for (number, session) in (0..count).zip(sessions) {
            let (path, data) = (node_path(dir, number).into(), Some(data(NODE_BYTES)));
            let write = SetDataRequest { path, data, version: -1 };
            let watched = node_path(dir, (number + 1) % count);
            clients.push(Client::new(clients.len(), session, &write, watched, &mut shared)?);
        }
        let (scratch, origin) = (Scratch::default(), Instant::now());
        Ok(Load { clients, shared, scratch, origin, turn_ns, turns: 0 })
    }

    fn now_ns(&self) -> u64 {
        self.origin.elapsed().as_nanos() as u64
    }

    /// The time between two turns of one client.
    fn round_ns(&self) -> u64 {
        self.turn_ns * self.clients.len() as u64
    }

    /// Handles replies, then the turns that are due. In this order a client does not write into a
    /// connection whose end has already arrived.
    fn step(&mut self) -> anyhow::Result<()> {
        let wait_ns = (self.turns * self.turn_ns).saturating_sub(self.now_ns());
        for ready in self.shared.poller.wait(wait_ns)? {
            let now_ns = self.now_ns();
            if let Some(client) = self.clients.get_mut(ready.index) {
                client.receive(&mut self.scratch, now_ns, &mut self.shared)?;
            }
        }
        let (now_ns, count) = (self.now_ns(), self.clients.len() as u64);
        if self.turns * self.turn_ns <= now_ns {
            let (round, index) = (self.turns / count, self.turns % count);
            if let Some(client) = self.clients.get_mut(index as usize) {
                client.take_turn((round + index) % 2 == 0, now_ns, &mut self.shared);
            }
            self.turns += 1;
        }
        Ok(())
    }

    fn run_for(&mut self, time_ns: u64) -> anyhow::Result<()> {
        let end_ns = self.now_ns() + time_ns;
        while self.now_ns() < end_ns {
            self.step()?;
        }
        Ok(())
    }

    /// Keeps the clients going while the command runs.
    fn run_command(&mut self, line: &str, number: u32) -> anyhow::Result<Output> {
        let mut command = Command::new("sh");
        command.args(["-c", line]).env("RUN", number.to_string()).stderr(Stdio::inherit());
        thread::scope(|scope| {
            let thread = thread::Builder::new().name("bench".to_owned());
            let running = thread.spawn_scoped(scope, || command.output())?;
            while !running.is_finished() {
                self.step()?;
            }
            running.join().map_err(|_| anyhow!("a worker panicked"))?.context("--command")
        })
    }

    /// Runs until a write has succeeded and all clients have a server. False if that takes too long.
    fn await_recovery(&mut self) -> anyhow::Result<bool> {
        let began_ns = self.now_ns();
        while self.shared.last_write_ns <= began_ns || self.clients.iter().any(Client::is_away) {
            let now_ns = self.now_ns();
            if now_ns - began_ns > RECOVERY_NANOS_MAX {
                let Shared { tally, last_write_ns, .. } = &mut self.shared;
                tally.write_gap_ns = tally.write_gap_ns.max(now_ns - *last_write_ns);
                return Ok(false);
            }
            self.step()?;
        }
        Ok(true)
    }
}
