//! What `top` can show of a member that lacks the command: the requests of its sessions, from two looks
//! at the counters of `connections`. It misses sessions that begin and end in between.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use zabkeeper_net::status::connections::Connection;
use zabkeeper_net::status::verdict::short_version;

use super::connections::connections;
use crate::members::Member;
use crate::proto::SessionId;

const INTERVAL: Duration = Duration::from_secs(1);

/// An answer in the form of the command `top`.
pub(super) fn top(member: &Member) -> Result<Value, String> {
    let look = || connections(member).map(|all| (packets(all), Instant::now()));
    let (before, begun) = look()?;
    std::thread::sleep(INTERVAL);
    let (after, ended) = look()?;
    let mut sessions = Vec::new();
    for (key @ (session, remote), count) in &after {
        let count = count.saturating_sub(before.get(key).copied().unwrap_or(0));
        let rate = (count as f64 / (ended - begun).as_secs_f64()).round();
        let address = remote.rsplit_once(':').map_or("", |(host, _)| host.trim_matches(['[', ']']));
        let address =
            address.parse().map_or(address.to_owned(), |it: std::net::IpAddr| it.to_string());
        let session = session.to_string();
        if count > 0 {
            sessions.push(
                json!({"session": session, "address": address, "load": rate, "requests": rate}),
            );
        }
    }
    let rate: f64 = sessions.iter().filter_map(|row| row.get("load")?.as_f64()).sum();
    let of_address = |row: &Value| json!({"address": row.get("address"), "load": row.get("load"), "requests": row.get("load")});
    let stats = member.get("server_stats").unwrap_or_default();
    let version = stats.get("version").and_then(Value::as_str).and_then(short_version);
    let version = version.or_else(|| member.server.version.clone());
    let kind = match version.as_deref().unwrap_or("of an unknown version") {
        ours if ours.starts_with("zabkeeper") => ours.to_owned(),
        version => format!("Java's ZooKeeper {version}, which SIGHUP would end"),
    };
    Ok(json!({
        "role": stats.pointer("/server_stats/server_state"),
        "version": version,
        "connections": after.len(),
        "note": format!("It is {kind}. It tells only the requests of its sessions, and takes no limits"),
        "total": {"load": rate, "requests": rate},
        "addresses": Vec::from_iter(sessions.iter().map(of_address)),
        "sessions": sessions,
    }))
}

/// The received packets, by session and socket.
fn packets(all: Vec<Connection>) -> HashMap<(SessionId, String), u64> {
    all.into_iter().map(|it| ((it.session, it.remote), it.packets)).collect()
}
