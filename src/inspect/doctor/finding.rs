//! The findings of the doctor. `docs/operate/repair.md` lists them, with the repairs.

/// The severity of a finding. The worst one decides the exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    /// Worth knowing.
    Note,
    /// The files look right, but acknowledged transactions may be missing. An operator has to
    /// decide.
    Doubt,
    /// An operator has to act.
    Damage,
}

impl Severity {
    /// The name in JSON.
    pub(super) fn label(self) -> &'static str {
        match self {
            Severity::Note => "note",
            Severity::Doubt => "doubt",
            Severity::Damage => "damage",
        }
    }

    /// The sign before a finding.
    pub(super) fn sign(self) -> char {
        match self {
            Severity::Note => '-',
            Severity::Doubt => '?',
            Severity::Damage => '!',
        }
    }
}

macro_rules! kinds {
    ($($(#[$meta:meta])* $name:ident, $code:literal, $severity:ident;)*) => {
        /// A kind of finding.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(super) enum Kind { $($(#[$meta])* $name),* }

        impl Kind {
            /// The name in JSON and in the documentation.
            pub(super) fn code(self) -> &'static str {
                match self { $(Kind::$name => $code),* }
            }

            pub(super) fn severity(self) -> Severity {
                match self { $(Kind::$name => Severity::$severity),* }
            }
        }
    };
}

kinds! {
    /// A server refuses the configuration.
    RefusedConfiguration, "refused-configuration", Damage;
    /// A member without a number.
    NoMyId, "no-myid", Damage;
    /// Several members with the same number.
    SameMyId, "same-myid", Damage;
    /// The data directory is not there.
    MissingDirectory, "missing-directory", Damage;
    /// No log and no snapshot: a new server.
    NoData, "no-data", Note;
    /// No log reaches the newest snapshot, so later transactions may be missing.
    NoLog, "no-log", Doubt;
    /// The same, but the other members have everything.
    SnapshotOnly, "snapshot-only", Note;
    /// No log and no snapshot, but epochs: there were data.
    VanishedData, "vanished-data", Damage;
    /// The data are beside the place where a server looks for them.
    DisplacedData, "displaced-data", Damage;
    /// The folder of a backup, given in place of a data directory.
    BackupFolder, "backup-folder", Damage;
    /// Logs among the snapshots, or snapshots among the logs.
    MixedDirectories, "mixed-directories", Damage;
    /// The server's user may not read or change something.
    NoAccess, "no-access", Damage;
    /// A directory that may be a member's, without a number.
    WithoutMyId, "without-myid", Note;
    /// Another process has a port of the server.
    PortTaken, "port-taken", Damage;
    /// The system keeps a port for a while, because a connection has just ended.
    PortClosing, "port-closing", Note;
    /// A restore was interrupted.
    UnfinishedRestore, "unfinished-restore", Damage;
    /// The tree was not built, and no digest compared.
    TreeNotBuilt, "tree-not-built", Note;
    /// There is hardly any space.
    FullDisk, "full-disk", Damage;
    /// A process writes into the directory now.
    InUse, "in-use", Note;
    /// A snapshot is unreadable, and older ones with the logs stand in for it.
    BrokenSnapshot, "broken-snapshot", Damage;
    /// All snapshots are unreadable.
    NoReadableSnapshot, "no-readable-snapshot", Damage;
    /// There are logs but no snapshot.
    NoSnapshot, "no-snapshot", Damage;
    /// The logs end before an unreadable snapshot.
    LostEnd, "lost-end", Damage;
    /// Transactions are missing between the files.
    MissingTransactions, "missing-transactions", Damage;
    /// Records are whole, but their checksum is wrong.
    WrongChecksum, "wrong-checksum", Damage;
    /// A log is damaged.
    DamagedLog, "damaged-log", Damage;
    /// A log was copied while the server wrote it.
    CopiedWhileRunning, "copied-while-running", Damage;
    /// A compressed log.
    PackedLog, "packed-log", Damage;
    /// A file or directory that is no log has the name of one.
    ForeignLog, "foreign-log", Damage;
    /// The system cannot read a file.
    UnreadableFile, "unreadable-file", Damage;
    /// A damaged log that a start does not read.
    OldDamage, "old-damage", Damage;
    /// A copy of a log beside it.
    LogCopy, "log-copy", Damage;
    /// An unfinished snapshot that Java's server would load.
    LeftOver, "left-over", Damage;
    /// A file has the name of a log or snapshot that it is not.
    WrongName, "wrong-name", Damage;
    /// A file that no server reads, and that may hold acknowledged transactions.
    UnreadData, "unread-data", Doubt;
    /// A file that no server reads, and that nobody misses.
    StrayFile, "stray-file", Note;
    /// The remains of a crash, which the start removes.
    TornEnd, "torn-end", Note;
    /// A leader's snapshot that has not taken its place yet.
    UnfinishedReplacement, "unfinished-replacement", Note;
    /// An epoch that the start corrects.
    StaleEpoch, "stale-epoch", Note;
    /// The data have newer members than the configuration files.
    OverruledMembers, "overruled-members", Note;
    /// A file with an epoch holds no number, or one that nothing confirms.
    UnreadableEpoch, "unreadable-epoch", Damage;
    /// The tree has another digest than the leader had.
    WrongTree, "wrong-tree", Damage;
    /// A snapshot holds parts of transactions that the logs lack.
    IncompleteTree, "incomplete-tree", Damage;
    /// The last transactions of this server are not in the history that wins.
    Uncommitted, "uncommitted", Note;
    /// This server has other transactions, or another tree, than the rest.
    Diverged, "diverged", Damage;
    /// The files of another ensemble.
    ForeignFiles, "foreign-files", Damage;
    /// Members have gone back to older files, and could elect a leader that lacks transactions.
    OlderFiles, "older-files", Doubt;
    /// This server has given up committed transactions for a leader that lacks them.
    LostWrites, "lost-writes", Doubt;
    /// This server would win elections, and remove transactions that a quorum has.
    FalseEpoch, "false-epoch", Damage;
}

/// Something that an operator should know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) kind: Kind,
    pub(super) text: String,
}
