//! Errors while a tree is read or walked. Operations return client codes instead.

use crate::jute::JuteError;

/// The tree cannot be loaded, or was replaced during a walk.
#[derive(Debug, thiserror::Error)]
pub enum TreeError {
    /// The reader failed, or ended before the end mark.
    #[error("cannot read the tree: {0}")]
    Io(#[from] std::io::Error),
    /// A field is malformed.
    #[error("malformed tree: {0}")]
    Jute(#[from] JuteError),
    /// A node precedes its parent, or its path is invalid.
    #[error("Invalid Datatree, unable to find parent of path {path}")]
    NoParent {
        /// The node's path.
        path: String,
    },
    /// Two nodes have the same path. No server writes that.
    #[error("Invalid Datatree, two nodes have the path {path}")]
    Twice { path: String },
    /// The tree was replaced during the walk.
    #[error("the tree was replaced during the walk")]
    Replaced,
}
