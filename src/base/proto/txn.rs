//! `org.apache.zookeeper.txn`: transactions as logged, proposed and applied.
#![allow(missing_docs, reason = "field names are those of zookeeper.jute")]

use std::sync::{Arc, OnceLock};

use super::data::Acl;
use super::{OpCode, SessionId, Zxid, reads};
use crate::jute::{Buffer, Input, Jute, JuteError, OutputExt};
use crate::records;

records! {
    /// Precedes every transaction. `time` is the leader's wall clock in ms.
    #[derive(Copy)]
    TxnHeader { client_id: SessionId, cxid: i32, zxid: Zxid, time: i64, txn_type: i32 }
    /// The digest of the whole tree after the transaction. An optional part at the end of an entry.
    #[derive(Copy)]
    TxnDigest { version: i32, tree_digest: i64 }

    CreateTxnV0 { path: Arc<str>, data: Buffer, acl: Vec<Acl>, ephemeral: bool }
    /// `parent_cversion` -1 (from a `CreateTxnV0`) means one more than the parent has.
    CreateTxn { path: Arc<str>, data: Buffer, acl: Vec<Acl>, ephemeral: bool, parent_cversion: i32 }
    CreateTtlTxn { path: Arc<str>, data: Buffer, acl: Vec<Acl>, parent_cversion: i32, ttl: i64 }
    CreateContainerTxn { path: Arc<str>, data: Buffer, acl: Vec<Acl>, parent_cversion: i32 }
    DeleteTxn { path: Arc<str> }
    /// `version` is the new version.
    SetDataTxn { path: Arc<str>, data: Buffer, version: i32 }
    CheckVersionTxn { path: Arc<str>, version: i32 }
    /// `version` is the new aversion.
    SetAclTxn { path: Arc<str>, acl: Vec<Acl>, version: i32 }
    CreateSessionTxn { timeout_ms: i32 }
    CloseSessionTxn { paths_to_delete: Vec<String> }
    ErrorTxn { err: i32 }
}

/// A transaction record. The variant is its type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Txn {
    CreateSession(CreateSessionTxn),
    /// The list is missing in older logs and with `closeSessionTxn.enabled=false`.
    CloseSession(Option<CloseSessionTxn>),
    Create(CreateTxn),
    Create2(CreateTxn),
    CreateTtl(CreateTtlTxn),
    CreateContainer(CreateContainerTxn),
    Delete(DeleteTxn),
    DeleteContainer(DeleteTxn),
    SetData(SetDataTxn),
    Reconfig(SetDataTxn),
    SetAcl(SetAclTxn),
    /// Only inside a multi.
    CheckVersion(CheckVersionTxn),
    Error(ErrorTxn),
    Multi(Vec<Txn>),
}

impl Txn {
    /// A header for this transaction, as if it came from no client's request: its `cxid` is 0. `time`
    /// is in milliseconds since 1970.
    pub fn header(&self, client_id: SessionId, zxid: Zxid, time: i64) -> TxnHeader {
        TxnHeader { client_id, cxid: 0, zxid, time, txn_type: self.op_code().as_i32() }
    }

    /// The path of the node that the transaction creates; `None` for any other transaction.
    pub fn created_path(&self) -> Option<&str> {
        match self {
            Txn::Create(txn) | Txn::Create2(txn) => Some(&txn.path),
            Txn::CreateTtl(txn) => Some(&txn.path),
            Txn::CreateContainer(txn) => Some(&txn.path),
            _ => None,
        }
    }

    /// The path of the node that the transaction creates, changes or deletes; `None` if it names no
    /// single node.
    pub fn path(&self) -> Option<&str> {
        match self {
            Txn::Delete(txn) | Txn::DeleteContainer(txn) => Some(&txn.path),
            Txn::SetData(txn) | Txn::Reconfig(txn) => Some(&txn.path),
            Txn::SetAcl(txn) => Some(&txn.path),
            Txn::CheckVersion(txn) => Some(&txn.path),
            _ => self.created_path(),
        }
    }

    /// The type field of a [`TxnHeader`] for this record.
    pub fn op_code(&self) -> OpCode {
        match self {
            Txn::CreateSession(_) => OpCode::CreateSession,
            Txn::CloseSession(_) => OpCode::CloseSession,
            Txn::Create(_) => OpCode::Create,
            Txn::Create2(_) => OpCode::Create2,
            Txn::CreateTtl(_) => OpCode::CreateTtl,
            Txn::CreateContainer(_) => OpCode::CreateContainer,
            Txn::Delete(_) => OpCode::Delete,
            Txn::DeleteContainer(_) => OpCode::DeleteContainer,
            Txn::SetData(_) => OpCode::SetData,
            Txn::Reconfig(_) => OpCode::Reconfig,
            Txn::SetAcl(_) => OpCode::SetAcl,
            Txn::CheckVersion(_) => OpCode::Check,
            Txn::Error(_) => OpCode::Error,
            Txn::Multi(_) => OpCode::Multi,
        }
    }

    /// Appends the record without its header.
    pub fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Txn::CreateSession(txn) => txn.encode(out),
            Txn::CloseSession(txn) => {
                if let Some(txn) = txn {
                    txn.encode(out);
                }
            }
            Txn::Create(txn) | Txn::Create2(txn) => txn.encode(out),
            Txn::CreateTtl(txn) => txn.encode(out),
            Txn::CreateContainer(txn) => txn.encode(out),
            Txn::Delete(txn) | Txn::DeleteContainer(txn) => txn.encode(out),
            Txn::SetData(txn) | Txn::Reconfig(txn) => txn.encode(out),
            Txn::SetAcl(txn) => txn.encode(out),
            Txn::CheckVersion(txn) => txn.encode(out),
            Txn::Error(txn) => txn.encode(out),
            Txn::Multi(txns) => {
                out.put_count(txns.len());
                for txn in txns {
                    out.put_i32(txn.op_code().as_i32());
                    // The sub-record is a buffer, so its length is known only after writing it.
                    let length_at = out.len();
                    out.put_i32(0);
                    txn.encode(out);
                    let length = out.len() - length_at - 4;
                    #[expect(clippy::indexing_slicing, reason = "encoding only appends")]
                    out[length_at..length_at + 4].copy_from_slice(&(length as u32).to_be_bytes());
                }
            }
        }
    }

    /// The length of the record in Java's log (see [`Jute::java_len`]).
    pub fn java_len(&self) -> usize {
        match self {
            Txn::CreateSession(txn) => txn.java_len(),
            Txn::CloseSession(txn) => txn.as_ref().map_or(0, Jute::java_len),
            Txn::Create(txn) | Txn::Create2(txn) => txn.java_len(),
            Txn::CreateTtl(txn) => txn.java_len(),
            Txn::CreateContainer(txn) => txn.java_len(),
            Txn::Delete(txn) | Txn::DeleteContainer(txn) => txn.java_len(),
            Txn::SetData(txn) | Txn::Reconfig(txn) => txn.java_len(),
            Txn::SetAcl(txn) => txn.java_len(),
            Txn::CheckVersion(txn) => txn.java_len(),
            Txn::Error(txn) => txn.java_len(),
            Txn::Multi(txns) => 4 + txns.iter().map(Txn::java_len_in_multi).sum::<usize>(),
        }
    }

    /// [`Txn::java_len`] inside a multi: includes the type and the length before it.
    pub fn java_len_in_multi(&self) -> usize {
        8 + self.java_len()
    }

    /// Reads a record of type `txn_type` (`SerializeUtils.deserializeTxn`), including older forms.
    /// Fails on an unknown type, because such a log or proposal cannot be applied.
    pub fn decode(txn_type: i32, input: &mut Input<'_>) -> Result<Txn, JuteError> {
        let unknown = JuteError::Value { what: "txn type", value: txn_type.into() };
        Ok(match OpCode::from_i32(txn_type).ok_or(unknown.clone())? {
            OpCode::CreateSession => Txn::CreateSession(Jute::decode(input)?),
            OpCode::CloseSession => Txn::CloseSession(decode_close_session(input)?),
            OpCode::Create => Txn::Create(decode_create(input)?),
            OpCode::Create2 => Txn::Create2(Jute::decode(input)?),
            OpCode::CreateTtl => Txn::CreateTtl(Jute::decode(input)?),
            OpCode::CreateContainer => Txn::CreateContainer(Jute::decode(input)?),
            OpCode::Delete => Txn::Delete(Jute::decode(input)?),
            OpCode::DeleteContainer => Txn::DeleteContainer(Jute::decode(input)?),
            OpCode::SetData => Txn::SetData(Jute::decode(input)?),
            OpCode::Reconfig => Txn::Reconfig(Jute::decode(input)?),
            OpCode::SetAcl => Txn::SetAcl(Jute::decode(input)?),
            OpCode::Error => Txn::Error(Jute::decode(input)?),
            OpCode::Multi => Txn::Multi(decode_multi(input)?),
            reads!(OpCode) | OpCode::Notification | OpCode::Check | OpCode::Auth | OpCode::Sasl => {
                return Err(unknown);
            }
        })
    }
}

fn decode_create(input: &mut Input<'_>) -> Result<CreateTxn, JuteError> {
    let start = *input;
    match CreateTxn::decode(input) {
        Err(JuteError::Eof { .. }) => {
            *input = start;
            let v0 = CreateTxnV0::decode(input)?;
            Ok(CreateTxn {
                path: v0.path,
                data: v0.data,
                acl: v0.acl,
                ephemeral: v0.ephemeral,
                parent_cversion: -1,
            })
        }
        other => other,
    }
}

/// If the body is missing, nothing follows, or only a digest: 12 bytes that begin with its version,
/// 2, and do not parse as a list of two paths.
fn decode_close_session(input: &mut Input<'_>) -> Result<Option<CloseSessionTxn>, JuteError> {
    if input.is_empty() {
        return Ok(None);
    }
    let start = *input;
    match CloseSessionTxn::decode(input) {
        Ok(txn) => Ok(Some(txn)),
        Err(error) => {
            *input = start;
            if matches!(error, JuteError::Eof { .. }) || start.rest().len() == 12 {
                return Ok(None);
            }
            Err(error)
        }
    }
}

fn decode_multi(input: &mut Input<'_>) -> Result<Vec<Txn>, JuteError> {
    let count = input.read_count()?.unwrap_or(0);
    let mut txns = Vec::with_capacity(count.min(input.rest().len() / 8).min(1024));
    for _ in 0..count {
        let txn_type = input.read_i32()?;
        let bytes = input.read_bytes()?.unwrap_or_default();
        let mut sub = Input::new(bytes, input.limits());
        let unknown = JuteError::Value { what: "sub-txn type", value: txn_type.into() };
        txns.push(match OpCode::from_i32(txn_type).ok_or(unknown.clone())? {
            OpCode::Create => Txn::Create(Jute::decode(&mut sub)?),
            OpCode::Create2 => Txn::Create2(Jute::decode(&mut sub)?),
            OpCode::CreateTtl => Txn::CreateTtl(Jute::decode(&mut sub)?),
            OpCode::CreateContainer => Txn::CreateContainer(Jute::decode(&mut sub)?),
            OpCode::Delete => Txn::Delete(Jute::decode(&mut sub)?),
            OpCode::DeleteContainer => Txn::DeleteContainer(Jute::decode(&mut sub)?),
            OpCode::SetData => Txn::SetData(Jute::decode(&mut sub)?),
            OpCode::Check => Txn::CheckVersion(Jute::decode(&mut sub)?),
            OpCode::Error => Txn::Error(Jute::decode(&mut sub)?),
            reads!(OpCode)
            | OpCode::SetAcl
            | OpCode::Multi
            | OpCode::Reconfig
            | OpCode::CreateSession
            | OpCode::CloseSession
            | OpCode::Notification
            | OpCode::Auth
            | OpCode::Sasl => return Err(unknown),
        });
    }
    Ok(txns)
}

/// The length of an entry without its record: a [`TxnHeader`] and a [`TxnDigest`].
pub const ENTRY_OVERHEAD_BYTES: usize = 32 + DIGEST_BYTES;
const DIGEST_BYTES: usize = 12;

/// A transaction and its single encoding: header, record and digest, exactly as in Java's
/// `Request.getSerializeData()`. The log record, PROPOSAL, INFORM and DIFF use the same bytes.
#[derive(Debug, Clone)]
pub struct TxnLogEntry {
    pub header: TxnHeader,
    pub txn: Txn,
    pub digest: Option<TxnDigest>,
    encoding: Encoding,
}

#[derive(Debug, Clone)]
enum Encoding {
    /// The bytes that the parts were decoded from.
    Received(Arc<[u8]>),
    /// Made from the parts when it is first needed.
    Own(OnceLock<Box<[u8]>>),
}

impl PartialEq for TxnLogEntry {
    fn eq(&self, other: &Self) -> bool {
        (self.header, &self.txn, self.digest) == (other.header, &other.txn, other.digest)
            && self.bytes() == other.bytes()
    }
}

impl Eq for TxnLogEntry {}

impl AsRef<[u8]> for TxnLogEntry {
    fn as_ref(&self) -> &[u8] {
        self.bytes()
    }
}

impl TxnLogEntry {
    /// Encodes the parts. `header.txn_type` must be the type of `txn`, except for a failed multi.
    pub fn new(header: TxnHeader, txn: Txn, digest: Option<TxnDigest>) -> TxnLogEntry {
        let encoding = Encoding::Own(encoded(&header, &txn, digest.as_ref()).into());
        TxnLogEntry { header, txn, digest, encoding }
    }

    /// Puts parts together that were decoded from `bytes`.
    pub fn with_bytes(
        header: TxnHeader,
        txn: Txn,
        digest: Option<TxnDigest>,
        bytes: Arc<[u8]>,
    ) -> TxnLogEntry {
        TxnLogEntry { header, txn, digest, encoding: Encoding::Received(bytes) }
    }

    /// Reads an entry from the payload of a log record or proposal. Ignores bytes after the
    /// digest, as Java does.
    pub fn decode(bytes: &[u8]) -> Result<TxnLogEntry, JuteError> {
        TxnLogEntry::decode_shared(bytes.into())
    }

    /// Like [`decode`](TxnLogEntry::decode), and keeps the bytes without a copy.
    pub fn decode_shared(bytes: Arc<[u8]>) -> Result<TxnLogEntry, JuteError> {
        let mut input = Input::unbounded(&bytes);
        let header = TxnHeader::decode(&mut input)?;
        let txn = Txn::decode(header.txn_type, &mut input)?;
        let digest = match TxnDigest::decode(&mut input) {
            Ok(digest) => Some(digest),
            Err(JuteError::Eof { .. }) => None,
            Err(error) => return Err(error),
        };
        Ok(TxnLogEntry::with_bytes(header, txn, digest, bytes))
    }

    /// Like [`new`](Self::new), but keeps no encoding until [`bytes`](Self::bytes) asks for it. For an
    /// entry that is only [encoded](Self::encode) into the log.
    pub fn for_log(header: TxnHeader, txn: Txn, digest: Option<TxnDigest>) -> TxnLogEntry {
        TxnLogEntry { header, txn, digest, encoding: Encoding::Own(OnceLock::new()) }
    }

    /// The encoding.
    pub fn bytes(&self) -> &[u8] {
        match &self.encoding {
            Encoding::Received(bytes) => bytes,
            Encoding::Own(bytes) => {
                bytes.get_or_init(|| encoded(&self.header, &self.txn, self.digest.as_ref()))
            }
        }
    }

    fn is_encoded(&self) -> bool {
        !matches!(&self.encoding, Encoding::Own(bytes) if bytes.get().is_none())
    }

    /// Appends the encoding.
    pub fn encode(&self, out: &mut Vec<u8>) {
        if self.is_encoded() {
            out.extend_from_slice(self.bytes());
        } else {
            encode(&self.header, &self.txn, self.digest.as_ref(), out);
        }
    }

    /// About the length of the encoding.
    pub fn len_hint(&self) -> usize {
        if self.is_encoded() {
            self.bytes().len()
        } else {
            self.txn.java_len() + ENTRY_OVERHEAD_BYTES
        }
    }

    /// The transaction's id.
    pub fn zxid(&self) -> Zxid {
        self.header.zxid
    }

    /// The change to the session `header.client_id` in the table of sessions.
    #[inline]
    pub fn session_change(&self) -> Option<SessionChange> {
        match &self.txn {
            Txn::CreateSession(txn) => Some(SessionChange::Created { timeout_ms: txn.timeout_ms }),
            Txn::CloseSession(_) => Some(SessionChange::Closed),
            _ => None,
        }
    }
}

/// Reserves the final length first, so that a long value is copied once.
fn encoded(header: &TxnHeader, txn: &Txn, digest: Option<&TxnDigest>) -> Box<[u8]> {
    let missing = if digest.is_some() { 0 } else { DIGEST_BYTES };
    let mut out = Vec::with_capacity(txn.java_len() + ENTRY_OVERHEAD_BYTES - missing);
    encode(header, txn, digest, &mut out);
    out.into()
}

fn encode(header: &TxnHeader, txn: &Txn, digest: Option<&TxnDigest>, out: &mut Vec<u8>) {
    header.encode(out);
    txn.encode(out);
    if let Some(digest) = digest {
        digest.encode(out);
    }
}

/// A transaction's effect on its client's session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionChange {
    /// The session now exists.
    Created {
        /// The negotiated timeout.
        timeout_ms: i32,
    },
    /// The session no longer exists.
    Closed,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(txn_type: OpCode) -> TxnHeader {
        TxnHeader {
            client_id: SessionId(0x100),
            cxid: 1,
            zxid: Zxid(7),
            time: 1000,
            txn_type: txn_type.as_i32(),
        }
    }

    fn check(txn: Txn, digest: Option<TxnDigest>) {
        let entry = TxnLogEntry::new(header(txn.op_code()), txn, digest);
        assert_eq!(TxnLogEntry::decode(entry.bytes()), Ok(entry.clone()));
        let for_log = TxnLogEntry::for_log(entry.header, entry.txn.clone(), digest);
        let mut logged = Vec::new();
        for_log.encode(&mut logged);
        assert_eq!((&*logged, for_log.bytes()), (entry.bytes(), entry.bytes()));
        let overhead = if digest.is_some() { ENTRY_OVERHEAD_BYTES } else { 32 };
        assert_eq!(entry.bytes().len(), entry.txn.java_len() + overhead);
    }

    #[test]
    fn entries_come_back_as_they_were() {
        let digest = Some(TxnDigest { version: 2, tree_digest: -5 });
        let paths = CloseSessionTxn { paths_to_delete: vec!["/a".into(), "/b".into()] };
        for digest in [None, digest] {
            check(Txn::CloseSession(None), digest);
            check(Txn::CloseSession(Some(paths.clone())), digest);
            check(Txn::Delete(DeleteTxn { path: "/a".into() }), digest);
            check(
                Txn::Multi(vec![
                    Txn::Error(ErrorTxn { err: -2 }),
                    Txn::CheckVersion(CheckVersionTxn { path: "/x".into(), version: 1 }),
                ]),
                digest,
            );
        }
    }

    #[test]
    fn a_single_error_txn_without_digest_has_36_bytes() {
        let entry =
            TxnLogEntry::new(header(OpCode::Error), Txn::Error(ErrorTxn { err: -101 }), None);
        assert_eq!(entry.bytes().len(), 36);
    }

    #[test]
    fn a_create_without_parent_cversion_is_read() {
        let v0 = CreateTxnV0 { path: "/a".into(), data: None, acl: vec![], ephemeral: true };
        let mut bytes = header(OpCode::Create).to_bytes();
        v0.encode(&mut bytes);
        match TxnLogEntry::decode(&bytes).unwrap().txn {
            Txn::Create(txn) => assert_eq!((txn.parent_cversion, txn.ephemeral), (-1, true)),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn unknown_types_are_refused() {
        let mut head = header(OpCode::Create);
        head.txn_type = 99;
        assert!(TxnLogEntry::decode(&head.to_bytes()).is_err());
    }
}
