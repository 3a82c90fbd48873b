//! Which members are slow, and at which stage of a write.

use super::server::Server;
use super::timings::Percentiles;
use super::timings::STUCK_MS;
use crate::proto::ServerId;

/// The round trip between the leader and this member.
#[must_use]
pub fn round_trip(servers: &[Server], id: Option<ServerId>) -> Option<Percentiles> {
    let mut all = servers.iter().flat_map(|server| &server.timings.round_trips);
    all.find(|(learner, _)| Some(*learner) == id).map(|(_, times)| *times)
}

/// A sentence for each slow disk and link, with its server.
#[must_use]
pub fn slowness(servers: &[Server]) -> Vec<(Option<ServerId>, String)> {
    let mut found = Vec::new();
    for server in servers {
        let name = server.id.map(|id| format!("server {id}")).or_else(|| server.address.clone());
        let name = name.unwrap_or_else(|| "this server".to_owned());
        let slow_ms = |it: Option<Percentiles>| Some(it.filter(|it| it.is_slow())?.p50_us / 1000);
        let disk = match server.timings.unfinished_ms {
            ms @ STUCK_MS.. => {
                Some(format!("The disk of {name} is stuck: its log has waited for {ms} ms."))
            }
            _ => slow_ms(server.timings.sync)
                .map(|ms| format!("The disk of {name} is slow: a sync of its log takes {ms} ms.")),
        };
        let link = slow_ms(round_trip(servers, server.id)).map(|ms| {
            format!("The link to {name} is slow: the leader's ping is answered after {ms} ms.")
        });
        found.extend(disk.into_iter().chain(link).map(|text| (server.id, text)));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::verdict::Timings;

    #[test]
    fn the_lines_of_srvr_name_the_slow_member_and_its_stage() {
        let (fast, slow) = ([300, 900_000].into(), [400_000, 410_000].into());
        let round_trips = vec![(ServerId(2), fast), (ServerId(3), slow)];
        let told = [(fast, round_trips), (slow, Vec::new()), (fast, Vec::new())];
        let servers = Vec::from_iter(told.into_iter().zip(1..).map(|((sync, round_trips), id)| {
            let timings = Timings { sync: Some(sync), round_trips, ..Timings::default() };
            let server = Server::of_srvr(&format!("Mode: follower\n{timings}Sync p50/p99: ?\n"));
            assert_eq!(server.timings, timings);
            Server { id: Some(ServerId(id)), ..server }
        }));
        assert_eq!(
            Vec::from_iter(slowness(&servers).into_iter().map(|(_, text)| text)),
            [
                "The disk of server 2 is slow: a sync of its log takes 400 ms.",
                "The link to server 3 is slow: the leader's ping is answered after 400 ms."
            ]
        );
        assert_eq!(fast.to_string(), "0.3/900");
    }
}
