//! One connection: who it is, what it watches, and which nodes its session owns.
//!
//! Paths are shown as far as the viewer may list all nodes above them. The names of users need the
//! permission to administer `/`, and a digest's hash is never shown.

use super::json_response::json_response;
use crate::auth::client_infos;
use crate::authorization::{Caller, Denied};
use crate::http::{Request, Response};
use crate::json::Json;
use crate::server::state::zookeeper_server::ZooKeeperServer;
use crate::visible_paths::is_visible;

/// The number of paths in each list.
const PATHS_MAX: usize = 100;

/// The request names the session too, because a later connection may get the same number.
pub(super) fn client(
    server: &ZooKeeperServer,
    viewer: &Caller<'_>,
    request: &Request<'_>,
) -> Result<Response, Denied> {
    let id = request.parameter("id").and_then(|id| id.parse().ok());
    let mut found = None;
    server.cnxns().for_watchers(id.as_slice(), |cnxn| found = Some(cnxn.clone()));
    let session = request.parameter("session");
    let cnxn = found.filter(|cnxn| session == Some(&cnxn.session_id().to_string()));
    let cnxn = cnxn.ok_or((404, "This connection has ended"))?;
    let db = server.db();
    let mut json = Json::new();
    let root_acl = db.tree().node("/").map(|root| root.acl().clone());
    if root_acl.is_some_and(|acl| viewer.administers(&acl)) {
        let users = client_infos(server.acl_policy().providers(), &cnxn.auth_info_full());
        let names = users.iter().map(|info| format!("{}:{}", info.auth_scheme, info.user));
        json.key("identities").texts(names);
    }
    let watches = db.tree().paths_watched_by(cnxn.id(), PATHS_MAX + 1);
    let ephemerals = db.tree().each_ephemeral(cnxn.session_id()).take(PATHS_MAX + 1).collect();
    for (key, mut paths) in [("watches", watches), ("ephemerals", ephemerals)] {
        paths.sort_unstable();
        paths.dedup();
        let count = paths.len();
        paths.truncate(PATHS_MAX);
        paths.retain(|path| is_visible(db, viewer, "/", path));
        json.key(key).object(|json| {
            json.key("has_more").boolean(paths.len() < count);
            json.key("paths").texts(&paths);
        });
    }
    Ok(json_response(200, json))
}
