//! The clients of a story. Each story states its own expectations.

use crate::story::Folder;

/// Returns the record.
#[track_caller]
fn play(story: &str) -> String {
    let folder = Folder::with(story);
    folder.run("my.story --record --left zabkeeper", 0);
    folder.read("my.outcome")
}

#[test]
fn the_examples_of_the_manual_with_named_clients_hold() {
    let page = include_str!("../../docs/reference/compare.md");
    let examples = page.split("```text\n").skip(1).map(|it| it.split_once("```").unwrap().0);
    assert_eq!(examples.filter(|it| it.contains("cli alice")).map(play).count(), 2);
}

#[test]
fn each_command_has_the_answer_that_the_manual_names() {
    let record = play(include_str!("stories/commands.story"));
    assert!(
        record.contains("  | event w NodeDeleted /e1\n  | event w NodeDeleted /e2\n"),
        "{record}"
    );
}

#[test]
fn an_observer_acknowledges_no_write_and_a_follower_without_its_link_looks() {
    play(
        "observers 1\nconf failover=java\nstart\ncli 4 create /a\nexpect sent INFORM to=4\n\
         expect no sent ACK from=4\ncut 1 2\nexpect looking 1\nexpect leader 2\nheal\n\
         expect follower 1\n",
    );
}

#[test]
fn writes_go_on_during_a_step_and_their_loss_is_found() {
    let folder = Folder::with("start\nwrite 1,3 during kill 2\n");
    let text = folder.run("my.story --left zabkeeper", 0);
    assert!(text.contains("writes were acknowledged"), "{text}");
    folder.write(
        "my.story",
        "servers 1\nstart\nwrite 1 during stop\nsh 1 rm -r data/version-2\nstart\n",
    );
    let text = folder.run("my.story --left zabkeeper --allow-shell", 1);
    assert!(text.contains("acknowledged writes are lost"), "{text}");
}
