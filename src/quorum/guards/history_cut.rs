//! The cut that a leader asks for with TRUNC. The learner makes it only when the leader's next
//! packet shows that the leader's history goes on there.
//!
//! A Java leader may ask for a cut that loses committed transactions. Java keeps its older logs when
//! it takes a snapshot from another leader, so its history can have a hole. If the last transaction
//! of a learner is in the hole, Java sends TRUNC to the transaction before the hole, and then the
//! transactions after it. A learner that obeyed would remove what it has acknowledged, and count
//! for a quorum without it. If the others with these transactions fail then, they are lost.
//!
//! The next packet always shows this. Java sends such a TRUNC only if its next transaction is later
//! than the learner's last one, and of the same epoch. So that transaction follows the learner's
//! last one or a later one, and never the one that the TRUNC names. The learner then changes
//! nothing, leaves the leader as after any history with a hole, and asks for a snapshot at its next
//! connection. It does the same if the leader's history does go on there, but the learner's own
//! files do not reach back so far. Java ends the process then (exit code 13), and again after each
//! restart.
//!
//! Nothing is lost on the way to the snapshot:
//! - The files stay as they are until the snapshot is complete and durable. Then they are set aside.
//! - Until then the server votes with the end of its whole log.
//! - It does not hide its history from a leader that is still to be elected: a promise that counts
//!   names the real end of the log if the leader is behind. So a leader that lacks committed
//!   transactions is refused as always.
//!
//! The epoch of the cut is no reason to refuse it. If a leader dies before a quorum has its first
//! proposals, the next one may rightly have them cut off, back to an older epoch.

use crate::proto::Zxid;

/// Remembers the cut between TRUNC and the packet that allows it.
#[derive(Debug, Default)]
pub struct HistoryCut {
    asked: Option<Zxid>,
}

impl HistoryCut {
    /// Called when the leader asks to remove everything after `zxid`.
    pub fn ask(&mut self, zxid: Zxid) {
        self.asked = Some(zxid);
    }

    /// Called with each transaction of the leader. Returns the cut to make before it, if `next`
    /// follows that.
    pub fn before(&mut self, next: Zxid) -> Option<Zxid> {
        self.asked.take_if(|cut| next.follows(*cut))
    }

    /// Called when the leader has said that its history, or the part that it compares, ends at the
    /// cut. Returns the cut to make.
    pub fn at_the_end(&mut self) -> Option<Zxid> {
        self.asked.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::Epoch;

    #[test]
    fn only_a_history_that_goes_on_at_the_cut_allows_it() {
        let zxid = |epoch, counter| Zxid::new(Epoch(epoch), counter);
        let check = |next, is_allowed: bool| {
            let mut cut = HistoryCut::default();
            assert_eq!((cut.before(next), cut.at_the_end()), (None, None), "nothing was asked");
            cut.ask(zxid(4, 7));
            let expected = is_allowed.then_some(zxid(4, 7));
            assert_eq!(cut.before(next), expected, "{next}");
            assert_eq!(cut.at_the_end().is_none(), is_allowed, "each cut is made once");
        };
        for next in [zxid(4, 8), zxid(5, 1), zxid(7, 1)] {
            check(next, true);
        }
        // Holes, and a transaction that is sent twice.
        for next in [zxid(4, 9), zxid(5, 2), zxid(5, 0x2ab), zxid(4, 7), zxid(3, 9)] {
            check(next, false);
        }
    }
}
