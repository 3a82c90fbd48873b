//! The comparison's own session with a server, as the super user. Prepares the tree before a
//! script, and reads all of it afterwards.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use crossbeam_channel::{RecvTimeoutError, bounded};

use super::driver::TIMEOUT;
use super::transcript::{Entry, Seen, Transcript};
use crate::client::{ClientError, Reply, ToEndpoint, ZooKeeper, request_frame};
use crate::compare::launch::{SUPER_DIGEST, SUPER_TOKEN};
use crate::compare::script::Request;
use crate::ensemble::tree;
use crate::jute::Jute;
use crate::proto::messages::{
    CreateRequest, DeleteRequest, GetAclRequest, GetChildren2Request, GetChildren2Response,
    GetDataRequest,
};
use crate::proto::{Acl, Code, Zxid};

/// The parent of all nodes that scripts use.
pub const ROOT: &str = "/t";
/// For listing the tree of a script.
const READ_MAX: Duration = Duration::from_secs(600);

/// The reason why a server cannot be prepared.
#[derive(Debug, thiserror::Error)]
pub enum ControlSessionError {
    /// The connection failed.
    #[error("{0}")]
    Client(#[from] ClientError),
    /// The server does not accept the super user.
    #[error(
        "the server does not know the super user: start it with \
         -Dzookeeper.DigestAuthenticationProvider.superDigest={digest}",
        digest = SUPER_DIGEST
    )]
    NotSuper,
    /// The server has data of its own.
    #[error("the server holds {0}: a comparison removes everything, and needs an empty server")]
    NotEmpty(String),
    /// The server sent an unexpected reply.
    #[error("{request}: {reply}")]
    Refused {
        request: String,
        /// The header of the reply.
        reply: String,
    },
}

/// The session.
pub struct ControlSession {
    zk: ZooKeeper,
    xid: i32,
    /// The zxid of the last preparation.
    zxid: i64,
    /// A third of the timeout that the server has granted.
    ping_interval: Duration,
}

impl ControlSession {
    /// Asks for a session with a timeout of a minute, and becomes the super user.
    pub fn open(server: impl ToEndpoint) -> Result<ControlSession, ControlSessionError> {
        let server = server.to_endpoint().map_err(ClientError::Io)?;
        let mut control = ControlSession::log_in(&server)?;
        // The server accepts a wrong password as just another identity.
        match control.call(Request::WhoAmI) {
            Ok(reply) if is_super(&reply) => Ok(control),
            Ok(reply) if reply.header.err == 0 => Err(ControlSessionError::NotSuper),
            // Java before 3.7 lacks the operation, and closes the connection.
            _ => ControlSession::log_in(&server),
        }
    }

    fn log_in(server: impl ToEndpoint) -> Result<ControlSession, ControlSessionError> {
        let mut zk = ZooKeeper::connect(server, 60_000, TIMEOUT)?;
        match zk.auth("digest", SUPER_TOKEN.as_bytes()) {
            Err(ClientError::Code(_)) => return Err(ControlSessionError::NotSuper),
            logged_in => logged_in?,
        }
        let timeout = Duration::from_millis(zk.connect_response().timeout_ms.unsigned_abs().into());
        Ok(ControlSession { zk, xid: 0, zxid: 0, ping_interval: timeout / 3 })
    }

    /// Runs `work`, and pings meanwhile. An expiry would take a zxid in the middle of a script, and
    /// leave the tree unread.
    pub fn keep_alive_during(&mut self, work: impl FnOnce()) -> Result<(), ControlSessionError> {
        let (running, ended) = bounded::<()>(0);
        thread::scope(|scope| {
            let pings = scope.spawn(move || {
                while ended.recv_timeout(self.ping_interval) == Err(RecvTimeoutError::Timeout) {
                    self.zk.ping()?;
                }
                Ok(())
            });
            work();
            drop(running);
            pings.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// Fails if there are nodes that an empty server lacks.
    pub fn check_empty(&mut self) -> Result<(), ControlSessionError> {
        let children = self.children("/")?;
        match children.iter().find(|name| *name != "zookeeper" && *name != ROOT.trim_matches('/')) {
            None => Ok(()),
            Some(name) => Err(ControlSessionError::NotEmpty(format!("/{name}"))),
        }
    }

    /// Removes everything, and creates an empty node [`ROOT`].
    pub fn reset_tree(&mut self) -> Result<(), ControlSessionError> {
        self.remove_below("/")?;
        self.remove_below("/zookeeper/quota")?;
        let request = Request::Create(CreateRequest {
            path: ROOT.into(),
            data: Some(Arc::from([])),
            acl: Acl::open_unsafe(),
            flags: 0,
        });
        self.zxid = self.expect(request, &[0])?.header.zxid.0;
        Ok(())
    }

    /// Records data, stat, ACL and children of every node, except for those that remember earlier
    /// scripts.
    pub fn dump(
        &mut self,
        transcript: &mut Transcript,
        step: usize,
    ) -> Result<(), ControlSessionError> {
        // A script without a session has no first zxid yet.
        transcript.names.base_zxid.get_or_insert(self.zxid);
        let mut level: Vec<String> = self.below("/")?;
        level.extend(self.below("/zookeeper/quota")?);
        while !level.is_empty() {
            let mut requests = Vec::with_capacity(level.len() * 3);
            for path in &level {
                requests
                    .push(Request::GetData(GetDataRequest { path: path.clone(), watch: false }));
                requests.push(Request::GetAcl(GetAclRequest { path: path.clone() }));
                let children = GetChildren2Request { path: path.clone(), watch: false };
                requests.push(Request::GetChildren2(children));
            }
            let replies = self.burst(&requests)?;
            let mut next = Vec::new();
            for (request, (path, reply)) in
                requests.iter().zip(level.iter().flat_map(|path| [path; 3]).zip(replies))
            {
                if let Request::GetChildren2(_) = request
                    && let Ok(found) = reply.decode::<GetChildren2Response>()
                {
                    next.extend(found.children.iter().map(|name| format!("{path}/{name}")));
                }
                // The position in this session's pipeline does not matter.
                let mut reply = reply;
                reply.header.xid = 0;
                reply.header.zxid = Zxid(0);
                transcript.entries.push(Entry {
                    step,
                    who: Arc::from(&**path),
                    answers: step,
                    op: request.op(),
                    seen: Seen::Packet(reply),
                });
            }
            next.sort();
            level = next;
        }
        Ok(())
    }

    /// Closes the session.
    #[cfg(any(test, feature = "testing"))]
    pub fn close(self) {
        let _ = self.zk.close(); // The end, either way.
    }

    fn call(&mut self, request: Request) -> Result<Reply, ControlSessionError> {
        let replies = self.burst(std::slice::from_ref(&request))?;
        replies.into_iter().next().ok_or(ControlSessionError::Client(ClientError::Closed))
    }

    fn expect(&mut self, request: Request, codes: &[i32]) -> Result<Reply, ControlSessionError> {
        let reply = self.call(request.clone())?;
        check(&request, &reply, codes).map(|()| reply)
    }

    fn burst(&mut self, requests: &[Request]) -> Result<Vec<Reply>, ControlSessionError> {
        let mut replies = Vec::with_capacity(requests.len());
        // Send them in pieces, so that the buffers of both sides do not fill up.
        for chunk in requests.chunks(200) {
            let mut bytes = Vec::new();
            for request in chunk {
                self.xid = self.xid.wrapping_add(1) & i32::MAX;
                let body = request.body(0);
                bytes.extend(request_frame(self.xid, request.op(), &body));
            }
            self.zk.raw().send_bytes(&bytes)?;
            for _ in chunk {
                replies.push(self.zk.raw().read_reply()?);
            }
        }
        Ok(replies)
    }

    /// None if the node is missing.
    fn children(&mut self, path: &str) -> Result<Vec<String>, ControlSessionError> {
        match self.zk.children(path, false) {
            Err(ClientError::Code(Code::NoNode)) => Ok(Vec::new()),
            children => Ok(children?),
        }
    }

    /// The paths of the children, sorted, without those that every server has.
    fn below(&mut self, path: &str) -> Result<Vec<String>, ControlSessionError> {
        let mut names = self.children(path)?;
        names.sort();
        let parent = if path == "/" { "" } else { path };
        Ok(names
            .into_iter()
            .map(|name| format!("{parent}/{name}"))
            .filter(|path| path != "/zookeeper")
            .collect())
    }

    /// Removes all nodes in one pipeline, the deepest first.
    fn remove_below(&mut self, path: &str) -> Result<(), ControlSessionError> {
        let mut found = match tree::paths(&mut self.zk, path, Instant::now() + READ_MAX) {
            Err(ClientError::Code(Code::NoNode)) => Vec::new(),
            paths => paths?,
        };
        let is_own = |it: &str| path == "/" && it.split('/').nth(1) == Some("zookeeper");
        found.retain(|it| it != path && !is_own(it));
        let requests: Vec<Request> = found
            .into_iter()
            .rev()
            .map(|path| Request::Delete(DeleteRequest { path: path.into(), version: -1 }))
            .collect();
        for (reply, request) in self.burst(&requests)?.iter().zip(&requests) {
            // Ephemerals and containers may have vanished already.
            check(request, reply, &[0, -101])?;
        }
        Ok(())
    }
}

/// Fails unless the reply has one of these codes.
fn check(request: &Request, reply: &Reply, codes: &[i32]) -> Result<(), ControlSessionError> {
    if codes.contains(&reply.header.err) {
        return Ok(());
    }
    let (request, reply) = (request.to_string(), format!("{:?}", reply.header));
    Err(ControlSessionError::Refused { request, reply })
}

/// Whether whoAmI lists the scheme `super`.
fn is_super(reply: &Reply) -> bool {
    let scheme = "super".to_owned().to_bytes();
    reply.body.windows(scheme.len()).any(|window| window == scheme)
}
