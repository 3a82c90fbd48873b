//! Tests `zabkeeper compare` itself: it finds equal servers equal, finds only deliberate
//! differences between Java and zabkeeper, and shows the bug of a changed server in a few steps.
//! `ZABKEEPER_RANDOM_SEQUENCES=first..last` compares more sequences.
use std::path::PathBuf;

use zabkeeper::compare::command::run::Bench;
use zabkeeper::compare::launch::Implementation;
use zabkeeper::compare::launch::flavor::PLAIN;
use zabkeeper::compare::launch::side_spec::{ServerSpec, SideSpec};
use zabkeeper::compare::report::{Report, table};
use zabkeeper::compare::script::random::Plan;
use zabkeeper::compare::script::scenarios;

use super::certificates::Certificates;
use super::servers::java_of_the_port;

fn zabkeeper() -> SideSpec {
    ServerSpec::Zabkeeper(Some(PathBuf::from(env!("CARGO_BIN_EXE_zabkeeper")))).into()
}

/// `None` where there is no Java to compare with.
fn java() -> Option<SideSpec> {
    match java_of_the_port()? {
        Implementation::Java(java) => Some(ServerSpec::Java(java.home().map(Into::into)).into()),
        Implementation::Zabkeeper { .. } => None,
    }
}

fn bench<'a>(left: &'a SideSpec, right: &'a SideSpec) -> Bench<'a> {
    Bench { left, right, jobs: 2, shrinks: true, fails_fast: false, has_progress: false }
}

fn assert_equal(report: &Report, operations: u64) {
    assert!(report.is_equal(), "{}", table(report));
    assert!(report.operations() >= operations, "{} operations only", report.operations());
}

fn seeds() -> (u64, u64) {
    let range = std::env::var("ZABKEEPER_RANDOM_SEQUENCES").unwrap_or("1..41".into());
    let (first, last) = range.split_once("..").expect("first..last");
    let (first, last): (u64, u64) = (first.parse().unwrap(), last.parse().unwrap());
    (first, last - first)
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn zabkeeper_is_like_itself_in_every_scenario() {
    let one = zabkeeper();
    let report = bench(&one, &one).scenarios(scenarios::all().unwrap()).unwrap();
    assert_equal(&report, 4000);
    assert_eq!(report.on_purpose(), 0, "{}", table(&report));
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn zabkeeper_is_like_java_in_every_scenario_but_for_what_is_meant() {
    let (Some(java), here) = (java(), zabkeeper()) else { return };
    let all = scenarios::all().unwrap();
    let names: Vec<String> = all.iter().map(scenarios::Scenario::path).collect();
    let mut report = bench(&java, &here).scenarios(all).unwrap();
    report.check_shown(&names);
    assert_equal(&report, 4000);
    assert!(report.on_purpose() > 0, "{}", table(&report));
}

#[test]
fn zabkeeper_is_like_java_in_random_sequences() {
    let (Some(java), here) = (java(), zabkeeper()) else { return };
    let (first, count) = seeds();
    let report = bench(&java, &here).random(first, count, Plan::default()).unwrap();
    assert_equal(&report, count * 100);
}

#[test]
fn zabkeeper_is_like_itself_in_random_sequences() {
    let one = zabkeeper();
    let plan = Plan { ops: 300, sessions: 6 };
    let report = bench(&one, &one).random(1000, 10, plan).unwrap();
    assert_equal(&report, 1000);
    assert_eq!(report.on_purpose(), 0, "{}", table(&report));
}

/// This flavor grants sessions at most 10 s.
#[test]
fn the_tree_is_read_after_a_script_that_outlasts_every_session_timeout() {
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_zabkeeper"))
        .args(["compare", "--left", "zabkeeper", "--flavor", "defaults", "--show"])
        .args(["--script", "a open 5000 / a closeSession / a wait 12000"])
        .output()
        .unwrap();
    let shown = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{output:?}");
    assert_eq!(shown.matches("/t< xid=0 zxid=0 OK").count(), 6, "{shown}");
}

/// Both sides with TLS, certificates of clients and SASL.
#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn protected_servers_are_compared_as_others() {
    let certificates = Certificates::new("both");
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("all.pem");
    let texts = [certificates.key_store(), certificates.trust_store()].map(std::fs::read_to_string);
    std::fs::write(&file, texts.map(Result::unwrap).concat()).unwrap();
    let login = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/jaas.conf");
    let protected = |side: SideSpec| {
        format!("mtls={},sasl={login},{side}", file.display()).parse::<SideSpec>().unwrap()
    };
    let here = protected(zabkeeper());
    let other = java().map_or_else(|| here.clone(), protected);
    let script =
        "a open 20000 / a whoAmI / a create \"/t/n\" \"x\" (31 auth:) 0 / a getACL \"/t/n\"";
    let script = script.replace(" / ", "\n").parse().unwrap();
    let report = bench(&other, &here).script("protected", PLAIN, script).unwrap();
    assert_equal(&report, 4);
    let report = bench(&other, &here).random(1, 2, Plan::default()).unwrap();
    assert_equal(&report, 200);
}
