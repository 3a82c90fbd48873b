//! What the verdict of a story says, and what it leaves unsaid.

use std::fs::File;
use std::process::Command;

use crate::story::Folder;

/// Returns the output, and its verdict.
#[track_caller]
fn play(story: &str, code: i32) -> (String, String) {
    let text = Folder::with(story).run("my.story --left zabkeeper --repeats 0", code);
    let verdict = text.lines().find(|line| line.contains("unexplained difference")).unwrap();
    (text.clone(), verdict.to_owned())
}

#[test]
fn an_expectation_that_fails_on_both_sides_is_no_difference() {
    let (_, verdict) =
        play("servers 1\nstart\ncli 1 get /a\nexpect answer x\nexpect no contains NONODE\n", 1);
    let start =
        "2 steps have failed (first line 4: expect answer x fails on both sides). No unexplained";
    assert!(verdict.starts_with(start), "{verdict}");
}

#[test]
fn a_request_that_was_not_sent_fails_and_says_why() {
    let (text, verdict) =
        play("start 1,2\nscript 1 a open 600000\nkill 2\nscript 1 a ping\ncli 2 get /a\n", 1);
    assert!(text.contains("nothing was sent: the story has dropped a at line 3"), "{text}");
    assert!(text.contains("nothing was sent: server 2 is stopped"), "{text}");
    let left_out = "Not compared: the trees of servers that take no writes (1, 2, 3); requests that were \
                    not sent (line 4, line 5); whether connections outlive a change of roles (line 3)";
    assert!(verdict.contains(left_out), "{verdict}");
}

#[test]
fn the_first_difference_comes_first_and_shows_the_messages_of_both_sides() {
    let folder = Folder::with(
        "start 1,2\ncli 1 create /a\nstart 3\nkill 3\ncli 1 create /b\n\
         sh 3 case $PWD in */left-*) rm -r data/version-2;; esac\nstart 3\nsh 1 basename \"${PWD%-*}\"\n",
    );
    let report =
        folder.report("my.story --left zabkeeper --allow-shell --repeats 0 --keep kept", 1);
    let found = report["differences"].as_array().unwrap();
    assert_eq!(found[0]["operation"], "the messages of line 7: start 3", "{found:?}");
    assert!(found[0]["left"].as_str().unwrap().contains(" -> "), "{found:?}");
    assert!(found[0]["right"].as_str().unwrap().contains(" -> "), "{found:?}");
    assert!(found[1]["operation"].as_str().unwrap().starts_with("line 8"), "{found:?}");
}

#[test]
fn equal_servers_agree_on_votes_without_a_quorum_and_on_a_range_of_writes() {
    play(
        "servers 5\nstart 1,2\nexpect sent VOTE from=1 to=2 candidate=2\nstart 3,4\n\
         cli 1 create /n{1..200} x\n",
        0,
    );
}

#[test]
fn too_many_writes_are_refused_before_anything_starts() {
    let story = format!("start\n{}", "cli 1 set /n{1..1000} x\n".repeat(20));
    let text = Folder::with(&story).run("my.story", 2);
    assert!(text.contains("line 18: the writes up to here need more than the 100000"), "{text}");
}

#[test]
fn a_full_disk_under_the_output_is_a_failure() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
    command.args(["compare", "story", "--print", "minority"]);
    let output = command.stdout(File::create("/dev/full").unwrap()).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("standard output"));
}

#[test]
fn a_denial_does_not_hold_by_its_spelling_or_for_lack_of_a_chance() {
    let story = "start 1,2\ncli a connect 1\ncli a multi create /a ; create /b\n\
                 expect no sent PROPOSAL op=MULTI path=/b\nexpect no event a\ncli a get -w /a\n\
                 client lose-reply a\ncli a create /a\nkill 1\nexpect no event a\ncli a set /a y\n\
                 expect no answer NOAUTH\n";
    let report = Folder::with(story).report("my.story --left zabkeeper", 1);
    let found = report["differences"].as_array().unwrap().iter();
    let found = Vec::from_iter(found.filter(|it| it["failed"] == true));
    let expected = [
        "has sent",
        "has set a watch",
        "no reply was lost",
        "has no connection",
        "nothing was sent",
    ];
    assert_eq!(found.len(), expected.len(), "{found:?}");
    for (found, expected) in found.iter().zip(expected) {
        assert!(found["right"].to_string().contains(expected), "{expected}: {found}");
    }
    for denial in ["answer NoNode", "answer NOAUHT", "contains created"] {
        let story = format!("start\ncli 1 get /a\nexpect no {denial}\n");
        let text = Folder::with(&story).run("my.story", 2);
        assert!(text.contains("line 3: no answer can have"), "{text}");
    }
}

#[test]
fn a_deadline_that_one_side_misses_is_a_failure_and_no_difference() {
    let folder = Folder::with("sh 1 case $PWD in */left-*) tail -f /dev/null;; esac\nstart\n");
    let report =
        folder.report("my.story --left zabkeeper --allow-shell --keep kept --timeout 2", 1);
    assert_eq!([&report["failed"], &report["unexplained"]], [1, 0]);
}
