//! Finds the configuration of the server that runs on a directory, for a backup without `--conf`.

use std::io;
use std::path::{Path, PathBuf};

use crate::common::config::jvm_flags::{JvmFlags, SERVER_VARIABLES};
use crate::common::config::{Configuration, HostEnvironment, Machine, ServerConfig};
use crate::common::net::inet_address::InetAddress;
use crate::common::os::process::Process;
use crate::persistence::user_process::{Directories, User, server_arguments};

/// `None` if this user sees no such server, cannot read its files, or is in another network.
pub(super) fn of_running_server(data_dir: &Path, log_dir: &Path) -> Option<Configuration> {
    let (data_dir, data_log_dir) = (data_dir.to_owned(), log_dir.to_owned());
    let dirs = Directories::of(&ServerConfig { data_dir, data_log_dir, ..ServerConfig::default() });
    let User::Certain(id) = dirs.user()? else { return None };
    let process = Process::with_id(id);
    if process.shares_our_network() == Ok(false) {
        return None;
    }
    let there = WorkingDirectory(process.working_directory().unwrap_or_default());
    let (line, environment) =
        (process.arguments().ok()?, process.environment().unwrap_or_default());
    // Our server reads the variables of Java's scripts itself.
    let variables = SERVER_VARIABLES.iter().filter_map(|name| environment.get(*name));
    let flags =
        variables.flat_map(|text| text.split_whitespace()).chain(line.iter().map(String::as_str));
    let flags = Vec::from_iter(flags.filter(|it| it.starts_with(['-', '@'])).map(str::to_owned));
    let (flags, _) = JvmFlags::of_jvm(&flags, &environment, &there.0);
    let line = Vec::from_iter(line.iter().map(String::as_str));
    let arguments = server_arguments(&line)?.iter().filter(|it| !it.starts_with(['-', '@']));
    let arguments = Vec::from_iter(arguments.map(|it| (*it).to_owned()));
    let mut config = Configuration::from_args_on(&arguments, &flags.system, &there).ok()?;
    let ServerConfig { data_dir, data_log_dir, tls, .. } = &mut config.server;
    let stores = [
        &mut tls.key_store_location,
        &mut tls.key_store_password_path,
        &mut tls.trust_store_location,
        &mut tls.trust_store_password_path,
    ];
    for path in stores.into_iter().flatten().chain([data_dir, data_log_dir]) {
        *path = there.0.join(&*path);
    }
    Some(config)
}

/// This machine, as a process with this working directory sees it.
struct WorkingDirectory(PathBuf);

impl HostEnvironment for WorkingDirectory {
    fn read_file(&self, path: &Path) -> io::Result<Option<Vec<u8>>> {
        Machine.read_file(&self.0.join(path))
    }

    fn list(&self, dir: &Path) -> Vec<String> {
        Machine.list(&self.0.join(dir))
    }

    fn resolve(&self, host: &str) -> io::Result<InetAddress> {
        Machine.resolve(host)
    }

    fn cores(&self) -> usize {
        Machine.cores()
    }
}
