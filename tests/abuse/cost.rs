//! Measures the server's memory during an attack, while two other clients must get their answers.
//! One reads and one writes, so that a waiting write does not hold up the reads. How long they wait
//! is a matter of the benchmark's group `pauses`.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use zabkeeper::client::{RawConnection, new_session_request};
use zabkeeper::jute::Jute;
use zabkeeper::proto::OpCode;
use zabkeeper::proto::messages::{GetDataRequest, SetDataRequest};

use crate::support::server::TestServer;

pub const MIB: u64 = 1 << 20;

/// The interval of reading the memory, and the pause of a client between its rounds.
const INTERVAL: Duration = Duration::from_millis(5);
/// The probing client gives up on an answer after this long, and fails the test.
const PROBE_TIMEOUT: Duration = Duration::from_secs(180);

/// The cost of an attack.
#[derive(Debug, Clone, Copy)]
pub struct AttackCost {
    /// By how many bytes the server's own memory (without mapped files) grew at its highest.
    pub memory_bytes: u64,
}

impl AttackCost {
    /// Fails the test when the attack cost more than `memory_bytes`.
    #[track_caller]
    pub fn assert_memory_within(&self, memory_bytes: u64) {
        assert!(self.memory_bytes <= memory_bytes, "more than {memory_bytes} bytes: {self:?}");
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
                // At least one round after the attack: its last request may still be in flight.
                loop {
                    let is_last = is_over.load(Ordering::Relaxed);
                    probe(&mut client);
                    if is_last {
                        return;
                    }
                    thread::park_timeout(INTERVAL);
                }
            })
        });
        // A failed attack must end the threads as well, or the test would hang.
        let attacked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(attack));
        is_over.store(true, Ordering::Relaxed);
        for client in clients {
            client.join().expect("the probing client was served");
        }
        let memory_bytes = memory.join().expect("the memory was read");
        if let Err(failure) = attacked {
            std::panic::resume_unwind(failure);
        }
        AttackCost { memory_bytes }
    })
}

/// Memory that belongs to no file: the log's mapped pages are the page cache's.
fn anonymous_bytes(pid: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"));
    let kib = line.and_then(|line| line.trim().strip_suffix(" kB")?.parse::<u64>().ok());
    kib.unwrap_or(0) * 1024
}

type Probe = fn(&mut ProbingClient);

struct ProbingClient {
    connection: RawConnection,
    path: String,
    xid: i32,
}

impl ProbingClient {
    fn new(server: &TestServer) -> ProbingClient {
        let mut connection = RawConnection::connect(server.addr(), PROBE_TIMEOUT).unwrap();
        let session = connection.handshake(&new_session_request(600_000)).unwrap();
        let path = format!("/probing-{:x}", session.session_id.0);
        let mut client = ProbingClient { connection, path, xid: 0 };
        let create =
            crate::support::peer::create(&client.path, "", zabkeeper::proto::Acl::open_unsafe(), 0);
        client.ask(OpCode::Create, &create);
        client
    }

    fn ask(&mut self, op: OpCode, body: &impl Jute) {
        self.xid += 1;
        let reply = self.connection.call(self.xid, op, body).expect("the probing client is served");
        assert_eq!(reply.header.err, 0);
    }

    fn read(&mut self) {
        self.connection.send_ping().unwrap();
        self.connection.read_reply().expect("the probing client's ping is answered");
        let path = self.path.clone();
        self.ask(OpCode::GetData, &GetDataRequest { path, watch: false });
    }

    fn write(&mut self) {
        let path = self.path.clone().into();
        let request = SetDataRequest { path, data: Some(vec![1].into()), version: -1 };
        self.ask(OpCode::SetData, &request);
    }
}
