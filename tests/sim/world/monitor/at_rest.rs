//! The end of a run, without faults and load: the members agree, and have leaked nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use zabkeeper::client::four_letter_word;
use zabkeeper::proto::Zxid;

use super::{Verdict, require};
use crate::kernel::trace::{count, fail, note};
use crate::kernel::{self, duration};
use crate::world::ensemble::Ensemble;
use crate::world::members::{Members, Sid};
use crate::world::{log, progress};

/// Parts of the lines that a server logs if its tree is not what a transaction or its leader says.
const WRONG_TREE: [&str; 3] =
    ["digest mismatch", "Digests are not matching", "differs from that of"];

/// After a late hand-over the leader shows the start of its epoch, until the next write.
const EMPTY_EPOCH: &str = "same-zxid";

/// Those of a server's locks, log, client port, signals and connection to its leader.
const OTHER_DESCRIPTORS_MAX: usize = 12;

/// Does nothing if the monitor was stopped.
pub fn check_at_rest(ensemble: &mut Ensemble) {
    if kernel::with(|kernel| kernel.observer.is_none()) {
        return;
    }
    note!("CHECK that the members agree");
    count("checks at rest");
    let mut verdict = await_agreement(ensemble);
    if verdict.as_ref().is_err_and(|(rule, _)| *rule == EMPTY_EPOCH) {
        count("checks at rest that needed a write in the leader's epoch");
        progress::check_all(ensemble);
        verdict = await_agreement(ensemble);
    }
    if let Err((rule, what)) = verdict {
        fail(rule, &what);
    }
    let voter = ensemble.members.voters().first().copied().unwrap_or(1);
    super::with(|monitor, kernel| monitor.at_rest(kernel, voter));
    // A Java-like leader puts wrong digests into its transactions.
    let parts = if ensemble.settings.has_java { &WRONG_TREE[2..] } else { &WRONG_TREE[..] };
    check_mismatches(ensemble, parts);
}

/// An excused mismatch covers what follows from it: the later lines of its server, and those of the
/// others once that server has led them with its wrong tree.
fn check_mismatches(ensemble: &Ensemble, parts: &[&str]) {
    if kernel::with(|kernel| !parts.iter().any(|part| kernel.trace.text.contains(part))) {
        return;
    }
    let mut excused = Vec::new();
    let mut states = BTreeMap::new();
    let mut has_spread = false;
    for (sid, line) in log::logged_since(0, "").into_iter().rev() {
        has_spread |= excused
            .iter()
            .any(|it| states.get(it).is_some_and(|state: &String| state.starts_with("leading")));
        if let Some((_, state)) = line.split_once("Peer state changed: ") {
            states.insert(sid, state.to_owned());
        }
        if has_spread || excused.contains(&sid) || !parts.iter().any(|part| line.contains(part)) {
            continue;
        }
        if !has_replayed_close_without_paths(ensemble, sid, &line) {
            fail("same-tree", &line);
        }
        count("excused: the replay of a closeSession without paths");
        excused.push(sid);
    }
}

/// With `closeSessionTxn.enabled=false` the log does not name the ephemeral nodes that a snapshot has missed.
/// As in Java, their parents then keep an old pzxid (ZOOKEEPER-3145).
fn has_replayed_close_without_paths(ensemble: &Ensemble, sid: Sid, mismatch: &str) -> bool {
    let zxid_after =
        |line: &str, text| Zxid::from_hex(line.split_once(text)?.1.split([',', '.']).next()?);
    let lines = log::logged_since(0, "").into_iter().filter(|it| it.0 == sid).map(|it| it.1);
    let earlier = lines.skip_while(|line| line != mismatch);
    let snapshot = earlier
        .filter(|line| line.contains("Reading snapshot"))
        .find_map(|line| zxid_after(&line, "/snapshot."));
    let replayed = snapshot.zip(zxid_after(mismatch, "on txn: 0x"));
    ensemble.settings.options.iter().any(|it| it == "closeSessionTxn.enabled=false")
        && replayed.is_some_and(|(from, to)| {
            super::session_ends().values().any(|end| from < *end && *end < to)
        })
}

/// Commits may be on their way, sessions expire, and threads end.
fn await_agreement(ensemble: &mut Ensemble) -> Verdict {
    let deadline = kernel::now() + progress::bound(&ensemble.settings);
    loop {
        let verdict = check_members(ensemble);
        if verdict.is_ok() || kernel::now() > deadline {
            return verdict;
        }
        ensemble.wait(ensemble.settings.tick / 2);
    }
}

fn check_members(ensemble: &mut Ensemble) -> Verdict {
    let members = ensemble.members.clone();
    let sids = if ensemble.settings.is_standalone() { vec![1] } else { members.ids() };
    for sid in &sids {
        check_leaks(ensemble, *sid)?;
        // After an error of the disk the file may be out of date.
        let is_pending = ensemble.servers[sid]
            .disk(|disk| disk.errors == 0 && crate::world::java::has_next(disk));
        require!(!is_pending, "same-members", "zk{sid} still has pending members");
    }
    let (addresses, timeout) = (ensemble.addresses(sids.clone()), duration(ensemble.settings.tick));
    let answers =
        ensemble.run(move || Vec::from_iter(addresses.iter().map(|one| ask(*one, timeout))));
    let (mut trees, mut leaders) = (BTreeMap::new(), Vec::new());
    for (sid, answer) in sids.iter().zip(&answers) {
        let value = |key: &str| answer.lines().find_map(|line| line.strip_prefix(key));
        let mode = value("Mode: ").unwrap_or("none");
        let is_right = roles(&members, *sid).contains(&mode);
        require!(is_right, "role-of-members", "zk{sid} has the role {mode} in {members:?}");
        leaders.extend(matches!(mode, "leader" | "standalone").then_some(sid));
        // Each has compared its digest with that of the last transaction.
        trees.insert(sid, (value("Zxid: "), value("Node count: ")));
        let lines = answer.lines().filter(|line| line.starts_with("server."));
        let shown = BTreeSet::from_iter(lines.map(|line| line.replace(";0.0.0.0:", ";")));
        let expected = members.lines.iter().map(|(sid, line)| line.text(*sid)).collect();
        require!(shown == expected, "same-members", "zk{sid} has {shown:?}, not {expected:?}");
    }
    require!(leaders.len() == 1, "role-of-members", "{leaders:?} lead");
    let is_same = BTreeSet::from_iter(trees.values()).len() == 1;
    let (zxid, nodes) = trees[leaders[0]];
    let others = BTreeSet::from_iter(trees.values().filter(|tree| tree.0 != zxid));
    let is_empty_epoch = zxid.is_some_and(|zxid| zxid.ends_with("00000000"))
        && others.len() == 1
        && trees.values().all(|tree| tree.1 == nodes);
    let rule = if is_empty_epoch { EMPTY_EPOCH } else { "same-tree" };
    require!(is_same, rule, "the last zxids and numbers of nodes are {trees:?}");
    Ok(())
}

fn ask(server: SocketAddr, timeout: Duration) -> String {
    ["srvr", "conf"]
        .map(|word| four_letter_word(server, word, timeout).unwrap_or_default())
        .concat()
}

fn roles(members: &Members, sid: Sid) -> &'static [&'static str] {
    match members.lines.get(&sid) {
        None => &["standalone"],
        Some(line) if line.is_voter => &["leader", "follower"],
        Some(_) => &["observer"],
    }
}

/// What an ended role or connection has left behind shows as one too many of its kind.
fn check_leaks(ensemble: &Ensemble, sid: Sid) -> Verdict {
    let Some(process) = ensemble.servers[&sid].process else { return Ok(()) };
    // A connection to a former member stays if its reset was lost.
    let peers = ensemble.servers.len() - 1;
    kernel::with(|kernel| {
        let (threads, host) =
            (kernel.threads_of(process), &kernel.hosts[ensemble.servers[&sid].host]);
        let mut kinds = BTreeMap::<&str, usize>::new();
        for name in &threads {
            *kinds.entry(name.split(['-', ':', '[', '(']).next().unwrap()).or_default() += 1;
        }
        let mut descriptors_max = OTHER_DESCRIPTORS_MAX;
        for (kind, count) in kinds {
            // The most threads of a kind, and the descriptors of each.
            let (count_max, descriptors) = match kind {
                "RecvWorker" | "LearnerHandler" => (peers, 1),
                "SendWorker" | "Sender" => (peers, 0),
                "QuorumConnectionThread" => (peers * host.addresses.len(), 1),
                "ListenerHandler" | "LearnerCnxAcceptor" => (host.addresses.len(), 1),
                "ParkedCnxns" => (host.cores, 2),
                "NIOWorkerThread" => (2 * host.cores, 0),
                "AdminServer" => (1, 2),
                // Only this check connects. Sessions are global or local.
                "Cnxn" | "SessionTracker" => (2, 0),
                _ => (1, 0),
            };
            require!(count <= count_max, "no-leak", "zk{sid} has {count} of {kind}: {threads:?}");
            descriptors_max += count * descriptors;
        }
        let count = kernel.descriptors_of(process);
        require!(
            count <= descriptors_max,
            "no-leak",
            "zk{sid} has {count} descriptors: {threads:?}"
        );
        Ok(())
    })
}
