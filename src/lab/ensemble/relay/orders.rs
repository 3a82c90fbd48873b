//! The orders to a running relay, with both their ends, and the faults for a client that they make.
//!
//! An order is a line on a Unix socket. Its answer, `ok TEXT` or `no REASON`, comes when it counts.

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, SocketAddrV4};
use std::os::unix::net::UnixStream;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::ValueEnum;
use serde_json::json;

use super::{Relay, Route, RouteKind};
use crate::client::{ClientError, Endpoint, Security, SessionCredentials, ZooKeeper};
use crate::proto::{SessionId, Zxid};

/// The relay may first serve another command, which waits for members.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(120);
/// For each member that is asked to close a session. One that has lost its leader may not answer.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// For the members to miss their leader, and to elect another.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// What it takes to close a session.
pub(crate) struct Closers<'a> {
    pub security: &'a Security,
    /// The client ports of the members that serve now, or may after an election.
    pub ports: &'a dyn Fn() -> Vec<u16>,
}

/// What can happen to one client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ClientFault {
    /// Close its connection; the session lives on
    Drop,
    /// Let nothing pass until heal, also on its later connections, so that its session expires
    Cut,
    /// End its session now, and close its connection
    Expire,
    /// Close its connection in place of the reply to its next write that succeeds
    LoseReply,
    /// End its cut, and take back a lose-reply that is still waiting
    Heal,
}

/// An order that makes no sense for the relay's sessions. It has changed nothing.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Refusal(String);

/// A connection to a relay.
pub(crate) struct Control(pub UnixStream);

impl Control {
    pub(crate) fn set_routes(&self, routes: &[Route]) -> Result<()> {
        let lines = Vec::from_iter(routes.iter().map(Route::to_string));
        self.ask("routes", &lines.join(";")).map(drop).context("the relay")
    }

    /// `session` is as a client prints it.
    pub(crate) fn cause(
        &self,
        fault: ClientFault,
        session: &str,
        closers: &Closers<'_>,
    ) -> Result<()> {
        let order = match fault {
            ClientFault::Drop => "drop",
            ClientFault::Cut => "cut",
            ClientFault::Expire => return self.expire(session, closers),
            ClientFault::LoseReply => "lose-reply",
            ClientFault::Heal => "heal",
        };
        self.ask(order, session).map(drop)
    }

    /// Closes the connection that a member sees come from this port.
    pub(crate) fn drop_from(&self, port: u16) -> Result<()> {
        self.ask("drop-from", &port.to_string()).map(drop)
    }

    /// Ends the faults of all clients. Returns whether there was one.
    pub(crate) fn heal_all(&self) -> Result<bool> {
        Ok(self.ask("heal-all", "")?.parse()?)
    }

    /// Takes the session over with its password, as its client could, and closes it.
    fn expire(&self, session: &str, closers: &Closers<'_>) -> Result<()> {
        let held = self.ask("hold", session)?;
        let (id, passwd, members): (i64, [u8; 16], Vec<SocketAddr>) = serde_json::from_str(&held)?;
        let credentials = SessionCredentials { id: SessionId(id), passwd, last_xid: 0 };
        let closed = closers.close_at_any(&credentials, &members);
        self.ask(if closed.is_ok() { "expired" } else { "release" }, session)?;
        closed.context("no member serves, so none can end the session")
    }

    fn ask(&self, order: &str, argument: &str) -> Result<String> {
        self.0.set_read_timeout(Some(ANSWER_TIMEOUT))?;
        let line = format!("{order} {}\n", argument.trim());
        (&self.0).write_all(line.as_bytes()).context("the relay has ended")?;
        let mut answer = String::new();
        BufReader::new(&self.0).read_line(&mut answer).context("the relay does not answer")?;
        match answer.trim_end_matches('\n').split_once(' ') {
            Some(("ok", text)) => Ok(text.to_owned()),
            Some((_, why)) => Err(Refusal(why.to_owned()).into()),
            None => bail!("the relay has ended"),
        }
    }
}

impl Closers<'_> {
    fn close_at_any(&self, session: &SessionCredentials, members: &[SocketAddr]) -> Result<()> {
        let deadline = Instant::now() + ELECTION_TIMEOUT;
        loop {
            let ports = (self.ports)();
            let mut may_serve = false;
            for member in members.iter().filter(|member| ports.contains(&member.port())) {
                match close(session, Endpoint::from(*member).with(self.security)) {
                    Err(_) if Instant::now() < deadline => may_serve = true,
                    closed => return closed,
                }
            }
            ensure!(may_serve, "there is no quorum; start, resume or heal members first");
            sleep(RETRY_PAUSE);
        }
    }
}

fn close(session: &SessionCredentials, member: Endpoint) -> Result<()> {
    // Any timeout will do for a session that is about to end.
    let timeout_ms = CLOSE_TIMEOUT.as_millis() as i32;
    match ZooKeeper::reattach(member, timeout_ms, session, Zxid(0), CLOSE_TIMEOUT) {
        Err(ClientError::SessionExpired) => Ok(()),
        attached => Ok(attached?.close()?),
    }
}

impl Relay {
    /// Reads one order, carries it out, and answers. Returns false at the end of the connection.
    pub(crate) fn obey(&mut self, mut control: &UnixStream) -> bool {
        let mut line = String::new();
        let _ = BufReader::new(control).read_line(&mut line); // Then the line is incomplete.
        let Some((order, argument)) = line.strip_suffix('\n').and_then(|it| it.split_once(' '))
        else {
            return false;
        };
        self.has_news = true;
        let answer = match self.carry_out(order, argument) {
            Ok(text) => format!("ok {text}\n"),
            Err(error) => format!("no {error:#}\n"),
        };
        control.write_all(answer.as_bytes()).is_ok()
    }

    fn carry_out(&mut self, order: &str, argument: &str) -> Result<String> {
        match order {
            "routes" => {
                let routes: Option<Vec<Route>> =
                    argument.split_terminator(';').map(Route::parse).collect();
                self.set_routes(&routes.context("the routes are damaged")?)?;
            }
            "heal-all" => return Ok(self.sessions.heal().to_string()),
            "heal" if self.sessions.has_ended(argument) => {}
            "drop-from" => {
                let port = argument.parse().ok();
                let is_closed = self.close_links(|link| link.source_port() == port);
                ensure!(is_closed, "that session has no connection through the relay");
            }
            _ => return self.carry_out_for_session(order, argument),
        }
        Ok(String::new())
    }

    fn carry_out_for_session(&mut self, order: &str, text: &str) -> Result<String> {
        let (id, session) = self.sessions.find(text).map_err(|why| anyhow!(why))?;
        match order {
            "drop" => {
                let is_closed = self.close_links(|link| link.session() == Some(id));
                ensure!(is_closed, "the session {id} has no connection now");
            }
            "cut" => session.is_cut = true,
            "lose-reply" => session.loses_reply = true,
            "heal" => session.heal(),
            "hold" => {
                session.is_held = true;
                let password = session.password;
                let member = session.member;
                return Ok(json!((id.0, password, self.members_from(member))).to_string());
            }
            "release" => session.is_held = false,
            // A client that is cut off learns of it only after `heal`.
            "expired" if session.is_cut => session.is_held = false,
            "expired" => {
                self.sessions.forget(id);
                self.close_links(|link| link.session() == Some(id));
            }
            _ => bail!("the relay does not know the order {order}"),
        }
        Ok(String::new())
    }

    /// The client addresses of all members, beginning with `first`. Only that one knows a local session.
    fn members_from(&self, first: SocketAddrV4) -> Vec<SocketAddrV4> {
        let routes = self.listeners.values().map(|listener| listener.route);
        let of_clients = routes.filter(|route| route.kind == RouteKind::Client);
        let mut members = Vec::from_iter(of_clients.map(|route| route.target));
        members.sort_by_key(|member| *member != first);
        members
    }
}
