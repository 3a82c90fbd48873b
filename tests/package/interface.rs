//! Names each public item of the modules `client`, `proto` and `jute` of the last release, with its type. A change
//! that would break programs for that release breaks the build of this file. Nothing here runs.
#![allow(dead_code, clippy::type_complexity, reason = "only compiled")]

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConnection;
use zabkeeper::client::operation::{self, Operation};
use zabkeeper::client::{
    self, ClientError, Endpoint, NO_SESSION, RawConnection, Reply, SaslExchange, SaslOptions,
    Security, SessionCredentials, SessionEvent, ToEndpoint, ZooKeeper, four_letter_word, frame,
    new_session_request, request_frame,
};
use zabkeeper::common::config::{ConfigError, SystemProperties, TlsSettings, TlsSide};
use zabkeeper::common::wire::Wire;
use zabkeeper::jute::{Buffer, Input, Jute, JuteError, Limits, OutputExt, Record, java_str_len};
use zabkeeper::proto::file::{FILE_VERSION, FileHeader, SNAP_MAGIC, TXNLOG_MAGIC};
use zabkeeper::proto::messages::{
    AUTH_XID, AddWatchRequest, AuthPacket, CheckVersionRequest, CheckWatchesRequest,
    ConnectRequest, ConnectResponse, Create2Response, CreateRequest, CreateResponse,
    CreateTtlRequest, DeleteContainerRequest, DeleteRequest, EVENT_XID, ErrorResponse,
    ExistsRequest, ExistsResponse, GetAclRequest, GetAclResponse, GetAllChildrenNumberRequest,
    GetAllChildrenNumberResponse, GetChildren2Request, GetChildren2Response, GetChildrenRequest,
    GetChildrenResponse, GetDataRequest, GetDataResponse, GetEphemeralsRequest,
    GetEphemeralsResponse, GetSaslRequest, PING_XID, ReconfigRequest, RemoveWatchesRequest,
    ReplyHeader, RequestHeader, SET_WATCHES_XID, SetAclRequest, SetAclResponse, SetDataRequest,
    SetDataResponse, SetSaslResponse, SetWatches, SetWatches2, SyncRequest, SyncResponse,
    WatcherEvent, WhoAmIResponse,
};
use zabkeeper::proto::multi::{
    MultiHeader, MultiOp, MultiOperationRecord, MultiResponse, MultiResult,
};
use zabkeeper::proto::perms::{ADMIN, ALL, CREATE, DELETE, READ, WRITE};
use zabkeeper::proto::quorum::{LearnerInfo, QuorumAuthPacket, QuorumPacket};
use zabkeeper::proto::txn::{
    CheckVersionTxn, CloseSessionTxn, CreateContainerTxn, CreateSessionTxn, CreateTtlTxn,
    CreateTxn, CreateTxnV0, DeleteTxn, ENTRY_OVERHEAD_BYTES, ErrorTxn, SessionChange, SetAclTxn,
    SetDataTxn, Txn, TxnDigest, TxnHeader, TxnLogEntry,
};
use zabkeeper::proto::{
    self, Acl, AddWatchMode, ClientInfo, Code, CreateMode, EphemeralType, Epoch, EventType,
    ExtendedTypes, Id, IdText, KeeperState, OpCode, ServerId, SessionId, Stat, StatPersisted,
    WatcherType, Zxid,
};
use zabkeeper::sasl::{SaslClient, SaslError};
use zabkeeper::tls::tls_error::TlsError;

/// Takes each struct apart. Without `..` it must have no other field, because programs build it.
macro_rules! structs {
    ($($name:ident { $($field:ident: $type:ty),* } $(and $rest:tt)?;)*) => {$(
        const _: fn($name) = |$name { $($field,)* $($rest)? }| { $(let _: $type = $field;)* };
    )*};
}

/// Matches each enum without a catch-all, as programs may.
macro_rules! enums {
    ($($name:ident { $($variant:ident $(($($type:ty),*))? $({ $($field:ident: $of:ty),* })?),* })*) => {$(
        const _: fn($name) = |value| match value {
            $($name::$variant { $($($field,)*)? .. } => {
                $($(let _: $of = $field;)*)?
                $(let _: fn($($type),*) -> $name = $name::$variant;)?
            })*
        };
    )*};
}

structs! {
    SaslOptions { section: String, service: String, principal: Option<String>,
        canonicalizes_host: bool };
    Reply { header: ReplyHeader, body: Vec<u8> };
    SessionEvent { event: WatcherEvent, zxid: Zxid, after_xid: Option<i32> };
    SessionCredentials { id: SessionId, passwd: [u8; 16], last_xid: i32 };
    Limits { buffer_bytes_max: i32 };
    ExtendedTypes { enabled: bool, emulate_353: bool };
    Id { scheme: IdText, id: IdText };
    Acl { perms: i32, id: Id };
    Stat { czxid: Zxid, mzxid: Zxid, ctime: i64, mtime: i64, version: i32, cversion: i32,
        aversion: i32, ephemeral_owner: i64, data_length: i32, num_children: i32, pzxid: Zxid };
    StatPersisted { czxid: Zxid, mzxid: Zxid, ctime: i64, mtime: i64, version: i32, cversion: i32,
        aversion: i32, ephemeral_owner: i64, pzxid: Zxid };
    ClientInfo { auth_scheme: String, user: String };
    FileHeader { magic: i32, version: i32, dbid: i64 };
    RequestHeader { xid: i32, op: i32 };
    ReplyHeader { xid: i32, zxid: Zxid, err: i32 };
    AuthPacket { op: i32, scheme: Option<String>, auth: Buffer };
    CreateRequest { path: Arc<str>, data: Buffer, acl: Vec<Acl>, flags: i32 };
    CreateTtlRequest { path: Arc<str>, data: Buffer, acl: Vec<Acl>, flags: i32, ttl: i64 };
    CreateResponse { path: String };
    Create2Response { path: String, stat: Stat };
    DeleteContainerRequest { path: Arc<str> };
    DeleteRequest { path: Arc<str>, version: i32 };
    ExistsRequest { path: String, watch: bool };
    ExistsResponse { stat: Stat };
    GetDataRequest { path: String, watch: bool };
    GetDataResponse { data: Buffer, stat: Stat };
    SetDataRequest { path: Arc<str>, data: Buffer, version: i32 };
    SetDataResponse { stat: Stat };
    GetAclRequest { path: String };
    GetAclResponse { acl: Vec<Acl>, stat: Stat };
    SetAclRequest { path: Arc<str>, acl: Vec<Acl>, version: i32 };
    SetAclResponse { stat: Stat };
    GetChildrenRequest { path: String, watch: bool };
    GetChildrenResponse { children: Vec<String> };
    GetChildren2Request { path: String, watch: bool };
    GetChildren2Response { children: Vec<String>, stat: Stat };
    GetAllChildrenNumberRequest { path: String };
    GetAllChildrenNumberResponse { total_number: i32 };
    GetEphemeralsRequest { prefix_path: Option<String> };
    GetEphemeralsResponse { ephemerals: Vec<String> };
    CheckVersionRequest { path: Arc<str>, version: i32 };
    SyncRequest { path: Option<String> };
    SyncResponse { path: Option<String> };
    ReconfigRequest { joining_servers: Option<String>, leaving_servers: Option<String>,
        new_members: Option<String>, cur_config_id: Zxid };
    GetSaslRequest { token: Buffer };
    SetSaslResponse { token: Buffer };
    SetWatches { relative_zxid: Zxid, data_watches: Vec<String>, exist_watches: Vec<String>,
        child_watches: Vec<String> };
    SetWatches2 { relative_zxid: Zxid, data_watches: Vec<String>, exist_watches: Vec<String>,
        child_watches: Vec<String>, persistent_watches: Vec<String>,
        persistent_recursive_watches: Vec<String> };
    AddWatchRequest { path: String, mode: i32 };
    CheckWatchesRequest { path: String, watcher_type: i32 };
    RemoveWatchesRequest { path: String, watcher_type: i32 };
    ErrorResponse { err: i32 };
    WhoAmIResponse { client_info: Vec<ClientInfo> };
    WatcherEvent { event_type: i32, state: i32, path: String };
    ConnectRequest { protocol_version: i32, last_zxid_seen: Zxid, timeout_ms: i32,
        session_id: SessionId, passwd: Buffer, read_only: Option<bool> };
    ConnectResponse { protocol_version: i32, timeout_ms: i32, session_id: SessionId, passwd: [u8;
        16], read_only: Option<bool> };
    MultiHeader { op: i32, done: bool, err: i32 };
    MultiOperationRecord { ops: Vec<MultiOp> };
    MultiResponse { results: Vec<MultiResult> };
    LearnerInfo { server_id: ServerId, protocol_version: i32, config_version: Zxid };
    QuorumPacket { packet_type: i32, zxid: Zxid, data: Buffer, authinfo: Vec<Id> };
    QuorumAuthPacket { magic: i64, status: i32, token: Buffer };
    TxnHeader { client_id: SessionId, cxid: i32, zxid: Zxid, time: i64, txn_type: i32 };
    TxnDigest { version: i32, tree_digest: i64 };
    CreateTxnV0 { path: Arc<str>, data: Buffer, acl: Vec<Acl>, ephemeral: bool };
    CreateTxn { path: Arc<str>, data: Buffer, acl: Vec<Acl>, ephemeral: bool, parent_cversion: i32
        };
    CreateTtlTxn { path: Arc<str>, data: Buffer, acl: Vec<Acl>, parent_cversion: i32, ttl: i64 };
    CreateContainerTxn { path: Arc<str>, data: Buffer, acl: Vec<Acl>, parent_cversion: i32 };
    DeleteTxn { path: Arc<str> };
    SetDataTxn { path: Arc<str>, data: Buffer, version: i32 };
    CheckVersionTxn { path: Arc<str>, version: i32 };
    SetAclTxn { path: Arc<str>, acl: Vec<Acl>, version: i32 };
    CreateSessionTxn { timeout_ms: i32 };
    CloseSessionTxn { paths_to_delete: Vec<String> };
    ErrorTxn { err: i32 };
    TxnLogEntry { header: TxnHeader, txn: Txn, digest: Option<TxnDigest> } and ..;
}

enums! {
    ClientError { Code(Code), UnknownCode(i32), Timeout, Closed, SessionExpired, FrameLength(i32),
        BadReply(String), Jute( JuteError), Sasl( SaslError), Io(io::Error) }
    JuteError { Eof { wanted: usize, left: usize }, Length(i32), Null(&'static str), Value {
        what: &'static str, value: i64 } }
    CreateMode { Persistent, Ephemeral, PersistentSequential, EphemeralSequential, Container,
        PersistentWithTtl, PersistentSequentialWithTtl }
    EphemeralType { Void, Normal, Container, Ttl }
    EventType { None, NodeCreated, NodeDeleted, NodeDataChanged, NodeChildrenChanged }
    KeeperState { Disconnected, SyncConnected, AuthFailed, ConnectedReadOnly, SaslAuthenticated,
        Expired, Closed }
    AddWatchMode { Persistent, PersistentRecursive }
    WatcherType { Children, Data, Any, Persistent, PersistentRecursive }
    MultiResult { Create { path: String }, Create2 { path: String, stat: Stat }, Delete, SetData {
        stat: Stat }, Check, GetData { data: Buffer, stat: Stat }, GetChildren {
        children: Vec<String> }, Error(Code) }
    Txn { CreateSession(CreateSessionTxn), CloseSession(Option<CloseSessionTxn>), Create(CreateTxn),
        Create2(CreateTxn), CreateTtl(CreateTtlTxn), CreateContainer(CreateContainerTxn),
        Delete(DeleteTxn), DeleteContainer(DeleteTxn), SetData(SetDataTxn), Reconfig(SetDataTxn),
        SetAcl(SetAclTxn), CheckVersion(CheckVersionTxn), Error(ErrorTxn), Multi(Vec<Txn>) }
    SessionChange { Created { timeout_ms: i32 }, Closed }
    OpCode { Create, Delete, SetData, SetAcl, Multi, Create2, Reconfig, CreateContainer,
        DeleteContainer, CreateTtl, Exists, GetData, GetAcl, GetChildren, Sync, Ping, GetChildren2,
        CheckWatches, RemoveWatches, MultiRead, SetWatches, GetEphemerals, GetAllChildrenNumber,
        SetWatches2, AddWatch, WhoAmI, Notification, Check, Auth, Sasl, Error, CreateSession,
        CloseSession }
    Code { Ok, RuntimeInconsistency, DataInconsistency, ConnectionLoss, MarshallingError,
        Unimplemented, OperationTimeout, BadArguments, UnknownSession, NewConfigNoQuorum,
        ReconfigInProgress, NoNode, NoAuth, BadVersion, NoChildrenForEphemerals, NodeExists,
        NotEmpty, SessionExpired, InvalidCallback, InvalidAcl, AuthFailed, SessionMoved,
        NotReadOnly, EphemeralOnLocalSession, NoWatcher, RequestTimeout, ReconfigDisabled,
        SessionClosedRequireSaslAuth, QuotaExceeded, ThrottledOp }
    MultiOp { Create(CreateRequest), Create2(CreateRequest), CreateContainer(CreateRequest),
        CreateTtl(CreateTtlRequest), Delete(DeleteRequest), SetData(SetDataRequest),
        Check(CheckVersionRequest), GetData(GetDataRequest), GetChildren(GetChildrenRequest) }
}

fn constants() {
    let _: SessionId = NO_SESSION;
    let _: Limits = Limits::UNBOUNDED;
    let _: i64 = EphemeralType::CONTAINER_OWNER;
    let _: i64 = EphemeralType::TTL_MAX;
    let _: i32 = TXNLOG_MAGIC;
    let _: i32 = SNAP_MAGIC;
    let _: i32 = FILE_VERSION;
    let _: ServerId = ServerId::NONE;
    let _: Zxid = Zxid::NONE;
    let _: i32 = EVENT_XID;
    let _: i32 = PING_XID;
    let _: i32 = AUTH_XID;
    let _: i32 = SET_WATCHES_XID;
    let _: i32 = READ;
    let _: i32 = WRITE;
    let _: i32 = CREATE;
    let _: i32 = DELETE;
    let _: i32 = ADMIN;
    let _: i32 = ALL;
    let _: usize = ENTRY_OVERHEAD_BYTES;
    let _: Operation<CreateRequest, CreateResponse> = operation::Create;
    let _: Operation<DeleteRequest, ()> = operation::Delete;
    let _: Operation<SetDataRequest, SetDataResponse> = operation::SetData;
    let _: Operation<SetAclRequest, SetAclResponse> = operation::SetAcl;
    let _: Operation<MultiOperationRecord, MultiResponse> = operation::Multi;
    let _: Operation<CreateRequest, Create2Response> = operation::Create2;
    let _: Operation<ReconfigRequest, GetDataResponse> = operation::Reconfig;
    let _: Operation<CreateRequest, Create2Response> = operation::CreateContainer;
    let _: Operation<DeleteContainerRequest, ()> = operation::DeleteContainer;
    let _: Operation<CreateTtlRequest, Create2Response> = operation::CreateTtl;
    let _: Operation<ExistsRequest, ExistsResponse> = operation::Exists;
    let _: Operation<GetDataRequest, GetDataResponse> = operation::GetData;
    let _: Operation<GetAclRequest, GetAclResponse> = operation::GetAcl;
    let _: Operation<GetChildrenRequest, GetChildrenResponse> = operation::GetChildren;
    let _: Operation<SyncRequest, SyncResponse> = operation::Sync;
    let _: Operation<(), ()> = operation::Ping;
    let _: Operation<GetChildren2Request, GetChildren2Response> = operation::GetChildren2;
    let _: Operation<CheckWatchesRequest, ()> = operation::CheckWatches;
    let _: Operation<RemoveWatchesRequest, ()> = operation::RemoveWatches;
    let _: Operation<MultiOperationRecord, MultiResponse> = operation::MultiRead;
    let _: Operation<SetWatches, ()> = operation::SetWatches;
    let _: Operation<GetEphemeralsRequest, GetEphemeralsResponse> = operation::GetEphemerals;
    let _: Operation<GetAllChildrenNumberRequest, GetAllChildrenNumberResponse> =
        operation::GetAllChildrenNumber;
    let _: Operation<SetWatches2, ()> = operation::SetWatches2;
    let _: Operation<AddWatchRequest, ErrorResponse> = operation::AddWatch;
    let _: Operation<(), WhoAmIResponse> = operation::WhoAmI;
    let _: OpCode = operation::Ping.code;
    let _: [i32; 4] =
        [client::AUTH_XID, client::EVENT_XID, client::PING_XID, client::SET_WATCHES_XID];
    let _: Option<(proto::Txn, proto::TxnDigest, proto::TxnHeader, proto::TxnLogEntry)> = None;
}

fn functions() {
    let _: fn(&str, SocketAddr) -> Endpoint = Endpoint::new;
    let _: fn(&str, u16) -> io::Result<Endpoint> = Endpoint::resolve;
    let _: fn(Endpoint, &Security) -> Endpoint = Endpoint::with;
    let _: fn(&Endpoint) -> io::Result<SocketAddr> = Endpoint::address;
    let _: fn(&Endpoint) -> io::Result<Option<ClientConnection>> = Endpoint::tls_session;
    let _: fn(&TlsSettings) -> Result<Security, TlsError> = Security::tls;
    let _: fn(Security, &Path) -> Result<Security, SaslError> = Security::with_sasl;
    let _: fn(Security, &Path, SaslOptions) -> Result<Security, SaslError> =
        Security::with_sasl_options;
    let _: fn(&Endpoint) -> io::Result<Endpoint> = ToEndpoint::to_endpoint;
    let _: fn(i32) -> Result<(), ClientError> = ClientError::check;
    let _: fn(&ClientError) -> Option<Code> = ClientError::code;
    let _: fn(Endpoint, Duration) -> Result<RawConnection, ClientError> = RawConnection::connect;
    let _: fn(Endpoint, i32, Duration) -> Result<(RawConnection, ConnectResponse), ClientError> =
        RawConnection::open;
    let _: fn(&mut RawConnection, Duration) -> Result<(), ClientError> = RawConnection::set_timeout;
    let _: fn(&RawConnection) -> Duration = RawConnection::timeout;
    let _: fn(&RawConnection) -> &Wire = RawConnection::wire;
    let _: fn(&RawConnection) -> Result<std::net::SocketAddr, ClientError> =
        RawConnection::local_addr;
    let _: fn(&mut RawConnection, &[u8]) -> Result<(), ClientError> = RawConnection::send_bytes;
    let _: fn(&mut RawConnection, &[u8]) -> Result<(), ClientError> = RawConnection::send_frame;
    let _: fn(&mut RawConnection, &ConnectRequest) -> Result<(), ClientError> =
        RawConnection::send_connect;
    let _: fn(&mut RawConnection, i32, i32, &Stat) -> Result<(), ClientError> =
        RawConnection::send_request;
    let _: fn(&mut RawConnection, i32, i32, &[u8]) -> Result<(), ClientError> =
        RawConnection::send_request_bytes;
    let _: fn(&mut RawConnection) -> Result<(), ClientError> = RawConnection::send_ping;
    let _: fn(&mut RawConnection, &str, &[u8]) -> Result<(), ClientError> =
        RawConnection::send_auth;
    let _: fn(&mut RawConnection, i32) -> Result<(), ClientError> =
        RawConnection::send_close_session;
    let _: fn(&mut RawConnection, &ConnectRequest) -> Result<ConnectResponse, ClientError> =
        RawConnection::handshake;
    let _: fn(&mut RawConnection) -> Result<(), ClientError> = RawConnection::authenticate;
    let _: fn(&mut RawConnection) -> Result<ConnectResponse, ClientError> =
        RawConnection::read_connect_response;
    let _: fn(&mut RawConnection) -> Result<Vec<u8>, ClientError> = RawConnection::read_frame;
    let _: fn(&mut RawConnection) -> Result<Reply, ClientError> = RawConnection::read_reply;
    let _: fn(&mut RawConnection, i32, OpCode, &Stat) -> Result<Reply, ClientError> =
        RawConnection::call;
    let _: fn(&mut RawConnection) -> Result<Vec<u8>, ClientError> = RawConnection::read_to_end;
    let _: fn(&mut RawConnection) -> Result<(), ClientError> = RawConnection::expect_closed;
    let _: fn(&mut RawConnection, Duration) -> Result<bool, ClientError> =
        RawConnection::stays_silent;
    let _: fn(RawConnection) = RawConnection::close;
    let _: fn(RawConnection) -> Result<(), ClientError> = RawConnection::reset;
    let _: fn(&Reply) -> Option<Code> = Reply::code;
    let _: fn(&Reply) -> Result<Stat, ClientError> = Reply::decode;
    let _: fn(&Reply) -> Result<Option<WatcherEvent>, ClientError> = Reply::event;
    let _: fn(i32) -> ConnectRequest = new_session_request;
    let _: fn(&[u8]) -> Vec<u8> = frame;
    let _: fn(i32, i32, &[u8]) -> Vec<u8> = request_frame;
    let _: fn(Endpoint, &str, Duration) -> Result<String, ClientError> = four_letter_word;
    let _: fn(&Endpoint) -> Result<Option<SaslExchange>, ClientError> = SaslExchange::new;
    let _: fn(&mut SaslExchange) -> Result<Option<Vec<u8>>, ClientError> = SaslExchange::begin;
    let _: fn(&mut SaslExchange, &[u8]) -> Result<Option<Vec<u8>>, ClientError> =
        SaslExchange::answer;
    let _: fn(Endpoint, i32, Duration) -> Result<ZooKeeper, ClientError> = ZooKeeper::connect;
    let _: fn(
        Endpoint,
        i32,
        &SessionCredentials,
        Zxid,
        Duration,
    ) -> Result<ZooKeeper, ClientError> = ZooKeeper::reattach;
    let _: fn(Endpoint, &ConnectRequest, Duration) -> Result<ZooKeeper, ClientError> =
        ZooKeeper::connect_with;
    let _: fn(&ZooKeeper) -> SessionId = ZooKeeper::session_id;
    let _: fn(&ZooKeeper) -> Duration = ZooKeeper::session_timeout;
    let _: fn(&ZooKeeper) -> SessionCredentials = ZooKeeper::credentials;
    let _: fn(&ZooKeeper) -> Zxid = ZooKeeper::last_zxid;
    let _: fn(&mut ZooKeeper) -> &mut RawConnection = ZooKeeper::raw;
    let _: fn(
        &mut ZooKeeper,
        &str,
        Option<&[u8]>,
        &[Acl],
        CreateMode,
    ) -> Result<String, ClientError> = ZooKeeper::create;
    let _: fn(
        &mut ZooKeeper,
        &str,
        Option<&[u8]>,
        &[Acl],
        CreateMode,
        i64,
    ) -> Result<(String, Stat), ClientError> = ZooKeeper::create_ttl;
    let _: fn(&mut ZooKeeper, &str, Option<&[u8]>, &[Acl]) -> Result<(String, Stat), ClientError> =
        ZooKeeper::create_container;
    let _: fn(&mut ZooKeeper, &str, i32) -> Result<(), ClientError> = ZooKeeper::delete;
    let _: fn(&mut ZooKeeper, &str, bool) -> Result<(Buffer, Stat), ClientError> = ZooKeeper::get;
    let _: fn(&mut ZooKeeper, &str, Option<&[u8]>, i32) -> Result<Stat, ClientError> =
        ZooKeeper::set;
    let _: fn(&mut ZooKeeper, &str, bool) -> Result<Vec<String>, ClientError> = ZooKeeper::children;
    let _: fn(&mut ZooKeeper, &str) -> Result<(Vec<Acl>, Stat), ClientError> = ZooKeeper::acl;
    let _: fn(&mut ZooKeeper, &str, &[Acl], i32) -> Result<Stat, ClientError> = ZooKeeper::set_acl;
    let _: fn(&mut ZooKeeper, &ReconfigRequest) -> Result<(Buffer, Stat), ClientError> =
        ZooKeeper::reconfigure;
    let _: fn(&mut ZooKeeper, Vec<MultiOp>) -> Result<Vec<MultiResult>, ClientError> =
        ZooKeeper::multi;
    let _: fn(&mut ZooKeeper, &str) -> Result<Option<String>, ClientError> = ZooKeeper::sync;
    // Since 0.5.0.
    let _: fn(&mut ZooKeeper) -> Result<(), ClientError> = ZooKeeper::ping;
    let _: fn(&mut ZooKeeper, Duration) -> Result<Option<SessionEvent>, ClientError> =
        ZooKeeper::next_event;
    let _: fn(&mut ZooKeeper, &str, AddWatchMode) -> Result<(), ClientError> = ZooKeeper::add_watch;
    let _: fn(&mut RawConnection) -> Result<(), ClientError> = RawConnection::send_ping;
    let _: fn(&RawConnection) -> Duration = RawConnection::timeout;
    let _: fn(&mut ZooKeeper, &str, &[u8]) -> Result<(), ClientError> = ZooKeeper::auth;
    let _: fn(ZooKeeper) -> Result<(), ClientError> = ZooKeeper::close;
    let _: fn(&mut ZooKeeper, OpCode, &Stat) -> Result<i32, ClientError> = ZooKeeper::send;
    let _: fn(&mut ZooKeeper, i32) -> Result<Reply, ClientError> = ZooKeeper::receive;
    let _: fn(&mut ZooKeeper, Operation<Stat, Stat>, &Stat) -> Result<Stat, ClientError> =
        ZooKeeper::call;
    let _: fn(&ZooKeeper) -> &ConnectResponse = ZooKeeper::connect_response;
    let _: fn(ZooKeeper) -> RawConnection = ZooKeeper::into_raw;
    let _: fn(
        &mut ZooKeeper,
        &str,
        Option<&[u8]>,
        &[Acl],
        CreateMode,
    ) -> Result<(String, Stat), ClientError> = ZooKeeper::create2;
    let _: fn(&mut ZooKeeper, Vec<MultiOp>) -> Result<Vec<MultiResult>, ClientError> =
        ZooKeeper::multi_read;
    let _: fn(&mut ZooKeeper, &SetWatches) -> Result<(), ClientError> = ZooKeeper::set_watches;
    let _: fn(&mut ZooKeeper, Duration) -> Result<Option<SessionEvent>, ClientError> =
        ZooKeeper::next_event;
    let _: fn(&mut ZooKeeper, &str, bool) -> Result<Option<Stat>, ClientError> = ZooKeeper::exists;
    let _: fn(&mut ZooKeeper, &mut dyn SaslClient) -> Result<(), ClientError> =
        ZooKeeper::authenticate;
    let _: fn(&mut ZooKeeper, &str, AddWatchMode) -> Result<(), ClientError> = ZooKeeper::add_watch;
    let _: fn(&mut ZooKeeper) -> Result<Vec<ClientInfo>, ClientError> = ZooKeeper::who_am_i;
    let _: fn(&mut ZooKeeper, &str) -> Result<Vec<String>, ClientError> = ZooKeeper::ephemerals;
    let _: fn(&mut ZooKeeper, &str) -> Result<i32, ClientError> = ZooKeeper::all_children_number;
    let _: fn(&mut ZooKeeper) -> Result<(), ClientError> = ZooKeeper::ping;
    let _: fn(i32, Option<i32>) -> Limits = Limits::new;
    let _: fn(&'static [u8], Limits) -> Input<'static> = Input::new;
    let _: fn(&'static [u8]) -> Input<'static> = Input::unbounded;
    let _: fn(&Input<'static>) -> &'static [u8] = Input::rest;
    let _: fn(&Input<'static>) -> Limits = Input::limits;
    let _: fn(&Input<'static>) -> bool = Input::is_empty;
    let _: fn(&mut Input<'static>, usize) -> Result<&'static [u8], JuteError> = Input::take;
    let _: fn(&mut Input<'static>) -> Result<[u8; 4], JuteError> = Input::array;
    let _: fn(&mut Input<'static>) -> Result<u8, JuteError> = Input::read_u8;
    let _: fn(&mut Input<'static>) -> Result<bool, JuteError> = Input::read_bool;
    let _: fn(&mut Input<'static>) -> Result<i32, JuteError> = Input::read_i32;
    let _: fn(&mut Input<'static>) -> Result<i64, JuteError> = Input::read_i64;
    let _: fn(&mut Input<'static>) -> Result<Option<&'static [u8]>, JuteError> = Input::read_bytes;
    let _: fn(&mut Input<'static>) -> Result<Option<usize>, JuteError> = Input::read_count;
    let _: fn(&mut Vec<u8>, u8) = OutputExt::put_u8;
    let _: fn(&mut Vec<u8>, bool) = OutputExt::put_bool;
    let _: fn(&mut Vec<u8>, i32) = OutputExt::put_i32;
    let _: fn(&mut Vec<u8>, i64) = OutputExt::put_i64;
    let _: fn(&mut Vec<u8>, Option<&[u8]>) = OutputExt::put_bytes;
    let _: fn(&mut Vec<u8>, &str) = OutputExt::put_str;
    let _: fn(&mut Vec<u8>, usize) = OutputExt::put_count;
    let _: fn(&Stat, &mut Vec<u8>) = Jute::encode;
    let _: fn(&mut Input<'_>) -> Result<Stat, JuteError> = Jute::decode;
    let _: fn(&Stat) -> usize = Jute::java_len;
    let _: fn(&Stat) -> Vec<u8> = Jute::to_bytes;
    let _: fn(Id) -> <Id as Record>::Fields = Record::into_fields;
    let _: fn(<Id as Record>::Fields) -> Id = Record::from_fields;
    let _: fn(&str) -> usize = java_str_len;
    let _: fn(Code) -> i32 = Code::as_i32;
    let _: fn(i32) -> Result<CreateMode, Code> = CreateMode::from_flag;
    let _: fn(CreateMode) -> bool = CreateMode::is_ephemeral;
    let _: fn(CreateMode) -> bool = CreateMode::is_sequential;
    let _: fn(CreateMode) -> bool = CreateMode::is_container;
    let _: fn(CreateMode) -> bool = CreateMode::is_ttl;
    let _: fn(i64, ExtendedTypes) -> EphemeralType = EphemeralType::of;
    let _: fn(i64) -> Option<i64> = EphemeralType::ttl_owner;
    let _: fn(i64) -> i64 = EphemeralType::ttl_of;
    let _: fn(&IdText) -> bool = IdText::is_null;
    let _: fn(&str, &str) -> Id = Id::new;
    let _: fn(i32, &str, &str) -> Acl = Acl::new;
    let _: fn() -> Vec<Acl> = Acl::open_unsafe;
    let _: fn() -> Vec<Acl> = Acl::read_unsafe;
    let _: fn(i32) -> Result<AddWatchMode, Code> = AddWatchMode::from_i32;
    let _: fn(i32) -> Result<WatcherType, Code> = WatcherType::from_i32;
    let _: fn(i64) -> ServerId = ServerId;
    let _: fn(i64) -> Epoch = Epoch;
    let _: fn(Epoch) -> Epoch = Epoch::next;
    let _: fn(Zxid) -> Epoch = Zxid::epoch;
    let _: fn(Zxid) -> i64 = Zxid::counter;
    let _: fn(Epoch, i64) -> Zxid = Zxid::new;
    let _: fn(&str) -> Option<Zxid> = Zxid::from_hex;
    let _: fn(Zxid) -> Zxid = Zxid::next;
    let _: fn(Zxid, Zxid) -> bool = Zxid::follows;
    let _: fn(Zxid, Zxid) -> bool = Zxid::may_be_logged_after;
    let _: fn(OpCode) -> i32 = OpCode::as_i32;
    let _: fn(OpCode) -> bool = OpCode::is_change;
    let _: fn(&Txn, SessionId, Zxid, i64) -> TxnHeader = Txn::header;
    let _: fn(&Txn) -> Option<&str> = Txn::created_path;
    let _: fn(&Txn) -> Option<&str> = Txn::path;
    let _: fn(&Txn) -> OpCode = Txn::op_code;
    let _: fn(&Txn, &mut Vec<u8>) = Txn::encode;
    let _: fn(&Txn) -> usize = Txn::java_len;
    let _: fn(&Txn) -> usize = Txn::java_len_in_multi;
    let _: fn(i32, &mut Input<'_>) -> Result<Txn, JuteError> = Txn::decode;
    let _: fn(TxnHeader, Txn, Option<TxnDigest>) -> TxnLogEntry = TxnLogEntry::new;
    let _: fn(TxnHeader, Txn, Option<TxnDigest>, Arc<[u8]>) -> TxnLogEntry =
        TxnLogEntry::with_bytes;
    let _: fn(&[u8]) -> Result<TxnLogEntry, JuteError> = TxnLogEntry::decode;
    let _: fn(Arc<[u8]>) -> Result<TxnLogEntry, JuteError> = TxnLogEntry::decode_shared;
    let _: fn(TxnHeader, Txn, Option<TxnDigest>) -> TxnLogEntry = TxnLogEntry::for_log;
    let _: fn(&TxnLogEntry) -> &[u8] = TxnLogEntry::bytes;
    let _: fn(&TxnLogEntry, &mut Vec<u8>) = TxnLogEntry::encode;
    let _: fn(&TxnLogEntry) -> usize = TxnLogEntry::len_hint;
    let _: fn(&TxnLogEntry) -> Zxid = TxnLogEntry::zxid;
    let _: fn(&TxnLogEntry) -> Option<SessionChange> = TxnLogEntry::session_change;
    let _: fn(i32) -> Option<OpCode> = OpCode::from_i32;
    let _: [fn(OpCode) -> &'static str; 2] = [OpCode::name, OpCode::last_op];
    let _: fn(i32) -> Option<Code> = Code::from_i32;
    let _: fn(Code) -> &'static str = Code::name;
    let _: fn(&MultiOp) -> OpCode = MultiOp::op_code;
    let _: fn(&MultiOp) -> &str = MultiOp::path;
    let _: fn(&MultiOp, &mut Vec<u8>) = MultiOp::encode;
    let _: fn(i32, &mut Input<'_>) -> Result<MultiOp, JuteError> = MultiOp::decode;
    let _: fn(i64) -> Zxid = Zxid;
    let _: fn(i64) -> SessionId = SessionId;
    let _: fn(TlsSide) -> TlsSettings = TlsSettings::new;
    let _: fn(&SystemProperties) -> Result<TlsSettings, ConfigError> = TlsSettings::of_client;
}
