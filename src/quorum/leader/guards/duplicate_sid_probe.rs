//! The part of a learner's connection that matters while another one has the name of the same server.
//! [`ack_connections`](crate::guards::ack_connections) has the rules.
//!
//! A probe is a PING with a negative number instead of a zxid. Learners of all versions send the
//! number back, and do nothing else with it. The same probes confirm
//! [syncs](crate::guards::unconfirmed_syncs).

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use crate::proto::Zxid;

/// The zxids of probes are below this one, which stands for "none".
const NO_PROBE: i64 = Zxid::NONE.0;

/// Whether a PING with this zxid is a probe, or the answer to one.
pub(crate) fn is_probe(zxid: Zxid) -> bool {
    zxid.0 < NO_PROBE
}

/// The probes of one connection, and the newest connection with the same id. Relaxed suffices for
/// all fields: the lock of the leader's proposals orders the decisions.
#[derive(Debug, Default)]
pub struct DuplicateSidProbe {
    asked: AtomicU64,
    answered: AtomicU64,
    newest: AtomicU64,
    is_extra: AtomicBool,
}

impl DuplicateSidProbe {
    /// Notes the probe `number`, and returns the zxid of its PING.
    pub fn ask(&self, number: u64) -> Zxid {
        self.asked.fetch_max(number, Ordering::Relaxed);
        Zxid(i64::try_from(number).map_or(NO_PROBE, |number| -number))
    }

    /// Called with the zxid of a PING from the learner. Returns true if that answers a probe.
    pub fn answer(&self, zxid: Zxid) -> bool {
        let number = if is_probe(zxid) { zxid.0.unsigned_abs() } else { 0 };
        // Nobody can answer in advance.
        let is_answer = number > 0 && number <= self.asked.load(Ordering::Relaxed);
        if is_answer {
            self.answered.fetch_max(number, Ordering::Relaxed);
        }
        is_answer
    }

    /// The last probe that was answered; 0 before the first.
    pub fn answered(&self) -> u64 {
        self.answered.load(Ordering::Relaxed)
    }

    /// Whether the probe `number` or a later one was asked, and none of them answered.
    pub fn owes(&self, number: u64) -> bool {
        self.asked.load(Ordering::Relaxed) >= number && self.answered() < number
    }

    /// Called when the connection `duplicate` begins in the name of the same server.
    pub fn note_duplicate(&self, duplicate: u64) {
        self.newest.fetch_max(duplicate, Ordering::Relaxed);
    }

    /// The newest connection that began in the name of the same server; 0 if there was none.
    pub fn newest(&self) -> u64 {
        self.newest.load(Ordering::Relaxed)
    }

    /// Whether a probe is necessary, and was not sent yet.
    pub fn needs_probe(&self) -> bool {
        self.asked.load(Ordering::Relaxed) <= self.newest()
    }

    /// Notes whether the server has another ACK connection.
    pub fn set_extra(&self, is_extra: bool) {
        self.is_extra.store(is_extra, Ordering::Relaxed);
    }

    /// Whether the server has another ACK connection.
    pub fn is_extra(&self) -> bool {
        self.is_extra.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_echo_of_a_probe_is_an_answer() {
        let sid_probe = DuplicateSidProbe::default();
        sid_probe.note_duplicate(6);
        assert!(sid_probe.needs_probe());
        let probe = sid_probe.ask(7);
        assert!(!sid_probe.needs_probe());
        // An ordinary ping, none, one from the future, and the worst.
        for other in [0x1_0000_0007, 7, 0, -1, -8, i64::MIN] {
            assert!(!sid_probe.answer(Zxid(other)), "{other}");
        }
        assert_eq!(sid_probe.answered(), 0);
        assert!(sid_probe.answer(probe));
        assert_eq!(sid_probe.answered(), 7);
        sid_probe.note_duplicate(8);
        assert!(sid_probe.needs_probe());
    }
}
