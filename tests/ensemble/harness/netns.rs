//! A network namespace for each server, with a cable that tests can pull. Servers are cut off as on
//! real machines: frames do not arrive. There is no FIN and no RST, connections stay half open, and
//! the kernel keeps retrying.
//!
//! A test runs itself a second time inside namespaces that ordinary users may create ([`within`]).
//! All bridges and cables are in there, and the machine's own network is not touched.
//!
//! ```text
//! server N in namespace nN    eth0 10.99.0.N    on one of the bridges b1, b2, …   other servers
//! eth1 10.98.N.1    to 10.98.N.254 of the test        clients
//! ```
//!
//! Clients can always reach every server, even one that is cut off from the others.

use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use std::sync::OnceLock;

use crate::support::small_disk::is_allowed;

/// Says that this process is the inner one.
const INSIDE_VARIABLE: &str = "ZABKEEPER_TEST_INSIDE_NAMESPACES";
/// An address that nobody has.
const NOBODY: &str = "02:00:00:00:00:fe";

/// Makes `$1` hosts.
const SETUP: &str = r#"
set -e
mount -t tmpfs tmpfs /run
mkdir /run/netns
ip link set lo up
for i in $(seq "$1"); do
  ip link add "b$i" type bridge
  ip link set "b$i" up
  ip netns add "n$i"
  ip link add "p$i" type veth peer name eth0 netns "n$i"
  ip link set "p$i" master b1 up
  ip link add "m$i" type veth peer name eth1 netns "n$i"
  ip addr add "10.98.$i.254/24" dev "m$i"
  ip link set "m$i" up
  ip -n "n$i" link set lo up
  ip -n "n$i" addr add "10.99.0.$i/24" dev eth0
  ip -n "n$i" link set eth0 up
  ip -n "n$i" addr add "10.98.$i.1/24" dev eth1
  ip -n "n$i" link set eth1 up
done
nsenter --net=/run/netns/n1 true
"#;

/// Runs `body` inside of namespaces of its own: the calling test is run once more there.
/// Without namespaces it is skipped, with a reason.
pub fn within(body: impl FnOnce()) {
    if std::env::var_os(INSIDE_VARIABLE).is_some() {
        return body();
    }
    if !is_possible() {
        return;
    }
    let output = unshare(&std::env::current_exe().unwrap())
        .args(["--exact", &crate::support::current_test(), "--include-ignored", "--nocapture"])
        .env(INSIDE_VARIABLE, "1")
        .output()
        .unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let (out, err) = (text(&output.stdout), text(&output.stderr));
    // Indented, or the inner result would be counted as that of a binary.
    out.lines().chain(err.lines()).for_each(|line| eprintln!("  {line}"));
    assert!(output.status.success() && out.contains("1 passed"), "inside: {}", output.status);
}

fn is_possible() -> bool {
    static PROBE: OnceLock<Result<(), String>> = OnceLock::new();
    let probe = PROBE.get_or_init(|| {
        let mut setup = unshare(Path::new("sh"));
        setup.args(["-c", SETUP, "setup", "1"]);
        run(&mut setup)
    });
    is_allowed("no network namespaces", probe)
}

fn unshare(program: &Path) -> Command {
    let mut command = Command::new("unshare");
    command.args(["--user", "--map-root-user", "--mount", "--net"]).arg(program);
    command
}

fn run(command: &mut Command) -> Result<(), String> {
    let output = command.output().map_err(|error| format!("{command:?}: {error}"))?;
    let error = String::from_utf8_lossy(&output.stderr);
    let error = error.split_whitespace().collect::<Vec<_>>().join(" ");
    if output.status.success() { Ok(()) } else { Err(format!("{}: {error}", output.status)) }
}

/// The network of an ensemble.
pub struct Hosts {
    count: usize,
}

/// The settings that differ between servers.
#[derive(Debug, Clone)]
pub struct Host {
    namespace: String,
    /// For the other servers.
    pub peer_ip: Ipv4Addr,
    /// For clients.
    pub client_ip: Ipv4Addr,
}

impl Hosts {
    /// The hosts 1 to `count`. Once in a process, which is one of [`within`].
    pub fn new(count: usize) -> Hosts {
        assert!(std::env::var_os(INSIDE_VARIABLE).is_some(), "inside of namespaces");
        run(Command::new("sh").args(["-c", SETUP, "setup", &count.to_string()])).unwrap();
        Hosts { count }
    }

    /// One of them.
    pub fn host(&self, id: usize) -> Host {
        Host {
            namespace: format!("n{id}"),
            peer_ip: peer_ip(id),
            client_ip: [10, 98, id as u8, 1].into(),
        }
    }

    /// Nothing arrives between hosts of different groups any more.
    pub fn separate(&self, groups: &[&[usize]]) {
        for (index, group) in groups.iter().enumerate() {
            for id in *group {
                ip(&format!("link set p{id} master b{}", index + 1));
            }
        }
    }

    /// Drops all packets from `from` to `to`.
    pub fn deafen(&self, from: usize, to: usize) {
        let to = peer_ip(to);
        ip(&format!("-n n{from} neigh replace {to} lladdr {NOBODY} nud permanent dev eth0"));
    }

    /// Drops what arrives at a port of a host, as a firewall does.
    pub fn close_port(&self, id: usize, port: u16) {
        self.drop_arriving(id, &format!("dport {port}"));
    }

    /// The same for what comes from this port of any other host.
    pub fn drop_from_port(&self, id: usize, port: u16) {
        self.drop_arriving(id, &format!("sport {port}"));
    }

    fn drop_arriving(&self, id: usize, selector: &str) {
        // The rule for local addresses would come first.
        ip(&format!("-n n{id} rule add pref 100 lookup local"));
        ip(&format!("-n n{id} rule add pref 1 iif eth0 ipproto tcp {selector} blackhole"));
        ip(&format!("-n n{id} rule del pref 0"));
    }

    /// Undoes [`close_port`](Self::close_port).
    pub fn open_port(&self, id: usize) {
        ip(&format!("-n n{id} rule del pref 1"));
    }

    /// Resets the connection from a host to this port. Returns whether the kernel has done so.
    pub fn reset_connection(&self, id: usize, port: u16) -> bool {
        let mut ss =
            self.host(id).enter(Command::new("ss").args(["-KHt", "dport", &port.to_string()]));
        !ss.output().unwrap().stdout.is_empty()
    }

    /// Whether the kernel of `to` has acknowledged all that `from` has sent to it.
    pub fn has_delivered(&self, from: usize, to: usize) -> bool {
        let arguments = ["-Hnt", "state", "established", "dst", &peer_ip(to).to_string()];
        let output = self.host(from).enter(Command::new("ss").args(arguments)).output().unwrap();
        let connections = String::from_utf8(output.stdout).unwrap();
        assert!(!connections.is_empty(), "{from} has no connection to {to}");
        // The second column is the send queue.
        connections.lines().all(|line| line.split_whitespace().nth(1) == Some("0"))
    }

    /// The pause in ms before `from` retransmits to `to`, once it has tried `attempts` times in vain.
    /// Looks at the connection that has `port` at one end.
    pub fn retransmission_pause_ms(
        &self,
        [from, to]: [usize; 2],
        port: u16,
        attempts: u32,
    ) -> Option<u32> {
        let filter = format!("dst {} and ( sport {port} or dport {port} )", peer_ip(to));
        let arguments = ["-HOnti", "state", "established", &filter];
        let output = self.host(from).enter(Command::new("ss").args(arguments)).output().unwrap();
        String::from_utf8(output.stdout).unwrap().lines().find_map(|line| {
            let field = |name| line.split_whitespace().find_map(|it| it.strip_prefix(name));
            let backoff: u32 = field("backoff:")?.parse().unwrap();
            (backoff >= attempts).then(|| field("rto:").unwrap().parse().unwrap())
        })
    }

    /// Gives a host another address for other servers.
    pub fn add_address(&self, id: usize, address: Ipv4Addr) {
        ip(&format!("-n n{id} addr add {address}/24 dev eth0"));
    }

    /// Takes an address from a host. Connections with it stay half open.
    pub fn remove_address(&self, id: usize, address: Ipv4Addr) {
        ip(&format!("-n n{id} addr del {address}/24 dev eth0"));
    }

    /// Everything arrives again.
    pub fn heal(&self) {
        for id in 1..=self.count {
            ip(&format!("link set p{id} master b1"));
            ip(&format!("-n n{id} neigh flush nud permanent dev eth0"));
        }
    }
}

impl Host {
    /// The same command, run there. It keeps the process id.
    pub fn enter(&self, command: &Command) -> Command {
        let mut enter = Command::new("nsenter");
        enter.arg(format!("--net=/run/netns/{}", self.namespace));
        enter.arg(command.get_program()).args(command.get_args());
        enter
    }
}

fn peer_ip(id: usize) -> Ipv4Addr {
    [10, 99, 0, id as u8].into()
}

fn ip(arguments: &str) {
    run(Command::new("ip").args(arguments.split(' '))).unwrap();
}
