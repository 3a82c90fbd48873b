//! `treeMaxBytes` in an ensemble with Java's servers, which do not know it.

use std::process::Command;

use zabkeeper::proto::Code;
use zabkeeper::proto::multi::MultiResult;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::release::Release;
use crate::harness::scenarios::{create, read, start_with_leader_3, try_create};
use crate::support::peer::{op_check, op_create};
use crate::support::server::Target::{Java as J, Zabkeeper as Z};

static DATA: [u8; 300_000] = [7; 300_000];

/// 1 is of 3.4 if that is installed, because it knows the fewest error codes.
#[test]
fn javas_followers_pass_a_refusal_on_and_keep_following() {
    let setup = ClusterSetup::new(&[J, J, Z]).tick(1000).conf("treeMaxBytes=1048576");
    if !setup.is_possible() {
        return;
    }
    let mut cluster = Cluster::prepare(&setup);
    cluster.node_mut(1).set_release(Release::java("3.4.14"));
    start_with_leader_3(&mut cluster);
    let mut clients = [1, 2, 3].map(|id| cluster.node(id).session());
    for (n, client) in clients.iter_mut().enumerate() {
        create(client, &format!("/n{n}"), &DATA);
    }
    let long_path = format!("/{}", "p".repeat(200_000));
    for client in &mut clients {
        let refused = try_create(client, "/more", &DATA).unwrap_err();
        assert_eq!(refused.code(), Some(Code::BadArguments));
        let results = client.multi(vec![op_check("/n0", 0), op_create(&long_path, 0)]).unwrap();
        assert_eq!(results, [Code::Ok, Code::BadArguments].map(MultiResult::Error));
    }
    // Only the leader knows the limit, and `status` finds it from any member.
    let hosts = [1, 2, 3].map(|id| cluster.node(id).addr().to_string()).join(",");
    let status = Command::new(env!("CARGO_BIN_EXE_zabkeeper")).args(["status", &hosts]).output();
    let status = String::from_utf8(status.unwrap().stdout).unwrap();
    assert!(status.contains("The tree is nearly full: it has 85 %"), "{status}");
    clients[0].delete("/n0", -1).unwrap();
    create(&mut clients[1], "/more", &DATA);
    // No connection has closed, so no follower has left its leader.
    for client in &mut clients {
        client.sync("/").unwrap();
        assert_eq!(read(client, "/more").as_deref(), Some(&DATA[..]));
        assert_eq!(read(client, "/n0"), None);
    }
}
