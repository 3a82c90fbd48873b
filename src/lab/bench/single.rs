//! The measurements without sessions: `fdatasync` and `first-read`.

use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, bail};
use serde_json::{Value, json};

use super::args::{FdatasyncArgs, FirstReadArgs};
use super::report::Report;
use crate::client::{ClientError, ZooKeeper};
use crate::loadgen::control::Measured;
use crate::loadgen::outcome::Outcome;
use crate::loadgen::sync_file::SyncFile;
use crate::loadgen::usage::{Usage, thread_cpu_ns};
use crate::proto::{Acl, CreateMode};

/// The number of appends before measuring.
const WARMUP_APPENDS: u32 = 100;
/// The time to wait for a connection. Java's server sometimes never answers one that it accepted
/// while starting.
const ATTEMPT: Duration = Duration::from_secs(2);
/// The pause between attempts to reach a starting server: much shorter than any start.
const RETRY: Duration = Duration::from_millis(1);
/// The session timeout to request.
const SESSION_TIMEOUT_MS: i32 = 30_000;

/// Appends and syncs, one after the other.
pub fn fdatasync(args: &FdatasyncArgs) -> anyhow::Result<Report> {
    let mut file = SyncFile::create(&args.dir, !args.unwritten)?;
    let bytes = vec![1; args.size as usize];
    for _ in 0..WARMUP_APPENDS {
        file.append(&bytes)?;
    }
    let mut outcome = Outcome::default();
    let (start, cpu) = (Instant::now(), thread_cpu_ns());
    while start.elapsed().as_secs_f64() < args.duration {
        let began = Instant::now();
        file.append(&bytes)?;
        let nanos = u64::try_from(began.elapsed().as_nanos()).unwrap_or(u64::MAX);
        outcome.latencies.record(nanos);
        outcome.stall_max_ns = outcome.stall_max_ns.max(nanos);
        outcome.completed += 1;
    }
    outcome.generator_cpu_ns = thread_cpu_ns().saturating_sub(cpu);
    let seconds = start.elapsed().as_secs_f64();
    let parameters: Vec<(&'static str, Value)> = vec![
        ("workload", json!("fdatasync")),
        ("size", json!(args.size)),
        ("blocks", json!(if args.unwritten { "unwritten" } else { "written" })),
    ];
    Ok(Report::new(parameters, "syncs", Measured { outcome, seconds, usage: None, warmed: None }))
}

/// Asks until the server answers.
pub fn first_read(args: &FirstReadArgs) -> anyhow::Result<Report> {
    let start = Instant::now();
    // The time that had passed before this process started.
    let before = match (args.since, SystemTime::now().duration_since(UNIX_EPOCH)) {
        (Some(since), Ok(now)) => {
            Duration::try_from_secs_f64((now.as_secs_f64() - since).max(0.0)).unwrap_or_default()
        }
        _ => Duration::ZERO,
    };
    let timeout = Duration::try_from_secs_f64(args.timeout)?;
    let servers = args.security.servers(&args.server)?;
    let server = servers.first().context("no server")?;
    loop {
        let left = timeout.saturating_sub(start.elapsed());
        let result = ZooKeeper::connect(server, SESSION_TIMEOUT_MS, left.clamp(RETRY, ATTEMPT))
            .and_then(|mut zk| ask(args, &mut zk).map(|()| zk));
        match result {
            Ok(zk) => {
                let elapsed = before + start.elapsed();
                let usage = Usage::of_all(&args.server_pid)?;
                // The answer was measured, so a failure does not matter.
                let _ = zk.close();
                return Ok(first_read_report(args, elapsed, usage));
            }
            Err(error) if start.elapsed() >= timeout => {
                bail!("no answer from {} within {} s: {error}", args.server, args.timeout)
            }
            Err(_) => thread::sleep(RETRY),
        }
    }
}

/// Sends the read or the write.
fn ask(args: &FirstReadArgs, zk: &mut ZooKeeper) -> Result<(), ClientError> {
    if !args.write {
        return zk.get(&args.path, false).map(drop);
    }
    let parent = args.path.rsplit_once('/').map_or("", |(parent, _)| parent);
    let wanted = format!("{parent}/first-write-");
    zk.create(&wanted, None, &Acl::open_unsafe(), CreateMode::EphemeralSequential).map(drop)
}

fn first_read_report(args: &FirstReadArgs, elapsed: Duration, usage: Option<Usage>) -> Report {
    let mut outcome = Outcome { completed: 1, ..Outcome::default() };
    outcome.latencies.record(u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX));
    let usage = usage.map(|usage| (Usage::default(), usage));
    let parameters: Vec<(&'static str, Value)> = vec![
        ("workload", json!(if args.write { "first-write" } else { "first-read" })),
        ("servers", json!(args.server)),
        ("path", json!(args.path)),
    ];
    let seconds = elapsed.as_secs_f64();
    let unit = if args.write { "writes" } else { "reads" };
    Report::new(parameters, unit, Measured { outcome, seconds, usage, warmed: None })
}
