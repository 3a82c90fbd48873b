//! The page for people at the admin port (`admin.page.enabled`), and the JSON that it loads. Java
//! has none.
//!
//! It only reads. Each answer holds a lock for a short time, for any number of nodes and clients, so
//! no client of the server notices that the page is open. Whoever reaches the port sees as much as
//! with the admin commands. Nodes are shown as far as a session of the viewer could read them.
//!
//! | path | content |
//! | --- | --- |
//! | `/` | the page, as one document |
//! | `/page/overview` | the server and its ensemble |
//! | `/page/history?since=N` | figures of the last ten minutes, after sample N |
//! | `/page/clients?contains=TEXT` | connections |
//! | `/page/top`, `/page/du?path=P&sort=S` | the answers of these commands |
//! | `/page/client?session=S` | the ephemeral nodes of a session, and its connection to this server |
//! | `/page/holder?session=S` | the other member to which it is connected |
//! | `/page/node?path=P&after=NAME&contains=TEXT` | a node, and a part of its children |
//! | `/page/data?path=P` | all data of a node, as they are |

mod client;
mod clients;
mod document;
mod history;
mod holder;
mod json_response;
mod members;
mod node;
mod others;
mod overview;
mod resources;

use std::io;
use std::sync::Arc;

use document::Document;
use history::History;
use json_response::json_response;
use members::Members;
use resources::Resources;

use super::authorization::{Authorizer, Denied};
use super::command::View;
use super::json::Json;
use super::long_commands::LongCommands;
use super::process_view::ProcessView;
use super::{du, top};
use crate::http::{Request, Response, refuse_method};
use crate::metrics::ServerMetrics;
use crate::server::command::four_letter_commands::NOT_SERVING;
use crate::server::state::zookeeper_server::ZooKeeperServer;

/// The page, and the threads that collect its history and ask the other members.
pub(super) struct Page {
    process: Arc<ProcessView>,
    document: Document,
    history: History,
    members: Members,
    resources: Resources,
    /// Those for a session at the other members. They must not hold up a snapshot.
    searches: LongCommands,
}

impl Page {
    /// Starts to collect the history. Errors: the kernel refuses a thread.
    pub(super) fn start(
        metrics: &Arc<ServerMetrics>,
        process: &Arc<ProcessView>,
    ) -> io::Result<Page> {
        let resources = Resources::new(process.config());
        Ok(Page {
            process: Arc::clone(process),
            document: Document::new(),
            history: History::start(metrics, &process.current_server)?,
            members: Members::start(process, resources.client_tls.clone())?,
            resources,
            searches: LongCommands::new(),
        })
    }

    /// The answer to a request for the page or its data; `None` for any other path.
    pub(super) fn answer(
        &self,
        authorizer: &Authorizer,
        long_commands: &LongCommands,
        request: &Request<'_>,
    ) -> Option<Response> {
        let path = request.path();
        if path != "/" && !path.starts_with("/page/") {
            return None;
        }
        if let Some(refused) = refuse_method(request, &["GET"]) {
            return Some(refused);
        }
        let node_path = request.parameter("path").unwrap_or("/");
        let view = |run: View| {
            self.with_server(|server| {
                let mut json = Json::while_wanted(request.end_signal());
                let error = run(server, authorizer.admit(request), request, &mut json).err();
                error.iter().for_each(|(_, why)| json.key("error").text(why));
                Ok(json_response(error.map_or(200, |(status, _)| status), json))
            })
        };
        let answer = match path {
            "/" => Ok(self.document.response()),
            "/page/overview" => {
                Ok(overview::overview(&self.process, &self.members, &self.resources))
            }
            // It is polled, and the server may have ended since the overview.
            "/page/top" => view(top::top).or_else(|_| Ok(json_response(200, Json::new()))),
            "/page/du" => match long_commands.acquire(request.end_signal()) {
                Some(_permit) => view(du::du),
                None => Err((503, "Other commands take too long")),
            },
            "/page/history" => Ok(self.history.answer(request.parameter("since"))),
            "/page/clients" => self.with_server(|server| {
                Ok(clients::clients(
                    server.cnxns(),
                    request.parameter("contains").unwrap_or_default(),
                ))
            }),
            "/page/holder" => client::session(request).and_then(|session| {
                let permit = self.searches.acquire(request.end_signal());
                let _permit = permit.ok_or((503, "Other searches take too long"))?;
                Ok(holder::holder(&self.process, self.resources.client_tls.as_deref(), session))
            }),
            "/page/node" => self.with_server(|server| {
                let viewer = authorizer.admit(request)?;
                let after: Vec<&str> = request.parameters("after").collect();
                let contains = request.parameter("contains").unwrap_or_default();
                let is_oldest_first = match request.parameter("order") {
                    None | Some("newest") => false,
                    Some("oldest") => true,
                    Some(_) => return Err((400, "The order must be newest or oldest")),
                };
                let part = node::Part { after: &after, contains, is_oldest_first };
                node::node(server.db(), &viewer, node_path, part)
            }),
            "/page/data" => self.with_server(|server| {
                node::data(server.db(), &authorizer.admit(request)?, node_path)
            }),
            "/page/client" => self
                .with_server(|server| client::client(server, &authorizer.admit(request)?, request)),
            _ => return None,
        };
        Some(answer.unwrap_or_else(|(status, why)| {
            let mut json = Json::new();
            json.key("error").text(why);
            json_response(status, json)
        }))
    }

    /// Answers with the facts of the running server.
    fn with_server(
        &self,
        answer: impl FnOnce(&ZooKeeperServer) -> Result<Response, Denied>,
    ) -> Result<Response, Denied> {
        let server = self.process.current_server.get().filter(|server| server.is_running());
        answer(&*server.ok_or((503, NOT_SERVING))?)
    }
}
