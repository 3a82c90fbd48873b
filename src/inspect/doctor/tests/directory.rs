//! Writes data directories, and starts servers on them.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tempfile::TempDir;

use crate::doctor::diagnosis::Diagnosis;
use crate::doctor::server_directories::{Role, ServerDirectories};
use crate::metrics::ServerMetrics;
use crate::persistence::disk::{Disk, read_file};
use crate::persistence::real_disk::RealDisk;
use crate::persistence::snap_log_options;
use crate::persistence::{
    FileTxnSnapLog, Sessions, SnapLogOptions, StreamMode, TreeSnapshot, TxnLogOptions,
};
use crate::proto::txn::CreateTxn;
use crate::proto::{Acl, Epoch, OpCode, SessionId, Txn, TxnDigest, TxnHeader, TxnLogEntry, Zxid};
use crate::quorum::storage::epoch_files::EpochFiles;
use crate::quorum::verifier::{QuorumVerifier, VerifierOptions};
use crate::server::state::restore;
use crate::tree::{DataTree, NoWatches, TreeOptions};

/// Bytes of a log's header.
pub(super) const HEADER_BYTES: usize = 16;

/// A server that writes.
pub(super) struct Writer {
    pub(super) files: FileTxnSnapLog,
    pub(super) tree: DataTree,
    /// The digest of the tree after each transaction that it has written.
    pub(super) digests: BTreeMap<i64, u64>,
}

impl Writer {
    pub(super) fn new(dir: &Path, compression: StreamMode) -> Writer {
        Writer::with_options(dir, SnapLogOptions { compression, ..SnapLogOptions::default() })
    }

    /// With `snapshot.trust.empty`.
    pub(super) fn new_trusting(dir: &Path) -> Writer {
        let options = SnapLogOptions { trust_empty_snapshot: true, ..SnapLogOptions::default() };
        Writer::with_options(dir, options)
    }

    fn with_options(dir: &Path, options: SnapLogOptions) -> Writer {
        let log = TxnLogOptions { pre_alloc_bytes: 4096, ..TxnLogOptions::default() };
        let options = SnapLogOptions { log, ..options };
        let mut files = FileTxnSnapLog::new(Arc::new(RealDisk), dir, dir, options).unwrap();
        let mut tree = DataTree::new(TreeOptions::default());
        files.restore(&mut tree, &mut Sessions::new(), &mut |_| {}).unwrap();
        Writer { files, tree, digests: BTreeMap::new() }
    }

    /// Begins an epoch.
    pub(super) fn lead(&mut self, epoch: i64) {
        self.files.roll_log().unwrap();
        self.tree.set_last_processed_zxid(Zxid::new(Epoch(epoch), 0));
    }

    /// Logs transactions, each in a batch of its own.
    pub(super) fn append(&mut self, count: usize) {
        self.append_with(count, "node", 0);
    }

    /// Creates nodes with names of this kind. Adds `wrong` to the digests.
    pub(super) fn append_with(&mut self, count: usize, kind: &str, wrong: i64) {
        for _ in 0..count {
            let zxid = self.tree.last_processed_zxid().next();
            let txn = Txn::Create(CreateTxn {
                path: format!("/{kind}-{:x}", zxid.0).into(),
                data: Some(vec![b'x'; 50].into()),
                acl: Acl::open_unsafe(),
                ephemeral: false,
                parent_cversion: zxid.counter() as i32,
            });
            let txn_type = OpCode::Create.as_i32();
            let header = TxnHeader { client_id: SessionId(7), cxid: 1, zxid, time: 1, txn_type };
            self.tree.process_txn(&header, &txn, &mut NoWatches);
            self.digests.insert(zxid.0, self.tree.tree_digest());
            let tree_digest = self.tree.tree_digest() as i64 + wrong;
            let digest = Some(TxnDigest { version: 2, tree_digest });
            self.files.append(&TxnLogEntry::new(header, txn, digest)).unwrap();
            self.files.commit().unwrap();
        }
    }

    /// Writes the members into their node, as a leader does.
    pub(super) fn set_members(&mut self, members: &str) {
        self.tree.add_config_node();
        self.tree.set_config(members.as_bytes(), Zxid(0), 1, &mut NoWatches).unwrap();
    }

    /// Writes a snapshot. The log goes on in the same file.
    pub(super) fn save(&self) {
        let tree = &self.tree;
        let mut source =
            TreeSnapshot::begin(|act: &mut dyn FnMut(&DataTree)| act(tree), true).unwrap();
        self.files.save(source.zxid(), &Sessions::new(), &mut source).unwrap();
    }

    /// Writes a snapshot, and begins a new log.
    pub(super) fn save_and_roll(&mut self) {
        self.files.roll_log().unwrap();
        self.save();
    }
}

/// A data directory on the disk.
pub(super) struct Directory {
    dir: TempDir,
    pub(super) role: Role,
    /// `dataLogDir`, if it is another one.
    pub(super) log_dir: Option<PathBuf>,
    /// The digest of the tree after each transaction.
    pub(super) digests: BTreeMap<i64, u64>,
    /// The logs and snapshots as they were written, by their names.
    pub(super) backup: BTreeMap<String, Vec<u8>>,
}

impl Directory {
    pub(super) fn empty(role: Role) -> Directory {
        let dir = TempDir::with_prefix("zabkeeper-doctor-").unwrap();
        fs::create_dir(dir.path().join("data")).unwrap();
        let (digests, backup) = (BTreeMap::new(), BTreeMap::new());
        Directory { dir, role, log_dir: None, digests, backup }
    }

    /// Lets a server write into a new directory.
    pub(super) fn written(role: Role, write: impl FnOnce(&mut Writer)) -> Directory {
        let directory = Directory::empty(role);
        let mut writer = Writer::new(&directory.data_dir(), StreamMode::Checked);
        write(&mut writer);
        directory.closed(writer)
    }

    /// Ends the writer, and keeps a copy of its files. As in Java's directories, no mark names their end.
    fn closed(mut self, mut writer: Writer) -> Directory {
        writer.files.close().unwrap();
        let marks =
            self.files().into_keys().filter(|it| it.to_string_lossy().contains("/syncedTo."));
        marks.for_each(|mark| fs::remove_file(mark).unwrap());
        self.digests = writer.digests;
        let name = |path: PathBuf| path.file_name().unwrap().to_str().unwrap().to_owned();
        self.backup = self.files().into_iter().map(|(path, bytes)| (name(path), bytes)).collect();
        self
    }

    /// Transactions 1 to 12; snapshots 0, 5 and 9; logs from 1, 6 and 10.
    pub(super) fn standalone(compression: StreamMode) -> Directory {
        let directory = Directory::empty(Role::Standalone);
        let mut writer = Writer::new(&directory.data_dir(), compression);
        for count in [5, 4] {
            writer.append(count);
            writer.save_and_roll();
        }
        writer.append(3);
        directory.closed(writer)
    }

    /// Five transactions of epoch 1, four of epoch 2, a snapshot after the second one.
    pub(super) fn member(id: i64) -> Directory {
        Directory::member_with(id, 2, |writer| {
            writer.lead(1);
            writer.append(2);
            writer.save();
            writer.append(3);
            writer.lead(2);
            writer.append(4);
        })
    }

    /// A member that has followed the leader of this epoch.
    pub(super) fn member_with(id: i64, epoch: i64, write: impl FnOnce(&mut Writer)) -> Directory {
        let directory = Directory::written(Role::Voter, write);
        directory.put("currentEpoch", epoch.to_string());
        directory.put("acceptedEpoch", epoch.to_string());
        fs::write(directory.data_dir().join("myid"), id.to_string()).unwrap();
        directory
    }

    pub(super) fn data_dir(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    /// A file in `version-2`.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.data_dir().join("version-2").join(name)
    }

    pub(super) fn put(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::write(self.path(name), bytes).unwrap();
    }

    pub(super) fn read(&self, name: &str) -> Vec<u8> {
        fs::read(self.path(name)).unwrap()
    }

    pub(super) fn change(&self, name: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = self.read(name);
        change(&mut bytes);
        self.put(name, bytes);
    }

    /// Changes a byte in the transaction of a record, so that only its checksum is wrong.
    pub(super) fn damage(&self, log: &str, record: usize) {
        self.flip(log, record, 60, 4);
    }

    /// Flips bits in the byte `at` of a record.
    pub(super) fn flip(&self, log: &str, record: usize, at: usize, bits: u8) {
        self.change(log, in_record(record, |log, offset| log[offset + at] ^= bits));
    }

    pub(super) fn remove(&self, names: &[&str]) {
        names.iter().for_each(|name| fs::remove_file(self.path(name)).unwrap());
    }

    pub(super) fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).unwrap();
    }

    pub(super) fn copy(&self, from: &str, to: &str) {
        fs::copy(self.path(from), self.path(to)).unwrap();
    }

    pub(super) fn place(&self) -> ServerDirectories {
        let mut argument = self.data_dir().display().to_string();
        if let Some(dir) = &self.log_dir {
            argument += &format!(":{}", dir.display());
        }
        let mut place = ServerDirectories::of_argument(&argument);
        // Tests must not depend on the machine's disk.
        place.config.storage.pre_alloc_size_kb = 4;
        assert_eq!(place.role, self.role, "{argument}");
        place
    }

    /// Starts a server: the recovery and the epochs, on the real disk. Returns the last transaction
    /// and the digest, or the error.
    pub(super) fn start(&self) -> Result<(Zxid, u64), String> {
        let ServerDirectories { config, role, .. } = self.place();
        let options = snap_log_options(&config.storage);
        let disk = Arc::new(RealDisk);
        let opened = FileTxnSnapLog::new(disk, &config.data_log_dir, &config.data_dir, options);
        let mut files = opened.map_err(|error| error.to_string())?;
        let loaded =
            restore::load(&mut files, &config.data, &ServerMetrics::default(), &mut |_| {});
        let (tree, _, report) = loaded.map_err(|error| error.to_string())?;
        if role != Role::Standalone {
            EpochFiles::load(files.snap_dir(), report.highest_zxid)
                .map_err(|error| error.to_string())?;
        }
        Ok((report.highest_zxid, tree.tree_digest()))
    }

    /// What a start gives that reaches this transaction.
    pub(super) fn state(&self, zxid: i64) -> (Zxid, u64) {
        let digest = match zxid {
            0 => DataTree::new(TreeOptions::default()).tree_digest(),
            _ => self.digests[&zxid],
        };
        (Zxid(zxid), digest)
    }

    /// All files below, with their content.
    pub(super) fn files(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        files_of(&RealDisk, self.dir.path())
    }
}

/// All files below a directory, with their content. Those that cannot be read are empty.
pub(super) fn files_of(disk: &dyn Disk, dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let (mut found, mut open) = (BTreeMap::new(), vec![dir.to_owned()]);
    while let Some(dir) = open.pop() {
        for name in disk.list(&dir).unwrap() {
            let path = dir.join(name);
            match disk.list(&path) {
                Ok(_) => open.push(path),
                Err(_) => {
                    found.insert(path.clone(), read_file(disk, &path).unwrap_or_default());
                }
            }
        }
    }
    found
}

/// The offsets of the records in a log, and the end of the last one.
pub(super) fn records(log: &[u8]) -> Vec<usize> {
    let mut offsets = vec![HEADER_BYTES];
    loop {
        let at = *offsets.last().unwrap();
        let length =
            log.get(at + 8..at + 12).map(|bytes| u32::from_be_bytes(bytes.try_into().unwrap()));
        match length {
            Some(length) if length > 0 => offsets.push(at + 12 + length as usize + 1),
            _ => return offsets,
        }
    }
}

/// Changes the record with this index, which begins at the given offset.
pub(super) fn in_record(
    index: usize,
    change: impl FnOnce(&mut Vec<u8>, usize),
) -> impl FnOnce(&mut Vec<u8>) {
    move |log| {
        let offset = records(log)[index];
        change(log, offset);
    }
}

/// Runs the doctor on a directory. It must change nothing.
pub(super) fn diagnose(directory: &Directory) -> Diagnosis {
    diagnose_members(std::slice::from_ref(directory), 0)
}

/// The same for several, with a configuration of so many voters; 0 for none.
pub(super) fn diagnose_members(directories: &[Directory], voters: usize) -> Diagnosis {
    let lines: Vec<String> =
        (1..=voters).map(|id| format!("server.{id}=h{id}:1:2:participant")).collect();
    let members = (voters > 0).then(|| {
        let options = VerifierOptions::default();
        Arc::new(QuorumVerifier::from_config_text(&lines.join("\n"), &options).unwrap())
    });
    let place =
        |directory: &Directory| ServerDirectories { members: members.clone(), ..directory.place() };
    let before: Vec<_> = directories.iter().map(Directory::files).collect();
    let diagnosis = Diagnosis::make(directories.iter().map(place).collect());
    let after: Vec<_> = directories.iter().map(Directory::files).collect();
    assert!(before == after, "the doctor has changed files");
    diagnosis
}

/// The kinds of the findings and the repairs of one server, as codes.
pub(super) fn codes(
    diagnosis: &Diagnosis,
    server: usize,
) -> (Vec<&'static str>, Vec<&'static str>) {
    let verdict = &diagnosis.servers[server].1;
    let mut kinds: Vec<_> = verdict.findings.iter().map(|finding| finding.kind.code()).collect();
    kinds.dedup();
    // Other tests start programs, which for a moment have the files of this process open.
    kinds.retain(|kind| *kind != "in-use");
    let repairs = verdict.repairs.iter().map(|repair| repair.code());
    (kinds, repairs.map(|code| if code == "none" { "start" } else { code }).collect())
}
