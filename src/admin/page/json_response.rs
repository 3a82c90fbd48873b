//! The form of all answers with JSON.

use crate::http::Response;
use crate::json::Json;

/// An answer that nobody keeps, because it may have the data of nodes.
pub(super) fn json_response(status: u16, json: Json) -> Response {
    let mut response = Response::new(status, "application/json", json.finish());
    response.headers.push(("Cache-Control", "no-store".to_owned()));
    response.headers.push(("X-Content-Type-Options", "nosniff".to_owned()));
    response
}
