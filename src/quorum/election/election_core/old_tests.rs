//! The old and the new election give equal actions for random events.

use std::sync::Arc;

use super::*;
use crate::common::config::LearnerType;
use crate::proto::Epoch;
use crate::verifier::{OracleSays, QuorumVerifier, VerifierOptions};
use crate::zab::Membership;

struct Rng(u64);

impl Rng {
    fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        self.0 = self.0.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
        all[(self.0 >> 33) as usize % all.len()].clone()
    }
    fn one_in(&mut self, n: usize) -> bool {
        self.pick(&Vec::from_iter(0..n)) == 0
    }
}

fn config(ids: &[i64], more: &str, has_oracle: bool) -> QuorumVerifier {
    let text = String::from_iter(ids.iter().map(|id| format!("server.{id}=h{id}:1:2\n")));
    let options = VerifierOptions { has_oracle, ..VerifierOptions::default() };
    QuorumVerifier::from_config_text(&(text + more), &options).unwrap()
}

#[test]
fn old_and_new_give_equal_actions() {
    use ServerState::*;
    let me = ServerId(2);
    let of = |ids: &[i64], more, oracle| Membership::new(me, config(ids, more, oracle));
    let next = || config(&[2, 3, 4], "version=1", false);
    let memberships = [
        of(&[1, 2, 3], "", false),
        of(&[1, 2, 3], "", false),
        of(&[1, 2, 3], "", false),
        of(&[2], "", false),
        of(&[1, 2], "", true),
        of(&[1, 2, 3, 4, 5], "", false),
        of(&[1, 3, 4], "", false),
        of(&[1, 2, 3], "group.1=1:2:3\nweight.2=0", false),
        of(&[1, 2, 3], "group.1=1:2:3\nweight.3=0", false),
        of(&[1, 2, 3], "", false).with_last_seen(next()),
        of(&[1, 3], "", false).with_last_seen(next()),
    ]
    .map(Arc::new);
    let seeds = std::env::var("SEEDS").map_or(2000, |it| it.parse().unwrap());
    let (mut events, mut decided) = (0, 0);
    for seed in 0..seeds {
        let r = &mut Rng(seed);
        let (quick, max, min) =
            (!r.one_in(3), r.pick(&[200, 60_000, 60_000]), r.pick(&[200, 200, 1000]));
        let mut new = ElectionCore::new(Rounds::new(me, min, max), quick);
        let mut old = old::ElectionCore::new(me, min, max);
        if !quick {
            old = old.like_java();
        }
        let (mut membership, mut others, mut trace) = (r.pick(&memberships), vec![], vec![]);
        let zxids = [0, 0, 0, 4, 5, 5, 5, 6, 1 << 32, -1].map(Zxid);
        let mut last = Vote::looking(me, Zxid(5), 1, Epoch(1));
        let (timeouts, mut quiet) = (r.pick(&[3, 8, 30]), 0);
        for _ in 0..100 {
            if r.one_in(30) {
                membership = r.pick(&memberships);
            }
            if r.one_in(6) {
                let other = VoterHistory {
                    sid: ServerId(r.pick(&[1, 3])),
                    end: Zxid(r.pick(&[5, 1 << 32, i64::MAX])),
                    is_shown: r.one_in(2),
                };
                others = r.pick(&[vec![], vec![other]]);
            }
            let sid = ServerId(r.pick(&[1, 1, 1, 3, 3, 3, 4, 5]));
            let (event, old_event) = if new.rounds.phase == Phase::Idle && !r.one_in(8)
                || r.one_in(80)
            {
                let learner_type =
                    if r.one_in(12) { LearnerType::Observer } else { LearnerType::Participant };
                let (last_logged_zxid, current_epoch) = (r.pick(&zxids), Epoch(r.pick(&[0, 1, 1])));
                let (committed, has_served, yields) =
                    (r.pick(&[None, Some(Zxid(4))]), r.one_in(2), r.one_in(3));
                // Without the quick failover no role ends in a way that sets these two.
                let (mut avoids, silent) =
                    (Unreached::default(), (quick && r.one_in(4)).then_some(sid));
                while quick && r.one_in(4) {
                    avoids.note(ServerId(r.pick(&[1, 3, 4])), false);
                }
                quiet = r.pick(&[0, 0, 0, 4]);
                let own = OwnHistory { learner_type, last_logged_zxid, current_epoch };
                (
                    ElectionEvent::Start(ElectionStart {
                        own,
                        committed,
                        has_served,
                        yields,
                        avoids,
                        silent,
                    }),
                    old::ElectionEvent::Start(old::OwnHistory {
                        learner_type,
                        last_logged_zxid,
                        current_epoch,
                        committed,
                        has_served,
                        yields,
                        avoids,
                        silent,
                    }),
                )
            } else if quiet > 0 || r.one_in(timeouts) {
                quiet -= 1;
                let has_delivered = !r.one_in(5);
                (
                    ElectionEvent::Timeout { has_delivered },
                    old::ElectionEvent::Timeout { has_delivered },
                )
            } else if r.one_in(12) {
                (ElectionEvent::Lost(sid), old::ElectionEvent::Lost(sid))
            } else {
                let id =
                    r.pick(&[sid, sid, me, ServerId(1), ServerId(3), ServerId(4), ServerId::NONE]);
                let random = Vote::looking(id, r.pick(&zxids), 0, Epoch(r.pick(&[0, 1, 1, 1, 2])));
                let vote = Vote {
                    version: r.pick(&[0, 2, 2, 2]),
                    election_epoch: new.rounds.logical_clock + r.pick(&[0, 0, 0, 0, 0, -1, -1, 1]),
                    state: r.pick(&[
                        Looking, Looking, Looking, Looking, Looking, Following, Following, Leading,
                        Observing,
                    ]),
                    ..r.pick(&[random, random, last, new.rounds.get_vote()])
                };
                last = vote;
                (
                    ElectionEvent::Notification(Notification { sid, vote }),
                    old::ElectionEvent::Notification(old::Notification { sid, vote }),
                )
            };
            trace.push(event);
            let oracle = match membership.committed().has_oracle() {
                true => r.pick(&[OracleSays::GoOn, OracleSays::Stop, OracleSays::Nothing]),
                false => OracleSays::Nothing,
            };
            let view = ElectionView { membership: Arc::clone(&membership), oracle };
            let old_view = old::ElectionView {
                membership: Arc::clone(&membership),
                oracle,
                histories: others.clone(),
            };
            let mut expected = old.on_event(&old_view, old_event);
            if let Some(old::ElectionAction::Decided { answer, .. }) = expected.last_mut() {
                decided += 1;
                answer.retain(|_| quick); // The old electing thread did this.
            }
            let actions = new.on_event(&view, &others, event);
            assert_eq!(
                format!("{actions:?}"),
                format!("{expected:?}"),
                "seed {seed}: {:?}",
                &trace[trace.len().saturating_sub(4)..]
            );
            assert_eq!(
                (
                    new.rounds.logical_clock,
                    new.rounds.proposal,
                    &new.rounds.vote_set,
                    new.is_about_to_lead(),
                    new.awaited(&view, &others)
                ),
                (
                    old.clock(),
                    old.proposal(),
                    old.agreeing(),
                    old.is_about_to_lead(),
                    old.awaited_voter(&old_view)
                ),
                "seed {seed}"
            );
            events += 1;
        }
    }
    println!("{events} events, {decided} elections");
}
