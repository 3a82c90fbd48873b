//! Login configurations (JAAS) as people write them, for the server, the shell and `check-config`.
//! They have passwords, so no KDC is needed.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::servers::PROVIDER;
use crate::support::server::{Setup, Target, TestServer};

const DIGEST: &str = "org.apache.zookeeper.server.auth.DigestLoginModule";

fn login_file(server: &str, module: &str) -> String {
    format!(
        "{server} {{\n  {module} required\n  username=\"admin\" password=\"a\"\n  \
         user_bob=\"pä ss\";\n}};\n// The shell.\n\
         Client {{\n  {module} required username=\"bob\" password=\"pä ss\";\n}};\n"
    )
}

fn start(file: &Path) -> TestServer {
    let property = format!("java.security.auth.login.config={}", file.display());
    TestServer::start(Target::Zabkeeper, &Setup::new(&[PROVIDER], &[&property]))
}

/// All that a command of the binary prints.
fn run(file: &Path, arguments: &[&str]) -> String {
    let flag = format!("-Djava.security.auth.login.config={}", file.display());
    let binary = std::env::var("ZABKEEPER_TEST_BINARY");
    let mut command = Command::new(binary.as_deref().unwrap_or(env!("CARGO_BIN_EXE_zabkeeper")));
    command.args(arguments).env("CLIENT_JVMFLAGS", &flag).env("SERVER_JVMFLAGS", &flag);
    let output = command.output().unwrap();
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

fn check_login(what: &str, content: &[u8]) {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("jaas.conf");
    fs::write(&file, content).unwrap();
    let server = start(&file);
    let output = run(&file, &["cli", "-server", &server.connect_string(), "whoami"]);
    assert!(output.contains("\nsasl: bob\n"), "{what}: {output}\n{}", server.log_tail());
}

#[test]
fn encodings_and_blanks_give_the_result_of_the_clean_file() {
    let clean = login_file("Server", DIGEST);
    let windows = format!("\u{feff}{}", clean.replace('\n', " \r\n"));
    let utf16 = |bytes: fn(u16) -> [u8; 2]| windows.encode_utf16().flat_map(bytes).collect();
    let forms: [(&str, Vec<u8>); 5] = [
        ("BOM and CRLF", windows.clone().into()),
        ("UTF-16LE", utf16(u16::to_le_bytes)),
        ("UTF-16BE", utf16(u16::to_be_bytes)),
        ("CR", clean.replace('\n', "\r").into()),
        ("no-break spaces", clean.replace("\n  ", "\n\u{a0}\u{a0}").into()),
    ];
    for (what, content) in forms {
        check_login(what, &content);
    }
}

#[test]
fn kafkas_modules_count_as_the_digest_module() {
    for module in ["plain.PlainLoginModule", "scram.ScramLoginModule"] {
        let file = login_file("Server", &format!("org.apache.kafka.common.security.{module}"));
        check_login(module, file.as_bytes());
    }
}

#[test]
fn a_missing_section_is_named_with_those_that_are_there() {
    let dir = tempfile::tempdir().unwrap();
    let (file, conf) = (dir.path().join("jaas.conf"), dir.path().join("zoo.cfg"));
    fs::write(&file, login_file("server", DIGEST)).unwrap();
    fs::write(&conf, format!("dataDir={}\nclientPort=0\n", dir.path().display())).unwrap();
    let expected = format!(
        "{}: no section Server (sections found: Client, server; the names are case-sensitive)",
        file.display()
    );
    let log = start(&file).log();
    assert!(log.lines().any(|line| line.contains("WARN") && line.contains(&expected)), "{log}");
    let report = run(&file, &["check-config", conf.to_str().unwrap()]);
    let report = report.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(report.contains(&expected), "{report}");
}
