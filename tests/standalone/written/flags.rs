//! Every way by which a `-D` reaches a JVM, beside the real `java`.

use std::collections::BTreeMap;
use std::path::Path;

use super::{Home, binary, outcome};
use crate::support::server::java_home;

/// An option that takes any name after this and any text.
const PREFIX: &str = "zookeeper.superUser.";

/// Variables and files, with `-D.` for a property below [`PREFIX`].
const VARIABLES: [(&str, &str); 5] = [
    ("JAVA_TOOL_OPTIONS", r"-D.a='x y'z -D.b=a\b -D.1=t -D.2=t -XX:VMOptionsFile=options"),
    ("JDK_JAVA_OPTIONS", r#"-D.c="it's" -D.2=j -D.3=j -D.f=before @arguments -D.g=after"#),
    ("SERVER_JVMFLAGS", "-D.d=it's -D.3=s\n-D.4=s -D.e=ab\\cd -D.q=\"x\" @more"),
    ("JVMFLAGS", "-Xmx64m -D.4=f -D.5=f"),
    ("_JAVA_OPTIONS", "-D.5='the last'"),
];
const FILES: [(&str, &str); 3] = [
    ("options", "-D.h='x y'\n"),
    (
        "arguments",
        "# -D.no=1\n-D.f=file -D.g=file # -D.no=2\n-D.i=\"a\\\\b\\q\" -D.j=a\\b -D.no=a#b\n\
         -D.k=\"one \\\n   two\" -D.l='open#\n-D.m=x\"y z\"",
    ),
    ("more", "-D.n=1\r\n"),
];

/// Name, value, and the place that wins.
const EXPECTED: [(&str, &str, &str); 20] = [
    ("1", "t", "JAVA_TOOL_OPTIONS"),
    ("2", "j", "JDK_JAVA_OPTIONS"),
    ("3", "s", "SERVER_JVMFLAGS"),
    ("4", "f", "JVMFLAGS"),
    ("5", "the last", "_JAVA_OPTIONS"),
    ("a", "x yz", "JAVA_TOOL_OPTIONS"),
    ("b", r"a\b", "JAVA_TOOL_OPTIONS"),
    ("c", "it's", "JDK_JAVA_OPTIONS"),
    ("d", "it's", "SERVER_JVMFLAGS"),
    ("e", r"ab\cd", "SERVER_JVMFLAGS"),
    ("f", "file", "JDK_JAVA_OPTIONS @arguments"),
    ("g", "after", "JDK_JAVA_OPTIONS"),
    ("h", "x y", "JAVA_TOOL_OPTIONS -XX:VMOptionsFile=options"),
    ("i", r"a\bq", "JDK_JAVA_OPTIONS @arguments"),
    ("j", r"a\b", "JDK_JAVA_OPTIONS @arguments"),
    ("k", "one two", "JDK_JAVA_OPTIONS @arguments"),
    ("l", "open#", "JDK_JAVA_OPTIONS @arguments"),
    ("m", "xy z", "JDK_JAVA_OPTIONS @arguments"),
    ("n", "1", "SERVER_JVMFLAGS @more"),
    ("q", "\"x\"", "SERVER_JVMFLAGS"),
];

#[test]
fn values_and_precedence_are_those_of_java() {
    let mut home = Home::new();
    let in_full = |text: &str| text.replace("-D.", &format!("-D{PREFIX}"));
    home.environment = VARIABLES.map(|(name, flags)| (name, in_full(flags))).into();
    FILES.iter().for_each(|(name, text)| home.write(name, in_full(text)));
    home.configure("dataDir=./data");
    let report = home.report();
    let options = report["options"].as_array().unwrap().iter();
    let mut ours: Vec<_> = options
        .filter(|option| !option["effect"].as_str().unwrap().starts_with("overridden"))
        .filter_map(|option| {
            let name = option["source"]["property"].as_str()?.strip_prefix(PREFIX)?;
            Some((name, option["value"].as_str()?, option["source"]["place"].as_str()?))
        })
        .collect();
    ours.sort_unstable();
    assert_eq!(ours, EXPECTED);
    assert!(report["findings"].to_string().contains("superUser.no runs into a #"));

    if java_home().is_some() {
        let as_in_its_script = "java $SERVER_JVMFLAGS $JVMFLAGS -XshowSettings:properties -version";
        let shown = outcome(&mut home.command("bash", &["-c", as_in_its_script])).err;
        let lines = shown.lines().filter_map(|line| line.trim().strip_prefix(PREFIX));
        let javas: BTreeMap<_, _> = lines.filter_map(|line| line.split_once(" = ")).collect();
        assert_eq!(javas, EXPECTED.map(|(name, value, _)| (name, value)).into());
    }
}

#[test]
fn a_server_obeys_each_variable_and_logs_its_name() {
    for (variable, _) in VARIABLES {
        let mut home = Home::new();
        let flags = "-Dzookeeper.enforce.auth.enabled=true -Dzookeeper.enforce.auth.schemes=digest";
        home.environment.push((variable, flags.to_owned()));
        home.configure("dataDir=./data");
        let (_server, mut session) = home.serve();
        assert!(session.get("/", false).is_err(), "{variable}");
        home.check_logged(&[&format!("from {variable}: zookeeper.enforce.auth.enabled")]);
    }
}

#[test]
fn files_of_flags_count_on_the_command_line() {
    let home = Home::new();
    home.configure("dataDir=./data");
    home.write("flags", "-Xmx1g -Dzookeeper.enforce.auth.enabled=yes\n");
    for arg in ["@flags", "-XX:VMOptionsFile=flags"] {
        let out = home.run(&["check-config", "./zoo.cfg", arg]).out;
        assert!(out.contains("enforce.auth.enabled: `yes` would count as false"), "{arg}: {out}");
    }
}

#[test]
fn no_ignored_argument_hides_a_protection() {
    for flags in [
        "\"-DNAME=true -Dx=y\"",
        "\u{2013}DNAME=true",
        "DNAME=true",
        "--DNAME=true",
        "\u{a0}-DNAME=true",
        "-Xmx1g\u{a0}-DNAME=true",
        "-Dx=y\u{a0}-DNAME=true",
    ] {
        let mut home = Home::new();
        let flags = flags.replace("NAME", "zookeeper.sessionRequireClientSASLAuth");
        home.environment.push(("SERVER_JVMFLAGS", flags));
        home.configure("dataDir=./data");
        home.check_refused(2, &["SERVER_JVMFLAGS: sessionRequireClientSASLAuth in argument 1"]);
    }
}

#[test]
fn stray_arguments_are_reported_but_not_shown() {
    for (flags, part) in [
        ("xyzzy -cp a xyzzy", "argument 1 is no flag"),
        ("xyzzy -cp a xyzzy", "argument 4 is no flag"),
        ("-Dpassword=\"a -xyzzy\" -Dsecret='a -Dxyzzy'", "SERVER_JVMFLAGS: password, secret"),
        ("-Dpassword=a -xyzzy -xyzzy -Db=c -Xmx1g", "Java machine: … … -Xmx1g"),
        ("-Dpassword=a @xyzzy", "argument 2, which follows a password: No such file"),
    ] {
        let mut home = Home::new();
        home.environment.push(("SERVER_JVMFLAGS", flags.to_owned()));
        home.configure("dataDir=./data");
        let _server = home.spawn();
        home.check_logged(&[part]);
        assert!(!home.log().contains("xyzzy"), "{}", home.log());
    }
}

#[test]
fn what_stops_a_jvm_stops_the_server_the_shell_and_the_tools() {
    for (variable, flags, part) in [
        ("JAVA_TOOL_OPTIONS", "-Da=it's", "Unmatched quote in JAVA_TOOL_OPTIONS"),
        ("JDK_JAVA_OPTIONS", "@none", "JDK_JAVA_OPTIONS: none: No such file"),
    ] {
        let mut home = Home::new();
        home.environment.push((variable, flags.to_owned()));
        home.configure("dataDir=./data");
        home.check_refused(1, &[part]);
        let server = home.server();
        for args in [
            &["check-config", "./zoo.cfg"][..],
            &["doctor", "./zoo.cfg"],
            &["cli", "-server", &server, "ls", "/"],
            &["reconfig", &server],
            &["backup", "--conf", "./zoo.cfg", "--to", "backup"],
        ] {
            let outcome = home.run(args);
            let is_said = outcome.err.contains(part) || outcome.out.contains(part);
            assert!(is_said && outcome.code != Some(0), "{args:?}: {outcome:?}");
        }
    }
}

#[test]
fn the_shell_never_connects_without_the_tls_that_was_asked_for() {
    let flags = "-Dzookeeper.client.secure=yes -Dzookeeper.ssl.trustStore.location=none.pem";
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/zkCli.sh");
    for variable in ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS", "java.env"] {
        let mut home = Home::new();
        match variable {
            "java.env" => home.write(variable, format!("CLIENT_JVMFLAGS='{flags}'")),
            _ => home.environment.push((variable, flags.to_owned())),
        }
        let mut shell = home.command(&script, &["-server", &home.server(), "ls", "/"]);
        let err = outcome(shell.env("ZOOCFGDIR", ".").env("ZABKEEPER_BIN", binary())).err;
        assert!(
            err.contains("`yes` counts as true") && err.contains("none.pem"),
            "{variable}: {err}"
        );
    }
}
