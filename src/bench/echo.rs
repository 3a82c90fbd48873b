//! The simplest server: reads frames and answers each with as many bytes as ZooKeeper would, with one
//! read and one write per wake-up. A set tells all connections that have set a watch since the last
//! one. There is a thread per connection, or one for all. With a log, one thread writes all waiting
//! requests, syncs once, and then answers them.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};

use crossbeam_channel::{Receiver, Sender};

use super::poller::{Poller, SLEEP_NANOS_MAX};
use super::sync_file::SyncFile;
use crate::client::EVENT_XID;
use crate::jute::{Input, Jute, OutputExt};
use crate::proto::messages::{
    ConnectRequest, ConnectResponse, GetDataRequest, ReplyHeader, RequestHeader, WatcherEvent,
};
use crate::proto::{EventType, KeeperState, OpCode, SessionId, Stat, Zxid};

/// Enough for the loop below.
const STACK_BYTES: usize = 128 * 1024;
/// The generator sends no longer frames.
const FRAME_BYTES_MAX: usize = 1 << 24;
/// The bytes of one read.
const CHUNK_BYTES: usize = 16 * 1024;

/// The server. Dropping it stops it.
pub struct EchoServer {
    addr: SocketAddr,
    is_stopping: Arc<AtomicBool>,
    acceptor: Option<JoinHandle<()>>,
}

/// Requests of a connection that wait for the sync.
struct Batch {
    stream: Arc<TcpStream>,
    requests: Vec<u8>,
    replies: Vec<u8>,
    closes: bool,
}

/// The form of the answers, and the connections to tell of the next set.
#[derive(Debug, Clone)]
struct Answers {
    data: Arc<[u8]>,
    watchers: Arc<Mutex<Vec<Arc<TcpStream>>>>,
}

/// One connection.
struct EchoConnection {
    stream: Arc<TcpStream>,
    received: Vec<u8>,
    replies: Vec<u8>,
    has_session: bool,
}

impl EchoServer {
    /// Listens on a free local port. Answers gets with `size` bytes of data. Each connection has a
    /// thread, or with `one_thread` all have the same.
    pub fn start(size: usize, log: Option<SyncFile>, one_thread: bool) -> io::Result<EchoServer> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let addr = listener.local_addr()?;
        let sync = log.map(start_sync_thread).transpose()?;
        let is_stopping = Arc::new(AtomicBool::new(false));
        let stopping = Arc::clone(&is_stopping);
        let answers = Answers { data: super::requests::data(size), watchers: Arc::default() };
        let acceptor = spawn("echo-accept", move || {
            if one_thread {
                let _ = serve_all(&listener, &answers, sync.as_ref(), &stopping);
                return;
            }
            for stream in listener.incoming() {
                if stopping.load(Ordering::Relaxed) {
                    return;
                }
                let (answers, sync) = (answers.clone(), sync.clone());
                if let Ok(stream) = stream {
                    // Ends when the client closes. If no thread can be started, the connection is
                    // dropped.
                    let _ = spawn("echo", move || {
                        let _ = serve(stream, &answers, sync.as_ref());
                    });
                }
            }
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

fn spawn(name: &str, body: impl FnOnce() + Send + 'static) -> io::Result<JoinHandle<()>> {
    thread::Builder::new().name(name.to_owned()).stack_size(STACK_BYTES).spawn(body)
}

fn serve(stream: TcpStream, answers: &Answers, sync: Option<&Sender<Batch>>) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut connection = EchoConnection::new(stream)?;
    while connection.go_on(&mut chunk, answers, sync)? {}
    Ok(())
}

/// Accepts and serves all connections until the server stops.
fn serve_all(
    listener: &TcpListener,
    answers: &Answers,
    sync: Option<&Sender<Batch>>,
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
                    poller.add(&connection.stream, connections.len(), false)?;
                }
                continue;
            };
            let Some(slot) = connections.get_mut(slot) else { continue };
            let Some(connection) = slot else { continue };
            if !connection.go_on(&mut chunk, answers, sync).unwrap_or(false) {
                poller.remove(&connection.stream);
                *slot = None;
            }
        }
    }
    Ok(())
}

impl EchoConnection {
    fn new(stream: TcpStream) -> io::Result<EchoConnection> {
        stream.set_nodelay(true)?;
        let (received, replies) = (Vec::new(), Vec::new());
        Ok(EchoConnection { stream: Arc::new(stream), received, replies, has_session: false })
    }

    /// Reads once, and answers. Returns false at the end.
    fn go_on(
        &mut self,
        chunk: &mut [u8],
        answers: &Answers,
        sync: Option<&Sender<Batch>>,
    ) -> io::Result<bool> {
        let EchoConnection { stream, received, replies, has_session } = self;
        let count = (&**stream).read(chunk)?;
        if count == 0 {
            return Ok(false);
        }
        received.extend_from_slice(chunk.get(..count).unwrap_or_default());
        let (used, closes) = answers.answer(stream, received, has_session, replies)?;
        match sync {
            Some(sync) if used > 0 => {
                let requests = received.get(..used).unwrap_or_default().to_vec();
                let replies = std::mem::take(replies);
                let batch = Batch { stream: Arc::clone(stream), requests, replies, closes };
                if sync.send(batch).is_err() {
                    return Ok(false);
                }
            }
            _ => {
                (&**stream).write_all(replies)?;
                replies.clear();
                if closes {
                    stream.shutdown(std::net::Shutdown::Both)?;
                    return Ok(false);
                }
            }
        }
        received.drain(..used);
        Ok(true)
    }
}

fn start_sync_thread(mut file: SyncFile) -> io::Result<Sender<Batch>> {
    let (sender, receiver): (Sender<Batch>, Receiver<Batch>) = crossbeam_channel::unbounded();
    spawn("echo-sync", move || {
        let mut log = Vec::new();
        while let Ok(first) = receiver.recv() {
            let batches: Vec<Batch> = std::iter::once(first).chain(receiver.try_iter()).collect();
            log.clear();
            for batch in &batches {
                log.extend_from_slice(&batch.requests);
            }
            if file.append(&log).is_err() {
                return;
            }
            for batch in batches {
                // A client that is gone needs no answer.
                let _ = (&*batch.stream).write_all(&batch.replies);
                if batch.closes {
                    let _ = batch.stream.shutdown(std::net::Shutdown::Both);
                }
            }
        }
    })?;
    Ok(sender)
}

impl Answers {
    /// Answers the whole frames in `received`. Returns their total length, and whether the last of
    /// them closes the session.
    fn answer(
        &self,
        stream: &Arc<TcpStream>,
        received: &[u8],
        has_session: &mut bool,
        replies: &mut Vec<u8>,
    ) -> io::Result<(usize, bool)> {
        let mut rest = received;
        let mut closes = false;
        while let Some((prefix, after)) = rest.split_first_chunk::<4>() {
            let length = usize::try_from(i32::from_be_bytes(*prefix)).unwrap_or(usize::MAX);
            if length > FRAME_BYTES_MAX {
                return Err(io::ErrorKind::InvalidData.into());
            }
            let Some((frame, next)) = after.split_at_checked(length) else { break };
            rest = next;
            let mut input = Input::unbounded(frame);
            let start = replies.len();
            replies.put_i32(0);
            if *has_session {
                let header = RequestHeader::decode(&mut input).map_err(io::Error::other)?;
                closes = header.op == OpCode::CloseSession.as_i32();
                self.reply(header, &mut input, stream, replies)?;
            } else {
                let request = ConnectRequest::decode(&mut input).map_err(io::Error::other)?;
                *has_session = true;
                connect_response(&request).encode(replies);
            }
            let length = (replies.len() - start - 4) as i32;
            if let Some(hole) = replies.get_mut(start..start + 4) {
                hole.copy_from_slice(&length.to_be_bytes());
            }
        }
        Ok((received.len() - rest.len(), closes))
    }

    fn reply(
        &self,
        header: RequestHeader,
        input: &mut Input<'_>,
        stream: &Arc<TcpStream>,
        out: &mut Vec<u8>,
    ) -> io::Result<()> {
        ReplyHeader { xid: header.xid, zxid: Zxid(1), err: 0 }.encode(out);
        match OpCode::from_i32(header.op) {
            Some(OpCode::GetData) => {
                if GetDataRequest::decode(input).is_ok_and(|request| request.watch) {
                    self.watchers().push(Arc::clone(stream));
                }
                out.put_bytes(Some(&self.data));
                Stat::default().encode(out);
            }
            Some(OpCode::SetData) => {
                self.tell_watchers()?;
                Stat::default().encode(out);
            }
            Some(OpCode::Create) => out.put_str("/zabkeeper-bench/create/s0000/n00000000"),
            _ => {}
        }
        Ok(())
    }

    fn watchers(&self) -> std::sync::MutexGuard<'_, Vec<Arc<TcpStream>>> {
        self.watchers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn tell_watchers(&self) -> io::Result<()> {
        let watchers = std::mem::take(&mut *self.watchers());
        if watchers.is_empty() {
            return Ok(());
        }
        let mut event = ReplyHeader { xid: EVENT_XID, zxid: Zxid(1), err: 0 }.to_bytes();
        let (event_type, state) = (EventType::NodeDataChanged, KeeperState::SyncConnected);
        let path = "/zabkeeper-bench/watch-123456789ab/n00000000".to_owned();
        WatcherEvent { event_type: event_type as i32, state: state as i32, path }
            .encode(&mut event);
        let frame = crate::client::frame(&event);
        watchers.iter().try_for_each(|watcher| (&**watcher).write_all(&frame))
    }
}

fn connect_response(request: &ConnectRequest) -> ConnectResponse {
    ConnectResponse {
        protocol_version: 0,
        timeout_ms: request.timeout_ms,
        session_id: request.session_id.max(SessionId(1)),
        passwd: [0; 16],
        read_only: request.read_only,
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
        let server = EchoServer::start(100, log, one_thread).unwrap();
        let connect = || ZooKeeper::connect(server.addr(), 4000, Duration::from_secs(10)).unwrap();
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
