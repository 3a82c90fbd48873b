//! Compares the tree's digest with those of snapshots and transactions, and counts the mismatches
//! (Java: `DataTree.compareDigest` and `compareSnapshotDigests`).

use log::Level;

use super::{DIGEST_VERSION, DataTree, ZxidDigest};
use crate::proto::{TxnDigest, TxnHeader, Zxid};

impl DataTree {
    /// Sets the digest section of the loaded snapshot (`deserializeZxidDigest`). Until the replay
    /// reaches its zxid the tree counts as fuzzy, and digests are not compared. A digest older than
    /// the snapshot itself is ignored.
    pub fn set_digest_from_loaded_snapshot(&mut self, digest: ZxidDigest, snapshot: Zxid) {
        let usable = digest.zxid.0 > 0 && digest.zxid >= snapshot && self.options.digest_enabled;
        self.check.digest_from_loaded_snapshot = usable.then_some(digest);
        self.check.may_snapshot_digest_lag = false;
    }

    /// Says that the snapshot may hold parts of the transaction after its digest: Java reads the digest
    /// while that one is applied. If the digest does not fit, that transaction's digest decides.
    pub fn let_snapshot_digest_lag(&mut self) {
        self.check.may_snapshot_digest_lag = true;
    }

    /// Call this at the end of the log. Reports a snapshot's digest that did not fit, and that no
    /// transaction has followed.
    pub fn end_replay(&mut self) {
        if let Some(expected) = self.check.unconfirmed_mismatch.take() {
            self.report_digest_mismatch(expected.zxid, expected.digest);
        }
    }

    /// Called when a transaction was applied, before its digest is compared.
    pub(super) fn pass_unconfirmed_mismatch(&mut self) {
        self.check.unconfirmed_mismatch = None;
    }

    /// The digest that the replay has yet to reach.
    pub fn digest_from_loaded_snapshot(&self) -> Option<ZxidDigest> {
        self.check.digest_from_loaded_snapshot
    }

    /// Compares the tree with the digest of the loaded snapshot, if `zxid` is the digest's. Called
    /// for every transaction; a loader calls it once with the zxid of the snapshot.
    pub fn compare_snapshot_digests(&mut self, zxid: Zxid) {
        let Some(expected) = self.check.digest_from_loaded_snapshot else { return };
        if zxid != expected.zxid {
            return;
        }
        self.check.digest_from_loaded_snapshot = None;
        if expected.digest_version != DIGEST_VERSION {
            self.notes.add(Level::Info, || {
                format!(
                    "Digest version changed, local: {DIGEST_VERSION}, snapshot: {}, skip comparing digest now.",
                    expected.digest_version
                )
            });
        } else if expected.digest == self.tree_digest() || self.fits_in_java_locale(expected.digest)
        {
            self.check.mismatches_in_a_row = 0;
        } else if self.check.may_snapshot_digest_lag {
            self.check.unconfirmed_mismatch = Some(expected);
        } else {
            self.report_digest_mismatch(zxid, expected.digest);
        }
    }

    /// Registers the digest that another tree has after this transaction. Compares it at once if
    /// that is our last transaction, otherwise when the transaction is applied. Returns false if
    /// the digests differ.
    pub fn expect_digest(&mut self, digest: ZxidDigest) -> bool {
        if self.check.digest_from_loaded_snapshot.is_some() {
            return true; // This one is not complete itself.
        }
        let (last, before) = (self.last_processed_zxid, self.check.digest_mismatches);
        self.set_digest_from_loaded_snapshot(digest, last);
        self.compare_snapshot_digests(last);
        self.check.digest_mismatches == before
    }

    /// The current digest of the tree; `None` if the tree may be incomplete, or digests are off.
    pub fn digest_now(&self) -> Option<ZxidDigest> {
        let is_known =
            self.options.digest_enabled && self.check.digest_from_loaded_snapshot.is_none();
        is_known.then(|| ZxidDigest {
            zxid: self.last_processed_zxid,
            digest_version: DIGEST_VERSION,
            digest: self.tree_digest(),
        })
    }

    /// Compares the tree with the digest of the transaction that was just applied
    /// (`compareDigest`). Returns false if they differ. Does not compare while the tree is fuzzy,
    /// across versions, or if digests are off.
    pub fn compare_digest(&mut self, header: &TxnHeader, digest: Option<&TxnDigest>) -> bool {
        let Some(digest) = digest else { return true };
        let Some(is_own) = self.fits_digest(digest) else { return true };
        if is_own || self.fits_in_java_locale(digest.tree_digest as u64) {
            self.check.mismatches_in_a_row = 0;
            return true;
        }
        self.report_digest_mismatch(header.zxid, digest.tree_digest as u64);
        false
    }

    /// Whether the tree has this digest; `None` if the two cannot be compared.
    pub fn fits_digest(&self, digest: &TxnDigest) -> Option<bool> {
        let is_comparable = self.options.digest_enabled
            && self.check.digest_from_loaded_snapshot.is_none()
            && !self.check.is_fuzzy
            && self.check.unconfirmed_mismatch.is_none()
            && digest.version == DIGEST_VERSION;
        is_comparable.then(|| digest.tree_digest as u64 == self.tree_digest())
    }

    /// The number of wrong digests: `digest_mismatches_count`.
    pub fn digest_mismatches(&self) -> u64 {
        self.check.digest_mismatches
    }

    /// Call this when transactions of another source follow. Earlier digests then no longer count.
    pub fn begin_comparing(&mut self) {
        self.check.mismatches_in_a_row = 0;
    }

    /// The number of wrong digests since the last correct one.
    pub fn mismatches_in_a_row(&self) -> u32 {
        self.check.mismatches_in_a_row
    }

    /// Whether the last digest, of a transaction or of the snapshot, was wrong.
    pub fn has_wrong_digest(&self) -> bool {
        self.check.mismatches_in_a_row > 0 || self.check.unconfirmed_mismatch.is_some()
    }

    /// Says whether the tree may hold parts of later transactions, as after a leader's snapshot, which
    /// does not name the last of them. The digests of transactions are not compared meanwhile.
    pub fn set_fuzzy(&mut self, is_fuzzy: bool) {
        self.check.is_fuzzy = is_fuzzy;
    }

    /// Logs the first mismatch, and then fewer and fewer. A mismatch stops nothing.
    fn report_digest_mismatch(&mut self, zxid: Zxid, expected: u64) {
        self.check.digest_mismatches += 1;
        self.check.mismatches_in_a_row = self.check.mismatches_in_a_row.saturating_add(1);
        let actual = self.tree_digest();
        match self.check.digest_mismatches {
            1 => self.notes.add(Level::Error, || {
                format!(
                    "First digest mismatch on txn: {zxid}, expected digest is {expected:#x}, actual digest is {actual:#x}"
                )
            }),
            count if count.is_power_of_two() => self.notes.add(Level::Warn, || {
                format!("Digests are not matching. Value is Zxid. {zxid} ({count} mismatches so far)")
            }),
            _ => {}
        }
    }
}
