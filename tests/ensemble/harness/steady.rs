//! Clients that write and watch on one connection each, and must notice nothing: no close, no error,
//! no lost identity, and each event once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use zabkeeper::client::{ClientError, SessionEvent, ZooKeeper};
use zabkeeper::proto::messages::SetDataRequest;
use zabkeeper::proto::{Acl, AddWatchMode, CreateMode, Id, OpCode};

use crate::harness::administered::Administered;
use crate::harness::cluster::{Cluster, ELECTION_TIMEOUT};

/// The writes that a client has in flight at once.
const PIPELINE: i32 = 8;

/// The running clients.
pub struct Steady {
    writers: Vec<Writer>,
    /// They only watch.
    idle: Vec<ZooKeeper>,
    stop: Arc<AtomicBool>,
}

struct Writer {
    rounds: Arc<AtomicI32>,
    thread: JoinHandle<Result<ZooKeeper, ClientError>>,
}

impl Steady {
    /// A writer and an idle client at each of these members.
    pub fn start(cluster: &Administered, ids: &[usize]) -> Steady {
        Steady::with(ids, |id| cluster.client(id))
    }

    /// The same with other connections. Only the first writer has an ephemeral node, so the other
    /// sessions may be local.
    pub fn with(ids: &[usize], connect: impl Fn(usize) -> ZooKeeper) -> Steady {
        let open = |id: &usize| {
            let mut client = connect(*id);
            client.raw().set_timeout(ELECTION_TIMEOUT).unwrap();
            client.auth("digest", b"ann:secret").unwrap();
            client
        };
        let [mut writers, mut idle] = [(); 2].map(|()| Vec::from_iter(ids.iter().map(open)));
        let own = [Acl { perms: 31, id: Id::new("auth", "") }];
        let nodes = (0..ids.len()).flat_map(|n| [format!("/steady/{n}"), format!("/once-{n}")]);
        for path in ["/steady".to_owned()].into_iter().chain(nodes) {
            writers[0].create(&path, None, &own, CreateMode::Persistent).unwrap();
        }
        writers[0].create("/lock", None, &own, CreateMode::Ephemeral).unwrap();
        for client in writers.iter_mut().chain(&mut idle) {
            client.sync("/").unwrap();
            client.add_watch("/steady", AddWatchMode::PersistentRecursive).unwrap();
        }
        let stop = Arc::new(AtomicBool::new(false));
        let spawn = |(n, mut client): (usize, ZooKeeper)| {
            let (stop, rounds) = (Arc::clone(&stop), Arc::new(AtomicI32::new(0)));
            let done = Arc::clone(&rounds);
            let thread = thread::spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    write(&mut client, n, done.load(Ordering::Relaxed))?;
                    done.fetch_add(1, Ordering::Relaxed);
                    // The idle clients read their events only at the end.
                    thread::park_timeout(Duration::from_millis(10));
                }
                Ok(client)
            });
            Writer { rounds, thread }
        };
        let writers = writers.into_iter().enumerate().map(spawn).collect();
        Steady { writers, idle, stop }
    }

    /// Waits until each writer has begun and finished another round.
    pub fn await_progress(&mut self, cluster: &Cluster) {
        for n in 0..self.writers.len() {
            let Writer { rounds, thread } = &self.writers[n];
            let wanted = rounds.load(Ordering::Relaxed) + 2;
            cluster.await_that("more writes", || {
                (thread.is_finished() || rounds.load(Ordering::Relaxed) >= wanted).then_some(())
            });
            if thread.is_finished() {
                let error = self.writers.remove(n).thread.join().unwrap().err();
                panic!("writer {n}: {error:?}: {}", cluster.report());
            }
        }
    }

    /// Stops the writers, and checks the events of all clients.
    pub fn finish(mut self, cluster: &Cluster) {
        self.await_progress(cluster);
        self.stop.store(true, Ordering::Relaxed);
        let (mut clients, mut rounds) = (Vec::new(), Vec::new());
        for writer in self.writers.drain(..) {
            clients.push(writer.thread.join().unwrap().unwrap());
            rounds.push(writer.rounds.load(Ordering::Relaxed));
        }
        let owner = clients[0].session_id().0;
        for (index, client) in clients.iter_mut().chain(&mut self.idle).enumerate() {
            let synced = client.sync("/");
            synced.unwrap_or_else(|error| panic!("client {index}: {error}: {}", cluster.report()));
            assert_eq!(client.get("/lock", false).unwrap().1.ephemeral_owner, owner);
            let events = events(client);
            assert!(events.is_sorted_by(|a, b| a.zxid < b.zxid), "client {index}: {events:?}");
            let count = |path: String| events.iter().filter(|it| it.event.path == path).count();
            for (n, rounds) in rounds.iter().enumerate() {
                let counts = [format!("/steady/{n}"), format!("/once-{n}")].map(count);
                let expected = [rounds * PIPELINE, if n == index { *rounds } else { 0 }];
                assert_eq!(counts, expected.map(|it| it as usize), "client {index}, writer {n}");
            }
        }
    }
}

impl Drop for Steady {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

/// The events that came before the client's last answer.
pub fn events(client: &mut ZooKeeper) -> Vec<SessionEvent> {
    std::iter::from_fn(|| client.next_event(Duration::from_millis(1)).unwrap()).collect()
}

/// One round. Each write names its version, so one that is lost or repeated makes the next fail.
fn write(client: &mut ZooKeeper, n: usize, round: i32) -> Result<(), ClientError> {
    let once = format!("/once-{n}");
    client.get(&once, true)?;
    client.set(&once, None, round)?;
    let path = format!("/steady/{n}");
    let send = |version| {
        client.send(OpCode::SetData, &SetDataRequest { path: (&*path).into(), data: None, version })
    };
    let versions = round * PIPELINE..(round + 1) * PIPELINE;
    for xid in versions.map(send).collect::<Result<Vec<i32>, _>>()? {
        ClientError::check(client.receive(xid)?.header.err)?;
    }
    Ok(())
}
