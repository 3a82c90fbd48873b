//! Closes the connections of a member that is about to stop: one after the other, so that the other
//! members do not get all clients at once, and each after the answers to all that was read from it.

use std::time::{Duration, Instant};

use super::cnxn_table::CnxnTable;

/// The longest pause between two connections. A few clients are no burden to anybody.
const PAUSE_MAX: Duration = Duration::from_millis(5);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Returns when all clients have gone, or after `time`. Its second half is for the last answers.
pub fn drain(cnxns: &CnxnTable, time: Duration) {
    let start = Instant::now();
    let mut clients = cnxns.all();
    clients.retain(|cnxn| cnxn.session().is_some());
    if clients.is_empty() || time.is_zero() {
        return;
    }
    log::info!("Draining {} connections within {} ms", clients.len(), time.as_millis());
    let pause = PAUSE_MAX.min((time / 2).div_f64(clients.len() as f64));
    let mut next = start;
    for cnxn in &clients {
        std::thread::sleep(next.saturating_duration_since(Instant::now()));
        next += pause;
        cnxn.drain();
    }
    loop {
        clients.retain(|cnxn| !cnxn.outbox().is_closed());
        if clients.is_empty() {
            return;
        }
        if start.elapsed() >= time {
            return log::warn!("{} connections still wait for answers", clients.len());
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
