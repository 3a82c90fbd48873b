//! Any field of a record may be the damaged one, so the advice must not depend on which it is.

use super::alone::carry_out;
use super::directory::{Directory, codes, diagnose, diagnose_members, records};
use crate::doctor::Diagnosis;
use crate::doctor::ensemble::{EnsembleComparison, consult};
use crate::doctor::examine::examine;
use crate::doctor::others::Others;
use crate::doctor::repair::Repair;
use crate::doctor::server::Server;
use crate::doctor::server_directories::Role;
use crate::proto::{Epoch, Zxid};

const LOG: &str = "log.100000001";
/// The bits of a record's zxid.
const ZXID_BITS: std::ops::Range<usize> = 24 * 8..32 * 8;

/// A member that has followed the leader of `epoch`, with transactions of the first one.
fn member(id: i64, epoch: i64, txns: usize) -> Directory {
    Directory::member_with(id, epoch, |writer| {
        writer.lead(1);
        writer.append(txns);
    })
}

/// Calls `check` with each of these bits of a record flipped in turn, as far as it has them.
fn with_each_bit(
    (directory, log, record): (&Directory, &str, usize),
    bits: impl Iterator<Item = usize>,
    mut check: impl FnMut(usize),
) {
    let sound = directory.read(log);
    let offsets = records(&sound);
    for bit in bits.take_while(|bit| offsets[record] + bit / 8 < offsets[record + 1]) {
        directory.flip(log, record, bit / 8, 1 << (bit % 8));
        check(bit);
        directory.put(log, &sound);
    }
}

/// The same for the first of three members. Only that one is read again, which saves most of the time.
fn compare_with_each_bit(
    members: &[Directory; 3],
    record: usize,
    bits: impl Iterator<Item = usize>,
    check: impl Fn(usize, &Server, &EnsembleComparison),
) {
    let read = diagnose_members(members, 3).servers.into_iter();
    let mut servers: Vec<Server> = read.map(|(server, _)| server).collect();
    with_each_bit((&members[0], LOG, record), bits, |bit| {
        let place = servers.remove(0).place;
        servers.insert(0, Server::read(place));
        check(bit, &servers[0], &consult(&servers));
    });
}

fn check_resync(epoch: i64, record: usize, bits: impl Iterator<Item = usize>) {
    let members = [1, 2, 3].map(|id| member(id, epoch, 3));
    compare_with_each_bit(&members, record, bits, |bit, server, ensemble| {
        let verdict = examine(server, &ensemble.others[0], ensemble.findings[0].clone(), false);
        assert!(matches!(*verdict.repairs, [Repair::Resync(Some(_))]), "bit {bit}: {verdict:?}");
        assert_eq!(server.last_seen(), Zxid::new(Epoch(1), 3), "bit {bit}");
    });
}

#[test]
fn the_others_replace_a_member_whichever_bit_of_a_middle_record_is_flipped() {
    check_resync(1, 1, 0..);
}

#[test]
fn the_others_replace_a_member_whichever_bit_of_its_last_record_is_flipped() {
    check_resync(1, 2, 0..);
}

#[test]
fn neither_the_first_record_nor_an_epoch_without_writes_changes_that() {
    check_resync(1, 0, ZXID_BITS);
    check_resync(4, 2, ZXID_BITS);
}

#[test]
fn a_member_that_has_one_more_transaction_stays_whichever_bit_of_it_is_flipped() {
    let members = [member(1, 1, 3), member(2, 1, 2), member(3, 1, 2)];
    // The head, the header of the transaction, and one bit of each further byte.
    let bits = (0..).filter(|bit| *bit < 44 * 8 || bit % 8 == 0);
    compare_with_each_bit(&members, 2, bits, |bit, _, ensemble| {
        assert_eq!(ensemble.others[0], Others::TooFew(None), "bit {bit}");
        assert!(ensemble.must_stay.contains(&0), "bit {bit}");
    });
}

#[test]
fn a_damaged_last_record_may_be_of_an_epoch_that_the_others_have_lost() {
    let members = [member(1, 2, 3), member(2, 1, 3), member(3, 1, 3)];
    members[0].damage(LOG, 2);
    assert!(diagnose_members(&members, 3).ensemble.unwrap().must_stay.contains(&0));
}

#[test]
fn a_lowered_zxid_does_not_put_a_record_before_the_snapshot() {
    let directory = Directory::written(Role::Standalone, |writer| {
        writer.append(4);
        writer.save();
        writer.append(2);
    });
    for record in [4, 5] {
        with_each_bit((&directory, "log.1", record), ZXID_BITS, |bit| {
            let diagnosis = diagnose(&directory);
            assert_eq!(codes(&diagnosis, 0).1, ["restore"], "{record}, bit {bit}");
            assert!(!promises_no_loss(&diagnosis), "{record}, bit {bit}");
        });
    }
}

#[test]
fn damage_before_the_snapshot_needs_no_backup_whichever_field_it_is_in() {
    // In the checksum, the length, the session, the epoch, the counter, the type and the data.
    for at in [0, 7, 9, 11, 12, 25, 31, 43, 70] {
        let directory = Directory::written(Role::Standalone, |writer| {
            writer.append(4);
            writer.save();
            writer.append(2);
        });
        directory.flip("log.1", 1, at, 2);
        let diagnosis = diagnose(&directory);
        assert!(promises_no_loss(&diagnosis), "byte {at}");
        assert!(carry_out(&diagnosis, &directory));
        assert_eq!(directory.start().unwrap(), directory.state(6), "byte {at}");
    }
}

fn promises_no_loss(diagnosis: &Diagnosis) -> bool {
    let (server, verdict) = &diagnosis.servers[0];
    verdict.repairs[0].advice(&server.place).text().contains("this loses nothing")
}
