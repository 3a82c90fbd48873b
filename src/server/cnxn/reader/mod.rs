//! The reading side of a connection, from its first byte to its end, for whichever thread has it.
//!
//! A connection passes through the stages `handshake`, `greeting`, `requests` and `cnxn_end`. None of
//! them waits: it says what it waits for, and `cnxn_reader` keeps its place until then.

mod cnxn_end;
pub(super) mod cnxn_reader;
pub mod frame;
mod greeting;
mod handshake;
pub(super) mod open_cnxn;
mod read_ahead;
pub(super) mod requests;
pub(super) mod wait;
