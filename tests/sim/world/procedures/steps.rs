//! The steps that procedures share. A server is named by its key in [`Ensemble::servers`].

use std::ffi::OsString;
use std::process::ExitCode;

use zabkeeper::client::{ClientError, ZooKeeper, four_letter_word};
use zabkeeper::inspect::{doctor, membership_tool};
use zabkeeper::proto::Zxid;
use zabkeeper::proto::messages::ReconfigRequest;

use crate::kernel::process::{self, End, ProcessId};
use crate::kernel::trace::{count, fail, note};
use crate::kernel::{self, Nanos, duration, scheduler};
use crate::world::ensemble::Ensemble;
use crate::world::members::{Line, Members, Sid};
use crate::world::nemesis::Nemesis;
use crate::world::server::Server;
use crate::world::{probe, progress};

/// Whole paths with their content.
pub type Files = Vec<(String, Vec<u8>)>;

/// The members, or the standalone server.
pub fn members(ensemble: &Ensemble) -> Vec<Sid> {
    if ensemble.settings.is_standalone() { vec![1] } else { ensemble.members.ids() }
}

pub fn without(sids: &[Sid], left_out: &[Sid]) -> Vec<Sid> {
    sids.iter().copied().filter(|sid| !left_out.contains(sid)).collect()
}

pub fn shuffled_voters(ensemble: &mut Ensemble) -> Vec<Sid> {
    let mut voters = ensemble.members.voters();
    ensemble.rng.shuffle(&mut voters);
    voters
}

pub fn start(ensemble: &mut Ensemble, sids: &[Sid]) {
    sids.iter().for_each(|sid| ensemble.server(*sid).is_enabled = true);
    ensemble.wait(0);
}

pub fn stop(ensemble: &mut Ensemble, sids: &[Sid]) {
    sids.iter().for_each(|sid| ensemble.disable(*sid));
}

/// Waits until the members that were not needed for the last write have synced it too.
pub fn settle(ensemble: &mut Ensemble) {
    ensemble.wait(ensemble.settings.tick / 2);
}

/// At times a random fault begins, and is repaired.
pub fn disturb(ensemble: &mut Ensemble) {
    if ensemble.rng.is_one_in(3) {
        let (before, during) = (ensemble.rng.skewed(ensemble.settings.tick), ensemble.rng.below(4));
        ensemble.wait(before);
        Nemesis::new(&mut ensemble.rng, &[]).strike(ensemble);
        ensemble.wait(ensemble.settings.ticks(during));
        ensemble.repair(|_, _| true);
    }
}

/// Asks until `is_done` says so. Returns false if it has not after `timeout`.
pub fn poll(
    ensemble: &mut Ensemble,
    timeout: Nanos,
    mut is_done: impl FnMut(&mut Ensemble) -> bool,
) -> bool {
    let start = kernel::now();
    while !is_done(ensemble) {
        if kernel::now() - start > timeout {
            return false;
        }
        ensemble.wait(ensemble.settings.tick / 2 + (kernel::now() - start) / 8);
    }
    true
}

/// `what` must happen within the bound of progress.
pub fn expect(ensemble: &mut Ensemble, what: &str, is_done: impl FnMut(&mut Ensemble) -> bool) {
    note!("CHECK that {what}");
    if !poll(ensemble, progress::bound(&ensemble.settings), is_done) {
        fail("procedure", &format!("expected that {what}"));
    }
}

/// Whether it says that it has a role in a quorum. Unlike a session, asking writes nothing.
pub fn has_role(ensemble: &Ensemble, sid: Sid) -> bool {
    let timeout = duration(ensemble.settings.tick);
    let answer = four_letter_word(ensemble.servers[&sid].address(), "srvr", timeout);
    answer.is_ok_and(|text| text.contains("Mode: ") && !text.contains("Mode: read-only"))
}

pub fn leader(ensemble: &mut Ensemble) -> Sid {
    let mut leader = None;
    expect(ensemble, "a server leads", |ensemble| {
        leader = probe::leader(ensemble);
        leader.is_some()
    });
    leader.unwrap()
}

/// Runs `work` in new sessions at these servers until it succeeds, which it must within the bound.
pub fn retry<T: Send + 'static>(
    ensemble: &mut Ensemble,
    sids: &[Sid],
    work: impl Fn(&mut ZooKeeper) -> Result<T, ClientError> + Send + 'static,
) -> T {
    let (mut servers, settings) = (ensemble.addresses(sids.iter().copied()), &ensemble.settings);
    ensemble.rng.shuffle(&mut servers);
    let (start, tick, bound) = (kernel::now(), settings.tick, progress::bound(settings));
    let timeout = duration(settings.ticks(settings.sync_limit + 2));
    let result = ensemble.run(move || {
        loop {
            match probe::in_session(servers[0], timeout, &work) {
                Err(_) if kernel::now() - start < bound => servers.rotate_left(1),
                result => return result,
            }
            scheduler::sleep(tick / 4 + (kernel::now() - start) / 16);
        }
    });
    result.unwrap_or_else(|error| fail("progress", &format!("none of {sids:?} serves: {error}")))
}

/// None of these servers may take a write, for longer than an election takes.
pub fn expect_no_write(ensemble: &mut Ensemble, sids: &[Sid]) {
    note!("CHECK that none of {sids:?} takes a write");
    let (servers, tick) = (ensemble.addresses(sids.iter().copied()), ensemble.settings.tick);
    let is_taken = |server: &_| probe::write(*server, duration(tick)).is_ok();
    if poll(ensemble, 3 * tick + kernel::SECOND, |_| servers.iter().any(is_taken)) {
        fail("procedure", &format!("{sids:?} are no quorum, and have taken a write"));
    }
}

/// Starts a server that must end with `code`. It then stays down.
pub fn expect_exit(ensemble: &mut Ensemble, sid: Sid, code: u8) {
    ensemble.server(sid).expected_exit = Some(code);
    start(ensemble, &[sid]);
    let what = format!("zk{sid} exits with {code}");
    expect(ensemble, &what, |ensemble| !ensemble.server(sid).is_enabled);
}

/// Starts `zabkeeper` with these arguments on a server's host.
pub fn spawn_tool(ensemble: &mut Ensemble, sid: Sid, line: &str) -> ProcessId {
    note!("TOOL on zk{sid}: zabkeeper {line}");
    count("runs of tools");
    let mut args: Vec<String> = line.split(' ').map(str::to_owned).collect();
    let (name, flags) = (args.remove(0), ensemble.settings.flags.clone());
    let host = ensemble.servers[&sid].host;
    kernel::with(|kernel| kernel.hosts[host].has_power = true);
    process::spawn(host, move || match &*name {
        "membership" => membership_tool::run([args, flags].concat()).value(),
        "doctor" => doctor::run([args, flags].concat()).value(),
        _ => {
            let code = zabkeeper::tools::run(&name, args.into_iter().map(OsString::from));
            (0..=u8::MAX).find(|value| code == Some(ExitCode::from(*value))).expect("a tool")
        }
    })
}

/// Runs it, and returns its end; none if that takes longer than the bound of progress.
pub fn run_tool(ensemble: &mut Ensemble, sid: Sid, line: &str) -> Option<End> {
    let process = spawn_tool(ensemble, sid, line);
    process::wait(process, progress::bound(&ensemble.settings))
}

/// Runs it, and it must exit with `code`.
pub fn tool(ensemble: &mut Ensemble, sid: Sid, line: &str, code: u8) {
    let end = run_tool(ensemble, sid, line);
    if end != Some(End::Exited(code)) {
        fail("procedure", &format!("`{line}` on zk{sid} ends with {end:?}, not with {code}"));
    }
}

/// Everything below `version-2`.
pub fn data_files(ensemble: &Ensemble, sid: Sid) -> Files {
    let files = |dir: &String| ensemble.servers[&sid].disk(|disk| disk.files(dir));
    ensemble.settings.data_dirs().iter().flat_map(files).collect()
}

pub fn put_files(ensemble: &Ensemble, sid: Sid, files: &Files) {
    ensemble.servers[&sid]
        .disk(|disk| files.iter().for_each(|(path, bytes)| disk.put(path, bytes)));
}

/// The zxid of a file that a start would read, if its name begins with `kind` and a dot.
pub fn zxid_of(path: &str, kind: &str) -> Option<Zxid> {
    let (_, rest) = path.split_once(&format!("version-2/{kind}."))?;
    Zxid::from_hex(rest.split('.').next()?)
}

pub fn find(bytes: &[u8], text: &str) -> Option<usize> {
    bytes.windows(text.len()).position(|window| window == text.as_bytes())
}

/// Stops a server, and removes its data.
pub fn empty(ensemble: &mut Ensemble, sid: Sid) {
    ensemble.disable(sid);
    note!("empties zk{sid}");
    for dir in ensemble.settings.data_dirs() {
        ensemble.server(sid).disk(|disk| disk.delete(&dir));
    }
    crate::world::monitor::on_lost_disk(sid);
}

/// Adds the host `zkN`, unless it is there.
pub fn add_host(ensemble: &mut Ensemble, sid: Sid) {
    let Ensemble { servers, settings, rng, .. } = ensemble;
    servers.entry(sid).or_insert_with(|| Server::new(sid, settings, rng));
}

/// Adds another host with the id `sid` in its `myid`, and returns its key.
pub fn add_namesake(ensemble: &mut Ensemble, sid: Sid) -> Sid {
    let key = sid + 100;
    add_host(ensemble, key);
    ensemble.server(key).disk(|disk| disk.put("/zk/data/myid", format!("{sid}\n")));
    key
}

/// Starts a new server as the manual says, and returns its id and the list that it was given.
pub fn start_joiner(ensemble: &mut Ensemble) -> (Sid, Members) {
    let sid = (1..).find(|sid| !ensemble.servers.contains_key(sid)).unwrap();
    add_host(ensemble, sid);
    ensemble.settings.last_sid = sid;
    let mut listed = ensemble.members.clone();
    let spelling = listed.lines.values().next().unwrap().spelling;
    listed.lines.insert(sid, Line::new(false, spelling));
    ensemble.servers[&sid].configure(&ensemble.settings, &listed);
    start(ensemble, &[sid]);
    expect(ensemble, "the new server has a role", |ensemble| has_role(ensemble, sid));
    (sid, listed)
}

pub fn reconfig_request(members: &Members) -> ReconfigRequest {
    ReconfigRequest {
        joining_servers: None,
        leaving_servers: None,
        new_members: Some(members.text().join(",")),
        cur_config_id: Zxid(-1),
    }
}

/// Changes the members, and waits until all have them.
pub fn reconfigure(ensemble: &mut Ensemble, new: Members) {
    let (request, old) = (reconfig_request(&new), ensemble.members.ids());
    note!("RECONFIG {request:?}");
    let leaving = without(&old, &new.ids());
    ensemble.proposed.push(new.clone());
    retry(ensemble, &without(&old, &leaving), move |client| client.reconfigure(&request));
    (ensemble.members, ensemble.proposed) = (new, Vec::new());
    stop(ensemble, &leaving);
    progress::check_all(ensemble);
    settle(ensemble);
}
