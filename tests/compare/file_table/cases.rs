//! The cases of the table, and their stories.
//!
//! Each stage of a story creates one znode whose name is a letter, so a tree is a short word.

use std::collections::BTreeSet;

const ACTIONS: [&str; 6] = ["remove", "cut", "compress", "move", "older", "foreign"];
const TARGETS: [&str; 7] =
    ["newest-log", "logs", "newest-snapshot", "snapshots", "epochs", "version-2", "directory"];
const MOMENTS: [&str; 3] = ["stopped", "idle", "writing"];
const ENDINGS: [&str; 3] = ["stop", "kill", "snapshot"];
const LAYOUTS: [&str; 2] = ["one-dir", "two-dirs"];

/// Its output is the same if no file has changed.
pub const CHECKSUM: &str = "find data txnlog -type f -exec cksum {} + 2>/dev/null | sort | cksum";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Case {
    /// `alone`, or which of three members: `follower`, `leader` or `all`.
    pub scope: &'static str,
    layout: &'static str,
    action: &'static str,
    target: &'static str,
    pub moment: &'static str,
    ending: &'static str,
}

/// All combinations on one server. Each pair of values with two directories, on one member and on all.
pub fn cases() -> Vec<Case> {
    let mut cases = combinations(&["alone"], &["one-dir"]);
    cases.extend(cover_pairs(&combinations(&["alone"], &["two-dirs"])));
    cases.extend(cover_pairs(&combinations(&["follower", "leader"], &LAYOUTS)));
    cases.extend(cover_pairs(&combinations(&["all"], &LAYOUTS)));
    cases
}

fn combinations(scopes: &[&'static str], layouts: &[&'static str]) -> Vec<Case> {
    let mut rows = vec![Vec::new()];
    for values in [scopes, layouts, &ACTIONS, &TARGETS, &MOMENTS, &ENDINGS] {
        let extend = |row: Vec<_>| values.iter().map(move |it| [&row[..], &[*it]].concat());
        rows = rows.into_iter().flat_map(extend).collect();
    }
    let cases = rows.into_iter().map(|row| {
        let [scope, layout, action, target, moment, ending] = row.try_into().unwrap();
        Case { scope, layout, action, target, moment, ending }
    });
    cases.filter(Case::is_meaningful).collect()
}

fn cover_pairs(all: &[Case]) -> Vec<Case> {
    let pairs = |case: &Case| {
        let values = case.values();
        (0..6).flat_map(move |first| (0..first).map(move |other| (values[first], values[other])))
    };
    let mut open = BTreeSet::from_iter(all.iter().flat_map(pairs));
    let mut chosen = Vec::new();
    while !open.is_empty() {
        // Among equals each round takes another one, so that no value prevails.
        let candidates = all.iter().cycle().skip(chosen.len() * 101).take(all.len());
        let new_pairs = |case: &&Case| pairs(case).filter(|pair| open.contains(pair)).count();
        let best = *candidates.max_by_key(new_pairs).unwrap();
        pairs(&best).for_each(|pair| _ = open.remove(&pair));
        chosen.push(best);
    }
    chosen.sort_by_key(Case::values);
    chosen
}

impl Case {
    fn values(&self) -> [&'static str; 6] {
        [self.scope, self.layout, self.action, self.target, self.moment, self.ending]
    }

    pub fn name(&self) -> String {
        self.values().join(" ")
    }

    /// A standalone server has no epochs, and it has no file outside `version-2`.
    fn is_meaningful(&self) -> bool {
        let is_same_as_version_2 =
            self.target == "directory" && matches!(self.action, "cut" | "compress");
        self.scope != "alone" || !(self.target == "epochs" || is_same_as_version_2)
    }

    /// The first lines of each story. A snapshot is due after 300 to 600 transactions.
    pub fn head(&self) -> String {
        let servers = if self.scope == "alone" { 1 } else { 3 };
        let log_dir = if self.layout == "two-dirs" { "dataLogDir=txnlog" } else { "" };
        format!("servers {servers}\nconf snapCount=600 {log_dir}\n")
    }

    fn dirs(&self) -> &'static str {
        if self.layout == "two-dirs" { "data txnlog" } else { "data" }
    }

    /// Leaves `abc` in place, `ab` in the folder `older`, and `xyz` in the folder `foreign`.
    pub fn prologue(&self) -> String {
        let dirs = self.dirs();
        let foreign = ["x", "y", "z"]
            .map(|name| format!("start\ncli 1 create /{name}\ncli 1 delete /none\nstop\n"))
            .concat();
        format!(
            "{foreign}\
             sh all mkdir foreign && mv {dirs} foreign && mkdir data && echo $ID >data/myid\n\
             start\ncli 1 create /a\nstop\n\
             start\ncli 1 create /b\nsh all mkdir older && cp -a {dirs} older\n\
             cli 1 create /c\nstop\n"
        )
    }

    /// Creates `d` before the change, `e` after it, and `f` after the next snapshot.
    pub fn steps(&self) -> String {
        // The servers start in turn, so the second one leads.
        let ids = match self.scope {
            "follower" => "3",
            "leader" => "2",
            _ => "all",
        };
        let change = format!("sh {ids} {}", self.command());
        // Java removes an empty last log and exits, so it needs a supervisor's second start.
        let starts = format!("start {ids}\n").repeat(if self.action == "cut" { 2 } else { 1 });
        let start = format!("sh all {CHECKSUM}\n{starts}sh all {CHECKSUM}");
        // A write that fails is a transaction too, and leaves the tree alone.
        let middle = match self.moment {
            "stopped" => format!("stop {ids}\n{change}\n{start}\ncli 1 create /e"),
            // No verdict needs the pause. It gives a server the time to do harm.
            "idle" => format!("{change}\nsh 1 sleep 2"),
            _ => format!("cli 1 delete /none{{1..250}} &\n{change}\ncli 1 create /e"),
        };
        let ending = match self.ending {
            "snapshot" => "cli 1 delete /none{1..700}\ncli 1 create /f\nstop",
            ending => ending,
        };
        format!("start\ncli 1 create /d\n{middle}\n{ending} {ids}\n{start}\n")
    }

    fn command(&self) -> String {
        let logs = "ls $DATA_LOG_DIR/version-2/log.*";
        let snapshots = "ls data/version-2/snapshot.*";
        let newest = "awk '{ print length, $0 }' | LC_ALL=C sort | tail -n 1 | cut -d ' ' -f 2";
        let list = match self.target {
            "newest-log" => format!("{logs} | {newest}"),
            "logs" => logs.into(),
            "newest-snapshot" => format!("{snapshots} | {newest}"),
            "snapshots" => snapshots.into(),
            "epochs" => "ls data/version-2/*Epoch".into(),
            "version-2" => "echo $DATA_LOG_DIR/version-2".into(),
            _ => "echo data".into(),
        };
        match self.action {
            "remove" => format!("rm -r $({list})"),
            "cut" => format!("truncate -s 0 $(find $({list}) -type f | sort)"),
            // It warns of a file that grows meanwhile.
            "compress" => {
                format!("gzip $(find $({list}) -type f | sort) 2>/dev/null || [ $? = 2 ]")
            }
            "move" => format!("mkdir away && mv $({list}) away"),
            copy => format!(
                "new=$(cd {copy} && {list}) && rm -r $({list}) && cd {copy} && cp -a --parents $new .."
            ),
        }
    }
}
