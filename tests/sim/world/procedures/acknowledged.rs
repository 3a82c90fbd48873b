//! The data that an ensemble has acknowledged: those of the round, and the procedure's own nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use zabkeeper::client::ClientError;
use zabkeeper::proto::{Acl, Code, CreateMode, Zxid};
use zabkeeper::workload::{self, History};

use super::steps::retry;
use crate::kernel::trace::{fail, note};
use crate::kernel::{self, duration};
use crate::world::ensemble::Ensemble;
use crate::world::members::Sid;
use crate::world::progress;

const PREFIX: &str = "node-";

/// The values of nodes, by their names.
pub type Nodes = BTreeMap<String, String>;

#[derive(Clone)]
pub struct Acknowledged {
    history: Arc<History>,
    pub nodes: Nodes,
}

/// A node that was written. Its value is in no other node.
pub struct Written {
    pub value: String,
    pub zxid: Zxid,
}

impl Acknowledged {
    pub fn new(history: History) -> Acknowledged {
        Acknowledged { history: Arc::new(history), nodes: Nodes::new() }
    }

    /// Creates a node through one of these servers. It tries until that is acknowledged, so there
    /// is never a doubt which nodes exist.
    pub fn write(&mut self, ensemble: &mut Ensemble, sids: &[Sid]) -> Written {
        let name = format!("{PREFIX}{}", kernel::now());
        let (path, value) = (format!("/{name}"), format!("value of {name}."));
        note!("WRITE {path} through one of {sids:?}");
        self.nodes.insert(name, value.clone());
        let bytes = value.clone().into_bytes();
        let zxid = retry(ensemble, sids, move |client| {
            match client.create(&path, Some(&bytes), &Acl::open_unsafe(), CreateMode::Persistent) {
                Ok(_) | Err(ClientError::Code(Code::NodeExists)) => {}
                Err(error) => return Err(error),
            }
            Ok(client.get(&path, false)?.1.czxid)
        });
        Written { value, zxid }
    }

    /// Each of these servers must serve, and have these data and no other nodes of a procedure.
    pub fn verify(&self, ensemble: &mut Ensemble, sids: &[Sid]) {
        note!("CHECK the data of {sids:?}");
        for sid in sids {
            let (found, nodes) = (read_nodes(ensemble, *sid), &self.nodes);
            if found != *nodes {
                fail("procedure-data", &format!("zk{sid} has {found:?} instead of {nodes:?}"));
            }
            let (history, server) = (Arc::clone(&self.history), ensemble.servers[sid].address());
            let timeout = duration(progress::bound(&ensemble.settings));
            ensemble
                .run(move || workload::verify_final_state(&history, server, timeout))
                .unwrap_or_else(|error| fail("procedure-data", &error.to_string()));
        }
    }
}

pub fn read_nodes(ensemble: &mut Ensemble, sid: Sid) -> Nodes {
    retry(ensemble, &[sid], |client| {
        client.sync("/")?;
        let mut nodes = Nodes::new();
        for name in client.children("/", false)? {
            if name.starts_with(PREFIX) {
                let value = client.get(&format!("/{name}"), false)?.0.unwrap_or_default();
                nodes.insert(name, String::from_utf8_lossy(&value).into_owned());
            }
        }
        Ok(nodes)
    })
}
