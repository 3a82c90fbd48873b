//! Cuts the power below a real file system while clients write.
//!
//! The disk is a loop device whose image lies on a second file system. That one's page cache is the
//! disk's volatile cache, because a flush of the device is an fsync of the image. The cut shuts the
//! second file system down, which drops all that was not flushed. Torn writes are left to
//! `tests/storage`.

use std::thread;

use crossbeam_channel::unbounded;
use zabkeeper::compare::launch::Server;

use crate::mounts::Mounts;
use crate::support::TIMEOUT;
use crate::{connect, create};

const CUTS: usize = 12;
const WRITERS: usize = 3;

/// Returns the acknowledged znodes, with their data.
fn write_and_cut(mounts: &mut Mounts, server: &mut Server, cut: usize) -> Vec<(String, Vec<u8>)> {
    let (sender, acknowledged) = unbounded();
    for writer in 0..WRITERS {
        let (mut client, sender) = (connect(server), sender.clone());
        thread::spawn(move || {
            for number in 0.. {
                // Small batches go through the map, and large ones through pwrite.
                let data = vec![number as u8; if number % 8 == 0 { 5000 } else { 100 }];
                let path = format!("/{cut}-{writer}-{number}");
                if create(&mut client, &path, &data).is_err() || sender.send((path, data)).is_err()
                {
                    break;
                }
            }
        });
    }
    drop(sender);
    let mut nodes =
        Vec::from_iter((0..20 + 37 * cut).map(|_| acknowledged.recv_timeout(TIMEOUT).unwrap()));
    mounts.run("mountpoint cache; xfs_io -x -c shutdown cache");
    server.kill();
    nodes.extend(acknowledged);
    // The loop device releases its image a moment after the unmount.
    mounts.run("umount volume; timeout 20 sh -c 'until umount cache; do sleep 0.1; done'");
    mounts.run("mount -o loop medium cache; mount -o loop cache/image volume");
    nodes
}

/// How many acknowledged writes are missing after the first cut that loses any.
fn lost_writes(mut mounts: Mounts, kind: &str, conf: &str) -> usize {
    mounts
        .run("truncate -s 1G medium; mkfs.xfs -q medium; mkdir cache; mount -o loop medium cache");
    mounts.format(kind, "cache/image");
    let mut server = mounts.start_server(&[conf]);
    let mut nodes = Vec::new();
    for cut in 0..CUTS {
        nodes.extend(write_and_cut(&mut mounts, &mut server, cut));
        server.restart().unwrap();
        let mut client = connect(&server);
        let is_lost = |(path, data): &&(String, Vec<u8>)| {
            !client.get(path, false).is_ok_and(|(found, _)| found.as_deref() == Some(data))
        };
        let lost = nodes.iter().filter(is_lost).count();
        eprintln!(
            "{kind}, {conf}: {lost} of {} writes are lost after cut {}",
            nodes.len(),
            cut + 1
        );
        if lost > 0 {
            return lost;
        }
    }
    0
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn a_power_cut_loses_no_acknowledged_write() {
    for kind in ["ext4", "xfs"] {
        let Some(mounts) = Mounts::new() else { return };
        // Some cuts then hit a snapshot, or the start of a new log.
        assert_eq!(lost_writes(mounts, kind, "snapCount=200"), 0);
    }
}

#[test]
#[ignore = "the control of a long story: scripts/test.sh --all"]
fn a_power_cut_loses_writes_without_force_sync() {
    for kind in ["ext4", "xfs"] {
        let Some(mounts) = Mounts::new() else { return };
        assert!(lost_writes(mounts, kind, "forceSync=no") > 0);
    }
}
