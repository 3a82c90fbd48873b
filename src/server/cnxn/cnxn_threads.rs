//! The threads of all connections (`NIOServerCnxnFactory.WorkerService`). They belong to no listener,
//! so that a port can move while its clients stay.

use std::io;
use std::num::NonZero;
use std::os::fd::RawFd;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::client_tls::Security;
use super::cnxn_pool::{CnxnPool, Job};
use super::cnxn_thread::Start;
use super::idleness::IdleLimits;
use super::open_cnxn::OpenCnxn;
use super::parked_thread;
use super::server_slot::ServerSlot;
use crate::common::os::file_limit;
use crate::common::os::thread_limit::thread_limit;
use crate::common::sync::{Mutex, Rank};
use crate::common::thread::{self, OwnedThread};

/// The number of file descriptors to keep for logs, snapshots and other servers. If the server
/// could not open its next log, it would end. Half of the limit if that is less.
const RESERVED_FILES: RawFd = 64;
/// The first pause before checking for threads that still run. It doubles up to [`PAUSE_MAX`].
const PAUSE: Duration = Duration::from_micros(250);
const PAUSE_MAX: Duration = Duration::from_millis(16);

/// Owns the threads that serve connections, and those that listen to connections without a thread.
pub(super) struct CnxnThreads {
    slot: Arc<ServerSlot>,
    /// File descriptors from this number on are reserved.
    client_files: RawFd,
    pool: Arc<CnxnPool>,
    /// Empty after the end.
    listen_to_parked: Mutex<Vec<OwnedThread>>,
}

impl CnxnThreads {
    /// Starts the threads `CnxnReserve` and `ParkedCnxns`, for the connections of `slot`.
    pub(super) fn start(slot: &Arc<ServerSlot>) -> io::Result<CnxnThreads> {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        let dedicated = slot.config().connections.dedicated_connection_threads as usize;
        let pool = Arc::new(CnxnPool::new(cores, thread_limit().map(|it| it.threads), dedicated)?);
        let limits = IdleLimits::new(slot.config().connections.idle_connection_park_ms);
        let mut threads = CnxnThreads {
            slot: Arc::clone(slot),
            client_files: client_files(file_limit::current()),
            pool,
            listen_to_parked: Mutex::new(Rank::Leaf, Vec::new()),
        };
        threads.pool.start_reserve()?;
        for number in 0..threads.pool.parked().len() {
            let pool = Arc::clone(&threads.pool);
            let body = move || parked_thread::run(&pool, number, limits);
            let thread = thread::spawn(format!("ParkedCnxns-{number}"), thread::STACK_BYTES, body)?;
            threads.listen_to_parked.get_mut().push(thread);
        }
        Ok(threads)
    }

    pub(super) fn slot(&self) -> &Arc<ServerSlot> {
        &self.slot
    }

    /// File descriptors from this number on are reserved.
    pub(super) fn client_files(&self) -> RawFd {
        self.client_files
    }

    /// Serves an accepted connection on a thread, until it ends. Errors:
    /// [`stop`](Self::stop) was called. Then the connection is closed.
    pub(super) fn serve(&self, open: OpenCnxn, security: Security) -> io::Result<()> {
        let job = Job::Serve(open, Start::Accepted(security, Instant::now()));
        self.pool.give(job).map_err(|(_job, error)| error)
    }

    /// Closes all connections and joins their threads. Call it when nobody accepts any more.
    pub(super) fn stop(&self) {
        let mut threads = self.pool.end();
        let listening = std::mem::take(&mut *self.listen_to_parked.lock());
        drop(listening);
        let mut pause = PAUSE;
        while !threads.is_empty() {
            // The table may have lacked connections that were accepted just now, so close again.
            self.slot.cnxns().close_all();
            threads.retain(|thread| !thread.is_finished());
            std::thread::park_timeout(pause);
            pause = PAUSE_MAX.min(pause * 2);
        }
    }
}

impl Drop for CnxnThreads {
    fn drop(&mut self) {
        self.stop();
    }
}

/// The part of the process's file descriptors that clients may use. A `limit` of `None` means any
/// number.
fn client_files(limit: Option<u64>) -> RawFd {
    let limit = limit.and_then(|limit| RawFd::try_from(limit).ok()).unwrap_or(RawFd::MAX);
    limit - RESERVED_FILES.min(limit / 2)
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::{Shutdown, TcpStream};
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::super::parked_cnxns::ParkedCnxns;
    use super::*;
    use crate::cnxn::cnxn_handler::{CnxnHandler, InlineBatch};
    use crate::cnxn::disconnect::Disconnect;
    use crate::cnxn::frame::split_frame;
    use crate::cnxn::server_cnxn::ServerCnxn;
    use crate::common::config::ServerConfig;
    use crate::common::millis::ElapsedMs;
    use crate::common::net::wire;
    use crate::common::time::elapsed_ms;
    use crate::common::waiting::{TIMEOUT, wait_until};
    use crate::proto::SessionId;
    use crate::session::Session;

    const PING: &[u8] = b"\0\0\0\x08\xff\xff\xff\xfe\0\0\0\x0b";
    const PONG: &[u8] = b"\0\0\0\x04pong";

    /// Sends every packet back.
    #[derive(Default)]
    struct Echo {
        /// Whether something of the sessions is in flight.
        is_busy: AtomicBool,
        /// Whether the chain has no capacity.
        is_full: AtomicBool,
    }

    impl CnxnHandler for Echo {
        fn answer_four_letter_word(
            &self,
            _: &ServerCnxn,
            _: &[u8],
        ) -> Result<Option<String>, Disconnect> {
            Ok(None)
        }

        fn is_running(&self) -> bool {
            true
        }

        fn process_connect_request(
            &self,
            cnxn: &Arc<ServerCnxn>,
            packet: &[u8],
        ) -> Result<(), Disconnect> {
            cnxn.set_session(Arc::new(Session::new(SessionId(1), 1000, ElapsedMs(0))));
            cnxn.send_packet(packet);
            cnxn.establish();
            Ok(())
        }

        fn process_packet(
            &self,
            cnxn: &Arc<ServerCnxn>,
            packet: &[u8],
            _: &mut Vec<u8>,
        ) -> Result<(), Disconnect> {
            cnxn.send_packet(packet);
            Ok(())
        }

        /// Takes one frame of each client.
        fn handle_at_once(&self, batches: &mut [InlineBatch<'_>], _: &mut Vec<u8>) {
            let is_full = self.is_full.load(Ordering::SeqCst);
            for batch in batches.iter_mut().filter(|_| !self.is_busy.load(Ordering::SeqCst)) {
                batch.waits_for_capacity = is_full && batch.cnxn.is_in_flight();
                if batch.waits_for_capacity {
                    continue;
                }
                assert!(batch.frames.len() < 200, "a panic that a client causes");
                batch.cnxn.send_packet(b"pong");
                batch.cnxn.flush();
                batch.frames = split_frame(batch.frames).unwrap().1;
            }
        }

        fn request_capacity(&self) -> usize {
            if self.is_full.load(Ordering::SeqCst) { 0 } else { 1 }
        }

        fn can_submit_without_blocking(&self) -> bool {
            true
        }
    }

    struct Fixture {
        slot: Arc<ServerSlot>,
        echo: Arc<Echo>,
        threads: CnxnThreads,
    }

    impl Fixture {
        fn new(park_ms: i32) -> Fixture {
            let mut config = ServerConfig::default();
            config.connections.dedicated_connection_threads = 2;
            config.connections.idle_connection_park_ms = park_ms;
            let (config, echo) = (Arc::new(config), Arc::new(Echo::default()));
            let slot = ServerSlot::new(config, Arc::default(), Vec::new(), echo.clone(), None);
            slot.set_server(echo.clone());
            let threads = CnxnThreads::start(&slot).unwrap();
            Fixture { slot, echo, threads }
        }

        /// A client with a session.
        fn connect(&self) -> TcpStream {
            let (wire, mut client) = wire::testing::pair();
            let cnxns = self.slot.cnxns();
            let remote = client.local_addr().unwrap();
            let id = cnxns.admit(remote.ip(), 0, 0).unwrap();
            let unsent = Arc::clone(cnxns.unsent());
            let cnxn = Arc::new(ServerCnxn::new(id, wire, remote, Vec::new(), unsent));
            cnxns.insert(&cnxn);
            self.threads.serve(OpenCnxn::new(&self.slot, cnxn), Security::Plain).unwrap();
            client.set_read_timeout(Some(TIMEOUT)).unwrap();
            exchange(&mut client, b"\0\0\0\x05hello", b"\0\0\0\x05hello");
            client
        }

        fn parked(&self) -> usize {
            self.threads.pool.parked().iter().map(|set| set.count(|_| true)).sum()
        }

        #[track_caller]
        fn await_parked(&self, count: usize) {
            wait_until(|| self.parked() == count);
        }

        /// Waits until so many are parked, and their next quick requests would not wake them.
        #[track_caller]
        fn await_silent(&self, count: usize) {
            let limits = IdleLimits::new(self.slot.config().connections.idle_connection_park_ms);
            let silent =
                |set: &ParkedCnxns| set.count(|cnxn| !cnxn.is_active(elapsed_ms(), limits));
            wait_until(|| self.threads.pool.parked().iter().map(silent).sum::<usize>() == count);
        }
    }

    #[track_caller]
    fn exchange(client: &mut TcpStream, request: &[u8], expected: &[u8]) {
        client.write_all(request).unwrap();
        let mut answer = vec![0; expected.len()];
        client.read_exact(&mut answer).unwrap();
        assert_eq!(answer, expected);
    }

    #[test]
    fn a_silent_client_is_parked_until_it_sends() {
        let fixture = Fixture::new(20);
        let mut client = fixture.connect();
        for _ in 0..3 {
            fixture.await_parked(1);
            exchange(&mut client, b"\0\0\0\x03one\0\0\0\x03two", b"\0\0\0\x03one\0\0\0\x03two");
        }
        // Beginning with a part of a frame, however long it takes.
        fixture.await_parked(1);
        client.write_all(b"\0\0\0\x05th").unwrap();
        fixture.await_parked(0);
        // Nothing must happen for longer than a silent client keeps its thread.
        std::thread::sleep(Duration::from_millis(25));
        assert_eq!(fixture.parked(), 0);
        exchange(&mut client, b"ree", b"\0\0\0\x05three");
        // Longer than the buffer.
        fixture.await_parked(1);
        let long = [&10_000u32.to_be_bytes()[..], &[7; 10_000]].concat();
        exchange(&mut client, &long, &long);
        fixture.await_parked(1);
    }

    #[test]
    fn pings_need_no_thread_unless_a_request_is_in_flight() {
        let fixture = Fixture::new(20);
        let mut clients = [fixture.connect(), fixture.connect()];
        fixture.await_silent(2);
        for client in &mut clients {
            exchange(client, PING, PONG);
        }
        fixture.await_silent(2);
        fixture.echo.is_busy.store(true, Ordering::SeqCst);
        exchange(&mut clients[0], PING, PING);
        fixture.await_parked(2);
        exchange(&mut clients[0], &[PING, PING].concat(), &[PING, PING].concat());
    }

    #[test]
    fn clients_wait_without_a_thread_while_the_chain_is_full() {
        let fixture = Fixture::new(20);
        let mut clients = [fixture.connect(), fixture.connect(), fixture.connect()];
        fixture.await_silent(3);
        fixture.echo.is_full.store(true, Ordering::SeqCst);
        let mut cnxns = fixture.slot.cnxns().all();
        cnxns.sort_by_key(|cnxn| cnxn.id());
        let sessions: Vec<_> = cnxns.iter().map(|cnxn| cnxn.session().unwrap().clone()).collect();
        for (client, session) in clients.iter_mut().zip(&sessions) {
            session.request_started();
            client.write_all(PING).unwrap();
        }
        fixture.await_parked(0);
        // One is closed meanwhile, and one has nothing in flight any more.
        cnxns[2].close();
        assert_eq!(clients[2].read(&mut [0]).unwrap_or(0), 0);
        sessions[1].request_finished();
        exchange(&mut clients[1], b"", PONG);
        fixture.echo.is_full.store(false, Ordering::SeqCst);
        exchange(&mut clients[0], b"", PONG);
        // They are listened to again. The end of a server does not wait for capacity.
        fixture.await_silent(2);
        fixture.echo.is_full.store(true, Ordering::SeqCst);
        clients[0].write_all(PING).unwrap();
        fixture.await_parked(1);
        drop(cnxns);
        fixture.slot.clear();
        assert_eq!((fixture.slot.cnxns().len(), fixture.parked()), (0, 0));
    }

    #[test]
    fn only_connections_beyond_the_permits_share_a_thread() {
        const GET: &[u8] = b"\0\0\0\x08\0\0\0\x01\0\0\0\x04";
        const SYNC: &[u8] = b"\0\0\0\x08\0\0\0\x01\0\0\0\x09";
        let fixture = Fixture::new(3_600_000);
        let mut dedicated = [fixture.connect(), fixture.connect()];
        let mut clients = [fixture.connect(), fixture.connect()];
        let ask = |client: &mut TcpStream| {
            client.write_all(GET).unwrap();
            let mut answer = [0; 12];
            client.read_exact(&mut answer[..8]).unwrap();
            if answer[..8] != *PONG {
                client.read_exact(&mut answer[8..]).unwrap();
                assert_eq!(answer, GET);
            }
            answer[..8] == *PONG
        };
        for _ in 0..2 {
            for client in &mut dedicated {
                assert!((0..40).all(|_| !ask(client)));
            }
            for client in &mut clients {
                for count in 1..=16 {
                    assert!(!ask(client), "{count}");
                }
                assert!(ask(client));
            }
            fixture.await_parked(clients.len());
            for client in &mut clients {
                exchange(client, SYNC, SYNC);
            }
            fixture.await_parked(0);
        }
        // A parked connection gets the permit of one that has ended.
        while !ask(&mut clients[0]) {}
        drop(dedicated);
        wait_until(|| !ask(&mut clients[0]));
        assert!((0..40).all(|_| !ask(&mut clients[0])));
    }

    #[test]
    fn writes_that_are_not_passed_on_follow_on_a_thread() {
        const SET: &[u8] = b"\0\0\0\x08\0\0\0\x01\0\0\0\x05";
        let fixture = Fixture::new(20);
        let (mut client, mut other) = (fixture.connect(), fixture.connect());
        fixture.await_silent(2);
        exchange(&mut client, &[SET; 3].concat(), &[PONG, SET, SET].concat());
        // A panic ends the connections of its round, and no others.
        fixture.await_silent(2);
        client.write_all(&[SET; 20].concat()).unwrap();
        assert_eq!(client.read(&mut [0]).unwrap_or(0), 0);
        fixture.await_silent(1);
        exchange(&mut other, PING, PONG);
    }

    #[test]
    fn a_parked_connection_ends_like_any_other() {
        let fixture = Fixture::new(20);
        let clients = [fixture.connect(), fixture.connect(), fixture.connect()];
        fixture.await_parked(3);
        let cnxns = fixture.slot.cnxns();
        clients[0].shutdown(Shutdown::Write).unwrap();
        fixture.await_parked(2);
        assert_eq!((&clients[0]).read(&mut [0]).unwrap(), 0);
        let last = cnxns.all().pop().unwrap();
        last.close();
        assert_eq!((&clients[2]).read(&mut [0]).unwrap(), 0);
        // Waits until the server serves none.
        fixture.slot.clear();
        assert_eq!((cnxns.len(), fixture.parked()), (0, 0));
        assert_eq!((&clients[1]).read(&mut [0]).unwrap(), 0);
    }

    #[test]
    fn the_end_of_the_threads_ends_parked_connections_too() {
        let fixture = Fixture::new(20);
        let mut client = fixture.connect();
        fixture.await_parked(1);
        fixture.threads.stop();
        assert_eq!(client.read(&mut [0]).unwrap(), 0);
        assert!(fixture.slot.cnxns().is_empty());
    }

    #[test]
    fn some_descriptors_are_not_for_clients() {
        let check = |limit, expected| assert_eq!(client_files(limit), expected, "{limit:?}");
        check(Some(1024), 960);
        check(Some(64), 32);
        check(Some(0), 0);
        check(Some(u64::MAX), RawFd::MAX - 64);
        check(None, RawFd::MAX - 64);
    }
}
