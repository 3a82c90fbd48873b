//! Checks a snapshot while its bytes pass by, without decoding the tree: the last seal covers
//! everything before it, and the sections after the tree have a fixed length.

use std::io::BufRead;

use simd_adler32::Adler32;

use crate::jute::{Input, Jute};
use crate::persistence::file_snap::SnapshotTrailer;
use crate::persistence::snap_stream::{SEAL_BYTES, seal};
use crate::proto::Zxid;
use crate::proto::file::SNAP_MAGIC;
use crate::tree::ZxidDigest;

/// Bytes of the digest section and of the last zxid section, without their seals.
const DIGEST_BYTES: usize = 20;
const ZXID_BYTES: usize = 8;
/// The longest end: the seal of the tree, and both sections with theirs.
const END_BYTES_MAX: usize = 3 * SEAL_BYTES + DIGEST_BYTES + ZXID_BYTES;

/// Takes the uncompressed bytes of a snapshot one after the other.
#[derive(Default)]
pub struct SnapshotCheck {
    /// The checksum of everything before `end`.
    adler: Adler32,
    /// The last bytes so far.
    end: Vec<u8>,
    /// The first four bytes.
    magic: Vec<u8>,
}

impl SnapshotCheck {
    /// Takes the next bytes.
    pub fn push(&mut self, bytes: &[u8]) {
        let missing = 4usize.saturating_sub(self.magic.len());
        self.magic.extend(bytes.iter().take(missing));
        // Long pieces need not pass through the buffer.
        let (before, last) = bytes.split_at(bytes.len().saturating_sub(END_BYTES_MAX));
        if !before.is_empty() {
            self.adler.write(&self.end);
            self.adler.write(before);
            self.end.clear();
        }
        self.end.extend_from_slice(last);
        let certain = self.end.len().saturating_sub(END_BYTES_MAX);
        self.adler.write(self.end.drain(..certain).as_slice());
    }

    /// Takes the rest, and ends as [`finish`](Self::finish). `None` also if it cannot be read.
    pub fn finish_with(mut self, mut rest: impl BufRead) -> Option<SnapshotTrailer> {
        loop {
            let bytes = rest.fill_buf().ok()?;
            if bytes.is_empty() {
                return self.finish();
            }
            self.push(bytes);
            let count = bytes.len();
            rest.consume(count);
        }
    }

    /// The sections after the tree; `None` if this is no whole snapshot.
    pub fn finish(self) -> Option<SnapshotTrailer> {
        if self.magic != SNAP_MAGIC.to_be_bytes() {
            return None;
        }
        // The last seal alone would fit every snapshot, so the longest ends come first.
        let ends = [(true, true), (true, false), (false, true), (false, false)];
        ends.into_iter().find_map(|(has_digest, has_zxid)| self.trailer(has_digest, has_zxid))
    }

    /// The sections, if there are exactly these.
    fn trailer(&self, has_digest: bool, has_zxid: bool) -> Option<SnapshotTrailer> {
        let section = |is_there, bytes| if is_there { bytes + SEAL_BYTES } else { 0 };
        let bytes = SEAL_BYTES + section(has_digest, DIGEST_BYTES) + section(has_zxid, ZXID_BYTES);
        let mut at = self.end.len().checked_sub(bytes)?;
        let mut trailer = SnapshotTrailer::default();
        let take_seal = |at: usize| self.is_sealed(at).then_some(at + SEAL_BYTES);
        at = take_seal(at)?;
        if has_digest {
            let mut input = Input::unbounded(self.end.get(at..at + DIGEST_BYTES)?);
            trailer.digest = Some(ZxidDigest::decode(&mut input).ok()?);
            at = take_seal(at + DIGEST_BYTES)?;
        }
        if has_zxid {
            let mut input = Input::unbounded(self.end.get(at..at + ZXID_BYTES)?);
            trailer.last_processed_zxid = Some(Zxid::decode(&mut input).ok()?);
            take_seal(at + ZXID_BYTES)?;
        }
        Some(trailer)
    }

    /// Whether the seal of everything before it stands at `at` of the end.
    fn is_sealed(&self, at: usize) -> bool {
        let Some((before, remainder)) = self.end.split_at_checked(at) else { return false };
        let mut adler = self.adler.clone();
        adler.write(before);
        remainder.starts_with(&seal(adler.finish()))
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use super::super::stream_mode::StreamMode;
    use super::*;
    use crate::persistence::disk::Disk;
    use crate::persistence::disk::sim_disk::SimDisk;
    use crate::persistence::file_snap::{FileSnap, Sessions};
    use crate::persistence::testing::{FakeSource, FakeTree};

    fn check(bytes: &[u8], piece: usize) -> Option<SnapshotTrailer> {
        let mut check = SnapshotCheck::default();
        bytes.chunks(piece).for_each(|piece| check.push(piece));
        check.finish()
    }

    #[test]
    fn the_sections_are_found_from_the_end() {
        let digest = ZxidDigest { zxid: Zxid(7), digest_version: 2, digest: 77 };
        for digest in [None, Some(digest)] {
            for last_processed_zxid in [None, Some(Zxid(9))] {
                let sim = SimDisk::default();
                let disk: Arc<dyn Disk> = Arc::new(sim.clone());
                let snap = FileSnap::new(disk, "/s".into(), StreamMode::Checked);
                let tree = FakeTree::with(1..=300);
                let trailer = SnapshotTrailer { digest, last_processed_zxid };
                let mut source = FakeSource { trailer, ..FakeSource::new(&tree) };
                snap.serialize(Zxid(5), &Sessions::new(), &mut source).unwrap();
                let bytes = sim.read(Path::new("/s/snapshot.5")).unwrap();
                for piece in [1, 13, 67, 68, 1000, 1 << 20] {
                    assert_eq!(check(&bytes, piece), Some(trailer), "{piece}");
                }
                for cut in [1, 5, 13, 40, 90, bytes.len() - 3] {
                    assert_eq!(check(&bytes[..bytes.len() - cut], 1000), None, "{cut}");
                }
                let mut flipped = bytes;
                flipped[100] ^= 4;
                assert_eq!(check(&flipped, 1000), None);
            }
        }
    }
}
