//! `zoo.cfg` is generated at each start, as from a ConfigMap, and lags behind the members.

use super::steps::{self, start, stop, without};
use super::{Acknowledged, Procedure, voter_count};
use crate::world::ensemble::Ensemble;
use crate::world::members::{Line, Members, Spelling};
use crate::world::server::ZOO_CFG;

pub const GROW: Procedure = Procedure {
    name: "procedures: generated zoo.cfg",
    fits: |settings| settings.has_reconfig && voter_count(settings) == 3,
    steps: grow,
};

const SPELLINGS: [Spelling; 3] = [Spelling::Address, Spelling::ShortName, Spelling::FullName];

/// Three voters become five. Two of the first three must never serve by themselves.
fn grow(ensemble: &mut Ensemble, data: &mut Acknowledged) {
    let (first, stale) = (ensemble.members.clone(), steps::shuffled_voters(ensemble).split_off(1));
    let mut lists = Vec::from_iter(first.ids().into_iter().map(|sid| (sid, first.clone())));
    let mut grown = first.clone();
    for _ in 0..2 {
        let (sid, listed) = steps::start_joiner(ensemble);
        grown.lines.insert(sid, Line { is_voter: true, ..listed.lines[&sid] });
        lists.push((sid, listed));
    }
    let grown = respelled(ensemble, grown);
    steps::reconfigure(ensemble, grown.clone());
    for (sid, listed) in lists {
        let listed = match ensemble.rng.below(8) {
            0 => respelled(ensemble, listed),
            1 => respelled(ensemble, grown.clone()),
            _ => listed,
        };
        ensemble.server(sid).generated_config = Some(ensemble.settings.zoo_cfg(&listed));
    }
    let others = without(&grown.ids(), &stale);
    stop(ensemble, &stale);
    data.write(ensemble, &others);
    stop(ensemble, &others);
    if ensemble.rng.is_one_in(3) {
        // No server of this list is one that the data know.
        let mut listed = first;
        listed.lines.values_mut().for_each(|line| line.election_port += 100);
        ensemble.server(stale[0]).generated_config = Some(ensemble.settings.zoo_cfg(&listed));
        steps::expect_exit(ensemble, stale[0], 2);
        steps::tool(ensemble, stale[0], &format!("membership choose {ZOO_CFG} data"), 0);
    }
    start(ensemble, &stale);
    steps::expect_no_write(ensemble, &stale);
    start(ensemble, &others);
    steps::disturb(ensemble);
}

/// The same servers, with their hosts spelled in another way.
fn respelled(ensemble: &mut Ensemble, mut members: Members) -> Members {
    let former = members.lines.values().next().unwrap().spelling;
    if former != Spelling::Addresses {
        let others = Vec::from_iter(SPELLINGS.into_iter().filter(|other| *other != former));
        let spelling = ensemble.rng.pick(&others);
        members.lines.values_mut().for_each(|line| line.spelling = spelling);
    }
    members
}
