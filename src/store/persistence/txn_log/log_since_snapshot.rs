//! `LogSinceSnapshot`: the transactions that the next start has to replay (Java: `txnCount` and
//! `getTotalLogSize`).

/// The log after the last snapshot. All lengths are in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogSinceSnapshot {
    /// The transactions that this process has appended.
    pub appended_txns: u64,
    /// Their length.
    pub appended_bytes: u64,
    /// Earlier ones, which the last start has replayed. Java does not count them.
    pub replayed_txns: u64,
    /// Their length.
    pub replayed_bytes: u64,
    /// The length of the snapshot before compression; 0 if there is none.
    pub snapshot_bytes: u64,
}

impl LogSinceSnapshot {
    /// The number of all transactions.
    pub fn txns(&self) -> u64 {
        self.appended_txns.saturating_add(self.replayed_txns)
    }

    /// The length of all transactions.
    pub fn bytes(&self) -> u64 {
        self.appended_bytes.saturating_add(self.replayed_bytes)
    }

    /// Counts appended records.
    pub(crate) fn append(&mut self, txns: u64, bytes: u64) {
        self.appended_txns += txns;
        self.appended_bytes += bytes;
    }

    /// Counts the transactions that a start has read from the log. They include those that this
    /// process has appended.
    pub(crate) fn replayed(&mut self, txns: u64, bytes: u64) {
        self.replayed_txns = txns.saturating_sub(self.appended_txns);
        self.replayed_bytes = bytes.saturating_sub(self.appended_bytes);
    }
}
