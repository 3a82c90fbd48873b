//! Puts the compared server into an ensemble of two voters, in a role, and with options that change
//! its chain of request processors.

use std::fmt;
use std::time::{Duration, Instant};

use clap::ValueEnum;

use super::{Implementation, LaunchError, START_MAX, Server, Setup, claim_port};
use crate::client::{ClientError, ZooKeeper};
use crate::common::net::reserved_port::Port;
use crate::ensemble::Peers;
use crate::proto::{Acl, CreateMode};
use crate::status::verdict::srvr_field;

/// The role of the server that gets the requests, as `srvr` names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Role {
    Leader,
    Follower,
    Observer,
    ReadOnly,
}

/// Options that change the way of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Chain {
    /// No further option
    Default,
    /// localSessionsEnabled
    LocalSessions,
    /// localSessionsEnabled and localSessionsUpgradingEnabled
    Upgrades,
    /// enableEagerACLCheck
    EagerAcl,
    /// observerMasterPort
    ObserverMaster,
}

/// The failover of zabkeeper's members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Failover {
    /// failover=java
    Java,
    /// A server's default, with which each move of a session takes a zxid
    Fast,
}

const FAST_SUFFIX: &str = "+fast";

/// Written as `follower`, `follower+upgrades` or `follower+upgrades+fast`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Placement {
    pub role: Role,
    pub chain: Chain,
    pub failover: Failover,
}

/// A server with the rest of its ensemble. Dropping it ends all of them.
pub struct Placed {
    pub server: Server,
    pub placement: Placement,
    setup: Setup,
    others: Vec<Server>,
    _ensemble: Peers,
    _master_port: Port,
}

impl Placement {
    /// Splits `ROLE[+CHAIN][+fast],` off the start of a side.
    pub(super) fn take(text: &str) -> Result<(Option<Placement>, &str), String> {
        let Some((first, rest)) = text.split_once(',') else { return Ok((None, text)) };
        let lowercase = first.to_ascii_lowercase();
        let failover =
            if lowercase.ends_with(FAST_SUFFIX) { Failover::Fast } else { Failover::Java };
        let first = lowercase.strip_suffix(FAST_SUFFIX).unwrap_or(first);
        let (role, chain) = first.split_once('+').unwrap_or((first, "default"));
        let Ok(role) = Role::from_str(role, true) else { return Ok((None, text)) };
        let chain = Chain::from_str(chain, true).map_err(|_| {
            let names = Vec::from_iter(Chain::value_variants().iter().map(name));
            format!("{chain}: not one of {}", names.join(", "))
        })?;
        Ok((Some(Placement { role, chain, failover }), rest))
    }

    /// Whether the chain's options make a difference in this role.
    pub fn is_distinct(self) -> bool {
        match self.chain {
            Chain::ObserverMaster => self.role == Role::Observer,
            Chain::LocalSessions => self.role != Role::ReadOnly,
            Chain::Default | Chain::Upgrades | Chain::EagerAcl => true,
        }
    }

    /// Starts the ensemble, and waits until the server has its role.
    pub fn start(
        self,
        implementation: &Implementation,
        setup: &Setup,
    ) -> Result<Placed, LaunchError> {
        let mut modes = vec!["follower", "leader"];
        modes.extend((self.role == Role::Observer).then_some("observer"));
        let ensemble = Peers::claim("127.0.0.1", 2, u16::from(self.role == Role::Observer))
            .map_err(|error| LaunchError::Io("a free port".into(), error))?;
        let master_port = claim_port()?;
        let of_members = self.configure(setup, master_port.number());
        let mut others = Vec::new();
        for id in (1..).take(modes.len()) {
            let mut server = Server::member(implementation, &of_members, &ensemble, id)?;
            server.spawn()?;
            others.push(server);
        }
        others.iter_mut().zip(modes).try_for_each(|(server, mode)| await_mode(server, mode))?;
        let mut server = others.remove(match self.role {
            Role::Follower | Role::ReadOnly => 0,
            Role::Leader => 1,
            Role::Observer => 2,
        });
        if self.role == Role::ReadOnly {
            fill(&server).map_err(|error| server.dead(error.to_string()))?;
            others.clear();
            await_mode(&mut server, "read-only")?;
        }
        Ok(Placed {
            server,
            placement: self,
            setup: setup.clone(),
            others,
            _ensemble: ensemble,
            _master_port: master_port,
        })
    }

    fn configure(self, setup: &Setup, master_port: u16) -> Setup {
        let mut setup = setup.clone();
        setup.conf.extend(["initLimit=60", "syncLimit=40"].map(String::from));
        if self.failover == Failover::Java {
            setup.conf.push("failover=java".into());
        }
        // A read-only server can give its clients no other sessions.
        if self.role == Role::ReadOnly
            || matches!(self.chain, Chain::LocalSessions | Chain::Upgrades)
        {
            setup.conf.push("localSessionsEnabled=true".into());
        }
        if self.role == Role::ReadOnly {
            setup.properties.push("readonlymode.enabled=true".into());
            // Java counts each refused write as outstanding for ever, and then throttles its clients.
            setup.properties.push("zookeeper.globalOutstandingLimit=1000000".into());
        }
        match self.chain {
            Chain::Default | Chain::LocalSessions => {}
            Chain::Upgrades => setup.conf.push("localSessionsUpgradingEnabled=true".into()),
            Chain::EagerAcl => setup.properties.push("zookeeper.enableEagerACLCheck=true".into()),
            Chain::ObserverMaster => setup.conf.push(format!("observerMasterPort={master_port}")),
        }
        setup
    }
}

impl Placed {
    /// Replaces the ensemble with an empty one.
    pub(super) fn renew(&mut self) -> Result<(), LaunchError> {
        self.server.kill();
        self.others.clear();
        *self = self.placement.start(self.server.implementation(), &self.setup)?;
        Ok(())
    }
}

impl fmt::Display for Placement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&name(&self.role))?;
        if self.chain != Chain::Default {
            write!(f, "+{}", name(&self.chain))?;
        }
        if self.failover == Failover::Fast {
            f.write_str(FAST_SUFFIX)?;
        }
        Ok(())
    }
}

fn name(value: &impl ValueEnum) -> String {
    value.to_possible_value().iter().map(|it| it.get_name()).collect()
}

fn await_mode(server: &mut Server, mode: &str) -> Result<(), LaunchError> {
    let deadline = Instant::now() + START_MAX;
    while server.srvr().is_none_or(|text| srvr_field(&text, "Mode") != Some(mode)) {
        server.check_alive()?;
        if Instant::now() > deadline {
            return Err(
                server.dead(format!("its mode is not {mode} after {} s", START_MAX.as_secs()))
            );
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}

/// Creates the znodes that scenarios read most, since a read-only server lets them create none.
fn fill(server: &Server) -> Result<(), ClientError> {
    let mut zk = ZooKeeper::connect(server.endpoint(), 60_000, START_MAX)?;
    for path in ["/t", "/t/n", "/t/a", "/t/a/b"] {
        zk.create(path, Some(b"data"), &Acl::open_unsafe(), CreateMode::Persistent)?;
    }
    zk.close()
}
