//! An operator restores, empties, moves or mounts the files of running servers, and that stands.
//! These runbooks have more steps than a case of `tests/compare/file_table`, which Java judges.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use crate::harness::administered::administered;
use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{
    assert_children, create, create_children, kill_all_and_start, shell, start_with_leader_3,
    try_create,
};
use crate::support::http;
use crate::support::outcome::zabkeeper;
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};

const CHANGED: &str = "The data files were changed from outside";
const SAVED: &str = "The data are saved again";
const ZNODES: usize = 50;

#[derive(Debug, Clone, Copy)]
struct Case<'a> {
    voters: &'a [Target],
    has_writer: bool,
}

/// Defines the tests of a runbook. `ZABKEEPER_ROUNDS` repeats them.
macro_rules! runbooks {
    ($($name:ident)*) => {
        mod runbooks {$(
            #[test]
            fn $name() {
                super::run(super::$name);
            }
        )*}
    };
}

runbooks! {
    a_slow_restore_into_a_new_installation_stands
    a_reset_right_after_the_signal_stands
    a_reset_that_misses_the_marker_stands
    an_emptied_member_forgets_another_ensemble
    logs_that_move_to_a_new_directory_get_all_writes
    a_late_volume_keeps_its_data
    a_late_log_disk_keeps_its_data
    a_full_disk_without_logs_stops_no_server
}

fn run(runbook: fn(Case<'_>)) {
    let rounds = std::env::var("ZABKEEPER_ROUNDS").map_or(1, |text| text.parse().unwrap());
    for voters in [&[Z][..], &[Z; 3]] {
        for has_writer in [false, true].repeat(rounds) {
            let case = Case { voters, has_writer };
            println!("{case:?}");
            runbook(case);
        }
    }
}

impl Case<'_> {
    fn start(self) -> Cluster {
        start_with_znodes(&ClusterSetup::new(self.voters))
    }

    /// Runs an operator's steps while all servers have a log open, and perhaps a client writes.
    fn operate(self, cluster: &Cluster, steps: impl FnOnce()) {
        let last = cluster.ids().last().unwrap();
        let mut client = cluster.node(last).session();
        cluster.await_same_logs(&serving(cluster));
        let is_over = AtomicBool::new(!self.has_writer);
        let writes = AtomicU64::new(0);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                // The limit keeps the next snapshot away.
                while !is_over.load(Relaxed) && writes.fetch_add(1, Relaxed) < 30_000 {
                    if client.set("/", None, -1).is_err() {
                        break;
                    }
                }
            });
            let has_begun = || is_over.load(Relaxed) || writes.load(Relaxed) > 3;
            cluster.await_that("writes", || has_begun().then_some(()));
            steps();
            is_over.store(true, Relaxed);
        });
    }
}

fn serving(cluster: &Cluster) -> Vec<usize> {
    cluster.ids().filter(|id| cluster.node(*id).mode().is_some()).collect()
}

fn start(cluster: &mut Cluster) {
    if cluster.ids().count() == 3 { start_with_leader_3(cluster) } else { cluster.start_all() }
}

fn start_with_znodes(setup: &ClusterSetup) -> Cluster {
    let mut cluster = Cluster::prepare(setup);
    start(&mut cluster);
    write(&cluster, "/configs");
    cluster
}

fn write(cluster: &Cluster, parent: &str) {
    create_children(&mut cluster.node(1).session(), parent, ZNODES);
    cluster.await_same_logs(&serving(cluster));
}

/// Runs a command in the folder that has `data`, and perhaps `log`.
fn on(cluster: &Cluster, id: usize, line: &str) -> String {
    shell(cluster.node(id).data_dir().parent().unwrap(), line)
}

fn on_all(cluster: &Cluster, line: &str) {
    cluster.ids().for_each(|id| drop(on(cluster, id, line)));
}

/// Gives the server the time to undo the change, as 0.5.0 does.
fn await_reaction(cluster: &Cluster, id: usize) {
    let node = cluster.node(id);
    let has_reacted = || [CHANGED, SAVED].iter().any(|line| node.log().contains(line));
    cluster.await_that("a reaction", || (node.target() == J || has_reacted()).then_some(()));
}

fn change_all(cluster: &Cluster, line: &str) {
    on_all(cluster, line);
    cluster.ids().for_each(|id| await_reaction(cluster, id));
}

fn await_ends(cluster: &mut Cluster) {
    cluster.ids().for_each(|id| assert!(cluster.node_mut(id).await_end().is_some()));
}

fn stop(cluster: &mut Cluster) {
    cluster.ids().for_each(|id| cluster.node(id).terminate());
    await_ends(cluster);
}

/// Fails if the stop changes a log, a snapshot or an epoch.
fn restart(cluster: &mut Cluster) {
    let line = "find data -type f -exec cksum {} + | sort";
    let files = |cluster: &Cluster| Vec::from_iter(cluster.ids().map(|id| on(cluster, id, line)));
    let before = files(cluster);
    stop(cluster);
    assert_eq!(files(cluster), before);
    start(cluster);
}

/// The newest snapshot of each server then has all znodes.
fn restart_for_snapshots(cluster: &mut Cluster) {
    stop(cluster);
    start(cluster);
    for id in cluster.ids() {
        cluster.node(id).await_log("Snapshot taken");
    }
}

fn a_slow_restore_into_a_new_installation_stands(case: Case<'_>) {
    let mut cluster = case.start();
    stop(&mut cluster);
    on_all(&cluster, "mv data/version-2 backup");
    start(&mut cluster);
    create_children(&mut cluster.node(1).session(), "/other", 5);
    case.operate(&cluster, || {
        change_all(&cluster, "rm data/version-2/*");
        on_all(&cluster, "mv backup/* data/version-2");
    });
    create(&mut cluster.node(1).session(), "/other/last", b"");
    restart(&mut cluster);
    assert_children(&cluster, "/configs", ZNODES);
    assert_children(&cluster, "/other", 0);
}

/// The pause lets `rm` finish before a server can act on its signal.
fn a_reset_right_after_the_signal_stands(case: Case<'_>) {
    let mut cluster = case.start();
    let nodes = || cluster.ids().map(|id| cluster.node(id));
    case.operate(&cluster, || {
        nodes().for_each(|node| node.pause());
        nodes().for_each(|node| node.terminate());
        on_all(&cluster, "rm -r data/version-2");
        nodes().for_each(|node| node.resume());
    });
    await_ends(&mut cluster);
    cluster.ids().for_each(|id| assert!(!cluster.node(id).version_dir().exists()));
    start(&mut cluster);
    assert_children(&cluster, "/configs", 0);
}

/// `rm -r` misses the marker if the stop renames or creates it after `rm` has read the directory.
fn a_reset_that_misses_the_marker_stands(case: Case<'_>) {
    let mut cluster = case.start();
    case.operate(&cluster, || cluster.ids().for_each(|id| cluster.node(id).terminate()));
    await_ends(&mut cluster);
    on_all(&cluster, "cd data/version-2 && ls syncedTo.* && rm -r $(ls | grep -v ^syncedTo)");
    if case.voters.len() == 3 {
        on(&cluster, 2, "rm -r data/version-2");
    }
    start(&mut cluster);
    assert_children(&cluster, "/configs", 0);
    write(&cluster, "/later");
    stop(&mut cluster);
    start(&mut cluster);
    assert_children(&cluster, "/later", ZNODES);
    cluster.ids().for_each(|id| assert_eq!(cluster.node(id).metric("lost_writes"), None));
}

fn an_emptied_member_forgets_another_ensemble(case: Case<'_>) {
    let sick = 1;
    let mut cluster = case.start();
    if case.voters.len() == 3 {
        stop(&mut cluster);
        on_all(&cluster, "mv data/version-2 earlier && printf 40 | tee earlier/*Epoch");
        start(&mut cluster);
        write(&cluster, "/present");
        cluster.node_mut(sick).stop();
        on(&cluster, sick, "rm -r data/version-2 && mv earlier data/version-2");
        cluster.spawn(sick);
        cluster.node(sick).await_log("is less than accepted epoch");
    }
    case.operate(&cluster, || {
        on(&cluster, sick, "rm -r data/version-2");
        await_reaction(&cluster, sick);
    });
    cluster.node_mut(sick).stop();
    assert!(!cluster.node(sick).version_dir().exists());
    cluster.start_node(sick);
    if case.voters.len() == 3 {
        cluster.restart(3);
        assert_children(&cluster, "/present", ZNODES);
    }
    assert_children(&cluster, "/configs", 0);
}

fn logs_that_move_to_a_new_directory_get_all_writes(case: Case<'_>) {
    let mut cluster = start_with_znodes(&ClusterSetup::new(case.voters).log_elsewhere());
    let line = "mkdir -p new/version-2 && mv log/version-2/log.* new/version-2";
    case.operate(&cluster, || change_all(&cluster, line));
    create_children(&mut cluster.node(1).session(), "/later", ZNODES);
    stop(&mut cluster);
    on_all(&cluster, "rm -r log && mv new log");
    start(&mut cluster);
    assert_children(&cluster, "/configs", ZNODES);
    assert_children(&cluster, "/later", ZNODES);
}

fn a_full_disk_without_logs_stops_no_server(case: Case<'_>) {
    let setup = ClusterSetup::new(case.voters).disks(8 << 20).log_elsewhere();
    let Some(cluster) = setup.is_possible().then(|| start_with_znodes(&setup)) else { return };
    let nodes = || cluster.ids().map(|id| cluster.node(id));
    case.operate(&cluster, || {
        cluster.ids().for_each(|id| cluster.disk(id).leave(0));
        nodes().for_each(|node| drop(shell(&node.txn_log_dir(), "rm log.*")));
        nodes().for_each(|node| node.await_log("Cannot save the data again"));
    });
    create_children(&mut cluster.node(1).session(), "/later", ZNODES);
    cluster.ids().for_each(|id| cluster.disk(id).resize(8 << 20));
    nodes().for_each(|node| node.await_log(SAVED));
    assert_children(&cluster, "/configs", ZNODES);
    assert_children(&cluster, "/later", ZNODES);
}

/// Makes `dir` a link to an empty mount point, and starts the servers. Then the volume takes its place.
fn mount_late(case: Case<'_>, cluster: &mut Cluster, dir: &str) {
    stop(cluster);
    on_all(
        cluster,
        &format!("mv {dir}/version-2 volume; mkdir point; ln -s ../point {dir}/version-2"),
    );
    // Voters that miss logs elect a leader only when all are there. The mount hides some too.
    let start = if dir == "log" { Cluster::start_all } else { start };
    start(cluster);
    // Any follower may join after the epoch has begun. A snapshot of that epoch would outrank its late logs.
    let is_follower = |id: &usize| cluster.node(*id).mode().as_deref() == Some("follower");
    if let Some(follower) = cluster.ids().find(is_follower).filter(|_| dir == "log") {
        cluster.restart(follower);
    }
    let line = "cksum volume/*";
    let before = on(cluster, 1, line);
    let mount = format!("ln -sfn ../volume {dir}/version-2");
    case.operate(cluster, || change_all(cluster, &mount));
    stop(cluster);
    assert_eq!(on(cluster, 1, line), before);
    start(cluster);
}

fn a_late_volume_keeps_its_data(case: Case<'_>) {
    let mut cluster = case.start();
    mount_late(case, &mut cluster, "data");
    assert_children(&cluster, "/configs", ZNODES);
}

fn a_late_log_disk_keeps_its_data(case: Case<'_>) {
    let mut cluster = start_with_znodes(&ClusterSetup::new(case.voters).log_elsewhere());
    restart_for_snapshots(&mut cluster);
    write(&cluster, "/later");
    // A member with an older snapshot would get the leader's, which then outranks the logs.
    let newest = cluster.node(cluster.ids().last().unwrap()).version_dir();
    on_all(&cluster, &format!("cp -n '{}'/snapshot.* data/version-2 || true", newest.display()));
    mount_late(case, &mut cluster, "log");
    assert_children(&cluster, "/configs", ZNODES);
    assert_children(&cluster, "/later", ZNODES);
}

#[test]
fn a_backup_that_overwrites_the_open_log_stands() {
    for restore in ["cp backup/* data/version-2", "cp backup/log.* data/version-2", TAR] {
        let mut cluster = start_with_znodes(&ClusterSetup::new(&[Z]));
        on_all(&cluster, "cp -a data/version-2 backup");
        write(&cluster, "/later");
        change_all(&cluster, restore);
        create(&mut cluster.node(1).session(), "/later/last", b"");
        restart(&mut cluster);
        assert_children(&cluster, "/configs", ZNODES);
        assert_children(&cluster, "/later", 0);
    }
}

const TAR: &str = "tar -C backup -c . | tar -C data/version-2 -x";

#[test]
fn the_log_status_and_the_page_tell_of_a_change_while_it_lasts() {
    for voters in [&[Z][..], &[Z; 3]] {
        let (mut cluster, ports) =
            administered(&ClusterSetup::new(voters).conf("admin.page.enabled=true"));
        start(&mut cluster);
        write(&cluster, "/configs");
        let node = cluster.node(1);
        let is_shown = || {
            let status = zabkeeper(&format!("status {}", node.addr())).out;
            let page = http::get(ports[0].addr(), "/page/overview").text();
            [status, page].map(|text| text.contains("is gone, and a start would find no data"))
        };
        assert_eq!(is_shown(), [false; 2]);
        on(&cluster, 1, "mv data/version-2 away");
        node.await_log("would now find no data");
        create_children(&mut node.session(), "/later", ZNODES);
        assert_eq!(is_shown(), [true; 2]);
        on(&cluster, 1, "mv away data/version-2");
        node.await_log(SAVED);
        assert_eq!(is_shown(), [false; 2]);
        assert_eq!(node.log().matches(CHANGED).count(), 1);
        assert_eq!(node.metric("removed_files_count").as_deref(), Some("1"));
        kill_all_and_start(&mut cluster, Z);
        assert_children(&cluster, "/later", ZNODES);
    }
}

#[test]
fn no_voter_may_be_stopped_while_the_others_lack_their_files() {
    let cluster = start_with_znodes(&ClusterSetup::new(&[Z; 3]));
    let all = Vec::from_iter(cluster.ids().map(|id| cluster.node(id).addr().to_string())).join(",");
    let ask = |id: usize| zabkeeper(&format!("status {all} --can-stop {id}"));
    let await_codes = |expected: [i32; 3]| {
        let codes = || [1, 2, 3].map(|id| ask(id).code);
        cluster.await_that("the verdicts", || (codes() == expected.map(Some)).then_some(()));
    };
    on(&cluster, 1, "mv data/version-2 away");
    await_codes([0, 1, 1]);
    assert!(ask(3).out.contains("First repair those of server 1."));
    on(&cluster, 2, "mv data/version-2 away");
    await_codes([1, 1, 1]);
    [1, 2].into_iter().for_each(|id| drop(on(&cluster, id, "mv away data/version-2")));
    await_codes([0, 0, 0]);
}

#[test]
fn the_page_permits_no_stop_before_the_others_have_told_of_their_files() {
    let setup = ClusterSetup::new(&[Z; 3]).conf("admin.page.enabled=true");
    let (mut cluster, ports) = administered(&setup);
    for id in [1, 2] {
        let line = cluster.node(id).line("participant");
        let (key, value) = line.split_once('=').unwrap();
        cluster.node(3).set_conf(key, value);
    }
    start_with_leader_3(&mut cluster);
    write(&cluster, "/configs");
    on(&cluster, 1, "mv data/version-2 away");
    cluster.node(1).await_log("would now find no data");
    cluster.await_that("the verdicts", || {
        let page = http::get(ports[2].addr(), "/page/overview").text();
        let page: serde_json::Value = serde_json::from_str(&page).unwrap();
        let verdicts = [0, 1, 2].map(|at| page["members"][at]["can_stop"].clone());
        assert!(verdicts[1] != "yes" && verdicts[2] != "yes", "{page}");
        (verdicts == ["yes", "no", "no"]).then_some(())
    });
}

fn both_servers() -> impl Iterator<Item = Target> {
    [Z, J].into_iter().filter(|target| ClusterSetup::new(&[*target]).is_possible())
}

#[test]
fn the_next_regular_snapshot_fills_an_emptied_directory_as_in_java() {
    for target in both_servers() {
        let setup = ClusterSetup::new(&[target]).property("zookeeper.snapCount=200");
        let mut cluster = start_with_znodes(&setup);
        change_all(&cluster, "rm data/version-2/*");
        create_children(&mut cluster.node(1).session(), "/later", 600);
        kill_all_and_start(&mut cluster, target);
        assert_children(&cluster, "/configs", ZNODES);
        assert_children(&cluster, "/later", 600);
    }
}

#[test]
fn the_next_log_ends_a_server_without_its_directory_as_in_java() {
    for target in both_servers() {
        let setup = ClusterSetup::new(&[target]).property("zookeeper.snapCount=200");
        let mut cluster = start_with_znodes(&setup);
        let mut client = cluster.node(1).session();
        change_all(&cluster, "mv data new");
        create(&mut client, "/later", b"");
        let is_written = |n: &usize| try_create(&mut client, &format!("/later/{n}"), b"").is_ok();
        let last = (0..300).take_while(is_written).last().unwrap();
        await_ends(&mut cluster);
        on_all(&cluster, "test ! -e data && mv new data");
        assert!(cluster.node(1).restored().tree.node(&format!("/later/{last}")).is_some());
    }
}

#[test]
fn after_an_election_only_the_leader_has_a_snapshot_again_as_in_java() {
    for target in both_servers() {
        let mut cluster = start_with_znodes(&ClusterSetup::new(&[target; 3]));
        change_all(&cluster, "rm data/version-2/*");
        cluster.node_mut(3).kill();
        let leader = cluster.await_leader(&[1, 2]);
        create_children(&mut cluster.node(1).session(), "/later", ZNODES);
        let files = |id| on(&cluster, id, "ls data/version-2");
        cluster.await_that("a snapshot", || files(leader).contains("\nsnapshot.").then_some(()));
        assert_eq!(files(3 - leader), "acceptedEpoch\ncurrentEpoch\n", "{target}");
        cluster.start_node(3);
        cluster.restart(3 - leader);
        assert_children(&cluster, "/later", ZNODES);
    }
}

#[test]
fn a_follower_without_its_directory_joins_when_that_is_back_as_in_java() {
    for target in both_servers() {
        let mut cluster = start_with_znodes(&ClusterSetup::new(&[target, Z, Z]));
        on(&cluster, 1, "mv data/version-2 away");
        cluster.node_mut(3).kill();
        cluster.node(1).await_log(if target == J { "acceptedEpoch.tmp" } else { "the data files" });
        on(&cluster, 1, "test ! -e data/version-2 && mv away data/version-2");
        cluster.start_node(3);
        assert_children(&cluster, "/configs", ZNODES);
    }
}

#[test]
fn the_admin_commands_save_the_data_after_the_files_were_moved_away() {
    let files = "mkdir away && mv data/version-2/* away";
    for (voters, moving, command) in [
        (&[Z][..], files, "GET /commands/snapshot"),
        (&[Z], "mv data/version-2 away", "POST /commands/restore"),
        (&[Z], "mkdir away && mv data/version-2 away", "POST /commands/restore"),
        (&[Z], "mv data away && mkdir -p data/version-2", "GET /commands/snapshot"),
        (&[Z; 3], files, "POST /commands/restore"),
    ] {
        let setup = ClusterSetup::new(voters)
            .property("zookeeper.admin.rateLimiterIntervalInMS=0")
            .property("zookeeper.skipACL=yes");
        let (mut cluster, ports) = administered(&setup);
        start(&mut cluster);
        write(&cluster, "/configs");
        let ask = |id: usize, head: &str, body: &[u8]| {
            let length = body.len();
            let head =
                format!("{head} HTTP/1.0\r\nAuthorization: ip\r\nContent-Length: {length}\r\n\r\n");
            let answer = http::request(ports[id - 1].addr(), &head, body);
            assert_eq!(answer.status, 200, "{}", answer.text());
            answer.content
        };
        let is_restore = command.starts_with("POST");
        let body = if is_restore { ask(1, "GET /commands/snapshot", b"") } else { Vec::new() };
        write(&cluster, "/later");
        for id in (1..=voters.len()).rev() {
            on(&cluster, id, moving);
            await_reaction(&cluster, id);
            ask(id, command, &body);
            cluster.await_same_zxid(&serving(&cluster));
        }
        create(&mut cluster.node(1).session(), "/configs/next", b"");
        kill_all_and_start(&mut cluster, Z);
        assert_children(&cluster, "/configs", ZNODES + 1);
        assert_children(&cluster, "/later", if is_restore { 0 } else { ZNODES });
    }
}
