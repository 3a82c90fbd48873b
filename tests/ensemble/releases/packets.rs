//! The bytes that each release adds to the packets between servers.

use zabkeeper::common::config::LeaderPriority;
use zabkeeper::common::millis::ElapsedMs;
use zabkeeper::proto::{Epoch, ServerId, SessionId, Zxid};
use zabkeeper::quorum::failover::hold_times::HoldTimes;
use zabkeeper::quorum::links::extensions::{Extension, Heartbeat, HeartbeatAck, LearnerTraits};

fn bytes(hex: &str) -> Vec<u8> {
    let hex = hex.replace(' ', "");
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

#[test]
fn each_release_extends_the_introduction_of_the_one_before() {
    let java = LearnerTraits::default();
    let v0_2_0 =
        LearnerTraits { priority: Some(LeaderPriority::Preferred), is_stopping: true, ..java };
    let v0_2_1 = LearnerTraits { hold_ms: Some(2000), current_epoch: Some(Epoch(7)), ..v0_2_0 };
    let v0_3_0 =
        LearnerTraits { vouches_for_moves: Some(false), answers_heartbeats: true, ..v0_2_1 };
    for (traits, hex) in [
        (java, ""),
        (v0_2_0, "03 01"),
        (v0_2_1, "03 01 000007d0 00000000 0000000000000007"),
        (v0_3_0, "03 01 000007d0 00000000 0000000000000007 00 01"),
    ] {
        let mut encoded = Vec::new();
        traits.encode(&mut encoded);
        assert_eq!((LearnerTraits::decode(&bytes(hex)), encoded), (traits, bytes(hex)));
    }
}

#[test]
fn packets_of_each_release_are_read_and_ours_only_add_to_them() {
    let next =
        |by_operator| Extension::NextLeader { next: ServerId(2), last: Zxid(9), by_operator };
    let hold = |has_all_moves| {
        Extension::HoldTimes(HoldTimes { failure_ms: 1, hand_over_ms: 2, has_all_moves })
    };
    let sent_ms = ElapsedMs(5);
    let beat = Heartbeat {
        silence_ms: 1000,
        sent_ms,
        round_trip_ms: 3,
        may_replace: true,
        suspends: false,
        members: vec![ServerId(1), ServerId(3)],
    };
    let ack = HeartbeatAck {
        sent_ms,
        heard_after_ms: 1,
        fsync_ms: 2,
        unfinished_ms: 3,
        can_suspend: true,
    };
    for (release, packet_type, hex, extension) in [
        ("0.2.0", 104, "", Extension::Pause { timeout_ms: None }),
        ("0.2.0", 105, "01", Extension::Paused { is_stopping: true }),
        ("0.2.0", 106, "0000000000000002", next(false)),
        ("0.2.1", 106, "0000000000000002 01", next(true)),
        ("0.2.1", 107, "00000001 00000002", hold(false)),
        (
            "0.2.1",
            108,
            "0000000000000004 0000000000000009",
            Extension::KeptSessions(vec![(SessionId(4), Zxid(9))]),
        ),
        ("0.3.0", 104, "00000190", Extension::Pause { timeout_ms: Some(400) }),
        ("0.3.0", 107, "00000001 00000002 01", hold(true)),
        (
            "0.3.0",
            109,
            "000003e8 0000000000000005 00000003 01 00 00000002 0000000000000001 0000000000000003",
            Extension::Heartbeat(Some(beat)),
        ),
        (
            "0.3.0",
            110,
            "0000000000000005 00000001 00000002 00000003 01",
            Extension::HeartbeatAck(ack),
        ),
        ("0.3.0", 111, "0000000000000002", Extension::TryPorts(vec![ServerId(2)])),
        ("0.3.0", 112, "0000000000000002", Extension::Reached(ServerId(2))),
    ] {
        let packet = extension.packet();
        assert_eq!(packet.packet_type, packet_type);
        assert!(packet.data.unwrap().starts_with(&bytes(hex)), "{release}: {extension:?}");
        assert_eq!(Extension::decode(packet_type, Zxid(9), &bytes(hex)).unwrap(), Some(extension));
    }
    let of_0_2_1 = Extension::decode(109, Zxid::NONE, &bytes("000003e8")).unwrap();
    assert_eq!(of_0_2_1, Some(Extension::Heartbeat(None)));
}
