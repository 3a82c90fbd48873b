//! A session that moves to the next server when its connection breaks, as any client's does.

use std::time::Duration;

use crate::client::{ClientError, Endpoint, SessionCredentials, ZooKeeper};
use crate::proto::Zxid;

pub(crate) struct MovingSession<'a> {
    servers: &'a [Endpoint],
    /// The index of the next server.
    next: usize,
    session_timeout_ms: i32,
    /// The time to wait for a connection or an answer.
    timeout: Duration,
    connection: Option<ZooKeeper>,
    /// `None` before the first connection has broken, and after an expiry.
    credentials: Option<SessionCredentials>,
    last_zxid: Zxid,
}

impl<'a> MovingSession<'a> {
    pub(crate) fn new(
        servers: &'a [Endpoint],
        first: usize,
        session_timeout_ms: i32,
        timeout: Duration,
    ) -> MovingSession<'a> {
        assert!(!servers.is_empty(), "a session needs a server");
        MovingSession {
            servers,
            next: first,
            session_timeout_ms,
            timeout,
            connection: None,
            credentials: None,
            last_zxid: Zxid(0),
        }
    }

    /// Makes one attempt. After any error but a server's code, the next one goes to the next server.
    /// After an expiry it opens a new session.
    pub(crate) fn call<T>(
        &mut self,
        request: impl FnOnce(&mut ZooKeeper) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut zk = match self.connection.take() {
            Some(zk) => zk,
            None => self.connect()?,
        };
        let result = request(&mut zk);
        self.last_zxid = self.last_zxid.max(zk.last_zxid());
        match result {
            Ok(_) | Err(ClientError::Code(_)) => self.connection = Some(zk),
            // The next connection continues the count of requests from here.
            Err(_) => self.credentials = Some(zk.credentials()),
        }
        result
    }

    #[expect(clippy::indexing_slicing, reason = "the remainder is in bounds")]
    fn connect(&mut self) -> Result<ZooKeeper, ClientError> {
        let server = &self.servers[self.next % self.servers.len()];
        self.next += 1;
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

    pub(crate) fn close(&mut self) {
        if let Some(zk) = self.connection.take() {
            // The run is over, so a failure does not matter.
            let _ = zk.close();
        }
    }
}
