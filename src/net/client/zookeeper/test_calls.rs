//! Calls that only tests make.

use std::time::Duration;

use super::{SessionEvent, ZooKeeper, create_request};
use crate::client::raw::RawConnection;
use crate::client::{ClientError, operation, sasl};
use crate::jute::Jute;
use crate::proto::messages::{
    AddWatchRequest, ExistsRequest, GetAllChildrenNumberRequest, GetEphemeralsRequest, PING_XID,
    SET_WATCHES_XID, SetWatches,
};
use crate::proto::multi::{MultiOp, MultiOperationRecord, MultiResult};
use crate::proto::{Acl, AddWatchMode, ClientInfo, Code, CreateMode, OpCode, Stat};
use crate::sasl::SaslClient;

impl ZooKeeper {
    /// Returns the connection without closing the session.
    pub fn into_raw(self) -> RawConnection {
        self.connection
    }

    /// `create2`: returns the created path and its stat.
    pub fn create2(
        &mut self,
        path: &str,
        data: Option<&[u8]>,
        acl: &[Acl],
        mode: CreateMode,
    ) -> Result<(String, Stat), ClientError> {
        let request = create_request(path, data, acl, mode);
        let response = self.call(operation::Create2, &request)?;
        Ok((response.path, response.stat))
    }

    /// `multiRead`: returns one result for each operation. Failed ones do not affect the others.
    pub fn multi_read(&mut self, ops: Vec<MultiOp>) -> Result<Vec<MultiResult>, ClientError> {
        let request = MultiOperationRecord { ops };
        Ok(self.call(operation::MultiRead, &request)?.results)
    }

    /// `setWatches`: sets the watches of an earlier connection again. Missed events arrive before
    /// the reply.
    pub fn set_watches(&mut self, watches: &SetWatches) -> Result<(), ClientError> {
        self.call_with_xid(SET_WATCHES_XID, OpCode::SetWatches, watches)
    }

    /// The next event: one that was read already, or the next one from the connection within
    /// `timeout`. `None` if there is none.
    pub fn next_event(&mut self, timeout: Duration) -> Result<Option<SessionEvent>, ClientError> {
        if let Some(event) = self.events.pop_front() {
            return Ok(Some(event));
        }
        let usual = self.connection.timeout();
        self.connection.set_timeout(timeout)?;
        let result = self.read();
        self.connection.set_timeout(usual)?;
        match result {
            Ok(None) => Ok(self.events.pop_front()),
            Ok(Some(reply)) => Err(ClientError::BadReply(format!("unasked: {:?}", reply.header))),
            Err(ClientError::Timeout) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// `exists`: `None` if the node does not exist.
    pub fn exists(&mut self, path: &str, watch: bool) -> Result<Option<Stat>, ClientError> {
        let request = ExistsRequest { path: path.to_owned(), watch };
        match self.call(operation::Exists, &request) {
            Ok(response) => Ok(Some(response.stat)),
            Err(ClientError::Code(Code::NoNode)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Proves this client's identity to the server by SASL. The server forgets it with the
    /// connection, as after [`ZooKeeper::auth`].
    pub fn authenticate(&mut self, client: &mut dyn SaslClient) -> Result<(), ClientError> {
        sasl::exchange(client, |request| {
            let xid = self.send(OpCode::Sasl, request)?;
            self.receive(xid)?.decode()
        })
    }

    /// `addWatch`: a persistent watch.
    pub fn add_watch(&mut self, path: &str, mode: AddWatchMode) -> Result<(), ClientError> {
        let request = AddWatchRequest { path: path.to_owned(), mode: mode as i32 };
        let response = self.call(operation::AddWatch, &request)?;
        ClientError::check(response.err)
    }

    /// `whoAmI`.
    pub fn who_am_i(&mut self) -> Result<Vec<ClientInfo>, ClientError> {
        Ok(self.call(operation::WhoAmI, &())?.client_info)
    }

    /// `getEphemerals`: this session's ephemeral nodes whose paths start with `prefix`.
    pub fn ephemerals(&mut self, prefix: &str) -> Result<Vec<String>, ClientError> {
        let request = GetEphemeralsRequest { prefix_path: Some(prefix.to_owned()) };
        Ok(self.call(operation::GetEphemerals, &request)?.ephemerals)
    }

    /// `getAllChildrenNumber`: the number of nodes below `path`.
    pub fn all_children_number(&mut self, path: &str) -> Result<i32, ClientError> {
        let request = GetAllChildrenNumberRequest { path: path.to_owned() };
        let response = self.call(operation::GetAllChildrenNumber, &request)?;
        Ok(response.total_number)
    }

    /// Sends a ping and waits for its reply.
    pub fn ping(&mut self) -> Result<(), ClientError> {
        self.connection.send_ping()?;
        let reply = self.receive(PING_XID)?;
        ClientError::check(reply.header.err)
    }

    fn call_with_xid(
        &mut self,
        xid: i32,
        op: OpCode,
        record: &impl Jute,
    ) -> Result<(), ClientError> {
        self.connection.send_request(xid, op.as_i32(), record)?;
        ClientError::check(self.receive(xid)?.header.err)
    }
}
