//! `compare story`: the shipped stories against Java's records, and the command itself.
//! `ZABKEEPER_BLESS=1` lets `the_records_are_what_java_does` write the records.

use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value as Json;
use tempfile::TempDir;
use zabkeeper::compare::protocol::deliberate::RULES;
use zabkeeper::compare::story::{SHIPPED, parse};

use crate::servers::{java_of_the_port, last_release};
use crate::wait::wait_until;

/// Beside the tables of files, a JVM can take over a minute to start and to join.
const JAVA_TIMEOUT: &str = "--timeout 300";

/// A directory with the file `my.story`.
pub struct Folder(TempDir);

impl Folder {
    pub fn with(story: &str) -> Folder {
        let folder = Folder(TempDir::with_prefix("a story ").unwrap());
        folder.write("my.story", story);
        fs::create_dir(folder.0.path().join("tmp")).unwrap();
        folder
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
        command.args(["compare", "story"]).args(arguments.split_whitespace());
        command.current_dir(&self.0).env("TMPDIR", self.0.path().join("tmp"));
        command
    }

    /// Returns both outputs.
    #[track_caller]
    pub fn run(&self, arguments: &str, code: i32) -> String {
        let output = self.command(arguments).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(self.is_clean(), "{text}");
        text
    }

    #[track_caller]
    pub fn report(&self, arguments: &str, code: i32) -> Json {
        self.run(&format!("{arguments} --json report"), code);
        self.read("report").parse().unwrap()
    }

    fn is_clean(&self) -> bool {
        fs::read_dir(self.0.path().join("tmp")).unwrap().count() == 0
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    pub fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }
}

/// The left side is only for `--java`.
#[test]
fn the_shipped_stories_end_as_javas_records() {
    let report = Folder::with("").report("--all --recorded --left zabkeeper", 0);
    let rows = report["rows"].as_array().unwrap();
    assert_eq!(rows.len(), SHIPPED.len());
    assert!(rows.iter().all(|row| row["same"].as_u64() > Some(5)), "{rows:?}");
    assert!(rows.iter().map(|row| row["zab_checks"].as_u64().unwrap()).sum::<u64>() > 200);
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn the_records_are_what_java_does() {
    if java_of_the_port().is_none() {
        return;
    }
    let folder = Folder::with("");
    if std::env::var_os("ZABKEEPER_BLESS").is_none() {
        folder.run(&format!("--all --recorded --right java {JAVA_TIMEOUT}"), 0);
        return;
    }
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/lab/compare/story/shipped");
    let files = SHIPPED.iter().map(|story| dir.join(story.name).with_extension("story"));
    assert!(folder.command("--record --allow-shell").args(files).status().unwrap().success());
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn the_shipped_stories_have_the_messages_of_java_and_need_each_rule() {
    if java_of_the_port().is_none() {
        return;
    }
    let report = Folder::with("").report(&format!("--all {JAVA_TIMEOUT}"), 0);
    for rule in RULES {
        let mut listed = report["deliberate"].as_array().unwrap().iter();
        assert!(listed.any(|it| it["id"] == rule.id && it["seen"] != 0), "{}", rule.id);
    }
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn the_last_release_does_what_the_records_say() {
    let Some(binary) = last_release() else { return };
    let folder = Folder::with("");
    std::os::unix::fs::symlink(binary, folder.0.path().join("last")).unwrap();
    let report = folder.report("--all --recorded --left zabkeeper --right zabkeeper:./last", 0);
    assert_eq!(report["rows"].as_array().unwrap().len(), SHIPPED.len());
}

#[test]
fn a_mistake_is_named_with_its_line_before_anything_starts() {
    for (line, expected) in [
        ("crash 2", "there is no step \"crash\""),
        ("expect sent COMMIT form=2", "COMMIT has no field \"form\", but from, to, zxid"),
        ("expect no sent COMMIT path=/a", "COMMIT has no field \"path\""),
        ("expect no sent PROPOSAL from=leader", "from=leader: expected one of the numbers"),
        ("expect no sent PROPOSAL to=9", "to=9: expected one of the numbers"),
        ("expect no sent PROPOSAL from=1 to=1", "to=1 contradicts"),
        ("expect no sent PROPOSAL path=a", "path=a: a path begins with /"),
        ("expect no sent PROPOSAL op=set", "op=set: there is no operation"),
        (
            "expect no sent PROPOSAL zxid=4294967298",
            "zxid=4294967298: expected a number such as 0x",
        ),
        ("expect no sent PROPOSAL data=x", "`no sent` takes no data"),
        ("expect no sent VOTE round=first", "round=first: expected a decimal number"),
        ("kill 4", "server 4 is no member"),
        ("kill 3", "server 3 has not been started"),
        ("servers 5", "servers must stand before the steps"),
        ("cli 1 create a", "the path \"a\""),
        ("cli 1 create /a 'b", "a quote is not closed"),
        ("cli 1 create /a{1..1001}", "a range has 1 to 1000"),
        ("cli 1 get -x /a", "expected get [-s] [-w] PATH"),
        ("cli 1 getdata /a", "cli has no command \"getdata\", but create, set,"),
        ("cli 1 create /a two words", "words does not have the form scheme:id:perm"),
        ("cli 1 create -c -e /a", "-c cannot be combined"),
        ("cli 1 multi get /a", "expected multi COMMAND ; COMMAND"),
        ("cli alice get /a", "there is no client \"alice\""),
        ("cli alice connect 1 -timeout soon", "-timeout: "),
        ("client drop 1", "expected the name of a client"),
        ("client lose alice", "expected client drop|cut|expire|lose-reply|heal NAME"),
        ("expect event 1 Created /a", "there is no event \"Created\", but NodeCreated,"),
        ("wait no sent ACK", "only `expect` takes no"),
        ("write 1 during expect leader 2", "nothing happens during expect"),
        ("script 1 a create \"/a\" \"\" (31 world:anyone) 0", "a has no connection"),
        ("script 1 a take b", "b has no connection"),
        ("partition 1/1,2", "a server is on two sides"),
        ("expect sent COMIT", "there is no message"),
        ("expect answer OK", "no step before this one has an answer"),
        ("script 1 a wait 100", "a story waits for a condition"),
        ("conf clientPort=1", "clientPort is set"),
        ("conf dataLogDir=../log", "dataLogDir=../log may reach"),
        ("sh 1 true", "sh runs a command as your user"),
    ] {
        let text = Folder::with(&format!("start 1,2\n\n{line}\n")).run("writes my.story", 2);
        assert!(
            text.starts_with(&format!("zabkeeper compare: my.story, line 3: {expected}")),
            "{text}"
        );
    }
}

#[test]
fn the_stories_of_the_manual_are_valid_and_include_a_shipped_one() {
    let page = include_str!("../../docs/reference/compare.md");
    let examples = page.split("```text\n").skip(1);
    let stories = examples.map(|it| parse("manual", it.split_once("```").unwrap().0).unwrap());
    assert!(stories.count() >= 4);
    let folder = Folder::with("");
    assert_eq!(folder.run("--list", 0).lines().count(), SHIPPED.len());
    let printed = folder.run("--print zxid-decides", 0);
    assert!(page.contains(&format!("```text\n{printed}```")));
}

/// 0.6.0 has written the record.
#[test]
fn a_story_and_a_record_of_an_earlier_release_still_agree() {
    let folder = Folder::with(include_str!("stories/of-0.6.0.story"));
    folder.write("my.outcome", include_str!("stories/of-0.6.0.outcome"));
    assert_eq!(folder.report("my.story --recorded", 0)["rows"][0]["same"], 34);
}

#[test]
fn a_record_finds_another_answer_and_tree_and_is_refused_for_another_story() {
    let folder = Folder::with(
        "\u{feff}Servers\t1\r\n START # it's one\r\ncli 1 create /a '<b> #1'\r\ncli\t1 GET /a\r\n",
    );
    folder.run("my.story --record --left zabkeeper", 0);
    folder.run("my.story --recorded", 0);
    assert!(folder.run("my.story --recorded --html ./my.story", 2).contains("would replace"));
    let record = folder.read("my.outcome");
    folder.write(
        "my.outcome",
        &record.replace("| <b> #1", "| other").replace("#1\" version=0", "#1\" version=7"),
    );
    let text = folder.run("my.story --recorded --html page", 1);
    assert!(
        text.contains("2 unexplained") && text.contains("my.story: line 4: cli 1 GET /a"),
        "{text}"
    );
    assert!(!text.contains("version=7"), "{text}");
    let page = folder.read("page");
    assert!(
        page.contains("version=7") && page.contains("&lt;b&gt; #1") && !page.contains("<b> #1")
    );
    folder.write("my.story", "servers 1\nstart\n");
    assert!(folder.run("my.story --recorded", 2).contains("it has other steps"));
}

#[test]
fn a_side_is_blamed_only_where_the_reference_agrees_with_itself() {
    // The folders are named left-1, right-1, left-2 and so on.
    let folder = Folder::with(
        "servers 1\nstart\nsh 1 basename \"${PWD%/*}\"\nsh 1 basename \"${PWD%-*}\"\n",
    );
    let report = folder.report("my.story --left zabkeeper --allow-shell --keep kept", 1);
    let verdicts =
        Vec::from_iter(report["steps"].as_array().unwrap().iter().map(|it| &it["verdict"]));
    assert_eq!(verdicts, ["same", "timing", "different", "same"]);
    assert_eq!(report["rows"][0]["not_compared"][0], "answers that depend on timing (line 3)");
}

#[test]
fn sides_that_fail_alike_do_not_pass_and_a_refused_start_is_reported() {
    let folder = Folder::with(
        "servers 1\nstart\ncli 1 create /a\nkill 1\nsh 1 rm $DATA_DIR/version-2/snapshot.*\nstart\n\
         expect standalone 1\nsh 1 echo $MISSPELT\nsh 1 yes\nstart\n",
    );
    let report = folder.report("my.story --left zabkeeper --allow-shell", 1);
    let found = Vec::from_iter(
        report["differences"].as_array().unwrap().iter().map(|it| it["right"].to_string()),
    );
    assert_eq!(found.len(), 3, "{found:?}");
    assert_eq!([&report["failed"], &report["unexplained"]], [3, 0]);
    for (found, expected) in found.iter().zip(["are 1 refused", "MISSPELT", "prints more than"]) {
        assert!(found.contains(expected), "{found}");
    }
    assert!(report["steps"][4]["right"].to_string().contains("No snapshot found"), "{report}");
}

#[test]
fn a_setting_that_hides_the_messages_leaves_out_the_relay() {
    let folder = Folder::with("conf sslQuorum=true\nconf sslQuorum=false\nstart 1,2\n");
    let text = folder.run("my.story --left zabkeeper --allow-shell", 0);
    assert!(text.contains("the messages are not recorded"), "{text}");
    folder.write("my.story", "conf quorumListenOnAllIPs=true\nstart\npartition 1\n");
    let text = folder.run("my.story --left zabkeeper --allow-shell", 2);
    assert!(text.contains("line 3: this step needs the relay"), "{text}");
}

#[test]
fn a_story_whose_first_server_does_not_start_fails_unless_it_expects_that() {
    let text = Folder::with("conf tickTime=abc\nstart\n").run("my.story --left zabkeeper", 1);
    assert!(text.contains("line 2: start 1 fails on both sides"), "{text}");
    Folder::with("conf tickTime=abc\nstart\nexpect refused all\n")
        .run("my.story --left zabkeeper", 0);
}

#[test]
fn a_follower_that_is_cut_off_answers_with_old_data() {
    let folder = Folder::with(
        "conf failover=java syncLimit=300\nstart\ncli 2 create /a old\npartition 1 &\n\
         cli 2 set /a new &\nwait answer OK &\ncli 1 get /a &\nwait answer old &\nheal\n",
    );
    folder.run("my.story --record --left zabkeeper", 0);
    assert!(folder.read("my.outcome").contains("wait answer old &\n  | cli 1 get /a & old\n"));
}

#[test]
fn a_step_has_a_deadline() {
    for step in ["wait leader 1", "sh 1 tail -f zoo.cfg"] {
        let text = Folder::with(&format!("{step}\nstart\n"))
            .run("my.story --left zabkeeper --allow-shell --timeout 1", 1);
        assert!(
            text.contains("FAILED") && text.contains(" 1 s") && !text.contains("line 2"),
            "{text}"
        );
    }
}

#[test]
fn ctrl_c_leaves_no_process_and_no_file() {
    let folder = Folder::with("start\npause 1\nwait leader 1\n");
    // A shell starts its background jobs with SIGINT ignored, and children inherit that.
    let mut command = Command::new("env");
    command.args(["--default-signal=INT", env!("CARGO_BIN_EXE_zabkeeper"), "compare", "story"]);
    command.args(["my.story", "--left", "zabkeeper"]);
    command.current_dir(&folder.0).env("TMPDIR", folder.0.path().join("tmp"));
    let mut child = command.process_group(0).stderr(Stdio::piped()).spawn().unwrap();
    let mut progress = BufReader::new(child.stderr.take().unwrap()).lines();
    assert!(progress.any(|line| line.unwrap().contains("line 3")));
    let inside = folder.0.path().canonicalize().unwrap().join("tmp");
    let processes = || {
        let dirs = fs::read_dir("/proc")
            .unwrap()
            .flatten()
            .flat_map(|it| fs::read_link(it.path().join("cwd")));
        dirs.filter(|dir| dir.starts_with(&inside)).count()
    };
    assert!(processes() >= 6);
    kill_process_group(Pid::from_child(&child), Signal::INT).unwrap();
    assert_eq!(child.wait().unwrap().signal(), Some(Signal::INT.as_raw()));
    let is_gone = || (processes() == 0 && folder.is_clean()).then_some(());
    assert!(
        wait_until(Duration::from_secs(60), is_gone).is_some(),
        "{} processes are left",
        processes()
    );
}
