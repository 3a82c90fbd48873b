//! What the real Java does in the states that our checkers excuse as Java's behaviour. Each test
//! names its exception. If one fails with a later release, that exception has lost its reason.

use std::fs;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::{Duration, Instant};

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::jute::{Input, Jute};
use zabkeeper::proto::messages::{AddWatchRequest, CreateRequest, GetDataRequest, SetDataRequest};
use zabkeeper::proto::multi::{MultiOp, MultiOperationRecord};
use zabkeeper::proto::{Acl, Code, OpCode, StatPersisted, Zxid};
use zabkeeper::quorum::links::packet_stream::PacketType;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::fake_learner::FakeLearner;
use crate::harness::fake_voter::{FakeVoter, LOOKING};
use crate::harness::netns::within;
use crate::harness::scenarios::{
    create, create_ephemeral, lines, new_members, newest_log, read, reconfigure, send_create,
    try_create, with_suffix,
};
use crate::members::packets::{active_config_version, learners_port};
use crate::support::server::Target::Java;
use crate::support::tracer::Tracer;
use crate::support::{TIMEOUT, wait_until};

/// Nobody gives up on a silent server during a test.
fn patient(voters: usize) -> ClusterSetup {
    ClusterSetup::new(&vec![Java; voters])
        .conf("initLimit=400\nsyncLimit=400\nstandaloneEnabled=false")
        // A follower tries five times. A winner that listens later would wait for all of `initLimit`.
        .property("zookeeper.leaderConnectDelayDuringRetryMs=1000")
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
    let port =
        SocketAddr::from((cluster.node(3).own_address.unwrap(), cluster.node(3).quorum_port()));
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

/// `sick_candidate_of_java`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_candidate_that_cannot_lead_wins_again_and_again() {
    // A third voter could agree with the first before the candidate votes, which is a matter of chance.
    let Some(mut cluster) = prepare(&patient(2).conf("initLimit=4")) else { return };
    let _taken = TcpListener::bind(learners_port(cluster.node(2))).unwrap();
    cluster.spawn(1);
    cluster.spawn(2);
    await_log_count(&cluster, 1, "FOLLOWING - LEADER ELECTION TOOK", 4);
    assert!(!cluster.node(1).log().contains("LEADING - LEADER ELECTION TOOK"));
}

/// `partly_reached_candidate`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_candidate_that_reaches_a_part_of_the_quorum_gets_the_votes_of_the_rest() {
    let Some(mut cluster) = prepare(&patient(4).links()) else { return };
    cluster.cut_off(4, &[1, 2]);
    cluster.spawn(4);
    cluster.spawn(3);
    cluster.node(3).await_log("n.sid:3, n.state:LOOKING, n.leader:4");
    cluster.spawn(1);
    cluster.spawn(2);
    let follows = |id| cluster.node(id).log().contains("FOLLOWING - LEADER ELECTION TOOK");
    cluster.await_that("an election", || (follows(1) || follows(2)).then_some(()));
    assert!(!cluster.node(3).log().contains("LEADING - LEADER ELECTION TOOK"));
}

/// `java::delay_since`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_winner_that_nobody_follows_waits_although_another_leads() {
    let Some(mut cluster) = prepare(&patient(3).links()) else { return };
    cluster.cut_quorum_ports_of(3);
    cluster.spawn(2);
    cluster.spawn(3);
    cluster.node(3).await_log("LEADING - LEADER ELECTION TOOK");
    cluster.spawn(1);
    create(&mut cluster.node(cluster.await_leader(&[1, 2])).session(), "/served", b"");
    let looks_again = || (cluster.node(3).log().matches("New election").count() != 1).then_some(());
    assert_eq!(wait_until(Duration::from_secs(3), looks_again), None);
}

/// The rule `names-end-of-log`, in `monitor/votes.rs`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_non_voter_is_told_the_vote_of_the_last_election() {
    let Some(mut cluster) = start(&patient(2)) else { return };
    let mut client = cluster.node(2).session();
    create(&mut client, "/logged", b"");
    cluster.node_mut(1).kill();
    cluster.node(2).await_log(&format!("proposed zxid={}", client.last_zxid()));
    let non_voter = FakeVoter::new(9, cluster.node(2).election_port());
    non_voter.ask(&lines(&cluster, &[1, 2]).replace(',', "\n"));
    let (state, [candidate, zxid, _, epoch]) =
        cluster.await_that("the reply", || non_voter.heard().pop());
    assert_eq!((state, candidate, zxid), (LOOKING, 2, 0));
    assert_eq!(Some(epoch), cluster.node(2).epoch("currentEpoch"));
}

/// `JAVA_APPLY_TIME`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_sync_at_a_healthy_leader_misses_writes_that_a_follower_has_answered() {
    let Some(cluster) = start(&patient(2)) else { return };
    let mut writer = cluster.node(1).session();
    let mut reader = cluster.node(2).session();
    create(&mut writer, "/n", b"");
    // Their events make the leader apply more slowly than its follower.
    let mut watchers = Vec::from_iter((0..20).map(|_| cluster.node(2).session()));
    for watcher in &mut watchers {
        let xid = watcher
            .send(OpCode::AddWatch, &AddWatchRequest { path: "/n".into(), mode: 0 })
            .unwrap();
        assert_eq!(watcher.receive(xid).unwrap().code(), Some(Code::Ok));
    }
    let set = MultiOp::SetData(SetDataRequest { path: "/n".into(), data: None, version: -1 });
    let multi = MultiOperationRecord { ops: vec![set; 20] };
    cluster.await_that("a stale read", || {
        for xid in Vec::from_iter((0..100).map(|_| writer.send(OpCode::Multi, &multi).unwrap())) {
            writer.receive(xid).unwrap();
        }
        let written = writer.get("/n", false).unwrap().1.version;
        reader.sync("/n").unwrap();
        (reader.get("/n", false).unwrap().1.version < written).then_some(())
    });
}

/// `misplaced_replies` of the workload.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_read_is_answered_after_the_dropped_write_of_a_moved_session() {
    let Some(cluster) = start(&patient(2)) else { return };
    create(&mut cluster.node(1).session(), "/large", &vec![0; 500_000]);
    let get = |path: &str| GetDataRequest { path: path.into(), watch: false };
    let set = SetDataRequest { path: "/large".into(), data: None, version: -1 };
    cluster.await_that("a skipped reply", || {
        let mut old = cluster.node(1).session();
        let mut new = move_to(&cluster, 2, &old).unwrap();
        // Unread replies delay the close, so that later ones are queued behind it.
        for _ in 0..30 {
            old.send(OpCode::GetData, &get("/large")).unwrap();
        }
        let write = old.send(OpCode::SetData, &set).unwrap();
        let read = old.send(OpCode::GetData, &get("/")).ok()?;
        new.set("/", None, -1).unwrap();
        cluster.await_same_zxid(&[1, 2]);
        let replies = std::iter::from_fn(|| old.raw().read_reply().ok());
        let answered = Vec::from_iter(replies.map(|reply| reply.header.xid));
        assert!(!answered.contains(&write));
        answered.contains(&read).then_some(())
    });
}

/// `end_if_members_are_undecided`, and NEWLEADER in `monitor/link.rs`. This is why our servers take
/// no Java server's word that members are committed.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn members_that_were_never_committed_are_activated_and_spread() {
    if !Tracer::is_possible() {
        return;
    }
    let Some(mut cluster) = start(&reconfigurable(2).observers(&[Java])) else { return };
    let mut client = cluster.node(2).session();
    let pending = cluster.await_same_logs(&[1, 2]).next();
    let has_activated = |cluster: &Cluster, id| {
        with_suffix(&cluster.node(id).conf_path(), &format!(".dynamic.{:x}", pending.0)).exists()
    };
    cluster.node_mut(3).kill();
    let stuck = Tracer::hold_sync(cluster.node(1).pid().unwrap(), &newest_log(cluster.node(1)));
    client.send(OpCode::Reconfig, &new_members(&lines(&cluster, &[1, 2, 3]))).unwrap();
    let next = with_suffix(&cluster.node(1).conf_path(), ".dynamic.next");
    cluster.await_that("the proposal", || next.exists().then_some(()));
    cluster.spawn(3);
    cluster.await_that("3 has activated them", || has_activated(&cluster, 3).then_some(()));
    assert!(active_config_version(cluster.node(2)) < pending);
    assert!(!has_activated(&cluster, 1));
    cluster.node_mut(2).kill();
    drop(stuck);
    cluster.await_that("1 has adopted them", || has_activated(&cluster, 1).then_some(()));
}

/// `has_unlogged_config`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_leader_activates_members_that_are_in_no_log() {
    if !Tracer::is_possible() {
        return;
    }
    let Some(mut cluster) = prepare(&reconfigurable(1)) else { return };
    cluster.start_all();
    let mut client = cluster.node(1).session();
    let logged = cluster.node(1).zxid().unwrap();
    let crash =
        Tracer::kill_at(cluster.node(1).pid().unwrap(), "write", &newest_log(cluster.node(1)));
    client.reconfigure(&new_members(&lines(&cluster, &[1]))).unwrap_err();
    drop(crash);
    cluster.node_mut(1).kill();
    cluster.start_node(1);
    cluster.node(1).await_log(&format!("proposed zxid={logged}"));
    assert_eq!(active_config_version(cluster.node(1)), logged.next());
}

/// The mismatches that `check_at_rest` allows beside Java-like servers.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_leader_predicts_a_wrong_digest() {
    let Some(mut cluster) = prepare(&patient(1)) else { return };
    cluster.start_all();
    let mut client = cluster.node(1).session();
    assert_eq!(cluster.node(1).metric("digest_mismatches_count").unwrap(), "0");
    let container =
        CreateRequest { path: "/c".into(), data: None, acl: Acl::open_unsafe(), flags: 4 };
    let xid = client.send(OpCode::Create, &container).unwrap();
    assert_eq!(client.receive(xid).unwrap().code(), Some(Code::Ok));
    assert_eq!(cluster.node(1).metric("digest_mismatches_count").unwrap(), "1");
}

/// The bound on a dead client's lock, in `scenarios/sessions.rs`.
#[test]
#[ignore = "Java alone: scripts/test.sh --all"]
fn a_new_leader_restarts_the_timeout_of_a_dead_client() {
    let Some(mut cluster) = start(&patient(2)) else { return };
    let client = cluster.node(1).client(5000);
    cluster.node_mut(2).kill();
    // These timeouts double from 200 ms, so five outlast the session.
    let line = "Notification time out";
    await_log_count(&cluster, 1, line, cluster.node(1).log().matches(line).count() + 5);
    let begun = Instant::now();
    cluster.spawn(2);
    let leader = cluster.await_leader(&[1, 2]);
    cluster.node(leader).await_log(&format!("Expiring session {}", client.session_id()));
    assert!(begun.elapsed() >= Duration::from_secs(5));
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
