//! The parts of `--help` that say what each comparison covers. Each ends with an empty line.

pub(super) const SCRIPTS: &str = "\
These values may differ between healthy servers. All else is compared as bytes.
  Session ids are compared by the order of their opening, and passwords as zero or not.
  Zxids and the version of a configuration are relative to the script's first. Ports are left out.
  Times are zero, recent or the number, and must agree in a znode that was never set.
  Children, ephemerals, identities and the events of a closed session are sorted.
  Four letter words lose times, addresses, paths, old counters, JVM metrics and closed sessions.
The comparison also fails if an expected deliberate difference is missing.

A server at HOST:PORT may be any member of an empty ensemble. A local cluster takes the super user
as --conf DigestAuthenticationProvider.superDigest=DIGEST. Scenarios that need special settings are
then named and skipped. JAVA_HOME chooses the JVM of a side that is started.

Give both sides the same TLS and SASL, or whoAmI differs. With TLS, expect two differences that come
from Java's Netty: it waits after a frame of length 0, and it lists no connections in dump.

";

pub(super) const DATA_DIRS: &str = "\
One server runs a history of all operations. The other starts on its directory, continues the
history, and hands the directory back. Nothing is masked. These are checked after each exchange:
  every znode with its data, ACL and stat, and the last zxid
  that a lasting session keeps its password and its ephemerals
  that an abandoned session expires, together with its ephemeral
  the digests in the other server's log and snapshots

";

pub(super) const OPERATORS: &str = "\
Each server runs alone, and as two voters with an observer. These are compared in each role, without
a leader, and in read-only mode:
  the status of each admin command, and the keys and types of its answer
  the families of the Prometheus page, with their types, labels and help
  the lines of the audit log

The Prometheus part is skipped unless Java's lib has zookeeper-prometheus-metrics and simpleclient*,
which Debian's package lacks. The audit log is skipped unless Java writes it to standard output in
its default layout. For Log4j 2 without a log4j2.properties, the command supplies that layout.

";

pub(super) const ROLES: &str = "\
Each role gets each chain that applies to it, which makes 16 combinations. They run the scenarios
that need no settings of their own, and 64 pipelines that are the first requests of their sessions.
The ensembles have two voters.

With --failover fast, a sync follows each reconnection, and only its reply may show one zxid more.
The word hash is then skipped. Beside Java 3.10, envi, srvr, stat and a restored watch on an
unreadable znode are skipped, because that release differs from 3.9.4 in them.

A read-only server has local sessions, and four znodes below the root. Where a refusal of Java's
could overtake earlier replies, the pipeline is split before it. If Java leaves a request
unanswered, the script is repeated once.

";

pub(super) const STORY: &str = "\
A story has one step a line; docs/reference/compare.md#stories has all of them:
  servers 3
  start
  cli 1 create /a one
  kill leader
  expect leader 3
  cli alice connect 3
  cli alice get -w /a
  expect answer one
  cli 1 delete /a
  expect event alice NodeDeleted /a

Java is found as for a local cluster, such as by ZOOKEEPER_HOME.

";

pub(super) const PROTOCOL: &str = "\
Each direction of a quorum connection must have the same packets in the same order, including the
content of snapshots. The answers, roles and final trees are compared too. Only two of three voters
run during an election, so that its winner is certain. Observer masters, TLS and SASL have no story.
`compare story --print NAME` prints a story, and --json has the messages under `sequences`.

What depends on clocks or on timing is not compared as it is:
  Clocks in session ids, times and digests count by the order of their first appearance. Times
  count only as recent in a story with `cli` or a change of the members.
  The sessions in a snapshot are sorted. Of the pings, only the last of each step counts.
  Of the votes, each voter's last LOOKING vote counts, and its last answer to a server that joins.
  Initial messages and other LOOKING votes count if both sides have sent them, in the same round
  and for the same candidate. The votes of servers that have decided during an election do not.
  The order between directions does not count, nor that of an ACK and other types, nor that of
  different types after `cli` with `&`. Neither do closed connections, or a learner's early call.
  After a race, votes and the connections that end in it are only drawn. A step has a race if it
  stops or adds a server, starts one with `&`, changes a running voter's role or loses the quorum,
  if more than two servers elect, or if a server is paused or cut off before or after it.

Each side must also keep the rules of Zab, which `zab_checks` in the JSON counts:
  A leader sends LEADERINFO only after a quorum has sent FOLLOWERINFO, NEWLEADER after ACKEPOCH,
  UPTODATE after the ACK of NEWLEADER, and a COMMIT or INFORM of its epoch after that proposal's ACK.
  On each connection, commits rise and skip no proposal. The leader always counts for the quorum.
  In a step that changes the members, a quorum of the old or of the new ones is enough.

";

pub(super) const FAULTS: &str = "\
The defaults are rounds=1, before=healthy, voters=3 and mixed=leader. The highest id leads at first,
and follower is the highest other id. A lagging voter's fsync takes 1.7 s. Clients have no rtt.
A seed draws lengths of 0.3, 0.7, 1.3, 3, 8 or 30 s, or forever. It also draws rounds=3, voters=5,
fsync=5ms|300ms|1200ms, rtt=70ms|250ms, and each value of before and mixed.

The members have tickTime=2000, initLimit=10 and syncLimit=5. Where files are removed, they have
snapCount=60; add a restart to see what is left: removed-logs:all:0s+kill:all:0s@8s. Settings for
files, hosts, ports, members, TLS, logins, monitoring and maxClientCnxns are left out, and named.

Cases with DNS or a proxy need Java 9, and slow disks need forceSync. Without that, a case is
reported as not run. With no-dns, a JVM may still have the names in its cache of 30 s. With proxy,
the other members' proxies close at once. A run that fails before its fault is repeated once.

A client gives up a silent connection after two thirds of its timeout, and an attempt to reconnect
after the timeout divided by the number of servers. Its order of servers, and its pauses of up to a
second, are the same in each run. Faults that begin together can race: a cut may or may not drop the
last packets of a killed member.

A run ends when all clients are served and the dead clients' locks are free. It waits for that for
20 s plus twice syncLimit, and after that its times are lower bounds. A suspicion that two runs do
not repeat is shown as not confirmed. The reports are written after each case.
docs/reference/compare.md#faults has the measures and the verdicts.

";

pub(super) const RECORD: &str = "\
The proxy forwards every byte unchanged, and records each frame with its direction, connection and
time, until Ctrl-C. The file holds all data and the passwords of addauth in clear text.
An existing file is never overwritten.

";

pub(super) const REPLAY: &str = "\
The replay replaces session ids, passwords, and the zxids in connect requests and setWatches. It
keeps all other bytes, and the pipelining within a connection. Concurrent requests are serialised.
A request that followed an event or a reply waits for it. No session expires; one that did in the
recording is closed there. A file that was cut short is read up to the cut.

The handshakes of TLS and SASL cannot be replayed, but a plain recording can be replayed over
either. Few replies are as recorded if the recorded server had znodes that the replay lacks.
A replay needs ten times the length of the file in free memory.

";

pub(super) const REPORT: &str = "It needs 32 times the length of a report in free memory.\n\n";
