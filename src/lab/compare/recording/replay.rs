//! Replays a recording on two servers, and compares their answers.

use anyhow::Context;

use super::script::Replay;
use crate::client::Endpoint;
use crate::compare::drive::driver::Driver;
use crate::compare::drive::transcript::Transcript;
use crate::compare::launch::side::Side;
use crate::compare::verdict::difference::{self, Compared};

/// The result of a replay.
#[derive(Debug)]
pub struct Replayed {
    /// The comparison of the two sides.
    pub compared: Compared,
    /// The number of the left side's replies with the recorded error code.
    pub as_recorded: usize,
    /// The number of recorded replies.
    pub recorded: usize,
}

/// Replays the recording on both servers at the same time.
pub fn replay_on_both(replay: &Replay, left: &Side, right: &Side) -> anyhow::Result<Replayed> {
    let script = &replay.script;
    let (left, right) = (left.endpoint(), right.endpoint());
    let tell = |server: Endpoint| {
        let mut driver = Driver::new(server);
        driver.play(script);
        driver.finish()
    };
    let transcripts: Option<(Transcript, Transcript)> = std::thread::scope(|scope| {
        let other = scope.spawn(move || tell(right));
        let one = tell(left);
        Some((one, other.join().ok()?))
    });
    let (mut left, mut right) = transcripts.context("the thread of one side has died")?;
    let (as_recorded, recorded) = replay.as_recorded(&left);
    let compared = difference::compare(script, &mut left, &mut right);
    Ok(Replayed { compared, as_recorded, recorded })
}
