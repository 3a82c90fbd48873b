//! The manifest of a history: a text that lists its files. Files that it does not list do not
//! count. So the files may be written at leisure, and the manifest last.
//!
//! ```text
//! zabkeeper-backup 1
//! epoch 3                                                  the highest that the server has accepted
//! seen 1797844960000                                       when the server's log had no more than this
//! source log.300000001 4711 0x300000029 1f2e3d4c           the last record in the server's log: file,
//!                                                          offset, zxid, checksum
//! snapshot snapshot.300000001 1234 SHA256 0x300000005 1797844800000
//!                                                          name, length, digest, zxid and time from
//!                                                          which on it can be used; - if not yet
//! log log.300000002 56789 SHA256 0x300000029 1797844900000 name, length, digest, last zxid and time
//! sha256 SHA256                                            of all lines above
//! ```

use std::fmt::{Display, Write as _};

use sha2::{Digest, Sha256};

use crate::common::text::to_hex;
use crate::persistence::file_names::{
    LOG_FILE_PREFIX, SNAPSHOT_FILE_PREFIX, make_log_name, zxid_from_name,
};
use crate::proto::{Epoch, Zxid};

/// The first line. The number counts the incompatible changes of the format.
const FIRST_LINE: &str = "zabkeeper-backup 1";

/// The SHA-256 of a file.
pub(super) type Sha = [u8; 32];

/// A place in the server's log: the last record that was read there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SourceLogPosition {
    /// The name of the log.
    pub(super) file: String,
    /// The first byte of the record.
    pub(super) offset: u64,
    /// The transaction.
    pub(super) zxid: Zxid,
    /// Its checksum, which tells it from another one with the same zxid.
    pub(super) checksum: u32,
}

/// A snapshot of the backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Snapshot {
    /// As the server has named it.
    pub(super) name: String,
    /// The last transaction that is certain to be in it.
    pub(super) zxid: Zxid,
    pub(super) bytes: u64,
    pub(super) sha: Sha,
    /// It may hold parts of transactions up to this one. If the snapshot itself does not name it,
    /// `None` until the log after it was read.
    pub(super) until: Option<Zxid>,
    /// The time of `until`, in milliseconds since 1970. Set once the backup's log covers the
    /// snapshot: only then can it be used.
    pub(super) usable_ms: Option<i64>,
}

/// A part of the log. Its transactions belong to one epoch and follow each other without a gap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Segment {
    pub(super) first: Zxid,
    pub(super) last: Zxid,
    pub(super) bytes: u64,
    pub(super) sha: Sha,
    /// The latest time of a transaction up to its end, in milliseconds since 1970. Clocks of leaders
    /// differ, so a later transaction may be older.
    pub(super) time_ms: i64,
}

impl Segment {
    /// The name of its file, which a server takes for a log.
    pub(super) fn name(&self) -> String {
        make_log_name(self.first)
    }
}

/// A history without a gap: snapshots, and the log after the first of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Manifest {
    /// The highest epoch that the server has accepted.
    pub(super) epoch: Epoch,
    /// When the backup last had everything that the server had logged, in milliseconds since 1970.
    pub(super) seen_ms: Option<i64>,
    /// `None` if the server's log had no record yet.
    pub(super) mark: Option<SourceLogPosition>,
    /// Oldest first, at least one.
    pub(super) snapshots: Vec<Snapshot>,
    /// Oldest first.
    pub(super) segments: Vec<Segment>,
}

impl Manifest {
    /// The last transaction.
    pub(super) fn last(&self) -> Zxid {
        let base = self.snapshots.first().map_or(Zxid::NONE, |base| base.zxid);
        self.segments.last().map_or(base, |segment| segment.last)
    }

    /// The latest time of a transaction; `None` without a log.
    pub(super) fn last_time_ms(&self) -> Option<i64> {
        self.segments.last().map(|segment| segment.time_ms)
    }

    /// The last time at which the history's last state is known to have been the server's.
    pub(super) fn end_ms(&self) -> Option<i64> {
        self.last_time_ms().max(self.seen_ms).max(self.first_ms())
    }

    /// A time at which the server had the history's first state.
    pub(super) fn first_ms(&self) -> Option<i64> {
        self.usable().find_map(|(snapshot, _)| snapshot.usable_ms)
    }

    /// Whether this transaction is part of the history, by its log or as the name of the first
    /// snapshot.
    pub(super) fn contains(&self, zxid: Zxid) -> bool {
        self.snapshots.first().is_some_and(|base| base.zxid == zxid)
            || self.segments.iter().any(|part| part.first <= zxid && zxid <= part.last)
    }

    /// The snapshots from which a restore can begin, oldest first: snapshot and `until`.
    pub(super) fn usable(&self) -> impl DoubleEndedIterator<Item = (&Snapshot, Zxid)> {
        let until = |snapshot: &Snapshot| snapshot.usable_ms.and(snapshot.until);
        self.snapshots.iter().filter_map(move |snapshot| Some((snapshot, until(snapshot)?)))
    }

    /// Bytes of all files.
    pub(super) fn bytes(&self) -> u64 {
        let snapshots = self.snapshots.iter().map(|file| file.bytes);
        snapshots.chain(self.segments.iter().map(|file| file.bytes)).sum()
    }

    /// The names of all files.
    pub(super) fn names(&self) -> impl Iterator<Item = String> {
        let snapshots = self.snapshots.iter().map(|file| file.name.clone());
        snapshots.chain(self.segments.iter().map(Segment::name))
    }

    /// The digest in the last line.
    pub(super) fn digest(&self) -> String {
        digest_of(&self.lines())
    }

    /// The text of the file.
    pub(super) fn to_text(&self) -> String {
        let lines = self.lines();
        let digest = digest_of(&lines);
        format!("{lines}sha256 {digest}\n")
    }

    /// All lines but the last one.
    fn lines(&self) -> String {
        let mut text = format!("{FIRST_LINE}\nepoch {}\n", self.epoch);
        // Writing to a string cannot fail.
        if let Some(seen_ms) = self.seen_ms {
            let _ = writeln!(text, "seen {seen_ms}");
        }
        if let Some(SourceLogPosition { file, offset, zxid, checksum }) = &self.mark {
            let _ = writeln!(text, "source {file} {offset} {zxid} {checksum:08x}");
        }
        for Snapshot { name, bytes, sha, until, usable_ms, .. } in &self.snapshots {
            let (until, usable) = (or_dash(*until), or_dash(*usable_ms));
            let _ = writeln!(text, "snapshot {name} {bytes} {} {until} {usable}", to_hex(sha));
        }
        for segment in &self.segments {
            let Segment { last, bytes, sha, time_ms, .. } = segment;
            let _ =
                writeln!(text, "log {} {bytes} {} {last} {time_ms}", segment.name(), to_hex(sha));
        }
        text
    }

    /// Reads the text. The error describes the fault.
    pub(super) fn parse(text: &str) -> Result<Manifest, String> {
        if !text.starts_with(FIRST_LINE) {
            return Err(format!("does not begin with \"{FIRST_LINE}\""));
        }
        let end = text.rfind("sha256 ").ok_or("the last line is missing")?;
        let (lines, digest) = text.split_at(end);
        if digest.trim_end() != format!("sha256 {}", digest_of(lines)) {
            return Err("the digest in its last line is wrong".to_owned());
        }
        let mut manifest = Manifest::default();
        for line in lines.lines().skip(1) {
            let fields: Vec<&str> = line.split(' ').collect();
            manifest.take(&fields).ok_or_else(|| format!("cannot read the line {line:?}"))?;
        }
        Ok(manifest)
    }

    fn take(&mut self, fields: &[&str]) -> Option<()> {
        match fields {
            ["epoch", epoch] => self.epoch = Epoch(epoch.parse().ok()?),
            ["seen", seen_ms] => self.seen_ms = Some(seen_ms.parse().ok()?),
            ["source", file, offset, zxid, checksum] => {
                self.mark = Some(SourceLogPosition {
                    file: (*file).to_owned(),
                    offset: offset.parse().ok()?,
                    zxid: parse_zxid(zxid)?,
                    checksum: u32::from_str_radix(checksum, 16).ok()?,
                });
            }
            ["snapshot", name, bytes, sha, until, usable] => self.snapshots.push(Snapshot {
                name: file_name(name)?.to_owned(),
                zxid: zxid_from_name(name, SNAPSHOT_FILE_PREFIX)?,
                bytes: bytes.parse().ok()?,
                sha: unhex(sha)?,
                until: unless_dash(until, parse_zxid)?,
                usable_ms: unless_dash(usable, |usable| usable.parse().ok())?,
            }),
            ["log", name, bytes, sha, last, time_ms] => self.segments.push(Segment {
                first: zxid_from_name(file_name(name)?, LOG_FILE_PREFIX)?,
                last: parse_zxid(last)?,
                bytes: bytes.parse().ok()?,
                sha: unhex(sha)?,
                time_ms: time_ms.parse().ok()?,
            }),
            _ => return None,
        }
        Some(())
    }
}

/// A value that may be missing.
fn or_dash(value: Option<impl Display>) -> String {
    value.map_or("-".to_owned(), |value| value.to_string())
}

/// Reads a value that `or_dash` has written. `None` if it is neither a dash nor a value.
fn unless_dash<T>(text: &str, parse: impl Fn(&str) -> Option<T>) -> Option<Option<T>> {
    if text == "-" { Some(None) } else { parse(text).map(Some) }
}

fn digest_of(lines: &str) -> String {
    to_hex(&Sha256::digest(lines.as_bytes()))
}

/// A name that leads to no other folder.
fn file_name(name: &str) -> Option<&str> {
    (!name.contains('/')).then_some(name)
}

/// A zxid as `0x1f` or `1f`.
pub(super) fn parse_zxid(text: &str) -> Option<Zxid> {
    let digits = text.strip_prefix("0x").unwrap_or(text);
    Zxid::from_hex(digits).filter(|zxid| *zxid >= Zxid(0))
}

/// The first transaction of an epoch.
pub(super) fn first_of(epoch: Epoch) -> Zxid {
    Zxid::new(epoch, 1)
}

fn unhex(text: &str) -> Option<Sha> {
    let mut sha = [0; 32];
    if text.len() != 2 * sha.len() {
        return None;
    }
    for (byte, at) in sha.iter_mut().zip((0..).step_by(2)) {
        *byte = u8::from_str_radix(text.get(at..at + 2)?, 16).ok()?;
    }
    Some(sha)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// A snapshot of `zxid` that is usable from `until` on, at that time.
    pub(in super::super) fn snapshot(zxid: i64, until: i64) -> Snapshot {
        Snapshot {
            name: format!("snapshot.{zxid:x}"),
            zxid: Zxid(zxid),
            bytes: 1000,
            sha: [7; 32],
            until: Some(Zxid(until)),
            usable_ms: Some(until & 0xffff_ffff),
        }
    }

    /// The transactions `first` to `last`, the last one at the time of its counter.
    pub(in super::super) fn segment(first: i64, last: i64) -> Segment {
        Segment {
            first: Zxid(first),
            last: Zxid(last),
            bytes: 5000,
            sha: [9; 32],
            time_ms: last & 0xffff_ffff,
        }
    }

    #[test]
    fn a_manifest_is_a_text_that_notices_every_change() {
        let mark =
            SourceLogPosition { file: "log.1".into(), offset: 16, zxid: Zxid(9), checksum: 0xab };
        let fresh = Snapshot { until: None, usable_ms: None, ..snapshot(8, 8) };
        let manifest = Manifest {
            epoch: Epoch(3),
            seen_ms: Some(10),
            mark: Some(mark),
            snapshots: vec![snapshot(0, 2), fresh],
            segments: vec![segment(1, 9)],
        };
        let text = manifest.to_text();
        assert_eq!(Manifest::parse(&text), Ok(manifest));
        for at in 0..text.len() {
            let mut bytes = text.clone().into_bytes();
            bytes[at] ^= 1;
            let changed = String::from_utf8(bytes).unwrap();
            assert!(Manifest::parse(&changed).is_err() || at == text.len() - 1, "{at}");
            assert!(Manifest::parse(&text[..at]).is_err() || at == text.len() - 1, "{at}");
        }
    }

    #[test]
    fn a_name_cannot_lead_out_of_the_folder() {
        let text = Manifest { snapshots: vec![snapshot(1, 1)], ..Manifest::default() }.to_text();
        let (lines, _) = text.rsplit_once("sha256 ").unwrap();
        let lines = lines.replace("snapshot.1 ", "snapshot.1./../../x ");
        let digest = digest_of(&lines);
        assert!(Manifest::parse(&format!("{lines}sha256 {digest}\n")).unwrap_err().contains("x"));
    }
}
