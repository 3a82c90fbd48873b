//! An operator removes the logs of running servers, on all members at once.

use crate::harness::administered::administered;
use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{
    assert_children, create, create_children, kill_all_and_start, send_create, shell,
    start_with_leader_3,
};
use crate::harness::stored::Stored;
use crate::replication::failures::{WRITES, check};
use crate::support::http::get;
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};
use crate::support::tracer::Tracer;

const REMOVE_LOGS: &str = "rm version-2/log.*";
/// Commands in `dataDir`.
const MISTAKES: [&str; 5] = [
    REMOVE_LOGS,
    "truncate -s 0 version-2/log.*",
    "truncate -s 2000 version-2/log.*",
    "truncate -s 1M version-2/log.*",
    "mv version-2/log.* .",
];
const SAVED: &str = "The data are saved again";

fn on_all(cluster: &Cluster, line: &str) {
    cluster.ids().for_each(|id| drop(shell(&cluster.node(id).data_dir(), line)));
}

fn start_with_znodes(setup: &ClusterSetup) -> Cluster {
    let cluster = Cluster::start(setup);
    create_children(&mut cluster.node(1).session(), "/kept", 200);
    cluster.await_same_logs(&Vec::from_iter(cluster.ids()));
    cluster
}

fn check_kill_after_the_next_write(voters: &[Target]) {
    for mistake in MISTAKES {
        let mut cluster = start_with_znodes(&ClusterSetup::new(voters));
        let mut client = cluster.node(1).session();
        cluster.await_same_logs(&Vec::from_iter(cluster.ids()));
        on_all(&cluster, mistake);
        create(&mut client, "/kept/next", b"");
        kill_all_and_start(&mut cluster, Z);
        assert_children(&cluster, "/kept", 201);
    }
}

#[test]
fn a_standalone_server_saves_its_data_before_the_next_write() {
    check_kill_after_the_next_write(&[Z]);
}

#[test]
fn members_save_their_data_before_the_next_write() {
    check_kill_after_the_next_write(&[Z; 3]);
}

#[test]
fn idle_members_save_their_data_and_java_opens_them() {
    if !ClusterSetup::new(&[J]).is_possible() {
        return;
    }
    let mut cluster = start_with_znodes(&ClusterSetup::new(&[Z; 3]));
    for (id, mistake) in cluster.ids().zip(MISTAKES) {
        let node = cluster.node(id);
        assert_eq!(node.metric("removed_files_count").as_deref(), Some("0"));
        shell(&node.data_dir(), mistake);
        node.await_log(SAVED);
        assert_ne!(node.metric("removed_files_count").as_deref(), Some("0"));
        assert!(node.restored().tree.node("/kept/199").is_some(), "{mistake}");
        assert!(!node.version_dir().join("replaced").exists());
    }
    kill_all_and_start(&mut cluster, J);
    assert_children(&cluster, "/kept", 200);
}

#[test]
fn a_server_that_ends_without_its_log_directory_finishes_the_due_snapshot() {
    let logs = tempfile::tempdir().unwrap();
    let log_dir = format!("dataLogDir={}", logs.path().display());
    let mut cluster = Cluster::start(&ClusterSetup::new(&[Z]).conf(&log_dir).conf("snapCount=100"));
    let mut client = cluster.node(1).session();
    // Such a snapshot takes longer than the next write.
    (0..30).for_each(|n| create(&mut client, &format!("/{n}"), &vec![7; 1_000_000]));
    shell(logs.path(), "rm -r version-2");
    assert!((0..200).any(|_| client.set("/", None, -1).is_err()));
    assert_eq!(cluster.node_mut(1).await_end().unwrap().code(), Some(1));
    cluster.start_all();
    assert_children(&cluster, "/", 31);
}

#[test]
fn a_compressed_log_counts_as_lost() {
    let mut cluster = start_with_znodes(&ClusterSetup::new(&[Z]).conf("preAllocSize=100"));
    on_all(&cluster, "gzip version-2/log.*");
    cluster.node(1).await_log(SAVED);
    kill_all_and_start(&mut cluster, Z);
    assert_children(&cluster, "/kept", 200);
}

#[test]
fn the_early_snapshot_gets_no_name_if_the_old_one_is_removed_meanwhile() {
    if !Tracer::is_possible() {
        return;
    }
    let cluster = start_with_znodes(&ClusterSetup::new(&[Z]));
    let node = cluster.node(1);
    let tracer = Tracer::inject(node.pid().unwrap(), "fdatasync:delay_enter=600s");
    on_all(&cluster, REMOVE_LOGS);
    let files = || shell(&node.version_dir(), "ls");
    cluster.await_that("the snapshot begins", || files().contains("tmp-").then_some(()));
    on_all(&cluster, "rm version-2/snapshot.*");
    drop(tracer);
    node.await_log("would now find no data");
    assert_eq!(files(), "syncedTo.1\n");
}

#[test]
fn members_that_find_their_log_damaged_at_an_election_save_their_data() {
    let mut cluster = start_with_znodes(&ClusterSetup::new(&[Z; 3]));
    let leader = cluster.await_leader(&[1, 2, 3]);
    let followers = Vec::from_iter(cluster.ids().filter(|id| *id != leader));
    let damage = "printf damage | dd of=$(ls log.* | tail -n 1) bs=1 seek=2000 conv=notrunc";
    for id in &followers {
        shell(&cluster.node(*id).version_dir(), damage);
    }
    cluster.node_mut(leader).kill();
    for id in &followers {
        cluster.node(*id).await_log(SAVED);
    }
    cluster.start_all();
    kill_all_and_start(&mut cluster, Z);
    assert_children(&cluster, "/kept", 200);
}

#[test]
fn a_member_without_a_quorum_saves_its_data() {
    for is_read_only in [false, true] {
        let property = format!("readonlymode.enabled={is_read_only}");
        let mut cluster = start_with_znodes(&ClusterSetup::new(&[Z; 3]).property(&property));
        cluster.node_mut(2).kill();
        cluster.node_mut(3).kill();
        let node = cluster.node(1);
        node.await_log("PeerState set to LOOKING");
        shell(&node.data_dir(), REMOVE_LOGS);
        node.await_log(SAVED);
        assert!(node.restored().tree.node("/kept/199").is_some());
    }
}

#[test]
fn an_acknowledged_proposal_is_saved_before_its_commit() {
    let setup = ClusterSetup::new(&[Z; 5]).conf("syncLimit=1200\nfailover=java");
    let cluster = start_with_znodes(&setup);
    let leader = cluster.leader().unwrap();
    let mut client = cluster.node(leader).session();
    let mut followers = cluster.ids().filter(|id| *id != leader).map(|id| cluster.node(id));
    let follower = followers.next().unwrap();
    followers.for_each(|node| node.pause());
    send_create(&mut client, "/proposed");
    for node in [follower, cluster.node(leader)] {
        let has_proposal = || node.restored().tree.node("/proposed").is_some();
        cluster.await_that("the proposal is logged", || has_proposal().then_some(()));
        shell(&node.data_dir(), REMOVE_LOGS);
        node.await_log(SAVED);
        assert!(has_proposal());
        // The next leader may cut it off, so it must not be in the snapshot.
        assert!(node.restored_up_to(node.zxid()).tree.node("/proposed").is_none());
    }
}

#[test]
fn a_removed_log_is_noticed_without_statx() {
    if !Tracer::is_possible() {
        return;
    }
    let mut cluster = Cluster::prepare(&ClusterSetup::new(&[Z]));
    // With -D the server stays the child, and so gets the signals.
    cluster.node_mut(1).wrapper =
        "strace -D -f -o /dev/null -e inject=statx:error=ENOSYS".split(' ').collect();
    cluster.start_all();
    let mut client = cluster.node(1).session();
    create_children(&mut client, "/kept", 5);
    on_all(&cluster, REMOVE_LOGS);
    create(&mut client, "/kept/next", b"");
    kill_all_and_start(&mut cluster, Z);
    assert_children(&cluster, "/kept", 6);
}

#[test]
fn the_blocks_of_a_removed_log_make_room_for_the_snapshot() {
    let setup = ClusterSetup::new(&[Z]).disks(8 << 20);
    let Some(mut cluster) = setup.is_possible().then(|| start_with_znodes(&setup)) else { return };
    let mut client = cluster.node(1).session();
    cluster.disk(1).leave(0);
    on_all(&cluster, REMOVE_LOGS);
    create(&mut client, "/kept/next", b"");
    kill_all_and_start(&mut cluster, Z);
    assert_children(&cluster, "/kept", 201);
}

fn fill_disks_and_remove_logs(cluster: &Cluster) {
    cluster.ids().for_each(|id| cluster.disk(id).leave(0));
    cluster.ids().for_each(|id| drop(shell(&cluster.node(id).txn_log_dir(), "rm log.*")));
    cluster.ids().for_each(|id| cluster.node(id).await_log("Cannot save the data again"));
}

/// Stopped servers with these examples of 0.5.0, which has written `unsaved.ZXID` into most of them.
fn with_files_of(servers: &[&str]) -> Cluster {
    let stored = Stored::copy("0.5.0");
    let cluster = Cluster::prepare(&ClusterSetup::new(&vec![Z; servers.len()]).log_elsewhere());
    for (id, server) in cluster.ids().zip(servers) {
        stored.give(&format!("unsaved-{server}"), cluster.node(id));
    }
    cluster
}

#[test]
fn servers_that_cannot_save_serve_on_and_try_again() {
    for voters in [&[Z][..], &[Z; 3]] {
        let setup = ClusterSetup::new(voters).disks(8 << 20).log_elsewhere();
        if !setup.is_possible() {
            return;
        }
        let (mut cluster, ports) = administered(&setup);
        cluster.start_all();
        let mut client = cluster.node(1).session();
        create_children(&mut client, "/kept", 200);
        cluster.await_same_logs(&Vec::from_iter(cluster.ids()));
        fill_disks_and_remove_logs(&cluster);
        create_children(&mut client, "/later", 200);
        assert!(get(ports[0].addr(), "/livez?verbose").text().contains("[+]files ok"));
        cluster.ids().for_each(|id| cluster.disk(id).resize(8 << 20));
        cluster.ids().for_each(|id| cluster.node(id).await_log(SAVED));
        kill_all_and_start(&mut cluster, Z);
        assert_children(&cluster, "/kept", 200);
        assert_children(&cluster, "/later", 200);
    }
}

#[test]
fn a_server_that_could_not_save_does_not_start_with_older_data() {
    let mut cluster = with_files_of(&["standalone/1"]);
    cluster.spawn(1);
    assert_eq!(cluster.node_mut(1).await_end().unwrap().code(), Some(1));
    cluster.node(1).await_log("to go on with the older data");
    on_all(&cluster, "rm version-2/unsaved.*");
    cluster.start_all();
    assert_children(&cluster, "/kept", 0);
}

#[test]
fn members_that_could_not_save_elect_nobody_with_older_data() {
    let mut cluster = with_files_of(&["ensemble/1", "ensemble/2", "ensemble/3"]);
    cluster.ids().for_each(|id| cluster.spawn(id));
    for id in cluster.ids() {
        cluster.node(id).await_log("to go on with the older data");
        assert_eq!(cluster.node(id).mode(), None);
    }
    cluster.stop_all();
    on_all(&cluster, "rm version-2/unsaved.*");
    cluster.start_all();
    assert_children(&cluster, "/kept", 0);
}

#[test]
fn a_member_that_could_not_save_gets_its_data_from_the_others() {
    let mut cluster = with_files_of(&["ensemble/1", "others/2", "others/3"]);
    cluster.start_all();
    assert_children(&cluster, "/kept", 5);
    assert!(!shell(&cluster.node(1).version_dir(), "ls").contains("unsaved"));
}

#[test]
fn repeated_removals_under_load_lose_nothing() {
    check(ClusterSetup::new(&[Z; 3]).property("zookeeper.snapCount=200"), |cluster, load| {
        for mistake in &MISTAKES[..2] {
            // A member that lags may have no new log yet.
            let line = format!("if ls version-2/log.*; then {mistake}; fi");
            let mut damaged = String::new();
            for _ in 0..3 {
                damaged.extend(cluster.ids().map(|id| shell(&cluster.node(id).data_dir(), &line)));
                load.await_progress(cluster, WRITES / 4);
            }
            assert!(damaged.contains("log."), "no member had a log");
            kill_all_and_start(cluster, Z);
            load.await_progress(cluster, WRITES / 4);
        }
    });
}

/// Java is safe again after its next snapshot.
#[test]
fn removed_logs_do_no_harm_beside_java() {
    for voters in [[J, Z, Z], [Z, Z, J]] {
        let setup = ClusterSetup::new(&voters).property("zookeeper.snapCount=500");
        if !setup.is_possible() {
            return;
        }
        let mut cluster = Cluster::prepare(&setup);
        start_with_leader_3(&mut cluster);
        let mut client = cluster.node(2).session();
        create_children(&mut client, "/kept", 200);
        cluster.await_same_zxid(&[1, 2, 3]);
        on_all(&cluster, REMOVE_LOGS);
        create_children(&mut client, "/later", 1000);
        cluster.ids().for_each(|id| cluster.restart(id));
        assert_children(&cluster, "/kept", 200);
        assert_children(&cluster, "/later", 1000);
    }
}

/// A cut may come between the server's look at the log and its store into the map.
#[test]
fn a_server_survives_a_cut_under_the_map_of_its_log() {
    if !Tracer::is_possible() {
        return;
    }
    let mut cluster = Cluster::start(&ClusterSetup::new(&[Z]).log_elsewhere());
    let mut client = cluster.node(1).session();
    create_children(&mut client, "/kept", 1);
    let pid = cluster.node(1).pid().unwrap();
    // An empty `pwrite` comes right before each store into the map.
    let tracer = Tracer::delay(pid, "pwrite64", std::time::Duration::from_secs(600));
    send_create(&mut client, "/kept/cut");
    cluster.await_that("the delayed call", || {
        let calls = shell(&cluster.node(1).data_dir(), &format!("cat /proc/{pid}/task/*/syscall"));
        let start = format!("{} ", libc::SYS_pwrite64);
        calls.lines().any(|call| call.starts_with(&start)).then_some(())
    });
    shell(&cluster.node(1).txn_log_dir(), "truncate -s 0 log.*");
    drop(tracer);
    cluster.node(1).await_log(SAVED);
    assert_children(&cluster, "/kept", 2);
    kill_all_and_start(&mut cluster, Z);
    assert_children(&cluster, "/kept", 2);
}
