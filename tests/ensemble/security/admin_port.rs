//! The admin port with its default settings, called from another network namespace.

use std::net::SocketAddr;
use std::process::Command;

use serde_json::Value;
use zabkeeper::client::ZooKeeper;
use zabkeeper::compare::launch::{SUPER_DIGEST, SUPER_TOKEN};
use zabkeeper::proto::{Acl, AddWatchMode, CreateMode, perms};

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::netns::within;
use crate::harness::scenarios::{assert_children, create, create_children, shell};
use crate::support::http::{self, Answer};
use crate::support::outcome::{Outcome, zabkeeper};
use crate::support::server::Target::{self, Zabkeeper as Z};

const MADE_UP: &str = "digest any:thing";
const OWNER: &str = "digest carol:pw";
const COMMANDS: [&str; 10] = [
    "GET snapshot",
    "POST restore",
    "POST close_session?session=1",
    "GET limits",
    "POST set_limit?address=192.0.2.1&requests=1",
    "POST remove_limit?address=192.0.2.1",
    "POST shed_connections",
    "POST transfer_leadership",
    "POST log_level",
    "POST reload",
];

fn start(voters: &[Target], conf: &str) -> Cluster {
    let mut cluster = Cluster::prepare(&ClusterSetup::new(voters).hosts().conf(conf));
    cluster.ids().for_each(|id| cluster.node(id).set_conf("admin.enableServer", "true"));
    cluster.start_all();
    cluster
}

fn admin(cluster: &Cluster, id: usize) -> SocketAddr {
    SocketAddr::new(cluster.node(id).addr().ip(), 8080)
}

fn ask(cluster: &Cluster, method_and_path: &str, login: &str) -> Answer {
    let login =
        if login.is_empty() { String::new() } else { format!("Authorization: {login}\r\n") };
    let head = format!("{method_and_path} HTTP/1.0\r\n{login}Content-Length: 0\r\n\r\n");
    http::request(admin(cluster, 1), &head, b"")
}

fn run(cluster: &Cluster, command: &str, login: &str) -> Answer {
    ask(cluster, &command.replace(' ', " /commands/"), login)
}

/// The answer to a caller on the server's own machine.
fn on_loopback(cluster: &Cluster, path: &str) -> String {
    let mut curl = Command::new("curl");
    curl.args(["-fsS", "--noproxy", "*", "-H", &format!("Authorization: {MADE_UP}")]);
    curl.arg(format!("http://127.0.0.1:8080{path}"));
    Outcome::of(&mut cluster.hosts().host(1).enter(&curl)).done()
}

fn session_of(cluster: &Cluster, login: &str) -> ZooKeeper {
    let mut client = cluster.node(1).session();
    client.auth("digest", login.strip_prefix("digest ").unwrap().as_bytes()).unwrap();
    client
}

fn own(perms: i32) -> Acl {
    Acl::new(perms, "auth", "")
}

#[test]
fn an_open_root_makes_nobody_an_administrator_from_another_machine() {
    within(|| {
        let conf = format!(
            "DigestAuthenticationProvider.superDigest={SUPER_DIGEST}\nadmin.jolokia.enabled=true"
        );
        let cluster = start(&[Z], &conf);
        let assert_refused = |login: &str, status: u16| {
            for command in COMMANDS {
                let answer = run(&cluster, command, login);
                assert_eq!(answer.status, status, "{command} as {login}");
                assert!(answer.text().contains("superDigest"), "{}", answer.text());
            }
        };
        assert_refused("", 401);
        assert_refused(MADE_UP, 403);
        assert_refused("ip", 403);
        let change = r#"{"type": "exec", "operation": "setLoggerLevel", "arguments": ["a", "INFO"],
            "mbean": "ch.qos.logback.classic:Name=default,Type=ch.qos.logback.classic.jmx.JMXConfigurator"}"#;
        let length = change.len();
        let head = format!(
            "POST /jolokia HTTP/1.0\r\nAuthorization: ip\r\nContent-Length: {length}\r\n\r\n"
        );
        let answer = http::request(admin(&cluster, 1), &head, change.as_bytes());
        assert_eq!(serde_json::from_slice::<Value>(&answer.content).unwrap()["status"], 403);
        zabkeeper(&format!("reload {}", admin(&cluster, 1))).assert_refused("superDigest");

        for path in ["/commands/ruok", "/commands/mntr", "/commands/srvr", "/livez", "/readyz"] {
            assert_eq!(ask(&cluster, &format!("GET {path}"), "").status, 200, "{path}");
        }
        on_loopback(&cluster, "/commands/snapshot?streaming=false");
        assert_eq!(run(&cluster, "GET limits", &format!("digest {SUPER_TOKEN}")).status, 200);

        let (mut owner, world) = (session_of(&cluster, OWNER), Acl::open_unsafe().remove(0));
        owner.set_acl("/", &[world.clone(), own(perms::READ)], -1).unwrap();
        assert_refused(OWNER, 403);
        owner.set_acl("/", &[world, own(perms::ALL)], -1).unwrap();
        assert_eq!(run(&cluster, "GET limits", OWNER).status, 200);
        assert_refused(MADE_UP, 403);
    });
}

#[test]
fn unchecked_acls_make_nobody_an_administrator_from_another_machine() {
    within(|| assert_eq!(run(&start(&[Z], "skipACL=yes"), "GET snapshot", MADE_UP).status, 403));
}

#[test]
fn reports_show_another_machine_only_what_it_may_list() {
    within(|| {
        let conf = format!(
            "DigestAuthenticationProvider.superDigest={SUPER_DIGEST}\nadmin.jolokia.enabled=true\n\
             admin.page.enabled=true\nX509AuthenticationProvider.superUser=CN=carol"
        );
        let cluster = start(&[Z], &conf);
        let mut owner = session_of(&cluster, OWNER);
        owner.create("/app", None, &[own(perms::ALL)], CreateMode::Persistent).unwrap();
        for path in ["/app/hush", "/public"] {
            owner.create(path, None, &Acl::open_unsafe(), CreateMode::Ephemeral).unwrap();
            owner.add_watch(path, AddWatchMode::Persistent).unwrap();
        }
        let text = |path: &str, login: &str| {
            let answer = ask(&cluster, &format!("GET {path}"), login);
            assert_eq!(answer.status, 200, "{path}");
            answer.text()
        };
        let beans = "/jolokia/read/org.apache.ZooKeeperService:*";
        for path in ["/commands/dump", "/commands/wchc", "/commands/wchp", beans] {
            for login in ["", MADE_UP] {
                let report = text(path, login);
                assert!(report.contains("public") && !report.contains("hush"), "{report}");
                assert!(path == beans || report.contains("\"hidden_paths\" : 1"), "{report}");
            }
            let super_user = format!("digest {SUPER_TOKEN}");
            for report in [text(path, OWNER), text(path, &super_user), on_loopback(&cluster, path)]
            {
                assert!(report.contains("hush") && !report.contains("hidden_paths"), "{report}");
            }
        }

        cluster.await_that("top names the user on loopback", || {
            owner.get("/app/hush", false).unwrap();
            on_loopback(&cluster, "/commands/top").contains("carol").then_some(())
        });
        let session = owner.session_id().to_string();
        let clients: Value = serde_json::from_str(&text("/page/clients", "")).unwrap();
        let mut connections = clients["connections"].as_array().unwrap().iter();
        let id = &connections.find(|it| it["session"] == *session).unwrap()["id"];
        let client = format!("/page/client?id={id}&session={session}");
        assert!(on_loopback(&cluster, &client).contains("carol"));
        let others = ["top", "du", "cons", "stat", "conf", "icfg", "sysp", "envi", "mntr"];
        let others = others.map(|name| format!("/commands/{name}"));
        for path in others.iter().chain([&client, &"/page/top".to_owned()]) {
            let report = text(path, MADE_UP);
            assert!(!report.contains("carol") && !report.contains("hush"), "{path}: {report}");
        }
    });
}

/// Its steps and its two commands, for a root whose ACL names its user.
#[test]
fn apaches_guide_for_snapshot_and_restore_works_from_another_machine() {
    within(|| {
        let mut cluster = start(&[Z; 3], "");
        let mut client = session_of(&cluster, "digest root:root_passwd");
        let others = Acl::new(perms::ALL & !perms::ADMIN, "world", "anyone");
        client.set_acl("/", &[own(perms::ALL), others], -1).unwrap();
        create_children(&mut client, "/kept", 20);
        let dir = tempfile::tempdir().unwrap();
        let curl = |words: String| {
            let login = "-H 'Authorization: digest root:root_passwd'";
            shell(dir.path(), &format!("no_proxy='*' curl {login} {words}"))
        };
        let url = |id, command| format!("http://{}/commands/{command}", admin(&cluster, id));
        curl(format!("{} --output snapshotFileName", url(1, "snapshot?streaming=true")));
        client.delete("/kept/0", -1).unwrap();
        create(&mut client, "/kept/later", b"");
        create_children(&mut client, "/later", 5);
        client.close().unwrap();
        // The guide names no order, and the leader's restore is the one that counts.
        let leader = cluster.await_leader(&[1, 2, 3]);
        for id in cluster.ids().filter(|id| *id != leader).chain([leader]) {
            cluster.await_same_zxid(&[1, 2, 3]);
            shell(&cluster.node(id).data_dir(), "mkdir ../away && mv version-2 ../away");
            curl(format!(
                "-H 'Content-Type:application/octet-stream' -POST {} \
                 --data-binary \"@snapshotFileName\"",
                url(id, "restore")
            ));
        }
        assert_children(&cluster, "/later", 0);
        // The followers' own files have the restored data.
        cluster.ids().for_each(|id| cluster.node(id).strike());
        cluster.ids().for_each(|id| _ = cluster.node_mut(id).await_end());
        shell(&cluster.node(leader).data_dir(), "rm -r version-2");
        cluster.start_all();
        assert_children(&cluster, "/kept", 20);
        assert_children(&cluster, "/later", 0);
    });
}

#[test]
fn without_a_quorum_no_command_with_authorisation_has_the_status_200() {
    within(|| {
        let conf = format!("DigestAuthenticationProvider.superDigest={SUPER_DIGEST}");
        let mut cluster = start(&[Z; 3], &conf);
        [2, 3].into_iter().for_each(|id| cluster.node_mut(id).kill());
        cluster.await_that("it serves no more", || cluster.node(1).mode().is_none().then_some(()));
        let needs_server = |it: &&str| !["POST log_level", "POST reload"].contains(it);
        for command in COMMANDS.into_iter().filter(needs_server) {
            let answer = run(&cluster, command, &format!("digest {SUPER_TOKEN}"));
            assert_eq!(answer.status, 503, "{command}");
        }
        assert_eq!(run(&cluster, "GET ruok", "").status, 200);
    });
}
