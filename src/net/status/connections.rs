//! Reads the clients of a server, ours or Java's, from the admin command `connections` or from the
//! word `cons`. Pure.

use serde_json::Value;

use crate::proto::SessionId;

/// A connection with a session.
#[derive(Debug)]
pub struct Connection {
    pub session: SessionId,
    /// The client's address and port.
    pub remote: String,
    /// The packets that it has sent.
    pub packets: u64,
}

impl Connection {
    /// Those in the answer of the admin command.
    #[must_use]
    pub fn all_of_json(answer: &Value) -> Vec<Connection> {
        let lists = ["connections", "secure_connections"].map(|name| answer.get(name)?.as_array());
        lists.into_iter().flatten().flatten().filter_map(of_json).collect()
    }

    /// Those in the answer to the word; `None` if the server has refused it.
    #[must_use]
    pub fn all_of_cons(text: &str) -> Option<Vec<Connection>> {
        // The list has at least the connection that asks.
        text.contains("recved=").then(|| text.lines().filter_map(of_line).collect())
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
