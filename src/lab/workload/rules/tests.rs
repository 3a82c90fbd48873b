//! Small histories: for each rule one that breaks it, and a legal one that is almost the same.

use std::time::{Duration, Instant};

use super::{Conditions, Rule, check};
use crate::proto::{Code, CreateMode, EventType, SessionId, Stat, Zxid};
use crate::workload::history::{Answer, Event, History, Log, Node, Operation, Request};
use crate::workload::plan::{PAIR, Plan};

const TIMEOUT: Duration = Duration::from_secs(1);
const EPHEMERAL: &str = "ephemerals/e1";

/// Each operation ends before the next begins. Client `n` has session `n`.
#[derive(Default)]
struct Script {
    log: Log,
    now_ms: u64,
    connection: u32,
    is_disturbed: bool,
    is_java: bool,
    has_local_sessions: bool,
}

fn node(path: &str, mzxid: i64, version: i32, value: u64) -> Node {
    let stat = Stat { czxid: Zxid(1), mzxid: Zxid(mzxid), version, ..Stat::default() };
    Node { path: path.into(), stat, value: Some(value), children: None }
}

fn set(value: u64, version: i32) -> Request {
    Request::Set { path: "r0".into(), value, version }
}

impl Script {
    fn add(&mut self, client: usize, request: Request, code: Code, zxid: i64, nodes: &[Node]) {
        self.now_ms += 2;
        let (at, nodes) = (Duration::from_millis(self.now_ms), nodes.to_vec());
        self.log.operations.push(Operation {
            client,
            session: SessionId(client as i64),
            connection: self.connection,
            server: ([127, 0, 0, 1], 1).into(),
            is_read_only: false,
            is_after_move: false,
            sent: at - Duration::from_millis(1),
            request,
            answer: Some(Answer { at, position: self.now_ms, zxid: Zxid(zxid), code, nodes }),
        });
    }

    fn last(&mut self) -> &mut Operation {
        self.log.operations.last_mut().unwrap()
    }

    fn connect(&mut self, code: Code) {
        self.connection += 1;
        self.add(1, Request::Connect { timeout: TIMEOUT }, code, 0, &[]);
    }

    /// Sets a value that equals the new version.
    fn write(&mut self, client: usize, zxid: i64, version: i32) {
        let value = version as u64;
        self.add(client, set(value, -1), Code::Ok, zxid, &[node("r0", zxid, version, value)]);
    }

    fn read(&mut self, client: usize, zxid: i64, mzxid: i64, version: i32) {
        let request = Request::Get { path: "r0".into(), watch: true };
        self.add(client, request, Code::Ok, zxid, &[node("r0", mzxid, version, version as u64)]);
    }

    fn event(&mut self, path: &str) {
        self.now_ms += 1;
        self.log.events.push(Event {
            client: 1,
            session: SessionId(1),
            connection: self.connection,
            at: Duration::from_millis(self.now_ms),
            position: self.now_ms,
            event_type: EventType::NodeDataChanged as i32,
            path: path.into(),
        });
    }

    /// Session 1 opens and creates the ephemeral at zxid 5.
    fn ephemeral(&mut self) {
        self.connect(Code::Ok);
        let mut created = node(EPHEMERAL, 5, 0, 0);
        (created.stat.czxid, created.stat.ephemeral_owner) = (Zxid(5), 1);
        let request = Request::Create { path: EPHEMERAL.into(), mode: CreateMode::Ephemeral };
        self.add(1, request, Code::Ok, 5, &[created]);
    }

    fn list(&mut self, zxid: i64, has_ephemeral: bool) {
        let mut parent = node("ephemerals", 1, 0, 0);
        parent.children = Some(has_ephemeral.then(|| EPHEMERAL.to_owned()).into_iter().collect());
        parent.stat.num_children = has_ephemeral.into();
        parent.stat.pzxid = Zxid(if has_ephemeral { 5 } else { zxid });
        let request = Request::List { path: "ephemerals".into(), watch: false };
        self.add(2, request, Code::Ok, zxid, &[parent]);
    }

    fn broken_rules(self) -> Vec<Rule> {
        let start = Instant::now();
        let plan = Plan {
            seed: 0,
            root: "/round".into(),
            servers: Vec::new(),
            clients: 3,
            session_timeout: TIMEOUT,
            pause: Duration::ZERO,
            value_bytes_max: 8,
            has_local_sessions: self.has_local_sessions,
            has_read_only_servers: true,
        };
        let conditions = Conditions {
            session_ends: Default::default(),
            disturbances: self.is_disturbed.then(|| start..start + TIMEOUT).into_iter().collect(),
            tick: TIMEOUT / 10,
            sync_needs_quorum: !self.is_java,
        };
        let history =
            History { plan, start, log: self.log, final_state: vec![], final_servers: vec![] };
        check(&history, &conditions).iter().map(|violation| violation.rule).collect()
    }
}

/// The script breaks `rule` if its argument is true, and no rule otherwise.
#[track_caller]
fn breaks(rule: Rule, script: impl Fn(&mut Script, bool)) {
    let [bad, good] = [true, false].map(|is_bad| {
        let mut steps = Script::default();
        script(&mut steps, is_bad);
        steps.broken_rules()
    });
    assert!(bad.contains(&rule), "{bad:?}");
    assert_eq!(good, []);
}

#[test]
fn codes_must_fit_the_request_and_the_server() {
    breaks(Rule::ValidReply, |s, bad| {
        s.add(1, set(1, if bad { -1 } else { 7 }), Code::BadVersion, 2, &[]);
    });
    breaks(Rule::ReadOnly, |s, bad| {
        s.add(1, set(1, -1), if bad { Code::Ok } else { Code::NotReadOnly }, 2, &[]);
        s.last().is_read_only = true;
    });
}

#[test]
fn a_client_does_not_go_back() {
    for (rule, moves) in [(Rule::SessionOrder, 0), (Rule::NeverBackInTime, 1)] {
        breaks(rule, |s, bad| {
            s.write(1, 5, 1);
            s.connection += moves;
            s.read(if bad { 1 } else { 2 }, 4, 1, 0);
        });
    }
}

#[test]
fn only_concurrent_writes_may_swap() {
    breaks(Rule::LinearizableWrites, |s, bad| {
        s.write(1, 6, 2);
        s.write(2, 5, 1);
        if !bad {
            s.last().sent = Duration::ZERO;
        }
    });
}

#[test]
fn only_a_disturbed_java_leader_may_answer_a_sync_with_old_data() {
    for is_java in [false, true] {
        breaks(Rule::SyncThenRead, |s, bad| {
            (s.is_java, s.is_disturbed) = if bad { (is_java, !is_java) } else { (true, true) };
            s.write(1, 5, 1);
            s.now_ms += 600;
            s.add(2, Request::Sync, Code::Ok, 4, &[]);
            s.read(2, 4, 1, 0);
        });
    }
}

#[test]
fn an_acknowledged_write_is_not_lost() {
    breaks(Rule::OneState, |s, bad| {
        s.write(1, 5, 1);
        s.read(2, if bad { 5 } else { 4 }, 1, 0);
    });
}

#[test]
fn an_unanswered_write_may_happen_and_a_failed_one_may_not() {
    breaks(Rule::ChangeHasCause, |s, bad| {
        s.add(1, set(1, 0), Code::SessionMoved, 2, &[]);
        s.last().answer.take_if(|_| !bad);
        s.read(2, 9, 9, 1);
    });
    breaks(Rule::ChangeHasCause, |s, bad| {
        s.ephemeral();
        s.last().answer = None;
        s.log.operations.truncate(if bad { 1 } else { 2 });
        s.list(6, true);
    });
}

#[test]
fn a_write_does_not_fail_at_its_version() {
    breaks(Rule::Versions, |s, bad| {
        s.add(1, set(7, i32::from(!bad)), Code::BadVersion, 3, &[]);
        s.write(1, 5, 1);
        s.read(2, 2, 1, 0);
    });
}

#[test]
fn a_multi_is_not_seen_in_part() {
    breaks(Rule::AtomicMulti, |s, bad| {
        s.add(1, Request::SetPair { value: 1, must_fail: false }, Code::Ok, 5, &[]);
        s.last().answer = None;
        let second = if bad { node(PAIR[1], 1, 0, 0) } else { node(PAIR[1], 5, 1, 1) };
        s.add(2, Request::GetPair, Code::Ok, 5, &[node(PAIR[0], 5, 1, 1), second]);
    });
}

#[test]
fn an_event_comes_once_and_before_the_data() {
    for (rule, wrong) in [(Rule::EventOnce, 2), (Rule::EventBeforeData, 0)] {
        breaks(rule, |s, bad| {
            s.read(1, 2, 1, 0);
            s.write(2, 5, 1);
            s.connect(Code::Ok);
            (0..if bad { wrong } else { 1 }).for_each(|_| s.event("r0"));
            s.read(1, 5, 5, 1);
        });
    }
}

#[test]
fn a_persistent_watch_misses_changes_only_between_connections() {
    breaks(Rule::EventBeforeData, |s, bad| {
        s.add(1, Request::AddWatch, Code::Ok, 2, &[]);
        s.add(1, Request::GetPair, Code::Ok, 2, &PAIR.map(|path| node(path, 1, 0, 0)));
        if !bad {
            s.connect(Code::Ok);
        }
        let request = Request::SetPair { value: 1, must_fail: false };
        s.add(1, request, Code::Ok, 5, &PAIR.map(|path| node(path, 5, 1, 1)));
    });
}

#[test]
fn a_local_session_does_not_expire_during_its_upgrade() {
    breaks(Rule::NoEarlyExpiry, |s, bad| {
        s.has_local_sessions = true;
        s.connect(Code::Ok);
        s.add(1, Request::Sync, if bad { Code::SessionExpired } else { Code::Ok }, 2, &[]);
        let create = Request::Create { path: EPHEMERAL.into(), mode: CreateMode::Ephemeral };
        s.add(1, create, Code::Ok, 5, &[]);
        s.last().answer = None;
    });
}

#[test]
fn an_ephemeral_lives_as_long_as_its_session() {
    breaks(Rule::EphemeralStays, |s, bad| {
        (s.is_disturbed, s.has_local_sessions) = (true, !bad);
        s.ephemeral();
        s.list(6, false);
        s.write(1, 7, 1);
    });
    breaks(Rule::EphemeralGoes, |s, bad| {
        s.ephemeral();
        s.add(1, Request::Close, Code::Ok, 7, &[]);
        s.list(if bad { 7 } else { 6 }, true);
    });
    breaks(Rule::EphemeralGoes, |s, bad| {
        s.is_disturbed = !bad;
        s.ephemeral();
        s.now_ms += TIMEOUT.as_millis() as u64;
        s.connect(Code::SessionExpired);
        s.now_ms += 500;
        s.add(2, Request::Sync, Code::Ok, 6, &[]);
        s.list(6, true);
    });
}

#[test]
fn a_session_expires_only_after_silence_or_a_disturbance() {
    for excuse_is_silence in [false, true] {
        breaks(Rule::NoEarlyExpiry, |s, bad| {
            s.is_disturbed = !bad && !excuse_is_silence;
            s.connect(Code::Ok);
            for _ in 0..5 {
                s.now_ms += if !bad && excuse_is_silence { 1000 } else { 300 };
                s.add(1, Request::Ping, Code::Ok, 0, &[]);
                s.last().answer = None;
            }
            s.connect(Code::SessionExpired);
        });
    }
}

#[test]
fn a_silent_session_expires_unless_the_leader_changes() {
    breaks(Rule::SilentSessionExpires, |s, bad| {
        s.ephemeral();
        s.write(2, 6, 1);
        s.now_ms += 3000;
        let zxid = if bad { 7 } else { (1 << 32) + 1 };
        s.write(2, zxid, 2);
        s.list(zxid, true);
    });
}
