//! `DigestCalculator`, `AdHash` and `DataTree.ZxidDigest`: a number that tells whether two servers
//! have the same tree.
//!
//! The digest of a node is the CRC32 of its path, data and stored statistics. The digest of the
//! tree is the sum over its nodes. Nodes under `/zookeeper/` do not count, because each server
//! writes some of them itself.

use std::collections::VecDeque;

use super::contents::Data;
use crate::jute::{Buffer, Input, JuteError, OutputExt};
use crate::proto::{StatPersisted, Zxid};

/// The version of this calculation. Digests of different versions are not compared.
pub const DIGEST_VERSION: i32 = 2;
/// The log of digests keeps those of zxids that are divisible by this (`DIGEST_LOG_INTERVAL`).
const DIGEST_LOG_INTERVAL: i64 = 128;
/// The size of that log (`DIGEST_LOG_LIMIT`).
const DIGEST_LOG_LIMIT: usize = 1024;
/// Path and data up to this total length are hashed as one piece.
const STACK_BYTES: usize = 256 - STAT_BYTES;
/// The length of a [`StatPersisted`].
pub(super) const STAT_BYTES: usize = 60;

/// The statistics of a node that change when its children or its ACL do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Counters {
    /// The last transaction that changed its children.
    pub pzxid: Zxid,
    /// The number of created children.
    pub cversion: i32,
    /// The version of its ACL.
    pub aversion: i32,
}

impl From<&StatPersisted> for Counters {
    fn from(stat: &StatPersisted) -> Counters {
        let StatPersisted { pzxid, cversion, aversion, .. } = *stat;
        Counters { pzxid, cversion, aversion }
    }
}

/// Computes the digests of nodes, or 0 for all if digests are off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DigestCalculator {
    /// `zookeeper.digest.enabled`.
    pub enabled: bool,
}

impl DigestCalculator {
    /// The digest of a node at `path` with this content.
    pub fn calculate(self, path: &str, data: &Buffer, stat: &StatPersisted) -> u32 {
        self.calculate_of(path, data.into(), stat)
    }

    pub(super) fn calculate_of(self, path: &str, data: Data<'_>, stat: &StatPersisted) -> u32 {
        if !self.counts(path) {
            return 0;
        }
        Self::checksum(if path == "/" { b"" } else { path.as_bytes() }, data, stat)
    }

    /// The same as Java computes it in a locale that has only the characters up to `last`.
    pub(super) fn calculate_in_locale(
        self,
        path: &str,
        last: u8,
        data: Data<'_>,
        stat: &StatPersisted,
    ) -> u32 {
        if path.is_ascii() || !self.counts(path) {
            return self.calculate_of(path, data, stat);
        }
        let encode =
            |letter| u8::try_from(letter).ok().filter(|byte| *byte <= last).unwrap_or(b'?');
        Self::checksum(&Vec::from_iter(path.chars().map(encode)), data, stat)
    }

    #[inline]
    fn checksum(path: &[u8], data: Data<'_>, stat: &StatPersisted) -> u32 {
        let stat = stat_bytes(stat);
        let mut crc = crc32fast::Hasher::new();
        let data = data.bytes().unwrap_or_default();
        let mut buffer = [0u8; STACK_BYTES + STAT_BYTES];
        let parts = [path, data, &stat];
        // Hashing one long piece is several times faster than three short ones.
        match gather(&mut buffer, &parts) {
            Some(whole) => crc.update(whole),
            None => parts.iter().for_each(|part| crc.update(part)),
        }
        crc.finalize()
    }

    /// The digest of a node at `path` that had `digest`, when only its counters change.
    ///
    /// This needs neither path nor data. A CRC is linear: the same difference between two texts of one
    /// length makes the same difference between their checksums, whatever the rest is.
    pub fn recalculate(self, path: &str, digest: u32, before: Counters, after: Counters) -> u32 {
        if !self.counts(path) {
            return 0;
        }
        // The difference from pzxid to the end, see `stat_bytes`.
        let mut difference = [0; STAT_BYTES - 16];
        difference[..8].copy_from_slice(&(before.pzxid.0 ^ after.pzxid.0).to_be_bytes());
        difference[28..32].copy_from_slice(&(before.cversion ^ after.cversion).to_be_bytes());
        difference[32..36].copy_from_slice(&(before.aversion ^ after.aversion).to_be_bytes());
        // A CRC begins with all bits set, and inverts them at the end. The difference has neither.
        let mut crc = crc32fast::Hasher::new_with_initial(u32::MAX);
        crc.update(&difference);
        digest ^ !crc.finalize()
    }

    fn counts(self, path: &str) -> bool {
        self.enabled && !path.starts_with("/zookeeper/")
    }

    /// As [`calculate`](Self::calculate), for the many nodes of a snapshot. Null data count as empty.
    /// `stat` is a [`StatPersisted`] as snapshots have it. The content of `buffer` does not matter.
    pub(super) fn calculate_loaded(
        self,
        path: &[u8],
        data: &[u8],
        stat: &[u8; STAT_BYTES],
        buffer: &mut Vec<u8>,
    ) -> u32 {
        if !self.enabled || path.starts_with(b"/zookeeper/") {
            return 0;
        }
        buffer.clear();
        let mut crc = crc32fast::Hasher::new();
        if path.len() + data.len() <= STACK_BYTES {
            // As above: one long piece.
            buffer.extend_from_slice(path);
            buffer.extend_from_slice(data);
        } else {
            crc.update(path);
            crc.update(data);
        }
        // The same bytes as `stat_bytes`, where pzxid comes third.
        let mut ordered = [0; STAT_BYTES];
        let (zxids, rest) = stat.split_at(16);
        let (others, pzxid) = rest.split_at(36);
        let (first, rest) = ordered.split_at_mut(16);
        let (second, third) = rest.split_at_mut(8);
        first.copy_from_slice(zxids);
        second.copy_from_slice(pzxid);
        third.copy_from_slice(others);
        buffer.extend_from_slice(&ordered);
        crc.update(buffer);
        crc.finalize()
    }
}

/// Concatenates `parts`; `None` if they do not fit.
fn gather<'b>(buffer: &'b mut [u8], parts: &[&[u8]]) -> Option<&'b [u8]> {
    let mut at = 0;
    for part in parts {
        let end = at + part.len();
        buffer.get_mut(at..end)?.copy_from_slice(part);
        at = end;
    }
    buffer.get(..at)
}

fn stat_bytes(stat: &StatPersisted) -> [u8; STAT_BYTES] {
    let mut bytes = [0; STAT_BYTES];
    let longs = [stat.czxid.0, stat.mzxid.0, stat.pzxid.0, stat.ctime, stat.mtime];
    let ints = [stat.version, stat.cversion, stat.aversion];
    let (head, owner) = bytes.split_at_mut(52);
    let (long_part, int_part) = head.split_at_mut(40);
    for (place, value) in long_part.as_chunks_mut().0.iter_mut().zip(longs) {
        *place = value.to_be_bytes();
    }
    for (place, value) in int_part.as_chunks_mut().0.iter_mut().zip(ints) {
        *place = value.to_be_bytes();
    }
    owner.copy_from_slice(&stat.ephemeral_owner.to_be_bytes());
    bytes
}

/// A sum of digests that is updated step by step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AdHash(u64);

impl AdHash {
    /// Adds a node.
    pub fn add_digest(&mut self, digest: u64) {
        self.0 = self.0.wrapping_add(digest);
    }

    /// Removes a node.
    pub fn remove_digest(&mut self, digest: u64) {
        self.0 = self.0.wrapping_sub(digest);
    }

    /// The sum. Java shows the same bits as a signed long.
    pub fn hash(self) -> u64 {
        self.0
    }
}

/// The digest that a tree had after a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ZxidDigest {
    /// The transaction.
    pub zxid: Zxid,
    /// [`DIGEST_VERSION`] of the server that computed it.
    pub digest_version: i32,
    /// The digest of the tree.
    pub digest: u64,
}

impl ZxidDigest {
    /// "No digest yet": `serializeZxidDigest` writes this for a tree without transactions.
    pub const NONE: ZxidDigest =
        ZxidDigest { zxid: Zxid(0), digest_version: DIGEST_VERSION, digest: 0 };

    /// Appends the digest section of a snapshot: | long zxid | int version | long digest |.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.put_i64(self.zxid.0);
        out.put_i32(self.digest_version);
        out.put_i64(self.digest as i64);
    }

    /// Reads the digest section of a snapshot. Before version 2 the digest was a hexadecimal
    /// string.
    pub fn decode(input: &mut Input<'_>) -> Result<ZxidDigest, JuteError> {
        let zxid = Zxid(input.read_i64()?);
        let digest_version = input.read_i32()?;
        let digest = if digest_version < 2 {
            let text = input.read_bytes()?.and_then(|bytes| std::str::from_utf8(bytes).ok());
            text.and_then(|text| u64::from_str_radix(text, 16).ok()).unwrap_or(0)
        } else {
            input.read_i64()? as u64
        };
        Ok(ZxidDigest { zxid, digest_version, digest })
    }
}

/// The digest of the last transaction, and some earlier ones.
#[derive(Debug, Default)]
pub(super) struct DigestLog {
    last: Option<ZxidDigest>,
    log: VecDeque<ZxidDigest>,
}

impl DigestLog {
    /// `logZxidDigest`.
    pub(super) fn add(&mut self, zxid: Zxid, digest: u64) {
        let entry = ZxidDigest { zxid, digest_version: DIGEST_VERSION, digest };
        self.last = Some(entry);
        if zxid.0 % DIGEST_LOG_INTERVAL == 0 {
            self.log.push_back(entry);
            if self.log.len() > DIGEST_LOG_LIMIT {
                self.log.pop_front();
            }
        }
    }

    pub(super) fn last(&self) -> Option<ZxidDigest> {
        self.last
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &ZxidDigest> {
        self.log.iter()
    }
}

/// The state of the comparisons in [`digest_check`](super::digest_check).
#[derive(Debug, Default)]
pub(super) struct DigestCheck {
    pub(super) digest_from_loaded_snapshot: Option<ZxidDigest>,
    pub(super) digest_mismatches: u64,
    /// The number of wrong digests since the last correct one.
    pub(super) mismatches_in_a_row: u32,
    /// See `DataTree::set_fuzzy`.
    pub(super) is_fuzzy: bool,
    /// See `DataTree::let_snapshot_digest_lag`.
    pub(super) may_snapshot_digest_lag: bool,
    /// Such a digest that did not fit, until the next transaction.
    pub(super) unconfirmed_mismatch: Option<ZxidDigest>,
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn new_counters_change_a_digest_as_if_all_were_hashed(
            data in prop::collection::vec(any::<u8>(), 0..600),
            (pzxid, other_pzxid) in any::<(i64, i64)>(),
            (cversion, aversion) in any::<(i32, i32)>(),
            others in any::<(i32, i32)>(),
        ) {
            let calculator = DigestCalculator { enabled: true };
            let data = Some(Arc::from(data));
            let (ctime, version, pzxid) = (pzxid ^ 77, cversion ^ 5, Zxid(pzxid));
            let before =
                StatPersisted { pzxid, cversion, aversion, ctime, version, ..Default::default() };
            let after = StatPersisted {
                pzxid: Zxid(other_pzxid),
                cversion: others.0,
                aversion: others.1,
                ..before
            };
            for path in ["", "/", "/a/b", "/zookeeper", "/zookeeper/quota"] {
                let digest = calculator.calculate(path, &data, &before);
                let changed =
                    calculator.recalculate(path, digest, (&before).into(), (&after).into());
                prop_assert_eq!(changed, calculator.calculate(path, &data, &after));
            }
        }
    }
}
