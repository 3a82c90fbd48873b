//! Runs two servers side by side.

use std::thread;

use super::difference::{Compared, compare};
use crate::compare::drive::control_session::{ControlSession, ControlSessionError};
use crate::compare::drive::driver::Driver;
use crate::compare::drive::transcript::Transcript;
use crate::compare::launch::LaunchError;
use crate::compare::launch::flavor::Flavor;
use crate::compare::launch::side::Side;
use crate::compare::launch::side_spec::SideSpec;
use crate::compare::script::{Action, Script};

/// The reason why two servers cannot be compared.
#[derive(Debug, thiserror::Error)]
pub enum PairError {
    /// A server does not start.
    #[error("{0}")]
    Launch(#[from] LaunchError),
    /// A server cannot be prepared.
    #[error("{name}: {error}")]
    ControlSession {
        /// The side.
        name: String,
        #[source]
        error: ControlSessionError,
    },
}

/// Both sides, and the comparison's sessions with them.
pub struct Pair {
    sides: [Side; 2],
    controls: [Option<ControlSession>; 2],
    is_checked: bool,
}

impl Pair {
    /// Starts both servers at the same time, if they are not running.
    pub fn start(left: &SideSpec, right: &SideSpec, flavor: &Flavor) -> Result<Pair, PairError> {
        let (left, right) = both(|| left.side(&flavor.setup()), || right.side(&flavor.setup()));
        Ok(Pair::new(left?, right?))
    }

    /// Creates a pair from two sides.
    pub fn new(left: Side, right: Side) -> Pair {
        Pair { sides: [left, right], controls: [None, None], is_checked: false }
    }

    pub fn sides(&mut self) -> &mut [Side; 2] {
        &mut self.sides
    }

    /// Prepares both sides, runs the script on both at the same time, reads the resulting trees,
    /// and compares everything.
    pub fn run(&mut self, script: &Script) -> Result<Compared, PairError> {
        let [(_, mut left), (_, mut right)] = self.transcripts(script)?;
        Ok(compare(script, &mut left, &mut right))
    }

    /// Like [`Pair::run`], without the comparison. Returns each side's name and transcript.
    pub fn transcripts(&mut self, script: &Script) -> Result<[(String, Transcript); 2], PairError> {
        let is_checked = std::mem::replace(&mut self.is_checked, true);
        let [left, right] = &self.sides;
        let [left_control, right_control] = &mut self.controls;
        let (one, other) = both(
            || play(left, left_control, script, is_checked),
            || play(right, right_control, script, is_checked),
        );
        Ok([(left.name.clone(), one?), (right.name.clone(), other?)])
    }

    /// Whether a server did not show its tree after the last script, and so may have ended.
    pub fn has_lost_a_server(&self) -> bool {
        self.sides
            .iter()
            .zip(&self.controls)
            .any(|(side, control)| control.is_none() && !side.is_read_only())
    }

    /// Restarts with empty servers, unless they were running before.
    pub fn renew(&mut self) -> Result<(), PairError> {
        self.controls = [None, None];
        let [left, right] = &mut self.sides;
        let (left, right) = both(|| left.renew(), || right.renew());
        left?;
        right?;
        Ok(())
    }
}

/// Runs the script on one side.
pub fn play(
    side: &Side,
    kept: &mut Option<ControlSession>,
    script: &Script,
    is_checked: bool,
) -> Result<Transcript, PairError> {
    if side.is_read_only() {
        return Ok(play_read_only(side, script));
    }
    let failed = |error| PairError::ControlSession { name: side.name.clone(), error };
    // The session may have ended since the last script, which is no error.
    let mut control = match kept.take() {
        Some(mut control) => match control.reset_tree() {
            Ok(()) => control,
            Err(_) => prepared(side, true).map_err(failed)?,
        },
        None => prepared(side, is_checked).map_err(failed)?,
    };
    let mut driver = Driver::new(side.endpoint());
    let kept_alive = control.keep_alive_during(|| {
        driver.play(script);
        driver.collect();
    });
    let dumped =
        kept_alive.and_then(|()| control.dump(driver.transcript_mut(), script.steps.len()));
    let mut transcript = driver.finish();
    match dumped {
        Ok(()) => *kept = Some(control),
        // If a server has ended, that is a difference, and not a failure of the comparison.
        Err(error) => transcript.add_end(script.steps.len(), &error.to_string()),
    }
    Ok(transcript)
}

/// The tree cannot change, and each client has to accept such a server.
fn play_read_only(side: &Side, script: &Script) -> Transcript {
    let mut script = script.clone();
    for step in &mut script.steps {
        if let Action::Open(hello) | Action::Take { hello, .. } = &mut step.action {
            hello.read_only = hello.read_only.map(|_| true);
        }
    }
    let mut driver = Driver::new(side.endpoint());
    driver.play(&script);
    driver.collect();
    driver.finish()
}

fn prepared(side: &Side, is_checked: bool) -> Result<ControlSession, ControlSessionError> {
    let mut control = ControlSession::open(side.endpoint())?;
    if !is_checked {
        control.check_empty()?;
    }
    control.reset_tree()?;
    Ok(control)
}

/// Runs both at the same time.
fn both<A: Send, B: Send>(left: impl FnOnce() -> A + Send, right: impl FnOnce() -> B) -> (A, B) {
    thread::scope(|scope| {
        let left = scope.spawn(left);
        let right = right();
        match left.join() {
            Ok(left) => (left, right),
            Err(panic) => std::panic::resume_unwind(panic),
        }
    })
}
