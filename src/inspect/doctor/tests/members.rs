//! The members of an ensemble.

use std::fs;

use super::alone::{FuzzySnapshot, carry_out, follow};
use super::directory::{Directory, Writer, codes, diagnose_members, records};
use crate::doctor::Diagnosis;
use crate::doctor::ensemble::{QuorumCoverage, consult};
use crate::doctor::finding::Severity;
use crate::doctor::server::Server;
use crate::doctor::server_directories::Role;
use crate::persistence::StreamMode::Checked;

/// The doctor must propose these repairs for the servers, and find at least these kinds: `SERVER
/// KIND`.
#[track_caller]
fn check(servers: &[Directory], repairs: &[&str], kinds: &[(usize, &str)]) {
    let diagnosis = diagnose_members(servers, 3);
    let found: Vec<_> = (0..servers.len()).map(|server| codes(&diagnosis, server)).collect();
    let first: Vec<&str> = found.iter().map(|(_, repairs)| repairs[0]).collect();
    assert_eq!(first, repairs, "{found:?}");
    for (server, kind) in kinds {
        assert!(found[*server].0.contains(kind), "{server} {kind}: {found:?}");
    }
}

/// Three members, changed.
fn with(change: impl FnOnce(&mut [Directory])) -> Vec<Directory> {
    let mut servers: Vec<Directory> = (1..=3).map(Directory::member).collect();
    change(&mut servers);
    servers
}

fn severity(servers: &[Directory]) -> Severity {
    diagnose_members(servers, 3).severity()
}

fn never_empty(servers: &[Directory]) -> Vec<usize> {
    diagnose_members(servers, 3).ensemble.unwrap().must_stay
}

const NEWEST_LOG: &str = "log.200000001";

/// An empty server with its number.
fn empty(id: i64) -> Directory {
    let directory = Directory::empty(Role::Voter);
    fs::write(directory.data_dir().join("myid"), id.to_string()).unwrap();
    directory
}

#[test]
fn a_quorum_of_sound_members_replaces_the_others() {
    let sound = with(|_| {});
    check(&sound, &["start"; 3], &[]);
    assert!(never_empty(&sound).is_empty());
    let damaged = with(|servers| servers[1].damage(NEWEST_LOG, 2));
    check(&damaged, &["start", "resync", "start"], &[(1, "wrong-checksum")]);
    assert_eq!(never_empty(&damaged), [0, 2]);
    check(
        &with(|servers| servers[2] = empty(3)),
        &["start", "start", "start-last"],
        &[(2, "no-data")],
    );
    check(&[empty(1), empty(2), empty(3)], &["start"; 3], &[(0, "no-data")]);
}

const LOGS: [&str; 2] = ["log.100000001", NEWEST_LOG];

#[test]
fn a_member_without_logs_needs_none_if_the_others_have_everything() {
    let one = with(|servers| servers[0].remove(&LOGS));
    check(&one, &["start-last", "start", "start"], &[(0, "snapshot-only")]);
    let two = with(|servers| servers[..2].iter().for_each(|server| server.remove(&LOGS)));
    check(&two, &["copy-from", "copy-from", "start"], &[(0, "no-log"), (1, "no-log")]);
}

/// The first epoch of [`Directory::member`], and this in the second one.
fn with_second_epoch(id: i64, epoch: i64, write: impl FnOnce(&mut Writer)) -> Directory {
    Directory::member_with(id, epoch, |writer| {
        writer.lead(1);
        writer.append(5);
        writer.lead(2);
        write(writer);
    })
}

/// The history of [`Directory::member`], and then this.
fn with_history(id: i64, epoch: i64, then: impl FnOnce(&mut Writer)) -> Directory {
    with_second_epoch(id, epoch, |writer| {
        writer.append(4);
        then(writer);
    })
}

/// A member of Java that has just got the snapshot of its leader.
fn sent(id: i64, epoch: i64, before: impl FnOnce(&mut Writer)) -> Directory {
    let member = with_history(id, epoch, |writer| {
        before(writer);
        writer.save();
    });
    member.remove(&LOGS);
    member
}

/// Gives the member a `dataLogDir` on another disk, with these folders.
fn with_log_disk(mut member: Directory, folders: &str) -> Directory {
    let dir = member.data_dir().with_file_name("log");
    fs::create_dir_all(dir.join(folders)).unwrap();
    member.log_dir = Some(dir);
    member
}

#[test]
fn members_that_were_just_sent_a_snapshot_need_no_logs() {
    let found = [(0, "snapshot-only"), (1, "snapshot-only")];
    let sound = [sent(1, 2, |_| {}), sent(2, 2, |_| {}), Directory::member(3)];
    check(&sound, &["start"; 3], &found);
    assert_eq!(severity(&sound), Severity::Note);
    // The second one came when the leader served already.
    let late =
        [sent(1, 3, |_| {}), sent(2, 3, |writer| writer.lead(3)), with_history(3, 3, |_| {})];
    check(&late, &["start"; 3], &found);
    assert_eq!(severity(&late), Severity::Note);
    // Our server has set its old logs aside for the snapshot.
    let replaced = |id| {
        let dir = sent(id, 2, |_| {});
        std::fs::create_dir(dir.path("replaced")).unwrap();
        dir.put("replaced/snapshot.0", b"");
        with_log_disk(dir, "version-2/replaced")
    };
    let sound = [replaced(1), replaced(2), Directory::member(3)];
    check(&sound, &["start"; 3], &found);
    assert_eq!(severity(&sound), Severity::Note);
}

#[test]
fn members_that_may_have_lost_their_logs_are_not_trusted() {
    let check = |servers: [Directory; 3], repairs: [&str; 2]| {
        check(&servers, &[repairs[0], repairs[1], "start"], &[(0, "no-log")]);
        assert!(severity(&servers) >= Severity::Doubt);
    };
    let copied = ["copy-from"; 2];
    // They went on in an epoch that the third one does not know.
    check([sent(1, 3, |_| {}), sent(2, 3, |_| {}), Directory::member(3)], copied);
    // The first one led, and wrote a snapshot when it began. Its follower did not.
    let follower = Directory::member(2);
    follower.remove(&LOGS);
    check([sent(1, 2, |_| {}), follower, Directory::member(3)], copied);
    // It had written a snapshot before, and then there was a log.
    let old = |writer: &mut Writer| {
        writer.save();
        writer.append(1);
    };
    let third = with_history(3, 2, |writer| writer.append(1));
    check([sent(1, 2, old), sent(2, 2, old), third], copied);
    // They lost the disks of their logs. One led, and the other one had cut its log for it.
    let on_new_disk = |id| with_log_disk(sent(id, 2, |_| {}), "version-2");
    check([on_new_disk(1), on_new_disk(2), Directory::member(3)], copied);
    // Both had transactions, and one lost everything.
    check([sent(1, 2, |_| {}), empty(2), Directory::member(3)], copied);
}

#[test]
fn a_log_that_no_server_reads_belongs_to_the_history() {
    let renamed = with(|servers| servers[1].rename(NEWEST_LOG, "log.old"));
    check(&renamed, &["start", "inspect-files", "start"], &[(1, "unread-data")]);
    assert_eq!(never_empty(&renamed), [0, 1, 2]);
    // Only the first one has the last transactions. It and the second one were a quorum.
    let newest = with(|servers| {
        servers[0].rename(NEWEST_LOG, "log.old");
        servers[1] = empty(2);
        servers[2].change(NEWEST_LOG, |log| log.truncate(records(log)[2]));
    });
    let diagnosis = diagnose_members(&newest, 3);
    assert_eq!(codes(&diagnosis, 0).1, ["inspect-files"]);
    assert_eq!(codes(&diagnosis, 1).1, ["inspect-files"]);
    assert_eq!(diagnosis.ensemble.unwrap().assurance, QuorumCoverage::NoQuorum);
    // A copy of the third one's files would make a quorum without those transactions.
    let damaged = with(|servers| {
        servers[0].rename(NEWEST_LOG, "log.old");
        servers[1].damage(NEWEST_LOG, 1);
    });
    check(&damaged, &["inspect-files", "inspect-files", "start"], &[(1, "wrong-checksum")]);
}

#[test]
fn members_wait_for_data_in_another_folder_unless_they_can_replace_them() {
    let displace = |member: &Directory| {
        let folder = member.data_dir().join("old");
        fs::create_dir(&folder).unwrap();
        fs::rename(member.data_dir().join("version-2"), folder.join("version-2")).unwrap();
    };
    // The two empty ones would be a quorum, and begin another history.
    let only_copy = [Directory::member(1), empty(2), empty(3)];
    displace(&only_copy[0]);
    check(&only_copy, &["inspect-files"; 3], &[(0, "displaced-data")]);
    let emptied = with(|servers| {
        displace(&servers[0]);
        servers[1].put("snapshot.1", b"cut");
    });
    check(&emptied, &["start-last", "set-aside", "start"], &[(1, "broken-snapshot")]);
}

#[test]
fn an_unmounted_log_disk_is_looked_for_first() {
    // The snapshot was written under load, so it needs the logs.
    let unmounted = with_history(1, 2, |writer| FuzzySnapshot { writer, is_done: false }.save());
    unmounted.remove(&LOGS);
    let unmounted = with_log_disk(unmounted, "");
    let servers = [unmounted, empty(2), Directory::member(3)];
    // The empty one gets no copy of an older member: both together would be a quorum without the
    // newest transactions.
    check(&servers, &["find-data", "start-last", "start"], &[(0, "missing-directory")]);
    let diagnosis = diagnose_members(&servers, 3);
    let (kinds, repairs) = codes(&diagnosis, 0);
    assert!(kinds.contains(&"incomplete-tree"), "{kinds:?}");
    // A copy would go into the empty mount point, and lose what the disk has.
    assert_eq!(repairs, ["find-data"]);
}

#[test]
fn a_new_ensemble_has_no_data_in_any_epoch() {
    let new = |id| Directory::member_with(id, 1, |_| {});
    // The third one came when the leader served already.
    let late = Directory::member_with(3, 1, |writer| {
        writer.lead(1);
        writer.save();
    });
    let servers = [new(1), new(2), late];
    check(&servers, &["start"; 3], &[(2, "no-data")]);
    assert_eq!(severity(&servers), Severity::Note);
}

#[test]
fn the_last_good_copy_is_never_emptied() {
    // The two others show no more than this one has.
    let two = with(|servers| servers[..2].iter().for_each(|server| server.damage(NEWEST_LOG, 2)));
    check(&two, &["copy-from", "copy-from", "start"], &[]);
    assert_eq!(never_empty(&two), [0, 1, 2]);
    // One of them does.
    let more = with(|servers| {
        servers[..2].iter().for_each(|server| server.damage(NEWEST_LOG, 1));
        servers[2].change(NEWEST_LOG, |log| log.truncate(records(log)[2] + 30));
    });
    check(&more, &["restore", "restore", "start"], &[(2, "torn-end")]);
    let all = with(|servers| servers.iter().for_each(|server| server.damage(NEWEST_LOG, 2)));
    check(&all, &["restore"; 3], &[]);
    let alone = with(|servers| (servers[0], servers[1]) = (empty(1), empty(2)));
    check(&alone, &["copy-from", "copy-from", "start"], &[]);
}

#[test]
fn damaged_members_take_over_the_files_of_the_newest() {
    let servers = with(|servers| {
        servers[0].damage(NEWEST_LOG, 2);
        servers[1] = empty(2);
    });
    let ask = || diagnose_members(&servers, 3);
    for (server, verdict) in &ask().servers[..2] {
        follow(&verdict.repairs[0].advice(&server.place).text());
    }
    let whole = servers[2].start().unwrap();
    assert_eq!([0, 1].map(|index| servers[index].start().unwrap()), [whole; 2]);
    assert_eq!(ask().severity(), Severity::Note);
}

#[test]
fn advice_about_replaced_files_is_left_out() {
    let servers = with(|servers| {
        servers[..2].iter().for_each(|server| server.damage(NEWEST_LOG, 2));
        servers[0].put("acceptedEpoch", "two");
    });
    let diagnosis = diagnose_members(&servers, 3);
    assert_eq!(codes(&diagnosis, 0).1, ["copy-from"]);
}

#[test]
fn altered_records_that_stay_are_named() {
    // Nobody else has the last transactions of the first one.
    let newest = Directory::member_with(1, 1, |writer| {
        writer.lead(1);
        writer.append(5);
        writer.save();
        writer.append(4);
    });
    newest.damage("log.100000001", 2);
    let servers = [newest, with_epoch(2, 2, 1), with_epoch(3, 2, 1)];
    check(&servers, &["fix-checksums", "start", "start"], &[]);
    let diagnosis = diagnose_members(&servers, 3);
    let (server, verdict) = &diagnosis.servers[0];
    let text = verdict.repairs[0].advice(&server.place).text();
    let warning = "a member whose history ends before 0x100000003 would get them";
    assert!(text.contains(warning) && !text.contains("loses nothing"), "{text}");
    assert!(carry_out(&diagnosis, &servers[0]));
    // The snapshot shows that a quorum once had more than the two others have now.
    check(&servers, &["start", "copy-from", "copy-from"], &[(1, "older-files")]);
    assert_eq!(servers[0].start().unwrap(), servers[0].state((1 << 32) + 9));
}

#[test]
fn a_member_does_not_keep_altered_records() {
    // The snapshot is newer, but the log would go to members that lag.
    let altered = with(|servers| {
        servers[1].damage("log.100000001", 1);
    });
    check(&altered, &["start", "resync", "start"], &[(1, "wrong-checksum")]);
}

#[test]
fn an_empty_quorum_is_no_healthy_ensemble() {
    assert_eq!(severity(&with(|servers| servers[0] = empty(1))), Severity::Note);
    let two = with(|servers| (servers[0], servers[1]) = (empty(1), empty(2)));
    assert_eq!(severity(&two), Severity::Doubt);
    assert_eq!(severity(&[empty(1), empty(2), empty(3)]), Severity::Note, "a new ensemble");
}

/// Epoch 1 with this many transactions.
fn with_epoch(id: i64, count: usize, epoch: i64) -> Directory {
    Directory::member_with(id, epoch, |writer| {
        writer.lead(1);
        writer.append(count);
    })
}

#[test]
fn the_leader_removes_what_was_never_committed() {
    let ahead = [with_epoch(1, 9, 1), with_epoch(2, 5, 2), with_epoch(3, 5, 2)];
    check(&ahead, &["start"; 3], &[(0, "uncommitted")]);
    let lagging = [with_epoch(1, 9, 1), with_epoch(2, 9, 1), with_epoch(3, 5, 1)];
    check(&lagging, &["start"; 3], &[]);
}

#[test]
fn a_wrong_epoch_does_not_win_over_a_quorum() {
    let servers = [with_epoch(1, 9, 1), with_epoch(2, 9, 1), with_epoch(3, 5, 7)];
    check(&servers, &["start", "start", "resync"], &[(2, "false-epoch")]);
}

/// The same transactions as others, but for the last ones.
fn other_history(id: i64) -> Directory {
    with_second_epoch(id, 2, |writer| {
        writer.append(2);
        writer.append_with(2, "other", 0);
    })
}

#[test]
fn the_majority_decides_between_two_histories() {
    let one = with(|servers| servers[0] = other_history(1));
    check(&one, &["resync", "start", "start"], &[(0, "diverged")]);
    let two = with(|servers| {
        servers[0] = other_history(1);
        servers[1].damage(NEWEST_LOG, 2);
    });
    check(&two, &["choose-history", "restore", "choose-history"], &[(0, "diverged")]);
}

/// A member of another ensemble, which is in this epoch.
fn foreign(id: i64, epoch: i64) -> Directory {
    Directory::member_with(id, epoch, |writer| {
        writer.lead(1);
        writer.append_with(8, "foreign", 0);
        writer.save_and_roll();
        if epoch > 1 {
            writer.lead(epoch);
            writer.append_with(3, "foreign", 0);
        }
    })
}

#[test]
fn files_of_another_ensemble_never_count() {
    for epoch in [1, 2, 5] {
        let one = with(|servers| servers[0] = foreign(1, epoch));
        check(&one, &["find-own-data", "start", "start"], &[(0, "foreign-files")]);
        assert_eq!(never_empty(&one), [0, 1, 2]);
        // What is left of the damaged log shows to which ensemble it belongs.
        let damaged = with(|servers| {
            servers[0] = foreign(1, epoch);
            servers[1].damage(NEWEST_LOG, 2);
        });
        check(&damaged, &["find-own-data", "copy-from", "start"], &[(0, "foreign-files")]);
        let lost = with(|servers| {
            servers[0] = foreign(1, epoch);
            servers[1] = empty(2);
        });
        let expected = ["choose-history", "start-last", "choose-history"];
        check(&lost, &expected, &[]);
        let ensemble = diagnose_members(&lost, 3).ensemble.unwrap();
        assert_eq!((ensemble.assurance, ensemble.sides.len()), (QuorumCoverage::Contradiction, 2));
    }
    // No log has a transaction of both, so nothing tells which files are the right ones.
    let unknown = with(|servers| {
        servers[0] = Directory::member_with(1, 5, |writer| {
            writer.lead(5);
            writer.append_with(3, "foreign", 0);
            writer.save_and_roll();
            writer.append_with(1, "foreign", 0);
        });
    });
    check(&unknown, &["choose-history"; 3], &[(1, "older-files"), (2, "older-files")]);
}

#[test]
fn members_with_old_backups_are_no_quorum() {
    // They come from the same epoch, but from before the last snapshot.
    let old = |id| with_second_epoch(id, 2, |writer| writer.append(1));
    let newest = with_history(3, 2, |writer| {
        writer.save();
        writer.append(1);
    });
    let before_snapshot = [old(1), old(2), newest];
    let before_epoch = [with_epoch(1, 5, 1), with_epoch(2, 5, 1), with_epoch(3, 5, 2)];
    for servers in [before_snapshot, before_epoch] {
        let found = [(0, "older-files"), (1, "older-files")];
        check(&servers, &["copy-from", "copy-from", "start"], &found);
        let diagnosis = diagnose_members(&servers, 3);
        assert_eq!(diagnosis.severity(), Severity::Doubt);
        for (server, verdict) in &diagnosis.servers[..2] {
            follow(&verdict.repairs[0].advice(&server.place).text());
        }
        check(&servers, &["start"; 3], &[]);
        assert_eq!(servers[0].start().unwrap(), servers[2].start().unwrap());
    }
    // One of them is no quorum without the newest.
    let servers = [old(1), with_history(2, 2, Writer::save_and_roll), Directory::member(3)];
    check(&servers, &["start"; 3], &[]);
}

#[test]
fn what_running_members_write_meanwhile_does_not_count() {
    let directories = with(|_| {});
    let servers: Vec<Server> =
        directories.iter().map(|directory| Server::read(directory.place())).collect();
    for directory in &directories[..2] {
        let mut writer = Writer::new(&directory.data_dir(), Checked);
        writer.append(2);
        writer.files.close().unwrap();
    }
    let found = consult(&servers).findings.concat();
    assert!(found.is_empty(), "{found:?}");
}

#[test]
fn two_members_do_not_share_a_number() {
    let same = with(|servers| fs::write(servers[1].data_dir().join("myid"), "1").unwrap());
    check(&same, &["write-myid", "write-myid", "start"], &[(0, "same-myid"), (1, "same-myid")]);
}

#[test]
fn the_tree_knows_how_many_members_there_are() {
    // Two sound directories out of five are no quorum.
    let servers: Vec<Directory> = (1..=2)
        .map(|id| {
            Directory::member_with(id, 2, |writer| {
                let members: Vec<String> =
                    (1..=5).map(|id| format!("server.{id}=h{id}:1:2:participant")).collect();
                writer.set_members(&members.join("\n"));
                writer.lead(2);
                writer.append(3);
                writer.save();
            })
        })
        .collect();
    let ensemble = diagnose_members(&servers, 0).ensemble.unwrap();
    assert_eq!((ensemble.assurance, ensemble.must_stay), (QuorumCoverage::NoQuorum, vec![0, 1]));
}

/// Nothing may be emptied, with a configuration of so many voters.
#[track_caller]
fn check_nothing_goes(servers: &[Directory], voters: usize, assurance: QuorumCoverage) {
    let diagnosis = diagnose_members(servers, voters);
    let repairs: Vec<_> = (0..servers.len()).map(|server| codes(&diagnosis, server).1).collect();
    assert!(!repairs.concat().contains(&"resync"), "{repairs:?}");
    let ensemble = diagnosis.ensemble.unwrap();
    let all: Vec<usize> = (0..servers.len()).collect();
    assert_eq!((ensemble.assurance, ensemble.must_stay), (assurance, all));
}

#[test]
fn only_known_members_are_a_quorum() {
    let damaged = |my_id: Option<&str>| {
        with(|servers| {
            servers[0].damage(NEWEST_LOG, 2);
            let file = servers[2].data_dir().join("myid");
            match my_id {
                Some(id) => fs::write(file, id).unwrap(),
                None => fs::remove_file(file).unwrap(),
            }
        })
    };
    check_nothing_goes(&damaged(None), 5, QuorumCoverage::NoQuorum);
    check_nothing_goes(&damaged(None), 3, QuorumCoverage::NoQuorum);
    check_nothing_goes(&damaged(Some("2")), 3, QuorumCoverage::NoQuorum);
    check_nothing_goes(&damaged(Some("3")), 5, QuorumCoverage::NoQuorum);
    // No list of members, or that of another ensemble.
    check_nothing_goes(&damaged(Some("3")), 0, QuorumCoverage::UnknownMembers);
    check_nothing_goes(&damaged(Some("9")), 3, QuorumCoverage::UnknownMembers);
}

#[test]
fn a_directory_that_is_named_twice_is_one() {
    let servers = with(|servers| servers[0].damage(NEWEST_LOG, 2));
    let link = servers[0].data_dir().with_file_name("link");
    std::os::unix::fs::symlink(servers[1].data_dir(), &link).unwrap();
    let linked = crate::doctor::ServerDirectories::of_argument(link.to_str().unwrap());
    let places = vec![servers[0].place(), servers[1].place(), servers[1].place(), linked];
    assert_eq!(Diagnosis::make(places).servers.len(), 2);
}

#[test]
fn later_transactions_in_a_damaged_log_count() {
    for (at, bit) in [(60, 4), (8, 0x40)] {
        let servers = [with_epoch(1, 5, 1), with_epoch(2, 5, 1), with_epoch(3, 7, 1)];
        servers[2].flip("log.100000001", 2, at, bit);
        check(&servers, &["start", "start", "restore"], &[]);
        assert_eq!(
            diagnose_members(&servers, 3).ensemble.unwrap().assurance,
            QuorumCoverage::LaterElsewhere(2)
        );
    }
}
