//! Compares the members' trees as clients read them. Digests cover the data, but not the ACLs.

use std::collections::BTreeMap;

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::proto::{Acl, Stat};

use super::ensemble::Ensemble;
use super::members::Sid;
use super::procedures::steps;
use super::progress;
use crate::kernel::trace::{count, fail};

pub type Tree = BTreeMap<String, (Vec<Acl>, Stat)>;

/// Call it without faults and load.
pub fn expect_equal(ensemble: &mut Ensemble) {
    count("comparisons of whole trees");
    let mut found = None;
    // Sessions and containers may still end between two reads.
    steps::poll(ensemble, progress::bound(&ensemble.settings), |ensemble| {
        let sids = steps::members(ensemble);
        let first = read(ensemble, sids[0]);
        found = sids[1..].iter().find_map(|sid| {
            let what = difference(&first, &read(ensemble, *sid))?;
            Some(format!("zk{} and zk{sid} differ in {what}", sids[0]))
        });
        found.is_none()
    });
    if let Some(what) = found {
        fail("same-tree", &what);
    }
}

/// All nodes but the server's own.
pub fn read(ensemble: &mut Ensemble, sid: Sid) -> Tree {
    steps::retry(ensemble, &[sid], walk)
}

pub fn difference(one: &Tree, other: &Tree) -> Option<String> {
    let path = one.keys().chain(other.keys()).find(|path| one.get(*path) != other.get(*path))?;
    Some(format!("{path}: {:?} and {:?}", one.get(path), other.get(path)))
}

fn walk(zk: &mut ZooKeeper) -> Result<Tree, ClientError> {
    zk.sync("/")?;
    let (mut tree, mut paths) = (Tree::new(), vec!["/".to_owned()]);
    while let Some(path) = paths.pop() {
        let (acl, stat) = zk.acl(&path)?;
        if stat.num_children > 0 {
            let names = zk.children(&path, false)?.into_iter().filter(|name| name != "zookeeper");
            paths.extend(names.map(|name| format!("{}/{name}", path.trim_end_matches('/'))));
        }
        tree.insert(path, (acl, stat));
    }
    Ok(tree)
}
