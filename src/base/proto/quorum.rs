//! `org.apache.zookeeper.server.quorum`: records between servers.
#![allow(missing_docs, reason = "field names are those of zookeeper.jute")]

use super::{Id, ServerId, Zxid};
use crate::jute::Buffer;
use crate::records;

records! {
    LearnerInfo { server_id: ServerId, protocol_version: i32, config_version: Zxid }
    QuorumPacket { packet_type: i32, zxid: Zxid, data: Buffer, authinfo: Vec<Id> }
    QuorumAuthPacket { magic: i64, status: i32, token: Buffer }
}
