//! Two voters with `oraclePath`.

use super::steps::{self, start, stop};
use super::{Acknowledged, Procedure, voter_count};
use crate::world::ensemble::Ensemble;
use crate::world::members::Sid;

pub const ONE_OF_TWO: Procedure = Procedure {
    name: "procedures: oracle",
    fits: |settings| voter_count(settings) == 2 && !settings.has_reconfig,
    steps: go_on_alone,
};

const ORACLE: &str = "/zk/oracle";

/// One voter serves alone when its oracle says so, and only then.
fn go_on_alone(ensemble: &mut Ensemble, data: &mut Acknowledged) {
    let members = steps::members(ensemble);
    let [left, lost] = steps::shuffled_voters(ensemble)[..] else { unreachable!() };
    stop(ensemble, &members);
    ensemble.settings.options.push(format!("oraclePath={ORACLE}"));
    for sid in &members {
        ensemble.servers[sid].configure(&ensemble.settings, &ensemble.members);
        set_oracle(ensemble, *sid, "0");
    }
    start(ensemble, &members);
    data.write(ensemble, &members);
    stop(ensemble, &[lost]);
    if ensemble.rng.is_one_in(2) {
        steps::expect_no_write(ensemble, &[left]);
    }
    set_oracle(ensemble, left, "1");
    data.write(ensemble, &[left]);
    start(ensemble, &[lost]);
    data.write(ensemble, &[lost]);
    set_oracle(ensemble, left, "0");
    steps::disturb(ensemble);
}

fn set_oracle(ensemble: &mut Ensemble, sid: Sid, answer: &str) {
    ensemble.server(sid).disk(|disk| disk.put(ORACLE, answer));
}
