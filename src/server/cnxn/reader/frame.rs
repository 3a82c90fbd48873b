//! Splits the bytes of a connection into frames: an `int` length and that many bytes.
//!
//! A connection keeps only the bytes that it has received, so a silent one holds next to no memory.
//! The buffer of a large frame grows as its bytes arrive, never ahead of them by more than
//! [`GROWTH_BYTES`], so a hostile length costs nothing.

use std::io::{self, ErrorKind};

/// The size of a thread's buffer for reads: enough for several pipelined requests of ordinary size. With
/// 4096 bytes a connection's own thread would touch one more page of its stack.
pub const SMALL_BYTES: usize = 3072;
/// An idle connection keeps a buffer of this capacity for its pings.
const IDLE_BYTES: usize = 16;
/// The step by which the buffer of a large frame grows.
const GROWTH_BYTES: usize = 64 << 10;

/// The state of the next frame.
#[derive(Debug, PartialEq, Eq)]
pub enum NextFrame {
    /// A frame of this length is complete.
    Frame(usize),
    /// More bytes are needed.
    More,
    /// The length is negative or exceeds the limit.
    BadLength(i32),
}

/// The bytes of one connection that are received and not handled yet.
#[derive(Default)]
pub struct FrameReader {
    bytes: Vec<u8>,
    /// Invariant: `start <= end <= bytes.len()`. Only a large frame has bytes after `end`.
    start: usize,
    end: usize,
    /// The length of the first frame, if it is longer than [`SMALL_BYTES`]. Nothing after it is read.
    large_length: Option<usize>,
    /// Why no more bytes will come.
    error: Option<io::Error>,
}

impl FrameReader {
    /// Those bytes.
    #[expect(clippy::indexing_slicing, reason = "see `start`")]
    pub fn buffered(&self) -> &[u8] {
        &self.bytes[self.start..self.end]
    }

    /// Whether it has no part of a frame.
    pub fn is_empty(&self) -> bool {
        self.start == self.end
    }

    /// Drops the [`buffered`](Self::buffered) bytes, and frees their memory.
    pub fn discard(&mut self) {
        *self = FrameReader { error: self.error.take(), ..FrameReader::default() };
    }

    /// Frees the memory of earlier frames.
    pub fn shrink(&mut self) {
        if self.is_empty() && self.bytes.capacity() > IDLE_BYTES {
            self.discard();
        }
    }

    /// Reads once, by way of `buffer`. Returns false if the client has been silent. After true there may
    /// still be nothing new, but a part of a TLS record, or a reason for [`check`](Self::check).
    #[expect(clippy::indexing_slicing, reason = "a read returns no more than its buffer holds")]
    pub fn fill(
        &mut self,
        buffer: &mut [u8; SMALL_BYTES],
        read: impl FnOnce(&mut [u8]) -> io::Result<usize>,
    ) -> bool {
        self.bytes.drain(..self.start);
        self.end -= std::mem::take(&mut self.start);
        let count = match self.large_length {
            Some(length) => {
                if self.end == self.bytes.len() {
                    self.bytes.resize((4 + length).min(self.end + GROWTH_BYTES), 0);
                }
                read(&mut self.bytes[self.end..])
            }
            None => read(buffer).inspect(|count| self.bytes.extend_from_slice(&buffer[..*count])),
        };
        match count {
            Ok(0) => self.error = Some(ErrorKind::UnexpectedEof.into()),
            Ok(count) => self.end += count,
            Err(error) if error.kind() == ErrorKind::WouldBlock => return false,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => self.error = Some(error),
        }
        true
    }

    /// Errors: a read has failed, or has met the end of the stream (`UnexpectedEof`).
    pub fn check(&mut self) -> io::Result<()> {
        self.error.take().map_or(Ok(()), Err)
    }

    /// Checks whether there is a complete frame of at most `length_max` bytes.
    pub fn next(&mut self, length_max: i32) -> NextFrame {
        let buffered = self.buffered();
        let Some((head, rest)) = buffered.split_first_chunk::<4>() else { return NextFrame::More };
        let length = i32::from_be_bytes(*head);
        if length < 0 || length > length_max {
            return NextFrame::BadLength(length);
        }
        let length = length as usize;
        if rest.len() >= length {
            return NextFrame::Frame(length);
        }
        self.large_length = Some(length).filter(|length| 4 + length > SMALL_BYTES);
        NextFrame::More
    }

    /// Whether the first frame is a large one.
    pub fn is_large(&self) -> bool {
        self.large_length.is_some()
    }

    /// The length of a large frame, while more of it can come.
    pub fn expected(&self) -> Option<usize> {
        self.large_length
            .filter(|length| self.buffered().len() < 4 + length && self.error.is_none())
    }

    /// The bytes of the frame that [`FrameReader::next`] found.
    #[expect(clippy::indexing_slicing, reason = "`next` has found so many bytes")]
    pub fn frame(&self, length: usize) -> &[u8] {
        &self.buffered()[4..4 + length]
    }

    /// Drops this frame.
    pub fn advance(&mut self, length: usize) {
        assert!(4 + length <= self.end - self.start, "the frame has not arrived");
        self.start += 4 + length;
        if self.is_large() {
            self.discard();
        }
    }

    /// Drops small frames, up to the last `count` bytes.
    pub fn keep_last(&mut self, count: usize) {
        assert!(!self.is_large() && count <= self.end - self.start, "these are no small frames");
        self.start = self.end - count;
    }
}

/// Splits the first whole frame off: its content, and the bytes after it.
pub fn split_frame(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    rest.split_at_checked(usize::try_from(i32::from_be_bytes(*length)).ok()?)
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    /// Returns `bytes` in pieces of `step`.
    struct Trickle<'a>(&'a [u8], usize);

    impl Read for Trickle<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let count = self.1.min(self.0.len()).min(buffer.len());
            buffer[..count].copy_from_slice(&self.0[..count]);
            self.0 = &self.0[count..];
            Ok(count)
        }
    }

    fn check(bodies: &[&[u8]], step: usize) {
        let mut bytes = Vec::new();
        for body in bodies {
            bytes.extend((body.len() as u32).to_be_bytes());
            bytes.extend(*body);
        }
        let (mut source, mut reader) = (Trickle(&bytes, step), FrameReader::default());
        let mut found = Vec::new();
        loop {
            match reader.next(1 << 20) {
                NextFrame::Frame(length) => {
                    found.push(reader.frame(length).to_vec());
                    reader.advance(length);
                }
                NextFrame::More if reader.check().is_err() => break,
                NextFrame::More => {
                    assert!(reader.fill(&mut [0; SMALL_BYTES], |it| source.read(it)))
                }
                NextFrame::BadLength(length) => panic!("{length}"),
            }
        }
        assert!(found.iter().map(Vec::as_slice).eq(bodies.iter().copied()), "step {step}");
    }

    #[test]
    fn frames_of_all_sizes_are_cut_whatever_the_pieces() {
        let (exact, over) = (vec![1; SMALL_BYTES - 4], vec![2; SMALL_BYTES - 3]);
        let big = vec![3; 300_000];
        for step in [1, 3, 7, 4096, 1 << 20] {
            check(&[b"", b"a", &exact, b"", &over, b"bc", &big, &big, b"d"], step);
        }
    }

    #[test]
    fn lengths_are_checked_before_anything_is_stored() {
        for length in [-1, i32::MIN, 1001, i32::MAX] {
            let mut reader = FrameReader::default();
            reader.fill(&mut [0; SMALL_BYTES], |it| (&length.to_be_bytes()[..]).read(it));
            assert_eq!(reader.next(1000), NextFrame::BadLength(length));
        }
    }
}
