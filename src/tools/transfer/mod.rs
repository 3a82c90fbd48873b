//! `zabkeeper export`, `import` and `diff`: move subtrees through the client port of any ZooKeeper
//! server. `restore --to-server` writes with the same code. Java has nothing like it.
//!
//! | file | task |
//! | --- | --- |
//! | [`export`], [`import`], [`diff`], [`report`] | the commands, and their output |
//! | [`export_file`] | the format |
//! | [`walk`] | reads a subtree from a server |
//! | [`plan`] | compares nodes with a server's, before any write |
//! | [`counters`] | finds the sequence counters that have to rise |
//! | [`writer`], [`interim_acl`] | write the differences |
//! | [`pipeline`] | a session with many requests in flight |
//! | [`node`] | a node, and the order of paths |
//!
//! All of them pass nodes on in the order of `compare_paths`, so none holds a whole tree.

pub(crate) mod counters;
pub(crate) mod diff;
pub(crate) mod export;
mod export_file;
pub(crate) mod import;
mod interim_acl;
pub(crate) mod node;
mod own_login;
pub(crate) mod pipeline;
pub(crate) mod plan;
pub(crate) mod report;
mod walk;
pub(crate) mod writer;
