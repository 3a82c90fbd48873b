//! Replays a recording on two servers, and compares their answers.

use anyhow::Context;

use super::script::Replay;
use crate::client::{EVENT_XID, Endpoint};
use crate::compare::drive::driver::Driver;
use crate::compare::drive::transcript::{Seen, Transcript};
use crate::compare::launch::side::Side;
use crate::compare::verdict::difference::{self, Compared};
use crate::proto::Zxid;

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

/// The share of the replies that must be as recorded. Clients that were not recorded change some.
pub const AS_RECORDED_PERCENT: u8 = 90;

impl Replayed {
    /// Fails if so few replies are as recorded that equal answers prove nothing: two servers without
    /// the application's znodes agree on every NoNode.
    pub fn check_as_recorded(&self, percent: u8) -> Result<(), String> {
        let Replayed { as_recorded, recorded, .. } = *self;
        match as_recorded * 100 >= recorded.max(1) * usize::from(percent) {
            true => Ok(()),
            false if recorded == 0 => Err("the recording has no reply about a znode".to_owned()),
            false => Err(format!(
                "only {as_recorded} of {recorded} replies are as recorded, and --min-as-recorded asks \
                 for {percent} %"
            )),
        }
    }
}

/// Replays the recording on both servers at the same time.
pub fn replay_on_both(replay: &Replay, left: &Side, right: &Side) -> anyhow::Result<Replayed> {
    let script = &replay.script;
    let (left, right) = (left.endpoint(), right.endpoint());
    let tell = |server: Endpoint| {
        let mut driver = Driver::new(server);
        driver.keep_sessions_alive();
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
    // Java before 3.9 sends no zxid with an event.
    if event_zxids(&mut left).all(|zxid| *zxid == Zxid::NONE) {
        event_zxids(&mut right).for_each(|zxid| *zxid = Zxid::NONE);
    }
    let compared = difference::compare(script, &mut left, &mut right);
    Ok(Replayed { compared, as_recorded, recorded })
}

fn event_zxids(transcript: &mut Transcript) -> impl Iterator<Item = &mut Zxid> {
    transcript.entries.iter_mut().filter_map(|entry| match &mut entry.seen {
        Seen::Packet(packet) if packet.header.xid == EVENT_XID => Some(&mut packet.header.zxid),
        _ => None,
    })
}
