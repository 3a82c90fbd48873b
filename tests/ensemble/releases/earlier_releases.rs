//! Earlier releases of zabkeeper: they serve in one ensemble with this one, and their data open whole.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::release::Release;
use crate::harness::replacement::{
    Replacement, SESSION_TIMEOUT_MS, assert_everywhere, prepare, read_nodes, resume, write_nodes,
};
use crate::harness::scenarios::{await_same_members, create, lines, reconfigure};
use crate::support::outcome::Outcome;
use crate::support::server::Target::Zabkeeper as Z;

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn release_709183c_is_replaced_and_put_back_under_load() {
    replace_and_put_back("709183c");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn release_547e723_is_replaced_and_put_back_under_load() {
    replace_and_put_back("547e723");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn release_4b6048d4_is_replaced_and_put_back_under_load() {
    replace_and_put_back("4b6048d4");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn release_4124d8ca_is_replaced_and_put_back_under_load() {
    replace_and_put_back("4124d8ca");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn release_d5149d83_is_replaced_and_put_back_under_load() {
    replace_and_put_back("d5149d83");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn release_e54a9ba2_is_replaced_and_put_back_under_load() {
    replace_and_put_back("e54a9ba2");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn release_5404bbbd_is_replaced_and_put_back_under_load() {
    replace_and_put_back("5404bbbd");
}

#[test]
fn release_18ee42d0_is_replaced_and_put_back_under_load() {
    replace_and_put_back("18ee42d0");
}

fn replace_and_put_back(commit: &'static str) {
    let Some(release) = Release::zabkeeper(commit) else { return };
    let mut replacement = Replacement::start(ClusterSetup::new(&[Z; 3]), release);
    replacement.upgrade();
    replacement.downgrade();
    replacement.finish();
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn release_547e723_is_replaced_and_put_back_between_reconfigurations() {
    replace_between_reconfigurations("547e723");
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn release_4b6048d4_is_replaced_and_put_back_between_reconfigurations() {
    replace_between_reconfigurations("4b6048d4");
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn release_4124d8ca_is_replaced_and_put_back_between_reconfigurations() {
    replace_between_reconfigurations("4124d8ca");
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn release_d5149d83_is_replaced_and_put_back_between_reconfigurations() {
    replace_between_reconfigurations("d5149d83");
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn release_e54a9ba2_is_replaced_and_put_back_between_reconfigurations() {
    replace_between_reconfigurations("e54a9ba2");
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn release_5404bbbd_is_replaced_and_put_back_between_reconfigurations() {
    replace_between_reconfigurations("5404bbbd");
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn release_18ee42d0_is_replaced_and_put_back_between_reconfigurations() {
    replace_between_reconfigurations("18ee42d0");
}

/// At the second upgrade the data directories have files of both releases, and the earlier one has
/// changed the members last.
fn replace_between_reconfigurations(commit: &'static str) {
    let Some(release) = Release::zabkeeper(commit) else { return };
    let setup = ClusterSetup::new(&[Z; 4]).conf("reconfigEnabled=true").conf("skipACL=yes");
    let mut replacement = Replacement::start(setup.conf("standaloneEnabled=false"), release);
    let steps = [
        (&[1, 2, 3][..], Replacement::upgrade as fn(&mut Replacement)),
        (&[2, 3, 4], Replacement::downgrade),
        (&[1, 2, 3, 4], Replacement::upgrade),
    ];
    for (voters, replace) in steps {
        let cluster = &replacement.cluster;
        reconfigure(cluster, &[1, 2, 3, 4], &lines(cluster, voters));
        let members = await_same_members(cluster);
        replace(&mut replacement);
        assert_eq!(await_same_members(&replacement.cluster), members);
    }
    replacement.finish();
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn data_of_release_709183c_open_whole() {
    open_data_of("709183c");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn data_of_release_547e723_open_whole() {
    open_data_of("547e723");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn data_of_release_4b6048d4_open_whole() {
    open_data_of("4b6048d4");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn data_of_release_4124d8ca_open_whole() {
    open_data_of("4124d8ca");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn data_of_release_d5149d83_open_whole() {
    open_data_of("d5149d83");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn data_of_release_e54a9ba2_open_whole() {
    open_data_of("e54a9ba2");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn data_of_release_5404bbbd_open_whole() {
    open_data_of("5404bbbd");
}

#[test]
fn data_of_release_18ee42d0_open_whole() {
    open_data_of("18ee42d0");
}

/// Several snapshots and logs, of servers that were all killed: none can get its tree from another
/// release.
fn open_data_of(commit: &'static str) {
    let Some(release) = Release::zabkeeper(commit) else { return };
    for setup in [
        ClusterSetup::new(&[Z]).property("zookeeper.snapshot.compression.method=gz"),
        ClusterSetup::new(&[Z]).property("zookeeper.snapshot.compression.method=snappy"),
        ClusterSetup::new(&[Z; 3]).log_elsewhere(),
    ] {
        let mut cluster = prepare(setup.property("zookeeper.snapCount=20"), &release);
        cluster.start_all();
        let mut client = cluster.node(1).client(SESSION_TIMEOUT_MS);
        create(&mut client, "/kept", b"");
        (0..8).for_each(|n| write_nodes(&mut client, &format!("/kept/{n}"), true));
        let written = read_nodes(&mut client);
        cluster.ids().for_each(|id| cluster.node_mut(id).kill());
        cluster.ids().for_each(|id| cluster.node_mut(id).set_release(None));
        cluster.start_all();
        resume(&cluster, 1, &client.credentials());
        assert_everywhere(&cluster, &written);
    }
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn an_export_and_a_backup_of_release_d5149d83_open_whole() {
    open_export_and_backup_of("d5149d83");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn an_export_and_a_backup_of_release_e54a9ba2_open_whole() {
    open_export_and_backup_of("e54a9ba2");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn an_export_and_a_backup_of_release_5404bbbd_open_whole() {
    open_export_and_backup_of("5404bbbd");
}

#[test]
fn an_export_and_a_backup_of_release_18ee42d0_open_whole() {
    open_export_and_backup_of("18ee42d0");
}

fn open_export_and_backup_of(commit: &'static str) {
    let Some(release) = Release::zabkeeper(commit) else { return };
    let dir = TempDir::new().unwrap();
    let run = |mut command: Command, args: &[&str]| {
        command.args(args).current_dir(&dir).env("XDG_STATE_HOME", dir.path());
        Outcome::of(&mut command).done()
    };
    let earlier = |args: &[&str]| run(Command::new(release.binary()), args);
    let current = |args: &[&str]| run(Command::new(env!("CARGO_BIN_EXE_zabkeeper")), args);

    let mut source = prepare(ClusterSetup::new(&[Z]), &release);
    source.start_all();
    let node = source.node(1);
    let mut client = node.session();
    write_nodes(&mut client, "/kept", true);
    create(&mut client, "/kept/größe", &[0, 255]);
    let export = earlier(&["export", "/kept", "--servers", &node.addr().to_string()]);
    fs::write(dir.path().join("export"), export).unwrap();
    earlier(&["backup", "--conf", node.conf_path().to_str().unwrap(), "--to", "backup"]);
    // Neither way brings back ephemeral znodes or stats.
    client.close().unwrap();
    let content = |cluster: &Cluster| {
        let nodes = read_nodes(&mut cluster.node(1).session());
        Vec::from_iter(nodes.into_iter().map(|(path, (data, acl, _))| (path, data, acl)))
    };

    for line in ["import export --servers", "restore --from backup --subtree /kept --to-server"] {
        let setup = ClusterSetup::new(&[Z]).property("zookeeper.extendedTypesEnabled=true");
        let target = Cluster::start(&setup);
        current(&Vec::from_iter(format!("{line} {}", target.node(1).addr()).split(' ')));
        assert_eq!(content(&target), content(&source), "{line}");
    }
}
