//! Replaces the words `leader` and `follower` in a command line by ids.
//!
//! A node that is stopped or paused has no role. So a command that stops or pauses one by such a word
//! notes the word in the node's file `named`, where `start` and `resume` look for it.

use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::args::{Command, Kinds, SEPARATORS, names_role, tokens};
use super::directory::{self, Directory};
use super::error::{Result, refused};
use super::model::{Cluster, NodeId};
use super::plan;
use super::probe::Probe;

const NAMED: &str = "named";
/// For commands without `--wait`.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// What a command does to the nodes that it names.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Halts,
    Revives,
    Other,
}

struct Resolver<'a> {
    dir: &'a Directory,
    usage: Use,
    timeout: Duration,
    /// A word means one node in the whole line, even if the roles change meanwhile.
    known: Vec<(String, NodeId)>,
}

/// Waits for an election, if there is one.
pub(super) fn resolve(dir: &Directory, command: &mut Command) -> Result {
    let usage = match command {
        Command::Stop(_) | Command::Kill(_) | Command::Pause(_) => Use::Halts,
        Command::Start { fresh: false, .. } | Command::Resume(_) => Use::Revives,
        _ => Use::Other,
    };
    let (timeout, texts, kinds) = names_in(command);
    let mut resolver = Resolver { dir, usage, timeout, known: Vec::new() };
    for text in texts {
        *text = resolver.replace_in(text)?;
    }
    for choice in kinds.into_iter().flat_map(|kinds| kinds.java.iter_mut().chain(&mut kinds.ours)) {
        for word in std::mem::take(&mut choice.roles) {
            choice.ids.get_or_insert_default().push(resolver.id_of(&word)?);
        }
    }
    Ok(())
}

/// How long a command waits, the arguments that have its ids, and its `--java` and `--ours`.
fn names_in(command: &mut Command) -> (Duration, &mut [String], Option<&mut Kinds>) {
    match command {
        Command::Start { fresh: false, nodes, kinds, .. }
        | Command::Restart { nodes, kinds }
        | Command::Roll { nodes, kinds }
        | Command::Add { nodes, kinds }
        | Command::Replace { nodes, kinds } => (nodes.wait.timeout(), &mut nodes.ids, Some(kinds)),
        Command::Stop(nodes)
        | Command::Kill(nodes)
        | Command::Pause(nodes)
        | Command::Resume(nodes)
        | Command::Remove(nodes)
        | Command::Role(nodes) => (nodes.wait.timeout(), &mut nodes.ids, None),
        Command::Partition { sides, wait } => (wait.timeout(), sides, None),
        Command::Logs { ids, .. } => (ELECTION_TIMEOUT, ids, None),
        Command::Trace(args) => (ELECTION_TIMEOUT, &mut args.ids, None),
        Command::Cli { arguments } => {
            // The shell's command may be one argument, with these words in it.
            let is_id = |it: &str| names_role(it) || it.parse::<NodeId>().is_ok();
            let first = arguments.first_mut().filter(|first| tokens(first).all(is_id));
            (ELECTION_TIMEOUT, first.map(std::slice::from_mut).unwrap_or_default(), None)
        }
        _ => (ELECTION_TIMEOUT, &mut [], None),
    }
}

impl Resolver<'_> {
    fn replace_in(&mut self, text: &str) -> Result<String> {
        let is_separator = |c: char| c == '/' || SEPARATORS.contains(&c);
        let mut replaced = String::new();
        for piece in text.split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator);
            match names_role(word) {
                true => replaced += &piece.replace(word, &self.id_of(word)?.to_string()),
                false => replaced += piece,
            }
        }
        Ok(replaced)
    }

    fn id_of(&mut self, word: &str) -> Result<NodeId> {
        let word = word.to_ascii_lowercase();
        if let Some((_, id)) = self.known.iter().find(|(known, _)| *known == word) {
            return Ok(*id);
        }
        let cluster = self.dir.load()?;
        let id = match self.usage {
            Use::Revives => self.halted_as(&cluster, &word)?,
            Use::Halts | Use::Other => self.await_role(&cluster, &word)?,
        };
        if self.usage == Use::Halts {
            directory::write(self.dir.node(id).join(NAMED), &word)?;
        }
        eprintln!("The {word} is node {id}");
        self.known.push((word, id));
        Ok(id)
    }

    /// The latest of the nodes that are stopped or paused by this word.
    fn halted_as(&self, cluster: &Cluster, word: &str) -> Result<NodeId> {
        let active = super::probe::active(self.dir, cluster);
        let named_at = |id: NodeId| {
            let file = self.dir.node(id).join(NAMED);
            fs::read_to_string(&file).ok().filter(|named| named == word)?;
            Some((fs::metadata(file).ok()?.modified().ok()?, id))
        };
        let halted = cluster.ids().into_iter().filter(|id| !active.contains(id));
        let latest = halted.filter_map(named_at).max().map(|(_, id)| id);
        latest.ok_or_else(|| {
            refused(format!("no node is stopped or paused as the {word}: name its id"))
        })
    }

    fn await_role(&self, cluster: &Cluster, word: &str) -> Result<NodeId> {
        let probe = Probe::new(self.dir, cluster)?;
        let ensemble = probe.ensemble(cluster);
        let deadline = Instant::now() + self.timeout;
        loop {
            let has_role = |id: &NodeId| ensemble.ask(*id).is_ok_and(|state| state.role() == word);
            let found = match word {
                "leader" => ensemble.leader(),
                _ => cluster.ids().into_iter().find(has_role),
            };
            let may_come = plan::has_majority(cluster, &probe.active(cluster))
                && (word == "leader" || cluster.voters().count() > 1);
            match found {
                Some(id) => return Ok(id),
                None if may_come && Instant::now() < deadline => sleep(POLL_INTERVAL),
                None => return Err(refused(format!("there is no {word} now; see `status`"))),
            }
        }
    }
}
