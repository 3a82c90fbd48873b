//! Servers return while only the leader has logged a reconfiguration.

use super::cuts::await_roles;
use super::{LASTING, LONG_TIMEOUT, Roles};
use crate::kernel::MILLISECOND;
use crate::kernel::rng::Rng;
use crate::world::ensemble::{Ensemble, background};
use crate::world::fault::Fault;
use crate::world::procedures::steps;
use crate::world::settings::Settings;
use crate::world::{nemesis, probe, starts};

pub fn settings(_: &mut Rng) -> Settings {
    let mut settings = Settings { has_reconfig: true, ..Settings::usual_with(3, 0) };
    settings.options.extend(["reconfigEnabled=true".into(), "skipACL=yes".into()]);
    settings
}

/// A follower joins and completes the quorum, or the others go on and the change is cut off.
pub fn check(ensemble: &mut Ensemble, Roles { leader, followers }: &Roles) {
    let [mut writer, mut operator] =
        [(); 2].map(|()| probe::lock_holder(ensemble, *leader, LONG_TIMEOUT));
    followers.iter().for_each(|sid| ensemble.inject(Fault::StuckDisk(*sid, LASTING), LASTING));
    // The sync of this write keeps the change out of their files.
    background(move || writer.set("/", None, -1));
    ensemble.wait(50 * MILLISECOND);
    let request = steps::reconfig_request(&ensemble.members);
    background(move || operator.reconfigure(&request));
    ensemble.wait(100 * MILLISECOND);
    if ensemble.rng.is_one_in(2) {
        ensemble.inject(Fault::Killed(followers[0]), 0);
        ensemble.repair(|fault, _| fault.is_within(&[followers[0]].into()));
        return starts::expect_soon(ensemble, "joins-during-reconfig", [*leader].into());
    }
    followers.iter().for_each(|sid| ensemble.inject(Fault::Killed(*sid), 0));
    ensemble.repair(|_, _| true);
    nemesis::cut_from_servers(ensemble, *leader, LASTING);
    await_roles(ensemble, followers);
    ensemble.repair(|_, _| true);
    // Until then it may still say that it leads.
    ensemble.wait(ensemble.settings.ticks(2));
    await_roles(ensemble, &[*leader]);
}
