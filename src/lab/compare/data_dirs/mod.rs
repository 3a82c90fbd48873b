//! Starts each server with directories that the other has written, and compares everything in them:
//! trees, stats, ACLs, sessions, ephemerals and digests.

mod cases;
mod dump;
mod hand_over;
mod history;
mod log_files;
mod records;
mod session;

use clap::ValueEnum;

pub use cases::{CASES, Case, End, Kind, Refusal};
pub use dump::{Dump, Mismatch, Node};
pub use hand_over::Findings;
use hand_over::run_in_new_dir;
pub use log_files::{LogRecord, Tear, log_records};
pub use records::record_lines;

use crate::compare::launch::Implementation;

/// The order of the servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Direction {
    /// The left server writes, the right one goes on, and the left one finishes.
    LeftRight,
    /// The other way round.
    RightLeft,
    /// The left server goes on with its own directory, as a control.
    LeftLeft,
    /// The right server goes on with its own directory, as a control.
    RightRight,
}

impl Direction {
    /// All of them.
    pub const ALL: [Direction; 4] =
        [Direction::LeftRight, Direction::RightLeft, Direction::LeftLeft, Direction::RightRight];

    /// The servers that have the directory, one after the other.
    pub fn route<'a>(
        self,
        left: &'a Implementation,
        right: &'a Implementation,
    ) -> Vec<&'a Implementation> {
        match self {
            Direction::LeftRight => vec![left, right, left],
            Direction::RightLeft => vec![right, left, right],
            Direction::LeftLeft => vec![left, left],
            Direction::RightRight => vec![right, right],
        }
    }
}

/// Runs a case in one direction, with the history of one seed.
pub fn run_case(
    case: &Case,
    direction: Direction,
    left: &Implementation,
    right: &Implementation,
    seed: u64,
) -> anyhow::Result<Findings> {
    let mut findings = Findings::default();
    let route = direction.route(left, right);
    match case.kind {
        Kind::HandOver => run_in_new_dir(hand_over::hand_over, case, &route, seed, &mut findings)?,
        Kind::Stream => run_in_new_dir(hand_over::stream, case, &route, seed, &mut findings)?,
        Kind::Records => records::compare_records(case, left, right, seed, &mut findings)?,
    }
    Ok(findings)
}
