//! What each server has durably, and the rules for its changes.

use std::collections::{BTreeMap, BTreeSet};

use zabkeeper::proto::{Epoch, Zxid};

use super::history::{History, version_in};
use super::stored::{self, Logs};
use super::{Verdict, require};
use crate::kernel::disk::{Disk, ROOT, View};
use crate::world::java;
use crate::world::members::Sid;
use crate::world::settings::Settings;
use crate::world::tally;

const NO_FALSE_LOSS: &str = "no-false-loss";

#[derive(Debug, Clone, Copy, Default)]
pub struct Durable {
    /// The last transaction in the logs and snapshots.
    pub end: Zxid,
    pub newest_snapshot: Zxid,
    pub accepted_epoch: Epoch,
    pub current_epoch: Epoch,
    /// From the loss of `dataLogDir` until the server has a leader's history again.
    pub has_lost_logs: bool,
    /// Whether it must know of that loss. Its marks can only add to that, and so never excuse it.
    pub has_evidence: bool,
    /// Whether a leader has begun to repair files that a fault has hurt, and has not finished.
    pub is_in_doubt: bool,
    /// `currentEpoch` at the loss of the logs. It promises no history until then.
    outdated_epoch: Epoch,
    /// The batches that it has logged since its last power failure, SNAP or TRUNC.
    batches: u64,
    epoch_in_file: Epoch,
    activated_config: Zxid,
    /// The version in `.dynamic.next`, durable or not; 0 without the file.
    pub next_config: Zxid,
}

pub struct Disks {
    log_dir: String,
    servers: BTreeMap<Sid, (Durable, Logs)>,
    /// The ends of the disks that were lost. Their acknowledgements were true.
    lost: Vec<(Sid, Zxid)>,
    /// The servers that have lost files, and have had no leader since.
    unrepaired: BTreeSet<Sid>,
    /// The last transaction in the logs of each server when it lost its snapshots, or a record.
    damaged_ends: BTreeMap<Sid, Zxid>,
    /// Whether epochs begin with a counter other than 0, so that their first snapshot names no transaction.
    skips_zxids: bool,
}

impl Disks {
    pub fn new(settings: &Settings) -> Disks {
        let log_dir = format!("{}/version-2", settings.data_log_dir);
        let (servers, lost, unrepaired, damaged_ends) = Default::default();
        Disks {
            log_dir,
            servers,
            lost,
            unrepaired,
            damaged_ends,
            skips_zxids: settings.has_option("testingonly"),
        }
    }

    pub fn of(&self, sid: Sid) -> Durable {
        self.servers.get(&sid).map(|(durable, _)| *durable).unwrap_or_default()
    }

    pub fn ends(&self) -> Vec<(Sid, Zxid)> {
        let present = self.servers.iter().map(|(sid, (durable, _))| (*sid, durable.end));
        present.chain(self.lost.iter().copied()).collect()
    }

    /// Call it when a server may rightly lose what it has noted about its logs.
    pub fn forget_batches(&mut self, sid: Sid) {
        self.servers.entry(sid).and_modify(|(durable, _)| durable.batches = 0);
    }

    /// A Java-like server leaves no file that tells, so it may have.
    pub fn has_activated(&self, sid: Sid, version: Zxid) -> bool {
        let activated = self.of(sid).activated_config;
        activated >= version || activated == Zxid(0)
    }

    /// A start that takes whole files for a loss votes with its snapshot's epoch. That is harmless only
    /// if it has promised no later one, as after a crash right behind a leader's snapshot.
    pub fn on_log(&mut self, sid: Sid, line: &str, history: &History) -> Verdict {
        // The other rules fail before a committed transaction is lost.
        if line.contains("has given up transactions") && !self.skips_zxids {
            // Damaged files do not show that a proposal has failed.
            let leaders_end = Zxid::new(self.of(sid).accepted_epoch, u32::MAX.into());
            if self.damaged_ends.get(&sid).is_none_or(|end| history.has(leaders_end, *end)) {
                return Err((NO_FALSE_LOSS, line.to_owned()));
            }
            tally::skipped(NO_FALSE_LOSS);
        }
        if self.unrepaired.contains(&sid) {
            if line.starts_with("Peer state changed") && line.ends_with("broadcast") {
                self.unrepaired.remove(&sid);
                self.damaged_ends.remove(&sid);
            }
        } else if line.starts_with("Snapshot loaded") {
            tally::checked(NO_FALSE_LOSS);
        } else if line.contains("This server does not count")
            || line.contains("This server counts only")
        {
            return Err((NO_FALSE_LOSS, line.to_owned()));
        } else if line.contains("This server counts as empty") {
            let Durable { current_epoch, newest_snapshot, .. } = self.of(sid);
            // Only a lone voter skips zxids, and no log ever reaches the first snapshot of its epoch.
            let is_harmless = current_epoch <= newest_snapshot.epoch() || self.skips_zxids;
            require!(is_harmless, NO_FALSE_LOSS, "forgets the epoch {current_epoch}: {line}");
        }
        Ok(())
    }

    /// The server has another disk, for which no rule about changes holds. `damaged` is the path of a log
    /// that the fault has changed, and the last transaction that it had.
    pub fn replace(
        &mut self,
        sid: Sid,
        disk: &Disk,
        damaged: Option<(&str, Zxid)>,
        history: &mut History,
    ) -> Verdict {
        let lacks_snapshots = stored::newest_snapshot(disk, stored::SNAPSHOTS).is_none();
        let logged = lacks_snapshots.then(|| stored::last_logged(disk, &self.log_dir));
        let known = self.damaged_ends.remove(&sid);
        let end = logged.max(damaged.map(|(_, end)| end)).max(known);
        self.damaged_ends.extend(end.map(|end| (sid, end)));
        history.forget_leader(sid);
        if stored::number(disk, "acceptedEpoch")? == 0 {
            history.forget_promise(self.of(sid).accepted_epoch);
        }
        self.unrepaired.insert(sid);
        // A server notes its first batch before it logs the second, unless its disk refuses.
        let must_know = damaged.is_some() || self.of(sid).batches >= 2 && disk.errors == 0;
        self.lost.extend(self.servers.remove(&sid).map(|(durable, _)| (sid, durable.end)));
        let has_mark = |name| stored::has_mark(View::Live, disk, name);
        let lacks_logs = !stored::has_logs(disk, &self.log_dir) && !has_mark("startsAt");
        let has_lost_logs = damaged.is_some()
            || (lacks_logs || has_mark("inDoubt")) && stored::number(disk, "acceptedEpoch")? > 0;
        let (durable, logs) = self.servers.entry(sid).or_default();
        logs.damaged = damaged.map(|(path, _)| disk.find(View::Live, ROOT, path).unwrap());
        durable.has_lost_logs = has_lost_logs;
        durable.has_evidence =
            has_lost_logs && (must_know || has_mark("syncedTo") || has_mark("inDoubt"));
        if has_lost_logs {
            // A process that was killed before the loss may have left an epoch that is not durable yet.
            durable.outdated_epoch = Epoch(stored::number_in(View::Live, disk, "currentEpoch")?);
        }
        self.read(sid, disk, history)?;
        self.forget_batches(sid);
        Ok(())
    }

    /// Returns the old state and the new one.
    fn read(
        &mut self,
        sid: Sid,
        disk: &Disk,
        history: &mut History,
    ) -> Verdict<(Durable, Durable)> {
        let (durable, logs) = self.servers.entry(sid).or_default();
        let newest_snapshot = stored::newest_snapshot(disk, stored::SNAPSHOTS).unwrap_or_default();
        let in_file = Epoch(stored::number(disk, "currentEpoch")?);
        let end = logs.end(disk, &self.log_dir, history)?.unwrap_or(durable.end);
        // A log without a transaction does not count, because a start removes it.
        let has_mark = |name| stored::has_mark(View::Durable, disk, name);
        let has_lost_logs = durable.has_lost_logs
            && (logs.has_damage(disk, &self.log_dir)
                || has_mark("inDoubt")
                || end <= newest_snapshot && !has_mark("startsAt"));
        let has_outdated_epoch = has_lost_logs && in_file <= durable.outdated_epoch;
        let new = Durable {
            end,
            newest_snapshot,
            accepted_epoch: Epoch(stored::number(disk, "acceptedEpoch")?),
            current_epoch: if has_outdated_epoch {
                end.max(newest_snapshot).epoch().min(in_file)
            } else {
                in_file
            },
            has_lost_logs,
            has_evidence: durable.has_evidence,
            is_in_doubt: has_mark("inDoubt") && self.unrepaired.contains(&sid),
            outdated_epoch: durable.outdated_epoch,
            batches: durable.batches + u64::from(end > durable.end.max(newest_snapshot)),
            epoch_in_file: in_file,
            activated_config: Zxid(stored::number(disk, "activatedConfig")?),
            next_config: version_in(&java::text(disk, java::NEXT)),
        };
        Ok((std::mem::replace(durable, new), new))
    }

    pub fn refresh(&mut self, sid: Sid, disk: &Disk, history: &mut History) -> Verdict {
        let (old, new) = self.read(sid, disk, history)?;
        let Durable { end, current_epoch: epoch, .. } = new;
        require!(
            new.accepted_epoch >= old.accepted_epoch && new.epoch_in_file >= old.epoch_in_file,
            "epochs-never-fall",
            "{old:?} becomes {new:?}"
        );
        // Only at this moment: a later leader may cut off what this epoch has not committed. Without evidence
        // of the loss, the epoch from before it returns with the first part of the logs, as in Java.
        let is_excused = epoch <= new.outdated_epoch && (new.has_lost_logs || !new.has_evidence);
        if epoch > old.current_epoch && !is_excused {
            if !history.has_leader(epoch) {
                // It has told no learner yet.
                history.elect(epoch, sid, Durable { current_epoch: old.current_epoch, ..new })?;
            }
            let base = history.base(epoch);
            require!(
                history.has(end, base),
                "history-before-epoch",
                "has currentEpoch {epoch}, which began with {base}, but ends with {end}"
            );
            // A leader that is a quorum by itself may have no learner to send UPTODATE to.
            if history.is_quorum(epoch, &[sid].into()) {
                history.established = history.established.max(epoch);
            }
        }
        // A Java-like server leaves no such file.
        if ![old.activated_config, Zxid(0)].contains(&new.activated_config) {
            let is_newer = new.activated_config > old.activated_config;
            require!(is_newer, "configs-in-order", "{old:?} becomes {new:?}");
            history.activate(new.activated_config, &self.ends())?;
        }
        if !history.has(end, old.end) {
            history.check_committed(&self.ends())?;
        }
        Ok(())
    }
}
