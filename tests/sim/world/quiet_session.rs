//! A client that only reads keeps its session, although its leader hears of it only through pings.
//!
//! The load hardly shows that: its writes reach the leader, and most faults excuse an expiry.

use zabkeeper::client::ClientError;
use zabkeeper::proto::messages::ReconfigRequest;
use zabkeeper::proto::{Acl, CreateMode, Zxid};

use super::ensemble::{Ensemble, background};
use super::fault::Fault;
use super::{log, probe, progress};
use crate::kernel::trace::{count, fail};
use crate::kernel::{self, Nanos, duration, scheduler};

/// Meanwhile a slow disk may take the files of a reconfiguration. Call it before any other fault.
pub fn check(ensemble: &mut Ensemble) {
    count("quiet sessions");
    progress::check_all(ensemble);
    let (tick, sid) = (ensemble.settings.tick, ensemble.rng.pick(&ensemble.members.ids()));
    let (server, since) = (ensemble.servers[&sid].address(), kernel::now());
    let reader = background(move || {
        probe::in_session(server, duration(2 * tick), |client| {
            // That makes a local session global.
            client.create("/quiet", None, &Acl::open_unsafe(), CreateMode::Ephemeral)?;
            for _ in 0..32 {
                scheduler::sleep(tick / 4);
                if client.get("/quiet", false).is_err() {
                    break;
                }
            }
            // A lost connection is no fault, and only after that may the session expire.
            let line = format!("Expiring session {},", client.session_id());
            if let Some((_, line)) = log::logged_since(since, &line).first() {
                fail("quiet-session-lives", line);
            }
            Ok(())
        })
    });
    if ensemble.settings.has_reconfig {
        ensemble.wait(tick);
        ensemble.inject(Fault::SlowDisk(sid, tick), Nanos::MAX);
        let same_members = ReconfigRequest {
            joining_servers: None,
            leaving_servers: None,
            new_members: Some(ensemble.members.text().join(",")),
            cur_config_id: Zxid::NONE,
        };
        // The slow disk may delay the answer.
        let _: Result<_, ClientError> = ensemble.run(move || {
            probe::in_session(server, duration(8 * tick), |it| it.reconfigure(&same_members))
        });
    }
    let _ = ensemble.run(|| reader.join());
    ensemble.repair(|_, _| true);
    progress::check_all(ensemble);
}
