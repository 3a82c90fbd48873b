//! A connection that outlives a role of its member shows nothing that Java's servers could not show.
//!
//! The load hardly shows that: its clients leave no write in a connection that they have given up,
//! and most faults excuse a lost connection or an expiry.

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::proto::{Acl, CreateMode, Zxid};

use super::ensemble::{Ensemble, background};
use super::fault::Fault;
use super::members::Sid;
use super::nemesis::reset_links;
use super::{admin, log, nemesis, probe, progress};
use crate::kernel::trace::{count, fail};
use crate::kernel::{self, MILLISECOND, duration};

const SESSION_TICKS: u64 = 20;

/// Whether the leader changes only when this check says so.
pub fn fits(ensemble: &Ensemble) -> bool {
    ensemble.settings.members.voters().len() > 1 && !ensemble.settings.has_priorities
}

/// Call it before any other fault.
pub fn check(ensemble: &mut Ensemble) {
    progress::check_all(ensemble);
    let Some(leader) = probe::leader(ensemble) else { return };
    let mut learners = ensemble.members.ids();
    learners.retain(|sid| *sid != leader);
    let learner = ensemble.rng.pick(&learners);
    match ensemble.rng.below(3) {
        0 => check_late_write(ensemble, leader),
        1 => check_kept_connection(ensemble, leader, learner),
        _ => check_lock_margin(ensemble, leader, learner),
    }
    ensemble.repair(|_, _| true);
    progress::check_all(ensemble);
}

/// No write runs on a connection that its session has left.
fn check_late_write(ensemble: &mut Ensemble, leader: Sid) {
    count("checked late writes");
    let mut ids = ensemble.members.ids();
    let from = ensemble.rng.pick(&ids);
    ids.retain(|sid| *sid != from);
    let to = ensemble.rng.pick(&ids);
    let Some(mut old) = lock_holder(ensemble, from) else { return };
    if from != leader && ensemble.rng.is_one_in(3) {
        // It hears of the move late, or only in its next synchronisation.
        nemesis::cut_from_servers(ensemble, from, ensemble.settings.tick);
    }
    let (server, session, timeout) =
        (ensemble.servers[&to].address(), old.credentials(), timeout(ensemble));
    let moved = move || {
        ZooKeeper::reattach(
            server,
            (timeout / MILLISECOND) as i32,
            &session,
            Zxid(0),
            duration(timeout),
        )
    };
    let Ok(new) = ensemble.run(moved) else { return };
    end_role(ensemble, leader, from);
    let pause = ensemble.rng.skewed(ensemble.settings.ticks(4));
    ensemble.wait(pause);
    if ensemble.run(move || create(&mut old, "/late", CreateMode::Persistent)).is_ok() {
        fail("no-write-after-move", &format!("zk{from} writes for a session that is at zk{to}"));
    }
    let _ = ensemble.run(move || new.close()); // Otherwise it expires.
}

/// A connection that still answers reads can write.
fn check_kept_connection(ensemble: &mut Ensemble, leader: Sid, learner: Sid) {
    let Some(mut client) = lock_holder(ensemble, learner) else { return };
    end_role(ensemble, leader, learner);
    ensemble.wait(ensemble.settings.tick);
    progress::check_all(ensemble);
    let written = ensemble.run(move || {
        client.get("/", false).ok()?;
        Some(client.set("/", None, -1).and_then(|_| client.close()))
    });
    match written {
        Some(Ok(())) => count("writes of kept connections"),
        Some(Err(error)) => fail("kept-connection-writes", &format!("at zk{learner}: {error}")),
        None => {}
    }
}

/// Java's member closes a connection when it loses its leader. A client that gives its lock up a
/// timeout after the end of its connection must be as far ahead of the expiry as it is there.
fn check_lock_margin(ensemble: &mut Ensemble, leader: Sid, learner: Sid) {
    let others = ensemble.members.voters().into_iter().filter(|sid| *sid != learner).collect();
    if !ensemble.is_quorum(&others) {
        return;
    }
    let (active_at, tick, timeout) = (kernel::now(), ensemble.settings.tick, timeout(ensemble));
    let Some(mut holder) = lock_holder(ensemble, learner) else { return };
    count("checked margins of locks");
    let line = format!("Expiring session {},", holder.session_id());
    let closing = background(move || holder.raw().expect_closed().map(|()| kernel::now()));
    nemesis::cut_from_servers(ensemble, learner, 4 * timeout);
    reset_links(ensemble, learner);
    let lost_at = kernel::now();
    // A new leader gives each session its whole timeout.
    let java_expires_at = timeout
        + if ensemble.rng.is_one_in(2) {
            // It may come back as Java, whose start takes at least this long.
            let start = if ensemble.settings.has_javas_timing() { 450 * MILLISECOND } else { 0 };
            ensemble.inject(Fault::Killed(leader), start);
            lost_at
        } else {
            active_at
        };
    let Ok(closed_at) = ensemble.run(move || closing.join().unwrap()) else {
        fail("told-before-expiry", &format!("zk{learner} still holds its client"));
    };
    let held = closed_at - lost_at;
    ensemble.wait((java_expires_at + held).saturating_sub(kernel::now() + tick / 2));
    if let Some((_, line)) = log::logged_since(active_at, &line).first() {
        fail(
            "lock-margin",
            &format!("zk{learner} held its client for {:?}: {line}", duration(held)),
        );
    }
}

/// Ends the role of `member`: its links are reset, or the leader crashes or hands over.
fn end_role(ensemble: &mut Ensemble, leader: Sid, member: Sid) {
    match ensemble.rng.below(if ensemble.settings.has_admin_server { 3 } else { 2 }) {
        1 if member != leader => ensemble.inject(Fault::Killed(leader), 0),
        0 | 1 => reset_links(ensemble, member),
        _ => {
            let server = admin::Admin::of(ensemble, leader);
            ensemble.disturb();
            // A refusal leaves nothing to check, and the hand-over has checks of its own.
            let _ = ensemble.run(move || server.transfer_leadership(None));
        }
    }
}

/// A client with a global session, which the leader knows to be at `sid`.
fn lock_holder(ensemble: &mut Ensemble, sid: Sid) -> Option<ZooKeeper> {
    let (server, timeout) = (ensemble.servers[&sid].address(), duration(timeout(ensemble)));
    let holder = ensemble.run(move || {
        let mut client = probe::session(server, timeout)?;
        create(&mut client, "/lock", CreateMode::Ephemeral).map(|()| client)
    });
    holder.ok()
}

fn create(client: &mut ZooKeeper, path: &str, mode: CreateMode) -> Result<(), ClientError> {
    client.create(path, None, &Acl::open_unsafe(), mode).map(drop)
}

fn timeout(ensemble: &Ensemble) -> u64 {
    ensemble.settings.ticks(SESSION_TICKS)
}
