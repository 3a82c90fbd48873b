//! The command line of `zabkeeper rehearse`.

use std::path::PathBuf;

use clap::Parser;

use crate::compare::recording::replay::AS_RECORDED_PERCENT;

/// In `--accept`, it stands before the id of a changed answer.
pub(super) const ANSWER_PREFIX: &str = "answer:";

const HELP: &str = "\
Prefer `zkServer.sh rehearse`, which also reads java.env and knows the files that a start writes.
Java tells most if it allows the word conf and has an admin port.

The steps, and when they fail:
  configuration  check-config finds an error, such as a port or a setting that differs from Java's
  files          the doctor finds damage or missing transactions, or Java's open log was removed
  trees          data, ACL, stat or children of a znode differ, or no application has a znode
  answers        zabkeeper could refuse a request that this release takes; it names up to five paths
  way-back       Java does not start on the files that zabkeeper has written, or a znode differs
  start          a standalone copy with the real ports does not start, or differs from Java in a
                 port, a word, a transfer or a timeout. It has no logins and no agents
  replay         an answer differs, or the logs have no session of the recording
Other differences are warnings. A difference in the data cannot be accepted. The result shows paths,
but no values, ACLs or passwords. Its start times and sizes are only a rough guide, because Java's
copy uses the serial collector. The step answers cannot know which client has which login, so check
the clients of its paths. Without a running Java server, a lost flag or newest log does not show.

Fewer replies have the recorded code if the application depends on clients that were not recorded,
on an expiry, or on ACLs of the scheme ip. A step of a replay is a line of `compare replay --print`.
With --from, bring zoo.cfg and flags such as -Djute.maxbuffer, and run check-config beside Java too.

The copies are standalone servers with a low priority, in a network namespace of their own. Nothing
expires in them, and the kernel kills them first if memory runs short. Their directory has mode 700,
and is removed also after a kill. For each byte of the uncompressed snapshot and its logs, the
command asks for six bytes of disk and up to nine of memory. Many containers need --shared-network,
which leaves out the step start. With --user, zkServer.sh still reads java.env and the service's
files as root, so only root should be able to change those.

The keys of --json:
  ready, error   whether the exit code is 0, and why the rehearsal could not go on
  steps          for each step its result (passed, failed, not run), counts, warnings and problems,
                 with up to 100 differences
  beside_java    whether a running Java server was compared; java lists what it has shown
  servers        version, start_ms and resident_bytes of java and zabkeeper
  lines_to_add, accepted, not_checked, not_compared
                 the lists of the text, the first by file
  own_peak_bytes the memory of the command itself

Examples:
  zabkeeper rehearse /etc/zookeeper/conf/zoo.cfg --recording app.zkrec
  zabkeeper rehearse zoo.cfg --from /backup/zk1 --java /opt/apache-zookeeper-3.8.6-bin

Exit codes:
  0  ready
  1  not ready
  2  the rehearsal could not run, or wrong arguments";

/// Rehearse the migration of a Java server, on copies of its data.
///
/// Checks the configuration and the files, loads them into your Java release and into zabkeeper,
/// compares every znode, and lets Java read what zabkeeper has written. Run it as the server's user,
/// while Java runs. It only reads the server's files.
#[derive(Debug, Parser)]
#[command(name = "zabkeeper rehearse", no_binary_name = true, after_help = HELP)]
pub(super) struct RehearseArgs {
    /// The server's zoo.cfg
    pub conf: PathBuf,
    /// Also replay this file of `zabkeeper compare record`, on the data as they were when it began
    #[arg(long, value_name = "FILE")]
    pub recording: Option<PathBuf>,
    /// The share of its replies that must have the recorded error code
    #[arg(long, value_name = "PERCENT", default_value_t = AS_RECORDED_PERCENT)]
    #[arg(requires = "recording", value_parser = clap::value_parser!(u8).range(1..=100))]
    pub min_as_recorded: u8,
    /// Take the data from this folder of `zabkeeper backup`, on any machine
    #[arg(long, value_name = "DIR")]
    pub from: Option<PathBuf>,
    /// An unpacked Java release. By default that of the running server, or else ZOOKEEPER_HOME
    #[arg(long, value_name = "HOME")]
    pub java: Option<PathBuf>,
    /// Where the copies are kept meanwhile. By default TMPDIR
    #[arg(long, value_name = "DIR")]
    pub work_dir: Option<PathBuf>,
    /// Accept an intended difference from the running Java server, such as port:9999 or answer:read-permission
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub accept: Vec<String>,
    /// For root, where user namespaces are restricted: make the private network, and work as this user
    #[arg(long, value_name = "NAME")]
    pub user: Option<String>,
    /// Do without a network namespace. All users of this machine can then connect to the copies
    #[arg(long)]
    pub shared_network: bool,
    /// Print one JSON object, for scripts
    #[arg(long)]
    pub json: bool,
    /// A system property, as for the server
    #[arg(short = 'D', value_name = "NAME=VALUE")]
    properties: Vec<String>,
    /// The private directory, which the supervisor passes to its child.
    #[arg(long, hide = true)]
    pub inside: Option<PathBuf>,
}

impl RehearseArgs {
    /// The properties, as other commands take them.
    pub(super) fn flags(&self) -> Vec<String> {
        self.properties.iter().map(|property| format!("-D{property}")).collect()
    }
}
