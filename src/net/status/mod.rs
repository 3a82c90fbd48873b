//! The state of any ensemble, Java's too, and what may be done to it. `zabkeeper status`, the admin
//! page and `cluster roll` share it. Java has nothing like it.
//!
//! [`verdict`] decides, without I/O. [`survey`] collects its facts from outside, as a client.

pub mod attempts;
pub mod connections;
pub mod srvr;
pub mod survey;
pub mod verdict;
