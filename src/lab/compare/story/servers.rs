//! The servers of one side of a story, and the network between them.
//!
//! As in a local cluster, each member resolves `localhost` to an address of its own. So the ensembles
//! of all sides can have the same ports, and the text of their configuration needs no mask.

use std::collections::BTreeMap;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;

use super::model::{ID_MAX, Program, State, Story};
use super::rest::{MemberView, View};
use super::setting::{SUPER_KEY, Setting};
use crate::client::four_letter_word;
use crate::common::net::reserved_port::Port;
use crate::common::os::process::Process;
use crate::common::os::watchdog::Watchdog;
use crate::common::text::{properties, text_file};
use crate::common::verifier::{QuorumVerifier, VerifierOptions};
use crate::compare::launch::{Implementation, SUPER_DIGEST, Setup};
use crate::compare::protocol::Mode;
use crate::ensemble::relay::{RelayThread, Route, RouteKind, write_hosts};
use crate::ensemble::{Member, Peer, Peers, QUICK_START, Release};
use crate::proto::Zxid;
use crate::status::verdict::Timings;
use crate::status::verdict::srvr_field;

/// Each step ends with pings, which come every half tick. Java notices a partition after `syncLimit`,
/// which must also outlast the stalls of a busy machine. The logs are short, to be searched.
const CONF: &str = "\
tickTime=200
initLimit=75
syncLimit=30
maxSessionTimeout=3600000
preAllocSize=64
dataDir=./data
clientPortAddress=127.0.0.1
admin.enableServer=false
4lw.commands.whitelist=*
";
/// A starting server may accept a connection and never answer it, but it answers the next one.
const ASK_MAX: Duration = Duration::from_secs(2);
const CONF_BYTES_MAX: u64 = 1 << 20;
/// The second try is for a server that was still writing when its own watchdog killed it.
const REMOVAL: &str =
    r#"rm -rf "$1" 2>/dev/null || { sleep 1; chmod -R u+rwx "$1"; rm -rf "$1"; }"#;

/// How one side plays a story.
#[derive(Debug, Clone)]
pub struct Side<'a> {
    pub programs: Programs<'a>,
    pub mode: Mode,
    /// From [`claim_ensemble`].
    pub ensemble: Peers,
    /// Sides that share `ensemble` need different numbers. Without one, the members connect directly.
    pub network: Option<u8>,
    /// The deadline of each step.
    pub timeout: Duration,
    /// A new folder that keeps the members' files.
    pub keep: Option<PathBuf>,
}

/// What the servers of a side may run.
#[derive(Debug, Clone, Copy)]
pub struct Programs<'a> {
    pub own: &'a Implementation,
    /// For `--java`.
    pub reference: &'a Implementation,
}

/// The ports of all servers that a story may have.
pub fn claim_ensemble(has_relay: bool) -> Result<Peers> {
    Ok(Peers::claim(if has_relay { "localhost" } else { "127.0.0.1" }, ID_MAX, 0)?)
}

/// Whether all messages of this server would pass the relay.
pub fn is_traceable(implementation: &Implementation) -> Result<bool> {
    let Implementation::Java(java) = implementation else {
        return Ok(implementation.version().is_none_or(|version| !version.starts_with("0.1.")));
    };
    Ok(java.release().is_none_or(|release| release >= Release(3, 8, 2))
        && java.reads_hosts_file()?)
}

/// Dropping it ends the servers, and removes their files.
pub(super) struct Servers<'a> {
    pub all: BTreeMap<u16, Server>,
    pub relay: RelayThread,
    /// The members, as the story has made them.
    pub members: Peers,
    /// For all servers, also for later ones.
    pub settings: Vec<Setting>,
    pub dir: PathBuf,
    side: &'a Side<'a>,
    partition: Vec<Vec<u16>>,
    _removal: Option<Watchdog>,
}

pub(super) struct Server {
    pub member: Member,
    /// What was last seen or caused.
    pub state: State,
    /// The end of its log, if it has ended by itself and nobody has reported that yet.
    pub end_report: Option<String>,
    program: Program,
    client_port: Port,
    properties: Vec<Setting>,
    has_answered: bool,
    /// The last members that its files have named. A standalone server has none.
    quorum: Option<Arc<QuorumVerifier>>,
}

impl<'a> Servers<'a> {
    /// Creates the files of the first members, and starts none.
    pub(super) fn new(story: &Story, side: &'a Side<'a>) -> Result<Servers<'a>> {
        let mut removal = None;
        let dir = match &side.keep {
            Some(dir) => std::path::absolute(dir)?,
            None => {
                let dir = tempfile::Builder::new()
                    .prefix("zabkeeper-story-")
                    .permissions(fs::Permissions::from_mode(0o700))
                    .tempdir()?
                    .keep();
                removal =
                    Some(Watchdog::start(Watchdog::command(REMOVAL).arg(&dir).process_group(0))?);
                dir
            }
        };
        let mut settings =
            Vec::from_iter((side.mode == Mode::JavaFailover).then_some("failover=java"));
        if story.changes_members() {
            settings.extend(["reconfigEnabled=true", "standaloneEnabled=false"]);
        }
        let mut servers = Servers {
            all: BTreeMap::new(),
            relay: RelayThread::start()?,
            members: Peers::default(),
            settings: settings.into_iter().map(Setting::parse).collect::<Result<_>>()?,
            dir,
            side,
            partition: Vec::new(),
            _removal: removal,
        };
        let ids = 1..=story.voters + story.observers;
        for id in ids.clone().filter(|_| !story.is_standalone()) {
            servers.members.peers.push(servers.peer(id, id > story.voters)?);
        }
        for id in ids {
            servers.create(id, &servers.members.clone())?;
        }
        Ok(servers)
    }

    pub(super) fn peer(&self, id: u16, is_observer: bool) -> Result<Peer> {
        let peer =
            self.side.ensemble.peer(id).with_context(|| format!("server {id} has no ports"))?;
        Ok(Peer { is_observer, ..peer.clone() })
    }

    /// Creates the files of a server that knows these members.
    pub(super) fn create(&mut self, id: u16, members: &Peers) -> Result<()> {
        let dir = self.dir.join(id.to_string());
        let client_port = Port::claim()?;
        let conf =
            format!("{CONF}clientPort={}\n{SUPER_KEY}={SUPER_DIGEST}\n", client_port.number());
        let created = members.create_member(id, &dir, &dir.join("data"), &conf);
        let mut member = created.with_context(|| dir.display().to_string())?;
        member.is_group = true;
        if let Some(network) = self.side.network {
            write_hosts(&dir, address(network, id))?;
        }
        let mut server = Server {
            member,
            state: State::Stopped,
            end_report: None,
            program: Program::Own,
            client_port,
            properties: Vec::new(),
            has_answered: false,
            quorum: None,
        };
        self.settings.iter().try_for_each(|setting| server.set(setting))?;
        self.all.insert(id, server);
        Ok(())
    }

    pub(super) fn get(&mut self, id: u16) -> Result<&mut Server> {
        self.all.get_mut(&id).with_context(|| format!("there is no server {id}"))
    }

    /// Returns false if it was running.
    pub(super) fn start(&mut self, id: u16, program: Option<Program>) -> Result<bool> {
        let side = self.side;
        let server = self.get(id)?;
        server.await_stop(side.timeout)?;
        if server.member.is_running() {
            ensure!(
                program.is_none_or(|it| it == server.program),
                "server {id} runs: restart it to change its program"
            );
            return Ok(false);
        }
        server.program = program.unwrap_or(server.program);
        server.state = State::Silent;
        server.has_answered = false;
        let implementation = match server.program {
            Program::Own => side.programs.own,
            Program::Reference => side.programs.reference,
        };
        let mut setup = Setup { jvm: QUICK_START.map(str::to_owned).into(), ..Setup::default() };
        setup.properties.extend(side.network.map(|_| "jdk.net.hosts.file=hosts".to_owned()));
        setup
            .properties
            .extend(server.properties.iter().map(|it| format!("{}={}", it.key, it.value)));
        let mut command =
            implementation.command(&server.member.conf_path(), &setup.jvm, &setup.properties);
        self.set_routes()?;
        self.get(id)?
            .member
            .spawn(&mut command)
            .with_context(|| format!("the start of {implementation}"))?;
        Ok(true)
    }

    /// The leader is last, so that it hands nothing over to a server that stops too.
    pub(super) fn stop(&mut self, ids: &[u16], awaits_end: bool) -> Result<()> {
        let mut servers = Vec::from_iter(self.all.iter_mut().filter(|(id, _)| ids.contains(id)));
        servers.sort_by_key(|(_, server)| server.state == State::Leader);
        for (_, server) in servers {
            if server.member.is_running() {
                server.member.signal(Signal::TERM)?;
                // A paused process handles the first signal only after this one.
                server.member.signal(Signal::CONT)?;
            }
            server.state = State::Stopped;
            if awaits_end {
                server.await_stop(self.side.timeout)?;
            }
        }
        self.set_routes()
    }

    /// Waits for the servers that `stop` has not waited for.
    pub(super) fn await_stops(&mut self) -> Result<()> {
        self.all.values_mut().try_for_each(|server| server.await_stop(self.side.timeout))
    }

    pub(super) fn kill(&mut self, ids: &[u16]) -> Result<()> {
        // All at once, so that none of them reacts to the end of another.
        for id in ids {
            self.get(*id)?.member.signal(Signal::KILL)?;
        }
        for id in ids {
            let server = self.get(*id)?;
            server.member.kill();
            server.state = State::Stopped;
        }
        self.set_routes()
    }

    pub(super) fn set_partition(&mut self, sides: Vec<Vec<u16>>) -> Result<()> {
        self.partition = sides;
        self.set_routes()
    }

    /// Asks each server what it does.
    pub(super) fn view(&mut self) -> Result<View> {
        let mut view = View::default();
        for (id, server) in &mut self.all {
            let zxid = server.ask();
            // The server replaces these files now and then, and a story may remove them.
            server.quorum = server.read_quorum().map(Arc::new).or(server.quorum.take());
            let read_only = server.properties.iter().rfind(|it| it.key == "readonlymode.enabled");
            let member = MemberView {
                state: server.state,
                awaits_voter: server.state == State::Looking && server.awaits_voter(),
                zxid,
                side: side_of(&self.partition, *id),
                quorum: server.quorum.clone(),
                may_be_read_only: read_only.is_some_and(|it| it.value.eq_ignore_ascii_case("true")),
            };
            view.0.insert(*id, member);
        }
        self.set_routes()?;
        Ok(view)
    }

    /// A stopped member has no routes, so that connections to it are refused, as without a relay.
    fn set_routes(&mut self) -> Result<()> {
        let Some(network) = self.side.network else { return Ok(()) };
        let running =
            self.all.iter().filter(|(_, it)| it.state.is_active() || it.member.pid().is_some());
        let running = Vec::from_iter(running.map(|(id, _)| *id));
        let mut routes = Vec::new();
        for to in self.side.ensemble.peers.iter().filter(|peer| running.contains(&peer.id)) {
            for from in running.iter().copied().filter(|from| *from != to.id) {
                routes.extend([to.quorum_port, to.election_port].map(|port| Route {
                    listen: SocketAddrV4::new(address(network, from), port),
                    target: SocketAddrV4::new(address(network, to.id), port),
                    kind: if port == to.quorum_port {
                        RouteKind::Quorum
                    } else {
                        RouteKind::Election
                    },
                    is_cut: side_of(&self.partition, from) != side_of(&self.partition, to.id),
                    traced: Some((from, to.id)),
                }));
            }
        }
        self.relay.set_routes(routes)
    }
}

impl Server {
    pub(super) fn addr(&self) -> SocketAddr {
        self.client_port.addr()
    }

    /// Counts from the next start on.
    pub(super) fn set(&mut self, setting: &Setting) -> Result<()> {
        if setting.is_property {
            self.properties.push(setting.clone());
            return Ok(());
        }
        self.member.set_conf(&setting.key, &setting.value).context("zoo.cfg")
    }

    /// `dataDir` and `dataLogDir`, as `zoo.cfg` names them now.
    pub(super) fn data_dirs(&self) -> Result<[PathBuf; 2]> {
        let conf = read_settings(&self.member.conf_path())?;
        let data = conf.get("dataDir").context("zoo.cfg has no dataDir")?;
        let dirs = [data, conf.get("dataLogDir").unwrap_or(data)];
        Ok(dirs.map(|dir| self.member.dir.join(dir).components().collect()))
    }

    fn await_stop(&mut self, timeout: Duration) -> Result<()> {
        if self.state == State::Stopped {
            self.member.await_end(timeout);
            ensure!(
                !self.member.is_running(),
                "a server still runs {} s after SIGTERM",
                timeout.as_secs()
            );
        }
        Ok(())
    }

    /// Updates `state`, and returns the last zxid of a server with a role.
    fn ask(&mut self) -> Option<Zxid> {
        if !self.state.is_active() {
            return None;
        }
        if let Some(status) = self.member.ended() {
            self.state = if self.has_answered { State::Ended } else { State::Refused };
            self.end_report = Some(format!("{status}; {}", self.member.log_tail()));
            return None;
        }
        self.state = State::Silent;
        // Asked before the answer too, because the process may end right after it.
        let was_loading = !self.has_answered && self.may_be_loading();
        let answer =
            four_letter_word(self.addr(), "srvr", ASK_MAX).ok().filter(|it| !it.is_empty())?;
        if (was_loading || (!self.has_answered && self.may_be_loading()))
            && srvr_field(&answer, "Mode").is_none()
        {
            return None;
        }
        self.state = srvr_field(&answer, "Mode").and_then(State::named).unwrap_or(State::Looking);
        // Java's standalone server opens its port before it loads its data.
        self.has_answered |= self.quorum.is_some() || self.state.serves();
        Zxid::from_hex(srvr_field(&answer, "Zxid")?.strip_prefix("0x")?)
    }

    /// Java's server answers the same with and without the argument.
    fn awaits_voter(&self) -> bool {
        let answer = four_letter_word(self.addr(), &format!("srvr{}", Timings::ARGUMENT), ASK_MAX);
        answer.is_ok_and(|text| text.contains("in the runbook"))
    }

    /// zabkeeper answers while it loads its data, which it may still refuse. It has loaded them once it
    /// has the thread `QuorumPeer`. The threads of a script around a server tell nothing.
    fn may_be_loading(&self) -> bool {
        let threads = self.member.pid().and_then(|pid| Process::with_id(pid).threads().ok());
        let names =
            Vec::from_iter(threads.into_iter().flatten().filter_map(|(_, it)| it.name().ok()));
        let has = |start: &str| names.iter().any(|name| name.starts_with(start));
        has("LogWriter") && !has("QuorumPeer")
    }

    fn read_quorum(&self) -> Option<QuorumVerifier> {
        let mut conf = read_settings(&self.member.conf_path()).ok()?;
        if let Some(file) = conf.get("dynamicConfigFile") {
            conf = read_settings(&self.member.dir.join(file)).ok()?;
        }
        let quorum = QuorumVerifier::parse(&conf, &VerifierOptions::default()).ok();
        quorum.filter(|it| !it.voting_members().is_empty())
    }
}

fn read_settings(path: &Path) -> Result<BTreeMap<String, String>> {
    Ok(properties::load(&text_file::read_bytes(path, CONF_BYTES_MAX)?)?)
}

fn side_of(partition: &[Vec<u16>], id: u16) -> Option<usize> {
    partition.iter().position(|side| side.contains(&id))
}

fn address(network: u8, id: u16) -> Ipv4Addr {
    Ipv4Addr::new(127, 2, network, id as u8)
}
