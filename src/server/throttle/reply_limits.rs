//! Limits the length of replies, because a request of a few bytes can ask for any number of
//! children. Java has no such limits.

use crate::common::config::PacketSettings;

/// The limits in bytes. A longer reply is abandoned as soon as it exceeds them, so that the tree is
/// not locked for long either. The client gets `MarshallingError`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplyLimits {
    /// All results of a multiRead. It can name the same node many times.
    pub multi: usize,
    /// The children of one node, or the ephemerals of one session.
    pub listing: usize,
}

/// The factor for listings. A user who has created too many nodes must be able to list them, with a
/// client that accepts long replies.
const LISTING_FACTOR: usize = 4;
/// Leaves space for headers below the maximal length of a frame.
const FRAME_BYTES_MAX: usize = i32::MAX as usize - 1024;

impl ReplyLimits {
    /// The limits for this `replyMaxBytes`.
    #[must_use]
    pub fn new(reply_max_bytes: i32) -> ReplyLimits {
        let multi = usize::try_from(reply_max_bytes).unwrap_or(0).min(FRAME_BYTES_MAX);
        let listing = multi.saturating_mul(LISTING_FACTOR).min(FRAME_BYTES_MAX);
        ReplyLimits { multi, listing }
    }
}

/// The limits of a default configuration.
impl Default for ReplyLimits {
    fn default() -> Self {
        ReplyLimits::new(PacketSettings::default().reply_max_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_frame_is_longer_than_its_length_can_say() {
        let check = |reply_max_bytes, multi, listing| {
            let limits = ReplyLimits::new(reply_max_bytes);
            assert_eq!(limits, ReplyLimits { multi, listing });
        };
        check(1000, 1000, 4000);
        check(1 << 30, 1 << 30, FRAME_BYTES_MAX);
        check(i32::MAX, FRAME_BYTES_MAX, FRAME_BYTES_MAX);
        check(-1, 0, 0);
    }
}
