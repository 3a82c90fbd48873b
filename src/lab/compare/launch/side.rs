//! One of the two compared servers: its address, and its process if this program has started it.

use serde::{Deserialize, Serialize};

use super::placement::{Placed, Role};
use super::{Implementation, LaunchError, Server};
use crate::client::Endpoint;

/// A compared server, for the report.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SideInfo {
    /// `java` or `zabkeeper`, or its name on the command line.
    pub name: String,
    /// The version in its `srvr`; empty if it is unknown.
    pub version: String,
    /// The address, or the way in which it was started.
    pub how: String,
}

impl SideInfo {
    /// A server that the comparison starts itself.
    pub fn started(implementation: &Implementation) -> SideInfo {
        let version = implementation.version().unwrap_or_default();
        SideInfo {
            name: implementation.to_string(),
            version,
            how: "started for the comparison".into(),
        }
    }
}

/// A compared server.
pub struct Side {
    /// Its name in reports: `java`, `zabkeeper` or its address.
    pub name: String,
    server: SideServer,
}

enum SideServer {
    At(Endpoint),
    Started(Box<Server>),
    Placed(Box<Placed>),
}

impl Side {
    /// A server that was running before.
    pub fn at(name: &str, server: impl Into<Endpoint>) -> Side {
        Side { name: name.to_owned(), server: SideServer::At(server.into()) }
    }

    /// A server that this program has started. It ends with the side.
    pub fn started(name: &str, server: Server) -> Side {
        Side { name: name.to_owned(), server: SideServer::Started(Box::new(server)) }
    }

    /// A member of an ensemble that this program has started. All of it ends with the side.
    pub fn placed(name: &str, placed: Placed) -> Side {
        Side { name: name.to_owned(), server: SideServer::Placed(Box::new(placed)) }
    }

    /// Whether it was started as a read-only server.
    pub fn is_read_only(&self) -> bool {
        matches!(&self.server, SideServer::Placed(placed) if placed.placement.role == Role::ReadOnly)
    }

    /// The address and the settings for clients.
    pub fn endpoint(&self) -> Endpoint {
        match &self.server {
            SideServer::At(endpoint) => endpoint.clone(),
            SideServer::Started(server) => server.endpoint(),
            SideServer::Placed(placed) => placed.endpoint.clone(),
        }
    }

    /// Restarts the server with an empty data directory. Returns false if this program has not
    /// started it.
    pub fn renew(&mut self) -> Result<bool, LaunchError> {
        match &mut self.server {
            SideServer::At(_) => return Ok(false),
            SideServer::Placed(placed) => placed.renew()?,
            SideServer::Started(server) => {
                server.kill();
                server.clear_data()?;
                server.restart()?;
            }
        }
        Ok(true)
    }
}
