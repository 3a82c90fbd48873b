//! Forms an ensemble of real processes, for local clusters, comparisons and tests.
//!
//! An [`Ensemble`] lists the members with their addresses, and creates each one's files. A [`Member`]
//! runs a command on these files, so it may be any release of either server. It ends with this
//! process, unless it is `detached`.

pub(crate) mod detached;
mod member;
mod peer;
pub mod process;

use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::common::net::reserved_port::Port;
pub use member::{Member, write_myid};
pub use peer::Peer;

/// The members of an ensemble, as a configuration names them.
#[derive(Debug, Clone, Default)]
pub struct Ensemble {
    pub peers: Vec<Peer>,
    /// Reserved for as long as a member may start again.
    _ports: Arc<Vec<Port>>,
}

impl Ensemble {
    /// Members whose ports the caller has chosen.
    pub fn of(peers: impl IntoIterator<Item = Peer>) -> Ensemble {
        Ensemble { peers: peers.into_iter().collect(), ..Ensemble::default() }
    }

    /// Members at free ports of one host. The voters have the ids from 1, and the observers the next.
    pub fn claim(host: &str, voters: u16, observers: u16) -> io::Result<Ensemble> {
        let mut peers = Vec::new();
        let mut ports = Vec::new();
        for id in 1..=voters + observers {
            let claimed = [Port::claim()?, Port::claim()?];
            let voter = Peer::voter(id, host, claimed.each_ref().map(Port::number));
            peers.push(Peer { is_observer: id > voters, ..voter });
            ports.extend(claimed);
        }
        Ok(Ensemble { peers, _ports: Arc::new(ports) })
    }

    pub fn peer(&self, id: u16) -> Option<&Peer> {
        self.peers.iter().find(|peer| peer.id == id)
    }

    /// The lines `server.N=...`.
    pub fn lines(&self) -> Vec<String> {
        self.peers.iter().map(Peer::to_string).collect()
    }

    /// Creates a stopped member in `dir`. Its `zoo.cfg` has the lines of `settings`, and then the
    /// members. `settings` must name `data_dir`.
    pub fn create_member(
        &self,
        id: u16,
        dir: &Path,
        data_dir: &Path,
        settings: &str,
    ) -> io::Result<Member> {
        fs::create_dir_all(dir)?;
        write_myid(data_dir, id)?;
        let member = Member::in_dir(dir);
        let lines = String::from_iter(self.peers.iter().map(|peer| format!("{peer}\n")));
        fs::write(member.conf_path(), format!("{}\n{lines}", settings.trim_end()))?;
        Ok(member)
    }
}
