//! Measures the cost of an attack: the server's memory, and the waits of two other clients with
//! small requests. One reads and one writes, so that a waiting write does not hold up the reads.
//!
//! A wait is counted in ordinary reads: how many the server could have answered with the work that it
//! did meanwhile. So a slow machine has the same bounds as a quick one.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use zabkeeper::client::{RawConnection, new_session_request};
use zabkeeper::jute::Jute;
use zabkeeper::proto::OpCode;
use zabkeeper::proto::messages::{GetDataRequest, SetDataRequest};

use crate::support::server::{Setup, Target, TestServer};

pub const MIB: u64 = 1 << 20;
/// A bound for the waits of others, in ordinary reads. A healthy server needs at most a fifth of it,
/// which leaves room for the cost of a read to vary with the machine's load.
pub const SOON: u64 = 20_000;

/// The interval of reading the memory, and the pause of a client between its rounds.
const INTERVAL: Duration = Duration::from_millis(5);
/// The probing client gives up on an answer after this long, and fails the test.
const PROBE_TIMEOUT: Duration = Duration::from_secs(180);

/// A server is blocked if it neither computes nor waits for a core for this long.
const BLOCKED: Duration = Duration::from_secs(10);

/// The CPU time of an undisturbed server for one small read of a client that waits for each answer.
static ORDINARY_READ: LazyLock<Duration> = LazyLock::new(|| {
    const READS: u32 = 5000;
    let server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let mut client = ProbingClient::new(&server);
    let request = GetDataRequest { path: client.path.clone(), watch: false };
    let before = cpu_time(client.pid);
    for _ in 0..READS {
        assert_eq!(client.connection.call(1, OpCode::GetData, &request).unwrap().header.err, 0);
    }
    (cpu_time(client.pid) - before) / READS
});

fn in_reads(work: Duration) -> u64 {
    work.div_duration_f64(*ORDINARY_READ) as u64
}

/// The time that the server makes a client wait. A busy machine makes clients wait too, but gives
/// the server no CPU time meanwhile. So a wait counts only as far as the server has computed during
/// it, unless the server was blocked.
struct Wait {
    pid: u32,
    start: Instant,
    cpu_time: Duration,
}

impl Wait {
    fn begin(pid: u32) -> Wait {
        Wait { pid, cpu_time: cpu_time(pid), start: Instant::now() }
    }

    fn end(self) -> Duration {
        let waited = self.start.elapsed();
        let work = waited.min(cpu_time(self.pid) - self.cpu_time);
        let is_blocked = waited > BLOCKED && waited > BLOCKED + work + run_queue_time(self.pid);
        if is_blocked { waited } else { work }
    }
}

/// How long the threads of a process have waited for a core.
fn run_queue_time(pid: u32) -> Duration {
    let threads =
        std::fs::read_dir(format!("/proc/{pid}/task")).expect("the server runs").flatten();
    let stats = threads.filter_map(|it| std::fs::read_to_string(it.path().join("schedstat")).ok());
    Duration::from_nanos(
        stats.map(|it| it.split(' ').nth(1).unwrap().parse::<u64>().unwrap()).sum(),
    )
}

/// The user and system time of all threads of a process.
fn cpu_time(pid: u32) -> Duration {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).expect("the server runs");
    let fields = stat.rsplit_once(") ").unwrap().1.split(' ');
    let ticks: u64 = fields.skip(11).take(2).map(|ticks| ticks.parse::<u64>().unwrap()).sum();
    Duration::from_millis(ticks * 10)
}

/// The cost of an attack.
#[derive(Debug, Clone, Copy)]
pub struct AttackCost {
    /// By how many bytes the server's own memory (without mapped files) grew at its highest.
    pub memory_bytes: u64,
    /// The longest wait for a ping or a getData of another client, in ordinary reads.
    pub read_wait: u64,
    /// The same for a setData.
    pub write_wait: u64,
}

impl AttackCost {
    /// Fails the test when the attack cost more than `memory_bytes`, or anybody waited longer than `wait`.
    #[track_caller]
    pub fn assert_within(&self, memory_bytes: u64, wait: u64) {
        eprintln!("{self:?}; a read takes {:?}", *ORDINARY_READ);
        let is_within =
            self.memory_bytes <= memory_bytes && self.read_wait <= wait && self.write_wait <= wait;
        assert!(is_within, "more than {memory_bytes} bytes or {wait} reads: {self:?}");
    }
}

/// Runs `attack` while another client pings, reads and writes a small node of its own.
pub fn measure_cost(server: &TestServer, attack: impl FnOnce()) -> AttackCost {
    let pid = server.pid().expect("the server runs");
    let before = anonymous_bytes(pid);
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let memory = scope.spawn(|| {
            let mut highest = before;
            while !is_over.load(Ordering::Relaxed) {
                highest = highest.max(anonymous_bytes(pid));
                thread::park_timeout(INTERVAL);
            }
            highest - before
        });
        let clients = [ProbingClient::read as Probe, ProbingClient::write].map(|probe| {
            let (mut client, is_over) = (ProbingClient::new(server), &is_over);
            scope.spawn(move || {
                let mut longest = Duration::ZERO;
                // At least one round after the attack: its last request may still be in flight.
                loop {
                    let is_last = is_over.load(Ordering::Relaxed);
                    longest = longest.max(probe(&mut client));
                    if is_last {
                        return longest;
                    }
                    thread::park_timeout(INTERVAL);
                }
            })
        });
        // A failed attack must end the threads as well, or the test would hang.
        let attacked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(attack));
        is_over.store(true, Ordering::Relaxed);
        let [read_wait, write_wait] =
            clients.map(|client| in_reads(client.join().expect("the probing client was served")));
        let memory_bytes = memory.join().expect("the memory was read");
        if let Err(failure) = attacked {
            std::panic::resume_unwind(failure);
        }
        AttackCost { memory_bytes, read_wait, write_wait }
    })
}

/// Memory that belongs to no file: the log's mapped pages are the page cache's.
fn anonymous_bytes(pid: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"));
    let kib = line.and_then(|line| line.trim().strip_suffix(" kB")?.parse::<u64>().ok());
    kib.unwrap_or(0) * 1024
}

type Probe = fn(&mut ProbingClient) -> Duration;

struct ProbingClient {
    connection: RawConnection,
    pid: u32,
    path: String,
    xid: i32,
}

impl ProbingClient {
    fn new(server: &TestServer) -> ProbingClient {
        let mut connection = RawConnection::connect(server.addr(), PROBE_TIMEOUT).unwrap();
        let session = connection.handshake(&new_session_request(600_000)).unwrap();
        let path = format!("/probing-{:x}", session.session_id.0);
        let pid = server.pid().expect("the server runs");
        let mut client = ProbingClient { connection, pid, path, xid: 0 };
        let create =
            crate::support::peer::create(&client.path, "", zabkeeper::proto::Acl::open_unsafe(), 0);
        client.ask(OpCode::Create, &create);
        client
    }

    fn ask(&mut self, op: OpCode, body: &impl Jute) -> Duration {
        self.xid += 1;
        let wait = Wait::begin(self.pid);
        let reply = self.connection.call(self.xid, op, body).expect("the probing client is served");
        assert_eq!(reply.header.err, 0);
        wait.end()
    }

    /// The longer one of the waits for a ping and a getData.
    fn read(&mut self) -> Duration {
        let wait = Wait::begin(self.pid);
        self.connection.send_ping().unwrap();
        self.connection.read_reply().expect("the probing client's ping is answered");
        let ping = wait.end();
        let path = self.path.clone();
        ping.max(self.ask(OpCode::GetData, &GetDataRequest { path, watch: false }))
    }

    /// The wait for a setData.
    fn write(&mut self) -> Duration {
        let (path, data, version) = (self.path.clone(), Some(vec![1].into()), -1);
        self.ask(OpCode::SetData, &SetDataRequest { path: path.into(), data, version })
    }
}
