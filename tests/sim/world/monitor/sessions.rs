//! The promises about the expiry of sessions (`docs/internals/leader-change.md`).
//!
//! A server's log line gives the moment of an expiry, because its transaction may wait for a disk.

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use zabkeeper::proto::{Code, Epoch, SessionId, Txn, TxnLogEntry, Zxid};

use super::connections::{Connection, Reply};
use super::facts::Facts;
use super::roles::Role;
use super::silence::Silences;
use super::{Verdict, require};
use crate::kernel::{MILLISECOND, Nanos, SECOND, duration};
use crate::world::members::Sid;
use crate::world::tally;

const NOT_EARLY: &str = "no-early-expiry";
const NOT_LATE: &str = "silent-session-expires";
const STAYS_EXPIRED: &str = "ephemeral-goes";
/// What a new leader adds for Java's slower election.
const ELECTION: Nanos = SECOND;
/// How long a leader may listen after it could not hear its clients.
const LISTENING: Nanos = 3 * SECOND;

/// A request that a server has answered, and so has to report to its leader.
struct Contact {
    server: Sid,
    sent_at: Nanos,
    answered_at: Nanos,
}

#[derive(Default)]
struct Session {
    timeout: Nanos,
    /// Its transactions createSession and closeSession, in any history.
    creations: Vec<Zxid>,
    closes: Vec<Zxid>,
    created_at: Nanos,
    unreported: Vec<Contact>,
    /// The last request of which each server must know.
    heard: BTreeMap<Sid, Nanos>,
    /// The last request whose report a fault may have lost.
    unheard: Option<Nanos>,
    /// For each connection, until when a fault may have delayed the news of its requests.
    delayed: BTreeMap<SocketAddrV4, Nanos>,
    /// When each server has last expired it.
    expiries: BTreeMap<Sid, Nanos>,
    /// Whether it has outlived its bound under a leader that could not expire it.
    was_overdue: bool,
    /// The role in which a server has first told its client that it has expired.
    denied_by: Option<(Sid, Role)>,
    /// The hold that has ended its last connection.
    hold: Option<(Nanos, Nanos)>,
}

#[derive(Default)]
pub struct Sessions {
    all: BTreeMap<SessionId, Session>,
    /// When each leader was last without a quorum, or in a hand-over.
    deaf_until: BTreeMap<Sid, Nanos>,
}

impl Sessions {
    pub fn on_transaction(&mut self, facts: &Facts, entry: &TxnLogEntry) -> Verdict {
        let (id, zxid) = (entry.header.client_id, entry.zxid());
        match &entry.txn {
            Txn::CreateSession(txn) => {
                let session = self.all.entry(id).or_default();
                session.timeout = txn.timeout_ms as Nanos * MILLISECOND;
                session.created_at = facts.now;
                session.creations.push(zxid);
            }
            Txn::CloseSession(_) => {
                let session = self.all.entry(id).or_default();
                session.closes.push(zxid);
                require!(session.may_end(facts, id), "close-has-cause", "{zxid} closes {id}");
            }
            _ => {}
        }
        Ok(())
    }

    pub fn on_reply(&mut self, facts: &Facts, connection: &Connection, reply: &Reply) {
        let Some(id) = connection.session else { return };
        let (session, server) = (self.all.entry(id).or_default(), connection.server);
        let is_newest = facts.connections.of(id).next_back().unwrap().client == connection.client;
        if reply.code == Code::SessionExpired {
            // Other servers do not know a local session, and read-only ones no global one.
            let is_known =
                !session.creations.is_empty() && session.created_at < reply.request.sent_at;
            let role = facts.roles.present(server).filter(|_| is_known);
            session.denied_by = session.denied_by.or(role.map(|role| (server, role)));
        } else if is_newest && reply.code != Code::SessionMoved {
            (session.timeout, session.hold) = (connection.timeout, None);
            let sent_at = reply.request.sent_at;
            session.unreported.push(Contact { server, sent_at, answered_at: facts.now });
        }
    }

    /// Call it when a server closes a connection that was open at both ends.
    pub fn on_close(&mut self, facts: &Facts, connection: &Connection) {
        if let Some(ended_at) = facts.roles.latest(connection.server).and_then(|it| it.ended_at)
            && connection.accepted_at.is_some_and(|at| at < ended_at)
            && facts.connections.is_sole_home(connection)
            && facts.roles.paused_until(connection.server) < ended_at
            && facts.now > ended_at + 2 * facts.slack()
            && let Some(session) = self.all.get_mut(&connection.session.unwrap())
        {
            session.hold = Some((ended_at, facts.now));
        }
    }

    pub fn on_log(&mut self, facts: &Facts, silences: &Silences, sid: Sid, line: &str) -> Verdict {
        if line.starts_with("Handing over") {
            self.deaf_until.insert(sid, Nanos::MAX / 2);
        } else if line.starts_with("This server goes on leading") {
            self.deaf_until.insert(sid, facts.now);
        } else if line.starts_with("Have quorum of supporters") {
            self.deaf_until.remove(&sid);
        }
        let Some(rest) = line.strip_prefix("Expiring session 0x") else { return Ok(()) };
        let id =
            SessionId(u64::from_str_radix(rest.split(',').next().unwrap(), 16).unwrap() as i64);
        let session = self.all.entry(id).or_default();
        session.expiries.insert(sid, facts.now);
        session.check_expiry(facts, silences, id, sid).map_err(|(rule, what)| {
            (rule, format!("zk{sid} expires {id} ({:?}), but {what}", duration(session.timeout)))
        })
    }

    /// Call it several times in a tick. `last` is the time of the last call.
    pub fn on_time(&mut self, facts: &Facts, silences: &Silences, last: Nanos) -> Verdict {
        let committed = facts.history.committed();
        let is_over =
            |it: &Session| it.closes.iter().any(|zxid| facts.history.has(committed, *zxid));
        let mut living = Vec::from_iter(self.all.iter_mut().filter(|(_, it)| !is_over(it)));
        for (id, session) in &mut living {
            session.settle_contacts(facts);
            session.note_delays(facts, **id, last);
        }
        for leader in facts.roles.leaders() {
            let role = facts.roles.latest(leader).unwrap();
            let deaf_until = self.deaf_until.entry(leader).or_default();
            if !facts.history.is_quorum(role.epoch, &facts.roles.in_touch(leader, last)) {
                *deaf_until = facts.now.max(*deaf_until);
            }
            let listens_until = *deaf_until + LISTENING + facts.settings.ticks(2);
            for (id, session) in &mut living {
                let due = session.expiry_due(facts, silences, **id, leader);
                let Some(due) = due.filter(|due| *due < facts.now) else { continue };
                if facts.now > listens_until {
                    let due = duration(due);
                    return Err((NOT_LATE, format!("zk{leader} has not expired {id} by {due:?}")));
                }
                if !std::mem::replace(&mut session.was_overdue, true) {
                    tally::skipped(NOT_LATE);
                }
            }
        }
        Ok(())
    }

    /// The transaction that has closed each session in the history up to `end`.
    pub fn ends(&self, facts: &Facts, end: Zxid) -> BTreeMap<SessionId, Zxid> {
        self.all.iter().filter_map(|(id, it)| Some((*id, it.close_in(facts, end)?))).collect()
    }

    /// A session that was called expired is closed in that epoch. The answer does not wait for the
    /// transaction, so a leader that fails may lose it.
    pub fn check_denials(&self, facts: &Facts, end: Zxid) -> Verdict {
        for (id, session) in &self.all {
            let Some((sid, role)) = session.denied_by else { continue };
            let is_closed = session.close_in(facts, end).is_some_and(|it| it.epoch() <= role.epoch)
                || !session.creations.iter().any(|zxid| facts.history.has(end, *zxid));
            let has_restarted = facts.roles.latest(sid).unwrap().process != role.process;
            let has_failed = end.epoch() > role.epoch || (role.epoch == Epoch(0) && has_restarted);
            if !is_closed && has_failed && session.may_end(facts, *id) {
                tally::skipped(STAYS_EXPIRED);
                continue;
            }
            require!(
                is_closed,
                STAYS_EXPIRED,
                "zk{sid} called {id} expired in epoch {}",
                role.epoch
            );
        }
        Ok(())
    }
}

impl Session {
    fn may_end(&self, facts: &Facts, id: SessionId) -> bool {
        !self.expiries.is_empty() || facts.connections.of(id).any(|it| it.has_sent_close)
    }

    fn close_in(&self, facts: &Facts, end: Zxid) -> Option<Zxid> {
        self.closes.iter().copied().find(|zxid| facts.history.has(end, *zxid))
    }

    /// A learner reports its sessions each half tick. A local session needs no report.
    fn settle_contacts(&mut self, facts: &Facts) {
        let is_local = self.creations.is_empty();
        self.unreported.retain(|&Contact { server, sent_at, answered_at }| {
            let path = facts.roles.leader_of(server);
            let path = path.filter(|_| facts.roles.disturbed_until(server) <= answered_at);
            let Some((leader, links)) = path.map(|it| if is_local { (server, 0) } else { it })
            else {
                self.unheard = Some(sent_at);
                return false;
            };
            let is_reported =
                facts.now > answered_at + links * facts.settings.tick * 3 / 4 + facts.slack();
            self.heard.extend(is_reported.then_some((leader, sent_at)));
            !is_reported
        });
    }

    /// Only a disturbance that begins before the news of a request has reached the leader delays that.
    fn note_delays(&mut self, facts: &Facts, id: SessionId, last: Nanos) {
        for connection in facts.connections.of(id) {
            let until = self.delayed.entry(connection.client).or_default();
            *until = connection.used_at.max(*until);
            // A short hold may lie between two calls.
            let is_new = facts.roles.latest(connection.server).is_some_and(|it| it.began_at > last);
            let is_held = is_new || facts.roles.leader_of(connection.server).is_none();
            if connection.closed_by_server.is_none()
                && (is_held || !connection.unanswered.is_empty())
            {
                *until = facts.now.max(*until);
            }
            if last <= *until + facts.settings.ticks(2) {
                *until = facts.roles.disturbed_until(connection.server).max(*until);
            }
        }
    }

    fn check_expiry(&self, facts: &Facts, silences: &Silences, id: SessionId, sid: Sid) -> Verdict {
        // Servers count in whole milliseconds.
        let has_passed = |since: Nanos| facts.now + 2 * MILLISECOND >= since + self.timeout;
        let role =
            facts.roles.latest(sid).filter(|it| it.master.is_none() && !self.creations.is_empty());
        // As in Java, a session that its client is closing is no longer touched, but may still expire.
        if facts.connections.of(id).any(|it| it.has_sent_close)
            && role.is_some_and(|role| self.closes.iter().any(|zxid| zxid.epoch() == role.epoch))
        {
            tally::skipped(NOT_EARLY);
            return Ok(());
        }
        // A new leader restarts the timeouts. It is not known when a standalone server has done so.
        let began_at = role.filter(|it| it.epoch > Epoch(0)).map_or(0, |it| it.began_at);
        let heard_at = self.heard.get(&sid).copied().unwrap_or(0);
        let start = heard_at.max(began_at);
        if has_passed(start) && !self.unheard.is_none_or(has_passed) {
            tally::skipped(NOT_EARLY);
        } else {
            require!(has_passed(start), NOT_EARLY, "its timeout began at {:?}", duration(start));
        }
        let (Some(role), Some(last)) = (role, facts.connections.of(id).next_back()) else {
            return Ok(());
        };
        if !self.was_overdue {
            tally::checked(NOT_LATE);
        }
        // A member may return with Java's timing, and sooner than a JVM could.
        if facts.settings.has_javas_timing() || !facts.connections.is_sole_home(last) {
            return Ok(());
        }
        // Java's member closes the connection at once, so the expiry has to come later by the hold.
        if let Some((from, to)) = self.hold
            && from + facts.settings.tick < start + self.timeout
        {
            let (held, start) = (to - from, heard_at.max(began_at.min(from)));
            let is_kept = has_passed(start + held - 2 * facts.slack());
            require!(is_kept, "lock-margin", "zk{} held it for {:?}", last.server, duration(held));
        }
        // After a handshake without an answer, the member with the old connection claims the session.
        let has_stayed = last.accepted_at.is_none()
            && facts.connections.of(id).any(|it| {
                it.server != last.server && it.closed_by_server.is_none_or(|at| at > began_at)
            });
        // Java's followers would have waited for the silent leader.
        if let Some(failover) = silences.by_epoch.get(&Epoch(role.epoch.0 - 1))
            && failover.followers.contains(&sid)
            && failover.leader == last.server
            && !facts.roles.has_joined(last.server, role.epoch)
            && !role.is_first
        {
            let left_at =
                failover.silent_since + facts.settings.ticks(facts.settings.sync_limit - 1);
            if has_stayed && !has_passed(left_at) {
                tally::skipped("lock-margin");
            } else {
                require!(has_passed(left_at), "lock-margin", "zk{} is still missing", last.server);
            }
        }
        Ok(())
    }

    /// The latest time for its expiry at this leader. `None` if it does not live there.
    fn expiry_due(
        &self,
        facts: &Facts,
        silences: &Silences,
        id: SessionId,
        leader: Sid,
    ) -> Option<Nanos> {
        let (role, end) = (facts.roles.latest(leader)?, facts.disks.of(leader).end);
        if !self.creations.iter().any(|zxid| facts.history.has(end, *zxid))
            || self.close_in(facts, end).is_some()
            || self
                .expiries
                .get(&leader)
                .is_some_and(|at| *at > role.began_at || role.epoch == Epoch(0))
            || facts.connections.of(id).any(|it| it.has_sent_close && it.used_at > role.began_at)
        {
            return None;
        }
        let used_at = self.delayed.values().copied().fold(self.created_at, Nanos::max);
        let mut start = used_at.max(role.serves_since?);
        let is_served = facts.connections.of(id).next_back().is_some_and(|last| {
            facts.connections.is_sole_home(last)
                && last.accepted_at.is_some()
                && facts.roles.is_in_touch(last.server, leader, last.opened_at)
        });
        if !is_served {
            let sync_limit = facts.settings.ticks(facts.settings.sync_limit);
            let earlier = silences.by_epoch.range(..role.epoch);
            start = earlier.map(|(_, it)| it.left_at + sync_limit).fold(start, Nanos::max);
            start = start.max(silences.reported_until(leader));
            start += facts.hold_max(self.timeout) + ELECTION;
        }
        // Two reports, and the rounding to a tick.
        Some(start + self.timeout + facts.settings.ticks(2) + 4 * facts.slack())
    }
}
