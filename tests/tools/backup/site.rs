//! A standalone server, and shell lines in its directory.

use std::path::Path;

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::{Acl, CreateMode};

use crate::support::outcome::Outcome;
use crate::support::server::{Setup, Target, TestServer};
use crate::support::{LONG_SESSION_MS, TIMEOUT, guide};

pub const BACKUP: &str = "zabkeeper backup --data-dir data --to store";

pub struct Site(pub TestServer);

impl Site {
    pub fn start(conf: &[&str]) -> Site {
        Site(TestServer::start(Target::Zabkeeper, &Setup::new(conf, &[])))
    }

    pub fn session(&self) -> ZooKeeper {
        ZooKeeper::connect(self.0.addr(), LONG_SESSION_MS, TIMEOUT).unwrap()
    }

    /// Creates so many sequential children of a new or existing parent, and returns their paths.
    pub fn fill(&self, parent: &str, count: usize) -> Vec<String> {
        let (mut zk, open) = (self.session(), Acl::open_unsafe());
        if zk.exists(parent, false).unwrap().is_none() {
            zk.create(parent, None, &open, CreateMode::Persistent).unwrap();
        }
        let mode = CreateMode::PersistentSequential;
        let create =
            |_| zk.create(&format!("{parent}/n"), Some(&[b'v'; 100]), &open, mode).unwrap();
        (0..count).map(create).collect()
    }

    /// The line has the server in `$SERVER`.
    pub fn run(&self, line: &str) -> Outcome {
        run_in(self.0.dir(), &format!("SERVER={}; {line}", self.0.connect_string()))
    }
}

pub fn run_in(dir: &Path, line: &str) -> Outcome {
    Outcome::of(guide::shell_with_binary(line).current_dir(dir))
}

/// Checks the exit code, and a part of the output or the errors.
#[track_caller]
pub fn assert_fails(outcome: &Outcome, part: &str) {
    assert!(
        outcome.code == Some(1) && [&outcome.out, &outcome.err].iter().any(|it| it.contains(part)),
        "expected {part:?}: {outcome:?}"
    );
}
