//! Data in which a parent has given out many sequence numbers.

use std::path::Path;
use std::sync::Arc;

use zabkeeper::persistence::real_disk::RealDisk;
use zabkeeper::persistence::{FileTxnLog, TxnLogOptions};
use zabkeeper::proto::txn::{CreateTxn, Txn, TxnHeader};
use zabkeeper::proto::{Acl, OpCode, SessionId, TxnLogEntry, Zxid};

/// Writes a first log, after which `/q` has the child `old`, and has counted this far.
pub fn log_with_counter(version_dir: &Path, counter: i32) {
    let mut log =
        FileTxnLog::new(Arc::new(RealDisk), version_dir.to_owned(), TxnLogOptions::default());
    for (zxid, path, parent_cversion) in [(1, "/q", 1), (2, "/q/old", counter)] {
        let txn_type = OpCode::Create.as_i32();
        let header =
            TxnHeader { client_id: SessionId(1), cxid: 0, zxid: Zxid(zxid), time: 0, txn_type };
        let (path, acl) = (path.into(), Acl::open_unsafe());
        let txn = CreateTxn { path, data: None, acl, ephemeral: false, parent_cversion };
        log.append(&TxnLogEntry::new(header, Txn::Create(txn), None)).unwrap();
    }
    log.close().unwrap();
}
