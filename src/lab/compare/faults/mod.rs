//! Runs the same fault on ensembles of two servers, and compares what their clients notice.
//!
//! A [`case`] names the fault. A [`trial`] runs it once on one ensemble, in a process with namespaces
//! of its own, and yields a [`run`]. The [`runner`] starts trials until each [`verdict`] is certain.

pub mod case;
pub mod catalog;
pub mod run;
pub mod runner;
pub mod settings;
pub mod trial;
pub mod verdict;
