//! A mark after a log's last record, in the padding. It says how much of the log was synced when
//! its last bytes were written. The next batch overwrites it.
//!
//! ```text
//! 12 bytes of 0      an empty record head: the end of the file for every reader, Java's included
//! long synced        everything before this offset was durable when the mark was written
//! int  adler32       of the mark's own offset and of `synced`, both as longs
//! "SYNC"
//! ```
//!
//! Java writes no marks, and stops reading at the empty head. A mark lets the reader tell a batch
//! that a power failure has torn from damage to synced data; see [`log_end`](super::log_end).
//!
//! The mark of a closed file covers all of it. If a power failure loses the newest mark, its batch was
//! never synced.
//!
//! After a failed `fdatasync` the server exits, but Linux keeps the unwritten pages in its cache and
//! marks them clean. So at startup the server rewrites the records after the mark's offset, and then
//! calls fsync. Java does not, and may vote with transactions that its disk lacks.

/// The bytes after the last record, including the empty head. Shorter than the shortest record, so
/// the last byte of a new record never lies inside the mark that the record overwrites.
pub(crate) const MARK_BYTES: usize = 28;

/// The empty head before the mark itself.
const HEAD_BYTES: usize = 12;
const MAGIC: &[u8; 4] = b"SYNC";

/// The mark of a file whose records end at `position`, and whose first `synced` bytes are durable.
pub(crate) fn encode(position: u64, synced: u64) -> [u8; MARK_BYTES] {
    let mut bytes = [0; MARK_BYTES];
    let fields = [&synced.to_be_bytes()[..], &checksum(position, synced).to_be_bytes(), MAGIC];
    for (to, from) in bytes.iter_mut().skip(HEAD_BYTES).zip(fields.concat()) {
        *to = from;
    }
    bytes
}

/// The number of synced bytes according to the mark at `position`; `None` if there is no mark.
/// Ignores the empty head.
pub(crate) fn decode(bytes: &[u8], position: u64) -> Option<u64> {
    let (synced, rest) = bytes.get(HEAD_BYTES..MARK_BYTES)?.split_first_chunk::<8>()?;
    let (sum, magic) = rest.split_first_chunk::<4>()?;
    let synced = u64::from_be_bytes(*synced);
    let is_valid = magic == MAGIC && u32::from_be_bytes(*sum) == checksum(position, synced);
    is_valid.then_some(synced)
}

fn checksum(position: u64, synced: u64) -> u32 {
    simd_adler32::adler32(&&[position.to_be_bytes(), synced.to_be_bytes()].concat()[..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_is_valid_at_its_own_place_only() {
        let mark = encode(1000, 900);
        assert_eq!(mark[..HEAD_BYTES], [0; HEAD_BYTES], "the end of the file for Java");
        assert_eq!(decode(&mark, 1000), Some(900));
        assert_eq!(decode(&mark, 1001), None);
        assert_eq!(decode(&mark[..MARK_BYTES - 1], 1000), None);
        for at in HEAD_BYTES..MARK_BYTES {
            for bit in 0..8 {
                let mut flipped = mark;
                flipped[at] ^= 1 << bit;
                assert_eq!(decode(&flipped, 1000), None, "{at}");
            }
        }
    }
}
