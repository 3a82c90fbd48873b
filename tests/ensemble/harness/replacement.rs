//! The rolling replacement of a [`Release`] by the server under test, and back, while clients write.

use std::collections::BTreeMap;
use std::fs;
use std::time::{Duration, Instant};

use zabkeeper::client::operation;
use zabkeeper::client::{SessionCredentials, ZooKeeper};
use zabkeeper::ensemble::tree;
use zabkeeper::proto::messages::CreateRequest;
use zabkeeper::proto::multi::MultiOp;
use zabkeeper::proto::{Acl, CreateMode, Stat, Zxid};

use crate::harness::cluster::{Cluster, ClusterSetup, ELECTION_TIMEOUT};
use crate::harness::load::Load;
use crate::harness::release::Release;
use crate::harness::scenarios::{create, create_ephemeral, stop_and_compare};
use crate::support::server::Target;

/// Longer than any step takes: sessions are idle between the checks.
pub const SESSION_TIMEOUT_MS: i32 = 180_000;

/// The parent of the nodes that stay as they were written.
const ROOT: &str = "/kept";

/// Data, ACL and stat, by path.
pub type Nodes = BTreeMap<String, (Option<Vec<u8>>, Vec<Acl>, Stat)>;

/// An ensemble under load, whose servers are of a release or under test.
pub struct Replacement {
    /// The servers.
    pub cluster: Cluster,
    release: Release,
    load: Load,
    /// One for each step so far; each has an ephemeral node.
    sessions: Vec<SessionCredentials>,
    /// What is below `ROOT`.
    written: Nodes,
}

impl Replacement {
    /// Starts all servers of `setup` as `release`, and the clients.
    pub fn start(setup: ClusterSetup, release: Release) -> Replacement {
        let mut cluster = prepare(setup, &release);
        cluster.start_all();
        if release.target == Target::Java {
            let srvr = cluster.node(1).word("srvr").unwrap();
            assert!(srvr.contains(&format!("version: {}", release.version)), "{srvr}");
        }
        create(&mut cluster.node(1).session(), ROOT, b"");
        if release.target == Target::Zabkeeper {
            // Up to 0.6.0, a leader that began with an empty tree sends an empty server a DIFF.
            cluster.stop_all();
            cluster.start_all();
        }
        let load = Load::start(&cluster, 2, true);
        let (sessions, written) = (Vec::new(), Nodes::new());
        let mut replacement = Replacement { cluster, release, load, sessions, written };
        replacement.check_and_write(1);
        replacement
    }

    /// Replaces all servers by the one under test.
    pub fn upgrade(&mut self) {
        self.replace_all(None);
    }

    /// Replaces all servers by the release.
    pub fn downgrade(&mut self) {
        self.replace_all(Some(self.release.clone()));
    }

    /// Followers first. The first new server also gets a whole tree from an old leader, and then takes
    /// part in an election with old servers.
    fn replace_all(&mut self, release: Option<Release>) {
        let ids: Vec<usize> = self.cluster.ids().collect();
        let mut left = ids.clone();
        while !left.is_empty() {
            let leader = self.cluster.await_leader(&ids);
            let id = left.remove(left.iter().position(|id| *id != leader).unwrap_or(0));
            eprintln!("{id} becomes {:?}, {leader} leads", release.as_ref().map(|r| r.version));
            self.restart(id, |cluster| cluster.node_mut(id).set_release(release.clone()));
            if left.len() + 1 == ids.len() {
                let snapshots = |cluster: &Cluster| {
                    cluster.node(id).log().matches("Getting a snapshot from leader").count()
                };
                let before = snapshots(&self.cluster);
                self.restart(id, |cluster| {
                    fs::remove_dir_all(cluster.node(id).version_dir()).unwrap();
                });
                let has_tree = || (snapshots(&self.cluster) > before).then_some(());
                self.cluster.await_that("a whole tree is sent", has_tree);
                let leader = self.cluster.await_leader(&left);
                self.restart(leader, |cluster| {
                    cluster.await_leader(&ids);
                });
            }
        }
    }

    fn restart(&mut self, id: usize, while_stopped: impl FnOnce(&mut Cluster)) {
        self.cluster.node_mut(id).stop();
        while_stopped(&mut self.cluster);
        self.cluster.start_all();
        self.check_and_write(id);
    }

    /// The writers go on, this server takes over every session, and all servers have every node as it
    /// was written. Then a new session writes more through this server.
    fn check_and_write(&mut self, id: usize) {
        let cluster = &self.cluster;
        self.load.await_progress(cluster, 5);
        for session in &self.sessions {
            resume(cluster, id, session);
        }
        // The new session's nodes change the stat of the root, so the others are compared first.
        if !self.written.is_empty() {
            assert_everywhere(cluster, &self.written);
        }
        let mut client = cluster.node(id).client(SESSION_TIMEOUT_MS);
        let path = format!("{ROOT}/{}", self.sessions.len());
        write_nodes(&mut client, &path, !self.release.version.starts_with("3.4."));
        self.written = read_nodes(&mut client);
        self.sessions.push(client.credentials());
    }

    /// Ends the clients and the servers. No acknowledged write is lost, no session has expired, and
    /// all data directories have the same tree.
    pub fn finish(mut self) {
        let outcome = self.load.finish(&self.cluster);
        eprintln!("{}: {outcome:?}", self.release.version);
        assert_eq!(outcome.expired, 0, "{}", self.cluster.report());
        assert_everywhere(&self.cluster, &self.written);
        stop_and_compare(&mut self.cluster);
    }
}

/// An ensemble whose servers are all of `release`, not yet started.
pub fn prepare(setup: ClusterSetup, release: &Release) -> Cluster {
    let setup = setup.conf(&format!("maxSessionTimeout={SESSION_TIMEOUT_MS}"));
    let mut cluster = Cluster::prepare(&setup.property("zookeeper.extendedTypesEnabled=true"));
    cluster.ids().for_each(|id| cluster.node_mut(id).set_release(Some(release.clone())));
    cluster
}

/// Moves a session to this server, and fails if it has expired.
pub fn resume(cluster: &Cluster, id: usize, session: &SessionCredentials) {
    let (addr, timeout) = (cluster.node(id).addr(), Duration::from_secs(15));
    if let Err(error) = ZooKeeper::reattach(addr, SESSION_TIMEOUT_MS, session, Zxid(0), timeout) {
        panic!("session {:?} at {id}: {error}: {}", session.id, cluster.report());
    }
}

/// Writes by each kind of transaction at and below `path`; by those that came with 3.5 only on request.
pub fn write_nodes(client: &mut ZooKeeper, path: &str, has_types_of_3_5: bool) {
    let acl = Acl::open_unsafe();
    let child = |name: &str| format!("{path}/{name}");
    create(client, path, &[7; 3000]);
    create_ephemeral(client, &child("ephemeral"));
    client.create(&child("n-"), None, &acl, CreateMode::PersistentSequential).unwrap();
    client.multi(["a", "b"].map(|name| MultiOp::Create(request(&child(name)))).into()).unwrap();
    client.set(&child("a"), Some(b"changed"), 0).unwrap();
    client.set_acl(&child("a"), &Acl::read_unsafe(), 0).unwrap();
    client.delete(&child("b"), 0).unwrap();
    client.delete(&child("b"), 0).unwrap_err(); // An error is a transaction too.
    if has_types_of_3_5 {
        client.call(operation::Create2, &request(&child("with-stat"))).unwrap();
        client.create_container(&child("container"), None, &acl).unwrap();
        create(client, &child("container/child"), b"");
        let mode = CreateMode::PersistentWithTtl;
        client.create_ttl(&child("ttl"), None, &acl, mode, 86_400_000).unwrap();
    }
}

/// The request for a persistent node.
pub fn request(path: &str) -> CreateRequest {
    CreateRequest { path: path.into(), data: None, acl: Acl::open_unsafe(), flags: 0 }
}

/// The node `/kept` and all below it.
pub fn read_nodes(client: &mut ZooKeeper) -> Nodes {
    client.sync("/").unwrap();
    let mut nodes = Nodes::new();
    for path in tree::paths(client, ROOT, Instant::now() + ELECTION_TIMEOUT).unwrap() {
        let (data, stat) = client.get(&path, false).unwrap();
        let acl = client.acl(&path).unwrap().0;
        nodes.insert(path, (data.map(|data| data.to_vec()), acl, stat));
    }
    nodes
}

/// Every server shows these nodes.
pub fn assert_everywhere(cluster: &Cluster, expected: &Nodes) {
    for id in cluster.ids() {
        let mut client = cluster.node(id).session();
        let found = read_nodes(&mut client);
        client.close().unwrap();
        for path in expected.keys().chain(found.keys()) {
            assert_eq!(found.get(path), expected.get(path), "{path} at {id}: {}", cluster.report());
        }
    }
}
