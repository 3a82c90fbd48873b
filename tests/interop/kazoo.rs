//! kazoo, the Python client, with its recipes. The scenarios are in `python/recipes.py`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

use crate::support::certificates::Certificates;
use crate::support::server::targets;
use crate::{SHARED, run, skip};

/// The Python with kazoo, which `scripts/test.sh` installs.
pub fn python() -> Option<&'static Path> {
    static PYTHON: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let python = PYTHON.get_or_init(|| {
        let venv = Path::new(env!("CARGO_TARGET_TMPDIR")).join("../interop-venv");
        let python = venv.join("bin/python");
        let mut import = Command::new(&python);
        import.args(["-c", "import kazoo, puresasl"]);
        if !python.exists() || !run(&mut import, Duration::from_secs(30)).0 {
            return Err("not installed: scripts/test.sh does that".to_owned());
        }
        Ok(python)
    });
    match python {
        Ok(python) => Some(python),
        Err(why) => {
            skip("kazoo", why);
            None
        }
    }
}

/// Runs a scenario with the server at this address: with certificates over TLS. Errors: what it
/// printed.
pub fn run_scenario(
    address: &str,
    name: &str,
    certificates: Option<&Certificates>,
) -> Result<(), String> {
    let Some(python) = python() else { return Ok(()) };
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/interop/python/recipes.py");
    let mut command = Command::new(python);
    command.arg(&script).arg(address).arg(name);
    if let Some(certificates) = certificates {
        command.arg(certificates.key_store()).arg(certificates.trust_store());
    }
    let (is_done, output) = run(&mut command, Duration::from_secs(90));
    if is_done { Ok(()) } else { Err(output) }
}

fn scenario(name: &str) {
    for &target in targets() {
        let connect_string = SHARED.server(target).connect_string();
        if let Err(why) = run_scenario(&connect_string, name, None) {
            panic!("{name} with {target}:\n{why}\n{}", SHARED.server(target).log_tail());
        }
    }
}

macro_rules! scenarios {
    ($($name:ident)*) => {$(
        #[test]
        fn $name() {
            scenario(stringify!($name));
        }
    )*};
}

scenarios! {
    lock
    lock_passes_on_when_its_holder_dies
    semaphore
    election
    counter
    queue
    barrier
    party
    data_watch
    children_watch
    persistent_watches
    tree_cache
    transactions
    errors
    acl_and_auth
    sasl
    ephemerals_and_session_loss
    reconnect_keeps_session_and_watches
    pipeline
    containers_and_ttl
    commands
    chroot
}
