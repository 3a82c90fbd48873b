//! What the real Java does in the states that our checkers excuse as Java's behaviour. Each test
//! names its exception. If one fails with a later release, that exception has lost its reason.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::jute::{Input, Jute};
use zabkeeper::proto::{Code, OpCode, StatPersisted, Zxid};
use zabkeeper::quorum::links::packet_stream::PacketType;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::fake_learner::FakeLearner;
use crate::harness::netns::within;
use crate::harness::scenarios::{
    create, create_ephemeral, lines, new_members, newest_log, read, reconfigure, send_create,
    try_create,
};
use crate::support::TIMEOUT;
use crate::support::server::Target::Java;
use crate::support::tracer::Tracer;

/// Nobody gives up on a silent server during a test.
fn patient(voters: usize) -> ClusterSetup {
    ClusterSetup::new(&vec![Java; voters])
        .conf("initLimit=400\nsyncLimit=400\nstandaloneEnabled=false")
}

fn reconfigurable(voters: usize) -> ClusterSetup {
    patient(voters).conf("reconfigEnabled=true\nskipACL=yes")
}

fn prepare(setup: &ClusterSetup) -> Option<Cluster> {
    setup.is_possible().then(|| Cluster::prepare(setup))
}

/// Starts all servers, so that 2 leads.
fn start(setup: &ClusterSetup) -> Option<Cluster> {
    let mut cluster = prepare(setup)?;
    cluster.spawn(1);
    cluster.spawn(2);
    cluster.await_leader(&[2]);
    cluster.start_all();
    Some(cluster)
}

fn move_to(cluster: &Cluster, id: usize, client: &ZooKeeper) -> Result<ZooKeeper, ClientError> {
    ZooKeeper::reattach(cluster.node(id).addr(), 100_000, &client.credentials(), Zxid(0), TIMEOUT)
}

fn await_log_count(cluster: &Cluster, id: usize, text: &str, count: usize) {
    cluster
        .await_that(text, || (cluster.node(id).log().matches(text).count() >= count).then_some(()));
}

/// `went_to_replaced_java` of the simulator, and `sync_needs_quorum` of the workload.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_replaced_leader_takes_sessions_denies_others_and_answers_syncs() {
    within(check_replaced_leader);
}

fn check_replaced_leader() {
    let Some(mut cluster) = start(&patient(3).hosts()) else { return };
    let first = cluster.node(2).session();
    cluster.await_same_logs(&[1, 2, 3]);
    cluster.freeze(&[&[2], &[1, 3]]);
    for id in [1, 3] {
        cluster.node_mut(id).kill();
        cluster.spawn(id);
    }
    let leader = cluster.await_leader(&[1, 3]);
    let mut at_new = move_to(&cluster, leader, &first).unwrap();
    let newcomer = cluster.node(leader).session();
    let mut at_old = move_to(&cluster, 2, &at_new).unwrap();
    create(&mut at_new, "/after-the-move", b"");
    at_old.sync("/").unwrap();
    assert_eq!(read(&mut at_old, "/after-the-move"), None);
    assert!(matches!(move_to(&cluster, 2, &newcomer), Err(ClientError::SessionExpired)));
}

/// `shares_link_to_leader`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_write_follows_a_move_to_the_followers_own_observer() {
    let Some(cluster) = start(&patient(2).observers(&[Java]).observer_masters()) else { return };
    let mut at_follower = cluster.node(1).session();
    let _at_observer = move_to(&cluster, 3, &at_follower).unwrap();
    create(&mut at_follower, "/accepted", b"");
    let _at_leader = move_to(&cluster, 2, &at_follower).unwrap();
    let refusal = try_create(&mut at_follower, "/refused", b"").unwrap_err();
    assert!(
        matches!(refusal, ClientError::Closed | ClientError::Code(Code::SessionMoved)),
        "{refusal}"
    );
}

/// The rule that an epoch has one leader, in `monitor/history.rs`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn the_unused_epoch_of_a_lost_disk_is_chosen_again() {
    let Some(mut cluster) = prepare(&patient(3).links()) else { return };
    cluster.cut_quorum_ports_of(3);
    cluster.spawn(2);
    cluster.spawn(3);
    let port = SocketAddr::from(([127, 0, 0, 1], cluster.node(3).quorum_port()));
    cluster.await_that("3 has won", || TcpStream::connect(port).ok());
    // In the place of a follower that never gets LEADERINFO.
    let _follower = FakeLearner::introduce(port, PacketType::FollowerInfo, 2, 0);
    cluster
        .await_that("the epoch", || cluster.node(3).epoch("acceptedEpoch").filter(|it| *it == 1));
    cluster.node_mut(3).kill();
    cluster.spawn(1);
    cluster.await_leader(&[2]);
    assert_eq!(cluster.node(2).epoch("currentEpoch"), Some(1));
}

/// The rule against early expiries, in `monitor/sessions.rs`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_session_that_its_client_closes_may_still_expire() {
    let Some(cluster) = start(&patient(2)) else { return };
    let mut client = cluster.node(2).client(5000);
    cluster.node(1).pause();
    client.send(OpCode::CloseSession, &()).unwrap();
    let line = format!("Expiring session {}", client.session_id());
    cluster.await_that("the expiry", || {
        let _ = client.raw().send_ping(); // Java may close the connection.
        cluster.node(2).log().contains(&line).then_some(())
    });
}

/// `needs_an_observer`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn an_observer_does_not_acknowledge_its_own_promotion() {
    let Some(cluster) = start(&reconfigurable(3).observers(&[Java])) else { return };
    let mut client = cluster.node(2).session();
    cluster.node(1).pause();
    let xid = client.send(OpCode::Reconfig, &new_members(&lines(&cluster, &[1, 2, 3, 4]))).unwrap();
    assert!(client.raw().stays_silent(Duration::from_secs(3)).unwrap());
    cluster.node(1).resume();
    assert_eq!(client.receive(xid).unwrap().code(), Some(Code::Ok));
}

/// `refused_leader`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_voter_that_has_accepted_a_later_epoch_stays_out() {
    let Some(mut cluster) = start(&patient(3)) else { return };
    cluster.node_mut(3).kill();
    fs::write(cluster.node(3).version_dir().join("acceptedEpoch"), "50").unwrap();
    cluster.spawn(3);
    await_log_count(&cluster, 3, "is less than accepted epoch", 5);
    assert_eq!(cluster.leader(), Some(2));
    assert!(cluster.node(2).epoch("acceptedEpoch") < Some(50));
}

/// `knows_no_voter`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_server_whose_voters_have_all_left_finds_no_leader() {
    let Some(mut cluster) = start(&reconfigurable(2).observers(&[Java; 2])) else { return };
    cluster.node_mut(4).kill();
    for voters in [&[1, 2, 3][..], &[3]] {
        reconfigure(&cluster, &[1, 2, 3], &lines(&cluster, voters));
    }
    cluster.await_leader(&[3]);
    cluster.node_mut(1).kill();
    cluster.node_mut(2).kill();
    let line = "Notification time out";
    let before = cluster.node(4).log().matches(line).count();
    cluster.spawn(4);
    await_log_count(&cluster, 4, line, before + 5);
    assert_eq!(cluster.node(4).mode(), None);
    assert_eq!(cluster.leader(), Some(3));
}

/// `sick_candidate_of_java` and `needed_sick_leader`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_leader_whose_disk_is_stuck_stays() {
    if !Tracer::is_possible() {
        return;
    }
    let Some(cluster) = start(&patient(2).tick(500).conf("syncLimit=8")) else { return };
    let mut client = cluster.node(1).session();
    let epoch = cluster.node(1).epoch("acceptedEpoch");
    let _stuck = Tracer::hold_sync(cluster.node(2).pid().unwrap(), &newest_log(cluster.node(2)));
    send_create(&mut client, "/stuck");
    // Twice `syncLimit`. A follower that left its leader would close the connection.
    assert!(client.raw().stays_silent(Duration::from_secs(8)).unwrap());
    assert_eq!(cluster.node(1).epoch("acceptedEpoch"), epoch);
}

/// `lacked_own_name`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_server_whose_own_name_has_no_address_gives_up() {
    let Some(mut cluster) = prepare(&patient(2)) else { return };
    let hosts = cluster.node(1).data_dir().join("hosts");
    fs::write(&hosts, "127.0.0.1 localhost\n").unwrap();
    cluster.node_mut(1).add_property(&format!("jdk.net.hosts.file={}", hosts.display()));
    let conf = cluster.node(1).conf_path();
    let text = fs::read_to_string(&conf).unwrap();
    fs::write(&conf, text.replace("server.1=127.0.0.1:", "server.1=zk1:")).unwrap();
    cluster.spawn(1);
    cluster.node(1).await_log("As I'm leaving the listener thread");
    assert_eq!(cluster.node_mut(1).await_end().unwrap().code(), Some(14));
}

/// `has_replayed_close_without_paths`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_close_without_paths_leaves_an_old_pzxid_over_a_fuzzy_snapshot() {
    for has_paths in [true, false] {
        let setup = patient(1).conf(&format!("closeSessionTxn.enabled={has_paths}"));
        let Some(mut cluster) = prepare(&setup) else { return };
        cluster.start_all();
        let mut owner = cluster.node(1).session();
        create(&mut owner, "/p", b"");
        create_ephemeral(&mut owner, "/p/e");
        // A new leader writes a snapshot.
        cluster.restart(1);
        move_to(&cluster, 1, &owner).unwrap().close().unwrap();
        let pzxid = |cluster: &Cluster| cluster.node(1).session().get("/p", false).unwrap().1.pzxid;
        let right = pzxid(&cluster);
        cluster.node_mut(1).kill();
        let path =
            cluster.node(1).version_dir().join(format!("snapshot.{:x}", owner.last_zxid().0));
        fs::write(&path, without_znode(fs::read(&path).unwrap(), "/p/e")).unwrap();
        cluster.start_node(1);
        assert_eq!(pzxid(&cluster), if has_paths { right } else { owner.last_zxid() });
    }
}

/// The snapshot as if the znode had gone just after its parent was written.
fn without_znode(mut snapshot: Vec<u8>, path: &str) -> Vec<u8> {
    let find =
        |bytes: &[u8], part: &[u8]| bytes.windows(part.len()).position(|it| it == part).unwrap();
    let start = find(&snapshot, &path.to_owned().to_bytes());
    let mut input = Input::unbounded(&snapshot[start..]);
    String::decode(&mut input).unwrap();
    input.read_bytes().unwrap();
    input.read_i64().unwrap();
    StatPersisted::decode(&mut input).unwrap();
    let end = snapshot.len() - input.rest().len();
    snapshot.drain(start..end);
    // This mark ends the znodes, and follows the checksum. The parts after that are optional.
    let mark = "/".to_owned().to_bytes();
    snapshot.truncate(start + find(&snapshot[start..], &mark) + mark.len());
    let checksum = i64::from(simd_adler32::adler32(&snapshot.as_slice()));
    [snapshot, checksum.to_bytes(), mark].concat()
}
