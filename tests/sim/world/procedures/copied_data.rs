//! The data of a member are copied to a second ensemble, which has the same ids on other hosts.

use super::steps::{self, start, stop};
use super::{Acknowledged, Procedure, voter_count};
use crate::world::ensemble::Ensemble;
use crate::world::members::{Line, Members};
use crate::world::server::ZOO_CFG;

pub const SECOND_ENSEMBLE: Procedure = Procedure {
    name: "procedures: copied data",
    fits: |settings| settings.has_reconfig && voter_count(settings) == 3,
    steps: copy,
};

/// Both ensembles must serve, and neither may get a write of the other.
fn copy(ensemble: &mut Ensemble, data: &mut Acknowledged) {
    // A voter is replaced, so the data name the members, and lack one id of the copy.
    let (first, voters) = (ensemble.members.clone(), steps::shuffled_voters(ensemble));
    let (joiner, mut changed) = steps::start_joiner(ensemble);
    changed.lines.insert(joiner, Line { is_voter: true, ..changed.lines[&joiner] });
    changed.lines.remove(&voters[0]);
    steps::reconfigure(ensemble, changed);
    stop(ensemble, &[voters[1]]);
    let mut files = steps::data_files(ensemble, voters[1]);
    start(ensemble, &[voters[1]]);
    let has_record = ensemble.rng.is_one_in(2);
    files.retain(|(path, _)| has_record || !path.ends_with("/startedWith"));

    let copies = Vec::from_iter(voters.iter().map(|sid| steps::add_namesake(ensemble, *sid)));
    let mut zoo_cfg = ensemble.settings.zoo_cfg(&Members::default());
    for (sid, copy) in voters.iter().zip(&copies) {
        let line = first.lines[sid].text(*copy);
        zoo_cfg += &format!("server.{sid}={}\n", line.split_once('=').unwrap().1);
    }
    for copy in &copies {
        steps::put_files(ensemble, *copy, &files);
        ensemble.server(*copy).disk(|disk| disk.put(ZOO_CFG, &zoo_cfg));
        if has_record {
            steps::expect_exit(ensemble, *copy, 2);
            steps::tool(ensemble, *copy, &format!("membership choose {ZOO_CFG} config"), 0);
        }
    }
    start(ensemble, &copies);
    let mut copied = data.clone();
    copied.write(ensemble, &copies[..1]);
    data.write(ensemble, &steps::members(ensemble));
    steps::disturb(ensemble);
    copied.verify(ensemble, &copies);
    stop(ensemble, &copies);
}
