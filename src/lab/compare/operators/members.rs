//! Starts servers with everything for operators turned on: one alone, and an ensemble of two voters and
//! an observer.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{anyhow, bail, ensure};

use crate::client::four_letter_word;
use crate::common::net::http_exchange::{HttpRequest, HttpResponse};
use crate::common::net::reserved_port::Port;
use crate::common::net::wire::Wire;
use crate::compare::launch::{Implementation, Server, Setup};
use crate::ensemble::Peers;
use crate::status::verdict::srvr_field;

/// How long to wait for anything that a healthy server does at once.
const TIMEOUT: Duration = Duration::from_secs(20);
/// Far more than a page of metrics, or the snapshot of these small trees.
const ANSWER_BYTES_MAX: u64 = 64 << 20;
/// The class of the metrics for Prometheus.
const PROMETHEUS: &str = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";

/// A server with its ports for operators.
pub(super) struct Member {
    pub(super) server: Server,
    admin: Port,
    /// `None` without metrics for Prometheus.
    metrics: Option<Port>,
}

/// Whether a server has metrics for Prometheus. The jars are not in every installation of Java's.
pub fn has_metrics(implementation: &Implementation) -> bool {
    let Implementation::Java(java) = implementation else { return true };
    java.has_jar("zookeeper-prometheus-metrics")
}

impl Member {
    /// Starts a server alone.
    pub(super) fn alone(
        implementation: &Implementation,
        with_metrics: bool,
    ) -> anyhow::Result<Member> {
        let (admin, metrics) = ports(with_metrics)?;
        let server = Server::start(implementation, &setup(&admin, metrics.as_ref(), &[]))?;
        Ok(Member { server, admin, metrics })
    }

    /// Asks the admin server.
    pub(super) fn admin(&self, path: &str) -> anyhow::Result<HttpResponse> {
        ask(&self.admin, path, &[], None)
    }

    /// Asks it for something that needs all permissions on `/`, which everybody has here. With a
    /// body the method is POST.
    pub(super) fn admin_as_owner(
        &self,
        path: &str,
        body: Option<&[u8]>,
    ) -> anyhow::Result<HttpResponse> {
        ask(&self.admin, path, &[("Authorization", "ip")], body)
    }

    /// The page for Prometheus, if there is one.
    pub(super) fn metrics(&self) -> anyhow::Result<Option<String>> {
        self.metrics.as_ref().map(|port| text(ask(port, "/metrics", &[], None)?)).transpose()
    }

    /// Whether the admin server has a server that serves; `None` if it does not answer.
    fn serves(&self) -> Option<bool> {
        let answer = self.admin("/commands/ruok").and_then(text).ok()?;
        Some(!answer.contains("not currently serving"))
    }

    /// A line of `srvr`, after its name.
    fn srvr(&self, name: &str) -> Option<String> {
        let answer = four_letter_word(self.server.endpoint(), "srvr", TIMEOUT).ok()?;
        srvr_field(&answer, name).map(str::to_owned)
    }
}

/// The members of an ensemble. Dropping it ends them.
pub(super) struct Members {
    pub(super) all: Vec<Member>,
    _ensemble: Peers,
}

impl Members {
    /// Starts two voters and an observer, which is the last member.
    pub(super) fn start(
        implementation: &Implementation,
        with_metrics: bool,
    ) -> anyhow::Result<Members> {
        let ensemble = Peers::claim("127.0.0.1", 2, 1)?;
        let limits = ["initLimit=20", "syncLimit=8"].map(str::to_owned);
        let mut all = Vec::new();
        for peer in &ensemble.peers {
            let (admin, metrics) = ports(with_metrics)?;
            let setup = setup(&admin, metrics.as_ref(), &limits);
            let server = Server::member(implementation, &setup, &ensemble, peer.id)?;
            all.push(Member { server, admin, metrics });
        }
        // None of them serves alone.
        thread::scope(|scope| {
            let starts: Vec<_> =
                all.iter_mut().map(|member| scope.spawn(|| member.server.restart())).collect();
            for start in starts {
                start.join().map_err(|_| anyhow!("a thread has died"))??;
            }
            anyhow::Ok(())
        })?;
        Ok(Members { all, _ensemble: ensemble })
    }

    /// Puts the members into the order of these roles.
    pub(super) fn sort_by_role(&mut self, roles: &[&str]) -> anyhow::Result<()> {
        let place_of = |member: &Member| {
            let mode = member.srvr("Mode").unwrap_or_default();
            roles.iter().position(|role| *role == mode)
        };
        self.all.sort_by_cached_key(place_of);
        let is_there = self.all.iter().map(place_of).eq((0..roles.len()).map(Some));
        ensure!(is_there, "the members do not have the roles {roles:?}");
        Ok(())
    }

    /// Waits until all have applied the same transactions.
    pub(super) fn await_same_zxid(&self) -> anyhow::Result<()> {
        await_that("all members have the same zxid", || {
            let zxids: Vec<_> = self.all.iter().map(|member| member.srvr("Zxid")).collect();
            zxids.windows(2).all(|pair| pair.first() == pair.last())
        })
    }

    /// Ends all but the last one, the observer, and waits until that has no role any more.
    pub(super) fn leave_observer_alone(&mut self) -> anyhow::Result<&Member> {
        let Some((observer, voters)) = self.all.split_last_mut() else { bail!("no members") };
        for voter in voters {
            voter.server.stop();
        }
        await_that("the observer notices that its leader is gone", || {
            observer.serves() == Some(false)
        })?;
        Ok(observer)
    }

    /// Starts the second member again, a voter without a quorum, and waits until it serves read-only
    /// clients. It gives them local sessions, because it could not give them others.
    pub(super) fn serve_read_only(&mut self) -> anyhow::Result<&Member> {
        let [_, member, ..] = self.all.as_mut_slice() else { bail!("no second member") };
        let setup = member.server.setup_mut();
        setup.conf.push("localSessionsEnabled=true".to_owned());
        setup.properties.push("readonlymode.enabled=true".to_owned());
        member.server.restart()?;
        let mode = member.srvr("Mode").unwrap_or_default();
        ensure!(mode == "read-only", "a voter without a quorum has the mode {mode}");
        await_that("the admin server knows the read-only server", || {
            member.serves() == Some(true)
        })?;
        Ok(member)
    }
}

fn await_that(what: &str, mut is_so: impl FnMut() -> bool) -> anyhow::Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    while !is_so() {
        if Instant::now() > deadline {
            bail!("{what}: not within {} s", TIMEOUT.as_secs());
        }
        thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}

fn ports(with_metrics: bool) -> anyhow::Result<(Port, Option<Port>)> {
    let metrics = with_metrics.then(Port::claim).transpose()?;
    Ok((Port::claim()?, metrics))
}

fn setup(admin: &Port, metrics: Option<&Port>, more: &[String]) -> Setup {
    let mut conf = vec![
        "admin.enableServer=true".to_owned(),
        "admin.serverAddress=127.0.0.1".to_owned(),
        format!("admin.serverPort={}", admin.number()),
        // Two snapshots in a row.
        "admin.rateLimiterIntervalInMS=1".to_owned(),
        "audit.enable=true".to_owned(),
    ];
    if let Some(port) = metrics {
        conf.push(format!("metricsProvider.className={PROMETHEUS}"));
        conf.push(format!("metricsProvider.httpPort={}", port.number()));
    }
    conf.extend_from_slice(more);
    // Both log it as the user of the server itself.
    Setup { conf, properties: vec!["user.name=operator".to_owned()], ..Setup::default() }
}

fn ask(
    port: &Port,
    target: &str,
    headers: &[(&str, &str)],
    body: Option<&[u8]>,
) -> anyhow::Result<HttpResponse> {
    let request = HttpRequest { target, host: &port.addr().to_string(), headers, body };
    let wire = Wire::connect(&port.addr(), TIMEOUT)?;
    Ok(request.send(&wire, Instant::now() + TIMEOUT, ANSWER_BYTES_MAX)?)
}

fn text(answer: HttpResponse) -> anyhow::Result<String> {
    Ok(String::from_utf8(answer.body)?)
}
