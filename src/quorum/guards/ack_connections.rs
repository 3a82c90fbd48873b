//! Decides which of a server's connections to its leader is its ACK connection: the only one whose
//! acknowledgements count.
//!
//! A server that reconnects may be told to truncate transactions that it acknowledged over its
//! earlier connection. ACKs that are still in flight there must then not count. But anybody who
//! reaches the port may claim the id of a server, and must not silence it with that. So the leader
//! sends a probe over the older connection. A server closes one connection before it opens the
//! next. Therefore an answer to a probe that was sent after the new connection came proves that
//! the two belong to different processes, and the older one stays the ACK connection.
//!
//! | at the start of a newer connection, the older one | then |
//! | --- | --- |
//! | answers | its ACKs go on counting; the newer one is served, and its ACKs do not count |
//! | is silent | its ACKs stop counting, and the leader closes it |
//! | still receives its history | must answer a probe before its ACKs count |
//!
//! ACKs over the other connections are kept. When the ACK connection ends, the next one that has
//! acknowledged something outstanding takes over. So an unauthenticated peer that claims a server's
//! id and acknowledges nothing holds up writes for `syncLimit`, and then the real server's ACKs
//! count again.
//!
//! If the newest connection always won, a flood of them would keep a server's ACKs from ever
//! counting. If the oldest always won, one impostor could keep a server out. If all counted, as in
//! Java, a transaction could be committed of which a copy has just been truncated. None of this
//! makes the port safe: an unauthenticated peer may still claim the id of a server that is not
//! connected.
//!
//! Connections, probes and syncs have numbers from one sequence, so these show what came first.

use std::collections::BTreeMap;

use crate::proto::{ServerId, Zxid};
use crate::zab::proposals::Proposals;

/// The source of an acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AckSource {
    /// The server.
    pub sid: ServerId,
    /// Its connection; numbers are never used twice.
    pub connection: u64,
}

impl AckSource {
    /// The leader itself, which needs no connection.
    pub const fn leader(sid: ServerId) -> AckSource {
        AckSource { sid, connection: 0 }
    }
}

/// The ACK connection of each server.
#[derive(Debug, Default)]
pub struct AckConnections(BTreeMap<ServerId, AckConnection>);

#[derive(Debug)]
struct AckConnection {
    connection: u64,
    /// Whether the server has its history, and answers probes.
    is_following: bool,
    /// The last probe that it has answered.
    answered: u64,
}

/// Whether the acknowledgements of a connection count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AckStatus {
    /// They count.
    Counts,
    /// They do not count as long as the server has another ACK connection.
    Extra,
    /// It has acknowledged nothing of what is outstanding, so another one may still become the ACK
    /// connection.
    Silent,
    /// They may count after the answer to a probe: a newer connection came during its
    /// synchronisation.
    Unproven,
}

impl AckConnections {
    pub fn counts(&self, from: AckSource) -> bool {
        from == AckSource::leader(from.sid) || self.is_ack_connection(from.sid, from.connection)
    }

    /// Called when a learner gets a history that ends with `last`. It may cut off later transactions, so its
    /// earlier ACKs of those must not help to commit them.
    pub fn on_sync<S>(&mut self, proposals: &mut Proposals<S>, to: AckSource, last: Zxid) {
        if self.starts(to.sid, to.connection) {
            proposals.forget_acks(to.sid, last);
        }
    }

    /// [`follows`](Self::follows) for a learner that has acknowledged `last_ack`. If this becomes its ACK
    /// connection, the ACKs over others stop counting. Everything outstanding was sent over this one too.
    pub fn on_following<S>(
        &mut self,
        proposals: &mut Proposals<S>,
        from: AckSource,
        (answered, duplicate): (u64, u64),
        last_ack: Option<Zxid>,
    ) -> AckStatus {
        let committed = proposals.last_committed();
        if proposals.oldest_outstanding().is_some() && last_ack <= Some(committed) {
            return AckStatus::Silent;
        }
        let counted_before = self.counts(from);
        let status = self.follows(from.sid, from.connection, answered, duplicate);
        if status == AckStatus::Counts && !counted_before {
            proposals.forget_acks(from.sid, committed);
        }
        status
    }

    /// Whether this is the server's ACK connection.
    pub fn is_ack_connection(&self, sid: ServerId, connection: u64) -> bool {
        self.0.get(&sid).is_some_and(|acking| acking.connection == connection)
    }

    /// Whether this is the server's ACK connection, and has all of its history. Only then does the
    /// server answer probes.
    pub fn is_following(&self, sid: ServerId, connection: u64) -> bool {
        self.0.get(&sid).is_some_and(|one| one.connection == connection && one.is_following)
    }

    /// The servers that follow, and have answered a probe with a higher number than this.
    pub fn answered_after(&self, number: u64) -> impl Iterator<Item = &ServerId> + Clone {
        let answered =
            self.0.iter().filter(move |(_, one)| one.is_following && one.answered > number);
        answered.map(|(sid, _)| sid)
    }

    /// The connection to probe before the server's connection `newer` gets any history. `None`: the
    /// server has no other ACK connection, or that one has answered since.
    pub fn to_probe(&self, sid: ServerId, newer: u64) -> Option<u64> {
        let acking = self.0.get(&sid).filter(|acking| acking.is_following)?;
        let is_asked = acking.connection != newer && acking.answered <= newer;
        is_asked.then_some(acking.connection)
    }

    /// The ACK connection of the server, if somebody has answered there since `newer` came.
    pub fn other(&self, sid: ServerId, newer: u64) -> Option<u64> {
        let acking = self.0.get(&sid).filter(|acking| acking.is_following)?;
        let is_proven = acking.connection != newer && acking.answered > newer;
        is_proven.then_some(acking.connection)
    }

    /// Called when a connection has answered a probe.
    pub fn answered(&mut self, sid: ServerId, connection: u64, probe: u64) {
        if let Some(acking) = self.0.get_mut(&sid)
            && acking.connection == connection
        {
            acking.answered = acking.answered.max(probe);
        }
    }

    /// Called when a connection gets its history. Returns true if it is the server's ACK connection
    /// from now on. Then it may cut off what it has acknowledged before.
    pub fn starts(&mut self, sid: ServerId, connection: u64) -> bool {
        let counts = self.other(sid, connection).is_none();
        if counts {
            self.0.insert(sid, AckConnection { connection, is_following: false, answered: 0 });
        }
        counts
    }

    /// Called when a connection has all of its history, until its acknowledgements count. It has
    /// answered the probe `answered`, and `duplicate` is the newest other connection of the server
    /// that came meanwhile; 0 if there was none.
    pub fn follows(
        &mut self,
        sid: ServerId,
        connection: u64,
        answered: u64,
        duplicate: u64,
    ) -> AckStatus {
        let acking = self.0.get(&sid);
        if acking.is_some_and(|other| other.connection != connection && other.is_following) {
            return AckStatus::Extra;
        }
        if answered < duplicate {
            return AckStatus::Unproven;
        }
        self.0.insert(sid, AckConnection { connection, is_following: true, answered });
        AckStatus::Counts
    }

    /// Called when a connection has ended. If it was the ACK connection, another may take over.
    pub fn ends(&mut self, sid: ServerId, connection: u64) {
        if self.is_ack_connection(sid, connection) {
            self.0.remove(&sid);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::verifier::OracleSays::Nothing;
    use crate::zab::testing::{entry, joint};

    const SID: ServerId = ServerId(1);
    const FIRST: AckSource = AckSource { sid: SID, connection: 10 };
    const SECOND: AckSource = AckSource { sid: SID, connection: 20 };

    /// Server 1 of three has acknowledged the proposals 1 and 2.
    fn acknowledged() -> Proposals<()> {
        let mut proposals = Proposals::new(Zxid(0));
        for zxid in [1, 2] {
            proposals.propose(entry(zxid), &joint(&[1, 2, 3]).into()).unwrap();
        }
        assert_eq!(committed_with(&mut proposals, SID), Zxid(0));
        proposals
    }

    fn committed_with(proposals: &mut Proposals<()>, sid: ServerId) -> Zxid {
        proposals.process_acks(sid, &[Zxid(1), Zxid(2)], Nothing, &mut Vec::new());
        proposals.last_committed()
    }

    #[test]
    fn what_a_learner_cuts_off_must_be_acknowledged_again() {
        let (mut connections, mut proposals) = (following(), acknowledged());
        connections.on_sync(&mut proposals, SECOND, Zxid(1));
        assert_eq!(committed_with(&mut proposals, ServerId(2)), Zxid(1), "this one it has kept");
        assert!(connections.counts(SECOND) && !connections.counts(FIRST));
        assert_eq!(committed_with(&mut proposals, SID), Zxid(2));
    }

    #[test]
    fn a_connection_that_has_ended_acknowledges_nothing_more() {
        let mut connections = following();
        connections.ends(SID, 9);
        assert!(connections.counts(FIRST));
        connections.ends(SID, 10);
        assert!(!connections.counts(FIRST) && connections.counts(AckSource::leader(ServerId(3))));
    }

    #[test]
    fn another_connection_takes_over_with_only_what_it_has_acknowledged() {
        let (mut connections, mut proposals) = (following(), acknowledged());
        let mut status =
            |it: &mut AckConnections, last| it.on_following(&mut proposals, SECOND, (0, 0), last);
        assert_eq!(status(&mut connections, Some(Zxid(1))), AckStatus::Extra);
        connections.ends(SID, 10);
        assert_eq!(status(&mut connections, None), AckStatus::Silent);
        assert_eq!(status(&mut connections, Some(Zxid(0))), AckStatus::Silent);
        assert_eq!(status(&mut connections, Some(Zxid(1))), AckStatus::Counts);
        assert_eq!(committed_with(&mut proposals, ServerId(2)), Zxid(0));
    }

    /// Server 1 follows over connection 10.
    fn following() -> AckConnections {
        let mut ack_connections = AckConnections::default();
        assert!(ack_connections.starts(SID, 10));
        assert_eq!(ack_connections.follows(SID, 10, 0, 0), AckStatus::Counts);
        ack_connections
    }

    #[test]
    fn a_server_that_reconnects_acknowledges_over_its_new_connection() {
        let mut ack_connections = following();
        assert_eq!(ack_connections.to_probe(SID, 20), Some(10));
        // It has left connection 10, so nobody answers there.
        assert!(ack_connections.starts(SID, 20));
        assert!(!ack_connections.is_ack_connection(SID, 10));
        assert_eq!(ack_connections.follows(SID, 20, 0, 0), AckStatus::Counts);
        ack_connections.ends(SID, 10);
        assert!(ack_connections.is_ack_connection(SID, 20));
    }

    #[test]
    fn an_impostor_does_not_silence_a_server_that_answers() {
        let mut ack_connections = following();
        ack_connections.answered(SID, 10, 21);
        assert_eq!(
            (ack_connections.to_probe(SID, 20), ack_connections.other(SID, 20)),
            (None, Some(10))
        );
        assert!(!ack_connections.starts(SID, 20));
        assert!(ack_connections.is_ack_connection(SID, 10));
        assert_eq!(ack_connections.follows(SID, 20, 0, 0), AckStatus::Extra);
        ack_connections.ends(SID, 10);
        // Connection 30 begins, so the extra one has to show that it is still in use.
        assert!(ack_connections.starts(SID, 30));
        assert_eq!(ack_connections.follows(SID, 20, 0, 30), AckStatus::Unproven);
        assert_eq!(ack_connections.follows(SID, 20, 31, 30), AckStatus::Counts);
        assert_eq!(ack_connections.follows(SID, 30, 0, 0), AckStatus::Extra);
    }

    #[test]
    fn an_answer_from_before_the_new_connection_proves_nothing() {
        let mut ack_connections = following();
        ack_connections.answered(SID, 10, 19);
        ack_connections.answered(SID, 9, 21);
        ack_connections.answered(ServerId(2), 10, 21);
        assert_eq!(ack_connections.to_probe(SID, 20), Some(10));
        assert!(ack_connections.starts(SID, 20));
    }

    #[test]
    fn a_server_under_a_flood_follows_after_one_answer() {
        let mut ack_connections = AckConnections::default();
        assert!(ack_connections.starts(SID, 10));
        // Impostors come while it receives its history. They get theirs at once, and it goes on.
        for impostor in [20, 30] {
            assert_eq!(ack_connections.to_probe(SID, impostor), None);
            assert!(ack_connections.starts(SID, impostor));
        }
        ack_connections.ends(SID, 30);
        assert_eq!(ack_connections.follows(SID, 10, 0, 30), AckStatus::Unproven);
        assert_eq!(ack_connections.follows(SID, 10, 25, 30), AckStatus::Unproven);
        assert_eq!(ack_connections.follows(SID, 10, 31, 30), AckStatus::Counts);
        assert!(ack_connections.is_ack_connection(SID, 10));
        assert_eq!(ack_connections.follows(SID, 20, 0, 0), AckStatus::Extra);
        // Connection 25 came before that answer, and gets its history only now.
        assert!(!ack_connections.starts(SID, 25));
    }

    /// A connection in the name of server 1, as its leader and the other side know it.
    #[derive(Debug, Default)]
    struct Connection {
        id: u64,
        /// The server has opened it. Impostors have opened the others, and never leave.
        is_own: bool,
        has_started: bool,
        /// What has left the other side and not arrived: answers, and 0 for the acknowledgement of the
        /// whole history.
        on_their_way: Vec<u64>,
        /// The probe that nobody has answered yet.
        probe: Option<u64>,
        answered: u64,
        duplicate: u64,
        has_history: bool,
        status: Option<AckStatus>,
        is_closed: bool,
    }

    /// A leader with the connections of server 1.
    #[derive(Default)]
    struct Scenario {
        ack_connections: AckConnections,
        connections: Vec<Connection>,
        last_number: u64,
    }

    impl Scenario {
        fn number(&mut self) -> u64 {
            self.last_number += 1;
            self.last_number
        }

        fn open(&mut self, is_own: bool) {
            let id = self.number();
            self.connections.push(Connection { id, is_own, ..Connection::default() });
        }

        /// Whether somebody is at the other end. The server leaves a connection before the next.
        fn is_used(&self, at: usize) -> bool {
            let newer = self.connections.iter().skip(at + 1);
            !self.connections[at].is_own || !newer.into_iter().any(|newer| newer.is_own)
        }

        /// Gives the connection its history, after a probe of the ACK connection. `awaits_answer`:
        /// the answer may still come.
        fn start(&mut self, at: usize, awaits_answer: bool) {
            let id = self.connections[at].id;
            let others = self.connections.iter_mut().filter(|other| other.id != id);
            others.for_each(|other| other.duplicate = other.duplicate.max(id));
            if let Some(acking) = self.ack_connections.to_probe(SID, id) {
                let probe = self.number();
                let mut all = self.connections.iter_mut();
                let acking = all.find(|one| one.id == acking).unwrap();
                acking.probe = Some(probe);
                if awaits_answer {
                    return;
                }
                acking.is_closed = true;
            }
            self.ack_connections.starts(SID, id);
            self.connections[at].has_started = true;
        }

        fn receive(&mut self, at: usize) {
            let probe = self.number();
            let one = &mut self.connections[at];
            if one.on_their_way.is_empty() {
                return;
            }
            match one.on_their_way.remove(0) {
                0 => one.has_history = true,
                answer => {
                    one.answered = answer;
                    self.ack_connections.answered(SID, one.id, answer);
                }
            }
            if one.has_history && one.status != Some(AckStatus::Counts) {
                let status = self.ack_connections.follows(SID, one.id, one.answered, one.duplicate);
                one.status = Some(status);
                if status == AckStatus::Unproven {
                    one.probe = Some(probe);
                }
            }
        }

        fn happens(&mut self, event: u8, at: usize) {
            match event {
                0 => return self.open(true),
                1 => return self.open(false),
                _ if self.connections.is_empty() => return,
                _ => {}
            }
            let at = at % self.connections.len();
            let is_used = self.is_used(at);
            let one = &mut self.connections[at];
            match event {
                _ if one.is_closed => {}
                2 | 3 if !one.has_started => self.start(at, event == 2),
                4 if is_used && one.has_started => one.on_their_way.push(0),
                5 if is_used => one.on_their_way.extend(one.probe.take()),
                6 | 7 => self.receive(at),
                8 => {
                    one.is_closed = true;
                    self.ack_connections.ends(SID, one.id);
                }
                _ => {}
            }
        }

        /// Whether acknowledgements over a connection count that the server has left, although it has
        /// begun to get another history, and may have cut off what it acknowledged.
        fn counts_what_is_cut(&self) -> bool {
            let own = || self.connections.iter().filter(|one| one.is_own);
            let newest = own().filter(|one| one.has_started).map(|one| one.id).max();
            own().any(|one| {
                // Some packets may still be read from a connection that the leader has closed.
                Some(one.id) < newest
                    && one.status == Some(AckStatus::Counts)
                    && self.ack_connections.is_ack_connection(SID, one.id)
            })
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]

        #[test]
        fn nothing_counts_that_the_server_may_have_cut_off(
            events in prop::collection::vec((0u8..9, 0usize..6), 0..60)
        ) {
            let mut scenario = Scenario::default();
            for (event, at) in events {
                scenario.happens(event, at);
                prop_assert!(!scenario.counts_what_is_cut(), "{:?}", scenario.connections);
            }
        }
    }
}
