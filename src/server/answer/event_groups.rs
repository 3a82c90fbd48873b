//! Groups the connections that receive the same watch events of a transaction.
//!
//! When a worker's session ends, each of its thousands of ephemeral nodes can have the same
//! hundreds of watchers. The connections of these watchers form a group. The group stores each
//! event once, and its connections receive the whole run of events together. No connection is in
//! two groups, so each sees its events in order.

use crate::proto::Acl;
use crate::tree::WatcherId;

/// An event for fewer watchers does not start a group.
const GROUP_MIN: usize = 8;
/// At this number of groups all are sent, and new ones are formed.
const GROUPS_MAX: usize = 16;
/// A group's events are sent when they exceed this size.
const EVENTS_BYTES_MAX: usize = 1 << 20;

/// Connections that receive the same events.
#[derive(Debug, Default)]
pub struct Group {
    /// Distinct, in rising order.
    pub members: Vec<WatcherId>,
    /// The frames of these events.
    pub events: Vec<u8>,
    /// The number of events.
    pub count: u64,
}

/// The destination of events with the same watchers and ACL.
#[derive(Debug)]
struct Route {
    acl: Vec<Acl>,
    watchers: Vec<WatcherId>,
    /// The groups that together contain the watchers who may read.
    groups: Vec<usize>,
}

/// The groups of watchers that a transaction notifies.
#[derive(Debug, Default)]
pub struct EventGroups {
    groups: Vec<Group>,
    routes: Vec<Route>,
}

impl EventGroups {
    /// Whether an event for these watchers may be sent to each of them at once.
    pub fn may_pass_by(&self, watchers: &[WatcherId]) -> bool {
        watchers.len() < GROUP_MIN
            && !self.groups.iter().any(|group| have_common(&group.members, watchers))
    }

    /// Adds an event for those of `watchers` that `readers` selects. `readers` is called once for
    /// the same watchers and ACL. `send` receives the groups that have to be sent first.
    #[expect(clippy::indexing_slicing, reason = "routes and groups are cleared together")]
    #[expect(clippy::expect_used, reason = "a missing route is added first")]
    pub fn add(
        &mut self,
        frame: &[u8],
        acl: &[Acl],
        watchers: &[WatcherId],
        readers: impl FnOnce() -> Vec<WatcherId>,
        send: &mut impl FnMut(&Group),
    ) {
        let is_alike = |route: &Route| route.watchers == watchers && route.acl == acl;
        if !self.routes.iter().any(is_alike) {
            if self.groups.len() >= GROUPS_MAX || self.routes.len() >= GROUPS_MAX {
                self.send_all(send);
            }
            let groups = self.groups_of(readers(), send);
            self.routes.push(Route { acl: acl.to_vec(), watchers: watchers.to_vec(), groups });
        }
        let route = self.routes.iter().find(|route| is_alike(route)).expect("it has a route");
        for index in &route.groups {
            let group = &mut self.groups[*index];
            group.events.extend_from_slice(frame);
            group.count += 1;
            if group.events.len() > EVENTS_BYTES_MAX {
                send_group(group, send);
            }
        }
    }

    /// Sends the rest. Call this before sending anything else to these connections.
    pub fn send_all(&mut self, send: &mut impl FnMut(&Group)) {
        for group in &mut self.groups {
            send_group(group, send);
        }
        self.groups.clear();
        self.routes.clear();
    }

    /// The groups that make up `readers`. Splits a group that also has other members.
    fn groups_of(
        &mut self,
        mut readers: Vec<WatcherId>,
        send: &mut impl FnMut(&Group),
    ) -> Vec<usize> {
        let mut found = Vec::new();
        for index in 0..self.groups.len() {
            let next = self.groups.len();
            #[expect(clippy::indexing_slicing, reason = "groups are only added")]
            let group = &mut self.groups[index];
            if !have_common(&group.members, &readers) {
                continue;
            }
            let is_reader = |id: &WatcherId| readers.binary_search(id).is_ok();
            let (inside, outside): (Vec<_>, Vec<_>) =
                group.members.iter().copied().partition(is_reader);
            readers.retain(|id| inside.binary_search(id).is_err());
            if outside.is_empty() {
                found.push(index);
                continue;
            }
            send_group(group, send);
            group.members = outside;
            self.groups.push(Group { members: inside, ..Group::default() });
            found.push(next);
            for route in self.routes.iter_mut().filter(|route| route.groups.contains(&index)) {
                route.groups.push(next);
            }
        }
        if !readers.is_empty() {
            found.push(self.groups.len());
            self.groups.push(Group { members: readers, ..Group::default() });
        }
        found
    }
}

fn send_group(group: &mut Group, send: &mut impl FnMut(&Group)) {
    if group.count > 0 {
        send(group);
        group.events.clear();
        group.count = 0;
    }
}

/// Whether two rising lists have a common member.
fn have_common(some: &[WatcherId], others: &[WatcherId]) -> bool {
    let (few, many) = if some.len() < others.len() { (some, others) } else { (others, some) };
    few.iter().any(|id| many.binary_search(id).is_ok())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_same_watchers_get_a_run_of_events_in_one_piece() {
        let mut groups = EventGroups::default();
        let (all, one): (Vec<_>, _) = ((0..300).collect(), [7]);
        let mut sent = Vec::new();
        let mut send = |group: &Group| sent.push((group.members.len(), group.count));
        for _ in 0..1000 {
            groups.add(b"deleted", &[], &all, || all.clone(), &mut send);
            assert!(!groups.may_pass_by(&one) && groups.may_pass_by(&[300]));
            groups.add(b"children", &[], &one, || one.to_vec(), &mut send);
        }
        groups.send_all(&mut send);
        assert_eq!(sent, [(300, 1), (299, 999), (1, 1999)]);
    }

    proptest! {
        #[test]
        fn everybody_gets_his_events_in_order(
            events in prop::collection::vec((0..3usize, prop::collection::btree_set(0..12u32, 1..12)), 1..100)
        ) {
            let mut groups = EventGroups::default();
            let (mut expected, mut got) = (BTreeMap::<_, Vec<u8>>::new(), BTreeMap::<_, Vec<u8>>::new());
            let mut send = |group: &Group| {
                assert_eq!(group.events.len() as u64, group.count);
                for member in &group.members {
                    got.entry(*member).or_default().extend(&group.events);
                }
            };
            for (number, (hidden, watchers)) in events.into_iter().enumerate() {
                // The ACL decides who may read.
                let acl = vec![Acl::new(1, "world", "anyone"); hidden];
                let watchers: Vec<_> = watchers.into_iter().collect();
                let readers: Vec<_> = watchers.iter().copied().filter(|id| *id as usize >= hidden).collect();
                for reader in &readers {
                    expected.entry(*reader).or_default().push(number as u8);
                }
                groups.add(&[number as u8], &acl, &watchers, || readers, &mut send);
            }
            groups.send_all(&mut send);
            prop_assert_eq!(got, expected);
        }
    }
}
