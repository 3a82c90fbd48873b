//! The leader decides on a write while earlier ones are in flight, and so not in its tree. Stuck disks
//! keep them there.

use zabkeeper::client::ZooKeeper;
use zabkeeper::jute::Jute;
use zabkeeper::proto::messages::{CreateRequest, DeleteRequest, SetAclRequest};
use zabkeeper::proto::{Acl, Code, CreateMode, OpCode};

use super::{LONG_TIMEOUT, Roles, stop_disks};
use crate::kernel::rng::Rng;
use crate::kernel::trace::{count, fail};
use crate::kernel::{self, MILLISECOND, Nanos, SECOND, scheduler};
use crate::world::ensemble::Ensemble;
use crate::world::settings::Settings;
use crate::world::{log, probe, rare};

/// Long enough for a request to reach the leader.
const TRANSIT: Nanos = 20 * MILLISECOND;

/// A client that does not wait for its answers.
struct Pipeline {
    zk: ZooKeeper,
    /// The xid and the path of each request, and the code that it must get.
    expected: Vec<(i32, &'static str, Code)>,
}

pub fn settings(rng: &mut Rng) -> Settings {
    let mut settings = super::sessions::short_tick(rng);
    settings.options.push(format!("closeSessionTxn.enabled={}", !rng.is_one_in(4)));
    settings.flags.push("-Dznode.container.checkIntervalMs=500".into());
    settings
}

pub fn check(ensemble: &mut Ensemble, _: &Roles) {
    end_a_session(ensemble);
    use_a_due_container(ensemble);
    change_an_acl(ensemble);
}

/// It takes along the node that it is creating, and leaves the one that has a new owner.
fn end_a_session(ensemble: &mut Ensemble) {
    let (mut other, mut owner) =
        (Pipeline::open(ensemble, LONG_TIMEOUT), Pipeline::open(ensemble, SECOND));
    owner.create("/parent", CreateMode::Persistent, Code::Ok);
    owner.create("/parent/old", CreateMode::Ephemeral, Code::Ok);
    owner.create("/taken", CreateMode::Ephemeral, Code::Ok);
    owner.expect_answers(ensemble);
    stop_disks(ensemble);
    owner.create("/parent/new", CreateMode::Ephemeral, Code::Ok);
    other.delete("/taken", Code::Ok);
    other.create("/taken", CreateMode::Ephemeral, Code::Ok);
    other.delete("/parent", Code::NotEmpty);
    let (since, session) = (kernel::now(), owner.zk.session_id());
    if ensemble.rng.is_one_in(2) {
        owner.zk.raw().send_close_session(i32::MAX).unwrap();
        count(rare::CLOSE_IN_FLIGHT);
    } else if ensemble.wait_until(5 * SECOND, || log::expiry_since(since, session).is_some()) {
        count(rare::EXPIRY_IN_FLIGHT);
    } else {
        fail("expires-in-time", &format!("{session} stays while the disks are stuck"));
    }
    ensemble.wait(TRANSIT);
    // Its connection may be closed already.
    let _ = owner.zk.send(OpCode::Create, &creation("/late", CreateMode::Ephemeral));
    other.delete("/parent", Code::Ok);
    other.expect_answers(ensemble);
    other.delete("/taken", Code::Ok);
    other.delete("/late", Code::NoNode);
    other.expect_answers(ensemble);
}

/// An empty container stays if it is getting a child, and so does another node with its name.
fn use_a_due_container(ensemble: &mut Ensemble) {
    let (since, mut client) = (kernel::now(), Pipeline::open(ensemble, LONG_TIMEOUT));
    let is_due = || !log::logged_since(since, "delete candidate container").is_empty();
    client.zk.create_container("/box", None, &Acl::open_unsafe()).unwrap();
    client.create("/box/child", CreateMode::Persistent, Code::Ok);
    client.delete("/box/child", Code::Ok);
    client.expect_answers(ensemble);
    stop_disks(ensemble);
    let path = ensemble.rng.pick(&["/box", "/box/child"]);
    if path == "/box" {
        client.delete(path, Code::Ok);
    }
    client.create(path, CreateMode::Persistent, Code::Ok);
    if is_due() {
        // The leader may have been first.
        return ensemble.repair(|_, _| true);
    }
    if !ensemble.wait_until(SECOND, is_due) {
        fail("progress", "the leader ignores an empty container");
    }
    count(rare::CONTAINER_IN_FLIGHT);
    ensemble.wait(TRANSIT);
    client.delete(path, Code::Ok);
    client.expect_answers(ensemble);
}

/// An ACL applies to the next write.
fn change_an_acl(ensemble: &mut Ensemble) {
    let mut client = Pipeline::open(ensemble, LONG_TIMEOUT);
    client.create("/acl", CreateMode::Persistent, Code::Ok);
    client.expect_answers(ensemble);
    stop_disks(ensemble);
    client.create("/acl/early", CreateMode::Persistent, Code::Ok);
    let request = SetAclRequest { path: "/acl".into(), acl: Acl::read_unsafe(), version: -1 };
    client.send(OpCode::SetAcl, &request, "/acl", Code::Ok);
    client.send(OpCode::SetAcl, &request, "/acl", Code::NoAuth);
    client.create("/acl/late", CreateMode::Persistent, Code::NoAuth);
    client.delete("/acl/early", Code::NoAuth);
    client.expect_answers(ensemble);
}

impl Pipeline {
    fn open(ensemble: &mut Ensemble, timeout: Nanos) -> Pipeline {
        let sid = ensemble.rng.pick(&ensemble.members.ids());
        Pipeline { zk: probe::lock_holder(ensemble, sid, timeout), expected: Vec::new() }
    }

    fn create(&mut self, path: &'static str, mode: CreateMode, code: Code) {
        self.send(OpCode::Create, &creation(path, mode), path, code);
    }

    fn delete(&mut self, path: &'static str, code: Code) {
        self.send(OpCode::Delete, &DeleteRequest { path: path.into(), version: -1 }, path, code);
    }

    fn send(&mut self, op: OpCode, request: &impl Jute, path: &'static str, code: Code) {
        self.expected.push((self.zk.send(op, request).unwrap(), path, code));
        scheduler::sleep(TRANSIT);
    }

    /// Repairs the disks first.
    fn expect_answers(&mut self, ensemble: &mut Ensemble) {
        ensemble.repair(|_, _| true);
        for (xid, path, code) in self.expected.drain(..) {
            let found = self.zk.receive(xid).map(|reply| reply.code());
            if !found.as_ref().is_ok_and(|found| *found == Some(code)) {
                fail(
                    "sees-changes-in-flight",
                    &format!("request {xid} for {path} gets {found:?}, not {code:?}"),
                );
            }
        }
    }
}

fn creation(path: &str, mode: CreateMode) -> CreateRequest {
    CreateRequest { path: path.into(), data: None, acl: Acl::open_unsafe(), flags: mode as i32 }
}
