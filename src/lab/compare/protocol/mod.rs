//! Plays the same stories on two ensembles, and compares the messages between their members.
//! `docs/reference/compare-protocol.md` has the rules.
//!
//! `player` runs a story behind the relay of local clusters. The rest is pure: `select` leaves out what
//! depends on timing, `mask` replaces what depends on clocks, `deliberate` knows zabkeeper's
//! differences, and `align` pairs the messages of both sides.

mod align;
pub mod deliberate;
mod mask;
mod player;
mod progress;
mod recording;
mod select;
mod stories;
mod traced_relay;

pub use align::{Pairing, Verdict, compare};
pub use player::{Ports, play};
pub use recording::{Entry, Mode, Recording};
pub use stories::{STORIES, Story};
