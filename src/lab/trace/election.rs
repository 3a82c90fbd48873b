//! The messages at the election port: `QuorumCnxManager.InitialMessage`, and the notifications of
//! `FastLeaderElection`.

use super::fields::Type::{Int, Long, Text, Zxid};
use super::fields::{read, read_present, read_rest};
use super::message::{Content, Value};
use crate::jute::{Input, JuteError};

/// The values of a vote's field `state`.
pub const STATES: [&str; 4] = ["LOOKING", "FOLLOWING", "LEADING", "OBSERVING"];
/// The oldest form of a notification.
const VOTE_BYTES_MIN: i32 = 28;
/// `QuorumCnxManager.PACKETMAXSIZE`.
const VOTE_BYTES_MAX: i32 = 512 * 1024;

/// The caller's first message. Before 3.5 it was only the id.
pub(super) fn hello(input: &mut Input<'_>) -> Result<Content, JuteError> {
    let mut fields = Vec::new();
    match input.read_i64()? {
        sid @ 0..=0xffff_ffff => fields.push(("sid", Value::Number(sid))),
        version @ (-65536 | -65535) => {
            fields.push(("version", Value::Number(version)));
            read(input, &[("sid", Long), ("address", Text)], &mut fields)?;
        }
        value => return Err(JuteError::Value { what: "protocol version", value }),
    }
    Ok(Content::new("HELLO", fields))
}

/// A notification, with the length before it.
pub(super) fn vote(input: &mut Input<'_>) -> Result<Content, JuteError> {
    let length = input.read_i32()?;
    if !(VOTE_BYTES_MIN..=VOTE_BYTES_MAX).contains(&length) {
        return Err(JuteError::Length(length));
    }
    let body = &mut Input::unbounded(input.take(length as usize)?);
    let number = body.read_i32()?;
    let state = usize::try_from(number).ok().and_then(|index| STATES.get(index));
    let state = state.ok_or(JuteError::Value { what: "server state", value: number.into() })?;
    let mut fields = vec![("state", Value::Text((*state).to_owned()))];
    read(body, &[("candidate", Long), ("zxid", Zxid), ("round", Long)], &mut fields)?;
    read_present(body, &[("epoch", Long), ("version", Int), ("config", Text)], &mut fields);
    read_rest(body, "undecoded", &mut fields);
    Ok(Content::new("VOTE", fields))
}
