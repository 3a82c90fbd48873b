//! A member of an ensemble: its addresses, its start, and its role.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};

use super::detached::DetachedMember;
use super::implementation::{Implementation, QUICK_START};
use super::member::Member;
use super::process::Activity;
use super::relay::write_hosts;
use super::roles::{ASK_TIMEOUT, Srvr};
use crate::client::{Endpoint, Security};

pub struct Node {
    pub id: u16,
    pub member: Member,
    pub client_address: SocketAddr,
    /// What `localhost` is in its hosts file, if its traffic passes the relay.
    pub own_address: Option<Ipv4Addr>,
    /// `dataDir`, which may be relative to the member's directory.
    pub data_dir: PathBuf,
    /// The settings with which this program connects to it.
    pub security: Security,
    pub ask_timeout: Duration,
    /// Whether asking it would only cost that time.
    pub is_unreachable: bool,
    /// Set if its process outlives this one, and so is not that of `member`.
    detached: Option<DetachedMember>,
}

impl Node {
    /// A stopped member. Creates no file.
    pub fn new(id: u16, member: Member, client_address: SocketAddr) -> Node {
        Node {
            id,
            member,
            client_address,
            own_address: None,
            data_dir: "./data".into(),
            security: Security::default(),
            ask_timeout: ASK_TIMEOUT,
            is_unreachable: false,
            detached: None,
        }
    }

    /// Makes it the member whose process any command can start and find.
    pub(crate) fn detach(&mut self) {
        self.member.log_path =
            self.detached.insert(DetachedMember::in_dir(&self.member.dir)).file("log");
    }

    /// Starts the stopped member, and does not wait for it. `properties` are `key=value`.
    pub fn start(&mut self, program: &Implementation, properties: &[String]) -> Result<()> {
        let jvm = QUICK_START.map(str::to_owned);
        self.start_with(properties, |conf, properties| program.command(conf, &jvm, properties))
            .with_context(|| format!("the start of {program}"))
    }

    /// The same with any command, which is made for `zoo.cfg` and all properties.
    pub fn start_with(
        &mut self,
        properties: &[String],
        command: impl FnOnce(&Path, &[String]) -> Command,
    ) -> Result<()> {
        let mut properties = properties.to_vec();
        if let Some(address) = self.own_address {
            let path = write_hosts(&self.member.dir, address)?;
            // Only a child runs in its directory.
            let path = if self.detached.is_some() { &path } else { Path::new("hosts") };
            properties.insert(0, format!("jdk.net.hosts.file={}", path.display()));
        }
        let mut command = command(&self.member.conf_path(), &properties);
        match &self.detached {
            Some(member) => member.spawn(&command),
            None => Ok(self.member.spawn(&mut command)?),
        }
    }

    /// The address for clients.
    pub fn addr(&self) -> SocketAddr {
        self.client_address
    }

    /// That address, with the settings that clients need.
    pub fn endpoint(&self) -> Endpoint {
        Endpoint::from(self.addr()).with(&self.security)
    }

    pub(super) fn activity(&self) -> Activity {
        match self.detached.as_ref().map(DetachedMember::find) {
            None => self.member.activity(),
            Some(None) => Activity::Stopped,
            Some(Some(process)) if process.is_paused => Activity::Paused,
            Some(Some(_)) => Activity::Active,
        }
    }

    /// Asks only a member that can answer.
    pub fn srvr(&self) -> Srvr {
        match self.activity() {
            Activity::Active if !self.is_unreachable => Srvr::of(self.endpoint(), self.ask_timeout),
            activity => Srvr { activity, ..Srvr::default() },
        }
    }
}
