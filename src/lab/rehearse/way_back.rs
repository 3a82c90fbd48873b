//! Makes zabkeeper write a snapshot and a log after it, for Java to read. It uses only operations that
//! Java 3.4 has.

use std::time::{Duration, Instant};

use anyhow::ensure;

use super::data_files::{Directories, State};
use super::servers::TIMEOUT;
use crate::client::ZooKeeper;
use crate::compare::launch::Server;
use crate::proto::messages::{DeleteRequest, SetDataRequest};
use crate::proto::multi::MultiOp;
use crate::proto::{Acl, CreateMode, perms};

/// zabkeeper's `snapCount`. A snapshot begins after more than half as many transactions, and at most
/// as many.
pub(super) const SNAP_COUNT: u32 = 1000;
const ROUND_WRITES: u32 = 5;
const PAUSE: Duration = Duration::from_millis(200);

/// Returns the files, with no snapshot but zabkeeper's, and the number of writes.
pub(super) fn write(server: &Server, session: &mut ZooKeeper) -> anyhow::Result<(State, u64)> {
    let files = Directories { snap_dir: server.version_dir(), log_dir: server.version_dir() };
    let top = format!("/zabkeeper-rehearsal-{}", session.session_id());
    session.create(&top, None, &Acl::open_unsafe(), CreateMode::Persistent)?;
    let (first, deadline) = (session.last_zxid(), Instant::now() + TIMEOUT);
    let mut writes = 1;
    // Our server gives a snapshot its name when it is complete.
    while !files.snapshots()?.iter().any(|file| file.zxid >= first) {
        ensure!(Instant::now() < deadline, "zabkeeper has taken no snapshot");
        writes += write_round(session, &top)?;
        if writes > SNAP_COUNT {
            std::thread::sleep(PAUSE);
        }
    }
    writes += write_round(session, &top)?;
    // An unreadable snapshot of zabkeeper's must not be passed over for one of Java's.
    for old in files.snapshots()?.iter().filter(|file| file.zxid < first) {
        std::fs::remove_file(&old.path)?;
    }
    Ok((files.state(None)?, writes.into()))
}

fn write_round(session: &mut ZooKeeper, top: &str) -> anyhow::Result<u32> {
    let mut create =
        |mode| session.create(&format!("{top}/n"), Some(b"new"), &Acl::open_unsafe(), mode);
    let kept = create(CreateMode::PersistentSequential)?;
    let deleted = create(CreateMode::PersistentSequential)?;
    create(CreateMode::EphemeralSequential)?;
    session.set_acl(&kept, &[Acl::new(perms::ALL, "ip", "127.0.0.1")], -1)?;
    session.multi(vec![
        MultiOp::SetData(SetDataRequest {
            path: kept.into(),
            data: Some([0, 255].into()),
            version: -1,
        }),
        MultiOp::Delete(DeleteRequest { path: deleted.into(), version: -1 }),
    ])?;
    Ok(ROUND_WRITES)
}
