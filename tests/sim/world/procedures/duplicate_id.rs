//! A second process with a voter's id runs on another host.

use super::steps::{self, start, stop, without};
use super::{Acknowledged, Procedure, can_lose_a_voter};
use crate::kernel::Nanos;
use crate::kernel::disk::View;
use crate::kernel::trace::{count, fail};
use crate::world::ensemble::Ensemble;
use crate::world::fault::Fault;
use crate::world::progress;
use crate::world::server::ZOO_CFG;

pub const SECOND_PROCESS: Procedure =
    Procedure { name: "procedures: duplicate id", fits: can_lose_a_voter, steps: duplicate };

/// While the real voter answers its leader, only its own acknowledgements count, and only once.
fn duplicate(ensemble: &mut Ensemble, data: &mut Acknowledged) {
    // Only connections from a higher id stay open in an election, so only it finds the leader.
    let voters = ensemble.members.voters();
    let (sid, members) = (*voters.last().unwrap(), steps::members(ensemble));
    if steps::leader(ensemble) == sid {
        stop(ensemble, &[sid]);
        data.write(ensemble, &without(&members, &[sid]));
        start(ensemble, &[sid]);
    }
    progress::check_all(ensemble);
    let leader = steps::leader(ensemble);
    let twin = steps::add_namesake(ensemble, sid);
    let zoo_cfg = ensemble.settings.zoo_cfg(&ensemble.members) + "quorumListenOnAllIPs=true\n";
    ensemble.server(twin).disk(|disk| disk.put(ZOO_CFG, zoo_cfg));
    start(ensemble, &[twin]);
    if steps::poll(ensemble, ensemble.settings.ticks(10), |it| steps::has_role(it, twin)) {
        count("duplicates that follow");
    }

    // A smallest quorum stays, in which the real voter is the slowest.
    let mut spare = without(&voters, &[leader, sid]);
    let needed = spare.split_off(voters.len() - (voters.len() / 2 + 1));
    stop(ensemble, &spare);
    ensemble.inject(Fault::SlowDisk(sid, ensemble.settings.tick / 2), Nanos::MAX);
    let value = data.write(ensemble, &[leader]).value;
    let is_durable = steps::data_files(ensemble, sid).iter().any(|(path, _)| {
        let has = |bytes: &[u8]| steps::find(bytes, &value).is_some();
        ensemble.servers[&sid].disk(|disk| disk.read(View::Durable, path).is_some_and(has))
    });
    if !is_durable {
        fail("procedure", &format!("a write was acknowledged before zk{sid} had synced it"));
    }
    ensemble.repair(|_, _| true);
    if let Some(last) = needed.first() {
        stop(ensemble, &[*last]);
        steps::expect_no_write(ensemble, &[leader]);
    }
    stop(ensemble, &[twin, leader]);
    start(ensemble, &without(&members, &[leader]));
    data.verify(ensemble, &[sid]);
    start(ensemble, &[leader]);
}
