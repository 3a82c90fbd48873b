//! The clients of a story: one session at each server for `cli`, and the reader of the final trees.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use super::request::{ClientCommand, Operation};
use crate::client::{ClientError, Reply, ZooKeeper, new_session_request};
use crate::compare::launch::SUPER_TOKEN;
use crate::compare::script::{acl_text, data_text};
use crate::ensemble::tree;
use crate::proto::messages::{
    ConnectRequest, CreateRequest, CreateResponse, DeleteRequest, ExistsRequest,
    GetAllChildrenNumberRequest, GetAllChildrenNumberResponse, GetChildrenRequest,
    GetChildrenResponse, GetDataRequest, GetDataResponse, SetDataRequest, SyncRequest,
};
use crate::proto::{Acl, Code, OpCode, Stat};

/// These clients send no pings, and their sessions must outlast the story.
const SESSION_TIMEOUT_MS: i32 = 3_600_000;
const OK: &str = "OK";
const SHOWN_DATA_BYTES_MAX: usize = 100;

type Result<T> = std::result::Result<T, ClientError>;

/// Of all errors, only a missed deadline is not an answer.
pub(super) struct Clients {
    sessions: BTreeMap<u16, ZooKeeper>,
    timeout: Duration,
}

/// Requests whose answers have not been read.
pub(super) struct InFlight {
    pub server: u16,
    operation: Operation,
    /// `None` for a request that could not be sent.
    xids: Vec<Option<i32>>,
}

impl Clients {
    pub(super) fn new(timeout: Duration) -> Clients {
        Clients { sessions: BTreeMap::new(), timeout }
    }

    /// Drops the connection to a server. Its session stays open, as that of a crashed client does.
    pub(super) fn disconnect(&mut self, server: u16) {
        self.sessions.remove(&server);
    }

    /// Opens a session unless there is one. If the server refuses, the next command reports that.
    pub(super) fn connect(&mut self, server: u16, addr: SocketAddr) -> Result<()> {
        if !self.sessions.contains_key(&server) {
            match open(addr, self.timeout) {
                Err(ClientError::Timeout) => return Err(ClientError::Timeout),
                opened => self.sessions.extend(opened.map(|zk| (server, zk))),
            }
        }
        Ok(())
    }

    /// Waits for each answer before the next request.
    pub(super) fn run(&mut self, server: u16, command: &ClientCommand) -> Result<String> {
        let deadline = Instant::now() + self.timeout;
        let done = match command {
            ClientCommand::Send(operation, paths) => {
                let mut answers = Vec::new();
                for path in paths.all() {
                    check(deadline)?;
                    let xid = self.session(server).and_then(|zk| send(zk, operation, path)).ok();
                    answers.push(self.receive(server, operation, xid)?);
                }
                return Ok(summary(answers));
            }
            ClientCommand::DeleteAll(root) => self.session(server).and_then(|zk| {
                let paths = tree::paths(zk, root, deadline)?;
                paths
                    .iter()
                    .rev()
                    .try_for_each(|path| check(deadline).and_then(|()| zk.delete(path, -1)))
            }),
            ClientCommand::Connect => self.session(server).map(drop),
            ClientCommand::Close => {
                self.sessions.remove(&server).map_or(Err(ClientError::Closed), ZooKeeper::close)
            }
        };
        self.answer(server, done.map(|()| OK.into()))
    }

    /// Sends all requests at once.
    pub(super) fn send(
        &mut self,
        server: u16,
        operation: &Operation,
        paths: Vec<String>,
    ) -> Result<InFlight> {
        let mut xids = Vec::new();
        for path in paths {
            match self.session(server).and_then(|zk| send(zk, operation, path)) {
                Err(ClientError::Timeout) => return Err(ClientError::Timeout),
                sent => xids.push(sent.ok()),
            }
        }
        Ok(InFlight { server, operation: operation.clone(), xids })
    }

    pub(super) fn collect(&mut self, sent: &InFlight) -> Result<String> {
        let answers = sent.xids.iter().map(|xid| self.receive(sent.server, &sent.operation, *xid));
        answers.collect::<Result<_>>().map(summary)
    }

    /// A line for each znode. Zxids and times are left out, because they differ between runs.
    pub(super) fn tree(&self, addr: SocketAddr) -> Result<String> {
        let deadline = Instant::now() + self.timeout;
        let mut zk = self.open_as_super(addr)?;
        let mut lines = Vec::new();
        for path in tree::paths(&mut zk, "/", deadline)? {
            check(deadline)?;
            if ["/zookeeper", "/zookeeper/config", "/zookeeper/quota"].contains(&path.as_str()) {
                continue;
            }
            let (data, stat) = zk.get(&path, false)?;
            let data = match data.as_deref().filter(|bytes| bytes.len() > SHOWN_DATA_BYTES_MAX) {
                Some(bytes) => {
                    format!("({} bytes, CRC {:08x})", bytes.len(), crc32fast::hash(bytes))
                }
                None => data_text(&data),
            };
            let mut line = format!("{path} {data} version={}", stat.version);
            if stat.ephemeral_owner != 0 {
                line += " ephemeral";
            }
            let (acl, _) = zk.acl(&path)?;
            if acl != Acl::open_unsafe() {
                line += &format!(" {}", acl_text(&acl));
            }
            lines.push(line);
        }
        Ok(lines.join("\n"))
    }

    pub(super) fn open_as_super(&self, addr: SocketAddr) -> Result<ZooKeeper> {
        let mut zk = open(addr, self.timeout)?;
        zk.auth("digest", SUPER_TOKEN.as_bytes())?;
        Ok(zk)
    }

    fn session(&mut self, server: u16) -> Result<&mut ZooKeeper> {
        self.sessions.get_mut(&server).ok_or(ClientError::Closed)
    }

    fn receive(&mut self, server: u16, operation: &Operation, xid: Option<i32>) -> Result<String> {
        let reply = self.session(server).and_then(|zk| zk.receive(xid.ok_or(ClientError::Closed)?));
        self.answer(server, reply.and_then(|reply| shown(operation, &reply)))
    }

    fn answer(&mut self, server: u16, result: Result<String>) -> Result<String> {
        match result {
            Err(ClientError::Code(code)) => Ok(code.name().into()),
            Err(ClientError::Closed | ClientError::Io(_)) => {
                self.disconnect(server);
                Ok(Code::ConnectionLoss.name().into())
            }
            other => other,
        }
    }
}

fn open(addr: SocketAddr, timeout: Duration) -> Result<ZooKeeper> {
    let request =
        ConnectRequest { read_only: Some(true), ..new_session_request(SESSION_TIMEOUT_MS) };
    ZooKeeper::connect_with(addr, &request, timeout)
}

fn check(deadline: Instant) -> Result<()> {
    if Instant::now() > deadline { Err(ClientError::Timeout) } else { Ok(()) }
}

fn send(zk: &mut ZooKeeper, operation: &Operation, path: String) -> Result<i32> {
    let watch = false;
    match operation {
        Operation::Create { data, flags } => {
            let data = data.as_ref().map(|data| data.as_bytes().into());
            zk.send(
                OpCode::Create,
                &CreateRequest { path: path.into(), data, acl: Acl::open_unsafe(), flags: *flags },
            )
        }
        Operation::Set { data, version } => {
            let data = Some(data.as_bytes().into());
            zk.send(OpCode::SetData, &SetDataRequest { path: path.into(), data, version: *version })
        }
        Operation::Delete { version } => {
            zk.send(OpCode::Delete, &DeleteRequest { path: path.into(), version: *version })
        }
        Operation::Get | Operation::Config => {
            zk.send(OpCode::GetData, &GetDataRequest { path, watch })
        }
        Operation::List => zk.send(OpCode::GetChildren, &GetChildrenRequest { path, watch }),
        Operation::Stat => zk.send(OpCode::Exists, &ExistsRequest { path, watch }),
        Operation::Sync => zk.send(OpCode::Sync, &SyncRequest { path: Some(path) }),
        Operation::Count => {
            zk.send(OpCode::GetAllChildrenNumber, &GetAllChildrenNumberRequest { path })
        }
    }
}

fn shown(operation: &Operation, reply: &Reply) -> Result<String> {
    ClientError::check(reply.header.err)?;
    let data = || -> Result<String> {
        let data = reply.decode::<GetDataResponse>()?.data;
        Ok(data.map_or("null".into(), |data| String::from_utf8_lossy(&data).into_owned()))
    };
    Ok(match operation {
        Operation::Create { .. } => format!("Created {}", reply.decode::<CreateResponse>()?.path),
        Operation::Set { .. } | Operation::Delete { .. } | Operation::Sync => OK.into(),
        Operation::Get => data()?,
        Operation::Config => roles_in(&data()?),
        Operation::List => {
            let mut children = reply.decode::<GetChildrenResponse>()?.children;
            children.sort();
            format!("[{}]", children.join(", "))
        }
        Operation::Stat => {
            let Stat { version, cversion, aversion, data_length, num_children, .. } =
                reply.decode()?;
            format!(
                "dataVersion={version} cversion={cversion} aclVersion={aversion} \
                 dataLength={data_length} numChildren={num_children}"
            )
        }
        Operation::Count => {
            reply.decode::<GetAllChildrenNumberResponse>()?.total_number.to_string()
        }
    })
}

/// The members of a configuration without their ports, which differ between runs.
fn roles_in(config: &str) -> String {
    let role = |line: &str| {
        let (id, address) = line.strip_prefix("server.")?.split_once('=')?;
        Some(format!("{id} {}", if address.contains(":observer") { "observer" } else { "voter" }))
    };
    Vec::from_iter(config.lines().filter_map(role)).join(", ")
}

/// The answers to a range, as in `19 OK, 1 NODEEXISTS`.
fn summary(answers: Vec<String>) -> String {
    if let [only] = answers.as_slice() {
        return only.clone();
    }
    let answers =
        Vec::from_iter(answers.iter().map(|it| if it.starts_with("Created /") { OK } else { it }));
    let runs = answers.chunk_by(|one, next| one == next);
    Vec::from_iter(runs.filter_map(|run| Some(format!("{} {}", run.len(), run.first()?))))
        .join(", ")
}
