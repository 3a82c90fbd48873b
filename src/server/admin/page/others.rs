//! The other members of the ensemble, as they describe themselves with the four letter word `srvr`.
//! Java's servers answer it by default, too. So each member's page shows the ensemble, not only the
//! leader's.
//!
//! They are asked only while the page is open. A member whose port for clients is unknown,
//! takes TLS only or does not answer in time is left out.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, TryRecvError, bounded};

use crate::common::millis::ElapsedMs;
use crate::common::net::net_utils::HostPort;
use crate::common::net::wire::Wire;
use crate::common::sync::{Mutex, Rank};
use crate::common::thread::{self, OwnedThread};
use crate::common::time;
use crate::proto::ServerId;
use crate::server::report::{MemberReport, VoterReport};
use crate::server::state::server_role::ServerRole;
use crate::server::state::zookeeper_server::CurrentServer;

/// The pause between two rounds.
const INTERVAL_MS: i64 = 3000;
/// The time for connecting to a member, and for its answer.
const TIMEOUT: Duration = Duration::from_millis(400);
/// A longer answer does not count.
const ANSWER_BYTES_MAX: u64 = 4096;

/// A member's description of itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Other {
    /// `leader`, `follower`, …
    pub(super) role: String,
    /// Its last transaction, as `srvr` prints it.
    pub(super) zxid: String,
}

type Answers = BTreeMap<ServerId, Other>;

/// Asks the other members now and then. Dropping it ends its thread, at the latest when the DNS
/// lookup has ended.
pub(super) struct Others {
    answers: Arc<Mutex<Answers>>,
    /// When the last round began.
    asked_ms: Mutex<Option<ElapsedMs>>,
    // Declared before the thread, because that waits for it.
    ask: Sender<()>,
    _thread: OwnedThread,
}

impl Others {
    /// Errors: the kernel refuses the thread.
    pub(super) fn start(server: &Arc<CurrentServer>) -> io::Result<Others> {
        let answers = Arc::new(Mutex::new(Rank::Leaf, Answers::new()));
        let (ask, asked) = bounded(1);
        let (kept, server) = (Arc::clone(&answers), Arc::clone(server));
        let thread = thread::spawn("PageMembers", thread::STACK_BYTES, move || {
            while asked.recv().is_ok() {
                let server = server.get();
                let found = server.map(|one| ask_all(&**one.role(), one.client_port(), &asked));
                *kept.lock() = found.unwrap_or_default();
            }
        })?;
        Ok(Others { answers, asked_ms: Mutex::new(Rank::Leaf, None), ask, _thread: thread })
    }

    /// The last answers of the other members. Begins the next round if it is time.
    pub(super) fn answers(&self) -> Answers {
        let now_ms = time::elapsed_ms();
        let mut asked_ms = self.asked_ms.lock();
        if asked_ms.is_none_or(|asked_ms| now_ms - asked_ms >= INTERVAL_MS) {
            *asked_ms = Some(now_ms);
            let _ = self.ask.try_send(()); // If it is full, a round is due anyway.
        }
        drop(asked_ms);
        self.answers.lock().clone()
    }
}

/// `own_port` is this server's port for clients.
fn ask_all(role: &dyn ServerRole, own_port: u16, asked: &Receiver<()>) -> Answers {
    let mut answers = Answers::new();
    let Some(member) = role.member_report() else { return answers };
    for voter in &member.voters {
        if asked.try_recv() == Err(TryRecvError::Disconnected) {
            break;
        }
        let is_self = voter.id == role.server_id();
        let address = client_address(voter, &member, own_port);
        if let Some(address) = address.filter(|_| !is_self)
            && let Some(other) = ask(&address).ok().and_then(|answer| parse(&answer))
        {
            answers.insert(voter.id, other);
        }
    }
    answers
}

/// The address for clients. Without one in the configuration it is the port of this server on the
/// other's host, unless that is this server itself.
fn client_address(voter: &VoterReport, member: &MemberReport, own_port: u16) -> Option<HostPort> {
    let host = &voter.quorum_address.one()?.host;
    match &voter.client_address {
        Some(address) if address.is_wildcard() => Some(HostPort::new(host.as_str(), address.port)),
        Some(address) => Some(address.clone()),
        None => {
            let is_here = member.quorum_address.one().is_some_and(|own| own.host == *host);
            (!is_here && own_port != 0).then(|| HostPort::new(host.as_str(), own_port))
        }
    }
}

fn ask(address: &HostPort) -> io::Result<String> {
    let wire = Wire::connect(&address.resolve()?, TIMEOUT)?;
    wire.set_write_timeout(Some(TIMEOUT))?;
    (&wire).write_all(b"srvr")?;
    let mut answer = String::new();
    wire.until(Instant::now() + TIMEOUT).take(ANSWER_BYTES_MAX).read_to_string(&mut answer)?;
    Ok(answer)
}

fn parse(answer: &str) -> Option<Other> {
    let line = |name: &str| {
        let value = answer.lines().find_map(|line| line.strip_prefix(name))?;
        Some(value.trim().to_owned())
    };
    Some(Other { role: line("Mode:")?, zxid: line("Zxid:")? })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::net::net_utils::MultipleAddresses;

    #[test]
    fn answers_of_servers_are_read_and_others_are_not() {
        let answer = "Zookeeper version: 3.9.4\nZxid: 0x100000002\nMode: follower\nNode count: 5\n";
        let expected = Other { role: "follower".into(), zxid: "0x100000002".into() };
        assert_eq!(parse(answer), Some(expected));
        assert_eq!(parse("srvr is not executed because it is not in the whitelist.\n"), None);
    }

    #[test]
    fn clients_find_a_member_at_its_own_port_or_at_ours() {
        let addresses = |host: &str| {
            let mut addresses = MultipleAddresses::default();
            addresses.add_address(HostPort::new(host, 2888));
            addresses
        };
        let member = MemberReport {
            is_leader: false,
            leader: None,
            zab_state: String::new(),
            is_voting: true,
            quorum_address: addresses("a"),
            election_address: MultipleAddresses::default(),
            client_address: None,
            voters: Vec::new(),
        };
        let check = |host: &str, client: Option<HostPort>, expected: Option<&str>| {
            let voter = VoterReport {
                id: ServerId(2),
                quorum_address: addresses(host),
                election_address: MultipleAddresses::default(),
                client_address: client,
            };
            let found = client_address(&voter, &member, 2181).map(|found| found.to_string());
            assert_eq!(found.as_deref(), expected);
        };
        check("b", None, Some("b:2181"));
        check("a", None, None);
        check("a", Some(HostPort::new("0.0.0.0", 2182)), Some("a:2182"));
        check("b", Some(HostPort::new("c", 2183)), Some("c:2183"));
    }
}
