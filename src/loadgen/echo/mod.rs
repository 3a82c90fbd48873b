//! The simplest server: reads frames and answers each with as many bytes as ZooKeeper would, with one
//! read and one write per wake-up. There is a thread per connection, or one for all. With a log, one
//! thread writes all waiting requests, syncs once, and then answers them. Several such servers can
//! replicate their logs.

mod answers;
mod batch;
mod ensemble;

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use crossbeam_channel::Sender;

pub use self::answers::{Answers, MULTI_OPS};
use self::batch::{Batch, CHUNK_BYTES, Client, spawn, start_sync_thread};
use self::ensemble::{Member, start_members};
use super::poller::{Poller, SLEEP_NANOS_MAX};
use super::sync_file::SyncFile;

/// The server. Dropping it stops it.
pub struct EchoServer {
    addr: SocketAddr,
    is_stopping: Arc<AtomicBool>,
    acceptor: Option<JoinHandle<io::Result<()>>>,
}

/// What a write has to pass before its answer.
enum Log {
    Alone(Sender<(Vec<u8>, Batch)>),
    Replicated(Member),
}

/// One connection.
struct EchoConnection {
    client: Arc<Client>,
    received: Vec<u8>,
    replies: Vec<u8>,
    has_session: bool,
}

/// Starts a server for each file, or one without a log. Each listens on a free local port, and
/// the first one leads. Each connection has a thread, or with `one_thread` all of a server have the same.
pub fn start_servers(
    answers: &Answers,
    mut files: Vec<SyncFile>,
    one_thread: bool,
) -> io::Result<Vec<EchoServer>> {
    let start = |log| EchoServer::start(answers.clone(), Arc::new(log), one_thread);
    if files.len() > 1 {
        return start_members(files)?
            .into_iter()
            .map(Log::Replicated)
            .map(Some)
            .map(start)
            .collect();
    }
    let answer = |batches: Vec<Batch>| {
        batches.into_iter().for_each(Batch::answer);
        Ok(())
    };
    let log = files.pop().map(|file| start_sync_thread(file, answer)).transpose()?;
    Ok(vec![start(log.map(Log::Alone))?])
}

impl EchoServer {
    fn start(answers: Answers, log: Arc<Option<Log>>, one_thread: bool) -> io::Result<EchoServer> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let addr = listener.local_addr()?;
        let is_stopping = Arc::new(AtomicBool::new(false));
        let stopping = Arc::clone(&is_stopping);
        let acceptor = spawn("echo-accept", move || {
            if one_thread {
                return serve_all(&listener, &answers, (*log).as_ref(), &stopping);
            }
            let incoming = listener.incoming().take_while(|_| !stopping.load(Ordering::Relaxed));
            for stream in incoming.flatten() {
                let (answers, log) = (answers.clone(), Arc::clone(&log));
                // Ends when the client closes. If no thread can be started, the connection is dropped.
                let _ = spawn("echo", move || serve(stream, &answers, (*log).as_ref()));
            }
            Ok(())
        })?;
        Ok(EchoServer { addr, is_stopping, acceptor: Some(acceptor) })
    }

    /// The address on which it listens.
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }
}

impl Drop for EchoServer {
    fn drop(&mut self) {
        self.is_stopping.store(true, Ordering::Relaxed);
        // Wakes the acceptor, which then checks the flag.
        let _ = TcpStream::connect(self.addr);
        if let Some(acceptor) = self.acceptor.take() {
            let _ = acceptor.join();
        }
    }
}

impl Log {
    fn submit(&self, requests: &[u8], batch: Batch) -> io::Result<()> {
        match self {
            Log::Alone(sync) => {
                sync.send((requests.to_vec(), batch)).map_err(|_| io::ErrorKind::BrokenPipe.into())
            }
            Log::Replicated(member) => {
                member.submit(requests, batch);
                Ok(())
            }
        }
    }

    /// Called before the thread that has submitted waits again.
    fn flush(&self) -> io::Result<()> {
        match self {
            Log::Alone(_) => Ok(()),
            Log::Replicated(member) => member.flush(),
        }
    }
}

fn serve(stream: TcpStream, answers: &Answers, log: Option<&Log>) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut connection = EchoConnection::new(stream)?;
    while connection.go_on(&mut chunk, answers, log)? {
        log.map_or(Ok(()), Log::flush)?;
    }
    Ok(())
}

/// Accepts and serves all connections until the server stops.
fn serve_all(
    listener: &TcpListener,
    answers: &Answers,
    log: Option<&Log>,
    stopping: &AtomicBool,
) -> io::Result<()> {
    let mut poller = Poller::new()?;
    poller.add(listener, 0, false)?;
    let mut chunk = vec![0; CHUNK_BYTES];
    // By the number in the set, minus one. Those of ended connections stay empty.
    let mut connections: Vec<Option<EchoConnection>> = Vec::new();
    while !stopping.load(Ordering::Relaxed) {
        for ready in poller.wait(SLEEP_NANOS_MAX)? {
            let Some(slot) = ready.index.checked_sub(1) else {
                let (stream, _) = listener.accept()?;
                connections.push(Some(EchoConnection::new(stream)?));
                if let Some(Some(connection)) = connections.last() {
                    poller.add(&connection.client.stream, connections.len(), false)?;
                }
                continue;
            };
            let Some(slot) = connections.get_mut(slot) else { continue };
            let Some(connection) = slot else { continue };
            if !connection.go_on(&mut chunk, answers, log).unwrap_or(false) {
                poller.remove(&connection.client.stream);
                *slot = None;
            }
        }
        log.map_or(Ok(()), Log::flush)?;
    }
    Ok(())
}

impl EchoConnection {
    fn new(stream: TcpStream) -> io::Result<EchoConnection> {
        stream.set_nodelay(true)?;
        let (client, received, replies) = (Arc::new(Client::new(stream)), Vec::new(), Vec::new());
        Ok(EchoConnection { client, received, replies, has_session: false })
    }

    /// Reads once, and answers. Returns false at the end.
    fn go_on(
        &mut self,
        chunk: &mut [u8],
        answers: &Answers,
        log: Option<&Log>,
    ) -> io::Result<bool> {
        let EchoConnection { client, received, replies, has_session } = self;
        let count = (&client.stream).read(chunk)?;
        if count == 0 {
            return Ok(false);
        }
        received.extend_from_slice(chunk.get(..count).unwrap_or_default());
        let answered = answers.answer(client, received, has_session, replies)?;
        let requests = received.drain(..answered.bytes);
        match log {
            _ if answered.bytes == 0 => {}
            Some(log) if answered.needs_log || client.is_waiting() => {
                let batch = Batch::new(client, std::mem::take(replies), answered.closes);
                log.submit(requests.as_slice(), batch)?;
            }
            _ => {
                (&client.stream).write_all(replies)?;
                replies.clear();
                if answered.closes {
                    client.stream.shutdown(Shutdown::Both)?;
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::time::Duration;

    use super::*;
    use crate::client::ZooKeeper;

    fn check(log_dir: Option<&Path>, one_thread: bool) {
        let log = log_dir.map(|dir| SyncFile::create(dir, true).unwrap());
        let servers = start_servers(&Answers::new(100, true), Vec::from_iter(log), one_thread);
        let servers = servers.unwrap();
        let connect =
            || ZooKeeper::connect(servers[0].addr(), 4000, Duration::from_secs(10)).unwrap();
        let mut zk = connect();
        assert_eq!(zk.get("/any", false).unwrap().0.unwrap().len(), 100);
        zk.set("/any", Some(b"x"), -1).unwrap();
        zk.ping().unwrap();
        zk.close().unwrap();
        let mut zk = connect();
        zk.get("/any", true).unwrap();
        connect().set("/any", Some(b"x"), -1).unwrap();
        assert!(zk.next_event(Duration::from_secs(10)).unwrap().is_some());
    }

    #[test]
    fn the_echo_server_answers_like_zookeeper() {
        check(None, false);
        check(None, true);
    }

    #[test]
    fn with_a_log_too() {
        let dir = tempfile::tempdir().unwrap();
        check(Some(dir.path()), false);
        check(Some(dir.path()), true);
        let left = std::fs::read_dir(dir.path()).unwrap().count();
        assert_eq!(left, 0, "the log has no name from the start");
    }
}
