//! `status`, `leader transfer` and `four-letter-word` take the same forms of an address.

use std::process::Command;

use crate::support::server::{Setup, Target, TestServer};

fn told(line: &str) -> (Option<i32>, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_zabkeeper")).args(line.split(' ')).output();
    let output = output.unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn a_host_without_a_port_has_the_usual_one() {
    // The resolver refuses an empty label without a query, so nothing is connected.
    for (line, code, address) in [
        ("status no..name", 4, "no..name:2181"),
        ("four-letter-word no..name srvr", 1, "no..name:2181"),
        ("leader transfer no..name", 1, "no..name:8080"),
        ("leader transfer --admin no..name", 1, "no..name:8080"),
    ] {
        let (status, text) = told(line);
        assert!(status == Some(code) && text.contains(address), "{line}: {status:?} {text}");
    }
}

#[test]
fn a_word_goes_to_host_and_port_together_or_apart() {
    let server = TestServer::start(Target::Zabkeeper, &Setup::new(&[], &[]));
    let port = server.addr().port();
    for rest in [":PORT srvr", ":PORT srvr false", " PORT srvr", " PORT srvr false"] {
        let line = format!("four-letter-word 127.0.0.1{}", rest.replace("PORT", &port.to_string()));
        let (status, text) = told(&line);
        assert!(status == Some(0) && text.contains("Mode: standalone"), "{line}: {text}");
    }
}
