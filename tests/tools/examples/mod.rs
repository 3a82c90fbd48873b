//! Runs the examples that `src/lib.rs` shows in the documentation. A doctest would have no server.

mod client;
mod jute;
mod proto;

use crate::support::server::{Setup, TestServer, both_targets};

#[test]
fn the_example_of_the_client_works_on_both_servers() {
    for target in both_targets() {
        let server = TestServer::start(*target, &Setup::new(&[], &[]));
        client::example(&server.connect_string()).unwrap();
    }
}

#[test]
fn the_examples_of_the_records_work() {
    proto::example().unwrap();
    jute::example().unwrap();
}

#[test]
fn the_manual_shows_the_examples_that_are_run() {
    let page = include_str!("../../../docs/reference/commands.md");
    for example in [include_str!("client.rs"), include_str!("proto.rs"), include_str!("jute.rs")] {
        assert!(page.contains(example), "the page lacks:\n{example}");
    }
}
