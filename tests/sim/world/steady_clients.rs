//! Clients that hold a lock, read or write the root at a steady pace, and record what they notice.
//! They give a connection up, and look for the next one, with the timeouts of Java's client.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::proto::Stat;

use super::ensemble::{Ensemble, background};
use super::members::Sid;
use super::probe;
use crate::kernel::rng::Rng;
use crate::kernel::trace::{fail, note};
use crate::kernel::{self, MILLISECOND, Nanos, SECOND, duration, scheduler};

const READ_PAUSE: Nanos = 200 * MILLISECOND;
const WRITE_PAUSE: Nanos = 600 * MILLISECOND;

#[derive(Default)]
pub struct SteadyClients {
    stop: Arc<AtomicBool>,
    clients: Vec<(Arc<Mutex<Record>>, JoinHandle<()>)>,
}

/// What one client has noticed.
#[derive(Clone)]
pub struct Record {
    pub writes: bool,
    pub answers: Vec<Answer>,
    /// The server of each connection that has ended.
    pub closed_at: Vec<Sid>,
    pub has_expired: bool,
}

#[derive(Clone, Copy)]
pub struct Answer {
    pub sid: Sid,
    pub asked_at: Nanos,
    pub at: Nanos,
    pub stat: Stat,
}

struct Client {
    zk: ZooKeeper,
    /// The first is the present one.
    servers: Vec<(Sid, SocketAddr)>,
    timeout: Nanos,
    rng: Rng,
    record: Arc<Mutex<Record>>,
    stop: Arc<AtomicBool>,
}

impl SteadyClients {
    /// One at each of these servers, which knows no other.
    pub fn readers(ensemble: &mut Ensemble, sids: &[Sid], timeout: Nanos) -> SteadyClients {
        let mut clients = SteadyClients::default();
        sids.iter().for_each(|sid| clients.add(ensemble, &[*sid], timeout, false));
        clients
    }

    /// A reader and a writer at each of these servers, which know all members.
    pub fn pairs(ensemble: &mut Ensemble, sids: &[Sid], timeout: Nanos) -> SteadyClients {
        let mut clients = SteadyClients::default();
        for writes in [false, true] {
            for first in sids {
                let mut known = ensemble.members.ids();
                ensemble.rng.shuffle(&mut known);
                known.sort_by_key(|sid| sid != first);
                clients.add(ensemble, &known, timeout, writes);
            }
        }
        clients
    }

    fn add(&mut self, ensemble: &mut Ensemble, sids: &[Sid], timeout: Nanos, writes: bool) {
        let zk = probe::lock_holder(ensemble, sids[0], timeout);
        let (answers, closed_at) = (Vec::new(), Vec::new());
        let record =
            Arc::new(Mutex::new(Record { writes, answers, closed_at, has_expired: false }));
        let client = Client {
            zk,
            servers: sids.iter().map(|sid| (*sid, ensemble.servers[sid].address())).collect(),
            timeout,
            rng: ensemble.rng.fork(),
            record: Arc::clone(&record),
            stop: Arc::clone(&self.stop),
        };
        self.clients.push((record, background(move || client.run(writes))));
    }

    /// Whether each client that still has its session has an answer to a later request.
    pub fn are_served_since(&self, since: Nanos) -> bool {
        self.clients.iter().all(|(record, _)| {
            let record = record.lock().unwrap();
            record.has_expired || record.answers.last().is_some_and(|it| it.asked_at > since)
        })
    }

    pub fn finish(self, ensemble: &mut Ensemble) -> Vec<Record> {
        self.stop.store(true, Ordering::Relaxed);
        ensemble.wait_until(Nanos::MAX, || self.clients.iter().all(|it| it.1.is_finished()));
        self.clients.iter().map(|(record, _)| record.lock().unwrap().clone()).collect()
    }

    /// Ends them. None may have lost its connection, or have waited longer for an answer.
    pub fn expect_undisturbed(self, ensemble: &mut Ensemble, rule: &str, wait_max: Nanos) {
        for record in self.finish(ensemble) {
            if let Some(sid) = record.closed_at.first() {
                fail(rule, &format!("a client of zk{sid} has lost its connection"));
            }
            if let Some(slow) = record.answers.iter().find(|it| it.at - it.asked_at > wait_max) {
                let (sid, from, to) = (slow.sid, duration(slow.asked_at), duration(slow.at));
                fail(rule, &format!("a client of zk{sid} has waited from {from:?} to {to:?}"));
            }
        }
    }
}

impl Client {
    fn run(mut self, writes: bool) {
        while let Err(error) = self.ask(writes) {
            let sid = self.servers[0].0;
            note!("CLIENT {} (writes: {writes}) leaves zk{sid}: {error}", self.zk.session_id());
            self.record.lock().unwrap().closed_at.push(sid);
            let old = probe::Session::of(&self.zk);
            drop(self.zk);
            self.zk = loop {
                self.servers.rotate_left(1);
                scheduler::sleep(self.rng.below(SECOND));
                if self.stop.load(Ordering::Relaxed) {
                    return;
                }
                match old.move_to(self.servers[0].1, self.timeout / self.servers.len() as u64) {
                    Ok(zk) => break zk,
                    Err(ClientError::SessionExpired) => {
                        self.record.lock().unwrap().has_expired = true;
                        return;
                    }
                    Err(_) => {}
                }
            };
        }
        let _ = self.zk.close(); // Otherwise it expires.
    }

    /// Until the stop, or the end of the connection.
    fn ask(&mut self, writes: bool) -> Result<(), ClientError> {
        let pause = if writes { WRITE_PAUSE } else { READ_PAUSE }.min(self.timeout / 6);
        self.zk.raw().set_timeout(duration(2 * self.timeout / 3))?;
        while !self.stop.load(Ordering::Relaxed) {
            let asked_at = kernel::now();
            let stat =
                if writes { self.zk.set("/", None, -1)? } else { self.zk.get("/", false)?.1 };
            let answer = Answer { sid: self.servers[0].0, asked_at, at: kernel::now(), stat };
            self.record.lock().unwrap().answers.push(answer);
            scheduler::sleep(self.rng.between(pause / 2, pause));
        }
        Ok(())
    }
}
