//! Plays the cases on one program.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tempfile::TempDir;
use zabkeeper::compare::launch::Implementation;
use zabkeeper::compare::protocol::Mode;
use zabkeeper::compare::story::{Outcome, Programs, Side, claim_ensemble, parse, play};

use super::cases::Case;

/// In place of the tree of a server that does not serve.
pub const DOWN: &str = "down";

pub struct Player {
    pub program: Implementation,
    /// Cases with the same head share the files of their prologue, which saves most starts.
    prologues: BTreeMap<String, OnceLock<Played>>,
}

pub struct Played {
    pub outcome: Outcome,
    dir: TempDir,
}

impl Player {
    pub fn new(program: Implementation, cases: &[Case]) -> Player {
        let prologues = cases.iter().map(|case| (case.head(), OnceLock::new())).collect();
        Player { program, prologues }
    }

    pub fn play(&self, case: &Case) -> Played {
        let prologue = self.prologues[&case.head()].get_or_init(|| {
            let played = self.play_text(&(case.head() + &case.prologue()));
            assert!(!played.has_failed(), "{}", played.outcome);
            played
        });
        self.play_after(case, prologue, &case.steps())
    }

    /// Begins with the directories that `earlier` has left.
    pub fn play_after(&self, case: &Case, earlier: &Played, steps: &str) -> Played {
        let copy = format!("sh all cp -a '{}'/$ID/*/ .", members_in(earlier.dir.path()).display());
        self.play_text(&format!("{}{copy}\n{steps}", case.head()))
    }

    fn play_text(&self, text: &str) -> Played {
        let dir = TempDir::new().unwrap();
        let is_java = matches!(self.program, Implementation::Java(_));
        let side = Side {
            programs: Programs { own: &self.program, reference: &self.program },
            mode: if is_java { Mode::Java } else { Mode::QuickFailover },
            ensemble: claim_ensemble(true).unwrap(),
            network: Some(1),
            // One step has 700 writes in a row, which take over a minute on a crowded machine.
            timeout: Duration::from_secs(300),
            keep: Some(members_in(dir.path())),
        };
        let run = play(&parse("table", text).unwrap(), &side, &|_, _| {}).unwrap();
        Played { outcome: run.outcome, dir }
    }
}

impl Played {
    pub fn member_dir(&self, id: usize) -> PathBuf {
        members_in(self.dir.path()).join(id.to_string())
    }

    /// A case writes whether or not its servers have started.
    pub fn has_failed(&self) -> bool {
        let failed = self.outcome.0.iter().filter(|seen| seen.has_failed);
        failed.map(|seen| seen.lines.concat()).any(|text| !text.contains("nothing was sent"))
    }

    /// The last tree of each server, such as `/abc`.
    pub fn trees(&self) -> Vec<String> {
        let mut trees = Vec::<String>::new();
        for seen in self.outcome.0.iter().filter(|seen| seen.line.is_none()) {
            let tree = match seen.lines[0].strip_prefix("as at server ") {
                Some(id) => trees[id.parse::<usize>().unwrap() - 1].clone(),
                None if seen.lines[0].starts_with("not read") => DOWN.into(),
                None => {
                    let names = seen.lines.iter().map(|line| line[1..].split(' ').next().unwrap());
                    format!("/{}", String::from_iter(names))
                }
            };
            trees.push(tree);
        }
        trees
    }

    /// The tree with all acknowledged writes.
    pub fn acknowledged(&self) -> String {
        let lines = self.outcome.0.iter().flat_map(|seen| &seen.lines);
        format!("/abc{}", String::from_iter(lines.filter_map(|it| it.strip_prefix("Created /"))))
    }
}

fn members_in(dir: &Path) -> PathBuf {
    dir.join("members")
}

/// A story waits for most of its time, so several run at once.
pub fn map_cases<T: Send + Sync>(cases: &[Case], run: impl Fn(&Case) -> T + Sync) -> Vec<T> {
    let jobs = std::env::var("ZABKEEPER_JOBS").map_or(4, |text| text.parse().unwrap());
    let results = Vec::from_iter(cases.iter().map(|_| OnceLock::new()));
    let next = AtomicUsize::new(0);
    let work = || {
        let indices = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        for index in indices.take_while(|index| *index < cases.len()) {
            results[index].get_or_init(|| run(&cases[index]));
        }
    };
    std::thread::scope(|scope| (0..jobs).for_each(|_| drop(scope.spawn(work))));
    results.into_iter().map(|result| result.into_inner().unwrap()).collect()
}
