//! Clients that write and read while a test damages the ensemble, and the guarantees that must
//! hold.
//!
//! Each writer has its own node, whose data counts its writes, and a session that it takes from
//! server to server. Checked while it runs: every later read of a client sees its acknowledged
//! writes. An unanswered write may count or not, but a write that was not sent never does. After a
//! sync no read is older than any write that any client was acknowledged before the sync, unless
//! leaders are paused or cut off, or Java's leader answers. Checked afterwards: no acknowledged
//! write is lost, and no session has expired.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant, SystemTime};

use zabkeeper::client::{ClientError, Endpoint, ZooKeeper, four_letter_word};
use zabkeeper::ensemble::session::MovingSession;
use zabkeeper::proto::{Acl, CreateMode};

use crate::harness::cluster::{Cluster, ELECTION_TIMEOUT};

/// Long enough to outlive every election.
const SESSION_MS: i32 = 40_000;

/// A writer that has waited longer than this prints what has kept it.
const WORTH_A_NOTE: Duration = Duration::from_secs(2);

/// The number of failed attempts that it remembers for that.
const NOTES_MAX: usize = 100;

/// The state that all clients share.
struct SharedState {
    servers: Mutex<Vec<SocketAddr>>,
    is_over: AtomicBool,
    /// By writer: the greatest number that was acknowledged.
    acknowledged: Vec<AtomicU64>,
    /// The longest time without an acknowledged write of one writer, ms.
    outage_ms: AtomicU64,
    expired: AtomicU64,
    /// Whether a sync must show all writes that other clients were told of before. A replaced
    /// leader that was paused or cut off, and has not noticed yet, answers a sync from its own
    /// past, as Java's does.
    is_sync_exact: bool,
}

/// Running clients.
pub struct Load {
    shared: Arc<SharedState>,
    threads: Vec<JoinHandle<()>>,
}

/// The result of a run.
#[derive(Debug)]
pub struct Outcome {
    /// Writes that were acknowledged.
    pub writes: u64,
    /// The longest time that a writer waited for the next acknowledgement.
    pub outage: Duration,
    /// Sessions that were told to have expired.
    pub expired: u64,
}

impl Load {
    /// Starts `writers` clients, spread over the servers of `cluster`.
    pub fn start(cluster: &Cluster, writers: usize, is_sync_exact: bool) -> Load {
        let shared = Arc::new(SharedState {
            servers: Mutex::new(cluster.ids().map(|id| cluster.node(id).addr()).collect()),
            is_over: AtomicBool::new(false),
            acknowledged: (0..writers).map(|_| AtomicU64::new(0)).collect(),
            outage_ms: AtomicU64::new(0),
            expired: AtomicU64::new(0),
            is_sync_exact,
        });
        let threads = (0..writers)
            .map(|index| {
                let shared = Arc::clone(&shared);
                thread::spawn(move || Writer::new(&shared, index).run())
            })
            .collect();
        Load { shared, threads }
    }

    /// Tells the clients where the servers are now, or will be soon. Open connections stay.
    pub fn follow(&self, servers: Vec<SocketAddr>) {
        *self.shared.servers.lock().unwrap() = servers;
    }

    /// Waits until every writer has been acknowledged this many further writes.
    pub fn await_progress(&self, cluster: &Cluster, writes: u64) {
        let read = || -> Vec<u64> {
            self.shared.acknowledged.iter().map(|count| count.load(Ordering::SeqCst)).collect()
        };
        let before = read();
        cluster.await_that("all writers make progress", || {
            let all_run = self.threads.iter().all(|thread| !thread.is_finished());
            assert!(all_run, "a client has failed: {}", cluster.report());
            read().iter().zip(&before).all(|(now, then)| *now >= then + writes).then_some(())
        });
    }

    /// Ends the clients, and reads everything through every server.
    pub fn finish(self, cluster: &Cluster) -> Outcome {
        self.shared.is_over.store(true, Ordering::SeqCst);
        for thread in self.threads {
            if let Err(panic) = thread.join() {
                eprintln!("{}", cluster.report());
                std::panic::resume_unwind(panic);
            }
        }
        for id in cluster.ids() {
            let mut client = cluster.node(id).session();
            client.sync("/").unwrap();
            for (index, count) in self.shared.acknowledged.iter().enumerate() {
                let wanted = count.load(Ordering::SeqCst);
                let found = number(&mut client, index).unwrap();
                assert!(
                    found >= wanted,
                    "server {id}: writer {index} was told of {wanted}, {found} is there: {}",
                    cluster.report()
                );
            }
        }
        let counts = self.shared.acknowledged.iter().map(|count| count.load(Ordering::SeqCst));
        Outcome {
            writes: counts.sum(),
            outage: Duration::from_millis(self.shared.outage_ms.load(Ordering::SeqCst)),
            expired: self.shared.expired.load(Ordering::SeqCst),
        }
    }
}

fn path(index: usize) -> String {
    format!("/writer{index}")
}

/// The number in the node of a writer; 0 without one.
fn number(client: &mut ZooKeeper, index: usize) -> Result<u64, ClientError> {
    match client.get(&path(index), false) {
        Ok((data, _)) => {
            let text =
                data.map_or(String::new(), |data| String::from_utf8_lossy(&data).into_owned());
            Ok(text.parse().unwrap())
        }
        Err(ClientError::Code(zabkeeper::proto::Code::NoNode)) => Ok(0),
        Err(error) => Err(error),
    }
}

/// Java's leader treats the `sync` of its own clients as a read, and may apply a write after a
/// follower has acknowledged it to another client.
fn is_java_leader(server: SocketAddr) -> bool {
    four_letter_word(server, "srvr", ELECTION_TIMEOUT)
        .is_ok_and(|answer| answer.contains("Mode: leader") && !answer.contains("zabkeeper"))
}

struct Writer<'a> {
    shared: &'a SharedState,
    index: usize,
    /// The server of the present attempt.
    server: SocketAddr,
    /// The greatest number that was sent.
    sent: u64,
    last_success: Instant,
    /// What has failed since then.
    notes: Vec<String>,
}

impl<'a> Writer<'a> {
    fn new(shared: &'a SharedState, index: usize) -> Writer<'a> {
        Writer {
            shared,
            index,
            server: shared.servers.lock().unwrap()[0],
            sent: 0,
            last_success: Instant::now(),
            notes: Vec::new(),
        }
    }

    fn run(mut self) {
        let timeout = Duration::from_secs(10);
        let mut session = MovingSession::new(&self.endpoints(), self.index, SESSION_MS, timeout);
        while !self.shared.is_over.load(Ordering::SeqCst) {
            assert!(
                self.last_success.elapsed() < ELECTION_TIMEOUT * 2,
                "writer {}: no server takes a write any more",
                self.index
            );
            session.servers = self.endpoints();
            self.server = session.server().address().unwrap();
            match session.call(|client| self.work(client)) {
                Ok(()) => return session.close(),
                Err(ClientError::SessionExpired) => {
                    self.shared.expired.fetch_add(1, Ordering::SeqCst);
                }
                Err(error) => {
                    self.note(&error);
                    session.leave_server();
                    thread::park_timeout(Duration::from_millis(20));
                }
            }
        }
    }

    fn endpoints(&self) -> Vec<Endpoint> {
        self.shared.servers.lock().unwrap().iter().map(|server| Endpoint::from(*server)).collect()
    }

    fn note(&mut self, error: &ClientError) {
        if self.notes.len() < NOTES_MAX {
            let after_ms = self.last_success.elapsed().as_millis();
            self.notes.push(format!("{after_ms}: at {}: {error}", self.server));
        }
    }

    /// Called after each acknowledged write.
    fn succeeded(&mut self) {
        let waited = self.last_success.elapsed();
        if waited > WORTH_A_NOTE {
            let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap();
            eprintln!(
                "writer {} waited {} ms for a write at {}, until {} s:\n  {}",
                self.index,
                waited.as_millis(),
                self.server,
                now.as_secs_f64(),
                self.notes.join("\n  ")
            );
        }
        self.notes.clear();
        self.shared.outage_ms.fetch_max(waited.as_millis() as u64, Ordering::SeqCst);
        self.last_success = Instant::now();
    }

    /// Writes and reads until it is over, or the connection is.
    fn work(&mut self, client: &mut ZooKeeper) -> Result<(), ClientError> {
        let own = &self.shared.acknowledged[self.index];
        // Now it is clear whether the last write of the previous connection took effect.
        client.sync("/")?;
        let found = number(client, self.index)?;
        let wanted = own.load(Ordering::SeqCst);
        assert!(
            (wanted..=self.sent).contains(&found),
            "writer {}: {found} is there, acknowledged {wanted}, sent {}",
            self.index,
            self.sent
        );
        own.fetch_max(found, Ordering::SeqCst);
        while !self.shared.is_over.load(Ordering::SeqCst) {
            self.sent += 1;
            let text = self.sent.to_string();
            match client.set(&path(self.index), Some(text.as_bytes()), -1) {
                Ok(_) => {}
                Err(ClientError::Code(zabkeeper::proto::Code::NoNode)) => {
                    let acl = Acl::open_unsafe();
                    let mode = CreateMode::Persistent;
                    client.create(&path(self.index), Some(text.as_bytes()), &acl, mode)?;
                }
                Err(error) => return Err(error),
            }
            own.store(self.sent, Ordering::SeqCst);
            self.succeeded();
            // Own writes are read, and others' that were acknowledged before a sync.
            assert_eq!(number(client, self.index)?, self.sent, "writer {}", self.index);
            if self.sent.is_multiple_of(8) {
                let other = (self.index + 1) % self.shared.acknowledged.len();
                let wanted = self.shared.acknowledged[other].load(Ordering::SeqCst);
                client.sync("/")?;
                let found = number(client, other)?;
                assert!(
                    found >= wanted || !self.shared.is_sync_exact || is_java_leader(self.server),
                    "stale: {found} of writer {other} after {wanted}, at {}",
                    self.server
                );
            }
        }
        Ok(())
    }
}
