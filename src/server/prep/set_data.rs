//! setData, and check as an element of a multi.

use std::sync::Arc;

use super::{Preparation, check_and_inc_version};
use crate::proto::messages::{CheckVersionRequest, SetDataRequest};
use crate::proto::txn::{CheckVersionTxn, SetDataTxn, Txn};
use crate::proto::{Code, perms};

impl Preparation<'_, '_, '_> {
    pub(super) fn set_data(&mut self, request: &SetDataRequest) -> Result<Txn, Code> {
        self.check_session()?;
        let path = &request.path;
        self.validate_path(path)?;
        let mut node = self.record_for_path(path)?;
        self.check_acl(&node.acl, perms::WRITE)?;
        self.check_quota(path, Some(node.data_len), &request.data)?;
        let version = check_and_inc_version(node.stat.version, request.version)?;
        node.stat.version = version;
        node.stat.mtime = self.header.time;
        node.stat.mzxid = self.header.zxid;
        self.write_node(path, node, &request.data);
        let data = request.data.clone();
        Ok(Txn::SetData(SetDataTxn { path: Arc::clone(path), data, version }))
    }

    pub(super) fn check(&mut self, request: &CheckVersionRequest) -> Result<Txn, Code> {
        self.check_session()?;
        let path = &request.path;
        self.validate_path(path)?;
        let node = self.record_for_path(path)?;
        self.check_acl(&node.acl, perms::READ)?;
        // Compat: the version after the next change, as in Java. Nobody reads it.
        let version = check_and_inc_version(node.stat.version, request.version)?;
        Ok(Txn::CheckVersion(CheckVersionTxn { path: Arc::clone(path), version }))
    }
}
