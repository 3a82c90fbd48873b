//! Whose data a server has: configurations that are generated at each start, copied data, and restores.
//! Each ends in the right ensemble, or in a refusal that names the command that decides.

use std::fs;
use std::path::Path;
use std::process::Command;

use zabkeeper::proto::OpCode;

use crate::harness::cluster::{Cluster, ClusterSetup, Node};
use crate::harness::scenarios::{
    create, new_members, read, reconfigure, retry, start_with_leader_3, stop_and_compare,
    with_suffix,
};
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};

/// The log line of a server that looks for a leader in vain.
const ALONE: &str = "Notification time out";

fn setup(voters: &[Target]) -> ClusterSetup {
    ClusterSetup::new(voters)
        .conf("reconfigEnabled=true")
        .conf("standaloneEnabled=false")
        .conf("skipACL=yes")
}

fn zabkeeper(args: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_zabkeeper")).args(args).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{args:?}: {text}");
    text
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

fn voters(cluster: &Cluster, ids: &[usize]) -> String {
    ids.iter().map(|id| cluster.node(*id).line("participant")).collect::<Vec<_>>().join(",")
}

/// Writes the `zoo.cfg` of a server as a template would: with these voters, and with itself as an
/// observer if it is none of them.
fn generate(cluster: &Cluster, id: usize, ids: &[usize]) {
    let node = cluster.node(id);
    let old = fs::read_to_string(node.conf_path()).unwrap();
    let is_kept = |line: &&str| !line.starts_with("server.") && !line.starts_with("dynamicConfig");
    let mut lines: Vec<String> = old.lines().filter(is_kept).map(str::to_owned).collect();
    lines.extend(voters(cluster, ids).split(',').map(str::to_owned));
    lines.extend((!ids.contains(&id)).then(|| node.line("observer")));
    fs::write(node.conf_path(), lines.join("\n") + "\n").unwrap();
}

/// Makes the directory what Java would have left: without our own files.
fn remove_record(node: &Node) {
    for name in ["startedWith", "activatedConfig"] {
        let _ = fs::remove_file(node.version_dir().join(name)); // Not every release has both.
    }
}

fn await_members(cluster: &Cluster, ids: &[usize], expected: &[usize]) {
    cluster.await_that(&format!("the voters {expected:?}"), || {
        let has_them = |id: &usize| {
            let conf = cluster.node(*id).word("conf").unwrap_or_default();
            let lines = conf.lines().filter(|line| line.contains(":participant"));
            let mut found: Vec<usize> =
                lines.map(|line| line["server.".len()..][..1].parse().unwrap()).collect();
            found.sort_unstable();
            found == expected
        };
        ids.iter().all(has_them).then_some(())
    });
}

/// Starts servers that are no quorum, and waits until they have looked for a leader in vain.
fn start_in_vain(cluster: &mut Cluster, ids: &[usize]) {
    let count = |cluster: &Cluster| cluster.node(ids[0]).log().matches(ALONE).count();
    let before = count(cluster);
    ids.iter().for_each(|id| cluster.spawn(*id));
    cluster.await_that("elections in vain", || {
        ids.iter().for_each(|id| assert_eq!(cluster.node(*id).mode(), None, "{id} serves"));
        (count(cluster) > before + 2).then_some(())
    });
}

fn has(cluster: &Cluster, id: usize, path: &str) -> bool {
    retry(cluster, &[id], |client| {
        client.sync("/")?;
        Ok(client.exists(path, false)?.is_some())
    })
}

fn write(cluster: &Cluster, id: usize, path: &str) {
    retry(cluster, &[id], |client| client.set("/", None, -1));
    create(&mut cluster.node(id).session(), path, b"x");
}

/// Five servers, of which 1 to 3 are the first members. The others have joined as observers.
fn three_of_five() -> Cluster {
    let mut cluster = Cluster::prepare(&setup(&[Z; 5]));
    cluster.ids().for_each(|id| generate(&cluster, id, &[1, 2, 3]));
    start_with_leader_3(&mut cluster);
    cluster
}

#[test]
fn another_spelling_of_the_hosts_lets_no_minority_serve() {
    for has_record in [true, false] {
        let mut cluster = three_of_five();
        let all = [1, 2, 3, 4, 5];
        reconfigure(&cluster, &[3], &voters(&cluster, &all).replace("=127.0.0.1", "=localhost"));
        await_members(&cluster, &all, &all);
        write(&cluster, 1, "/before");
        cluster.await_same_zxid(&all);
        [1, 2].into_iter().for_each(|id| cluster.node_mut(id).kill());
        write(&cluster, 4, "/acknowledged");
        cluster.stop_all();

        for id in all {
            generate(&cluster, id, &[1, 2, 3]);
            if !has_record {
                remove_record(cluster.node(id));
            }
        }
        start_in_vain(&mut cluster, &[1, 2]);
        cluster.start_all();
        await_members(&cluster, &all, &all);
        assert!(all.iter().all(|id| has(&cluster, *id, "/acknowledged")), "{}", cluster.report());
    }
}

/// The log has only the newest configuration, which is pending. The quorum of the one before counts too.
#[test]
fn active_members_survive_a_generated_configuration_beside_pending_ones() {
    let mut cluster = three_of_five();
    reconfigure(&cluster, &[3], &voters(&cluster, &[1, 2, 3, 4, 5]));
    await_members(&cluster, &[1, 2, 3, 4, 5], &[1, 2, 3, 4, 5]);
    write(&cluster, 4, "/before");
    let mut client = cluster.node(3).client(40_000);
    let before = cluster.await_same_zxid(&[1, 2, 3, 4, 5]);
    [1, 4, 5].into_iter().for_each(|id| cluster.node(id).pause());
    client.send(OpCode::Reconfig, &new_members(&voters(&cluster, &[1, 2, 3]))).unwrap();
    cluster.await_that("the proposal in two logs", || {
        [2, 3].iter().all(|id| cluster.node(*id).restored().zxid > before).then_some(())
    });
    cluster.ids().for_each(|id| cluster.node_mut(id).kill());

    // 1, 4 and 5 could go on without these two.
    [2, 3].into_iter().for_each(|id| generate(&cluster, id, &[1, 2, 3]));
    start_in_vain(&mut cluster, &[2, 3]);
    cluster.start_node(4);
    assert!(has(&cluster, 2, "/before"));
}

/// An ensemble that began as 1 to 3, and in which 4 has replaced 1.
fn production(target: Target) -> Cluster {
    let mut cluster = Cluster::prepare(&setup(&[target; 4]));
    cluster.ids().for_each(|id| generate(&cluster, id, &[1, 2, 3]));
    start_with_leader_3(&mut cluster);
    reconfigure(&cluster, &[3], &voters(&cluster, &[2, 3, 4]));
    cluster.node_mut(1).kill();
    write(&cluster, 3, "/production");
    // The others are a quorum without it, and its files are copied.
    let zxid = cluster.await_same_zxid(&[2, 3, 4]);
    cluster.await_that("the write in the log of 3", || {
        (cluster.node(3).restored().zxid >= zxid).then_some(())
    });
    cluster
}

/// Three new servers with the data of `source`.
fn copy_of(source: &Node) -> Cluster {
    let copy = Cluster::prepare(&setup(&[Z; 3]));
    source.pause();
    for id in copy.ids() {
        let (from, to) = (source.version_dir(), copy.node(id).data_dir());
        assert!(Command::new("cp").arg("-r").args([from, to]).status().unwrap().success());
        generate(&copy, id, &[1, 2, 3]);
    }
    source.resume();
    copy
}

/// The copy is an ensemble of its own, also after a start with generated configurations.
fn check_apart(production: &Cluster, copy: &mut Cluster) {
    for path in ["/copy", "/again"] {
        copy.start_all();
        await_members(copy, &[1, 2, 3], &[1, 2, 3]);
        write(copy, 1, path);
        assert!(has(copy, 2, path) && has(copy, 3, "/production"));
        assert!(!has(production, 3, path));
        copy.stop_all();
        copy.ids().for_each(|id| generate(copy, id, &[1, 2, 3]));
    }
}

/// Starts a server that has to refuse. Returns its log.
fn refusal(cluster: &mut Cluster, id: usize, code: i32) -> String {
    cluster.spawn(id);
    await_refusal(cluster, id, code)
}

/// Waits for the end of a server that was started. Returns its log.
fn await_refusal(cluster: &mut Cluster, id: usize, code: i32) -> String {
    let status = cluster.node_mut(id).await_end();
    assert_eq!(status.and_then(|status| status.code()), Some(code), "{}", cluster.report());
    cluster.node(id).log()
}

#[test]
fn copied_data_wait_for_the_choice_of_their_operator() {
    let production = production(Z);
    let mut copy = copy_of(production.node(3));
    for id in copy.ids() {
        let conf = copy.node(id).conf_path();
        let before = fs::read(&conf).unwrap();
        let command = format!("`zabkeeper membership choose {} config`", conf.display());
        assert!(refusal(&mut copy, id, 2).contains(&command), "{}", copy.report());
        assert_eq!(fs::read(&conf).unwrap(), before);
        // A wrong choice can be taken back before the start.
        assert!(zabkeeper(&["membership", "choose", text(&conf), "data"]).contains("server.4="));
        assert!(!zabkeeper(&["membership", "choose", text(&conf), "config"]).contains("server.4="));
    }
    check_apart(&production, &mut copy);
}

/// As in pods that keep exiting, where nobody can run a command.
#[test]
fn a_setting_makes_the_choice_for_copied_data() {
    let production = production(Z);
    let mut copy = copy_of(production.node(3));
    assert!(refusal(&mut copy, 1, 2).contains("membership.choose=config"), "{}", copy.report());
    let show = |choice| {
        copy.node(1).set_conf("membership.choose", choice);
        zabkeeper(&["membership", "show", text(&copy.node(1).conf_path())])
    };
    assert!(!show("config").contains("server.4="));
    assert!(show("data").contains("server.4="));
    copy.ids().for_each(|id| copy.node(id).set_conf("membership.choose", "config"));
    // Its second start has generated files without that line.
    check_apart(&production, &mut copy);
}

#[test]
fn copied_data_of_java_are_an_ensemble_of_their_own_as_in_java() {
    if !setup(&[J]).is_possible() {
        return;
    }
    let production = production(J);
    let mut copy = copy_of(production.node(3));
    check_apart(&production, &mut copy);
    copy.node(1).await_log("the data were copied from another ensemble");
}

/// The record is that of the logs and snapshots that were there before.
#[test]
fn data_that_were_copied_over_others_wait_for_the_choice_too() {
    let production = production(Z);
    let mut copy = Cluster::prepare(&setup(&[Z; 3]));
    copy.ids().for_each(|id| generate(&copy, id, &[1, 2, 3]));
    copy.start_all();
    copy.stop_all();
    generate(&copy, 1, &[1, 2, 3]);
    let history = |node: &Node| {
        let names = fs::read_dir(node.version_dir()).unwrap().map(|it| it.unwrap().file_name());
        let names = names.map(|name| name.into_string().unwrap());
        names.filter(|it| it.starts_with("log.") || it.starts_with("snapshot.")).collect::<Vec<_>>()
    };
    let (from, to) = (production.node(3), copy.node(1));
    history(to).iter().for_each(|name| fs::remove_file(to.version_dir().join(name)).unwrap());
    from.pause();
    for name in history(from) {
        fs::copy(from.version_dir().join(&name), to.version_dir().join(&name)).unwrap();
    }
    assert!(refusal(&mut copy, 1, 2).contains("zabkeeper membership choose"));
}

/// Servers that were forced after different epochs give the same members different versions.
#[test]
fn forced_members_of_another_version_let_no_minority_serve() {
    let mut cluster = three_of_five();
    let all = [1, 2, 3, 4, 5];
    cluster.stop_all();
    for id in [1, 2, 3, 3, 4, 4, 5, 5] {
        let conf = cluster.node(id).conf_path();
        zabkeeper(&["membership", "force", text(&conf), &voters(&cluster, &all), "--yes"]);
        generate(&cluster, id, &[1, 2, 3]);
    }
    start_in_vain(&mut cluster, &[1, 2]);
    cluster.start_all();
    write(&cluster, 1, "/all");
    cluster.stop_all();
    all.into_iter().for_each(|id| generate(&cluster, id, &[1, 2, 3]));
    start_in_vain(&mut cluster, &[1, 2]);
}

#[test]
fn own_data_beside_a_wrong_list_rejoin_on_command() {
    let mut cluster = production(Z);
    cluster.node_mut(2).stop();
    // Only its own line is right.
    generate(&cluster, 2, &[2]);
    cluster.node(2).set_conf("server.7", "127.0.0.1:1:2");
    cluster.node(2).set_conf("server.8", "127.0.0.1:3:4");
    let conf = cluster.node(2).conf_path();
    let command = format!("`zabkeeper membership choose {} data`", conf.display());
    assert!(refusal(&mut cluster, 2, 2).contains(&command));
    zabkeeper(&["membership", "choose", text(&conf), "data"]);
    cluster.start_node(2);
    await_members(&cluster, &[2], &[2, 3, 4]);

    cluster.node_mut(2).stop();
    fs::write(cluster.node(2).version_dir().join("startedWith"), [0; 64]).unwrap();
    cluster.start_node(2);
    await_members(&cluster, &[2], &[2, 3, 4]);
}

/// Makes a backup of a server, beside its configuration.
fn back_up(node: &Node) -> String {
    let backup = text(&with_suffix(&node.conf_path(), ".backup")).to_owned();
    zabkeeper(&["backup", "--conf", text(&node.conf_path()), "--to", &backup]);
    backup
}

fn restore(backup: &str, node: &Node) -> String {
    let _ = fs::remove_dir_all(node.version_dir()); // A new server has none.
    zabkeeper(&["restore", "--from", backup, "--to-data-dir", text(&node.data_dir())])
}

#[test]
fn a_restore_onto_other_servers_belongs_to_them() {
    let production = production(Z);
    let backup = back_up(production.node(3));
    let mut copy = Cluster::prepare(&setup(&[Z; 3]));
    copy.ids().for_each(|id| drop(restore(&backup, copy.node(id))));
    check_apart(&production, &mut copy);
}

/// Server 1 is stopped, and has a backup that lacks `/later`.
fn with_one_restored(voters: &[Target; 3]) -> (Cluster, String) {
    let mut cluster = Cluster::prepare(&ClusterSetup::new(voters));
    start_with_leader_3(&mut cluster);
    write(&cluster, 1, "/earlier");
    let backup = back_up(cluster.node(1));
    cluster.node_mut(1).stop();
    write(&cluster, 2, "/later");
    assert!(restore(&backup, cluster.node(1)).contains("needs no restore"));
    (cluster, backup)
}

#[test]
fn a_member_that_was_restored_alone_ends_beside_its_serving_ensemble() {
    for others in [Z, J].into_iter().filter(|target| setup(&[*target]).is_possible()) {
        let (mut cluster, _) = with_one_restored(&[Z, others, others]);
        let log = refusal(&mut cluster, 1, 3);
        let advice = format!("To rejoin, empty {}", cluster.node(1).version_dir().display());
        assert!(log.contains(&advice) && log.contains("restore all"), "{log}");
        fs::remove_dir_all(cluster.node(1).version_dir()).unwrap();
        cluster.start_node(1);
        assert!(has(&cluster, 1, "/later"));
        stop_and_compare(&mut cluster);
    }
}

#[test]
fn a_member_that_was_restored_alone_takes_nobody_back_when_it_is_elected() {
    for others in [Z, J].into_iter().filter(|target| setup(&[*target]).is_possible()) {
        let (mut cluster, _) = with_one_restored(&[Z, others, others]);
        cluster.stop_all();
        [1, 2].into_iter().for_each(|id| cluster.spawn(id));
        cluster.node(1).await_log("and server 2 was not");
        cluster.spawn(3);
        await_refusal(&mut cluster, 1, 3);
        cluster.await_serving(&[2, 3]);
        assert!(has(&cluster, 2, "/later") && has(&cluster, 3, "/later"));
        // A supervisor starts it again. The others have a higher epoch now.
        cluster.start_node(1);
        assert!(has(&cluster, 1, "/later"), "{}", cluster.report());
        stop_and_compare(&mut cluster);
    }
}

/// Server 1 was restored alone and has exited. Server 2 is empty, and has heard the vote of server 3,
/// which alone has `/later`.
fn with_one_refused_and_one_empty() -> (Cluster, String) {
    let (mut cluster, backup) = with_one_restored(&[Z, Z, Z]);
    cluster.stop_all();
    let votes = |cluster: &Cluster| cluster.node(2).log().matches("n.leader:3").count();
    let before = votes(&cluster);
    fs::remove_dir_all(cluster.node(2).version_dir()).unwrap();
    [1, 2].into_iter().for_each(|id| cluster.spawn(id));
    cluster.node(1).await_log("and server 2 was not");
    cluster.spawn(3);
    await_refusal(&mut cluster, 1, 3);
    cluster.await_that("the vote of 3", || (votes(&cluster) > before).then_some(()));
    (cluster, backup)
}

#[test]
fn the_advice_of_a_refused_and_of_an_empty_member_loses_nothing() {
    let (mut cluster, _) = with_one_refused_and_one_empty();
    assert!(cluster.node(1).log().contains("only while the others serve"));
    cluster.node(2).await_log("start an empty server with its id");
    fs::remove_dir_all(cluster.node(1).version_dir()).unwrap();
    cluster.start_all();
    assert!(has(&cluster, 1, "/later"), "{}", cluster.report());
}

#[test]
fn empty_members_follow_a_restored_one_only_if_nobody_has_other_data() {
    let (mut cluster, backup) = with_one_refused_and_one_empty();
    // Two empty voters are a quorum. Only the vote that server 2 has heard protects the data.
    fs::remove_dir_all(cluster.node(1).version_dir()).unwrap();
    cluster.start_all();
    assert!(has(&cluster, 2, "/later"), "{}", cluster.report());

    cluster.stop_all();
    restore(&backup, cluster.node(1));
    [2, 3].into_iter().for_each(|id| fs::remove_dir_all(cluster.node(id).version_dir()).unwrap());
    let said = |cluster: &Cluster| cluster.node(1).log().matches("and server 2 was not").count();
    let before = said(&cluster);
    [1, 2].into_iter().for_each(|id| cluster.spawn(id));
    cluster.await_that("the restored leader", || (said(&cluster) > before).then_some(()));
    cluster.start_all();
    assert!(has(&cluster, 3, "/earlier") && !has(&cluster, 3, "/later"));
}

#[test]
fn a_restored_quorum_takes_a_forgotten_member_back() {
    let (mut cluster, backup) = with_one_restored(&[Z, Z, Z]);
    cluster.stop_all();
    restore(&backup, cluster.node(2));
    [1, 3].into_iter().for_each(|id| cluster.spawn(id));
    cluster.node(1).await_log("and server 3 was not");
    cluster.start_all();
    for id in cluster.ids() {
        assert!(has(&cluster, id, "/earlier") && !has(&cluster, id, "/later"));
    }
    stop_and_compare(&mut cluster);
}

#[test]
fn members_that_were_forced_twice_survive_a_generated_configuration_and_can_change() {
    let mut cluster = Cluster::start(&setup(&[Z; 3]));
    write(&cluster, 1, "/before");
    cluster.stop_all();
    generate(&cluster, 1, &[1, 2, 3]);
    let conf = cluster.node(1).conf_path();
    // Nobody can replace zoo.cfg.
    fs::create_dir_all(with_suffix(&conf, ".tmp").join("full")).unwrap();
    for ids in [&[1, 2][..], &[1]] {
        let said =
            zabkeeper(&["membership", "force", text(&conf), &voters(&cluster, ids), "--yes"]);
        assert!(said.contains("Only the data directory has them"), "{said}");
    }
    cluster.start_node(1);
    let mut client = cluster.node(1).session();
    let members = format!("{},{}", voters(&cluster, &[1]), cluster.node(2).line("observer"));
    client.reconfigure(&new_members(&members)).unwrap();
    assert!(read(&mut client, "/before").is_some());
}

/// Server 3 observes 1 and 2, which are gone. Server 4 has newer members: 3 and 4.
fn with_newer_members(target: Target, version: &str) -> Cluster {
    let mut cluster = Cluster::prepare(&setup(&[Z, Z, Z, target]));
    generate(&cluster, 3, &[1, 2]);
    generate(&cluster, 4, &[3, 4]);
    let conf = cluster.node(4).conf_path();
    let old = fs::read_to_string(&conf).unwrap();
    let (members, settings): (Vec<&str>, Vec<&str>) =
        old.lines().partition(|line| line.starts_with("server."));
    let dynamic = with_suffix(&conf, &format!(".dynamic.{version}"));
    fs::write(&dynamic, members.join("\n")).unwrap();
    let settings = format!("{}\ndynamicConfigFile={}\n", settings.join("\n"), dynamic.display());
    fs::write(conf, settings).unwrap();
    [3, 4].into_iter().for_each(|id| cluster.spawn(id));
    cluster
}

#[test]
fn an_observer_joins_newer_members_whose_quorum_it_completes() {
    for target in [Z, J].into_iter().filter(|target| setup(&[*target]).is_possible()) {
        let mut cluster = with_newer_members(target, "200000000");
        cluster.await_serving(&[3, 4]);
        await_members(&cluster, &[3, 4], &[3, 4]);
    }
}

/// The files are those of a crash just after the proposal, which an observer never gets.
#[test]
fn an_observer_completes_the_pending_change_that_promotes_it() {
    for (voter, observer) in [(Z, Z), (Z, J), (J, Z)] {
        let setup = setup(&[voter; 2]).observers(&[observer]);
        if !setup.is_possible() {
            continue;
        }
        let mut cluster = Cluster::prepare(&setup);
        (1..=3).for_each(|id| cluster.spawn(id));
        cluster.await_serving(&[1, 2, 3]);
        write(&cluster, 3, "/kept");
        cluster.await_same_logs(&[1, 2, 3]);
        cluster.stop_all();
        let proposed = voters(&cluster, &[2, 3]).replace(',', "\n");
        let next = format!("{proposed}\nversion={:x}", cluster.node(2).restored().zxid.next());
        for id in [1, 2] {
            fs::write(with_suffix(&cluster.node(id).conf_path(), ".dynamic.next"), &next).unwrap();
        }
        let before = cluster.node(2).log().len();
        (1..=3).for_each(|id| cluster.spawn(id));
        await_members(&cluster, &[2, 3], &[2, 3]);
        cluster.await_serving(&[2, 3]);
        assert!(has(&cluster, 3, "/kept"));
        let log = cluster.node(2).log().split_off(before);
        // Server 1 has acknowledged the history before the observer gets it.
        let sent = log.find("Sending snapshot");
        assert!(
            voter == J || sent > log.find("Sending DIFF") && log.contains("Sending DIFF"),
            "{log}"
        );
    }
}

#[test]
fn members_that_nobody_vouches_for_are_refused_with_advice() {
    let mut cluster = with_newer_members(Z, "200000007");
    cluster.node(3).await_log("Server 4 has newer members, of version 200000007");
    cluster.node_mut(3).stop();
    let conf = cluster.node(3).conf_path();
    zabkeeper(&["membership", "force", text(&conf), &voters(&cluster, &[3, 4]), "--yes"]);
    cluster.start_node(3);
    await_members(&cluster, &[3, 4], &[3, 4]);
}

/// The steps of the runbook's "Majority lost", after an attempt that works with Java.
#[test]
fn an_overruled_list_of_members_names_the_command_that_forces_it() {
    let mut cluster = Cluster::prepare(&setup(&[Z; 3]));
    start_with_leader_3(&mut cluster);
    reconfigure(&cluster, &[3], &voters(&cluster, &[1, 2, 3]));
    write(&cluster, 1, "/kept");
    cluster.await_same_logs(&[1, 2, 3]);
    cluster.stop_all();
    let conf = cluster.node(1).conf_path();
    let is_named = || zabkeeper(&["doctor", text(&conf)]).contains("membership force");
    assert!(!is_named());

    let alone = voters(&cluster, &[1]);
    let shortened = with_suffix(&conf, ".dynamic");
    fs::write(&shortened, &alone).unwrap();
    cluster.node(1).set_conf("dynamicConfigFile", text(&shortened));
    assert!(is_named());
    start_in_vain(&mut cluster, &[1]);
    cluster.node(1).await_log("membership force");
    cluster.node_mut(1).stop();
    assert!(is_named());

    assert!(zabkeeper(&["membership", "show", text(&conf)]).contains("last transaction"));
    zabkeeper(&["membership", "force", text(&conf), &alone, "--yes"]);
    assert!(!is_named());
    cluster.start_node(1);
    assert!(has(&cluster, 1, "/kept"));
    for id in [2, 3] {
        fs::remove_dir_all(cluster.node(id).version_dir()).unwrap();
        generate(&cluster, id, &[1]);
        cluster.start_node(id);
    }
}

/// The same without `reconfigEnabled`.
#[test]
fn a_survivor_serves_with_a_shortened_static_list() {
    let mut cluster = Cluster::start(&ClusterSetup::new(&[Z; 3]));
    write(&cluster, 1, "/kept");
    cluster.await_same_logs(&[1, 2, 3]);
    cluster.stop_all();
    generate(&cluster, 1, &[1]);
    cluster.node(1).set_conf("standaloneEnabled", "false");
    cluster.start_node(1);
    assert!(has(&cluster, 1, "/kept"));
}
