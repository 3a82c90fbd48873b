//! One more client, for what the load never does: it deletes nodes and uses their names again, takes and
//! releases locks, changes ACLs, and sends multis that do all that. Torn snapshots are hardest to replay
//! with these.
//!
//! Nobody else writes to its subtree, so it knows each result. After a lost connection it takes a new one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::proto::messages::{CreateRequest, DeleteRequest};
use zabkeeper::proto::multi::MultiOp;
use zabkeeper::proto::multi::MultiResult::Error;
use zabkeeper::proto::{Acl, Code, CreateMode, perms};

use super::ensemble::{Ensemble, background};
use super::probe;
use crate::kernel::rng::Rng;
use crate::kernel::trace::{count, fail};
use crate::kernel::{duration, scheduler};

const NAMES: [&str; 6] = ["/a", "/a/b", "/a/b/c", "/a/lock", "/d", "/lock"];

pub struct Churn {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

/// Each node's ACL with its version, by its name.
type Model = BTreeMap<&'static str, (Vec<Acl>, i32)>;

/// The nodes of one session.
pub struct Subtree {
    root: String,
    model: Model,
    checks_acls: bool,
}

impl Churn {
    pub fn start(ensemble: &mut Ensemble) -> Churn {
        let servers = ensemble.addresses(1..=ensemble.settings.last_sid);
        let (mut rng, tick) = (ensemble.rng.fork(), ensemble.settings.tick);
        let checks_acls = !ensemble.settings.has_option("skipACL");
        let stop = Arc::<AtomicBool>::default();
        let is_stopped = Arc::clone(&stop);
        let thread = background(move || {
            for round in (0..).take_while(|_| !is_stopped.load(Ordering::Relaxed)) {
                let (server, root) = (rng.pick(&servers), format!("/churn-{round}"));
                let work = |zk: &mut ZooKeeper| {
                    let mut subtree = Subtree::create(zk, root, checks_acls)?;
                    while !is_stopped.load(Ordering::Relaxed) {
                        scheduler::sleep(rng.skewed(tick / 2));
                        subtree.change(zk, &mut rng)?;
                    }
                    Ok(())
                };
                // Faults end connections at any time.
                let _ = probe::in_session(server, duration(4 * tick), work);
                scheduler::sleep(tick / 2);
            }
        });
        Churn { stop, thread }
    }

    pub fn finish(self, ensemble: &mut Ensemble) {
        self.stop.store(true, Ordering::Relaxed);
        ensemble.run(|| self.thread.join().unwrap());
    }
}

impl Subtree {
    pub fn create(
        zk: &mut ZooKeeper,
        root: String,
        checks_acls: bool,
    ) -> Result<Subtree, ClientError> {
        zk.create(&root, None, &Acl::open_unsafe(), CreateMode::Persistent)?;
        Ok(Subtree { root, model: [("", (Acl::open_unsafe(), 0))].into(), checks_acls })
    }

    /// Sends one write, and checks its result. Returns whether it has deleted a node.
    pub fn change(&mut self, zk: &mut ZooKeeper, rng: &mut Rng) -> Result<bool, ClientError> {
        let (name, root) = (rng.pick(&NAMES), &self.root);
        if let Some((acl, version)) = self.model.get_mut(name).filter(|_| rng.is_one_in(3)) {
            let path = format!("{root}{name}");
            let is_right = zk.acl(&path).map(|(found, _)| found == *acl);
            expect(is_right, true, &format!("a comparison of the ACL of {path} with {acl:?}"))?;
            *acl = choose_acl(rng);
            // The server drops entries that repeat.
            let sent = vec![acl.clone(); rng.index(2) + 1].concat();
            expect(zk.set_acl(&path, &sent, *version).map(|_| true), true, name)?;
            *version += 1;
            return Ok(false);
        }
        let (mut after, mut ops, mut is_valid) = (self.model.clone(), Vec::new(), true);
        let names = [name, rng.pick(&NAMES), name];
        for name in &names[..rng.pick(&[1, 1, 2, 3])] {
            let (op, is_possible) = self.toggle(&mut after, name, choose_acl(rng));
            ops.push(op);
            is_valid &= is_possible;
        }
        let deletes = ops.iter().any(|op| matches!(op, MultiOp::Delete(_)));
        expect(send(zk, ops), is_valid, &format!("{names:?} in {root} with {:?}", self.model))?;
        count("deletions, locks and multis that a model predicts");
        if is_valid {
            self.model = after;
        }
        Ok(is_valid && deletes)
    }

    /// Deletes a node that is there, or creates it. Also says whether that can succeed.
    fn toggle(&self, model: &mut Model, name: &'static str, acl: Vec<Acl>) -> (MultiOp, bool) {
        let path = format!("{}{name}", self.root).into();
        let (parent, own) = name.rsplit_once('/').unwrap();
        let granted = model.get(parent).map(|(acl, _)| acl[0].perms);
        let allows = |needed: i32| granted.is_some_and(|it| !self.checks_acls || it & needed != 0);
        if model.remove(name).is_some() {
            let is_leaf = !model.keys().any(|other| other.starts_with(&format!("{name}/")));
            let request = DeleteRequest { path, version: -1 };
            return (MultiOp::Delete(request), is_leaf && allows(perms::DELETE));
        }
        model.insert(name, (acl.clone(), 0));
        let request = CreateRequest { path, data: None, acl, flags: (own == "lock").into() };
        (MultiOp::Create(request), allows(perms::CREATE))
    }
}

/// Only its first entry applies to the clients. The second makes ACLs come and go in the tree's table.
fn choose_acl(rng: &mut Rng) -> Vec<Acl> {
    let denied = rng.pick(&[0, 0, 0, 0, perms::CREATE, perms::DELETE]);
    let other = format!("10.9.9.{}", rng.below(4));
    vec![Acl::new(perms::ALL & !denied, "world", "anyone"), Acl::new(perms::ALL, "ip", &other)]
}

/// Returns whether they were applied.
fn send(zk: &mut ZooKeeper, ops: Vec<MultiOp>) -> Result<bool, ClientError> {
    match &ops[..] {
        [MultiOp::Delete(one)] => zk.delete(&one.path, -1).map(|()| true),
        [MultiOp::Create(one)] => {
            let mode = if one.flags == 1 { CreateMode::Ephemeral } else { CreateMode::Persistent };
            zk.create(&one.path, None, &one.acl, mode).map(|_| true)
        }
        _ => match zk
            .multi(ops)?
            .into_iter()
            .find(|it| matches!(it, Error(code) if *code != Code::Ok))
        {
            Some(Error(code)) => Err(ClientError::Code(code)),
            _ => Ok(true),
        },
    }
}

fn expect(
    result: Result<bool, ClientError>,
    succeeds: bool,
    what: &str,
) -> Result<(), ClientError> {
    use Code::{BadVersion, NoAuth, NoNode, NodeExists, NotEmpty};
    let has_succeeded = match result {
        Err(ClientError::Code(BadVersion | NoAuth | NoNode | NodeExists | NotEmpty)) => false,
        other => other?,
    };
    if has_succeeded != succeeds {
        fail("own-subtree", &format!("success is {has_succeeded} for {what}"));
    }
    Ok(())
}
