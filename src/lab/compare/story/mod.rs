//! Stories: text files that say what happens to an ensemble. `docs/reference/compare.md` has
//! their language.
//!
//! `parse` turns a file into the steps of `model`. `player` carries them out on one side, with its
//! `servers`, `clients` and `scripts`, and `rest` tells it when a step is over. `judge` compares the runs.

mod answer;
mod client;
mod clients;
mod connection;
mod event;
mod judge;
mod model;
mod outcome;
mod parse;
mod pattern;
mod player;
mod request;
mod rest;
mod scripts;
mod servers;
mod setting;
mod shell;
mod shipped;
mod trees;
mod writer;

pub use judge::{Comparison, Runs, StepVerdict};
pub use model::Story;
pub use outcome::{Observation, Outcome, Run};
pub use parse::{StoryError, parse};
pub use player::play;
pub use servers::{Programs, Side, claim_ensemble, is_traceable};
pub use shipped::{SHIPPED, Shipped};
