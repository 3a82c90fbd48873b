//! The audit log: a line for each change that a client asks for, and for the start and the end of
//! the server (`org.apache.zookeeper.audit`).
//!
//! The lines are Java's, except that control characters are escaped, so that no path can forge
//! fields or lines. A thread that applies transactions only makes the texts; another thread writes
//! them. [`audit_helper`](crate::answer::audit_helper) knows which requests are logged.

mod audit_event;
mod slf4j_audit_logger;
mod zk_audit_provider;

pub use audit_event::{AuditEvent, AuditResult};
pub use zk_audit_provider::{AuditLines, ZkAuditProvider};
