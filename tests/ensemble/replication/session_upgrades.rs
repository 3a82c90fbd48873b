//! A local session becomes global while its earlier requests are in flight.

use zabkeeper::proto::messages::CreateRequest;
use zabkeeper::proto::{Acl, Code, OpCode};

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::start_with_leader_3;
use crate::support::server::Target::{Java as J, Zabkeeper as Z};

#[test]
fn requests_before_the_first_ephemeral_succeed_at_each_role() {
    for voters in [[Z, Z, Z], [J, Z, Z], [Z, Z, J]] {
        let options = "localSessionsEnabled=true\nlocalSessionsUpgradingEnabled=true";
        let setup = ClusterSetup::new(&voters).observers(&[Z]).conf(options);
        if !setup.is_possible() {
            continue;
        }
        let mut cluster = Cluster::prepare(&setup);
        start_with_leader_3(&mut cluster);
        for id in cluster.ids() {
            for session in 0..if id == 3 { 200 } else { 10 } {
                let mut client = cluster.node(id).session();
                let xids =
                    [("", 0), ("/a", 0), ("/b", 0), ("/ephemeral", 1)].map(|(child, flags)| {
                        let path = format!("/{id}-{session}{child}").into();
                        let request =
                            CreateRequest { path, data: None, acl: Acl::open_unsafe(), flags };
                        client.send(OpCode::Create, &request).unwrap()
                    });
                let codes = xids.map(|xid| client.receive(xid).unwrap().header.err);
                assert_eq!(codes, [Code::Ok.as_i32(); 4], "server {id} of {voters:?}");
                client.close().unwrap();
            }
        }
    }
}
