//! Reconfigurations that give servers other ports while they run.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::messages::ReconfigRequest;
use zabkeeper::proto::{Acl, CreateMode, Zxid};

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{lines, new_members};
use crate::support::server::Target::{Java, Zabkeeper as Z};

const IDS: [usize; 3] = [1, 2, 3];

/// Servers 1 and 2 show that both kinds do the same.
#[test]
fn ports_move_and_old_connections_stay() {
    let setup =
        ClusterSetup::new(&[Java, Z, Z]).tick(200).conf("reconfigEnabled=true").conf("skipACL=yes");
    if !setup.is_possible() {
        return;
    }
    let mut cluster = Cluster::start(&setup);
    cluster.await_leader(&[3]);

    // The ports for clients of the followers.
    let mut clients: Vec<ZooKeeper> = IDS.map(|id| cluster.node(id).session()).into();
    let old = addresses(&cluster);
    [1, 2].into_iter().for_each(|id| cluster.change_ports(id, true));
    reconfigure(&cluster, &old);
    await_moved(&cluster, &old, &[1, 2]);
    for client in &mut clients {
        client.get("/", false).expect("the connection from before");
    }
    write(&cluster);

    // All ports of all: the leader hands over.
    let old = addresses(&cluster);
    IDS.into_iter().for_each(|id| cluster.change_ports(id, false));
    reconfigure(&cluster, &old);
    await_moved(&cluster, &old, &IDS);
    write(&cluster);

    // Servers 2 and 3 exchange all their ports: each waits for the other one's.
    let old = addresses(&cluster);
    let [two, three] = [2, 3].map(|id| cluster.node(id).ports());
    cluster.set_ports(2, three);
    cluster.set_ports(3, two);
    reconfigure(&cluster, &old);
    await_moved(&cluster, &old, &[2, 3]);
    write(&cluster);
}

/// With a single voter nobody else can lead, so the leader moves with its ports.
#[test]
fn a_leader_that_nobody_can_replace_moves_to_its_new_ports() {
    let setup = ClusterSetup::new(&[Z])
        .observers(&[Z])
        .tick(200)
        .conf("reconfigEnabled=true")
        .conf("standaloneEnabled=false")
        .conf("skipACL=yes");
    let mut cluster = Cluster::start(&setup);
    cluster.change_ports(1, false);
    let quorum = cluster.node(1).quorum_port();
    let request = ReconfigRequest {
        joining_servers: Some(cluster.node(1).line("participant")),
        leaving_servers: None,
        new_members: None,
        cur_config_id: Zxid::NONE,
    };
    cluster.node(2).session().reconfigure(&request).unwrap();
    cluster
        .await_that("the new port for learners", || TcpStream::connect(("127.0.0.1", quorum)).ok());
    cluster.restart(2);
    cluster.await_same_zxid(&[1, 2]);
}

/// Where clients find the servers.
pub fn addresses(cluster: &Cluster) -> Vec<SocketAddr> {
    cluster.ids().map(|id| cluster.node(id).addr()).collect()
}

/// Tells the ensemble where its servers, which all vote, are to be. They are at `old`, or have moved
/// already.
pub fn reconfigure(cluster: &Cluster, old: &[SocketAddr]) {
    let ids: Vec<usize> = cluster.ids().collect();
    let request = new_members(&lines(cluster, &ids));
    let entries = [addresses(cluster), old.to_vec()].concat();
    let mut next = entries.iter().cycle();
    cluster.await_that("the reconfiguration", || {
        let timeout = Duration::from_secs(10);
        let mut client = ZooKeeper::connect(*next.next()?, 10_000, timeout).ok()?;
        client.reconfigure(&request).ok()
    });
}

/// Waits until these servers answer at their new ports for clients, show them, and have closed the
/// old ones.
pub fn await_moved(cluster: &Cluster, old: &[SocketAddr], ids: &[usize]) {
    for id in ids {
        let node = cluster.node(*id);
        cluster.await_that("the new port", || {
            let expected =
                [format!("clientPort={}\n", node.addr().port()), format!("serverId={id}\n")];
            node.word("conf").filter(|conf| expected.iter().all(|line| conf.contains(line)))
        });
    }
    let new = addresses(cluster);
    for old in old.iter().filter(|old| !new.contains(old)) {
        cluster.await_that("the end of the old port", || {
            TcpStream::connect(old).is_err().then_some(())
        });
    }
}

fn write(cluster: &Cluster) {
    for id in IDS {
        cluster.await_that("a write", || {
            let mut client = cluster.node(id).try_client(10_000).ok()?;
            client.create("/n", None, &Acl::open_unsafe(), CreateMode::PersistentSequential).ok()
        });
    }
    cluster.await_same_zxid(&IDS);
}
