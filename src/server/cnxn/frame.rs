//! Splits the bytes of a connection into frames: an `int` length and that many bytes.
//!
//! Small frames live in a fixed buffer on the reading thread's stack, so a silent connection holds
//! no heap memory. The buffer of a larger frame grows as its bytes arrive, never ahead of them by
//! more than [`GROWTH_BYTES`], so a hostile length costs nothing.

use std::io::{self, Read};

/// The size of the stack buffer: enough for several pipelined requests of ordinary size. With 4096
/// bytes an idle connection would touch one more page of its stack.
pub const SMALL_BYTES: usize = 3072;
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

/// Reads the frames of one connection.
pub struct FrameReader {
    small: [u8; SMALL_BYTES],
    /// Invariant: `start <= end <= SMALL_BYTES`.
    start: usize,
    end: usize,
    /// The current frame, without its length, if it does not fit `small`. Its first `large_end`
    /// bytes have arrived.
    large: Vec<u8>,
    large_end: usize,
    large_length: Option<usize>,
}

impl Default for FrameReader {
    fn default() -> Self {
        FrameReader {
            small: [0; SMALL_BYTES],
            start: 0,
            end: 0,
            large: Vec::new(),
            large_end: 0,
            large_length: None,
        }
    }
}

impl FrameReader {
    /// The unconsumed bytes, for checking the first four of a connection.
    #[expect(clippy::indexing_slicing, reason = "see `start`")]
    pub fn buffered(&self) -> &[u8] {
        &self.small[self.start..self.end]
    }

    /// Whether it has no part of a frame.
    pub fn is_empty(&self) -> bool {
        self.large_length.is_none() && self.buffered().is_empty()
    }

    /// Drops the [`buffered`](Self::buffered) bytes.
    pub fn discard(&mut self) {
        self.start = self.end;
    }

    /// Reads once from `source`. `Ok(0)` is the end of the stream.
    #[expect(clippy::indexing_slicing, reason = "a read returns no more than its buffer holds")]
    pub fn fill(&mut self, source: &mut impl Read) -> io::Result<usize> {
        if let Some(length) = self.large_length {
            if self.large_end == self.large.len() {
                self.large.resize(length.min(self.large_end + GROWTH_BYTES), 0);
            }
            let count = source.read(&mut self.large[self.large_end..])?;
            self.large_end += count;
            return Ok(count);
        }
        if self.start > 0 {
            self.small.copy_within(self.start..self.end, 0);
            self.end -= self.start;
            self.start = 0;
        }
        let count = source.read(&mut self.small[self.end..])?;
        self.end += count;
        Ok(count)
    }

    /// Checks whether there is a complete frame of at most `length_max` bytes.
    pub fn next(&mut self, length_max: i32) -> NextFrame {
        if let Some(length) = self.large_length {
            return if self.large_end == length {
                NextFrame::Frame(length)
            } else {
                NextFrame::More
            };
        }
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
        if 4 + length > SMALL_BYTES {
            self.large = rest.to_vec();
            self.large_end = self.large.len();
            self.large_length = Some(length);
            self.start = 0;
            self.end = 0;
        }
        NextFrame::More
    }

    /// The length of a large frame that is incomplete.
    pub fn expected(&self) -> Option<usize> {
        self.large_length
    }

    /// The bytes of the frame that [`FrameReader::next`] found.
    #[expect(clippy::indexing_slicing, reason = "`next` has found so many bytes")]
    pub fn frame(&self, length: usize) -> &[u8] {
        if self.large_length.is_some() { &self.large } else { &self.buffered()[4..4 + length] }
    }

    /// Drops this frame.
    pub fn advance(&mut self, length: usize) {
        if self.large_length.take().is_some() {
            self.large = Vec::new();
        } else {
            assert!(4 + length <= self.end - self.start, "the frame has not arrived");
            self.start += 4 + length;
        }
    }
}

/// Splits the first whole frame off: its content, and the bytes after it.
pub fn split_frame(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    rest.split_at_checked(usize::try_from(i32::from_be_bytes(*length)).ok()?)
}

#[cfg(test)]
mod tests {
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
                NextFrame::More if reader.fill(&mut source).unwrap() == 0 => break,
                NextFrame::More => {}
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
            reader.fill(&mut &length.to_be_bytes()[..]).unwrap();
            assert_eq!(reader.next(1000), NextFrame::BadLength(length));
        }
    }
}
