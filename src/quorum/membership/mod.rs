//! The members of the ensemble, their files, and changes to them.
//!
//! The steps of a reconfiguration:
//!
//! 1. Prep asks the leader (`leader/ensemble.rs`), which checks the request
//!    (`zab/reconfig_request.rs`). The transaction holds the new members.
//! 2. Its commit activates them in memory, under the lock of the proposals, so that no later decision
//!    uses the old ones. Followers get COMMITANDACTIVATE, and observers INFORMANDACTIVATE.
//! 3. Ports and connections follow on the `QuorumPeer` thread (`membership/reconfiguration.rs`), and
//!    files on `ConfigWriter`. `SyncThread` makes `activatedConfig` durable before it logs anything
//!    later.
//! 4. If the leader loses its vote or its address, it names as its successor the voter that has
//!    acknowledged most. All then take their new roles without an election.
//!
//! A crash may leave members in `.dynamic.next` and in no log. A leader, ours or Java's, proposes
//! those, and a follower acknowledges them only when its own files have them.
//!
//! Java's learners activate whatever NEWLEADER names. So our leader names only the active
//! configuration, or one that the start of its epoch commits. If it has proposed a newer one, it sends
//! that as a proposal after NEWLEADER.

pub mod config_files;
mod current_membership;
pub mod oracle;
pub mod reconfiguration;

pub use current_membership::{CurrentMembership, verifier_options};
