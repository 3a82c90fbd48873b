//! Judges the messages between the members of ensembles. `compare protocol --help` has the rules.
//!
//! All of it is pure: `select` leaves out what depends on timing, `mask` replaces what depends on
//! clocks, `deliberate` knows zabkeeper's differences, and `align` pairs the messages of both sides.
//! `zab` checks one side alone.

mod align;
pub mod deliberate;
mod mask;
mod recording;
mod select;
pub mod zab;

pub use align::{Pairing, Verdict, compare};
pub use recording::{Entry, Mode, RecordedStep, Recording};
