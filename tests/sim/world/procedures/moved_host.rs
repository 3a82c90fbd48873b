//! Hosts get other addresses under their names, as pods do.

use std::net::Ipv4Addr;

use super::steps::{self, start, stop};
use super::{Acknowledged, Procedure};
use crate::kernel;
use crate::kernel::trace::note;
use crate::world::ensemble::Ensemble;
use crate::world::members::Spelling;

pub const NEW_ADDRESS: Procedure = Procedure {
    name: "procedures: new address",
    fits: |settings| settings.members.lines.values().any(|it| it.spelling == Spelling::ShortName),
    steps: move_hosts,
};

/// The others must find a moved member without a restart.
fn move_hosts(ensemble: &mut Ensemble, data: &mut Acknowledged) {
    let mut members = steps::members(ensemble);
    ensemble.rng.shuffle(&mut members);
    for sid in members.into_iter().take(2) {
        stop(ensemble, &[sid]);
        let (host, new) = (ensemble.servers[&sid].host, Ipv4Addr::new(10, 0, 2, sid));
        note!("zk{sid} moves to {new}");
        kernel::with(|kernel| {
            kernel.cut_power(host);
            let old = std::mem::replace(&mut kernel.hosts[host].addresses[0], new);
            kernel.network.names.values_mut().filter(|it| **it == old).for_each(|it| *it = new);
        });
        let time = ensemble.rng.below(ensemble.settings.ticks(3));
        ensemble.wait(time);
        start(ensemble, &[sid]);
        data.write(ensemble, &[sid]);
    }
    steps::disturb(ensemble);
}
