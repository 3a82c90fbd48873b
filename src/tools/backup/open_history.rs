//! The history that a running backup writes to.

use super::error::{BackupError, at};
use super::manifest::{Manifest, Segment, Snapshot, SourceLogPosition};
use super::relation::Fork;
use super::store::{DigestedFile, ManifestEnd, PIECE_BYTES, SegmentWriter, Store};
use crate::persistence::LogRecord;
use crate::proto::Zxid;

/// A history, and the log that is being written.
pub(super) struct OpenHistory {
    pub(super) number: u32,
    /// The content of the files. The stored manifest is that of the last `save`.
    pub(super) manifest: Manifest,
    /// The end of the stored one; `None` if it has to be written again as a whole.
    pub(super) end: Option<ManifestEnd>,
    /// `None` at first: a process never appends to a log of another one, whose digest it would have
    /// to compute again.
    writer: Option<SegmentWriter>,
    /// The last appended transaction.
    last: Zxid,
    /// Bytes that were appended since the last `save`.
    pub(super) unsaved: usize,
}

impl OpenHistory {
    /// Opens an existing history. Removes the remains of a crash.
    pub(super) fn open(store: &Store, number: u32) -> Result<OpenHistory, BackupError> {
        let text = store.load_newest(number)?;
        let end = store.tidy(number, &text)?;
        Ok(OpenHistory::of(number, text.manifest, end))
    }

    fn of(number: u32, manifest: Manifest, end: Option<ManifestEnd>) -> OpenHistory {
        let last = manifest.last();
        OpenHistory { number, manifest, end, writer: None, last, unsaved: 0 }
    }

    /// A new history that begins with this snapshot, which is in its folder.
    pub(super) fn begin(
        store: &Store,
        number: u32,
        (base, mark): (Snapshot, Option<SourceLogPosition>),
    ) -> Result<OpenHistory, BackupError> {
        let manifest = Manifest { mark, snapshots: vec![base], ..Manifest::default() };
        let end = store.save(number, &manifest)?;
        store.settle(number)?;
        Ok(OpenHistory::of(number, manifest, Some(end)))
    }

    /// Begins a new history that shares the past of this one up to a fork. `None` if this one has
    /// no usable snapshot from before it. This history does not change, because an operator may
    /// want the transactions that the server has given up.
    pub(super) fn fork(
        &self,
        store: &Store,
        number: u32,
        fork: Fork,
    ) -> Result<Option<OpenHistory>, BackupError> {
        let Fork { common, mark } = fork;
        let usable = self.manifest.usable().filter(|(_, until)| *until <= common);
        let snapshots: Vec<Snapshot> = usable.map(|(snapshot, _)| snapshot.clone()).collect();
        let Some(base) = snapshots.first() else { return Ok(None) };
        let from = base.zxid;
        let mut segments = Vec::new();
        let shared = self.manifest.segments.iter();
        for segment in shared.filter(|segment| segment.last > from && segment.first <= common) {
            if segment.last <= common {
                self.share(store, number, &segment.name())?;
                segments.push(segment.clone());
            } else {
                segments.push(self.copy_until(store, number, segment, common)?);
            }
        }
        for snapshot in &snapshots {
            self.share(store, number, &snapshot.name)?;
        }
        let epoch = self.manifest.epoch;
        let manifest =
            Manifest { epoch, mark: Some(mark), snapshots, segments, ..Manifest::default() };
        let end = store.save(number, &manifest)?;
        store.settle(number)?;
        Ok(Some(OpenHistory::of(number, manifest, Some(end))))
    }

    /// Gives another history a finished file of this one: a second name, or a copy where the file
    /// system knows no second names.
    fn share(&self, store: &Store, number: u32, name: &str) -> Result<(), BackupError> {
        let (from, to) = (store.folder(self.number).join(name), store.folder(number).join(name));
        if store.disk.hard_link(&from, &to).is_ok() {
            return Ok(());
        }
        let mut input = store.disk.open(&from).map_err(at("open", &from))?;
        let mut copy = DigestedFile::create(store.disk.as_ref(), to)?;
        let mut buffer = vec![0; PIECE_BYTES];
        loop {
            let count = input.read_at(copy.bytes(), &mut buffer).map_err(at("read", &from))?;
            if count == 0 {
                return copy.sync();
            }
            copy.write(buffer.split_at(count).0)?;
        }
    }

    /// Copies the beginning of a segment, up to `last`.
    fn copy_until(
        &self,
        store: &Store,
        number: u32,
        segment: &Segment,
        last: Zxid,
    ) -> Result<Segment, BackupError> {
        let before = self.manifest.segments.iter().take_while(|part| part.first < segment.first);
        let time_ms = before.last().map_or(i64::MIN, |part| part.time_ms);
        let folder = store.folder(number);
        let disk = store.disk.as_ref();
        let mut writer = SegmentWriter::create(disk, &folder, segment.first, time_ms)?;
        let mut log = store.open_segment(self.number, segment)?;
        while let Some(record) = log.next_record()?.filter(|record| record.zxid <= last) {
            writer.append(&record, log.bytes())?;
        }
        writer.flush()
    }

    /// The last transaction.
    pub(super) fn last(&self) -> Zxid {
        self.last
    }

    /// Appends a record, which must follow the last one. `begins_file`: it is the first one of a log
    /// of the server.
    pub(super) fn append(
        &mut self,
        store: &Store,
        record: &LogRecord,
        bytes: &[u8],
        begins_file: bool,
    ) -> Result<(), BackupError> {
        if begins_file || record.zxid.epoch() != self.last.epoch() {
            self.flush()?;
            self.writer = None;
        }
        let writer = match &mut self.writer {
            Some(writer) => writer,
            None => {
                let time_ms = self.manifest.last_time_ms().unwrap_or(i64::MIN);
                let folder = store.folder(self.number);
                let disk = store.disk.as_ref();
                let new = SegmentWriter::create(disk, &folder, record.zxid, time_ms)?;
                self.writer.insert(new)
            }
        };
        writer.append(record, bytes)?;
        self.last = record.zxid;
        self.unsaved += bytes.len();
        Ok(())
    }

    /// Makes the log durable and lists it, in memory only.
    fn flush(&mut self) -> Result<(), BackupError> {
        let Some(writer) = &mut self.writer else { return Ok(()) };
        if self.manifest.last() == self.last {
            return Ok(());
        }
        let segment = writer.flush()?;
        let segments = &mut self.manifest.segments;
        match segments.last_mut().filter(|listed| listed.first == segment.first) {
            Some(listed) => *listed = segment,
            None => segments.push(segment),
        }
        Ok(())
    }

    /// Makes everything durable, and then lists it in the manifest.
    pub(super) fn save(&mut self, store: &Store) -> Result<(), BackupError> {
        self.flush()?;
        self.end = Some(match self.end.take() {
            Some(end) => store.extend(self.number, &self.manifest, &end)?,
            None => store.save(self.number, &self.manifest)?,
        });
        self.unsaved = 0;
        Ok(())
    }

    /// Marks the snapshots as usable that the log covers now. Call it when the log was read up to
    /// its end after the snapshots were copied. Returns whether any changed.
    pub(super) fn cover(&mut self, store: &Store, now_ms: i64) -> Result<bool, BackupError> {
        let last = self.last;
        let mut has_changed = false;
        let mut snapshots = std::mem::take(&mut self.manifest.snapshots);
        for snapshot in snapshots.iter_mut().filter(|snapshot| snapshot.usable_ms.is_none()) {
            let until = *snapshot.until.get_or_insert(last);
            if until <= last {
                snapshot.usable_ms = Some(self.time_of(store, until)?.unwrap_or(now_ms));
                has_changed = true;
            }
        }
        self.manifest.snapshots = snapshots;
        Ok(has_changed)
    }

    /// Marks the snapshot of a history without a log as usable. Returns whether that is a change.
    pub(super) fn accept_bare_snapshot(&mut self, now_ms: i64) -> bool {
        let Manifest { snapshots, segments, .. } = &mut self.manifest;
        let base = snapshots.first_mut().filter(|it| it.usable_ms.is_none() && segments.is_empty());
        base.map(|base| base.usable_ms = Some(now_ms)).is_some()
    }

    /// The latest time of a transaction up to this one, or the time of the next one if the log begins
    /// after it. `None` without a log.
    fn time_of(&self, store: &Store, zxid: Zxid) -> Result<Option<i64>, BackupError> {
        let segments = &self.manifest.segments;
        let Some(index) = segments.iter().position(|part| part.last >= zxid) else {
            return Ok(self.manifest.last_time_ms());
        };
        let before = index.checked_sub(1).and_then(|before| segments.get(before));
        let mut time_ms = before.map(|before| before.time_ms);
        let Some(segment) = segments.get(index) else { return Ok(time_ms) };
        let mut log = store.open_segment(self.number, segment)?;
        while let Some(record) = log.next_record()? {
            if record.zxid > zxid && time_ms.is_some() {
                break;
            }
            time_ms = time_ms.max(Some(record.time_ms));
        }
        Ok(time_ms)
    }
}
