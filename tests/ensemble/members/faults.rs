//! Changes of the members in which something goes wrong, while clients write: servers die at each step,
//! hang, or come back with old members, and two clients want different things. No acknowledged write may
//! be lost, no read be stale, and no session expire. In the end all servers have the same tree.

use std::fs;
use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use zabkeeper::client::ClientError;
use zabkeeper::proto::messages::ReconfigRequest;
use zabkeeper::proto::{Code, Zxid};

use crate::harness::cluster::{Cluster, ClusterSetup, Node};
use crate::harness::load::Load;
use crate::harness::scenarios::{
    await_same_members, lines, new_members, newest_log, reconfigure, reconfigure_beside_java,
    stop_and_compare, version, with_suffix,
};
use crate::members::ports::{self, addresses, await_moved};
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};
use crate::support::tracer::Tracer;
use crate::support::wait_until;

const IDS: [usize; 4] = [1, 2, 3, 4];
/// Of the kind that is to lead.
const LEADERS: [usize; 2] = [2, 3];
/// These have a vote all the time, unless a step says otherwise.
const CORE: [usize; 3] = [1, 2, 3];
/// It gets a vote and loses it again.
const JOINER: usize = 4;
/// Of each client, between two steps.
const WRITES: u64 = 5;

type Step = fn(&mut Cluster);

#[test]
fn members_change_under_our_leader_whatever_happens() {
    check(&[J, Z, Z, Z]);
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn members_change_under_javas_leader_whatever_happens() {
    check(&[Z, J, J, Z]);
}

fn check(targets: &[Target; 4]) {
    let setup = ClusterSetup::new(targets)
        .tick(200)
        .conf("reconfigEnabled=true")
        .conf("standaloneEnabled=false")
        .conf("skipACL=yes");
    if !setup.is_possible() || !Tracer::is_possible() {
        return;
    }
    let mut cluster = Cluster::start(&setup);
    // More clients would only take the processors from starting servers.
    let load = Load::start(&cluster, 2, true);
    let steps: [(&str, Step); 9] = [
        ("crash 1", |cluster| die_while_it_changes(cluster, 0)),
        ("crash 2", |cluster| die_while_it_changes(cluster, 1)),
        ("crash 3", |cluster| die_while_it_changes(cluster, 2)),
        ("two clients", two_clients_ask),
        ("snapshot", change_during_a_snapshot),
        ("groups", change_the_quorums),
        ("moves", move_servers),
        ("designated", lose_the_designated_leader),
        ("hang", lose_the_leader_while_a_new_voter_hangs),
    ];
    for (name, step) in steps {
        let started = std::time::Instant::now();
        step(&mut cluster);
        load.await_progress(&cluster, WRITES);
        eprintln!("{name}: {:?}", started.elapsed());
    }
    return_with_old_members(&mut cluster, &load);
    move_all_ports(&mut cluster, &load);
    let outcome = load.finish(&cluster);
    eprintln!("{outcome:?}");
    assert_eq!(outcome.expired, 0, "{outcome:?}: {}", cluster.report());
    stop_and_compare(&mut cluster);
}

fn all_but(ids: &[usize]) -> Vec<usize> {
    IDS.into_iter().filter(|id| !ids.contains(id)).collect()
}

/// Gives all a vote, and lets one of the right kind lead. The others are no members for a moment, so
/// they go on following, and count again at once.
fn choose_leader(cluster: &mut Cluster) -> usize {
    let leaders = LEADERS.map(|id| cluster.node(id).line("participant"));
    reconfigure(cluster, &IDS, &leaders.join(","));
    reconfigure_beside_java(cluster, &IDS, &lines(cluster, &IDS));
    cluster.await_serving(&IDS);
    // A Java server that dies with the members of before, without itself, does not start again.
    await_same_members(cluster);
    cluster.await_leader(&LEADERS)
}

/// Asks a server for these voters, and again if it refuses. Ends with the answer, or with the server.
fn ask(cluster: &Cluster, id: usize, voters: &[usize]) {
    let request = new_members(&lines(cluster, voters));
    cluster.await_that("an answer or an end", || {
        match cluster.node(id).try_client(20_000).and_then(|mut zk| zk.reconfigure(&request)) {
            Ok(_) => Some(()),
            Err(ClientError::Code(_)) => None,
            Err(_) => cluster.node(id).word("ruok").is_none().then_some(()),
        }
    });
}

/// Makes a server die on its way through a reconfiguration.
fn kill_at_step(node: &Node, step: usize) -> Tracer {
    const RENAME: &str = "?rename,?renameat,?renameat2";
    let conf = node.conf_path();
    let activated = node.version_dir().join("activatedConfig");
    let (calls, path) = match (node.target(), step) {
        // The proposed members are nowhere on its disk.
        (J, 0) => (RENAME, with_suffix(&conf, ".dynamic.next.tmp")),
        // They are committed, and in the log alone.
        (Z, 0) => (RENAME, with_suffix(&activated, ".tmp")),
        // They have a file, which `zoo.cfg` does not name yet.
        (_, 1) => (RENAME, with_suffix(&conf, ".tmp")),
        // `zoo.cfg` names it, and the proposal is still there.
        (J, _) => ("?unlink,?unlinkat", with_suffix(&conf, ".dynamic.next")),
        // A transaction is in the log, and neither synced nor acknowledged.
        (Z, _) => ("fdatasync", newest_log(node)),
    };
    Tracer::kill_at(node.pid().unwrap(), calls, &path)
}

/// The leader and the joiner die at the same step.
fn die_while_it_changes(cluster: &mut Cluster, step: usize) {
    let leader = choose_leader(cluster);
    // The joiner first: once the leader is dead, it goes on with another log than the traced one.
    let tracers = [JOINER, leader].map(|id| kill_at_step(cluster.node(id), step));
    ask(cluster, leader, &CORE);
    for id in [leader, JOINER] {
        // The joiner may not have heard of it before the leader died.
        if id == JOINER {
            reconfigure(cluster, &IDS, &lines(cluster, &CORE));
        }
        assert!(cluster.node_mut(id).await_end().is_some(), "{id}: {}", cluster.report());
        cluster.spawn(id);
    }
    drop(tracers);
    await_serving_beside_java(cluster);
    reconfigure(cluster, &IDS, &lines(cluster, &CORE));
}

/// A Java server that hears of newer members just as its election ends closes its election port, and
/// opens it again only when it next looks for a leader. If it leads, nobody can join. So this restarts it.
fn await_serving_beside_java(cluster: &mut Cluster) {
    let all_serve = || IDS.iter().all(|id| cluster.node(*id).mode().is_some()).then_some(());
    if wait_until(Duration::from_secs(15), all_serve).is_none() {
        for id in IDS {
            let node = cluster.node(id);
            let is_closed = || TcpStream::connect(("127.0.0.1", node.election_port())).is_err();
            if node.target() == J && node.mode().is_some() && is_closed() {
                cluster.restart(id);
            }
        }
    }
    cluster.await_serving(&IDS);
}

fn two_clients_ask(cluster: &mut Cluster) {
    let cluster = &*cluster;
    // Each adds an observer, which does not run yet.
    thread::scope(|scope| {
        for (through, id) in [(1, 5), (2, 6)] {
            scope.spawn(move || {
                let line = format!("server.{id}=127.0.0.1:{id}1:{id}2:observer;127.0.0.1:{id}3");
                let request = ReconfigRequest {
                    joining_servers: Some(line),
                    leaving_servers: None,
                    new_members: None,
                    cur_config_id: Zxid::NONE,
                };
                cluster.await_that("another observer", || {
                    let mut client = cluster.node(through).try_client(20_000).ok()?;
                    client.reconfigure(&request).ok()
                });
            });
        }
    });
    let config = await_same_members(cluster);
    assert!(config.contains("server.5=") && config.contains("server.6="), "{config}");

    // Each wants to replace the present configuration and no other.
    let request = ReconfigRequest {
        cur_config_id: version(&config).unwrap(),
        ..new_members(&lines(cluster, &CORE))
    };
    let answers = thread::scope(|scope| {
        let replace = |id| cluster.node(id).session().reconfigure(&request).map(drop);
        let threads = [1, 2].map(|id| scope.spawn(move || replace(id)));
        threads.map(|thread| thread.join().unwrap())
    });
    let is_late = |answer: &Result<(), ClientError>| {
        let code = answer.as_ref().err().and_then(ClientError::code);
        [Some(Code::BadVersion), Some(Code::ReconfigInProgress)].contains(&code)
    };
    let late = answers.iter().filter(|answer| is_late(answer)).count();
    assert_eq!(late, 1, "{answers:?}: {}", cluster.report());
}

/// The joiner gets a vote while it receives its leader's history.
fn change_during_a_snapshot(cluster: &mut Cluster) {
    cluster.node_mut(JOINER).stop();
    fs::remove_dir_all(cluster.node(JOINER).version_dir()).unwrap();
    let before = cluster.node(JOINER).log().len();
    cluster.spawn(JOINER);
    cluster.await_that("a snapshot", || {
        let log = cluster.node(JOINER).log().split_off(before);
        log.contains("Getting a").then_some(())
    });
    cluster.node(JOINER).pause();
    reconfigure(cluster, &CORE, &lines(cluster, &IDS));
    cluster.node(JOINER).resume();
    cluster.await_serving(&IDS);
}

/// From a majority to groups, to weights, and back.
fn change_the_quorums(cluster: &mut Cluster) {
    let quorums = [
        ",group.1=1:4,group.2=2,group.3=3",
        ",group.1=1:2:3:4,weight.1=1,weight.2=2,weight.3=2,weight.4=0",
        "",
    ];
    for quorum in quorums {
        reconfigure(cluster, &IDS, &(lines(cluster, &IDS) + quorum));
        let config = await_same_members(cluster);
        assert_eq!(config.contains("group."), !quorum.is_empty(), "{config}");
    }
}

/// A follower of the other kind moves to other ports and to another name for its host. Then the
/// leader moves as well, and hands over.
fn move_servers(cluster: &mut Cluster) {
    let leader = choose_leader(cluster);
    let old = [1, leader].map(|id| cluster.node(id).election_port());
    let rename = |lines: String| lines.replacen("server.1=127.0.0.1:", "server.1=localhost:", 1);
    cluster.change_server_ports(1);
    reconfigure_beside_java(cluster, &IDS, &rename(lines(cluster, &IDS)));
    let config = await_same_members(cluster);
    assert!(config.contains("server.1=localhost:"), "{config}");
    cluster.change_server_ports(leader);
    reconfigure_beside_java(cluster, &IDS, &rename(lines(cluster, &IDS)));
    await_same_members(cluster);
    for (id, old) in [1, leader].into_iter().zip(old) {
        let is_open = |port| TcpStream::connect(("127.0.0.1", port)).is_ok();
        let new = cluster.node(id).election_port();
        cluster.await_that("the move of a port", || (is_open(new) && !is_open(old)).then_some(()));
    }
    cluster.await_serving(&IDS);
}

/// All ports of all servers change in one operation. In the next one each server gets the old ports of
/// its neighbour.
fn move_all_ports(cluster: &mut Cluster, load: &Load) {
    let first: Vec<[u16; 3]> = IDS.iter().map(|id| cluster.node(*id).ports()).collect();
    for is_reused in [false, true] {
        let started = std::time::Instant::now();
        choose_leader(cluster);
        let old = addresses(cluster);
        for id in IDS {
            match is_reused {
                false => cluster.change_ports(id, false),
                true => cluster.set_ports(id, first[id % IDS.len()]),
            }
        }
        load.follow([addresses(cluster), old.clone()].concat());
        ports::reconfigure(cluster, &old);
        await_moved(cluster, &old, &IDS);
        cluster.await_serving(&IDS);
        load.await_progress(cluster, WRITES);
        load.follow(addresses(cluster));
        eprintln!("all ports: {:?}", started.elapsed());
    }
}

/// The leader loses its vote, and the server that is to lead dies at once.
fn lose_the_designated_leader(cluster: &mut Cluster) {
    let leader = choose_leader(cluster);
    let others = all_but(&[leader]);
    let before = cluster.node(leader).log().len();
    let designated = thread::scope(|scope| {
        scope.spawn(|| ask(cluster, leader, &others));
        let designated = cluster.await_that("a designated leader", || {
            let log = cluster.node(leader).log().split_off(before);
            let (_, id) = log.split_once("Suggested leader: ")?;
            id.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
        });
        cluster.node(designated).strike();
        designated
    });
    cluster.node_mut(designated).await_end().unwrap();
    cluster.await_leader(&all_but(&[leader, designated]));
    cluster.start_node(designated);
    reconfigure(cluster, &IDS, &lines(cluster, &IDS));
}

/// The proposed members need a server that hangs. The others have the proposal in their logs, and the
/// leader dies. Nobody may lead before that server is back, and then the proposal is committed.
fn lose_the_leader_while_a_new_voter_hangs(cluster: &mut Cluster) {
    let leader = choose_leader(cluster);
    let before = version(&await_same_members(cluster));
    let [hanging, witness, other] = all_but(&[leader])[..] else { panic!("four servers") };
    let request = new_members(&lines(cluster, &[leader, hanging]));
    let mut client = cluster.node(leader).session();
    let proposal = with_suffix(&cluster.node(witness).conf_path(), ".dynamic.next");
    // It still answers the leader's probe, and then neither acknowledges nor ends its role.
    let stuck =
        Tracer::delay(cluster.node(hanging).pid().unwrap(), "fdatasync", Duration::from_secs(600));
    let proposed = thread::scope(|scope| {
        let cluster = &*cluster;
        scope.spawn(move || {
            // On a busy machine it may answer too late.
            while let Err(ClientError::Code(Code::NewConfigNoQuorum)) = client.reconfigure(&request)
            {
            }
        });
        let proposed = cluster.await_that("a proposal", || {
            let proposed = version(&fs::read_to_string(&proposal).ok()?);
            proposed.filter(|_| proposed > before)
        });
        cluster.await_that("the proposal in the leader's log", || {
            (cluster.node(leader).restored().zxid >= proposed).then_some(())
        });
        cluster.node(leader).strike();
        proposed
    });
    cluster.node_mut(leader).await_end().unwrap();
    let in_vain =
        |cluster: &Cluster| cluster.node(leader).log().matches("Notification time out").count();
    let before = in_vain(cluster);
    cluster.spawn(leader);
    cluster.await_that("elections in vain", || (in_vain(cluster) > before + 1).then_some(()));
    for id in [leader, witness, other] {
        assert_eq!(cluster.node(id).mode(), None, "{id}: {}", cluster.node(id).log_tail(60));
    }
    drop(stuck);
    cluster.await_serving(&IDS);
    let config = await_same_members(cluster);
    assert_eq!(version(&config), Some(proposed), "{config}");
    assert_eq!(config.matches(":participant").count(), 2, "{config}");
}

/// A voter is away while two reconfigurations take its vote and change others.
fn return_with_old_members(cluster: &mut Cluster, load: &Load) {
    // Observers get a vote one by one, because they do not count before.
    let members = await_same_members(cluster);
    let is_voter = |id: &usize| members.contains(&cluster.node(*id).line("participant"));
    let (mut voters, rest): (Vec<usize>, Vec<usize>) = IDS.into_iter().partition(is_voter);
    let [away, late] = rest[..] else { panic!("two voters: {voters:?}") };
    voters.push(away);
    reconfigure(cluster, &IDS, &lines(cluster, &voters));
    cluster.node_mut(away).stop();
    voters.pop();
    let others = all_but(&[away]);
    reconfigure(cluster, &others, &lines(cluster, &voters));
    voters.push(late);
    reconfigure(cluster, &others, &lines(cluster, &voters));
    load.await_progress(cluster, WRITES);
    cluster.start_node(away);
    cluster.await_that("the role of the present members", || {
        (cluster.node(away).mode().as_deref() == Some("observer")).then_some(())
    });
    // A Java observer serves before it has applied what it missed. If its role ends meanwhile, two
    // threads apply the rest, and it may exit with "Committed proposal cached out of order".
    if cluster.node(away).target() == J {
        let written = cluster.await_that("a voter's zxid", || cluster.node(voters[0]).zxid());
        cluster.await_that("the missed transactions at the observer", || {
            (cluster.node(away).zxid()? >= written).then_some(())
        });
    }
    reconfigure(cluster, &IDS, &lines(cluster, &IDS));
    await_same_members(cluster);
    load.await_progress(cluster, WRITES);
}
