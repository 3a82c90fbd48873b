//! A client that only reads keeps its session, although its leader hears of it only through pings.
//!
//! The monitor has the rule. This adds the shortest timeout, and a reconfiguration on a slow disk.

use zabkeeper::client::ClientError;
use zabkeeper::proto::messages::ReconfigRequest;
use zabkeeper::proto::{Acl, CreateMode, Zxid};

use super::ensemble::{Ensemble, background};
use super::fault::Fault;
use super::{probe, progress};
use crate::kernel::trace::count;
use crate::kernel::{Nanos, duration, scheduler};

/// Meanwhile a slow disk may take the files of a reconfiguration. Call it before any other fault.
pub fn check(ensemble: &mut Ensemble) {
    count("quiet sessions");
    progress::check_all(ensemble);
    let (tick, sid) = (ensemble.settings.tick, ensemble.rng.pick(&ensemble.members.ids()));
    let server = ensemble.servers[&sid].address();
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
