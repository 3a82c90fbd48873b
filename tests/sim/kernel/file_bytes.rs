//! The content of a file, which a process can map into its memory.

use std::ops::{Deref, DerefMut};

/// A mapped file must not move in memory, so it gets this capacity.
const MAPPED_BYTES_MAX: usize = 8 << 20;
/// A multiple of every size of pages.
const ALIGNMENT: usize = 64 << 10;

#[derive(Default)]
pub(super) struct FileBytes {
    buffer: Vec<u8>,
    /// The content begins here in `buffer`; at the start of a page once it has been mapped.
    start: usize,
    was_mapped: bool,
}

impl FileBytes {
    pub(super) fn resize(&mut self, length: usize) {
        assert!(!self.was_mapped || length <= MAPPED_BYTES_MAX, "a mapped file is too long");
        self.buffer.resize(self.start + length, 0);
    }

    /// The address of the first byte, which stays from now on.
    pub(super) fn map(&mut self) -> *mut u8 {
        if !self.was_mapped {
            // Zeroed memory of this size is not touched until it is used.
            let mut buffer = vec![0; MAPPED_BYTES_MAX + ALIGNMENT];
            let start = buffer.as_ptr().align_offset(ALIGNMENT);
            buffer.truncate(start);
            buffer.extend_from_slice(self);
            *self = FileBytes { buffer, start, was_mapped: true };
        }
        self.as_mut_ptr()
    }

    pub(super) fn is_mapped_at(&self, address: usize) -> bool {
        self.was_mapped && address.wrapping_sub(self.as_ptr().addr()) < MAPPED_BYTES_MAX
    }
}

impl From<&[u8]> for FileBytes {
    fn from(bytes: &[u8]) -> Self {
        FileBytes { buffer: bytes.to_vec(), ..FileBytes::default() }
    }
}

impl Clone for FileBytes {
    fn clone(&self) -> Self {
        FileBytes::from(&**self)
    }
}

impl Deref for FileBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.buffer[self.start..]
    }
}

impl DerefMut for FileBytes {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.buffer[self.start..]
    }
}
