//! `LearnerHandler.syncFollower` and the sending of a snapshot: carries out the decisions of
//! [`sync_plan`](crate::zab::sync_plan).
//!
//! Deliberate differences: transactions from the log are sent as they are read, before the learner
//! becomes a receiver of proposals. Java keeps all of them in memory, and holds the committed log's
//! lock meanwhile. A hole in the history ends the connection, and the next one gets a snapshot. The
//! snapshot has exactly the zxid after which forwarding starts.

use std::io;
use std::sync::Arc;

use super::learner_link::LearnerLink;
use super::learner_master::{LearnerError, SyncBegin, SyncMaster};
use super::learner_sync_throttler::SyncSlot;
use crate::common::net::wire::Wire;
use crate::jute::OutputExt;
use crate::links::extensions::encode_tree_digest;
use crate::links::packet_stream::{PacketType, PacketWriter};
use crate::proto::{TxnLogEntry, Zxid};
use crate::tree::SnapshotWalk;
use crate::zab::sync_plan::{LogStep, SyncPacket, SyncStart, TxnLogSync};

/// The signature after a snapshot.
const SIGNATURE: &str = "BenWasHere";
/// How often to read the log again while commits outrun it. With a pause in between this is enough
/// for any disk. After that the learner is dropped and comes again.
const LOG_PASSES_MAX: u32 = 200;

/// The kind of a finished synchronisation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SyncKind {
    /// DIFF or TRUNC.
    Diff,
    /// SNAP.
    Snap,
}

type Writer = PacketWriter<Wire>;

/// Brings a learner with the last zxid `peer` up to date. Afterwards the link's queue has
/// everything that follows. Keep the slot until the learner has acknowledged.
pub(super) fn sync_follower(
    master: &dyn SyncMaster,
    link: &Arc<LearnerLink>,
    peer: Zxid,
    writer: &mut Writer,
) -> Result<(SyncKind, SyncSlot), LearnerError> {
    let is_essential = link.is_participant();
    let begin_diff = || -> Result<SyncSlot, LearnerError> {
        let slot = master.diff_throttler().begin_sync(is_essential)?;
        let metrics = master.metrics();
        metrics.inflight_diff_count.add(master.diff_throttler().sync_in_progress().into());
        metrics.diff_count.increment();
        Ok(slot)
    };
    match master.begin_sync(link, peer)? {
        SyncBegin::Packets(packets, tree) => {
            let slot = begin_diff()?;
            packets.packets(tree).try_for_each(|packet| write_packet(&packet, link, writer))?;
            Ok((SyncKind::Diff, slot))
        }
        SyncBegin::TxnLog => {
            let slot = begin_diff()?;
            if sync_from_log(master, link, peer, writer)? {
                return Ok((SyncKind::Diff, slot));
            }
            drop(slot);
            let walk = master.begin_snapshot(link);
            let slot = write_snapshot(master, link, peer, walk, writer)?;
            Ok((SyncKind::Snap, slot))
        }
        SyncBegin::Snapshot(walk, reason) => {
            log::debug!("A snapshot for {}: {reason:?}", link.sid());
            let slot = write_snapshot(master, link, peer, walk, writer)?;
            Ok((SyncKind::Snap, slot))
        }
    }
}

fn write_packet(packet: &SyncPacket, link: &LearnerLink, writer: &mut Writer) -> io::Result<()> {
    match packet {
        SyncPacket::Start(start) => write_start(*start, link, writer),
        SyncPacket::Proposal(entry) => {
            writer.write(PacketType::Proposal, entry.zxid(), Some(entry.bytes()))
        }
        SyncPacket::Commit(zxid) => writer.write(PacketType::Commit, *zxid, None),
        SyncPacket::TreeDigest(tree) => {
            writer.write(PacketType::TreeDigest, tree.zxid, Some(&encode_tree_digest(tree)))
        }
    }
}

fn write_start(start: SyncStart, link: &LearnerLink, writer: &mut Writer) -> io::Result<()> {
    let (kind, name, zxid) = match start {
        SyncStart::Diff(zxid) => (PacketType::Diff, "DIFF", zxid),
        SyncStart::Trunc(zxid) => (PacketType::Trunc, "TRUNC", zxid),
    };
    crate::client_line!(Info, "Sending {name} zxid={zxid} for peer sid: {}", link.sid());
    writer.write(kind, zxid, None)
}

fn write_txn(entry: &TxnLogEntry, writer: &mut Writer) -> io::Result<()> {
    let zxid = entry.zxid();
    writer.write(PacketType::Proposal, zxid, Some(entry.bytes()))?;
    writer.write(PacketType::Commit, zxid, None)
}

/// Returns false if the log cannot be used and nothing was sent.
fn sync_from_log(
    master: &dyn SyncMaster,
    link: &Arc<LearnerLink>,
    peer: Zxid,
    writer: &mut Writer,
) -> Result<bool, LearnerError> {
    let (source, tree_bytes) = (master.txn_log_source(), master.zk_database().snapshot_bytes());
    match source.is_worth_sending(peer, master.last_committed(), tree_bytes) {
        Ok(true) => {}
        Ok(false) => return Ok(false),
        Err(error) => {
            crate::client_line!(Error, "Unable to read txnlog from disk: {error}");
            return Ok(false);
        }
    }
    let snapshots = match source.snapshots() {
        Ok(snapshots) => snapshots,
        Err(error) => {
            crate::client_line!(Error, "Unable to list snapshots: {error}");
            return Ok(false);
        }
    };
    let mut sync = TxnLogSync::new(peer).with_snapshots(snapshots);
    for pass in 0..LOG_PASSES_MAX {
        if link.is_closed() {
            return Err(LearnerError::Stopped);
        }
        let before = sync.last();
        if !read_pass(master, link, &mut sync, writer)? {
            return Ok(false);
        }
        if let Some(rest) = master.join_forwarding(link, sync.last()) {
            rest.iter().try_for_each(|packet| write_packet(packet, link, writer))?;
            return Ok(true);
        }
        if sync.last() == before && pass > 0 {
            // The followers' disks have committed it, and ours lags a little.
            std::thread::park_timeout(std::time::Duration::from_millis(10));
        }
    }
    master.require_snapshot(link.sid());
    Err(LearnerError::History(sync.last()))
}

/// Sends the committed transactions in the log that were not sent yet.
fn read_pass(
    master: &dyn SyncMaster,
    link: &LearnerLink,
    sync: &mut TxnLogSync,
    writer: &mut Writer,
) -> Result<bool, LearnerError> {
    let is_continued = sync.has_started();
    let from = sync.last();
    let committed = master.last_committed();
    let mut records = match master.txn_log_source().read(from) {
        Ok(records) => records,
        Err(error) if !is_continued => {
            crate::client_line!(Error, "Unable to read txnlog from disk: {error}");
            return Ok(false);
        }
        Err(error) => {
            crate::client_line!(Error, "Unable to read txnlog from disk: {error}");
            master.require_snapshot(link.sid());
            return Err(LearnerError::History(from));
        }
    };
    loop {
        let entry = match records.next() {
            Ok(Some(entry)) => entry,
            Ok(None) => break,
            Err(error) => {
                crate::client_line!(Error, "Txnlog cannot be used for sid {}: {error}", link.sid());
                if !sync.has_started() {
                    return Ok(false);
                }
                master.require_snapshot(link.sid());
                return Err(LearnerError::History(sync.last()));
            }
        };
        let zxid = entry.zxid();
        if zxid > committed {
            break;
        }
        if is_continued && zxid <= from {
            continue;
        }
        match sync.record(zxid, committed) {
            Ok(LogStep::Skip) => {}
            Ok(LogStep::Start(start)) => write_start(start, link, writer)?,
            Ok(LogStep::StartAndSend(start)) => {
                write_start(start, link, writer)?;
                write_txn(&entry, writer)?;
            }
            Ok(LogStep::Send) => write_txn(&entry, writer)?,
            Err(reason) if !sync.has_started() => {
                crate::client_line!(
                    Info,
                    "Txnlog cannot be used for sid {}: {reason:?}",
                    link.sid()
                );
                return Ok(false);
            }
            Err(reason) => {
                crate::client_line!(Error, "Txnlog after {} has a hole: {reason:?}", sync.last());
                master.require_snapshot(link.sid());
                return Err(LearnerError::History(sync.last()));
            }
        }
    }
    Ok(sync.has_started())
}

/// Sends the raw stream: sessions, ACLs, nodes, `/`, and the signature.
fn write_snapshot(
    master: &dyn SyncMaster,
    link: &LearnerLink,
    peer: Zxid,
    mut walk: SnapshotWalk,
    writer: &mut Writer,
) -> Result<SyncSlot, LearnerError> {
    let is_essential = link.is_participant();
    let slot = master.snap_throttler().begin_sync(is_essential)?;
    let metrics = master.metrics();
    let in_progress = master.snap_throttler().sync_in_progress();
    metrics.inflight_snap_count.add(in_progress.into());
    let zxid = walk.zxid();
    writer.write(PacketType::Snap, zxid, None)?;
    crate::client_line!(
        Info,
        "Sending snapshot last zxid of peer is {peer}, send zxid of db as {zxid}, {in_progress} \
         concurrent snapshot sync, snapshot sync was {} from throttle",
        if is_essential { "exempt" } else { "not exempt" }
    );
    metrics.snap_count.increment();
    let db = master.zk_database();
    let out = writer.buffer();
    let sessions = db.sessions();
    out.put_count(sessions.len());
    for (id, timeout_ms) in sessions {
        out.put_i64(id.0);
        out.put_i32(timeout_ms);
    }
    loop {
        let chunk =
            db.tree().walk_chunk(&mut walk, writer.buffer(), crate::tree::nodes_per_chunk());
        let is_complete = chunk.map_err(io::Error::other)?;
        writer.flush_full()?;
        if is_complete {
            break;
        }
    }
    writer.buffer().put_str(SIGNATURE);
    // It includes later transactions, because the walk may have seen parts of them.
    if let Some(mut tree) = master.tree_digest() {
        if tree.zxid.counter() == 0 {
            // An epoch has begun, and nothing else has happened.
            tree.zxid = zxid;
        }
        write_packet(&SyncPacket::TreeDigest(tree), link, writer)?;
    }
    writer.flush()?;
    Ok(slot)
}
