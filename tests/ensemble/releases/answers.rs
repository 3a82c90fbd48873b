//! Runs the scenarios of `compare` on other releases of Java's and on zabkeeper. Their differences must
//! be exactly those that `docs/start/migrate.md` lists for the release.
//! It leaves out malformed packets, operations that a release lacks, and the values of zxids.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use tempfile::TempDir;
use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::compare::drive::driver::Driver;
use zabkeeper::compare::drive::transcript::Transcript;
use zabkeeper::compare::launch::{Implementation, SUPER_TOKEN, Server};
use zabkeeper::compare::script::scenarios::{self, Scenario};
use zabkeeper::compare::script::{Action, Request, Script};
use zabkeeper::compare::verdict::difference::{Difference, compare};
use zabkeeper::proto::multi::MultiOp;
use zabkeeper::proto::{Acl, CreateMode, OpCode};

use crate::harness::release::Release;
use crate::support::server::{Target, java_home};
use crate::support::{LONG_SESSION_MS, TIMEOUT};

const PAGE: &str = include_str!("../../../docs/start/migrate.md");

macro_rules! releases {
    ($($name:ident: $version:literal,)*) => {$(
        #[test]
        #[ignore = "another release: scripts/test.sh --all"]
        fn $name() {
            check($version);
        }
    )*};
}

releases! {
    java_3_4_14_differs_as_listed: "3.4.14",
    java_3_5_10_differs_as_listed: "3.5.10",
    java_3_6_4_differs_as_listed: "3.6.4",
    java_3_7_2_differs_as_listed: "3.7.2",
    java_3_8_3_differs_as_listed: "3.8.3",
    java_3_8_4_differs_as_listed: "3.8.4",
    java_3_8_6_differs_as_listed: "3.8.6",
    java_3_9_1_differs_as_listed: "3.9.1",
    java_3_9_2_differs_as_listed: "3.9.2",
    java_3_9_7_differs_as_listed: "3.9.7",
    java_3_10_0_differs_as_listed: "3.10.0",
}

/// The id of a row, and parts of the scenario's name, of the request, of Java's answer and of ours.
/// The first rule that fits counts. A rule without answers also covers what follows from its difference.
#[rustfmt::skip]
const RULES: &[[&str; 5]] = &[
    ["read-permission", "", " exists ", " OK ", "NOAUTH"],
    ["read-permission", "events_are_filtered_by_read_permission", "ping", "event", ""],
    ["read-permission", "set_watches_registers_without_permission", "ping", "event", ""],
    ["config-node", "", "\"/zookeeper/config\"", "NONODE", ""],
    ["config-node", "system_nodes_always_exist", "\"/zookeeper\"", " OK ", " OK "],
    ["ip-acls", "acls/", " ip:", "INVALIDACL", " OK "],
    ["ip-acls", "acl_lists_are_fixed_up", "", "NONODE", ""],
    ["ip-acls", "ip_identities_match_by_prefix", "getData", "NONODE", ""],
    ["delete-permission", "", " delete ", "NONODE", "NOAUTH"],
    ["acl-order", "acls/", "getACL", " OK ", " OK "],
    ["invalid-acls", "skip_acl_checks_nothing", "", " OK ", ""],
    ["path-characters", "paths_are_validated", "\\u{", " OK ", "BADARGUMENTS"],
    ["path-characters", "paths_are_validated", "getChildren", " OK ", " OK "],
    ["container-flag", "container_flag_of_plain_create", "\"/t/c\"", "", " OK "],
    ["stat-in-multi", "multi_of_every_kind", "create2", " OK ", "{15 "],
    ["unanswered-requests", "unknown_operations_end_the_connection", "", "", ""],
    ["unanswered-requests", "sasl_packet_without_a_sasl_server", "", "", ""],
    ["hard-quotas", "quotas/", "", "", ""],
    ["read-only-byte", "wrong_password_and_unknown_session", "readOnly=none", "Some(false)", "None"],
    ["hidden-watches", "a_watch_on_a_hidden_node_fires_when_it_shows", "", "", " OK"],
    ["watch-kinds", "watches/", "Watches ", "MARSHALLINGERROR", ""],
    ["watch-kinds", "watches/", "checkWatches ", " OK", "NOWATCHER"],
    ["watch-kinds", "recursive_watch_on_the_root", "ping", "event", ""],
    ["watch-kinds", "several_modes_on_one_path", "ping", "", "NodeChildrenChanged"],
    // This is `one-event-per-reconfig`, which `compare` knows only with a zxid.
    ["event-zxid", "a_watch_on_the_members_fires", "reconfig", "event", "event"],
    ["whitelist", "words_that_are_not_allowed", "", "", "not in the whitelist"],
];
/// The beginnings of the lines that only Java's answer to a word may have.
const LOST_LINES: [&str; 4] =
    ["Zookeeper version: ", "zk_fsync_threshold_exceed_count", "Session Sets", "jvm.memory."];

fn check(version: &'static str) {
    let Some(differences) = differences(version) else { return };
    let unknown =
        Vec::from_iter(differences.iter().filter(|(scenario, it)| row(scenario, it).is_none()));
    assert!(unknown.is_empty(), "migrate.md and RULES lack {unknown:#?}");
    let seen =
        BTreeSet::from_iter(differences.iter().filter_map(|(scenario, it)| row(scenario, it)));
    assert_eq!(seen, listed(version), "as measured, and as migrate.md has it");
}

fn row(scenario: &str, difference: &Difference) -> Option<&'static str> {
    let java = difference.left.join("\n").replace("zxid=-1 err", "zxid=z err");
    let ours = difference.right.join("\n").replace("zxid=-1 err", "zxid=z err");
    if java == ours && java.contains("< event ") {
        return Some("event-zxid");
    }
    let texts = [scenario, &difference.request, &java, &ours];
    let fits =
        |rule: &&[&str; 5]| texts.iter().zip(&rule[1..]).all(|(text, part)| text.contains(part));
    let is_kept =
        |line: &str| ours.contains(line) || LOST_LINES.iter().any(|it| line.starts_with(it));
    let is_word =
        scenario.starts_with("words/") && java.trim_start_matches("w< ").lines().all(is_kept);
    is_word.then_some("words").or(RULES.iter().find(fits).map(|rule| rule[0]))
}

/// The ids of the page's rows for this release.
fn listed(version: &str) -> BTreeSet<&'static str> {
    let numbers = |text: &str| Vec::from_iter(text.split('.').map(|it| it.parse::<u32>().unwrap()));
    let has_version = |range: &str| {
        let (first, last) = range.split_once(" to ").unwrap_or((range, range));
        (numbers(first)..=numbers(last)).contains(&numbers(version))
    };
    let section = PAGE.split("\n## ").find(|it| it.starts_with("Answers that differ")).unwrap();
    let rows = section.lines().filter_map(|line| line.strip_prefix("| `")?.split_once("` | "));
    let is_listed = |cells: &str| cells.split(" | ").next().unwrap().split(", ").any(has_version);
    rows.filter(|(_, cells)| is_listed(cells)).map(|(id, _)| id).collect()
}

/// All that are not deliberate, with their scenarios. The command would show only the first of each.
fn differences(version: &'static str) -> Option<Vec<(String, Difference)>> {
    let home = home(version)?;
    let kinds =
        [Implementation::java(Some(home.path())).unwrap(), Target::Zabkeeper.implementation()];
    let minor = version.split('.').nth(1).unwrap().parse().unwrap();
    let mut all = scenarios::all().unwrap();
    all.retain(|scenario| is_compared(scenario, minor));
    all.sort_by_key(|scenario| scenario.flavor.name);
    let mut found = Vec::new();
    let mut requests = 0;
    for group in all.chunk_by(|one, next| one.flavor == next.flavor) {
        let mut setup = group[0].flavor.setup();
        // Log4j 2 lacks the beans that 3.4 and 3.5 register.
        setup.properties.push("zookeeper.jmx.log4j.disable=true".to_owned());
        let mut servers = kinds.each_ref().map(|kind| Server::start(kind, &setup).unwrap());
        for scenario in group {
            let mut script = scenario.script.clone();
            script.steps.retain(|step| match &step.action {
                Action::Send(call) => first_minor(&call.request) <= minor,
                _ => true,
            });
            let [mut java, mut ours] = servers.each_mut().map(|server| play(server, &script));
            let compared = compare(&script, &mut java, &mut ours);
            requests += compared.operations;
            let unexplained = compared.differences.into_iter().filter(|it| it.deliberate.is_none());
            found.extend(unexplained.map(|difference| (scenario.path(), difference)));
        }
    }
    eprintln!("{version}: {requests} requests in {} scenarios, {} differ", all.len(), found.len());
    assert!(requests > 1000);
    Some(found)
}

/// No client library sends the packets of `malformed` and `poison`.
fn is_compared(scenario: &Scenario, minor: u32) -> bool {
    match scenario.group {
        "malformed" | "poison" => false,
        "reconfig" | "hostile" => minor >= 5,
        // Without its watch, a scenario would wait for events until its session expires.
        "reaper" => minor >= if adds_watch(&scenario.script) { 6 } else { 5 },
        _ => true,
    }
}

fn adds_watch(script: &Script) -> bool {
    let is_add_watch = |request: &Request| request.op() == OpCode::AddWatch as i32;
    let mut actions = script.steps.iter().map(|step| &step.action);
    actions.any(|action| matches!(action, Action::Send(call) if is_add_watch(&call.request)))
}

/// The first line 3.x with this operation. An earlier one closes the connection, which would hide the
/// rest of the scenario.
fn first_minor(request: &Request) -> u32 {
    use OpCode as Op;
    let is_of_3_4 = |op: &MultiOp| {
        matches!(
            op,
            MultiOp::Create(_) | MultiOp::Delete(_) | MultiOp::SetData(_) | MultiOp::Check(_)
        )
    };
    match OpCode::from_i32(request.op()) {
        _ if matches!(request, Request::Multi(multi) if !multi.ops.iter().all(is_of_3_4)) => 5,
        Some(
            Op::Create2
            | Op::CreateContainer
            | Op::CreateTtl
            | Op::DeleteContainer
            | Op::Reconfig
            | Op::CheckWatches
            | Op::RemoveWatches,
        ) => 5,
        Some(
            Op::MultiRead
            | Op::AddWatch
            | Op::SetWatches2
            | Op::GetEphemerals
            | Op::GetAllChildrenNumber,
        ) => 6,
        Some(Op::WhoAmI) => 7,
        _ => 4,
    }
}

/// The release's jars, with the libraries of the ported one.
fn home(version: &'static str) -> Option<TempDir> {
    Release::java(version)?;
    let own =
        Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("../releases/zookeeper-{version}"));
    let jars = |dir: &Path| fs::read_dir(dir.join("lib")).unwrap().map(Result::unwrap);
    let libraries = jars(java_home()?)
        .filter(|jar| !jar.file_name().to_str().unwrap().starts_with("zookeeper"));
    let home = TempDir::new().unwrap();
    let lib = home.path().join("lib");
    fs::create_dir(&lib).unwrap();
    libraries
        .chain(jars(&own))
        .for_each(|jar| symlink(jar.path(), lib.join(jar.file_name())).unwrap());
    Some(home)
}

fn play(server: &mut Server, script: &Script) -> Transcript {
    // A scenario may have ended an older server.
    let control = reset_tree(server).unwrap_or_else(|_| {
        server.kill();
        server.clear_data().unwrap();
        server.restart().unwrap();
        reset_tree(server).unwrap()
    });
    let mut driver = Driver::new(server.endpoint());
    // After one write that only one side refuses, all later zxids would differ.
    driver.hide_zxids();
    driver.play(script);
    driver.collect();
    let transcript = driver.finish();
    let _ = control.close();
    transcript
}

fn reset_tree(server: &Server) -> Result<ZooKeeper, ClientError> {
    let mut zk = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT)?;
    zk.auth("digest", SUPER_TOKEN.as_bytes())?;
    remove_below(&mut zk, "/")?;
    remove_below(&mut zk, "/zookeeper/quota")?;
    zk.create("/t", Some(b""), &Acl::open_unsafe(), CreateMode::Persistent)?;
    Ok(zk)
}

fn remove_below(zk: &mut ZooKeeper, parent: &str) -> Result<(), ClientError> {
    for name in zk.children(parent, false)? {
        let path = format!("{}/{name}", parent.trim_end_matches('/'));
        if path != "/zookeeper" {
            remove_below(zk, &path)?;
            zk.delete(&path, -1)?;
        }
    }
    Ok(())
}
