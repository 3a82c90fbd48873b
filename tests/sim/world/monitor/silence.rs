//! The promises about a leader that is replaced before `syncLimit` (`docs/internals/leader-change.md`).

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddrV4;

use zabkeeper::proto::Epoch;

use super::connections::{Connection, Reply};
use super::facts::Facts;
use super::{Verdict, require};
use crate::kernel::{MILLISECOND, Nanos, SECOND, duration};
use crate::world::members::Sid;

/// A follower that has heard its leader for so long has no report of silence that still counts.
const REPORT_LIFE: Nanos = 3 * SECOND;
/// A learner hears of a suspension with the next heartbeat.
const HEARTBEAT: Nanos = 100 * MILLISECOND;

/// The followers that have left the leader of one epoch for its silence.
pub struct EarlyFailover {
    pub leader: Sid,
    pub followers: BTreeSet<Sid>,
    /// The beginning of the earliest of their silences, and the end of the latest.
    pub silent_since: Nanos,
    pub left_at: Nanos,
    /// Those of them that have not come back, and since when these are a quorum.
    away: BTreeSet<Sid>,
    replaced_at: Option<Nanos>,
}

#[derive(Default)]
pub struct Silences {
    /// The links on which a heartbeat has permitted an early failover.
    permitted: BTreeSet<SocketAddrV4>,
    pub by_epoch: BTreeMap<Epoch, EarlyFailover>,
    /// What was left of a silent leader's `syncLimit` when each learner that is joining connected.
    reported: BTreeMap<Sid, Nanos>,
    reported_until: BTreeMap<Sid, Nanos>,
}

impl Silences {
    pub fn on_permission(&mut self, link: SocketAddrV4) {
        self.permitted.insert(link);
    }

    /// When that `syncLimit` ends for a new leader, which cannot know the age of its followers' reports.
    pub fn reported_until(&self, leader: Sid) -> Nanos {
        self.reported_until.get(&leader).copied().unwrap_or(0)
    }

    fn note_report(&mut self, facts: &Facts, sid: Sid, line: &str) {
        if line.starts_with("Successfully connected to leader") {
            let sync_limit = facts.settings.ticks(facts.settings.sync_limit);
            let until =
                self.by_epoch.values().map(|it| it.left_at + sync_limit).fold(0, Nanos::max);
            self.reported.insert(sid, until.saturating_sub(facts.now));
        } else if line.ends_with(" - broadcast") || line == "LOOKING" {
            self.reported.remove(&sid);
        } else if line.starts_with("Have quorum of supporters") {
            let left = self.reported.values().copied().fold(0, Nanos::max);
            self.reported_until.insert(sid, facts.now + left);
        }
    }

    pub fn on_log(&mut self, facts: &Facts, sid: Sid, line: &str) -> Verdict {
        self.note_report(facts, sid, line);
        if line.ends_with("following - broadcast") {
            self.on_return(facts, sid);
        }
        let Some((_, rest)) = line.split_once(" has been silent for ") else { return Ok(()) };
        let role = facts.roles.latest(sid).unwrap();
        let (leader, link) = role.master.unwrap();
        let rule = "no-needless-election";
        require!(self.permitted.contains(&link), rule, "zk{sid} leaves without a permission");
        if !line.starts_with("Exception when following") {
            return Ok(());
        }
        let silent_ms: u64 = rest.split(' ').next().unwrap().parse().unwrap();
        let silent_since = facts.now - silent_ms * MILLISECOND;
        let failover = self.by_epoch.entry(role.epoch).or_insert(EarlyFailover {
            leader,
            followers: BTreeSet::new(),
            silent_since,
            left_at: 0,
            away: BTreeSet::new(),
            replaced_at: None,
        });
        failover.silent_since = failover.silent_since.min(silent_since);
        failover.left_at = facts.now;
        if !rest.contains("a quorum hears nothing") {
            return Ok(()); // It has heard of a later leader.
        }
        let members = facts.history.members_at(facts.disks.of(sid).end);
        let content = facts.roles.in_touch(leader, facts.now.saturating_sub(REPORT_LIFE));
        let others = members.voters().into_iter().filter(|it| !content.contains(it)).collect();
        require!(
            members.is_quorum(&others),
            rule,
            "zk{sid} leaves, but {content:?} hear zk{leader}"
        );
        failover.followers.insert(sid);
        failover.away.insert(sid);
        if members.is_quorum(&failover.away) {
            failover.replaced_at.get_or_insert(facts.now);
        }
        Ok(())
    }

    /// Followers that elect nobody may join their old leader again. They have promised no later epoch.
    fn on_return(&mut self, facts: &Facts, sid: Sid) {
        let epoch = facts.roles.latest(sid).unwrap().epoch;
        if let Some(failover) = self.by_epoch.get_mut(&epoch)
            && failover.away.remove(&sid)
        {
            let members = facts.history.members_at(facts.disks.of(sid).end);
            failover.replaced_at.take_if(|_| !members.is_quorum(&failover.away));
        }
    }

    /// Once a quorum has left, the leader answers no new request, nor do the learners that hear it.
    pub fn check_reply(&self, facts: &Facts, connection: &Connection, reply: &Reply) -> Verdict {
        let server = connection.server;
        let Some((leader, links)) = facts.roles.leader_of(server) else { return Ok(()) };
        let epoch = facts.roles.latest(server).unwrap().epoch;
        let replaced_at = self.by_epoch.get(&epoch).and_then(|it| it.replaced_at);
        let told_at = replaced_at.map(|at| match links {
            0 => at,
            _ => at.max(facts.roles.disturbed_until(server)) + HEARTBEAT + links * facts.slack(),
        });
        require!(
            told_at.is_none_or(|at| reply.request.sent_at <= at),
            "replaced-leader-is-silent",
            "zk{server} answers a request of {:?}, but a quorum left zk{leader} at {:?}",
            duration(reply.request.sent_at),
            replaced_at.map(duration)
        );
        Ok(())
    }
}
