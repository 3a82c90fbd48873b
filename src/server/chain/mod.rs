//! The processor chain: requests become transactions, are logged, applied and answered.

pub mod final_request_processor;
pub mod flush_policy;
pub mod guard_budget;
pub mod log_stage;
mod pending_flush;
mod prefetch;
pub mod prep_request_processor;
pub mod request_processor;
pub mod snapshot_policy;
pub mod stage;
pub mod sync_request_processor;
