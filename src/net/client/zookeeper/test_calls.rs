//! Calls that only tests make.

use super::{ZooKeeper, create_request};
use crate::client::raw::RawConnection;
use crate::client::{ClientError, operation, sasl};
use crate::jute::Jute;
use crate::proto::messages::{
    ExistsRequest, GetAllChildrenNumberRequest, GetEphemeralsRequest, SET_WATCHES_XID, SetWatches,
};
use crate::proto::multi::{MultiOp, MultiOperationRecord, MultiResult};
use crate::proto::{Acl, ClientInfo, Code, CreateMode, OpCode, Stat};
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
