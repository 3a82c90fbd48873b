//! An operator removes the files of running servers, on all members at once.

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{
    assert_children, create, create_children, kill_all_and_start, send_create, shell,
    start_with_leader_3,
};
use crate::replication::failures::{WRITES, check};
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};
use crate::support::tracer::Tracer;

const REMOVE_LOGS: &str = "rm version-2/log.*";
/// Commands in `dataDir`. A server may write new files while `rm -r` still runs.
const MISTAKES: [&str; 5] = [
    REMOVE_LOGS,
    "rm version-2/snapshot.*",
    "rm -r version-2 || true",
    "mv version-2 moved",
    "truncate -s 0 version-2/log.*",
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

/// A member outside the quorum of the last write may have had no time to save. With logs and no snapshot
/// it does not start, as Java does not, so the operator empties it.
fn kill_all_and_recover(cluster: &mut Cluster) {
    cluster.ids().for_each(|id| cluster.node(id).strike());
    let mut emptied = 0;
    for id in cluster.ids() {
        cluster.node_mut(id).await_end();
        let line = "ls version-2/snapshot.* >/dev/null 2>&1 || { rm -rf version-2; echo emptied; }";
        emptied += shell(&cluster.node(id).data_dir(), line).lines().count();
    }
    assert!(emptied <= cluster.ids().count() / 2, "{emptied} have no snapshot");
    cluster.start_all();
}

fn check_kill_after_the_next_write(voters: &[Target]) {
    for mistake in MISTAKES {
        let mut cluster = start_with_znodes(&ClusterSetup::new(voters));
        let mut client = cluster.node(1).session();
        cluster.await_same_logs(&Vec::from_iter(cluster.ids()));
        on_all(&cluster, mistake);
        create(&mut client, "/kept/next", b"");
        kill_all_and_recover(&mut cluster);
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
        let epochs = || shell(&node.version_dir(), "cat acceptedEpoch currentEpoch");
        let before = epochs();
        assert_eq!(node.metric("removed_files_count").as_deref(), Some("0"));
        shell(&node.version_dir(), "printf 0 | tee acceptedEpoch currentEpoch");
        shell(&node.data_dir(), mistake);
        node.await_log(SAVED);
        assert_ne!(node.metric("removed_files_count").as_deref(), Some("0"));
        assert_eq!(epochs(), before);
        assert!(node.restored().tree.node("/kept/199").is_some(), "{mistake}");
    }
    kill_all_and_start(&mut cluster, J);
    assert_children(&cluster, "/kept", 200);
}

#[test]
fn a_shortened_snapshot_is_written_again() {
    let mut cluster = start_with_znodes(&ClusterSetup::new(&[Z]));
    on_all(&cluster, "truncate -s 100 version-2/snapshot.*");
    create(&mut cluster.node(1).session(), "/kept/next", b"");
    kill_all_and_start(&mut cluster, Z);
    assert_children(&cluster, "/kept", 201);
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
fn a_stop_saves_the_data() {
    for voters in [&[Z][..], &[Z; 3]] {
        let mut cluster = start_with_znodes(&ClusterSetup::new(voters).log_elsewhere());
        on_all(&cluster, "rm -r ../log");
        cluster.stop_all();
        cluster.start_all();
        assert_children(&cluster, "/kept", 200);
    }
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

/// The logs are gone, and the disk of the snapshots is full.
fn start_unable_to_save(voters: &[Target]) -> Option<Cluster> {
    let setup = ClusterSetup::new(voters).disks(8 << 20).log_elsewhere();
    let cluster = setup.is_possible().then(|| start_with_znodes(&setup))?;
    cluster.ids().for_each(|id| cluster.disk(id).leave(0));
    cluster.ids().for_each(|id| drop(shell(&cluster.node(id).txn_log_dir(), "rm log.*")));
    cluster.ids().for_each(|id| cluster.node(id).await_log("Cannot save the data again"));
    Some(cluster)
}

#[test]
fn servers_that_cannot_save_wait_for_space() {
    let Some(mut cluster) = start_unable_to_save(&[Z; 3]) else { return };
    cluster.ids().for_each(|id| cluster.disk(id).resize(8 << 20));
    cluster.ids().for_each(|id| cluster.node(id).await_log(SAVED));
    kill_all_and_start(&mut cluster, Z);
    assert_children(&cluster, "/kept", 200);
}

#[test]
fn a_server_that_could_not_save_does_not_start_with_older_data() {
    let Some(mut cluster) = start_unable_to_save(&[Z]) else { return };
    assert_eq!(cluster.node_mut(1).stop().unwrap().code(), Some(1));
    cluster.disk(1).resize(8 << 20);
    cluster.spawn(1);
    assert_eq!(cluster.node_mut(1).await_end().unwrap().code(), Some(1));
    cluster.node(1).await_log("to go on with the older data");
    on_all(&cluster, "rm version-2/unsaved.*");
    cluster.start_all();
    assert_children(&cluster, "/kept", 0);
}

#[test]
fn members_that_could_not_save_elect_nobody_with_older_data() {
    let Some(mut cluster) = start_unable_to_save(&[Z; 3]) else { return };
    cluster.stop_all();
    cluster.ids().for_each(|id| cluster.disk(id).resize(8 << 20));
    cluster.ids().for_each(|id| cluster.spawn(id));
    for id in cluster.ids() {
        cluster.node(id).await_log("to go on with the older data");
        cluster.node(id).await_log("n.zxid:0xffffffffffffffff");
        assert_eq!(cluster.node(id).mode(), None);
    }
    cluster.stop_all();
    on_all(&cluster, "rm version-2/unsaved.*");
    cluster.start_all();
    assert_children(&cluster, "/kept", 0);
}

#[test]
fn a_member_that_could_not_save_gets_its_data_from_the_others() {
    let Some(mut cluster) = start_unable_to_save(&[Z; 3]) else { return };
    cluster.node_mut(1).kill();
    cluster.ids().for_each(|id| cluster.disk(id).resize(8 << 20));
    cluster.start_all();
    assert_children(&cluster, "/kept", 200);
    assert!(!shell(&cluster.node(1).version_dir(), "ls").contains("unsaved"));
}

#[test]
fn repeated_removals_under_load_lose_nothing() {
    check(ClusterSetup::new(&[Z; 3]).property("zookeeper.snapCount=200"), |cluster, load| {
        for mistake in &MISTAKES[..4] {
            for _ in 0..3 {
                on_all(cluster, &format!("rm -rf moved; {mistake} || true"));
                load.await_progress(cluster, WRITES / 4);
            }
            kill_all_and_recover(cluster);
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
