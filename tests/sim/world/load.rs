//! A round of the product's random clients, and the check of their guarantees.

use std::time::Instant;

use zabkeeper::workload::{self, Conditions, History, Plan, Round};

use super::ensemble::Ensemble;
use super::{monitor, progress};
use crate::kernel::trace::{fail, note};
use crate::kernel::{self, duration};

pub struct Load {
    pub plan: Plan,
    round: Round,
}

impl Load {
    /// `root` is the node of this round. A quorum must be healthy.
    pub fn start(ensemble: &mut Ensemble, root: &str) -> Load {
        let servers = ensemble.addresses(1..=ensemble.settings.last_sid);
        let (settings, rng) = (&ensemble.settings, &mut ensemble.rng);
        let clients = rng.between(2, 4);
        let plan = Plan {
            seed: rng.next(),
            root: root.into(),
            servers,
            clients: clients as usize,
            session_timeout: duration(settings.ticks(rng.pick(&[2, 4, 8]))),
            pause: duration(settings.ticks(clients) / rng.pick(&[2, 4, 12])),
            value_bytes_max: rng.pick(&[16, 600, 5000]),
            has_local_sessions: settings.has_local_sessions,
            has_read_only_servers: settings.has_read_only_mode,
        };
        note!("LOAD {plan:?}");
        let (copy, timeout) = (plan.clone(), duration(2 * progress::bound(settings)));
        match ensemble.run(move || Round::start(copy, timeout)) {
            Ok(round) => Load { plan, round },
            Err(error) => fail("progress", &format!("the load cannot begin: {error}")),
        }
    }

    /// Ends the round and checks its history. All members must serve.
    pub fn finish(self, ensemble: &mut Ensemble) -> (Plan, History) {
        if self.plan.has_local_sessions {
            // Other members call such a session expired, while its own still takes a write that TCP repeats.
            let bound = progress::bound(&ensemble.settings);
            ensemble.wait_until(bound, || !monitor::has_delayed_packets());
        }
        note!("LOAD ends");
        let timeout = duration(progress::bound(&ensemble.settings)) + 4 * self.plan.session_timeout;
        let history = ensemble
            .run(move || self.round.finish(timeout))
            .unwrap_or_else(|error| fail("progress", &format!("the load cannot end: {error}")));
        check(ensemble, &history);
        let counts = history.counts();
        for (name, count) in [
            ("acknowledged writes", counts.acknowledged_writes),
            ("reads", counts.reads),
            ("syncs", counts.syncs),
            ("watch events", counts.events),
            ("moves of sessions", counts.moves),
            ("expired sessions", counts.expiries),
            ("read-only connections", counts.read_only_connections),
        ] {
            kernel::with(|kernel| kernel.trace.count(name, count as u64));
        }
        (self.plan, history)
    }

    /// The same if no member may serve.
    pub fn abandon(self, ensemble: &mut Ensemble) {
        let history = ensemble.run(move || self.round.abandon());
        check(ensemble, &history);
    }
}

fn check(ensemble: &Ensemble, history: &History) {
    let conditions = Conditions {
        // That turns the rules about time off. The monitor has them, with narrower exceptions.
        disturbances: Vec::from([Instant::now() - duration(kernel::now())..Instant::now()]),
        session_ends: monitor::session_ends(),
        tick: duration(ensemble.settings.tick),
        sync_needs_quorum: true,
    };
    if let Some(violation) = workload::check(history, &conditions).first() {
        fail(violation.rule.name(), &violation.text);
    }
}
