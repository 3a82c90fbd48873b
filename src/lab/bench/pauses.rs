//! Measures the latency of each second under a fixed rate, also across the failure of a server.
//!
//! Each session reads and writes in turn, and a latency counts from when the request was due. If its
//! connection breaks, the session moves to the next server and repeats the request there.

use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::json;

use super::args::PausesArgs;
use super::report::Report;
use crate::client::ClientError;
use crate::common::time::wall_ms;
use crate::ensemble::session::MovingSession;
use crate::loadgen::control::{Control, Monitoring};
use crate::loadgen::outcome::Outcome;
use crate::loadgen::requests::node_path;
use crate::loadgen::setup::{self, Setup};

const SECOND_NS: u64 = 1_000_000_000;
/// The requests that are due get so much time after the end.
const DRAIN_NS: u64 = 10 * SECOND_NS;
/// The pause before the next server is tried.
const RETRY: Duration = Duration::from_millis(20);

pub(super) fn pauses(args: &PausesArgs) -> anyhow::Result<Report> {
    let servers = args.common.security.servers(&args.servers)?;
    let setup = Setup::new(&servers, args.session_timeout, &args.common.root, "pauses")?;
    setup.create_nodes(args.nodes, args.size as usize)?;
    setup::catch_up(&servers, args.session_timeout)?;

    // Java's client gives a silent server up after two thirds of the session's timeout.
    let timeout = Duration::from_millis(args.session_timeout.unsigned_abs().into()) * 2 / 3;
    let longest_ns: Vec<AtomicU64> = (0..args.duration).map(|_| AtomicU64::new(0)).collect();
    let clients = (0..args.sessions).map(|index| Client {
        args,
        dir: setup.dir(),
        index,
        session: MovingSession::new(&servers, index as usize, args.session_timeout, timeout),
        data: vec![b'x'; args.size as usize],
        longest_ns: &longest_ns,
        outcome: Outcome::default(),
    });
    let warmup = Duration::try_from_secs_f64(args.warmup)?;
    let began_unix_s = wall_ms().0 as f64 / 1000.0 + args.warmup;
    let control = Control::start(warmup, Duration::from_secs(args.duration), None);
    let mut measured = control.run(clients, Client::run, Monitoring::default())?;
    if let Err(error) = setup.remove() {
        measured.outcome.problems.push(format!("{error:#}"));
    }

    let parameters = vec![
        ("workload", json!("pauses")),
        ("servers", json!(args.servers)),
        ("sessions", json!(args.sessions)),
        ("rate", json!(args.rate)),
        ("nodes", json!(args.nodes)),
        ("size", json!(args.size)),
    ];
    let timeline = longest_ns.into_iter().enumerate().map(|(second, longest_ns)| {
        json!({ "second": second, "longest_us": longest_ns.into_inner() / 1000 })
    });
    let mut report = Report::new(parameters, "requests", measured);
    report.extras.push(("began_unix_s", began_unix_s));
    report.details.push(("timeline", timeline.collect()));
    Ok(report)
}

struct Client<'a> {
    args: &'a PausesArgs,
    dir: &'a str,
    index: u32,
    session: MovingSession,
    data: Vec<u8>,
    /// For each measured second, the longest latency of the requests that were due in it.
    longest_ns: &'a [AtomicU64],
    outcome: Outcome,
}

impl Client<'_> {
    fn run(mut self, control: &Control) -> Outcome {
        for round in 0.. {
            let number = round * u64::from(self.args.sessions) + u64::from(self.index);
            let due = (number as f64 * 1e9 / f64::from(self.args.rate)) as u64;
            if due >= control.measure_until() {
                break;
            }
            thread::sleep(Duration::from_nanos(due.saturating_sub(control.now())));
            let is_write = (round + u64::from(self.index)).is_multiple_of(2);
            self.request(control, &node_path(self.dir, number % self.args.nodes), is_write);
            self.record(control, due);
        }
        self.session.close();
        self.outcome
    }

    /// Repeats the request until a server answers it, or the time is over.
    fn request(&mut self, control: &Control, path: &str, is_write: bool) {
        while control.now() < control.measure_until().saturating_add(DRAIN_NS) {
            let result = if is_write {
                self.session.call(|zk| zk.set(path, Some(&self.data), -1).map(drop))
            } else {
                self.session.call(|zk| zk.get(path, false).map(drop))
            };
            match result {
                Ok(()) => return control.count_answers(&mut self.outcome, 1, control.now()),
                Err(ClientError::Code(code)) => return self.outcome.error(code as i32),
                Err(error @ ClientError::SessionExpired) => self.outcome.lost(&error),
                Err(_) => thread::sleep(RETRY),
            }
        }
        self.outcome.unanswered += 1;
    }

    #[expect(clippy::indexing_slicing, reason = "each measured second has an element")]
    fn record(&mut self, control: &Control, due: u64) {
        if !control.is_measured(due) {
            return;
        }
        let latency = control.now().saturating_sub(due);
        self.outcome.latencies.record(latency);
        let second = (due - control.measure_from()) / SECOND_NS;
        self.longest_ns[second as usize].fetch_max(latency, Ordering::Relaxed);
    }
}
