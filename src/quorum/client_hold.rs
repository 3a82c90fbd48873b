//! Decides whether a member holds its clients' connections when a role ends, and whether they go on
//! in the next one. [`hold_times`](crate::zab::hold_times) has the rules.

use crate::common::millis::ElapsedMs;
use crate::common::time;
use crate::proto::Epoch;
use crate::quorum_peer::QuorumPeer;
use crate::server::cnxn::hold::HoldLimits;
use crate::zab::hold_times::{HoldTimes, may_keep};

/// This server's `leaderChange.holdTime`.
pub(crate) fn own_hold_ms(peer: &QuorumPeer) -> i32 {
    if peer.abilities().hands_over { peer.settings().maintenance.hold_time_ms.max(0) } else { 0 }
}

/// Holds the clients for up to `hold_ms` while the present role ends in order: requests in flight are
/// still answered. Returns false if clients are not held. `heard_ms` is when the leader was last
/// heard, or on a leader its quorum.
pub(crate) fn pause(peer: &QuorumPeer, hold_ms: i32, heard_ms: ElapsedMs) -> bool {
    limits(peer, hold_ms, heard_ms).inspect(|limits| peer.server_slot().pause(*limits)).is_some()
}

/// Called when a role stops serving. Returns how long its clients may be held; `None` if their
/// connections have to be closed.
pub(crate) fn role_ends(
    peer: &QuorumPeer,
    times: HoldTimes,
    heard_ms: ElapsedMs,
) -> Option<HoldLimits> {
    peer.last_served().lock().1 = times;
    let is_paused = peer.server_slot().is_holding();
    limits(peer, if is_paused { times.hand_over_ms } else { times.failure_ms }, heard_ms)
}

/// Called before an election. It ends a hold that was allowed only for a hand-over.
pub(crate) fn election_begins(peer: &QuorumPeer) {
    let (_, times) = *peer.last_served().lock();
    if times.failure_ms < times.hand_over_ms {
        peer.server_slot().close_held();
    }
}

/// Called before a role serves. `logs_moves` says whether its leader logs the moves of sessions.
pub(crate) fn role_begins(peer: &QuorumPeer, epoch: Epoch, logs_moves: bool) {
    // Not `currentEpoch`: an observer without a log writes that only with a snapshot.
    let served = std::mem::replace(&mut peer.last_served().lock().0, epoch);
    if !(logs_moves && may_keep(served, epoch)) {
        peer.server_slot().close_held();
    }
}

fn limits(peer: &QuorumPeer, allowed_ms: i32, heard_ms: ElapsedMs) -> Option<HoldLimits> {
    let hold_ms = i64::from(allowed_ms.min(own_hold_ms(peer)));
    let (until_ms, tick_ms) = (time::elapsed_ms() + hold_ms, peer.tick_time_ms().into());
    (hold_ms > 0 && peer.is_running()).then_some(HoldLimits { until_ms, heard_ms, tick_ms })
}
