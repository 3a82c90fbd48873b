//! Clients that give a write or an attempt to connect up long before their session's timeout, and that
//! write on connections which they have left. They check nothing: the monitor sees what becomes of it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::proto::messages::SetDataRequest;
use zabkeeper::proto::{Code, OpCode};

use super::ensemble::{Ensemble, background};
use super::probe::Session;
use crate::kernel::rng::Rng;
use crate::kernel::trace::count;
use crate::kernel::{MILLISECOND, Nanos, duration, scheduler};

pub struct ImpatientClients {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

struct Client {
    servers: Vec<SocketAddr>,
    rng: Rng,
    tick: Nanos,
    answer_timeout: Nanos,
    /// Xids go on across connections, as in Java's client.
    xid: i32,
    /// A connection that it has left open.
    old: Option<ZooKeeper>,
    stop: Arc<AtomicBool>,
}

impl ImpatientClients {
    /// Their number is one of `counts`.
    pub fn start(ensemble: &mut Ensemble, counts: &[u8]) -> ImpatientClients {
        let (servers, stop) =
            (ensemble.addresses(ensemble.enabled()), Arc::<AtomicBool>::default());
        let (rng, tick) = (&mut ensemble.rng, ensemble.settings.tick);
        let threads = (0..rng.pick(counts)).map(|_| {
            let (servers, stop) = (servers.clone(), Arc::clone(&stop));
            let answer_timeout = rng.pick(&[tick / 8, tick / 4, tick / 2, 4 * tick]);
            let client =
                Client { servers, rng: rng.fork(), tick, answer_timeout, xid: 0, old: None, stop };
            background(move || client.run())
        });
        ImpatientClients { threads: threads.collect(), stop }
    }

    pub fn finish(self, ensemble: &mut Ensemble) {
        self.stop.store(true, Ordering::Relaxed);
        ensemble.run(|| self.threads.into_iter().for_each(|thread| thread.join().unwrap()));
    }
}

impl Client {
    fn run(mut self) {
        while self.pause() {
            let timeout_ms = (self.rng.pick(&[6, 20]) * self.tick / MILLISECOND) as i32;
            let server = self.rng.pick(&self.servers);
            let session = ZooKeeper::connect(server, timeout_ms, duration(self.tick));
            let mut home = session.ok().map(|zk| (server, zk));
            while let Some((server, mut zk)) = home.take() {
                self.write_for_a_while(&mut zk);
                // Otherwise it starts again, as a process that has crashed.
                if !self.stop.load(Ordering::Relaxed) && !self.rng.is_one_in(3) {
                    home = self.reconnect(server, zk);
                }
            }
        }
    }

    fn write_for_a_while(&mut self, zk: &mut ZooKeeper) {
        while self.write(zk) && self.pause() && !self.rng.is_one_in(8) {
            if let Some(mut old) = self.old.take_if(|_| self.rng.is_one_in(3)) {
                count("writes on a connection that was left");
                self.write(&mut old);
            }
        }
    }

    /// Returns whether it has succeeded in time.
    fn write(&mut self, zk: &mut ZooKeeper) -> bool {
        self.xid += 1;
        let request = SetDataRequest { path: "/".into(), data: None, version: -1 };
        let sent = zk.raw().set_timeout(duration(self.answer_timeout));
        let reply = sent.and_then(|()| zk.raw().call(self.xid, OpCode::SetData, &request));
        reply.inspect_err(|_| count("abandoned writes")).is_ok_and(|it| it.code() == Some(Code::Ok))
    }

    /// As behind a load balancer, an attempt may lead to the same server again.
    fn reconnect(
        &mut self,
        mut server: SocketAddr,
        zk: ZooKeeper,
    ) -> Option<(SocketAddr, ZooKeeper)> {
        let session = Session::of(&zk);
        self.old = self.rng.is_one_in(2).then_some(zk);
        for attempt in 0..4 {
            if attempt > 0 || self.rng.is_one_in(2) {
                server = self.rng.pick(&self.servers);
            }
            match session.move_to(server, self.answer_timeout) {
                Ok(zk) => return Some((server, zk)),
                Err(ClientError::SessionExpired) => break,
                Err(_) => count("abandoned attempts to connect"),
            }
        }
        None
    }

    /// Returns false after the stop.
    fn pause(&mut self) -> bool {
        scheduler::sleep(self.rng.below(2 * self.tick));
        !self.stop.load(Ordering::Relaxed)
    }
}
