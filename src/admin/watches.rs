//! The commands about watches: `watches`, `watches_by_path`, `watch_summary`. Data watches only, as in
//! Java.

use std::collections::HashMap;

use super::authorization::Reader;
use super::json::Json;
use super::visible_paths::{is_shown, note_hidden};
use crate::proto::SessionId;
use crate::server::report::{each_watched_path, watching_sessions};
use crate::server::state::zk_database::ZkDatabase;
use crate::server::state::zookeeper_server::ZooKeeperServer;

/// `watches`: the watched paths of each session.
pub(super) fn by_session(server: &ZooKeeperServer, reader: &Reader<'_>, json: &mut Json) {
    let (db, cnxns) = (server.db(), server.cnxns());
    let sessions = watching_sessions(db, cnxns);
    let mut paths: HashMap<SessionId, Vec<String>> =
        sessions.into_iter().map(|session| (session, Vec::new())).collect();
    let mut hidden = 0;
    each_watched_path(db, cnxns, &mut |path, sessions| {
        if json.is_wanted() && !is_shown(db, reader, path) {
            hidden += 1;
            return;
        }
        // The copies could be large.
        for session in sessions.iter().filter(|_| json.is_wanted()) {
            paths.entry(*session).or_default().push(path.to_owned());
        }
    });
    json.key("session_id_to_watched_paths").object(|json| {
        for (session, paths) in &paths {
            json.key(&session.0.to_string()).texts(paths);
        }
    });
    note_hidden(hidden, json);
}

/// `watches_by_path`: the sessions that watch each path.
pub(super) fn by_path(server: &ZooKeeperServer, reader: &Reader<'_>, json: &mut Json) {
    let (db, cnxns) = (server.db(), server.cnxns());
    let mut hidden = 0;
    json.key("path_to_session_ids").object(|json| {
        each_watched_path(db, cnxns, &mut |path, sessions| {
            if !json.is_wanted() {
                return;
            }
            if is_shown(db, reader, path) {
                json.key(path).list(sessions, |json, session| json.integer(session.0));
            } else {
                hidden += 1;
            }
        });
    });
    note_hidden(hidden, json);
}

/// `watch_summary`: the totals.
pub(super) fn summary(db: &ZkDatabase, json: &mut Json) {
    let summary = db.tree().watches_summary();
    json.key("num_connections").integer(summary.num_connections as i64);
    json.key("num_paths").integer(summary.num_paths as i64);
    json.key("num_total_watches").integer(summary.num_total_watches as i64);
}
