//! An operator who adds, removes, promotes and moves members while faults go on.
//!
//! Each request names the version that it changes. So of those without an answer at most one can
//! take effect, and a newer version says which.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::mpsc;
use std::thread::JoinHandle;
use std::time::Duration;

use zabkeeper::client::{ClientError, ZooKeeper, four_letter_word};
use zabkeeper::proto::Zxid;
use zabkeeper::proto::messages::ReconfigRequest;

use super::ensemble::{Ensemble, background};
use super::fault::Fault;
use super::members::{Line, Members, Sid, Spelling};
use super::{nemesis, probe, progress};
use crate::kernel::trace::{count, fail, note};
use crate::kernel::{self, duration};

/// The members that a server has shown, with their version.
type Shown = (Zxid, BTreeSet<String>);

#[derive(Default)]
pub struct Operator {
    /// That of [`Ensemble::members`]; none before it was first read.
    version: Option<Zxid>,
    requests: Vec<JoinHandle<Result<(), ClientError>>>,
}

impl Operator {
    /// Sends a request, and does not wait for its answer.
    pub fn change_members(&mut self, ensemble: &mut Ensemble) {
        let sid = ensemble.rng.pick(&ensemble.members.ids());
        let server = ensemble.servers[&sid].address();
        if !self.refresh(ensemble, server) {
            return;
        }
        let (old, new) = (ensemble.members.clone(), choose_change(ensemble));
        // If no member keeps its address, a start after a crash asks whose data these are.
        let stays = |(sid, line): (&Sid, &Line)| {
            let address = |line: &Line| (line.spelling, line.election_port);
            old.lines.get(sid).map(address) == Some(address(line))
        };
        if new == old || !new.lines.iter().any(stays) {
            return;
        }
        let leaves = |sid: &Sid| !new.lines.get_key_value(sid).is_some_and(stays);
        ensemble.has_moved_a_quorum |=
            old.is_quorum(&old.ids().into_iter().filter(leaves).collect());
        for sid in new.ids().into_iter().filter(|sid| !old.contains(*sid)) {
            start_joiner(ensemble, sid, new.lines[&sid]);
        }
        for sid in old.ids().into_iter().filter(|sid| !new.contains(*sid)) {
            ensemble.server(sid).may_be_removed = true;
            ensemble.joiners.remove(&sid);
        }
        let request = request(&old, &new, self.version.unwrap(), ensemble.rng.is_one_in(3));
        note!("RECONFIG {request:?}");
        count("requests to change the members");
        ensemble.proposed.push(new);
        let timeout = timeout(ensemble);
        let is_aimed_at = !ensemble.rng.is_one_in(4);
        let leader = is_aimed_at.then(|| probe::leader(ensemble)).flatten();
        // Long enough for the first fault to come between the session and the request.
        let delay = if is_aimed_at { ensemble.settings.tick / 3 } else { 0 };
        let (has_session, session) = mpsc::channel();
        self.requests.push(background(move || {
            let result = probe::in_session(server, timeout, |client| {
                let _ = has_session.send(()); // Nobody may wait for it.
                kernel::scheduler::sleep(delay);
                client.reconfigure(&request)
            });
            note!("RECONFIG ends: {:?}", result.as_ref().map(|(_, stat)| stat.mzxid));
            result.map(drop)
        }));
        let limit = ensemble.settings.ticks(4);
        if is_aimed_at && ensemble.wait_until(limit, || session.try_recv().is_ok()) {
            nemesis::strike_at_reconfig(ensemble, leader);
        }
    }

    /// Finds out which members count, after the faults have ended.
    pub fn finish(mut self, ensemble: &mut Ensemble) {
        ensemble.repair(|_, _| true);
        for request in std::mem::take(&mut self.requests) {
            let _ = ensemble.run(|| request.join()); // The members show the result.
        }
        let deadline = kernel::now() + progress::bound(&ensemble.settings);
        for sid in ensemble.enabled().into_iter().cycle() {
            if ensemble.proposed.is_empty()
                || self.refresh(ensemble, ensemble.servers[&sid].address())
            {
                break;
            }
            if kernel::now() > deadline {
                super::excuses::end_if_members_are_undecided(ensemble);
                fail("progress", "no server shows the members, and there are no faults");
            }
            ensemble.wait(ensemble.settings.tick / 2);
        }
        ensemble.proposed.clear();
        stop_others(ensemble);
    }

    /// Reads the members from a server. Returns false if it does not answer.
    fn refresh(&mut self, ensemble: &mut Ensemble, server: SocketAddr) -> bool {
        let timeout = timeout(ensemble);
        let Ok((version, lines)) =
            ensemble.run(move || probe::in_session(server, timeout, read_members))
        else {
            return false;
        };
        let is_shown = |members: &&Members| lines == BTreeSet::from_iter(members.text());
        let known = self.version.replace(version);
        let shown = match ensemble.proposed.iter().find(is_shown) {
            _ if is_shown(&&ensemble.members) && known.is_none_or(|known| known == version) => {
                return true;
            }
            Some(shown) if known.is_some_and(|known| known < version) => shown.clone(),
            _ => {
                let expected = (known, &ensemble.members, &ensemble.proposed);
                fail(
                    "members",
                    &format!(
                        "{server} shows {lines:?} of {version:?}; known and proposed are {expected:?}"
                    ),
                )
            }
        };
        count("changes of the members");
        (ensemble.members, ensemble.proposed) = (shown, Vec::new());
        if ensemble.rng.is_one_in(2) {
            stop_others(ensemble);
        }
        true
    }
}

/// An observer hears of its promotion first from a voter that looks for a leader, and only then from
/// its master. It must still change its role.
pub fn promote_a_slow_observer(ensemble: &mut Ensemble) {
    let (old, tick) = (ensemble.members.clone(), ensemble.settings.tick);
    let Some(observer) = old.observers().pop() else { return };
    if old.voters().len() < 3 || ensemble.settings.has_java {
        return;
    }
    progress::check_all(ensemble);
    let Some(leader) = probe::leader(ensemble) else { return };
    let (mut operator, server) = (Operator::default(), ensemble.servers[&leader].address());
    if !operator.refresh(ensemble, server) {
        return;
    }
    count("promotions of a slow observer");
    let (mut new, mut voters) = (old.clone(), old.voters());
    new.lines.get_mut(&observer).unwrap().is_voter = true;
    let request = request(&old, &new, operator.version.unwrap(), false);
    note!("RECONFIG {request:?}");
    ensemble.proposed.push(new);
    voters.retain(|sid| *sid != leader);
    let restarted = ensemble.rng.pick(&voters);
    for sid in old.voters().into_iter().filter(|sid| *sid != restarted) {
        ensemble.inject(Fault::SlowLink(sid, observer, tick), 2 * tick);
    }
    let timeout = timeout(ensemble);
    let reconfigure = move |client: &mut ZooKeeper| client.reconfigure(&request).map(drop);
    // The members show the result.
    let _ = ensemble.run(move || probe::in_session(server, timeout, reconfigure));
    ensemble.inject(Fault::Killed(restarted), 0);
    ensemble.wait(2 * tick);
    operator.finish(ensemble);
    let (server, bound) =
        (ensemble.servers[&observer].address(), progress::bound(&ensemble.settings));
    let has_vote = || {
        let answer = four_letter_word(server, "srvr", duration(tick)).unwrap_or_default();
        answer.contains("Mode: follower") || answer.contains("Mode: leader")
    };
    if ensemble.members.lines[&observer].is_voter && !ensemble.wait_until(bound, has_vote) {
        fail("role-of-members", &format!("zk{observer} was promoted, and does not follow"));
    }
}

fn timeout(ensemble: &Ensemble) -> Duration {
    duration(ensemble.settings.ticks(4))
}

fn read_members(client: &mut ZooKeeper) -> Result<Shown, ClientError> {
    client.sync("/")?;
    let (data, _) = client.get("/zookeeper/config", false)?;
    let text = String::from_utf8_lossy(data.as_deref().unwrap_or(&[])).replace(";0.0.0.0:", ";");
    let (lines, version) = text.rsplit_once("version=").expect("a version");
    Ok((Zxid::from_hex(version.trim()).unwrap(), lines.lines().map(str::to_owned).collect()))
}

fn stop_others(ensemble: &mut Ensemble) {
    for sid in ensemble.enabled() {
        if !ensemble.members.contains(sid) && !ensemble.settings.is_standalone() {
            ensemble.disable(sid);
        }
    }
}

/// One or two changes. At least one voter stays.
fn choose_change(ensemble: &mut Ensemble) -> Members {
    let (rng, mut members) = (&mut ensemble.rng, ensemble.members.clone());
    let spelling = members.lines.values().next().unwrap().spelling;
    for _ in 0..rng.pick(&[1, 1, 2, 3]) {
        let sid = rng.between(1, ensemble.settings.last_sid.into()) as Sid;
        let is_last_voter = members.voters() == [sid];
        let Some(line) = members.lines.get_mut(&sid) else {
            members.lines.insert(sid, Line::new(!rng.is_one_in(3), spelling));
            continue;
        };
        match rng.below(7) {
            0 | 1 if !is_last_voter => drop(members.lines.remove(&sid)),
            2 | 3 if !is_last_voter => line.is_voter = !line.is_voter,
            4 => line.quorum_port += 1,
            5 => line.election_port += 1,
            6 if spelling != Spelling::Addresses => {
                line.spelling =
                    rng.pick(&[Spelling::Address, Spelling::ShortName, Spelling::FullName]);
            }
            _ => {}
        }
    }
    members
}

/// As the manual says: with the present members, and itself as an observer.
fn start_joiner(ensemble: &mut Ensemble, sid: Sid, line: Line) {
    if ensemble.proposed.iter().any(|members| members.contains(sid)) {
        return; // It may be a member already.
    }
    ensemble.disable(sid);
    let mut members = ensemble.members.clone();
    members.lines.insert(sid, Line { is_voter: false, ..line });
    ensemble.servers[&sid].configure(&ensemble.settings, &members);
    ensemble.joiners.insert(sid, members);
    ensemble.server(sid).is_enabled = true;
    let time = ensemble.rng.below(ensemble.settings.ticks(2));
    ensemble.wait(time);
}

fn request(old: &Members, new: &Members, version: Zxid, is_whole_list: bool) -> ReconfigRequest {
    let list = |items: Vec<String>| Some(items.join(",")).filter(|text| !text.is_empty());
    let joining = new.lines.iter().filter(|(sid, line)| old.lines.get(sid) != Some(line));
    let joining = list(joining.map(|(sid, line)| line.text(*sid)).collect());
    let leaving = old.ids().into_iter().filter(|sid| !new.contains(*sid));
    let leaving = list(leaving.map(|sid| sid.to_string()).collect());
    let (joining_servers, leaving_servers, new_members) =
        if is_whole_list { (None, None, list(new.text())) } else { (joining, leaving, None) };
    ReconfigRequest { joining_servers, leaving_servers, new_members, cur_config_id: version }
}
