//! The commands that open sessions, at a server that serves nobody without SASL.

use std::net::TcpListener;
use std::process::{Command, Output};

use crate::support::server::{Setup, TestServer, targets};

const LOGIN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/jaas.conf");

fn zabkeeper(flags: &str, args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
    command.args(args).env("CLIENT_JVMFLAGS", flags).output().unwrap()
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&[&*output.stdout, &*output.stderr].concat()).into_owned()
}

#[test]
fn the_shell_and_the_generator_log_in() {
    let login = format!("java.security.auth.login.config={LOGIN}");
    let lines = [
        "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
        "sessionRequireClientSASLAuth=true",
    ];
    for &target in targets() {
        let server = TestServer::start(target, &Setup::new(&lines, &[&login]));
        let server = server.connect_string();
        let ask = |flags: &str| text(&zabkeeper(flags, &["cli", "-server", &server, "whoami"]));
        let flags = format!("\"-D{login}\"");
        assert!(ask(&flags).contains("\nsasl: bob\n"), "{target}: {}", ask(&flags));
        // This user has no password at the server.
        let unknown_client = ask(&format!("{flags} -Dzookeeper.sasl.clientconfig=QuorumLearner"));
        assert!(
            unknown_client.contains("KeeperErrorCode = AuthFailed"),
            "{target}: {unknown_client}"
        );
        let members = |flags: &str| zabkeeper(flags, &["reconfig", &server]);
        assert!(members(&flags).status.success(), "{target}: {}", text(&members(&flags)));
        assert!(!members("").status.success(), "{target}: {}", text(&members("")));
        let refused = zabkeeper("", &["bench", "idle", "--servers", &server, "--duration", "0"]);
        assert!(!refused.status.success(), "{target}: {}", text(&refused));

        for line in [
            "get --sessions 5 --nodes 10 --count 200",
            "get --sessions 1 --nodes 10 --count 20 --window 1",
            "watch --sessions 3 --count 12",
            "connect --sessions 3 --count 9",
            "idle --sessions 3 --ping-interval 50 --duration 0.2",
        ] {
            let mut args = vec!["bench"];
            args.extend(line.split(' '));
            args.extend(["--warmup", "0", "--servers", &server]);
            args.extend(["--sasl", LOGIN]);
            let output = zabkeeper("", &args);
            assert!(output.status.success(), "{target}: {line}: {}", text(&output));
        }
    }
}

/// The server accepts connections and never answers.
#[test]
fn the_shell_waits_only_as_long_as_it_should() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = listener.local_addr().unwrap().to_string();
    let args = ["cli", "-server", &server, "ls", "/"];
    let output = zabkeeper("-Dzookeeper.request.timeout=100", &args);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output));
    let lost = "KeeperErrorCode = ConnectionLoss for /";
    assert!(text(&output).contains(lost), "{}", text(&output));
}
