//! What operators see of an ensemble and do with it.

pub mod admin;
pub mod audit;
pub mod bench;
pub mod doctor;
pub mod metrics_page;
pub mod page;
pub mod shell;
pub mod status;
pub mod words;
