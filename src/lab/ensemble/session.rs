//! A session that moves to the next server when its connection breaks, as any client's does.

use std::time::Duration;

use crate::client::{ClientError, Endpoint, SessionCredentials, ZooKeeper};
use crate::proto::Zxid;

pub struct MovingSession {
    /// Never empty. An open connection stays when they change.
    pub servers: Vec<Endpoint>,
    /// Counts the servers that it has left.
    index: usize,
    session_timeout_ms: i32,
    /// The time to wait for a connection or an answer.
    timeout: Duration,
    connection: Option<ZooKeeper>,
    /// `None` before the first connection has broken, and after an expiry.
    credentials: Option<SessionCredentials>,
    last_zxid: Zxid,
}

impl MovingSession {
    pub fn new(
        servers: &[Endpoint],
        first: usize,
        session_timeout_ms: i32,
        timeout: Duration,
    ) -> MovingSession {
        assert!(!servers.is_empty(), "a session needs a server");
        MovingSession {
            servers: servers.to_vec(),
            index: first,
            session_timeout_ms,
            timeout,
            connection: None,
            credentials: None,
            last_zxid: Zxid(0),
        }
    }

    /// Makes one attempt. After any error but a server's code, the next one goes to the next server.
    /// After an expiry it opens a new session.
    pub fn call<T>(
        &mut self,
        request: impl FnOnce(&mut ZooKeeper) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut zk = match self.connection.take() {
            Some(zk) => zk,
            None => self.connect().inspect_err(|_| self.index += 1)?,
        };
        let result = request(&mut zk);
        self.last_zxid = self.last_zxid.max(zk.last_zxid());
        self.connection = Some(zk);
        if result.as_ref().is_err_and(|error| error.code().is_none()) {
            self.leave_server();
        }
        result
    }

    /// Drops the connection, if there is one, so that the next call goes to the next server.
    pub fn leave_server(&mut self) {
        if let Some(zk) = self.connection.take() {
            // The next connection continues the count of requests from here.
            self.credentials = Some(zk.credentials());
            self.index += 1;
        }
    }

    /// The server of its connection, or else of its next attempt.
    #[expect(clippy::indexing_slicing, reason = "the remainder is in bounds")]
    pub fn server(&self) -> &Endpoint {
        &self.servers[self.index % self.servers.len()]
    }

    fn connect(&mut self) -> Result<ZooKeeper, ClientError> {
        let server = self.server();
        let timeout_ms = self.session_timeout_ms;
        let Some(session) = &self.credentials else {
            return ZooKeeper::connect(server, timeout_ms, self.timeout);
        };
        let result = ZooKeeper::reattach(server, timeout_ms, session, self.last_zxid, self.timeout);
        if matches!(result, Err(ClientError::SessionExpired)) {
            self.credentials = None;
            self.last_zxid = Zxid(0);
        }
        result
    }

    pub fn close(&mut self) {
        if let Some(zk) = self.connection.take() {
            // The run is over, so a failure does not matter.
            let _ = zk.close();
        }
    }
}
