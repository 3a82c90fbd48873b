//! `ZooDefs.OpCode`: the operations of the client protocol and the types of transactions.
//!
//! Each operation is one row in the table `operations!`. [`OpCode`], the server's `RequestBody`,
//! and the requests and replies of `zabkeeper compare` are generated from it.

/// Passes the table of all client operations to the macro `$then`, followed by `$more`. A row is
///
/// ```text
/// Name(Request) -> Reply = number, "name", "name in `cons`";
/// ```
///
/// with the records of both bodies. An operation without one of them omits it.
#[doc(hidden)]
#[macro_export]
macro_rules! operations {
    ($then:ident $($more:tt)*) => {
        $then! {
            // These change the tree or the ensemble. Each becomes a transaction, even if it fails.
            writes {
                Create(CreateRequest) -> CreateResponse = 1, "create", "CREA";
                Delete(DeleteRequest) = 2, "delete", "DELE";
                SetData(SetDataRequest) -> SetDataResponse = 5, "setData", "SETD";
                SetAcl(SetAclRequest) -> SetAclResponse = 7, "setACL", "SETA";
                Multi(MultiOperationRecord) -> MultiResponse = 14, "multi", "MULT";
                Create2(CreateRequest) -> Create2Response = 15, "create2", "CREA";
                Reconfig(ReconfigRequest) -> GetDataResponse = 16, "reconfig", "RECO";
                CreateContainer(CreateRequest) -> Create2Response = 19, "createContainer", "CREA";
                DeleteContainer(DeleteContainerRequest) = 20, "deleteContainer", "DELE";
                CreateTtl(CreateTtlRequest) -> Create2Response = 21, "createTTL", "CREA";
            }
            reads {
                Exists(ExistsRequest) -> ExistsResponse = 3, "exists", "EXIS";
                GetData(GetDataRequest) -> GetDataResponse = 4, "getData", "GETD";
                GetAcl(GetAclRequest) -> GetAclResponse = 6, "getACL", "GETA";
                GetChildren(GetChildrenRequest) -> GetChildrenResponse = 8, "getChildren", "GETC";
                Sync(SyncRequest) -> SyncResponse = 9, "sync", "SYNC";
                Ping = 11, "ping", "PING";
                GetChildren2(GetChildren2Request) -> GetChildren2Response
                    = 12, "getChildren2", "GETC";
                CheckWatches(CheckWatchesRequest) = 17, "checkWatches", "CHKW";
                RemoveWatches(RemoveWatchesRequest) = 18, "removeWatches", "REMW";
                MultiRead(MultiOperationRecord) -> MultiResponse = 22, "multiRead", "MLTR";
                SetWatches(SetWatches) = 101, "setWatches", "SETW";
                GetEphemerals(GetEphemeralsRequest) -> GetEphemeralsResponse
                    = 103, "getEphemerals", "GETE";
                GetAllChildrenNumber(GetAllChildrenNumberRequest) -> GetAllChildrenNumberResponse
                    = 104, "getAllChildrenNumber", "GETACN";
                SetWatches2(SetWatches2) = 105, "setWatches2", "STW2";
                AddWatch(AddWatchRequest) -> ErrorResponse = 106, "addWatch", "ADDW";
                WhoAmI -> WhoAmIResponse = 107, "whoAmI", "HOMI";
            }
            $($more)*
        }
    };
}
pub use operations;

macro_rules! op_codes {
    ($($kind:ident { $(
        $name:ident $(($request:ident))? $(-> $reply:ident)?
            = $number:literal, $java:literal, $in_cons:literal;
    )* })*) => {
        /// An operation. The numbers are also those of transaction types.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        #[repr(i32)]
        #[allow(missing_docs, reason = "named as in ZooDefs.OpCode")]
        pub enum OpCode { $($($name = $number,)*)* }

        impl OpCode {
            /// The operation of a number on the wire.
            pub fn from_i32(value: i32) -> Option<OpCode> {
                match value { $($($number => Some(OpCode::$name),)*)* _ => None }
            }

            /// Java's name of the operation.
            pub fn name(self) -> &'static str {
                match self { $($(OpCode::$name => $java,)*)* }
            }

            /// Java's name of the operation in `cons`.
            pub fn last_op(self) -> &'static str {
                match self { $($(OpCode::$name => $in_cons,)*)* }
            }
        }
    };
}

operations! { op_codes
    // Parts of a multi, separate packets, requests of the server itself, and transactions.
    others {
        Notification = 0, "notification", "NA";
        Check(CheckVersionRequest) = 13, "check", "CHEC";
        Auth = 100, "auth", "NA";
        Sasl = 102, "sasl", "NA";
        Error = -1, "error", "NA";
        CreateSession = -10, "createSession", "SESS";
        CloseSession = -11, "closeSession", "CLOS";
    }
}

macro_rules! patterns {
    (
        writes { $($write:ident $(($w:ident))? $(-> $x:ident)? = $($y:literal),*;)* }
        reads { $($read:ident $(($r:ident))? $(-> $s:ident)? = $($t:literal),*;)* }
    ) => {
        /// A pattern for every write, as an `OpCode` or a `RequestBody`.
        #[doc(hidden)]
        #[macro_export]
        macro_rules! writes {
            (OpCode) => { $(OpCode::$write)|* };
            (RequestBody) => { $(RequestBody::$write { .. })|* };
        }
        /// A pattern for every read. In a `match` with both patterns and without `_`, the compiler
        /// reports a missing arm only for a new write.
        #[doc(hidden)]
        #[macro_export]
        macro_rules! reads {
            (OpCode) => { $(OpCode::$read)|* };
            (RequestBody) => { $(RequestBody::$read { .. })|* };
        }
    };
}

operations! { patterns }
pub use {reads, writes};

impl OpCode {
    /// The number on the wire.
    pub fn as_i32(self) -> i32 {
        self as i32
    }

    /// Whether it changes the tree or the ensemble, and so becomes a transaction, even if it fails.
    /// Excludes the start and the end of sessions, and the check, which is a part of a multi.
    pub fn is_change(self) -> bool {
        matches!(self, writes!(OpCode))
    }
}
