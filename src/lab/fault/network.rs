//! A network that loses and delays IP packets, so that TCP retransmits as it does between machines.
//!
//! Each host is a network namespace whose only device is a TUN, and one thread carries the packets
//! between them. No route leads out. A member has one address for clients and one for other
//! members, both from the ranges for documentation (RFC 5737); their last digit is the host's id.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{Read, Write};
use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::process::Command;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, ensure};
use parking_lot::Mutex;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;
use rustix::thread::move_into_link_name_space;

use super::kernel;

/// The id of the clients' host. Its packets are not delayed.
pub const CLIENTS: u8 = 0;
const MTU: usize = 1500;

/// The packets from one host to another, or only those to one TCP port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Loss {
    pub from: u8,
    pub to: u8,
    pub port: Option<u16>,
}

/// The links between the hosts. They last as long as this process.
pub struct Network(Arc<Mutex<Vec<Loss>>>);

/// The network namespace of a member.
pub struct Host {
    pub id: u8,
    namespace: File,
    /// How often its address has changed.
    moves: u8,
}

impl Network {
    /// Makes hosts for up to nine members, and moves the calling thread to the clients' host.
    pub fn new(members: u8, round_trip: Duration) -> anyhow::Result<(Network, Vec<Host>)> {
        let (mut hosts, mut devices) = (Vec::new(), Vec::new());
        for id in (CLIENTS..=members).rev() {
            kernel::unshare_network().context("cannot make a network namespace")?;
            devices.insert(0, kernel::open_tun().context("/dev/net/tun")?);
            let host = Host { id, namespace: File::open("/proc/thread-self/ns/net")?, moves: 0 };
            // A host that inherits forwarding would send packets for its old address in a circle.
            std::fs::write("/proc/sys/net/ipv4/ip_forward", "0").context("ip_forward")?;
            ip("link set lo up")?;
            ip("link set tun0 up")?;
            ip(&format!("address add {}/24 dev tun0", host.client_address()))?;
            if id != CLIENTS {
                ip(&format!("address add {}/24 dev tun0", host.member_address()))?;
                hosts.insert(0, host);
            }
        }
        let network = Network(Arc::default());
        let losses = Arc::clone(&network.0);
        start_router(devices, move |from, packet| {
            let (to, port) = destination(packet)?;
            let is_lost = |port| losses.lock().contains(&Loss { from, to, port });
            let is_delayed = from != CLIENTS && to != CLIENTS;
            (!is_lost(None) && !is_lost(port)).then_some((to, is_delayed.then_some(round_trip / 2)))
        })?;
        Ok((network, hosts))
    }

    /// Loses these packets from now on, and no others.
    pub fn set_losses(&self, losses: Vec<Loss>) {
        *self.0.lock() = losses;
    }
}

impl Host {
    /// Where clients reach it.
    pub fn client_address(&self) -> Ipv4Addr {
        Ipv4Addr::new(198, 51, 100, 10 + self.id)
    }

    /// Where other members reach it.
    pub fn member_address(&self) -> Ipv4Addr {
        Ipv4Addr::new(192, 0, 2, self.moves % 24 * 10 + self.id)
    }

    /// Gives it a new address for members. Packets to the old one get no answer.
    pub fn change_address(&mut self) -> anyhow::Result<()> {
        self.enter(|| ip(&format!("address del {}/24 dev tun0", self.member_address())))?;
        self.moves = self.moves.wrapping_add(1);
        self.enter(|| ip(&format!("address add {}/24 dev tun0", self.member_address())))
    }

    /// Runs `work` on this host. Its sockets, threads and processes stay there.
    pub fn enter<T: Send>(
        &self,
        work: impl FnOnce() -> anyhow::Result<T> + Send,
    ) -> anyhow::Result<T> {
        thread::scope(|scope| {
            let thread = thread::Builder::new().name("Host".to_owned()).spawn_scoped(scope, || {
                move_into_link_name_space(self.namespace.as_fd(), None)?;
                work()
            });
            thread?.join().map_err(|_| anyhow!("a worker panicked"))?
        })
    }
}

/// Moves the calling thread to a host of its own, whose packets to 127.0.0.0/8 are delayed. Many
/// kernels lack netem, so the packets leave through a TUN and come back.
pub fn delay_loopback(round_trip: Duration) -> anyhow::Result<()> {
    kernel::unshare_network().context("cannot make a network namespace")?;
    let device = kernel::open_tun().context("/dev/net/tun")?;
    for (name, value) in [
        ("tun0/route_localnet", "1"),
        ("tun0/accept_local", "1"),
        ("tun0/rp_filter", "0"),
        ("all/rp_filter", "0"),
    ] {
        std::fs::write(format!("/proc/sys/net/ipv4/conf/{name}"), value).context(name)?;
    }
    ip("link set lo up")?;
    ip("link set tun0 txqueuelen 10000 up")?;
    ip("route add 127.0.0.0/8 dev tun0 src 127.0.0.1 table 1")?;
    // What is sent takes that route. Only what comes back reaches the table of local addresses.
    ip("rule add pref 1 iif lo lookup 1")?;
    ip("rule add pref 2 lookup local")?;
    ip("rule del pref 0")?;
    start_router(vec![device], move |from, packet| {
        destination(packet).map(|_| (from, Some(round_trip / 2)))
    })
}

fn ip(arguments: &str) -> anyhow::Result<()> {
    // An ordinary user's path often lacks these.
    let path = format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_default());
    let output = Command::new("ip").env("PATH", path).args(arguments.split(' ')).output();
    let output = output.context("cannot run ip, which comes with iproute2")?;
    ensure!(output.status.success(), "ip {arguments}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// The host that gets a packet, and its delay if it has one.
type Hop = (u8, Option<Duration>);

/// `hop` gets each packet with its sender, and returns `None` to lose it.
fn start_router(
    devices: Vec<File>,
    hop: impl Fn(u8, &[u8]) -> Option<Hop> + Send + 'static,
) -> anyhow::Result<()> {
    thread::Builder::new().name("Router".to_owned()).spawn(move || {
        if let Err(error) = route(&devices, hop) {
            // Whatever was measured from now on would be blamed on the servers.
            eprintln!("the network has failed: {error}");
            std::process::exit(1);
        }
    })?;
    Ok(())
}

fn route(devices: &[File], hop: impl Fn(u8, &[u8]) -> Option<Hop>) -> anyhow::Result<()> {
    let mut polled = Vec::from_iter(devices.iter().map(|it| PollFd::new(it, PollFlags::IN)));
    // All wait equally long, so the first is due first.
    let mut delayed: VecDeque<(Instant, &File, Vec<u8>)> = VecDeque::new();
    loop {
        let wait = delayed.front().map(|(due, ..)| due.saturating_duration_since(Instant::now()));
        let wait = wait.map(Timespec::try_from).transpose()?;
        retry_on_intr(|| poll(&mut polled, wait.as_ref()))?;
        for ((mut device, state), from) in devices.iter().zip(&polled).zip(CLIENTS..) {
            if state.revents().is_empty() {
                continue;
            }
            let mut packet = vec![0; MTU];
            let length = device.read(&mut packet)?;
            packet.truncate(length);
            let Some((to, delay)) = hop(from, &packet) else { continue };
            let Some(mut receiver) = devices.get(usize::from(to)) else { continue };
            match delay {
                Some(delay) => delayed.push_back((Instant::now() + delay, receiver, packet)),
                None => receiver.write_all(&packet)?,
            }
        }
        while let Some((_, mut to, packet)) = delayed.pop_front_if(|it| it.0 <= Instant::now()) {
            to.write_all(&packet)?;
        }
    }
}

/// The host that an IPv4 packet goes to, and the port if it is TCP.
fn destination(packet: &[u8]) -> Option<(u8, Option<u16>)> {
    let header: &[u8; 20] = packet.first_chunk()?;
    let (version, header_bytes) = (header[0] >> 4, usize::from(header[0] & 0xf) * 4);
    let is_tcp = i32::from(header[9]) == libc::IPPROTO_TCP;
    let port = u16::from_be_bytes(*packet.get(header_bytes + 2..)?.first_chunk()?);
    (version == 4).then_some((header[19] % 10, is_tcp.then_some(port)))
}
