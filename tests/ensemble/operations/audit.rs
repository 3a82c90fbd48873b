//! The audit log in an ensemble: which server has which lines.

use zabkeeper::proto::messages::DeleteRequest;
use zabkeeper::proto::multi::MultiOp;
use zabkeeper::proto::{Acl, CreateMode};

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{create_ephemeral, start_with_leader_3};
use crate::support::server::Target::{Java as J, Zabkeeper as Z};

/// The server that has the client logs its changes. All servers log deleted ephemerals.
#[test]
fn each_server_logs_what_java_logs() {
    let setup = ClusterSetup::new(&[J, Z, Z]).observers(&[Z, J]).conf("audit.enable=true");
    let setup = setup.property("user.name=operator");
    let setup = if setup.is_possible() {
        setup
    } else {
        let setup = ClusterSetup::new(&[Z, Z, Z]).observers(&[Z]).conf("audit.enable=true");
        setup.property("user.name=operator")
    };
    let mut cluster = Cluster::prepare(&setup);
    start_with_leader_3(&mut cluster);
    let ids: Vec<usize> = cluster.ids().collect();
    cluster.await_serving(&ids);
    let sessions: Vec<String> = ids
        .iter()
        .map(|id| {
            let mut client = cluster.node(*id).session();
            create_ephemeral(&mut client, &format!("/by{id}"));
            assert!(client.delete("/none", -1).is_err());
            client.auth("digest", b"bob:secret").unwrap();
            let acl = [Acl::new(31, "auth", "")];
            let mode = CreateMode::PersistentSequential;
            client.create("/s-", None, &acl, mode).unwrap();
            let delete = DeleteRequest { path: "/none".into(), version: -1 };
            client.multi(vec![MultiOp::Delete(delete)]).unwrap();
            let session = client.session_id().to_string();
            client.close().unwrap();
            session
        })
        .collect();
    cluster.await_same_zxid(&ids);
    cluster.stop_all();
    let own = "user=operator\toperation=server";
    let deletion = "operation=ephemeralZNodeDeletionOnSessionCloseOrExpire";
    for id in &ids {
        let mut expected = vec![format!("{own}Start\tresult=success")];
        for (by, session) in ids.iter().zip(&sessions) {
            let client = format!("session={session}\tuser=127.0.0.1\tip=127.0.0.1\toperation");
            if by == id {
                let created = format!("create\tznode=/by{by}\tznode_type=ephemeral");
                expected.push(format!("{client}={created}\tresult=success"));
                expected.push(format!("{client}=delete\tznode=/none\tresult=failure"));
                let client = client.replace("user=127.0.0.1", "user=bob,127.0.0.1");
                // Each session has created one node before.
                let path = format!("/s-{:010}", 2 * by - 1);
                let created = format!("create\tznode={path}\tznode_type=persistent_sequential");
                expected.push(format!("{client}={created}\tresult=success"));
                expected.push(format!("{client}=multiOperation\tresult=failure"));
            }
            let deleted = format!("{deletion}\tznode=/by{by}\tresult=success");
            expected.push(format!("session={session}\tuser=operator\t{deleted}"));
        }
        expected.push(format!("{own}Stop\tresult=invoked"));
        let log = cluster.node(*id).log();
        let lines = log.lines().filter(|line| line.contains(":Slf4jAuditLogger@"));
        let lines: Vec<&str> = lines.filter_map(|line| line.rsplit("] - ").next()).collect();
        assert_eq!(lines, expected, "{id}, {}", cluster.node(*id).target());
    }
}
