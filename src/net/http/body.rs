//! The body of a request, read piece by piece.

use std::io::{self, ErrorKind, Read};

use super::client_socket::{ClientSocket, TimeBudget};
use super::head::Framing;

/// The longest line before a chunk, and the longest lines after the last one.
const LINE_BYTES_MAX: usize = 1024;
const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";

/// Bytes that have come and were not used yet.
#[derive(Default)]
pub(super) struct BufferedInput(pub(super) Vec<u8>);

/// A body. Its end is the end of reading.
pub(super) struct Body<'a> {
    socket: &'a ClientSocket,
    unread: &'a mut BufferedInput,
    budget: TimeBudget,
    state: State,
    /// The client waits for an interim answer.
    is_expected: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// So many bytes are left.
    Length(u64),
    /// A line with the length of a chunk comes next.
    ChunkLength,
    /// So many bytes of the chunk are left, and after them a line end.
    Chunk(u64),
    Ended,
}

impl<'a> Body<'a> {
    pub(super) fn new(
        socket: &'a ClientSocket,
        unread: &'a mut BufferedInput,
        framing: Framing,
        is_expected: bool,
    ) -> Body<'a> {
        let state = match framing {
            Framing::Length(0) => State::Ended,
            Framing::Length(length) => State::Length(length),
            Framing::Chunked => State::ChunkLength,
        };
        Body { socket, unread, budget: socket.time_budget(), state, is_expected }
    }

    /// Whether all of it was read, so that the next bytes are another request.
    pub(super) fn is_read(&self) -> bool {
        self.state == State::Ended
    }

    /// Waits until there are bytes in `unread`.
    #[expect(clippy::indexing_slicing, reason = "a read returns at most the length of its buffer")]
    fn fill(&mut self) -> io::Result<()> {
        let mut buffer = [0; 8192];
        let count = self.socket.read(&mut buffer, &mut self.budget)?;
        if count == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        self.unread.0.extend_from_slice(&buffer[..count]);
        Ok(())
    }

    /// Reads at most `left` bytes of the content.
    #[expect(clippy::indexing_slicing, reason = "`wanted` is at most the length")]
    fn read_content(&mut self, buffer: &mut [u8], left: u64) -> io::Result<usize> {
        let wanted = buffer.len().min(usize::try_from(left).unwrap_or(usize::MAX));
        let buffer = &mut buffer[..wanted];
        if self.unread.0.is_empty() {
            let count = self.socket.read(buffer, &mut self.budget)?;
            return if count == 0 { Err(ErrorKind::UnexpectedEof.into()) } else { Ok(count) };
        }
        let count = self.unread.0.as_slice().read(buffer)?;
        self.unread.0.drain(..count);
        Ok(count)
    }

    /// The next line, without its end.
    fn line(&mut self) -> io::Result<Vec<u8>> {
        loop {
            if let Some(end) = self.unread.0.iter().position(|byte| *byte == b'\n') {
                let mut line: Vec<u8> = self.unread.0.drain(..=end).collect();
                line.pop();
                line.pop_if(|last| *last == b'\r');
                return Ok(line);
            }
            if self.unread.0.len() > LINE_BYTES_MAX {
                return Err(invalid("a line between chunks is too long"));
            }
            self.fill()?;
        }
    }

    /// Reads the length of the next chunk; after the last one, the trailer.
    fn next_chunk(&mut self) -> io::Result<State> {
        let line = self.line()?;
        let digits = line.split(|byte| *byte == b';').next().unwrap_or_default();
        let digits = std::str::from_utf8(digits).unwrap_or_default().trim();
        let length = u64::from_str_radix(digits, 16).ok().filter(|_| !digits.starts_with('+'));
        let length = length.ok_or_else(|| invalid("the length of a chunk is no number"))?;
        if length > 0 {
            return Ok(State::Chunk(length));
        }
        let mut trailer_bytes = 0;
        while trailer_bytes <= LINE_BYTES_MAX {
            match self.line()?.len() {
                0 => return Ok(State::Ended),
                length => trailer_bytes += length,
            }
        }
        Err(invalid("the trailer is too long"))
    }
}

fn invalid(why: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, why)
}

impl Read for Body<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() {
            return Ok(0);
        }
        if std::mem::take(&mut self.is_expected) {
            self.socket.write(CONTINUE, &mut self.budget)?;
        }
        if self.state == State::ChunkLength {
            self.state = self.next_chunk()?;
        }
        let (State::Length(left) | State::Chunk(left)) = self.state else { return Ok(0) };
        let count = self.read_content(buffer, left)?;
        let left = left.saturating_sub(count as u64);
        self.state = match self.state {
            State::Length(_) if left > 0 => State::Length(left),
            State::Chunk(_) if left > 0 => State::Chunk(left),
            State::Chunk(_) => {
                if !self.line()?.is_empty() {
                    return Err(invalid("a chunk is longer than it says"));
                }
                State::ChunkLength
            }
            _ => State::Ended,
        };
        Ok(count)
    }
}
