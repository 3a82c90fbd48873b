//! Steps that several tests share.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::proto::messages::{CreateRequest, ReconfigRequest};
use zabkeeper::proto::{Acl, Code, CreateMode, OpCode, Zxid};

use crate::harness::cluster::{Cluster, Node};
use crate::support::outcome::Outcome;
use crate::support::server::Target;

/// Creates a persistent node.
pub fn create(client: &mut ZooKeeper, path: &str, data: &[u8]) {
    try_create(client, path, data).unwrap_or_else(|error| panic!("create {path}: {error}"));
}

/// Creates a persistent node, if the server can.
pub fn try_create(client: &mut ZooKeeper, path: &str, data: &[u8]) -> Result<(), ClientError> {
    client.create(path, Some(data), &Acl::open_unsafe(), CreateMode::Persistent).map(|_| ())
}

/// Creates an ephemeral node.
pub fn create_ephemeral(client: &mut ZooKeeper, path: &str) {
    let mode = CreateMode::Ephemeral;
    client.create(path, None, &Acl::open_unsafe(), mode).unwrap();
}

/// The data of a node, if it is there.
pub fn read(client: &mut ZooKeeper, path: &str) -> Option<Vec<u8>> {
    client.get(path, false).ok().map(|(data, _)| data.map_or(Vec::new(), |data| data.to_vec()))
}

/// Sends a create and waits for no answer.
pub fn send_create(client: &mut ZooKeeper, path: &str) {
    send_create_with_flags(client, path, 0);
}

pub fn send_create_ephemeral(client: &mut ZooKeeper, path: &str) {
    send_create_with_flags(client, path, 1);
}

fn send_create_with_flags(client: &mut ZooKeeper, path: &str, flags: i32) {
    let request = CreateRequest {
        path: path.into(),
        data: Some(b"lost".as_slice().into()),
        acl: Acl::open_unsafe(),
        flags,
    };
    client.send(OpCode::Create, &request).unwrap();
}

/// Starts 3 and 2, then the rest: 3 leads.
pub fn start_with_leader_3(cluster: &mut Cluster) {
    cluster.spawn_quorum_of(3);
    cluster.await_leader(&[3]);
    cluster.start_all();
}

/// Leaves a transaction in the log of the leader 3 that nobody else has: 1 and 2 are paused while
/// it is sent, and killed before they can read it. 3 is killed as well; 1 and 2 run again.
pub fn leave_uncommitted_txn_in_3(cluster: &mut Cluster, path: &str) {
    let mut client = cluster.node(3).session();
    let before = cluster.await_same_zxid(&[1, 2, 3]);
    for id in [1, 2] {
        cluster.node(id).pause();
    }
    send_create(&mut client, path);
    cluster.await_that("the leader has logged what nobody else has", || {
        (cluster.node(3).restored().zxid > before).then_some(())
    });
    for id in [1, 2, 3] {
        cluster.node_mut(id).kill();
    }
    assert!(cluster.node(3).restored().tree.node(path).is_some());
    for id in [1, 2] {
        assert!(cluster.node(id).restored().tree.node(path).is_none());
        cluster.spawn(id);
    }
}

/// Waits until all servers have the same zxid, ends them in order, and compares what their disks
/// hold. Returns the zxid.
pub fn stop_and_compare(cluster: &mut Cluster) -> Zxid {
    let ids: Vec<usize> = cluster.ids().collect();
    // Without a transaction in the new epoch servers differ by whether they have noticed it.
    retry(cluster, &ids, |client| client.set("/", Some(b"compared"), -1));
    let zxid = cluster.await_same_logs(&ids);
    cluster.stop_all();
    let restored: Vec<_> = ids.iter().map(|id| cluster.node(*id).restored()).collect();
    let first = restored.iter().min_by_key(|one| one.zxid).unwrap();
    for (id, one) in ids.iter().zip(&restored) {
        // A session that a client has left may expire between the stops of two servers.
        let has_expiry =
            first.zxid >= zxid && one.zxid > first.zxid && one.sessions < first.sessions;
        let before_expiry = has_expiry.then(|| cluster.node(*id).restored_up_to(Some(first.zxid)));
        let one = before_expiry.as_ref().unwrap_or(one);
        // Counter 0 is a leader's beginning and no transaction: only a snapshot may tell of it.
        if zxid.counter() != 0 {
            assert_eq!(one.zxid, first.zxid, "server {id}: {}", cluster.report());
        }
        assert_eq!(
            (one.digest, one.nodes, one.sessions),
            (first.digest, first.nodes, first.sessions),
            "server {id}: {}",
            cluster.report()
        );
    }
    zxid
}

/// The request that makes these lines, separated by commas, the configuration.
pub fn new_members(lines: &str) -> ReconfigRequest {
    ReconfigRequest {
        joining_servers: None,
        leaving_servers: None,
        new_members: Some(lines.to_owned()),
        cur_config_id: Zxid::NONE,
    }
}

/// The lines of a configuration in which all servers are members, and these have a vote.
pub fn lines(cluster: &Cluster, voters: &[usize]) -> String {
    let role = |id| if voters.contains(&id) { "participant" } else { "observer" };
    cluster.ids().map(|id| cluster.node(id).line(role(id))).collect::<Vec<_>>().join(",")
}

/// The text of the server's active configuration.
fn active_config(node: &Node) -> Option<String> {
    let conf = node.word("conf")?;
    Some(conf.split_once("membership: \n")?.1.to_owned())
}

/// The version in the text of a configuration.
pub fn version(config: &str) -> Option<Zxid> {
    Zxid::from_hex(config.trim_end().rsplit_once("version=")?.1)
}

/// Waits until all servers have the same active configuration.
pub fn await_same_members(cluster: &Cluster) -> String {
    cluster.await_that("the same members everywhere", || {
        let configs: Option<Vec<String>> =
            cluster.ids().map(|id| active_config(cluster.node(id))).collect();
        let configs = configs?;
        let first = version(&configs[0])?;
        configs.iter().all(|one| version(one) == Some(first)).then(|| configs[0].clone())
    })
}

/// As [`reconfigure`], for a moment in which a Java server may be synchronising. That server overlooks a
/// reconfiguration that is committed after another transaction between NEWLEADER and UPTODATE: it
/// applies it to its tree, and keeps its old members (`Learner.syncWithLeader` looks only at the first
/// transaction that it has not logged). So this asks again if that has happened.
pub fn reconfigure_beside_java(cluster: &Cluster, through: &[usize], lines: &str) {
    reconfigure(cluster, through, lines);
    let version_of = |id| version(&active_config(cluster.node(id))?);
    cluster.await_that("Java's servers have the new members", || {
        let versions: Option<Vec<Zxid>> = cluster.ids().map(version_of).collect();
        let newest = versions?.into_iter().max()?;
        for id in cluster.ids().filter(|id| cluster.node(*id).target() == Target::Java) {
            let has_applied = cluster.node(id).zxid()? >= newest;
            if version_of(id)? < newest {
                if has_applied {
                    reconfigure(cluster, through, lines);
                }
                return None;
            }
        }
        Some(())
    });
}

/// A file beside another one.
pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

/// The log file that a server writes to, once it has logged something in its present role.
pub fn newest_log(node: &Node) -> PathBuf {
    let files = fs::read_dir(node.version_dir()).unwrap().map(|entry| entry.unwrap().path());
    let zxid = |path: &PathBuf| {
        let name = path.file_name()?.to_str()?.strip_prefix("log.")?;
        i64::from_str_radix(name, 16).ok()
    };
    files.max_by_key(zxid).unwrap()
}

/// Makes these lines the configuration, and asks again until that is so: the connection may end before
/// the answer comes, and a server may need a moment until it counts as synchronised.
pub fn reconfigure(cluster: &Cluster, through: &[usize], lines: &str) {
    let request = new_members(lines);
    let mut attempt = 0;
    cluster.await_that(&format!("the members are {lines}"), || {
        attempt += 1;
        let mut client = cluster.node(through[attempt % through.len()]).try_client(20_000).ok()?;
        match client.reconfigure(&request) {
            Ok(_) => Some(()),
            Err(ClientError::Code(code)) => {
                let is_early = [Code::NewConfigNoQuorum, Code::ReconfigInProgress].contains(&code);
                assert!(is_early, "{code:?}: {}", cluster.report());
                None
            }
            Err(_) => None,
        }
    });
}

/// Repeats a request on new connections until a server takes it.
pub fn retry<T>(
    cluster: &Cluster,
    ids: &[usize],
    mut request: impl FnMut(&mut ZooKeeper) -> Result<T, ClientError>,
) -> T {
    let mut attempt = 0;
    cluster.await_that("a server takes the request", || {
        attempt += 1;
        let mut client = cluster.node(ids[attempt % ids.len()]).try_client(20_000).ok()?;
        request(&mut client).ok()
    })
}

/// Runs an operator's command in a directory, and returns its output.
pub fn shell(dir: &Path, line: &str) -> String {
    Outcome::of(Command::new("sh").args(["-c", line]).current_dir(dir)).done()
}

/// Waits for the marker of a server's first sync, which a quorum of others may precede.
pub fn await_marker(cluster: &Cluster, id: usize) {
    let has_marker = || shell(&cluster.node(id).version_dir(), "ls").contains("syncedTo.");
    cluster.await_that("the marker", || has_marker().then_some(()));
}

/// Creates `parent` with so many children.
pub fn create_children(client: &mut ZooKeeper, parent: &str, count: usize) {
    create(client, parent, b"");
    (0..count).for_each(|n| create(client, &format!("{parent}/{n}"), b"x"));
}

/// Asks each server for the children of `parent`.
pub fn assert_children(cluster: &Cluster, parent: &str, count: usize) {
    for id in cluster.ids() {
        let found = retry(cluster, &[id], |client| match client.exists(parent, false)? {
            Some(stat) => Ok(stat.num_children as usize),
            None => Ok(0),
        });
        assert_eq!(found, count, "{parent} at server {id}\n{}", cluster.report());
    }
}

/// Kills all servers at once, and starts these in their place.
pub fn kill_all_and_start(cluster: &mut Cluster, target: Target) {
    cluster.ids().for_each(|id| cluster.node(id).strike());
    for id in cluster.ids() {
        cluster.node_mut(id).await_end();
        cluster.node_mut(id).set_target(target);
    }
    cluster.start_all();
}
