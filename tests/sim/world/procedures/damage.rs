//! A voter loses its disk, or a bit of a file that it has synced.

use super::steps::{self, start, stop, without, zxid_of};
use super::{Acknowledged, Procedure, can_lose_a_voter};
use crate::kernel::trace::{count, fail, note};
use crate::world::ensemble::Ensemble;
use crate::world::members::Sid;
use crate::world::server::ZOO_CFG;

pub const DAMAGED_LOG: Procedure =
    Procedure { name: "procedures: damaged log", fits: can_lose_a_voter, steps: damage_log };

pub const DAMAGED_SNAPSHOT_OR_LOST_DISK: Procedure = Procedure {
    name: "procedures: damaged snapshot or lost disk",
    fits: can_lose_a_voter,
    steps: damage_snapshot_or_lose_disk,
};

const DAMAGED: u8 = 1;

/// A start that needs the damaged record must refuse, and not cut the log there.
fn damage_log(ensemble: &mut Ensemble, data: &mut Acknowledged) {
    let sid = steps::shuffled_voters(ensemble)[0];
    data.write(ensemble, &[sid]);
    let written = data.write(ensemble, &[sid]);
    steps::settle(ensemble);
    stop(ensemble, &[sid]);
    let files = steps::data_files(ensemble, sid);
    let newest_snapshot = files.iter().filter_map(|(path, _)| zxid_of(path, "snapshot")).max();
    let mut logs = files.into_iter().filter(|(path, _)| zxid_of(path, "log").is_some());
    let found = logs.find_map(|file| Some((steps::find(&file.1, &written.value)?, file)));
    let Some((start, file)) = found else {
        fail("procedure", &format!("no log of zk{sid} has {}", written.zxid))
    };
    let offset = start + ensemble.rng.below(written.value.len() as u64) as usize;
    flip_bit(ensemble, sid, file, offset);
    if newest_snapshot < Some(written.zxid) {
        steps::expect_exit(ensemble, sid, DAMAGED);
        replace(ensemble, data, sid);
    } else {
        start_or_replace(ensemble, data, sid);
    }
}

fn damage_snapshot_or_lose_disk(ensemble: &mut Ensemble, data: &mut Acknowledged) {
    let sid = steps::shuffled_voters(ensemble)[0];
    stop(ensemble, &[sid]);
    let files = steps::data_files(ensemble, sid).into_iter();
    let snapshots = files.filter_map(|file| Some((zxid_of(&file.0, "snapshot")?, file)));
    match snapshots.max().filter(|_| !ensemble.rng.is_one_in(3)) {
        Some((_, file)) => {
            let offset = ensemble.rng.below(file.1.len() as u64) as usize;
            flip_bit(ensemble, sid, file, offset);
            start_or_replace(ensemble, data, sid);
        }
        None => rejoin_empty(ensemble, data, sid),
    }
}

fn flip_bit(ensemble: &mut Ensemble, sid: Sid, mut file: (String, Vec<u8>), offset: usize) {
    note!("FAULT flips a bit at {offset} of {} on zk{sid}", file.0);
    file.1[offset] ^= 1 << ensemble.rng.below(8);
    steps::put_files(ensemble, sid, &vec![file]);
}

/// The start may do without the damaged part. Its data are checked at the end.
fn start_or_replace(ensemble: &mut Ensemble, data: &mut Acknowledged, sid: Sid) {
    ensemble.server(sid).expected_exit = Some(DAMAGED);
    start(ensemble, &[sid]);
    steps::expect(ensemble, "the damaged server serves or exits", |ensemble| {
        !ensemble.server(sid).is_enabled || steps::has_role(ensemble, sid)
    });
    if ensemble.server(sid).expected_exit.take().is_none() {
        replace(ensemble, data, sid);
    }
}

/// After a refused start.
fn replace(ensemble: &mut Ensemble, data: &mut Acknowledged, sid: Sid) {
    count("refused starts with damaged files");
    steps::tool(ensemble, sid, &format!("doctor {ZOO_CFG}"), 1);
    rejoin_empty(ensemble, data, sid);
}

fn rejoin_empty(ensemble: &mut Ensemble, data: &mut Acknowledged, sid: Sid) {
    // This proves that the others serve without it.
    data.write(ensemble, &without(&steps::members(ensemble), &[sid]));
    steps::empty(ensemble, sid);
    start(ensemble, &[sid]);
    steps::disturb(ensemble);
}
