//! A member as a command sees it, and all of them.

use std::time::Duration;

use serde_json::Value;
use zabkeeper_net::status::survey::in_parallel;
use zabkeeper_net::status::verdict::Server;

use crate::admin_client::{AdminClient, Answer, Method, NoAnswer};
use crate::client::Endpoint;
use crate::connection::{Connector, Servers};

/// A closed port does not tell which kind of server has it.
const REFUSED_ADVICE: &str = "If the member runs, --servers with its client port tells whether it is \
                              zabkeeper or Java's. SIGHUP ends Java's";

/// One member.
#[derive(Clone)]
pub(crate) struct Member {
    /// The admin address that the user has named, or else its address for clients.
    pub name: String,
    /// What its port for clients has told, if that was asked.
    pub server: Server,
    pub client_port: Option<Endpoint>,
    /// Errors: why its admin server cannot be asked, and what to do.
    pub admin: Result<AdminClient, String>,
    /// The time for a short answer.
    pub timeout: Duration,
}

/// The members to ask, each once.
#[derive(Clone, Default)]
pub(crate) struct Members {
    pub all: Vec<Member>,
    /// From where and how they were found; `None` if the user has named their admin ports.
    pub origin: Option<(Servers, Connector)>,
    /// Whether the ensemble may have others, which the user has not left out on purpose.
    pub may_lack_some: bool,
    pub warnings: Vec<String>,
}

impl Member {
    /// Sends a command. Errors: why there is no answer after `timeout`.
    pub(crate) fn run(
        &self,
        method: Method,
        command: &str,
        timeout: Duration,
    ) -> Result<Answer, String> {
        self.admin.as_ref()?.run(method, command, timeout).map_err(|why| match why {
            NoAnswer::Refused if self.client_port.is_none() => format!("{why}. {REFUSED_ADVICE}"),
            _ => why.to_string(),
        })
    }

    /// The content of a short answer.
    pub(crate) fn get(&self, command: &str) -> Result<Value, String> {
        self.run(Method::Get, command, self.timeout)?.content()
    }

    /// Whether it is known to be Apache ZooKeeper.
    pub(crate) fn is_java(&self) -> bool {
        self.server.version.as_ref().is_some_and(|version| !version.starts_with("zabkeeper"))
    }
}

impl Members {
    /// Asks all at once, so that one that hangs delays no other.
    pub(crate) fn each<T: Send>(&self, ask: impl Fn(&Member) -> T + Sync) -> Vec<T> {
        in_parallel(&self.all, ask)
    }

    /// A path of the user's, with the chroot of the connect string.
    pub(crate) fn path(&self, path: &str) -> String {
        self.origin.as_ref().map_or_else(|| path.to_owned(), |(servers, _)| servers.path(path))
    }
}
