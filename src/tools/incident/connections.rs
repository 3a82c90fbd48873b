//! The clients of a member, ours or Java's: from its admin port, or else by the word `cons`.

use serde_json::Value;

use super::table::rows;
use crate::client::four_letter_word;
use crate::members::Member;
use crate::proto::SessionId;

/// A connection with a session.
pub(super) struct Connection {
    pub session: SessionId,
    /// The client's address and port.
    pub remote: String,
    /// The packets that it has sent.
    pub packets: u64,
}

/// Errors: why neither port tells them.
pub(super) fn connections(member: &Member) -> Result<Vec<Connection>, String> {
    let why = match member.get("connections") {
        Ok(answer) => {
            let all =
                rows(&answer, "connections").iter().chain(rows(&answer, "secure_connections"));
            return Ok(all.filter_map(of_json).collect());
        }
        Err(why) => why,
    };
    match member.client_port.as_ref().map(|port| four_letter_word(port, "cons", member.timeout)) {
        // The list has at least the connection that asks.
        Some(Ok(text)) if text.contains("recved=") => {
            Ok(text.lines().filter_map(of_line).collect())
        }
        Some(Ok(_)) => Err(format!("{why}. The word cons is not in its whitelist")),
        _ => Err(why),
    }
}

fn of_json(row: &Value) -> Option<Connection> {
    Some(Connection {
        session: SessionId(row.get("session_id")?.as_i64().filter(|id| *id != 0)?),
        remote: row.get("remote_socket_address")?.as_str()?.to_owned(),
        packets: row.get("packets_received")?.as_u64()?,
    })
}

/// Reads ` /10.0.0.7:41234[1](queued=0,recved=5,sent=5,sid=0x100003d7a2b0001,...)`.
fn of_line(line: &str) -> Option<Connection> {
    let (socket, figures) = line.split_once('(')?;
    let field = |name| figures.split(',').find_map(|field| field.strip_prefix(name));
    Some(Connection {
        session: SessionId(u64::from_str_radix(field("sid=0x")?, 16).ok()?.cast_signed()),
        remote: socket.split_once('/')?.1.rsplit_once('[')?.0.to_owned(),
        packets: field("recved=")?.parse().ok()?,
    })
}
