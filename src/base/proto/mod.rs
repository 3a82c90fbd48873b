//! The records and constants of `zookeeper.jute`, `ZooDefs` and `KeeperException`, declared once.

mod code;
mod create_mode;
mod data;
mod event;
pub mod file;
mod ids;
pub mod messages;
pub mod multi;
mod op_code;
pub mod perms;
pub mod quorum;
pub mod txn;

pub use code::Code;
pub use create_mode::{CreateMode, EphemeralType, ExtendedTypes};
pub use data::{Acl, ClientInfo, Id, IdText, Stat, StatPersisted};
pub use event::{AddWatchMode, EventType, KeeperState, WatcherType};
pub use ids::{Epoch, ServerId, SessionId, Zxid};
pub use op_code::OpCode;
#[doc(hidden)]
pub use op_code::{operations, reads, writes};
pub use txn::{Txn, TxnDigest, TxnHeader, TxnLogEntry};
