//! Histories that part or lag, so that logs must be cut, replaced or filled. The monitor has the rules.

use zabkeeper::proto::OpCode;
use zabkeeper::proto::messages::SetDataRequest;

use super::{LASTING, LONG_TIMEOUT, Roles};
use crate::kernel::host::PlannedCrash;
use crate::kernel::rng::Rng;
use crate::kernel::trace::{count, fail};
use crate::kernel::{self, MILLISECOND, SECOND, duration};
use crate::world::admin::Admin;
use crate::world::ensemble::Ensemble;
use crate::world::fault::Fault;
use crate::world::members::Sid;
use crate::world::procedures::steps;
use crate::world::settings::Settings;
use crate::world::{log, nemesis, probe, progress, rare};

const TRUNC_LINE: &str = "Truncating log";

pub fn settings(rng: &mut Rng) -> Settings {
    let mut settings = Settings::usual_with(rng.pick(&[3, 3, 3, 5]), 0);
    for option in ["txnLogSizeLimitInKb=2", "commitLogCount=1", "snapCount=10"] {
        settings.options.extend(rng.is_one_in(2).then(|| option.to_owned()));
    }
    settings.data_log_dir = rng.pick(&["/zk/data", "/zk/log"]);
    settings.has_read_only_mode = rng.is_one_in(2);
    settings.flags.push(format!("-Dreadonlymode.enabled={}", settings.has_read_only_mode));
    settings
}

/// A leader returns with writes that nobody else has, perhaps in several logs and in a snapshot. Its
/// power fails while it cuts them off, or right after that.
pub fn cut_a_log(ensemble: &mut Ensemble, Roles { leader, followers }: &Roles) {
    let mut zk = probe::lock_holder(ensemble, *leader, LONG_TIMEOUT);
    ensemble.wait(50 * MILLISECOND);
    nemesis::cut_from_servers(ensemble, *leader, LASTING);
    for _ in 0..ensemble.rng.between(1, 6) {
        let data = Some(vec![7; ensemble.rng.index(3000)].into());
        zk.send(OpCode::SetData, &SetDataRequest { path: "/".into(), data, version: -1 }).unwrap();
        ensemble.wait(20 * MILLISECOND);
    }
    nemesis::reset_links(ensemble, *leader);
    await_roles(ensemble, followers);
    if ensemble.settings.has_read_only_mode {
        // After a start its tree has all of its log. Java takes such a snapshot by itself.
        let since = kernel::now();
        ensemble.inject(Fault::Killed(*leader), 0);
        steps::expect(ensemble, "the read-only server takes a snapshot", |ensemble| {
            let admin = Admin::of(ensemble, *leader);
            log::has_logged(*leader, since, "Read-only server started")
                && admin.command("GET", "snapshot?streaming=false", &[]).is_ok()
        });
        // Java leaves no end mark. With one, the snapshot would count as committed, and stop the cut.
        for (path, _) in steps::data_files(ensemble, *leader) {
            if path.contains("/syncedTo.") {
                ensemble.server(*leader).disk(|disk| disk.delete(&path));
            }
        }
    }
    if ensemble.rng.is_one_in(2) {
        ensemble.inject(Fault::Killed(*leader), 0);
    }
    let since = kernel::now();
    ensemble.repair(|_, _| true);
    crash_after(ensemble, *leader, TRUNC_LINE);
    await_roles(ensemble, &[*leader]);
    if ensemble.rng.is_one_in(2) {
        progress::check_all(ensemble);
    } else if log::has_logged(*leader, since, TRUNC_LINE) {
        count(rare::POWER_FAILURE_AT_CUT);
    }
    ensemble.enabled().into_iter().for_each(|sid| ensemble.inject(Fault::PowerOff(sid), 0));
    if steps::retry(ensemble, &[*leader], |zk| zk.get("/", false)).1.data_length > 0 {
        fail("cut-is-durable", &format!("zk{leader} has a write again that was cut off"));
    }
}

/// Changing quorums serve for a moment each. An epoch stays empty, or gets a write, or one that only
/// its leader has.
pub fn short_epochs(ensemble: &mut Ensemble, _: &Roles) {
    let all = ensemble.members.ids();
    for _ in 0..ensemble.rng.between(4, 8) {
        let leader = steps::leader(ensemble);
        match ensemble.rng.below(5) {
            0 => progress::expect_write(ensemble, &[leader].into()),
            1 | 2 => {
                nemesis::cut_from_servers(ensemble, leader, LASTING);
                // The new session is a transaction, and gets no answer.
                let _ = probe::session(ensemble.servers[&leader].address(), duration(SECOND / 20));
            }
            _ => {}
        }
        all.iter().for_each(|sid| ensemble.inject(Fault::PowerOff(*sid), LASTING));
        steps::stop(ensemble, &all);
        ensemble.repair(|_, _| true);
        kernel::with(|kernel| kernel.hosts.iter_mut().for_each(|host| host.has_power = true));
        let mut quorum = steps::shuffled_voters(ensemble);
        if ensemble.rng.is_one_in(2) {
            quorum.sort_by_key(|sid| *sid == leader);
        }
        quorum.truncate(all.len() / 2 + 1);
        let line = ensemble.rng.pick(&[TRUNC_LINE, "Getting a snapshot"]);
        crash_after(ensemble, quorum[0], line);
        // This leaves half a synchronisation in memory.
        ensemble.inject(Fault::ResetAt(quorum[1], "Getting a snapshot"), LASTING);
        steps::start(ensemble, &quorum);
        await_roles(ensemble, &quorum);
        ensemble.repair(|_, _| true);
    }
    steps::start(ensemble, &all);
}

/// Two followers miss the start of an epoch. One returns, perhaps crashes in its DIFF, and then passes
/// that history on as the leader.
pub fn catch_up(ensemble: &mut Ensemble, Roles { leader, followers }: &Roles) {
    let (first, second) = (followers[0], followers[1]);
    steps::stop(ensemble, &[first, second]);
    ensemble.inject(Fault::Killed(*leader), 0);
    progress::expect_write(ensemble, &[*leader].into());
    crash_after(ensemble, first, "Getting a diff");
    steps::start(ensemble, &[first]);
    progress::expect_write(ensemble, &[first].into());
    ensemble.repair(|_, _| true);
    let leader = steps::leader(ensemble);
    let admin = Admin::of(ensemble, leader);
    // It is refused if the crash has only just come.
    let _ = ensemble.run(move || admin.transfer_leadership(Some(first)));
    steps::start(ensemble, &[second]);
}

fn crash_after(ensemble: &mut Ensemble, sid: Sid, line: &'static str) {
    let crash =
        PlannedCrash { calls_left: ensemble.rng.below(50), counts_sends: false, cuts_power: true };
    ensemble.inject(Fault::CrashAfter(sid, line, crash), LASTING);
}

/// Without a write, after which a leader would send a snapshot in place of TRUNC.
pub fn await_roles(ensemble: &mut Ensemble, sids: &[Sid]) {
    ensemble.wait(SECOND / 2);
    steps::expect(ensemble, &format!("{sids:?} have roles"), |ensemble| {
        sids.iter().all(|sid| steps::has_role(ensemble, *sid))
    });
}
