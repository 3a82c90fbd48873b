//! The requests with which the server itself restores a snapshot (`restore` of the admin server). They
//! become ordinary transactions, so all members of an ensemble follow, Java's too.

use std::sync::Arc;

use crate::jute::Buffer;
use crate::proto::{Acl, OpCode, Zxid};

/// A part of a restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RestoreRequest {
    /// Several changes. Those that no longer fit the tree are left out, because clients may have changed
    /// it meanwhile.
    Changes(Vec<Change>),
    /// The ACL of a node. Java's multis cannot contain this.
    Acl {
        /// The node.
        path: String,
        acl: Vec<Acl>,
        /// The version of the ACL.
        version: i32,
    },
}

/// A change of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Deletes a node without children.
    Delete {
        /// The node.
        path: String,
        /// The last transaction before the comparison. A younger node is not the one that was meant.
        compared_at: Zxid,
    },
    /// Creates a node.
    Create(NodeImage),
    /// Sets data and its version.
    SetData {
        /// The node.
        path: String,
        data: Buffer,
        version: i32,
    },
    /// Makes the parent of sequential nodes continue with a number that is at least `cversion`.
    RaiseCversion {
        /// The parent.
        path: String,
        /// The counter of created children.
        cversion: i32,
    },
}

/// A node of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeImage {
    pub path: String,
    pub data: Buffer,
    /// The version of the data.
    pub version: i32,
    pub acl: Arc<[Acl]>,
    /// The owner field, which tells containers and nodes with a time to live. No session.
    pub owner: i64,
    /// The least counter of created children for the parent.
    pub parent_cversion: i32,
}

impl RestoreRequest {
    /// The type of its transaction.
    #[must_use]
    pub fn op_code(&self) -> OpCode {
        match self {
            RestoreRequest::Changes(_) => OpCode::Multi,
            RestoreRequest::Acl { .. } => OpCode::SetAcl,
        }
    }
}
