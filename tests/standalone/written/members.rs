//! Lists of members that Java does not take for one, so that it starts alone.

use super::Home;

#[test]
fn a_member_never_starts_alone() {
    let (a, b) = ("127.0.0.2:2888:3888", "127.0.0.3:2888:3888");
    for list in [
        format!("Server.1={a}\nServer.2={b}"),
        format!("server.1={a}\nserver2={b}"),
        format!("server.1={a}\nserver_2={b};2181\nstandaloneEnabled=false"),
        format!("zookeeper.server.1={a}\nexport server.2={b}"),
        format!("\"server.1={a}\nserver .2={b}"),
        format!("servers={a},{b}"),
        format!("{a}\n{b}"),
        "peers=[::1]:2888:3888 [::1]:2889:3889".to_owned(),
        "server.1=zk1:2888:3888\nserver.1=zk2:2888:3888".to_owned(),
        format!("comment=\\\nserver.1={a}\nserver.2={b}"),
        "dynamicconfigfile=members".to_owned(),
        "dynamicConfigFile=empty".to_owned(),
    ] {
        let home = Home::new();
        home.write("empty", "");
        home.write("data/myid", "1");
        home.configure(&format!("dataDir=./data\ninitLimit=5\nsyncLimit=5\n{list}"));
        println!("{list}");
        home.check_refused(2, &["would run alone"]);
    }
    let mut home = Home::new();
    home.environment.push(("JVMFLAGS", format!("-Dzookeeper.server.1={a} -Dserver.2={b}")));
    home.configure("dataDir=./data");
    home.check_refused(2, &["would run alone"]);
}

#[test]
fn one_server_still_starts() {
    let home = Home::new();
    home.configure(
        "dataDir=./data\nserver.1=localhost:2888:3888\nserver.1=0.0.0.0:2888:3888\n\
         #server.2=b:2888:3888\nown.address=2001:4860:4860::8888\nown.time=12:30:00",
    );
    home.serve();
}
