//! The one binary: subcommands, each a line into the library.

use std::process::ExitCode;

/// The commands that there are, for the usage.
const USAGE: &str = "\
Usage: zabkeeper COMMAND [ARGUMENT...]

  server CONF | PORT DATADIR [TICKTIME [MAXCNXNS]]   run a server (also -Dname=value)
  check-config CONF                                  show the effective settings, and what is wrong
  membership COMMAND CONF                            see or repair what a stopped member knows of its
                                                     ensemble (see membership --help)
  doctor DATADIR...                                  what is damaged in the directories of stopped
                                                     servers, and how to repair it (see doctor --help)
  bench  WORKLOAD [OPTION...]                        load any ZooKeeper server (see bench --help)
  compare COMMAND [OPTION...]                        two servers side by side (see compare --help)
  cli [OPTION...] [COMMAND...]                       the shell of ZooKeeper (zkCli.sh)
  reconfig SERVERS [OPTION...]                       print or change the members of an ensemble
  backup --conf CONF --to DIR [--follow]             copy a server's data while it runs (see backup --help)
  restore --from DIR --to-data-dir DIR [OPTION...]   make a data directory with an earlier state
  version                                            print the version

Offline tools, also as scripts with the names of Java's (see docs/TOOLS.md):

  txn-log-toolkit [OPTION...] LOG                    print, verify, repair or cut a log
  snapshot-formatter [-d | -json] SNAPSHOT           print a snapshot
  snapshot-comparer OPTION...                        compare two snapshots
  snapshot-recursive-summary SNAPSHOT NODE DEPTH     count nodes and bytes below each node
  purge-txn-log DATALOGDIR [DATADIR] -n COUNT        remove old logs and snapshots
  four-letter-word HOST PORT WORD                    ask a server
";

fn main() -> ExitCode {
    let mut args = std::env::args_os();
    args.next();
    let command = args.next().unwrap_or_default();
    match command.to_str() {
        Some("server") => {
            let arguments = args.map(|arg| arg.to_string_lossy().into_owned());
            zabkeeper::run::quorum_peer_main::run(arguments).into()
        }
        Some("check-config" | "--check-config") => {
            let arguments = args.map(|arg| arg.to_string_lossy().into_owned());
            zabkeeper::inspect::config_check::run(arguments).into()
        }
        Some("membership") => {
            let arguments = args.map(|arg| arg.to_string_lossy().into_owned());
            zabkeeper::inspect::membership_tool::run(arguments).into()
        }
        Some("doctor") => {
            let arguments = args.map(|arg| arg.to_string_lossy().into_owned());
            zabkeeper::inspect::doctor::run(arguments).into()
        }
        Some("cli") => zabkeeper::tools::cli::run(args, &zabkeeper::server::version::full()),
        Some("bench") => zabkeeper::bench::run(args),
        Some("compare") => zabkeeper::compare::run(args),
        Some("version" | "--version" | "-V") => {
            println!("Apache ZooKeeper, version {}", zabkeeper::server::version::full());
            ExitCode::SUCCESS
        }
        Some("help" | "--help" | "-h") => {
            print!("{USAGE}");
            ExitCode::SUCCESS
        }
        name => name.and_then(|name| zabkeeper::tools::run(name, args)).unwrap_or_else(|| {
            eprint!("{USAGE}");
            ExitCode::from(2)
        }),
    }
}
