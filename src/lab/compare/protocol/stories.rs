//! The stories. Whenever a leader is elected, only two of three voters run, so the winner does not
//! depend on timing.

use std::fmt;

use Step::{Client, Expiry, Kill, LostWrite, Reconfig, Start};

/// What happens to an ensemble.
#[derive(Debug)]
pub struct Story {
    pub name: &'static str,
    pub about: &'static str,
    /// Types of packets without which the story has missed its point.
    pub shows: &'static [&'static str],
    pub(super) observers: &'static [u16],
    /// Lines of zoo.cfg.
    pub(super) conf: &'static [&'static str],
    pub steps: &'static [Step],
}

/// The next step begins when all messages of this one have passed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    Start(u16),
    Kill(u16),
    /// A line of a script, at this server.
    Client(u16, &'static str),
    /// The leader logs a write of the session `a` that reaches nobody, and is killed.
    LostWrite,
    /// Waits until the leader closes a session.
    Expiry,
    /// The session `a` changes the members.
    Reconfig {
        voters: &'static [u16],
        observers: &'static [u16],
    },
}

pub(super) const VOTERS: &[u16] = &[1, 2, 3];
/// The highest id of a member in any story.
pub(super) const ID_MAX: u16 = 4;

const PLAIN: Story =
    Story { name: "", about: "", shows: &[], observers: &[], conf: &[], steps: &[] };

pub const STORIES: &[Story] = &[
    Story {
        name: "writes",
        about: "Servers start in turn. Clients write and sync at the leader and at a follower.",
        shows: &["NEWLEADER", "REQUEST", "PROPOSAL", "COMMIT", "SYNC"],
        steps: &[
            Start(1),
            Start(2),
            Start(3),
            Client(2, "a open 600000"),
            Client(2, r#"a create "/a" "one" (31 world:anyone) 0"#),
            Client(2, r#"a sync "/a""#),
            Client(1, "b open 600000"),
            Client(1, r#"b setData "/a" "two" 0"#),
            Client(1, r#"b sync "/a""#),
            Client(1, r#"b delete "/missing" -1"#),
            Client(1, "b closeSession"),
        ],
        ..PLAIN
    },
    Story {
        name: "operations",
        about: "A follower forwards each kind of write, with the identities of its client.",
        shows: &["REQUEST", "PROPOSAL"],
        conf: &["extendedTypesEnabled=true"],
        steps: &[
            Start(1),
            Start(2),
            Client(1, "a open 600000"),
            Client(1, r#"a create2 "/a" null (31 world:anyone) 0"#),
            Client(1, r#"a create "/a/s-" "" (31 world:anyone) 3"#),
            Client(1, r#"a createContainer "/c" "" (31 world:anyone) 4"#),
            Client(1, r#"a createTTL "/t" "" (31 world:anyone) 5 600000"#),
            Client(1, r#"a multi [check "/a" 0; setData "/a" "x" 0; delete "/c" 0]"#),
            Client(
                1,
                r#"a multi [create "/m" "" (31 world:anyone) 1; create2 "/z" "" (31 world:anyone) 1]"#,
            ),
            Client(1, r#"a multi [setData "/a" "y" 1; check "/a" 7; delete "/t" 0]"#),
            Client(1, r#"a auth "digest" "user:password""#),
            Client(1, r#"a setACL "/a" (1 world:anyone) 0"#),
            Client(1, r#"a setData "/a" "refused" -1"#),
            Client(1, r#"a delete "/t" 0"#),
            Client(1, "a closeSession"),
        ],
        ..PLAIN
    },
    Story {
        name: "sessions",
        about: "A session moves to the leader and back, and another expires.",
        shows: &["REVALIDATE"],
        steps: &[
            Start(1),
            Start(2),
            Client(1, "a open 600000"),
            Client(2, "b take a 600000"),
            Client(1, r#"a create "/moved" "" (31 world:anyone) 0"#),
            Client(1, "c take b 600000"),
            Client(1, r#"c create "/c" "" (31 world:anyone) 1"#),
            Client(1, "d open 5000"),
            Client(1, r#"d create "/d" "" (31 world:anyone) 1"#),
            Expiry,
            Client(1, "e take d 5000"),
        ],
        ..PLAIN
    },
    Story {
        name: "local-sessions",
        about: "A local session writes at a follower. Its start and end send nothing.",
        shows: &["REQUEST"],
        conf: &["localSessionsEnabled=true", "localSessionsUpgradingEnabled=true"],
        steps: &[
            Start(1),
            Start(2),
            Client(1, "a open 600000"),
            Client(1, r#"a create "/a" "" (31 world:anyone) 0"#),
            Client(1, "a closeSession"),
        ],
        ..PLAIN
    },
    Story {
        name: "failover",
        about: "The leader is killed. It returns as a follower, and gets a DIFF.",
        shows: &["DIFF", "REVALIDATE"],
        steps: &[
            Start(1),
            Start(2),
            Start(3),
            Client(1, "a open 600000"),
            Client(1, r#"a create "/a" "one" (31 world:anyone) 0"#),
            Kill(2),
            Client(1, "b take a 600000"),
            Client(1, r#"b setData "/a" "two" 0"#),
            Start(2),
            Client(1, r#"b delete "/a" 1"#),
        ],
        ..PLAIN
    },
    Story {
        name: "trunc",
        about: "A leader returns with a write that only it has logged, and gets a TRUNC.",
        shows: &["TRUNC"],
        steps: &[
            Start(1),
            Start(2),
            Start(3),
            Client(2, "a open 600000"),
            LostWrite,
            // After a write of the new epoch it would get a snapshot.
            Start(2),
            Client(3, "b open 600000"),
            Client(3, r#"b create "/b" "" (31 world:anyone) 0"#),
        ],
        ..PLAIN
    },
    Story {
        name: "snap",
        about: "An empty follower gets a snapshot with a session, ACLs and znodes.",
        shows: &["SNAP", "SNAPSHOT"],
        conf: &["forceSnapshotSync=true"],
        steps: &[
            Start(1),
            Start(2),
            Client(2, "a open 600000"),
            Client(2, r#"a create "/a" "one" (7 ip:127.0.0.1) 0"#),
            Client(2, r#"a create "/a/e" null (31 world:anyone) 1"#),
            Client(2, r#"a setData "/a" "two" 0"#),
            Start(3),
            Client(2, "a closeSession"),
        ],
        ..PLAIN
    },
    Story {
        name: "observer",
        about: "An observer joins, forwards a write and a sync, and catches up after a restart.",
        shows: &["OBSERVERINFO", "INFORM", "SYNC"],
        observers: &[4],
        steps: &[
            Start(1),
            Start(2),
            Start(4),
            Client(4, "a open 600000"),
            Client(4, r#"a create "/a" "one" (31 world:anyone) 0"#),
            Client(4, r#"a sync "/a""#),
            Kill(4),
            Client(2, "b open 600000"),
            Start(4),
        ],
        ..PLAIN
    },
    Story {
        name: "reconfig",
        about: "A voter is removed, and an observer becomes a voter.",
        shows: &["COMMITANDACTIVATE", "INFORMANDACTIVATE"],
        observers: &[4],
        // Otherwise only Java would send the late observer a snapshot.
        conf: &["reconfigEnabled=true", "skipACL=yes", "forceSnapshotSync=true"],
        steps: &[
            Start(1),
            Start(2),
            Client(1, "a open 600000"),
            Reconfig { voters: &[1, 2], observers: &[4] },
            Start(4),
            Reconfig { voters: &[1, 2, 4], observers: &[] },
            Client(1, r#"a create "/a" "" (31 world:anyone) 0"#),
        ],
    },
];

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Start(id) => write!(f, "server {id} starts"),
            Kill(id) => write!(f, "server {id} is killed"),
            Client(id, line) => write!(f, "at server {id}: {line}"),
            LostWrite => f.write_str("the leader logs a write that reaches nobody, and is killed"),
            Expiry => f.write_str("a session expires"),
            Reconfig { voters, observers } => {
                write!(f, "reconfig to the voters {voters:?} and the observers {observers:?}")
            }
        }
    }
}
