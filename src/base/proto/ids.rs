//! Types for ids, so that nobody mixes them up.

use std::fmt;

use crate::jute::{Input, Jute, JuteError};

macro_rules! id {
    ($(#[$meta:meta])* $name:ident) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
        pub struct $name(pub i64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:#x}", self.0)
            }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:#x}", self.0)
            }
        }
        impl Jute for $name {
            fn java_len(&self) -> usize {
                self.0.java_len()
            }
            fn encode(&self, out: &mut Vec<u8>) {
                self.0.encode(out);
            }
            #[inline]
            fn decode(input: &mut Input<'_>) -> Result<Self, JuteError> {
                i64::decode(input).map($name)
            }
        }
    };
}

id! {
    /// A transaction id: the leader's epoch in the upper 32 bits, a counter in the lower ones.
    Zxid
}
id! {
    /// A session id. Its top byte is the id of the server that created it. 0 means "no session".
    SessionId
}

/// The id of a server (`myid`, the N of `server.N`). Shown in decimal.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct ServerId(pub i64);

impl ServerId {
    /// The vote of a server that may not vote (Java: `Long.MIN_VALUE`).
    pub const NONE: ServerId = ServerId(i64::MIN);
}

impl fmt::Display for ServerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for ServerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Jute for ServerId {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }
    fn decode(input: &mut Input<'_>) -> Result<Self, JuteError> {
        i64::decode(input).map(ServerId)
    }
}

/// The number of a leadership, above all that a quorum accepted before. Shown in decimal.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Epoch(pub i64);

impl Epoch {
    /// The next higher epoch.
    #[must_use]
    pub const fn next(self) -> Epoch {
        Epoch(self.0.saturating_add(1))
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::LowerHex for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::LowerHex::fmt(&self.0, f)
    }
}

impl fmt::Debug for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

/// Without a prefix, as in the names of files and in the texts of configurations.
impl fmt::LowerHex for Zxid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::LowerHex::fmt(&self.0, f)
    }
}

impl Zxid {
    /// Java's -1: no transaction, or not initialised.
    pub const NONE: Zxid = Zxid(-1);

    /// The epoch in the upper 32 bits (`ZxidUtils.getEpochFromZxid`).
    pub fn epoch(self) -> Epoch {
        Epoch(self.0 >> 32)
    }

    /// The counter in the lower 32 bits (`ZxidUtils.getCounterFromZxid`).
    pub fn counter(self) -> i64 {
        self.0 & 0xffff_ffff
    }

    /// The zxid of `counter` in `epoch` (`ZxidUtils.makeZxid`).
    pub fn new(epoch: Epoch, counter: i64) -> Zxid {
        Zxid((epoch.0 << 32) | (counter & 0xffff_ffff))
    }

    /// Reads hexadecimal digits without a prefix, as `{:x}` writes them. Like Java, it allows a sign.
    pub fn from_hex(digits: &str) -> Option<Zxid> {
        i64::from_str_radix(digits, 16).ok().map(Zxid)
    }

    /// The next zxid.
    pub fn next(self) -> Zxid {
        Zxid(self.0.wrapping_add(1))
    }

    /// Whether no transaction can come between `previous` and this one: it has the next counter, or
    /// is the first of a later epoch.
    pub fn follows(self, previous: Zxid) -> bool {
        self == previous.next() || (self.epoch() > previous.epoch() && self.counter() == 1)
    }

    /// The same for records of a log. Equal and lower zxids pass, because a Java leader may log a
    /// transaction twice. An epoch that begins with 0 passes as well.
    pub fn may_be_logged_after(self, previous: Zxid) -> bool {
        self <= previous.next() || (self.epoch() > previous.epoch() && self.counter() <= 1)
    }
}

#[cfg(test)]
mod tests {
    use super::{Epoch, Zxid};

    #[test]
    fn a_zxid_is_epoch_and_counter() {
        let zxid = Zxid::new(Epoch(5), 0xffff_fffe);
        assert_eq!((zxid.epoch(), zxid.counter()), (Epoch(5), 0xffff_fffe));
        assert_eq!(zxid.to_string(), "0x5fffffffe");
        assert_eq!(zxid.next(), Zxid::new(Epoch(5), 0xffff_ffff));
    }

    #[test]
    fn digits_are_read_as_they_are_written() {
        let zxid = Zxid::new(Epoch(5), 0x1f);
        assert_eq!(
            (format!("{zxid:x}"), Zxid::from_hex("50000001f")),
            ("50000001f".into(), Some(zxid))
        );
        assert_eq!(Zxid::from_hex("-1"), Some(Zxid::NONE));
        assert_eq!(["", "0x1", "x", "ffffffffffffffff"].map(Zxid::from_hex), [None; 4]);
    }

    #[test]
    fn nothing_is_missing_between_zxids_that_follow() {
        let check = |previous, next, follows, may_be_logged| {
            let (previous, next) = (Zxid(previous), Zxid(next));
            let found = (next.follows(previous), next.may_be_logged_after(previous));
            assert_eq!(found, (follows, may_be_logged), "{previous} {next}");
        };
        check(0x1_0000_0004, 0x1_0000_0005, true, true);
        check(0x1_0000_0004, 0x1_0000_0006, false, false);
        check(0x1_0000_0004, 0x3_0000_0001, true, true);
        check(0x1_0000_0004, 0x3_0000_0000, false, true);
        check(0x1_0000_0004, 0x3_0000_0002, false, false);
        check(0x1_0000_0004, 0x1_0000_0004, false, true);
        check(0x2_0000_0001, 0x1_0000_0001, false, true);
    }
}
