//! `ReadAhead`: a longer receive buffer, for a connection that waits for its client to read replies.
//!
//! Some clients, such as kazoo, read nothing while they write a request. If the server read nothing either,
//! both would wait. It still handles no request meanwhile, so it keeps only what the client has sent.

use std::collections::VecDeque;
use std::io::{self, BufRead, Cursor, ErrorKind, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The most for one connection, and for all of them.
const CNXN_BYTES_MAX: usize = 64 << 20;
const TOTAL_BYTES_MAX: usize = 256 << 20;
/// The most for one call, because a selector has other connections too.
const CHUNK_BYTES_MAX: usize = 1 << 20;

pub(super) struct ReadAhead {
    /// Invariant: each has unread bytes.
    chunks: VecDeque<Cursor<Vec<u8>>>,
    /// The length of all chunks.
    bytes: usize,
    /// That of all connections. It guards no other memory, and each thread may exceed its limit by a chunk.
    total: Arc<AtomicUsize>,
    /// Why no more bytes will come. The reader gets it after the chunks.
    error: Option<io::Error>,
}

impl ReadAhead {
    pub(super) fn new(total: Arc<AtomicUsize>) -> ReadAhead {
        ReadAhead { chunks: VecDeque::new(), bytes: 0, total, error: None }
    }

    /// Whether the next [`read`](Self::read) has to ask the socket.
    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty() && self.error.is_none()
    }

    /// Keeps what `receive` has without blocking, as far as the limits allow. Returns whether there was any.
    pub(super) fn fill(&mut self, receive: impl FnMut(&mut [u8]) -> io::Result<usize>) -> bool {
        if self.error.is_some() {
            return false;
        }
        let free = TOTAL_BYTES_MAX.saturating_sub(self.total.load(Ordering::Relaxed));
        let limit = CHUNK_BYTES_MAX.min(CNXN_BYTES_MAX - self.bytes).min(free);
        let mut chunk = Vec::new();
        self.error = match Receiver(receive).take(limit as u64).read_to_end(&mut chunk) {
            Ok(count) => (count < limit).then(|| ErrorKind::UnexpectedEof.into()),
            Err(error) => Some(error).filter(|error| error.kind() != ErrorKind::WouldBlock),
        };
        if chunk.is_empty() {
            return false;
        }
        chunk.shrink_to_fit();
        self.bytes += chunk.len();
        self.total.fetch_add(chunk.len(), Ordering::Relaxed);
        self.chunks.push_back(Cursor::new(chunk));
        true
    }

    /// Reads the kept bytes, and from `receive` once there are none.
    pub(super) fn read(
        &mut self,
        bytes: &mut [u8],
        receive: impl FnOnce(&mut [u8]) -> io::Result<usize>,
    ) -> io::Result<usize> {
        let Some(chunk) = self.chunks.front_mut() else {
            return self.error.take().map_or_else(|| receive(bytes), Err);
        };
        let count = chunk.read(bytes)?;
        if chunk.fill_buf()?.is_empty() {
            self.bytes -= chunk.get_ref().len();
            self.total.fetch_sub(chunk.get_ref().len(), Ordering::Relaxed);
            self.chunks.pop_front();
        }
        Ok(count)
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        self.total.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

struct Receiver<F>(F);

impl<F: FnMut(&mut [u8]) -> io::Result<usize>> Read for Receiver<F> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        (self.0)(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A socket that has these bytes, and then this error.
    fn socket(mut sent: &[u8], then: ErrorKind) -> impl FnMut(&mut [u8]) -> io::Result<usize> {
        move |bytes| if sent.is_empty() { Err(then.into()) } else { sent.read(bytes) }
    }

    fn read_all(ahead: &mut ReadAhead, later: &[u8]) -> (Vec<u8>, ErrorKind) {
        let mut later = socket(later, ErrorKind::WouldBlock);
        let mut all = Vec::new();
        let result =
            Receiver(|bytes: &mut [u8]| ahead.read(bytes, &mut later)).read_to_end(&mut all);
        (all, result.unwrap_err().kind())
    }

    #[test]
    fn kept_bytes_come_before_those_of_the_socket_and_before_its_end() {
        let total = Arc::<AtomicUsize>::default();
        let mut ahead = ReadAhead::new(Arc::clone(&total));
        assert!(!ahead.fill(socket(b"", ErrorKind::WouldBlock)) && ahead.is_empty());
        assert!(ahead.fill(socket(b"ab", ErrorKind::WouldBlock)));
        assert!(ahead.fill(socket(b"c", ErrorKind::WouldBlock)));
        assert_eq!(read_all(&mut ahead, b"d"), (b"abcd".to_vec(), ErrorKind::WouldBlock));
        assert!(ahead.fill(socket(b"e", ErrorKind::ConnectionReset)));
        assert_eq!(read_all(&mut ahead, b"f"), (b"e".to_vec(), ErrorKind::ConnectionReset));
        assert!(!ahead.fill(|_| Ok(0)) && !ahead.is_empty());
        assert_eq!(read_all(&mut ahead, b""), (Vec::new(), ErrorKind::UnexpectedEof));
        assert_eq!(total.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn an_endless_sender_meets_its_own_limit_or_that_of_all() {
        let total = Arc::new(AtomicUsize::new(TOTAL_BYTES_MAX - CNXN_BYTES_MAX - 5));
        let flood = || {
            let mut ahead = ReadAhead::new(Arc::clone(&total));
            while ahead.fill(|bytes| Ok(bytes.len())) {}
            assert!(ahead.error.is_none());
            ahead
        };
        let (first, second) = (flood(), flood());
        assert_eq!((first.bytes, second.bytes), (CNXN_BYTES_MAX, 5));
        drop(first);
        assert_eq!(flood().bytes, CNXN_BYTES_MAX);
    }
}
