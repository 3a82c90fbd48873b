//! Writes and watches a znode on a server such as "localhost:2181".

use std::time::Duration;

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::proto::{Acl, Code, CreateMode};

pub fn example(server: &str) -> Result<(), ClientError> {
    let session_timeout_ms = 30_000;
    let timeout = Duration::from_secs(20);
    let mut zk = ZooKeeper::connect(server, session_timeout_ms, timeout)?;
    zk.create("/example", Some(b"one"), &Acl::open_unsafe(), CreateMode::Ephemeral)?;

    // `true` leaves a watch on the znode.
    let (value, stat) = zk.get("/example", true)?;
    assert_eq!(value.as_deref(), Some(&b"one"[..]));

    // Of two writes that expect the same version, only the first succeeds.
    zk.set("/example", Some(b"two"), stat.version)?;
    let second = zk.set("/example", Some(b"three"), stat.version);
    assert!(matches!(second, Err(ClientError::Code(Code::BadVersion))));

    let fired = zk.next_event(timeout)?.expect("the first write has fired the watch");
    assert_eq!(&*fired.event.path, "/example");

    // An idle session expires unless you ping, about three times in each session timeout.
    zk.ping()?;
    // The end of the session deletes its ephemeral znode.
    zk.close()
}
