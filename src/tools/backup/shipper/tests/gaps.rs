//! Backups of a server whose log has a gap, as after a leader's snapshot.

use super::*;

/// A server that has logged ten transactions, and has 30 more only in its tree.
fn server_with_gap(rng: &SeededRng) -> Server<'_> {
    let server = Server::start(SimDisk::default(), rng);
    server.write_some(10);
    for _ in 0..30 {
        server.apply(server.last().next());
    }
    server
}

#[test]
fn a_backup_has_the_transactions_that_came_with_a_leaders_snapshot() {
    let mut wrong = Vec::new();
    for case in 0..8 {
        let [is_following, is_start_of_epoch, is_idle] = [1, 2, 4].map(|bit| case & bit != 0);
        let rng = SeededRng(Cell::new(1));
        let server = server_with_gap(&rng);
        let mut backup = Backup::new(None);
        if is_following {
            backup.poll(&server, false);
        }
        if is_start_of_epoch {
            server.tree.borrow_mut().set_last_processed_zxid(Zxid::new(Epoch(1), 0));
        }
        server.store_leaders_snapshot(true);
        if !is_idle {
            server.begin_epoch();
        }
        backup.poll(&server, false);
        backup.poll(&server, false);
        let store = backup.store();
        let point = RestorePoint::find(&store, RestoreSelector::Newest, None).ok();
        let restored = point.and_then(|point| restored_tree::load(&store, &point).ok());
        let is_right = restored.is_some_and(|(tree, _)| tree.tree_digest() == server.digest());
        if !is_right || !backup.shipper.unwrap().is_current() {
            wrong.push((is_following, is_start_of_epoch, is_idle));
        }
    }
    assert_eq!(wrong, []);
}

#[test]
fn without_a_mark_a_backup_is_not_current_while_a_snapshot_is_ahead_of_the_log() {
    let rng = SeededRng(Cell::new(1));
    let server = server_with_gap(&rng);
    let mut backup = Backup::new(None);
    backup.poll(&server, false);
    server.store_leaders_snapshot(true);
    server.disk.remove(&data().join("version-2/gapBefore.28")).unwrap();
    backup.poll(&server, false);
    assert!(!backup.shipper.as_ref().unwrap().is_current());
    server.write_some(1);
    backup.poll(&server, false);
    assert!(backup.shipper.as_ref().unwrap().is_current());
    backup.check(&server, 2, server.last());
}

#[test]
fn a_backup_is_not_current_before_it_has_passed_the_last_gap() {
    let rng = SeededRng(Cell::new(1));
    let server = server_with_gap(&rng);
    let mut backup = Backup::new(None);
    backup.poll(&server, false);
    for _ in 0..2 {
        server.apply(server.last().next());
        server.store_leaders_snapshot(true);
        server.write_some(5);
    }
    for is_current in [false, true] {
        backup.poll(&server, false);
        assert_eq!(backup.shipper.as_ref().unwrap().is_current(), is_current);
    }
    backup.check(&server, 3, server.last());
}

#[test]
fn without_a_mark_a_snapshot_of_an_epochs_beginning_begins_a_history() {
    for is_idle in [true, false] {
        let rng = SeededRng(Cell::new(1));
        let server = server_with_gap(&rng);
        let mut backup = Backup::new(None);
        backup.poll(&server, false);
        server.tree.borrow_mut().set_last_processed_zxid(Zxid::new(Epoch(1), 0));
        server.store_leaders_snapshot(true);
        server.disk.remove(&data().join("version-2/gapBefore.100000000")).unwrap();
        if !is_idle {
            server.write_some(1);
        }
        for _ in 0..2 {
            backup.poll(&server, false);
            assert!(backup.shipper.take().unwrap().is_current());
        }
        let point = RestorePoint::find(&backup.store(), RestoreSelector::Newest, None).unwrap();
        let (tree, _) = restored_tree::load(&backup.store(), &point).unwrap();
        assert_eq!((point.history, tree.tree_digest()), (2, server.digest()));
    }
}

#[test]
fn a_history_that_meets_a_gap_in_its_first_poll_is_restorable() {
    let rng = SeededRng(Cell::new(1));
    let server = Server::start(SimDisk::default(), &rng);
    server.write_some(5);
    server.save();
    server.disk.remove(&data().join("version-2/snapshot.0")).unwrap();
    server.write_some(5);
    let before_gap = server.last();
    let mut backup = Backup::new(None);
    backup.poll(&server, false);
    server.apply(before_gap.next());
    server.store_leaders_snapshot(true);
    // After a damaged history, the next one begins with the oldest snapshot.
    backup.disk.flip_bit(Path::new("/backup/manifest.1"), 30, 1);
    backup.shipper = None;
    backup.poll(&server, false);
    backup.check(&server, 2, before_gap);
    backup.check(&server, 3, server.last());
}

#[test]
fn a_later_mark_does_not_make_a_snapshot_of_cut_transactions_usable() {
    let rng = SeededRng(Cell::new(1));
    let server = server_with_gap(&rng);
    let cut = server.last();
    // These are the files that Java leaves after TRUNC.
    server.store_leaders_snapshot(true);
    server.begin_epoch();
    server.apply(server.last().next());
    server.store_leaders_snapshot(true);
    let shipper = Shipper::new(server.source(), Backup::new(None).store(), None);
    let held = server.source().history(None).unwrap();
    assert!(shipper.position_after(cut, &held).unwrap().is_none());
    assert!(shipper.position_after(server.last(), &held).unwrap().is_some());
}

#[test]
fn a_backup_takes_the_snapshot_that_a_java_follower_has_got() {
    for case in 0..4 {
        let [is_following, is_idle] = [1, 2].map(|bit| case & bit != 0);
        let rng = SeededRng(Cell::new(1));
        let server = server_with_gap(&rng);
        let mut backup = Backup::new(None);
        if is_following {
            backup.poll(&server, false);
        }
        server.store_leaders_snapshot(true);
        server.disk.remove(&server.source().log_dir.join("gapBefore.28")).unwrap();
        server.disk.remove(&server.source().snap_dir.join("startsAt.28")).unwrap();
        if !is_idle {
            server.begin_epoch();
        }
        backup.poll(&server, false);
        backup.poll(&server, false);
        assert!(backup.shipper.as_ref().unwrap().is_current(), "case {case}");
        backup.check(&server, 1 + u32::from(is_following), server.last());
    }
}

#[test]
fn a_history_that_has_passed_over_an_earlier_end_says_so() {
    for is_cut in [false, true] {
        let rng = SeededRng(Cell::new(1));
        let mut server = Server::start(SimDisk::default(), &rng);
        let mut backup = Backup::new(None);
        server.write_some(10);
        backup.poll(&server, false);
        if is_cut {
            server.truncate(3);
        } else {
            server.disk.remove(&server.source().log_dir.join("log.1")).unwrap();
            server.restart(server.disk.after_kill());
        }
        server.begin_epoch();
        backup.poll(&server, false);
        backup.poll(&server, false);
        let point = RestorePoint::find(&backup.store(), RestoreSelector::Newest, None).unwrap();
        let checked = point.check_has_earlier_ends(&backup.store());
        assert!(format!("{checked:?}").contains("that history 1 has, up to 0xa"), "{checked:?}");
        assert_eq!(checked.is_ok(), is_cut);
    }
}
