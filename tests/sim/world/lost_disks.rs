//! At any restart a member may find its disk empty, or an older copy in its place. The monitor is asked
//! first whether the ensemble can survive that.

use std::collections::BTreeMap;

use super::members::Sid;
use super::monitor::{self, Loss};
use super::server::Server;
use super::settings::Settings;
use crate::kernel::rng::Rng;
use crate::kernel::trace::{count, note};

pub struct LostDisks {
    rng: Rng,
    /// One of so many restarts loses the disk.
    odds: u64,
    /// The files of each server at an earlier restart.
    copies: BTreeMap<Sid, Vec<(String, Vec<u8>)>>,
}

impl LostDisks {
    /// With reconfigurations, an operator would have to tell a new disk the members.
    pub fn choose(settings: &Settings, rng: &mut Rng) -> Option<LostDisks> {
        let fits = settings.members.lines.len() > 1 && !settings.has_reconfig;
        (fits && !rng.is_one_in(3)).then(|| LostDisks {
            rng: rng.fork(),
            odds: rng.pick(&[1, 2, 3]),
            copies: BTreeMap::new(),
        })
    }

    pub fn before_start(&mut self, server: &Server, settings: &Settings) {
        let (sid, dirs) = (server.sid, settings.data_dirs());
        let files = server.disk(|disk| dirs.iter().flat_map(|dir| disk.files(dir)).collect());
        let older = self.copies.insert(sid, files).filter(|_| self.rng.is_one_in(2));
        let replacement = match monitor::judge_loss(sid).filter(|_| self.rng.is_one_in(self.odds)) {
            Some(Loss::Harmless) => older,
            Some(Loss::Survivable) if !settings.has_java => None,
            _ => return,
        };
        let name = if replacement.is_some() {
            "faults: older copy of a disk"
        } else {
            "faults: emptied disk"
        };
        note!("FAULT at zk{sid}, {name}");
        count(name);
        server.disk(|disk| {
            dirs.iter().for_each(|dir| disk.delete(dir));
            replacement.iter().flatten().for_each(|(path, bytes)| disk.put(path, bytes));
        });
        monitor::on_lost_disk(sid);
    }
}
