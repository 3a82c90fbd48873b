//! Answers of the kernel that are documented and no failure of the disk.

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::{Acl, CreateMode};

use crate::support::server::{Setup, Target, TestServer};
use crate::support::tracer::Tracer;
use crate::support::{LONG_SESSION_MS, TIMEOUT, wait_until};

/// Lets a server write logs and snapshots while strace injects `fault`. Returns its log.
fn write_with(fault: &str) -> Option<String> {
    if !Tracer::is_possible() {
        return None;
    }
    let server = TestServer::start(Target::Zabkeeper, &Setup::new(&["snapCount=10"], &[]));
    let _tracer = Tracer::inject(server.pid().unwrap(), fault);
    let mut client = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
    let snapshots = || {
        let names = std::fs::read_dir(server.version_dir()).unwrap().map(|file| file.unwrap());
        names.filter(|file| file.file_name().to_string_lossy().starts_with("snapshot.")).count()
    };
    let written = wait_until(TIMEOUT, || {
        let made = client.create("/n", None, &Acl::open_unsafe(), CreateMode::PersistentSequential);
        assert!(made.is_ok(), "{made:?}\n{}", server.log_tail());
        (snapshots() > 3).then_some(())
    });
    let log = server.log();
    assert!(written.is_some() && !log.contains(" ERROR "), "{log}");
    Some(log)
}

#[test]
fn a_file_system_that_cannot_sync_directories_costs_one_warning() {
    let Some(log) = write_with("fsync:error=EINVAL") else { return };
    assert_eq!(log.matches("cannot sync directories").count(), 1, "{log}");
}

#[test]
fn interrupted_calls_are_repeated() {
    write_with("fallocate,fdatasync,fsync,ftruncate,pwrite64,fstatfs:error=EINTR:when=1+2");
}
