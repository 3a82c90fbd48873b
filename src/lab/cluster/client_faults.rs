//! `zabkeeper cluster client`: has the relay cause a fault for one session.
//!
//! It takes no lock, so that a fault is in place at once, also while another command waits for nodes.

use super::directory::Directory;
use super::error::{Result, refused};
use super::model::Cluster;
use super::probe::Probe;
use super::{plan, probe, relay_control, relay_process};
use crate::client::four_letter_word;
use crate::ensemble::ClientFault;
use crate::ensemble::relay::{Closers, Control, session_ids};
use crate::status::connections::Connection;

pub(super) fn cause(dir: &Directory, fault: ClientFault, session: &str) -> Result {
    let cluster = dir.load()?;
    if !cluster.relays_clients() {
        return Err(refused(
            "the clients of this cluster connect directly. For such faults make one with \
             `start --temporary`, without --no-relay and with at most 20 nodes",
        ));
    }
    let probe = Probe::new(dir, &cluster)?;
    if !cluster.has_tls {
        let ports = || ports_with_quorum(dir, &cluster);
        let closers = Closers { security: &probe.security, ports: &ports };
        return Ok(connect(dir)?.cause(fault, session, &closers)?);
    }
    let hidden = match fault {
        ClientFault::Drop => {
            let port = source_port(&probe, &cluster, session)?;
            return Ok(connect(dir)?.drop_from(port)?);
        }
        ClientFault::Cut | ClientFault::Heal => "which session a new connection is for",
        ClientFault::Expire => "the session's password",
        ClientFault::LoseReply => "which request is a write",
    };
    Err(refused(format!(
        "with TLS the relay cannot read {hidden}, so only drop works; make a cluster without --tls"
    )))
}

pub(super) fn heal_all(dir: &Directory, cluster: &Cluster) -> Result {
    if cluster.relays_clients() {
        relay_control::reconcile(dir, cluster)?;
        connect(dir)?.heal_all()?;
    }
    Ok(())
}

/// The client ports of the active nodes that can form a quorum. With groups that may be any.
fn ports_with_quorum(dir: &Directory, cluster: &Cluster) -> Vec<u16> {
    let active = probe::active(dir, cluster);
    let side = |id| cluster.sides.iter().position(|side| side.contains(&id));
    let has_quorum = |id| {
        let reached = active.iter().copied().filter(|other| side(*other) == side(id));
        plan::has_majority(cluster, &Vec::from_iter(reached)) || dir.has_groups(cluster)
    };
    let nodes = cluster.nodes.iter().filter(|it| active.contains(&it.id) && has_quorum(it.id));
    nodes.map(|node| node.client_port).collect()
}

fn connect(dir: &Directory) -> Result<Control> {
    relay_process::connect(&relay_control::folder(dir))
}

/// The port from which the relay has connected for this session, as its node tells.
fn source_port(probe: &Probe<'_>, cluster: &Cluster, session: &str) -> Result<u16> {
    let active = probe.active(cluster);
    let nodes = probe.ensemble(cluster).nodes.into_values().filter(|it| active.contains(&it.id));
    let answers = nodes.flat_map(|it| four_letter_word(it.endpoint(), "cons", it.ask_timeout));
    let mut connections = answers.filter_map(|text| Connection::all_of_cons(&text)).flatten();
    let found = connections.find(|connection| session_ids(session).contains(&connection.session));
    let port = found.and_then(|connection| connection.remote.rsplit(':').next()?.parse().ok());
    port.ok_or_else(|| {
        refused(format!("there is no session {session} in the nodes' answers to cons"))
    })
}
