//! Requests whose replies wait for a sync, and the thread that syncs them.

use std::io::{self, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use crossbeam_channel::Sender;
use parking_lot::Mutex;

use crate::sync_file::SyncFile;

/// The bytes of one read.
pub(super) const CHUNK_BYTES: usize = 16 * 1024;
/// Enough for the loops of the echo server.
const STACK_BYTES: usize = 128 * 1024;

/// A client's socket.
#[derive(Debug)]
pub(super) struct Client {
    pub stream: TcpStream,
    /// Its batches that are not answered yet. No other reply may overtake theirs.
    batches: Mutex<usize>,
}

/// The replies to what one read has brought.
pub(super) struct Batch {
    client: Arc<Client>,
    replies: Vec<u8>,
    closes: bool,
}

impl Client {
    pub(super) fn new(stream: TcpStream) -> Client {
        Client { stream, batches: Mutex::new(0) }
    }

    pub(super) fn is_waiting(&self) -> bool {
        *self.batches.lock() > 0
    }
}

impl Batch {
    pub(super) fn new(client: &Arc<Client>, replies: Vec<u8>, closes: bool) -> Batch {
        *client.batches.lock() += 1;
        Batch { client: Arc::clone(client), replies, closes }
    }

    pub(super) fn answer(self) {
        let mut batches = self.client.batches.lock();
        *batches -= 1;
        // A client that is gone needs no answer.
        let _ = (&self.client.stream).write_all(&self.replies);
        if self.closes {
            let _ = self.client.stream.shutdown(Shutdown::Both);
        }
    }
}

/// Starts a thread that appends all bytes that wait, syncs once, and passes what came with them to
/// `synced`. It ends at an error, or with the last sender.
pub(super) fn start_sync_thread<T: Send + 'static>(
    mut file: SyncFile,
    mut synced: impl FnMut(Vec<T>) -> io::Result<()> + Send + 'static,
) -> io::Result<Sender<(Vec<u8>, T)>> {
    let (sender, receiver) = crossbeam_channel::unbounded::<(Vec<u8>, T)>();
    spawn("echo-sync", move || {
        while let Ok((mut log, first)) = receiver.recv() {
            let mut waiting = vec![first];
            for (bytes, next) in receiver.try_iter() {
                log.extend_from_slice(&bytes);
                waiting.push(next);
            }
            file.append(&log)
                .inspect_err(|error| eprintln!("zabkeeper bench: the log: {error}"))?;
            synced(waiting)?;
        }
        Ok(())
    })?;
    Ok(sender)
}

/// An error ends only this thread. The generator then reports its unanswered requests.
pub(super) fn spawn(
    name: &str,
    body: impl FnOnce() -> io::Result<()> + Send + 'static,
) -> io::Result<JoinHandle<io::Result<()>>> {
    thread::Builder::new().name(name.to_owned()).stack_size(STACK_BYTES).spawn(body)
}
