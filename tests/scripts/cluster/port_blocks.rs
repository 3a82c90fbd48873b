//! Keeps the clusters of other tests off a cluster's ports, also while all its nodes are stopped.
//! `zabkeeper cluster` passes over a block of ports whose first number is bound with UDP.

use std::fs;
use std::net::{Ipv4Addr, UdpSocket};
use std::ops::Range;
use std::path::Path;
use std::sync::Mutex;

/// As in `src/lab/cluster/ports.rs`.
const BLOCK_STARTS: Range<u16> = 10_000..30_000;
const BLOCK_SIZE: u16 = 100;

#[derive(Default)]
pub struct PortBlocks(Mutex<Vec<UdpSocket>>);

impl PortBlocks {
    /// Locks the blocks of the cluster in this directory, if there is one.
    pub fn lock_those_of(&self, dir: &Path) {
        for port in ports_of(dir).into_iter().filter(|port| BLOCK_STARTS.contains(port)) {
            self.lock(port - port % BLOCK_SIZE);
        }
    }

    fn lock(&self, first: u16) -> bool {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, first));
        socket.map(|socket| self.0.lock().unwrap().push(socket)).is_ok()
    }
}

/// The ports in `nodes.tsv`, where they follow a node's id, role and server.
pub fn ports_of(dir: &Path) -> Vec<u16> {
    let Ok(table) = fs::read_to_string(dir.join("nodes.tsv")) else { return Vec::new() };
    let cells = table.lines().flat_map(|line| line.split('\t').skip(3));
    cells.filter_map(|cell| cell.parse().ok()).collect()
}

#[test]
fn a_stopped_cluster_keeps_its_block() {
    let cluster = super::Cluster::new();
    cluster.run("start -n 1");
    cluster.expect("stop", 0);
    let port = ports_of(&cluster.dir())[0];
    assert!(!PortBlocks::default().lock(port - port % BLOCK_SIZE), "{port}");
}
