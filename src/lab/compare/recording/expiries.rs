//! Gives the expiries of a recording a fixed place in its script.
//!
//! A replay takes longer than the recording, and not equally long on both servers. So no session expires
//! in it. One that has expired in the recording is closed instead, which is the same transaction.

use std::collections::BTreeMap;

use crate::compare::script::{Action, Hello, Request, Step};

/// A server notices an expiry within a tick, and this is the default one.
const TICK_US: u64 = 2_000_000;

/// A session that the recording has not closed.
pub(super) struct OpenSession {
    /// The name of its last connection.
    pub who: String,
    /// When the server has last answered it, in microseconds.
    pub heard_us: u64,
    pub timeout_ms: i32,
}

/// Each step comes with its time in the recording.
pub(super) fn with_expiries<'a>(
    steps: Vec<(u64, Step)>,
    sessions: impl Iterator<Item = &'a OpenSession>,
) -> Vec<Step> {
    let mut expiries = BTreeMap::<usize, Vec<&OpenSession>>::new();
    for session in sessions {
        expiries.entry(place_of_expiry(&steps, session)).or_default().push(session);
    }
    let mut script = Vec::new();
    for (place, (_, step)) in steps.into_iter().enumerate() {
        for OpenSession { who, timeout_ms, .. } in expiries.remove(&place).unwrap_or_default() {
            let closer = format!("{who}-expires");
            let take = Action::Take { from: who.clone(), hello: Hello::new(*timeout_ms) };
            script.extend([Step::new(&closer, take), Step::send(&closer, Request::CloseSession)]);
        }
        script.push(step);
    }
    script
}

/// The first step that may depend on the expiry. Beyond the last one if there is none.
fn place_of_expiry(steps: &[(u64, Step)], session: &OpenSession) -> usize {
    let due_us =
        session.heard_us.saturating_add(u64::from(session.timeout_ms.unsigned_abs()) * 1000);
    let may_depend = |(at_us, step): &(u64, Step)| match &step.action {
        _ if step.who == session.who || *at_us >= due_us.saturating_add(TICK_US) => true,
        Action::Take { from, .. } => *from == session.who,
        action => matches!(action, Action::Event(_)),
    };
    let first = steps.partition_point(|(at_us, _)| *at_us < due_us);
    first + steps.iter().skip(first).take_while(|step| !may_depend(step)).count()
}
