//! Members whose files are damaged while they are stopped. No test repairs anything.

use std::fs;
use std::path::Path;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{
    assert_children, create, create_children, read, shell, start_with_leader_3,
};
use crate::support::outcome::zabkeeper;
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};

/// Commands for `version-2`. `$f` is one file.
const DAMAGES: [&str; 5] = [
    "printf x | dd of=$f bs=1 seek=$(($(wc -c <$f) > 200 ? 100 : 0)) conv=notrunc",
    "dd if=/dev/zero of=$f bs=512 count=1 seek=$(($(wc -c <$f) > 1024)) conv=notrunc",
    "truncate -s $(($(wc -c <$f) > 600 ? 300 : 0)) $f",
    "truncate -s 0 $f",
    "rm $f",
];
const FILES: [&str; 6] = [
    "$(ls log.* | tail -n 1)",
    "$(ls log.* | tail -n 2 | head -n 1)",
    "$(ls snapshot.* | tail -n 1)",
    "snapshot.*",
    "currentEpoch",
    "acceptedEpoch",
];

/// Damages member `id` in each way, one after the other. It must not be one that can lead at first.
fn check_each_damage(setup: &ClusterSetup, id: usize) {
    let Some(mut cluster) = setup.is_possible().then(|| Cluster::prepare(setup)) else { return };
    cluster.start_all();
    let mut client = cluster.node(3).session();
    create(&mut client, "/all", b"");
    let mut count = 0;
    for (file, damage) in FILES.iter().flat_map(|file| DAMAGES.map(|damage| (file, damage))) {
        let mut write = |cluster: &Cluster| {
            for _ in 0..12 {
                count += 1;
                create(&mut client, &format!("/all/{count}"), &[7; 100]);
            }
            cluster.await_same_logs(&[id, 3]);
        };
        write(&cluster);
        // A start begins a snapshot and a log.
        cluster.restart(id);
        write(&cluster);
        cluster.node_mut(id).kill();
        shell(&cluster.node(id).version_dir(), &format!("for f in {file}; do {damage}; done"));
        cluster.start_node(id);
        let found = cluster.node(id).session().children("/all", false).unwrap().len();
        assert_eq!(found, count, "{damage} for {file}\n{}", cluster.report());
    }
    assert!(cluster.node(id).log().matches("counts again").count() >= 15);
    assert!(!cluster.node(id).log().contains("has given up"));
    cluster.node_mut(id).stop();
    let target = cluster.node(3).target();
    cluster.node_mut(id).set_target(target);
    cluster.start_node(id);
    assert_children(&cluster, "/all", count);
}

#[test]
fn one_damaged_voter_of_three_repairs_itself() {
    check_each_damage(&ClusterSetup::new(&[Z; 3]), 1);
}

#[test]
#[ignore = "three voters show the same: scripts/test.sh --all"]
fn one_damaged_voter_of_five_repairs_itself() {
    check_each_damage(&ClusterSetup::new(&[Z; 5]), 1);
}

#[test]
fn a_damaged_voter_repairs_itself_beside_two_of_javas() {
    check_each_damage(&ClusterSetup::new(&[Z, J, J]), 1);
}

#[test]
fn a_damaged_observer_repairs_itself() {
    check_each_damage(&ClusterSetup::new(&[Z; 3]).observers(&[Z]), 4);
}

#[test]
fn a_wrong_current_epoch_does_not_win() {
    for others in [Z, J] {
        let Some(mut cluster) = start([Z, others, others]) else { continue };
        cluster.node_mut(1).stop();
        shell(&cluster.node(1).version_dir(), "printf 3 >currentEpoch");
        create_children(&mut cluster.node(3).session(), "/new", 20);
        let doctor = zabkeeper(&format!("doctor {}", cluster.node(1).conf_path().display()));
        cluster.node_mut(3).kill();
        cluster.spawn(1);
        cluster.node(1).await_log("n.sid:2");
        cluster.start_all();
        assert_children(&cluster, "/new", 20);
        assert_eq!(cluster.node(1).epoch("currentEpoch"), cluster.node(3).epoch("currentEpoch"));
        assert!(doctor.out.contains("! unreadable-epoch"), "{}", doctor.out);
    }
}

/// Server 1 lacks `/new`, runs, and claims the epoch 3 in both files.
fn raise_both_epochs(others: Target) -> Option<Cluster> {
    let mut cluster = start([Z, others, others])?;
    cluster.node_mut(1).stop();
    shell(&cluster.node(1).version_dir(), "printf 3 | tee currentEpoch >acceptedEpoch");
    create_children(&mut cluster.node(3).session(), "/new", 20);
    cluster.spawn(1);
    cluster.node(1).await_log("is less than accepted epoch");
    Some(cluster)
}

#[test]
fn two_wrong_epochs_do_not_win_after_a_power_failure() {
    for others in [Z, J] {
        let Some(mut cluster) = raise_both_epochs(others) else { continue };
        await_status(&cluster, "has promised the epoch 3");
        cluster.ids().for_each(|id| cluster.node_mut(id).kill());
        [1, 2].into_iter().for_each(|id| cluster.spawn(id));
        await_status(&cluster, "server 3 may have more than the candidate");
        cluster.spawn(3);
        cluster.await_serving(&[2, 3]);
        assert_eq!(cluster.node(3).session().children("/new", false).unwrap().len(), 20);
    }
}

#[test]
fn voters_that_have_served_more_do_not_elect_a_member_with_two_wrong_epochs() {
    for (damaged, is_replaced) in [(Z, false), (J, false), (Z, true)] {
        let Some(mut cluster) = start([damaged, Z, Z]) else { continue };
        cluster.node_mut(1).stop();
        shell(&cluster.node(1).version_dir(), "printf 9 | tee currentEpoch >acceptedEpoch");
        create_children(&mut cluster.node(2).session(), "/new", 20);
        [2, 3].into_iter().for_each(|id| _ = cluster.node_mut(id).stop());
        [1, 2].into_iter().for_each(|id| cluster.spawn(id));
        await_status(&cluster, "Server 1 lacks the committed transaction");
        if is_replaced {
            cluster.node_mut(1).stop();
            for id in [1, 3] {
                fs::remove_dir_all(cluster.node(id).version_dir()).unwrap();
            }
            cluster.spawn(1);
        }
        cluster.spawn(3);
        // With its files, server 1 stays out until the epochs have caught up.
        cluster.await_serving(if is_replaced { &[1, 2, 3] } else { &[2, 3] });
        assert_eq!(cluster.node(3).session().children("/new", false).unwrap().len(), 20);
    }
}

#[test]
fn a_voter_that_has_served_only_a_snapshot_refuses_two_wrong_epochs_too() {
    let mut cluster = start([Z; 3]).unwrap();
    cluster.node_mut(1).stop();
    shell(&cluster.node(1).version_dir(), "printf 9 | tee currentEpoch >acceptedEpoch");
    let mut client = cluster.node(2).session();
    create_children(&mut client, "/new", 20);
    client.close().unwrap();
    let snapshot = format!("snapshot.{:x}", cluster.await_same_logs(&[2, 3]).0);
    for _ in 0..2 {
        [2, 3].into_iter().for_each(|id| cluster.node_mut(id).kill());
        [2, 3].into_iter().for_each(|id| cluster.spawn(id));
        cluster.await_serving(&[2, 3]);
        let path = cluster.node(2).version_dir().join(&snapshot);
        cluster.await_that("a snapshot", || path.exists().then_some(()));
    }
    cluster.node_mut(3).kill();
    cluster.spawn(1);
    await_status(&cluster, "Server 1 lacks the committed transaction");
    cluster.spawn(3);
    cluster.await_serving(&[2, 3]);
    assert_eq!(cluster.node(2).session().children("/new", false).unwrap().len(), 20);
}

/// All have `/old`, and 3 leads.
pub(super) fn start(voters: [Target; 3]) -> Option<Cluster> {
    let setup = ClusterSetup::new(&voters);
    let mut cluster = setup.is_possible().then(|| Cluster::prepare(&setup))?;
    start_with_leader_3(&mut cluster);
    create_children(&mut cluster.node(3).session(), "/old", 5);
    cluster.await_same_logs(&[1, 2, 3]);
    Some(cluster)
}

/// Only 2 and 3 have `/new`. None runs, and 2 is damaged.
pub(super) fn lose_one_of_two_copies(lagging: Target, damage: &str) -> Option<Cluster> {
    let mut cluster = start([lagging, Z, Z])?;
    cluster.node_mut(1).kill();
    create_children(&mut cluster.node(3).session(), "/new", 20);
    cluster.node(3).pause();
    [2, 3].into_iter().for_each(|id| cluster.node_mut(id).kill());
    shell(&cluster.node(2).version_dir(), damage);
    Some(cluster)
}

/// Waits until `status` has this text.
pub(super) fn await_status(cluster: &Cluster, text: &str) {
    let line = format!("status {},{}", cluster.node(1).addr(), cluster.node(2).addr());
    cluster.await_that(text, || zabkeeper(&line).out.contains(text).then_some(()));
}

#[test]
fn a_voter_with_evidence_waits_for_the_intact_one_also_after_a_restart() {
    const LACKS_FILES: &str = "server 3 may have more than the candidate. The wait ends only when";
    const DAMAGED: &str = "has no vote of server 3";
    for (lagging, damage, notice) in [
        (Z, "rm log.*", LACKS_FILES),
        (J, "rm log.*", LACKS_FILES),
        (Z, "rm log.* acceptedEpoch", LACKS_FILES),
        (Z, "rm log.* *Epoch", LACKS_FILES),
        // What a crash during the DIFF leaves.
        (Z, "truncate -s 300 log.* && mv syncedTo.* inDoubt.0", LACKS_FILES),
        (Z, "printf x | dd of=$(ls log.*) bs=1 seek=100 conv=notrunc", DAMAGED),
        (J, "rm snapshot.*", DAMAGED),
    ] {
        let Some(mut cluster) = lose_one_of_two_copies(lagging, damage) else { continue };
        cluster.spawn(1);
        for _ in 0..2 {
            cluster.node_mut(2).kill();
            cluster.spawn(2);
            await_status(&cluster, notice);
        }
        cluster.start_all();
        assert_children(&cluster, "/new", 20);
    }
}

/// All are down, and 1 and 2 lack `/new`.
fn leave_two_of_five_behind() -> Cluster {
    let mut cluster = Cluster::start(&ClusterSetup::new(&[Z; 5]));
    create_children(&mut cluster.node(5).session(), "/old", 5);
    cluster.await_same_logs(&[1, 2, 3, 4, 5]);
    [1, 2].into_iter().for_each(|id| cluster.node_mut(id).kill());
    cluster.await_serving(&[3, 4, 5]);
    create_children(&mut cluster.node(5).session(), "/new", 20);
    [3, 4, 5].into_iter().for_each(|id| cluster.node_mut(id).kill());
    cluster
}

#[test]
fn a_winner_in_doubt_leads_a_quorum_of_others_beside_a_damaged_voter() {
    let mut cluster = leave_two_of_five_behind();
    shell(&cluster.node(4).version_dir(), "rm snapshot.*");
    shell(&cluster.node(5).version_dir(), "printf 77 >currentEpoch");
    [5, 4, 1, 2].into_iter().for_each(|id| cluster.spawn(id));
    cluster.node(5).await_log("Server 5 may have lost transactions");
    cluster.start_all();
    assert_children(&cluster, "/new", 20);
}

#[test]
#[ignore = "it waits for initLimit: scripts/test.sh --all"]
fn a_winner_in_doubt_does_not_count_another_voter_in_doubt() {
    let mut cluster = leave_two_of_five_behind();
    shell(&cluster.node(4).version_dir(), "rm log.*");
    // It keeps the history of 1 and 2, and has the highest id.
    let copy = format!("rm log.* && cp {}/log.* .", cluster.node(1).version_dir().display());
    shell(&cluster.node(5).version_dir(), &format!("{copy} && mv syncedTo.* inDoubt.0"));
    [5, 4, 1, 2].into_iter().for_each(|id| cluster.spawn(id));
    cluster.node(5).await_log("Timeout while waiting for epoch to be acked");
    cluster.start_all();
    assert_children(&cluster, "/new", 20);
}

#[test]
fn a_wait_for_damaged_files_names_them() {
    let mut cluster = lose_one_of_two_copies(Z, "rm log.*").unwrap();
    shell(&cluster.node(3).version_dir(), "rm snapshot.*");
    [1, 2, 3].into_iter().for_each(|id| cluster.spawn(id));
    await_status(&cluster, "the damaged files of server 3 may have had more");
}

#[test]
fn a_member_that_has_promised_a_later_epoch_than_javas_leader_says_so() {
    let Some(mut cluster) = start([Z, J, J]) else { return };
    cluster.node_mut(1).stop();
    shell(&cluster.node(1).version_dir(), "printf 9 >acceptedEpoch");
    cluster.spawn(1);
    await_status(&cluster, "has promised the epoch 9");
}

#[test]
fn the_wait_ends_when_the_lost_voter_is_replaced_or_leaves_the_members() {
    for is_replaced in [true, false] {
        let mut cluster = lose_one_of_two_copies(Z, "rm log.*").unwrap();
        [1, 2].into_iter().for_each(|id| cluster.spawn(id));
        await_status(&cluster, "start an empty server with its id, or follow 'Majority lost'");
        if is_replaced {
            fs::remove_dir_all(cluster.node(3).version_dir()).unwrap();
            cluster.spawn(3);
        } else {
            for id in [1, 2] {
                cluster.node_mut(id).stop();
                let conf = cluster.node(id).conf_path();
                shell(Path::new("/"), &format!("sed -i '/^server.3=/d' '{}'", conf.display()));
            }
            [1, 2].into_iter().for_each(|id| cluster.spawn(id));
        }
        cluster.await_serving(&[1, 2]);
        assert!(read(&mut cluster.node(2).session(), "/old").is_some());
    }
}

/// Changes a value in a snapshot, and corrects the checksums in its trailer.
fn falsify(path: &Path, value: &[u8]) {
    let old = fs::read(path).unwrap();
    let mut new = old.clone();
    new[old.windows(value.len()).position(|bytes| bytes == value).unwrap()] ^= 1;
    let sum = |bytes: &[u8]| u64::from(simd_adler32::adler32(&bytes)).to_be_bytes();
    for at in (old.len() - 80..old.len() - 8).filter(|at| old[*at..at + 8] == sum(&old[..*at])) {
        let right = sum(&new[..at]);
        new[at..at + 8].copy_from_slice(&right);
    }
    fs::write(path, new).unwrap();
}

#[test]
fn a_member_with_a_wrong_tree_neither_leads_nor_serves_it() {
    const VALUE: &[u8] = b"the right value";
    for others in [Z, J].into_iter().filter(|it| ClusterSetup::new(&[*it]).is_possible()) {
        let mut cluster = start([Z; 3]).unwrap();
        let mut client = cluster.node(3).session();
        create(&mut client, "/value", VALUE);
        let last = cluster.await_same_logs(&[1, 2, 3]);
        cluster.ids().for_each(|id| cluster.node(id).pause());
        cluster.ids().for_each(|id| cluster.node_mut(id).kill());
        start_with_leader_3(&mut cluster);
        let snapshot = cluster.node(3).version_dir().join(format!("snapshot.{:x}", last.0));
        cluster.await_that("a snapshot", || snapshot.exists().then_some(()));
        cluster.ids().for_each(|id| cluster.node(id).pause());
        cluster.ids().for_each(|id| cluster.node_mut(id).kill());
        falsify(&snapshot, VALUE);
        fs::remove_dir_all(cluster.node(1).version_dir()).unwrap();
        [1, 2].into_iter().for_each(|id| cluster.node_mut(id).set_target(others));
        cluster.spawn(3);
        cluster.start_node(2);
        cluster.start_all();
        for id in cluster.ids() {
            assert_eq!(read(&mut cluster.node(id).session(), "/value").unwrap(), VALUE, "{id}");
        }
    }
}
