//! The entry point of the container image. No container engine is needed: it runs in a fresh root directory.

use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;
use zabkeeper::client::four_letter_word;
use zabkeeper::compare::launch::process::Process;
use zabkeeper::network::reserved_port::Port;

use crate::image::{Image, environment};
use crate::tree::TIMEOUT;
use crate::wait::wait_until;
use crate::{output, source};

/// The entry point of a stage, with these variables and its directories in `home`.
fn entry_point(home: &TempDir, stage: &str, variables: &[(&str, &str)]) -> Command {
    let mut command = without_command(home, stage, variables);
    command.arg("true");
    command
}

fn without_command(home: &TempDir, stage: &str, variables: &[(&str, &str)]) -> Command {
    let mut command = Command::new("sh");
    command.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    // The arguments are variables that replace those of the stage, and then the command.
    command.args(["-c", &format!("{} exec env \"$@\"", environment(stage)), "sh"]);
    let directories =
        [("CONF", "conf"), ("DATA", "data"), ("DATA_LOG", "datalog"), ("LOG", "logs")];
    for (variable, directory) in directories {
        command.arg(format!("ZOO_{variable}_DIR={}", home.path().join(directory).display()));
    }
    command.args(variables.iter().map(|(name, value)| format!("{name}={value}")));
    command.arg(source("packaging/docker/docker-entrypoint.sh"));
    command
}

/// The files that the entry point of a stage makes with these variables: `zoo.cfg` without the
/// directories, `myid`, and the logins, if there are any.
pub fn configure(stage: &str, variables: &[(&str, &str)]) -> (String, String, String) {
    let home = TempDir::with_prefix("zabkeeper container ").unwrap();
    output(&mut entry_point(&home, stage, variables));
    let read = |name: &str| fs::read_to_string(home.path().join(name)).unwrap_or_default();
    let settings = read("conf/zoo.cfg");
    let (directories, settings) = settings.split_once("tickTime").unwrap();
    assert_eq!(directories.lines().count(), 2, "{directories}");
    (format!("tickTime{settings}"), read("data/myid"), read("conf/zoo_jaas.conf"))
}

#[test]
fn files_that_a_crash_has_left_empty_are_written_again() {
    let home = TempDir::with_prefix("zabkeeper container ").unwrap();
    for file in ["data/myid", "conf/zoo.cfg.new"].map(|name| home.path().join(name)) {
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, "").unwrap();
    }
    output(&mut entry_point(&home, "zabkeeper", &[("ZOO_MY_ID", "2")]));
    let read = |name: &str| fs::read_to_string(home.path().join(name)).unwrap();
    assert_eq!(read("data/myid"), "2\n");
    assert!(read("conf/zoo.cfg").contains("tickTime"));
}

#[test]
fn official_variables_give_the_official_configuration() {
    let (settings, id, logins) = configure("zabkeeper", &[]);
    let expected = "tickTime=2000\ninitLimit=5\nsyncLimit=2\nautopurge.snapRetainCount=3\n\
                    autopurge.purgeInterval=0\nmaxClientCnxns=60\nstandaloneEnabled=true\n\
                    admin.enableServer=true\nserver.1=localhost:2888:3888;2181\n";
    assert_eq!((settings.as_str(), id.as_str(), logins.as_str()), (expected, "1\n", ""));

    let variables = [
        ("ZOO_MY_ID", "2"),
        ("ZOO_SERVERS", "server.1=a:2888:3888;2181 server.2=b:2888:3888;2181"),
        ("ZOO_TICK_TIME", "500"),
        ("ZOO_INIT_LIMIT", "20"),
        ("ZOO_SYNC_LIMIT", "10"),
        ("ZOO_AUTOPURGE_PURGEINTERVAL", "6"),
        ("ZOO_AUTOPURGE_SNAPRETAINCOUNT", "4"),
        ("ZOO_MAX_CLIENT_CNXNS", "0"),
        ("ZOO_STANDALONE_ENABLED", "false"),
        ("ZOO_ADMINSERVER_ENABLED", "false"),
        ("ZOO_4LW_COMMANDS_WHITELIST", "srvr, mntr"),
        ("ZOO_CFG_EXTRA", "metricsProvider.httpPort=7070 a=*"),
    ];
    let (settings, id, _) = configure("zabkeeper", &variables);
    let expected = "tickTime=500\ninitLimit=20\nsyncLimit=10\nautopurge.snapRetainCount=4\n\
                    autopurge.purgeInterval=6\nmaxClientCnxns=0\nstandaloneEnabled=false\n\
                    admin.enableServer=false\nserver.1=a:2888:3888;2181\nserver.2=b:2888:3888;2181\n\
                    4lw.commands.whitelist=srvr, mntr\nmetricsProvider.httpPort=7070\na=*\n";
    assert_eq!((settings.as_str(), id.as_str()), (expected, "2\n"));
}

/// The lines after those that every configuration of the stage `zabkeeper` begins with.
fn servers(variables: &[(&str, &str)]) -> String {
    let (settings, ..) = configure("zabkeeper", variables);
    settings.split_once("admin.enableServer=true\n").unwrap().1.to_owned()
}

#[test]
fn each_entry_of_the_servers_shows_which_image_it_is_for() {
    let two = "server.1=a:2888:3888;2181\nserver.2=b:2888:3888;2181\n";
    for (entries, expected) in [
        (" server.1=a:2888:3888;2181  server.2=b:2888:3888;2181 ", two),
        ("\nserver.1=a:2888:3888;2181\n\tserver.2=b:2888:3888;2181\n", two),
        ("clientPort=1 server.1=a:2:3", "clientPort=1\nserver.1=a:2:3\n"),
        ("group.1=1:2 server.1=[::1]:2:3|a:2:3", "group.1=1:2\nserver.1=[::1]:2:3|a:2:3\n"),
        (" ", ""),
        (
            "server.test:2:3, [::1]:2:3",
            "clientPort=2181\nserver.1=server.test:2:3;2181\nserver.2=[::1]:2:3;2181\n",
        ),
    ] {
        assert_eq!(servers(&[("ZOO_SERVERS", entries)]), expected, "{entries:?}");
    }
}

#[test]
fn no_unknown_value_counts_as_no() {
    for (variable, line) in [
        ("ZOO_TLS_QUORUM_ENABLE", "sslQuorum=true"),
        ("ZOO_ENABLE_QUORUM_AUTH", "quorum.auth.enableSasl=true"),
    ] {
        for value in ["yes ", "yes\r", "\"yes\"", " 'True'", "on"] {
            assert!(servers(&[(variable, value)]).contains(line), "{variable}={value:?}");
        }
        assert!(!servers(&[(variable, "off\r")]).contains(line), "{variable}");
        let home = TempDir::with_prefix("zabkeeper container ").unwrap();
        let ended = entry_point(&home, "bitnami", &[(variable, "yes # prod")]).output().unwrap();
        let is_named = String::from_utf8_lossy(&ended.stderr).contains(variable);
        assert!(ended.status.code() == Some(2) && is_named, "{ended:?}");
        assert!(!home.path().join("conf/zoo.cfg").exists());
    }
}

/// The exit code and the messages of the entry point, where the command starts no real server.
fn start(home: &TempDir, stage: &str, variables: &[(&str, &str)]) -> (Option<i32>, String) {
    let script = home.path().join("zkServer.sh");
    let _ = std::os::unix::fs::symlink("/bin/true", &script); // A second start has it.
    let mut command = without_command(home, stage, variables);
    let ended = command.arg(script).arg("start-foreground").output().unwrap();
    (ended.status.code(), String::from_utf8_lossy(&ended.stderr).into_owned())
}

#[test]
fn a_list_of_members_that_is_not_understood_stops_the_start() {
    for (variable, list) in [
        ("ZOO_SERVERS", "a:2888:3888|b:2888:3888"),
        ("ZOO_SERVERS", "a:2888:3888\\nb:2888:3888"),
        ("ZOO_SERVERS", "${MEMBERS}"),
        ("ZOO_SERVERS", "a:2888:3888::1,b:2888:3888::1"),
        ("ZOO_SERVERS", "server.1=a:2888:3888;2181 b:2888:3888"),
        ("ZOO_SERVERS", "server.1=a:2888:3888;2181,server.2=b:2888:3888;2181"),
        ("ZOO_SERVERS", "server1=a:2888:3888;2181 server2=b:2888:3888;2181"),
        ("ZOO_SERVERS_FILE", "no-such-file"),
        ("ZOO_SERVER", "a:2888:3888 b:2888:3888"),
        ("ZK_SERVERS", "a:2888:3888,b:2888:3888"),
        ("ZOOKEEPER_SERVERS", "a:2888:3888/b:2888:3888"),
        // It lacks the server's id.
        ("ZOOKEEPER_SERVERS", "a:2888:3888;b:2888:3888"),
    ] {
        for stage in ["zabkeeper", "bitnami"] {
            let home = TempDir::with_prefix("zabkeeper container ").unwrap();
            let (code, said) = start(&home, stage, &[(variable, list)]);
            assert!(code == Some(2) && said.contains(variable), "{stage} {list}: {said}");
            assert!(!home.path().join("conf/zoo.cfg").exists(), "{stage} {list}");
        }
    }
    let home = TempDir::with_prefix("zabkeeper container ").unwrap();
    let one = [("ZOO_SERVERS", "server.1=a:2888:3888|b:2888:3888;2181")];
    for _ in 0..2 {
        assert_eq!(start(&home, "zabkeeper", &one), (Some(0), String::new()));
    }
    let (code, said) = start(&home, "zabkeeper", &[("ZOO_SERVERS", "a:2888:3888 b:2888:3888")]);
    assert!(code == Some(2) && said.contains("the zoo.cfg that exists has no ensemble"), "{said}");
}

#[test]
fn a_variable_without_effect_gets_a_warning() {
    let home = TempDir::with_prefix("zabkeeper container ").unwrap();
    let variables = [
        ("ZOO_TICKTIME", "500"),
        ("ZOO_HEAP_SIZE", "1024"),
        ("ZOO_SERVER_USERS", "carol"),
        ("ZOO_TLS_CLIENT_KEYSTORE_FILE", "keys.jks"),
        ("ZOO_RECONFIG_ENABLED", "maybe"),
        ("ZOOKEEPER_TICK_TIME", "500"),
        ("ZOOKEEPER_NO_SUCH_KEY", "1"),
        ("KAFKA_JMX_PORT", "9101"),
    ];
    let switches = [("ALLOW_ANONYMOUS_LOGIN", "yes"), ("ZOO_TLS_CLIENT_ENABLE", "no")];
    let (code, said) = start(&home, "bitnami", &[&variables[..], &switches].concat());
    let is_named = |(name, _): &(&str, &str)| said.contains(&format!("WARNING: {name} "));
    assert!(code == Some(0) && variables.iter().all(is_named), "{said}");
    let (code, said) = start(&home, "bitnami", &[("ZOO_TICK_TIME", "500")]);
    assert!(code == Some(0) && said.contains("do not change it: ZOO_TICK_TIME\n"), "{said}");

    let home = TempDir::with_prefix("zabkeeper container ").unwrap();
    let (code, said) = start(&home, "bitnami", &[("ALLOW_ANONYMOUS_LOGIN", "no")]);
    assert!(code == Some(2) && said.contains("needs ZOO_ENABLE_AUTH"), "{said}");
}

#[test]
fn passwords_or_keys_without_their_switch_start_no_open_server() {
    for stage in ["zabkeeper", "bitnami"] {
        for (variable, switch) in [
            ("ZOO_SERVER_USERS", "ZOO_ENABLE_AUTH"),
            ("ZOO_SERVER_PASSWORDS", "ZOO_ENABLE_AUTH"),
            ("ZOO_QUORUM_SERVER_USERS", "ZOO_ENABLE_QUORUM_AUTH"),
            ("ZOO_TLS_CLIENT_KEYSTORE_FILE", "ZOO_TLS_CLIENT_ENABLE"),
            ("ZOO_TLS_QUORUM_KEYSTORE_FILE", "ZOO_TLS_QUORUM_ENABLE"),
        ] {
            let home = TempDir::with_prefix("zabkeeper container ").unwrap();
            let (code, said) = start(&home, stage, &[(variable, "carol")]);
            assert!(
                code == Some(2) && said.contains(&format!("{switch}=yes")),
                "{variable}: {said}"
            );
            assert!(!home.path().join("conf/zoo.cfg").exists());
        }
    }
}

/// A home with this `zoo.cfg`, as if it were mounted.
fn mounted(lines: &str) -> TempDir {
    let home = TempDir::with_prefix("zabkeeper container ").unwrap();
    fs::create_dir(home.path().join("conf")).unwrap();
    let data = home.path().join("data");
    let text = format!("dataDir = {}\npreAllocSize=64\n{lines}\n", data.display());
    fs::write(home.path().join("conf/zoo.cfg"), text).unwrap();
    home
}

#[test]
fn a_mounted_file_that_keeps_a_protection_off_stops_the_start() {
    for (lines, variable, value, named) in [
        ("", "ZOO_TLS_QUORUM_ENABLE", "yes", "sslQuorum=true"),
        ("", "ZOO_TLS_QUORUM_ENABLE", "yes # prod", "yes or no"),
        ("", "ZOO_TLS_CLIENT_ENABLE", "yes", "secureClientPort"),
        ("quorum.auth.enableSasl=true", "ZOO_ENABLE_QUORUM_AUTH", "yes", "RequireSasl=true"),
        ("", "ZOO_ENABLE_AUTH", "yes", "needs ZOO_SERVER_USERS"),
        ("", "ZOO_SERVER_USERS", "carol", "ZOO_ENABLE_AUTH=yes"),
        ("", "ZOO_SERVER_USERS_FILE", "no-such-file", "cannot read"),
        ("", "ALLOW_ANONYMOUS_LOGIN", "no", "ZOO_ENABLE_AUTH=yes"),
        ("", "ZOO_CFG_clientPortAddress", "127.0.0.1", "clientPortAddress"),
        ("admin.enableServer: true", "ZOO_ADMINSERVER_ENABLED", "false", "admin.enableServer"),
    ] {
        let (code, said) = start(&mounted(lines), "zabkeeper", &[(variable, value)]);
        assert!(code == Some(2) && said.contains(named), "{variable}: {said}");
    }
    let logins =
        [("ZOO_ENABLE_AUTH", "yes"), ("ZOO_SERVER_USERS", "carol"), ("ZOO_SERVER_PASSWORDS", "pw")];
    let (code, said) = start(&mounted("skipACL=yes"), "zabkeeper", &logins);
    assert!(code == Some(2) && said.contains("has skipACL=yes"), "{said}");
    // The file has it, or only the image's default differs.
    let home = mounted("sslQuorum : True \r\nadmin.enableServer=true\nadmin.serverAddress=::");
    assert_eq!(start(&home, "bitnami", &[("ZOO_TLS_QUORUM_ENABLE", "yes")]).0, Some(0));
}

#[test]
fn logins_are_demanded_beside_a_mounted_file() {
    let (port, admin) = (Port::claim().unwrap(), Port::claim().unwrap());
    let home = mounted(&format!(
        "clientPort={}\nclientPortAddress=127.0.0.1\nfips-mode=false\nadmin.serverPort={}",
        port.number(),
        admin.number()
    ));
    let binaries = Path::new(env!("CARGO_BIN_EXE_zabkeeper")).parent().unwrap();
    let path = format!("{}:{}:/usr/bin:/bin", binaries.display(), source("scripts").display());
    // It replaces the flags of the environment.
    fs::write(home.path().join("conf/java.env"), "SERVER_JVMFLAGS=-Xmx1g\n").unwrap();
    let shell = |options: &str| {
        let line =
            format!("zabkeeper cli -server {} {options} create -s /a 2>&1 || :", port.addr());
        output(Command::new("sh").args(["-c", &line]).env("PATH", &path).current_dir(&home))
    };
    // An id is no data.
    fs::create_dir(home.path().join("data")).unwrap();
    fs::write(home.path().join("data/myid"), "5\n").unwrap();
    // The second start changes the password.
    for password in ["first", "second"] {
        let variables = [
            ("PATH", path.as_str()),
            ("ZABKEEPER_BIN", env!("CARGO_BIN_EXE_zabkeeper")),
            ("ZOO_MY_ID", "5"),
            ("ZOO_ENABLE_AUTH", "yes"),
            ("ZOO_SERVER_USERS", "carol"),
            ("ZOO_SERVER_PASSWORDS", password),
            ("ZOO_CLIENT_USER", "carol"),
            ("ZOO_CLIENT_PASSWORD", password),
            ("ZOO_ADMINSERVER_ENABLED", "false"),
        ];
        let mut command = without_command(&home, "zabkeeper", &variables);
        command.arg(source("scripts/zkServer.sh")).arg("start-foreground");
        let mut server = Process::spawn(&mut command, None).unwrap();
        wait_until(TIMEOUT, || {
            assert!(server.ended().is_none(), "it has ended");
            four_letter_word(port.addr(), "srvr", TIMEOUT).ok().filter(|it| it.contains("Mode"))
        })
        .expect("it does not serve");
        let anonymous = shell("");
        assert!(anonymous.contains("Insufficient permission"), "{anonymous}");
        let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
        let login = format!("Client {{ {module} username=\"carol\" password=\"{password}\"; }};");
        fs::write(home.path().join("carol"), login).unwrap();
        let carol = shell("--sasl carol");
        assert!(carol.contains("Created /a"), "{carol}");
        TcpStream::connect(admin.addr()).expect_err("the admin server is off");
    }
}

#[test]
fn the_ipv6_address_of_a_service_is_no_list_of_members() {
    let home = TempDir::with_prefix("zabkeeper container ").unwrap();
    let variables = [
        ("ZOOKEEPER_PORT", "tcp://[fd00:10:96:1:20:30:0:5]:2181"),
        ("ZK_SERVICE_HOST", "fd00:10:96:1:20:30:0:5"),
        ("ZK_PORT_2181_TCP_ADDR", "fd00:10:96:1:20:30:0:5"),
    ];
    assert_eq!(start(&home, "zabkeeper", &variables), (Some(0), String::new()));
}

#[test]
fn only_known_variables_come_from_files() {
    let names = ["ZOO_LOG_FILE", "ZOO_CONF_FILE", "ZOO_PID_FILE", "ZOO_CLIENT_PASSWORD_FILE"];
    for stage in ["zabkeeper", "bitnami"] {
        for value in ["no-such-file", ""] {
            assert_eq!(configure(stage, &names.map(|name| (name, value))), configure(stage, &[]));
        }
    }
}

#[test]
fn the_variables_of_the_own_image_win_and_no_key_comes_twice() {
    let variables = [
        ("ZOO_MY_ID", "2"),
        ("ZOO_SERVER_ID", "3"),
        ("ZOO_AUTOPURGE_PURGEINTERVAL", "2"),
        ("ZOO_AUTOPURGE_INTERVAL", "3"),
        ("ZOO_CFG_maxClientCnxns", "9"),
        ("ZOO_FIPS_MODE", "no"),
    ];
    for (stage, number) in [("zabkeeper", 2), ("bitnami", 3)] {
        let (settings, id, _) = configure(stage, &variables);
        assert_eq!(id, format!("{number}\n"));
        let expected = format!("purgeInterval={number}\nmaxClientCnxns=9\n");
        assert!(settings.contains(&expected) && settings.contains("fips-mode=false"), "{settings}");
        assert_eq!(settings.matches("maxClientCnxns").count(), 1, "{settings}");
    }
    // An empty variable is no variable there.
    let empty = [("ZOO_SERVERS", ""), ("ZOO_INIT_LIMIT", ""), ("ZOO_ENABLE_ADMIN_SERVER", "")];
    assert_eq!(configure("bitnami", &empty), configure("bitnami", &[]));
}

#[test]
fn bitnamis_image_has_its_own_defaults() {
    let (settings, id, logins) = configure("bitnami", &[]);
    let expected = "tickTime=2000\ninitLimit=10\nsyncLimit=5\nautopurge.snapRetainCount=3\n\
                    autopurge.purgeInterval=0\nmaxClientCnxns=60\nstandaloneEnabled=true\n\
                    admin.enableServer=false\nclientPort=2181\n\
                    4lw.commands.whitelist=srvr, mntr\nadmin.serverAddress=127.0.0.1\n\
                    maxSessionTimeout=40000\nelectionPortBindRetry=0\n";
    assert_eq!((settings.as_str(), id.as_str(), logins.as_str()), (expected, "1\n", ""));
}

#[test]
fn bitnamis_variables_are_understood() {
    let secrets = TempDir::with_prefix("zabkeeper secrets ").unwrap();
    let password = secrets.path().join("password");
    fs::write(&password, "\u{feff}a \"word\"\r\n").unwrap();
    let variables = [
        ("ALLOW_ANONYMOUS_LOGIN", "yes"),
        ("ZOO_SERVER_ID", "7"),
        ("ZOO_SERVERS", "a:2888:3888::4,b:2888:3888:observer::7"),
        ("ZOO_PORT_NUMBER", "2182"),
        ("ZOO_AUTOPURGE_INTERVAL", "1"),
        ("ZOO_ENABLE_ADMIN_SERVER", "no"),
        ("ZOO_RECONFIG_ENABLED", "yes"),
        ("ZOO_CFG_snapshot_trust_empty", "true"),
        ("ZOO_ENABLE_QUORUM_AUTH", "yes"),
        ("ZOO_QUORUM_LEARNER_USER", "bob"),
        ("ZOO_QUORUM_LEARNER_PASSWORD_FILE", password.to_str().unwrap()),
        ("ZOO_QUORUM_SERVER_USERS", "bob,eve"),
        ("ZOO_QUORUM_SERVER_PASSWORDS", "x,y"),
    ];
    let (settings, id, logins) = configure("zabkeeper", &variables);
    for line in [
        "clientPort=2182",
        "server.4=a:2888:3888;2182",
        "server.7=b:2888:3888:observer;2182",
        "autopurge.purgeInterval=1",
        "admin.enableServer=false",
        "reconfigEnabled=true",
        "snapshot.trust.empty=true",
        "quorum.auth.serverRequireSasl=true",
    ] {
        assert!(settings.lines().any(|found| found == line), "{line}:\n{settings}");
    }
    assert_eq!(id, "7\n");
    assert!(logins.contains("username=\"bob\"\n  password=\"a \\\"word\\\"\"\n"), "{logins}");
    assert!(logins.contains("user_bob=\"x\"\n  user_eve=\"y\"\n"), "{logins}");
    // A single server is no ensemble.
    let (settings, _, logins) =
        configure("zabkeeper", &[("ZOO_SERVERS", "a:2888:3888"), ("ZOO_ENABLE_AUTH", "no")]);
    assert!(settings.contains("clientPort=2181") && !settings.contains("server."), "{settings}");
    assert_eq!(logins, "");
}

#[test]
#[ignore = "needs a fresh Debian: scripts/test.sh --all"]
fn entry_point_serves_as_its_own_user() {
    let Some(image) = Image::build("zabkeeper") else { return };
    // OpenShift chooses the user, and the group 0.
    image.run("setpriv --reuid=54321 --regid=0 --clear-groups /docker-entrypoint.sh true");
    image.run("rm /conf/zoo.cfg /data/myid");

    let claimed = Port::claim().unwrap();
    let port = claimed.number();
    let server = image.tree.serve(
        &image.script(&format!(
            "export ZOO_SERVERS='server.1=localhost:2888:3888;{port}' ZOO_ADMINSERVER_ENABLED=false
             exec /docker-entrypoint.sh zkServer.sh start-foreground"
        )),
        "/server.out",
    );
    let status = fs::read_to_string(format!("/proc/{}/status", server.process.id())).unwrap();
    assert!(status.contains("Uid:\t1000\t1000\t"), "{status}");
    image.run(&format!("zkCli.sh -server localhost:{port} create /a b"));
    let owners = image.run("stat -c %U /data/version-2 /datalog/version-2");
    assert_eq!(owners, "zookeeper\nzookeeper\n");
    server.stop();
}
