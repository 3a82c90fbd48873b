//! What the files of a server show: its snapshots, its purges, and alarming lines in its log.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, DirEntry, File};
use std::io::{self, BufRead, BufReader, Seek, SeekFrom};
use std::path::PathBuf;

/// A part of the line about a panic.
const PANIC: &str = "panicked at";
/// Parts of the lines about a digest mismatch, which are Java's too.
const MISMATCHES: [&str; 2] = ["First digest mismatch", "Digests are not matching"];

#[derive(Debug, Default)]
pub(super) struct Files {
    pub folder: PathBuf,
    /// The snapshots that have appeared.
    pub snapshots: usize,
    /// The snapshots that have gone.
    pub purged: usize,
    present: BTreeSet<OsString>,
    log_offset: u64,
    is_java: bool,
    catch_up: CatchUp,
    /// The zxid of the digest in the snapshot that a Java server has loaded last. Its snapshots may
    /// hold a part of the next transaction, and it then logs mismatches for this zxid alone.
    snapshot_digest: Option<u64>,
}

/// How far a Java server is with a leader's snapshot. That is fuzzy, and no leader sends a digest
/// with it. So Java compares the digests of transactions that its tree already holds in part, and
/// logs mismatches. All those transactions come before NEWLEADER.
#[derive(Debug, Default, Clone, Copy)]
enum CatchUp {
    #[default]
    None,
    BeforeNewLeader,
    /// The next snapshot that it writes names the last of them.
    AtNewLeader,
    /// It may still sum up the mismatches up to this zxid, when the next digest matches.
    EndedAt(u64),
}

impl CatchUp {
    fn after(self, line: &str) -> CatchUp {
        let has = |part| line.contains(part);
        match self {
            _ if has("Getting a snapshot from leader") => CatchUp::BeforeNewLeader,
            // It has lost its leader, or was restarted.
            _ if has("Peer state changed: looking") || has("Reading configuration from") => {
                CatchUp::None
            }
            CatchUp::BeforeNewLeader if has("received NEWLEADER") => CatchUp::AtNewLeader,
            CatchUp::AtNewLeader => {
                number_after(line, "Snapshotting: 0x", 16).map_or(self, CatchUp::EndedAt)
            }
            _ => self,
        }
    }

    fn excuses(self, mismatch: &str) -> bool {
        match self {
            CatchUp::BeforeNewLeader => true,
            CatchUp::EndedAt(last) => {
                number_after(mismatch, "Last value:", 10).is_some_and(|zxid| zxid <= last)
            }
            CatchUp::None | CatchUp::AtNewLeader => false,
        }
    }
}

fn number_after(line: &str, label: &str, radix: u32) -> Option<u64> {
    let digits = line.split_once(label)?.1.split(|c: char| !c.is_digit(radix)).next()?;
    u64::from_str_radix(digits, radix).ok()
}

/// The zxid in a line of Java's about a mismatch, or the last one if the line sums up several.
fn zxid_of(mismatch: &str) -> Option<u64> {
    match mismatch.split_once("mismatch on txn: ") {
        // The header begins with the session, the cxid and the zxid.
        Some((_, header)) => header.split(',').nth(2)?.parse().ok(),
        None => ["Value:", "Last value:"].iter().find_map(|key| number_after(mismatch, key, 10)),
    }
}

impl Files {
    pub(super) fn new(folder: PathBuf, is_java: bool) -> Files {
        Files { folder, is_java, ..Files::default() }
    }

    pub(super) fn count_snapshots(&mut self) {
        // A snapshot that is being written has a further suffix.
        let is_snapshot = |name: &OsString| {
            let zxid = name.to_str().and_then(|name| name.strip_prefix("snapshot."));
            zxid.is_some_and(|zxid| u64::from_str_radix(zxid, 16).is_ok())
        };
        let names = self.data().map(|entry| entry.file_name());
        let now: BTreeSet<_> = names.filter(is_snapshot).collect();
        self.snapshots += now.difference(&self.present).count();
        self.purged += self.present.difference(&now).count();
        self.present = now;
    }

    pub(super) fn data_kib(&self) -> u64 {
        self.data().flat_map(|entry| entry.metadata()).map(|file| file.len()).sum::<u64>() / 1024
    }

    /// The first alarming line among those that are new since the last call.
    pub(super) fn alarm(&mut self) -> io::Result<Option<String>> {
        let mut log = BufReader::new(File::open(self.folder.join("log"))?);
        log.seek(SeekFrom::Start(self.log_offset))?;
        let mut line = Vec::new();
        while log.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            self.log_offset += line.len() as u64;
            let text = String::from_utf8_lossy(&line);
            if self.is_java {
                self.catch_up = self.catch_up.after(&text);
                self.snapshot_digest =
                    number_after(&text, "with zxid as 0x", 16).or(self.snapshot_digest);
            }
            let is_mismatch = MISMATCHES.iter().any(|part| text.contains(part));
            if text.contains(PANIC) || (is_mismatch && !self.excuses(&text)) {
                return Ok(Some(text.trim_end().to_owned()));
            }
            line.clear();
        }
        Ok(None)
    }

    fn excuses(&self, mismatch: &str) -> bool {
        self.catch_up.excuses(mismatch)
            || self.snapshot_digest.is_some_and(|zxid| zxid_of(mismatch) == Some(zxid))
    }

    /// A new server has no such directory yet.
    fn data(&self) -> impl Iterator<Item = DirEntry> {
        fs::read_dir(self.folder.join("data/version-2")).into_iter().flatten().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_alarm(is_java: bool, lines: &[&str]) -> bool {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("log"), lines.join("\n") + "\n").unwrap();
        Files::new(folder.path().into(), is_java).alarm().unwrap().is_some()
    }

    #[test]
    fn an_alarm_is_found_once_even_if_its_line_comes_in_parts() {
        let folder = tempfile::tempdir().unwrap();
        let mut files = Files::new(folder.path().into(), false);
        fs::write(folder.path().join("log"), "fine\nFirst digest mis").unwrap();
        assert_eq!(files.alarm().unwrap(), None);
        fs::write(folder.path().join("log"), "fine\nFirst digest mismatch\n").unwrap();
        assert_eq!(files.alarm().unwrap().unwrap(), "First digest mismatch");
        assert_eq!(files.alarm().unwrap(), None);
    }

    #[test]
    fn javas_mismatches_between_a_leaders_snapshot_and_newleader_are_excused() {
        const SNAP: &str = "Getting a snapshot from leader 0x10";
        const FIRST: &str = "Message:Digests are not matching. Value is Zxid. Value:17";
        const END: &str = "Learner received NEWLEADER message\nSnapshotting: 0x14 to snapshot.14";
        let sum = |last| format!("[3 times] Message: Digests are not matching. Last value:{last}");
        assert!(!is_alarm(true, &[SNAP, FIRST, "First digest mismatch on txn", &sum(19), END]));
        assert!(!is_alarm(true, &[SNAP, FIRST, END, &sum(20)]));
        assert!(is_alarm(true, &[SNAP, FIRST, END, &sum(21)]));
        assert!(is_alarm(true, &[SNAP, END, FIRST]));
        assert!(is_alarm(true, &[SNAP, "Peer state changed: looking", FIRST]));
        assert!(is_alarm(true, &[SNAP, "Reading configuration from: zoo.cfg", FIRST]));
        assert!(is_alarm(true, &[FIRST]));
        assert!(is_alarm(false, &[SNAP, FIRST]));
    }

    #[test]
    fn javas_mismatches_at_the_digest_of_its_own_snapshot_are_excused() {
        const LOADED: &str = "The digest in the snapshot has digest version of 2, with zxid as \
                              0x700000b58, and digest value as 21542261977142";
        let mismatches = |zxid: u64| {
            [
                format!("Message:Digests are not matching. Value is Zxid. Value:{zxid}"),
                format!(
                    "First digest mismatch on txn: 144115809032601600,754,{zxid},17982800957,2"
                ),
                format!("Message: Digests are not matching. Value is Zxid. Last value:{zxid}"),
            ]
        };
        for line in mismatches(0x7_0000_0b58) {
            assert!(!is_alarm(true, &[LOADED, "Snapshot loaded in 384 ms", &line]), "{line}");
            assert!(is_alarm(true, &[&line]), "{line}");
            assert!(is_alarm(false, &[LOADED, &line]), "{line}");
        }
        for line in mismatches(0x7_0000_0b59) {
            assert!(is_alarm(true, &[LOADED, &line]), "{line}");
        }
    }
}
