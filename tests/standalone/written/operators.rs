//! What operators' commands and programs expect of a server.

use super::Home;

#[test]
fn setquota_completes_a_quota_that_has_one_of_its_nodes() {
    let home = Home::new();
    home.configure("dataDir=./data");
    let _serving = home.serve();
    let shell = |line: String| {
        let server = home.server();
        let ran = home
            .run(&Vec::from_iter(["cli", "-server", &server].into_iter().chain(line.split(' '))));
        assert_eq!(ran.code, Some(0), "{ran:?}");
        ran.out
    };
    for node in ["limits", "stats"] {
        shell(format!("create /{node}"));
        shell(format!("create /zookeeper/quota/{node}"));
        shell(format!("create /zookeeper/quota/{node}/zookeeper_{node} count=1,bytes=0"));
        shell(format!("setquota -n 5 /{node}"));
        let listed = shell(format!("listquota /{node}"));
        assert!(listed.contains("count=5,") && listed.contains("count=1,"), "{listed}");
    }
}
