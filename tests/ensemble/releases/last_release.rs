//! The last release of zabkeeper serves in one ensemble with this one.

use crate::harness::cluster::ClusterSetup;
use crate::harness::release::Release;
use crate::harness::replacement::Replacement;
use crate::harness::scenarios::{await_same_members, lines, reconfigure};
use crate::support::server::Target::Zabkeeper as Z;

#[test]
fn it_is_replaced_and_put_back_under_load() {
    let Some(release) = Release::last_zabkeeper() else { return };
    let mut replacement = Replacement::start(ClusterSetup::new(&[Z; 3]), release);
    replacement.upgrade();
    replacement.downgrade();
    replacement.finish();
}

/// At the second upgrade the data directories have files of both releases, and the earlier one has
/// changed the members last.
#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn it_is_replaced_and_put_back_between_reconfigurations() {
    let Some(release) = Release::last_zabkeeper() else { return };
    let setup = ClusterSetup::new(&[Z; 4]).conf("reconfigEnabled=true").conf("skipACL=yes");
    let mut replacement = Replacement::start(setup.conf("standaloneEnabled=false"), release);
    let steps = [
        (&[1, 2, 3][..], Replacement::upgrade as fn(&mut Replacement)),
        (&[2, 3, 4], Replacement::downgrade),
        (&[1, 2, 3, 4], Replacement::upgrade),
    ];
    for (voters, replace) in steps {
        let cluster = &replacement.cluster;
        reconfigure(cluster, &[1, 2, 3, 4], &lines(cluster, voters));
        let members = await_same_members(cluster);
        replace(&mut replacement);
        assert_eq!(await_same_members(&replacement.cluster), members);
    }
    replacement.finish();
}
