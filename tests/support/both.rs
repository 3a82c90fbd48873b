//! Runs a scenario on Java's server and on zabkeeper, and compares the clients' packets. Java's
//! transcripts are also kept in `expected/`, so most of the comparison works without Java.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use zabkeeper::compare::drive::control_session::ControlSession;
use zabkeeper::compare::drive::driver::Driver;
use zabkeeper::compare::script::Script;
use zabkeeper::persistence::disk::Disk;
use zabkeeper::persistence::real_disk::RealDisk;
use zabkeeper::persistence::{PersistenceError, TxnLogIterator};
use zabkeeper::proto::{Txn, Zxid};

use super::peer::ScenarioRun;
use super::server::{Setup, Target, TestServer, targets};
use super::wait_until;

/// The super user: in the configuration of every flavour.
pub use zabkeeper::compare::launch::SUPER_DIGEST;

/// A configuration for scenarios. Each gets a new zabkeeper. Java's server starts slowly, so its
/// scenarios share one, and run one at a time.
pub struct Flavor {
    /// One of those of `zabkeeper compare`.
    named: Option<&'static str>,
    conf: &'static [&'static str],
    properties: &'static [&'static str],
    tick_ms: u32,
    stage: bool,
    java: OnceLock<Mutex<TestServer>>,
    zabkeeper: OnceLock<Mutex<TestServer>>,
}

impl Flavor {
    /// Every scenario begins with an empty node `/t`, and cleans up after itself.
    pub const fn new(conf: &'static [&'static str], properties: &'static [&'static str]) -> Flavor {
        Flavor {
            named: None,
            conf,
            properties,
            tick_ms: 500,
            stage: true,
            java: OnceLock::new(),
            zabkeeper: OnceLock::new(),
        }
    }

    /// One of those of `zabkeeper compare`.
    pub const fn named(name: &'static str) -> Flavor {
        let mut flavor = Flavor::new(&[], &[]);
        flavor.named = Some(name);
        flavor
    }

    /// Without `/t` and without clearing, for servers that would refuse it.
    pub const fn bare(
        conf: &'static [&'static str],
        properties: &'static [&'static str],
    ) -> Flavor {
        let mut flavor = Flavor::new(conf, properties);
        flavor.stage = false;
        flavor
    }

    /// With another tick than 500 ms.
    pub const fn tick(mut self, tick_ms: u32) -> Flavor {
        self.tick_ms = tick_ms;
        self
    }

    fn start(&self, target: Target) -> TestServer {
        if let Some(name) = self.named {
            let known = zabkeeper::compare::launch::flavor::Flavor::named(name).expect("a flavour");
            return TestServer::start(target, &known.setup());
        }
        let mut properties = self.properties.to_vec();
        let digest = format!("zookeeper.DigestAuthenticationProvider.superDigest={SUPER_DIGEST}");
        properties.push(&digest);
        TestServer::start(target, &Setup::new(self.conf, &properties).tick(self.tick_ms))
    }

    /// A server that tests share, started when there is none.
    pub fn server(&self, target: Target) -> MutexGuard<'_, TestServer> {
        let cell = match target {
            Target::Java => &self.java,
            Target::Zabkeeper => &self.zabkeeper,
        };
        let mut server = cell.get_or_init(|| Mutex::new(self.start(target))).lock();
        if !server.is_running() {
            let log = server.log_tail();
            eprintln!("{target} had ended; starting it again\n{log}");
            server.restart();
        }
        server
    }

    fn with_server<T>(&self, target: Target, scenario: impl FnOnce(&TestServer) -> T) -> T {
        match target {
            Target::Java => scenario(&self.server(target)),
            Target::Zabkeeper => scenario(&self.start(target)),
        }
    }

    /// The transcript of a script, as lines; with `hides_zxids` they are masked.
    pub fn play(&self, target: Target, script: &Script, hides_zxids: bool) -> Vec<String> {
        self.with_server(target, |server| {
            set_stage(server);
            let mut driver = Driver::new(server.addr());
            if hides_zxids {
                driver.hide_zxids();
            }
            driver.play(script);
            driver.finish().story(script)
        })
    }

    /// The transcript of one run.
    pub fn run_scenario(&self, target: Target, body: &dyn Fn(&ScenarioRun<'_>)) -> Vec<String> {
        self.with_server(target, |server| {
            if self.stage {
                set_stage(server);
            }
            let run = ScenarioRun::new(server);
            let result = catch_unwind(AssertUnwindSafe(|| body(&run)));
            // Also after a failure: its sessions must not expire into the next scenario.
            let lines = run.finish();
            if let Err(panic) = result {
                eprintln!("the scenario with {target} so far:\n  {}", lines.join("\n  "));
                resume_unwind(panic);
            }
            if self.stage && target == Target::Zabkeeper {
                assert_no_session(server);
            }
            lines
        })
    }
}

/// Declares a test that compares transcripts.
#[macro_export]
macro_rules! scenario {
    ($(#[$meta:meta])* $name:ident on $flavor:ident, |$run:ident| $body:block) => {
        $(#[$meta])*
        #[test]
        fn $name() {
            $crate::support::both::check_both(
                &$flavor,
                stringify!($name),
                &|$run: &$crate::support::peer::ScenarioRun<'_>| $body,
            );
        }
    };
}

/// Runs the scenario on every target and compares with Java's kept transcript.
pub fn check_both(flavor: &Flavor, name: &str, body: &dyn Fn(&ScenarioRun<'_>)) {
    check_lines(name, &|target| flavor.run_scenario(target, body));
}

/// As [`check_both`], for lines of any origin.
pub fn check_lines(name: &str, lines_of: &dyn Fn(Target) -> Vec<String>) {
    let file = PathBuf::from(env!("CARGO_MANIFEST_DIR"))
        .join("tests/standalone/expected")
        .join(format!("{name}.txt"));
    let bless = std::env::var("ZABKEEPER_BLESS").is_ok_and(|value| value == "1");
    for &target in targets() {
        let seen = lines_of(target);
        if target == Target::Java && bless {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(&file, seen.join("\n") + "\n").unwrap();
            continue;
        }
        let expected = fs::read_to_string(&file)
            .unwrap_or_else(|e| panic!("{}: {e}; run with ZABKEEPER_BLESS=1", file.display()));
        let expected: Vec<&str> = expected.lines().collect();
        if seen != expected {
            panic!("{name}: {target} differs from the kept transcript\n{}", diff(&expected, &seen));
        }
    }
}

/// Lines of `-` expected and `+` seen, in their context.
pub fn diff(expected: &[&str], seen: &[String]) -> String {
    // Longest common subsequence; scenarios have some hundred lines at most.
    let (rows, columns) = (expected.len(), seen.len());
    let mut longest = vec![vec![0usize; columns + 1]; rows + 1];
    for i in (0..rows).rev() {
        for j in (0..columns).rev() {
            longest[i][j] = if expected[i] == seen[j] {
                longest[i + 1][j + 1] + 1
            } else {
                longest[i + 1][j].max(longest[i][j + 1])
            };
        }
    }
    let mut text = String::new();
    let (mut i, mut j) = (0, 0);
    while i < rows || j < columns {
        if i < rows && j < columns && expected[i] == seen[j] {
            let _ = writeln!(text, "    {}", seen[j]);
            (i, j) = (i + 1, j + 1);
        } else if j == columns || (i < rows && longest[i + 1][j] >= longest[i][j + 1]) {
            let _ = writeln!(text, "  - {}", expected[i]);
            i += 1;
        } else {
            let _ = writeln!(text, "  + {}", seen[j]);
            j += 1;
        }
    }
    text
}

/// On Java's server a session that stays open expires during a later scenario, and takes a zxid.
fn assert_no_session(server: &TestServer) {
    // Enough for an expiry in flight, and less than the sessions of the tests last.
    let limit = Duration::from_secs(3);
    let closed = wait_until(limit, || open_sessions(server).ok().filter(BTreeSet::is_empty));
    assert!(closed.is_some(), "sessions were left open: {:x?}", open_sessions(server));
}

/// From the log, because not every flavour allows `mntr`.
fn open_sessions(server: &TestServer) -> Result<BTreeSet<i64>, PersistenceError> {
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    let mut open = BTreeSet::new();
    for entry in TxnLogIterator::new(&disk, &server.version_dir(), Zxid(0))? {
        let entry = entry?;
        match entry.txn {
            Txn::CreateSession(_) => open.insert(entry.header.client_id.0),
            Txn::CloseSession(_) => open.remove(&entry.header.client_id.0),
            _ => continue,
        };
    }
    Ok(open)
}

/// An empty node `/t`, and nothing else.
fn set_stage(server: &TestServer) {
    let mut stage = ControlSession::open(server.addr()).unwrap();
    stage.reset_tree().unwrap();
    stage.close();
}
