//! `LearnerHandler.syncFollower` and the sending of a snapshot: carries out the decisions of
//! [`sync_plan`](crate::zab::sync_plan).
//!
//! Deliberate differences: transactions from the log are sent as they are read, before the learner
//! becomes a receiver of proposals. Java keeps all of them in memory, and holds the committed log's
//! lock meanwhile. A hole in the history ends the connection, and the next one gets a snapshot. The
//! snapshot has exactly the zxid after which forwarding starts.

use std::io;
use std::sync::Arc;

use super::forwarding::{SyncBegin, SyncTxns};
use super::learner_link::LearnerLink;
use super::learner_master::{LearnerError, SyncMaster};
use super::learner_sync_throttler::{SyncSlot, SyncType};
use crate::guards::tree_digest::TreeDigest;
use crate::jute::OutputExt;
use crate::links::extensions::Extension;
use crate::links::packet_stream::{PacketType, PacketWriter};
use crate::network::wire::Wire;
use crate::proto::{TxnLogEntry, Zxid};
use crate::storage::quorum_database::SIGNATURE;
use crate::tree::SnapshotWalk;
use crate::zab::sync_plan::{LogStep, SyncStart, TxnLogSync};

/// How often to read the log again while commits outrun it. With a pause in between this is enough
/// for any disk. After that the learner is dropped and comes again.
const LOG_PASSES_MAX: u32 = 200;

type Writer = PacketWriter<Wire>;

/// Brings a learner with the last zxid `peer` up to date. Afterwards the link's queue has
/// everything that follows. Keep the slot until the learner has acknowledged.
pub(super) fn sync_follower(
    master: &dyn SyncMaster,
    link: &Arc<LearnerLink>,
    peer: Zxid,
    needs_snapshot: bool,
    writer: &mut Writer,
) -> Result<(SyncType, SyncSlot), LearnerError> {
    // The quorum waits for an observer that needs a snapshot.
    let is_essential = link.is_participant() || needs_snapshot;
    let begin_diff = || -> Result<SyncSlot, LearnerError> {
        let slot = master.source().diff_throttler.begin_sync(is_essential)?;
        let metrics = master.source().peer.metrics();
        metrics.inflight_diff_count.add(master.source().diff_throttler.sync_in_progress().into());
        metrics.diff_count.increment();
        Ok(slot)
    };
    let mut options = master.source().take_options(link.sid());
    options.force_snapshot |= needs_snapshot;
    master.admit(link)?;
    match master.forwarding().begin_sync(link, peer, options, || master.source().tree_digest()) {
        SyncBegin::Packets(start, txns) => {
            let slot = begin_diff()?;
            write_start(start, link, writer)?;
            write_txns(&txns, writer)?;
            Ok((SyncType::Diff, slot))
        }
        SyncBegin::TxnLog => {
            let slot = begin_diff()?;
            if sync_from_log(master, link, peer, writer)? {
                return Ok((SyncType::Diff, slot));
            }
            drop(slot);
            let walk = master.forwarding().begin_snapshot(link);
            let slot = write_snapshot(master, is_essential, peer, walk, writer)?;
            Ok((SyncType::Snap, slot))
        }
        SyncBegin::Snapshot(walk, reason) => {
            log::debug!("A snapshot for {}: {reason:?}", link.sid());
            let slot = write_snapshot(master, is_essential, peer, walk, writer)?;
            Ok((SyncType::Snap, slot))
        }
    }
}

/// The digest goes where the learner has the same history as the leader's tree.
fn write_txns(SyncTxns { entries, last, tree }: &SyncTxns, writer: &mut Writer) -> io::Result<()> {
    let mut rest = entries.iter();
    if let Some(tree) = tree
        && let Some(count) = tree.position(entries, *last)
    {
        rest.by_ref().take(count).try_for_each(|entry| write_txn(entry, writer))?;
        write_digest(*tree, writer)?;
    }
    rest.try_for_each(|entry| write_txn(entry, writer))
}

fn write_digest(tree: TreeDigest, writer: &mut Writer) -> io::Result<()> {
    let packet = Extension::TreeDigest(tree).packet();
    writer.write(PacketType::TreeDigest, packet.zxid, packet.data.as_deref())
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
    let (source, tree_bytes) = (&master.source().txn_log, master.source().db.snapshot_bytes());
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
    let mut sync = TxnLogSync::new(peer, snapshots);
    for pass in 0..LOG_PASSES_MAX {
        if link.is_closed() {
            return Err(LearnerError::Stopped);
        }
        let before = sync.last();
        if !read_pass(master, link, &mut sync, writer)? {
            return Ok(false);
        }
        let joined = master
            .forwarding()
            .join_forwarding(link, sync.last(), || master.source().tree_digest());
        if let Some(rest) = joined {
            write_txns(&rest, writer)?;
            return Ok(true);
        }
        if sync.last() == before && pass > 0 {
            // The followers' disks have committed it, and ours lags a little.
            std::thread::park_timeout(std::time::Duration::from_millis(10));
        }
    }
    abandon_log(master, link, &sync)
}

/// If a part of the log has been sent, only the learner's next connection can get a snapshot.
fn abandon_log(
    master: &dyn SyncMaster,
    link: &LearnerLink,
    sync: &TxnLogSync,
) -> Result<bool, LearnerError> {
    if !sync.has_started() {
        return Ok(false);
    }
    master.source().require_snapshot(link.sid());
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
    let mut records = match master.source().txn_log.read(from) {
        Ok(records) => records,
        Err(error) => {
            crate::client_line!(Error, "Unable to read txnlog from disk: {error}");
            return abandon_log(master, link, sync);
        }
    };
    loop {
        let entry = match records.next() {
            Ok(Some(entry)) => entry,
            Ok(None) => break,
            Err(error) => {
                crate::client_line!(Error, "Txnlog cannot be used for sid {}: {error}", link.sid());
                return abandon_log(master, link, sync);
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
                return abandon_log(master, link, sync);
            }
        }
    }
    Ok(sync.has_started())
}

/// Sends the raw stream: sessions, ACLs, nodes, `/`, and the signature.
fn write_snapshot(
    master: &dyn SyncMaster,
    is_essential: bool,
    peer: Zxid,
    mut walk: SnapshotWalk,
    writer: &mut Writer,
) -> Result<SyncSlot, LearnerError> {
    let slot = master.source().snap_throttler.begin_sync(is_essential)?;
    let metrics = master.source().peer.metrics();
    let in_progress = master.source().snap_throttler.sync_in_progress();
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
    let db = &master.source().db;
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
    if let Some(mut tree) = master.source().tree_digest() {
        if tree.zxid.counter() == 0 {
            // An epoch has begun, and nothing else has happened.
            tree.zxid = zxid;
        }
        write_digest(tree, writer)?;
    }
    writer.flush()?;
    Ok(slot)
}
