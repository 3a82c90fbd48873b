//! `compare protocol`: compares the election and Zab, message by message.

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser};

use super::report::{publish, write};
use crate::cluster::Release;
use crate::common::text::shell;
use crate::compare::launch::Implementation;
use crate::compare::launch::side::SideInfo;
use crate::compare::launch::side_spec::ServerSpec;
use crate::compare::protocol::{
    Entry, Mode, Pairing, Ports, Recording, STORIES, Story, Verdict, compare, play,
};
use crate::compare::report::{Difference, Report, Row, Sequence, page};

/// Options of `protocol`.
#[derive(Debug, Clone, Args)]
pub struct ProtocolArgs {
    /// Reference: `java[:HOME]`, or `zabkeeper[:BINARY]`, which runs with failover=java.
    #[arg(long, default_value = "java")]
    pub left: ServerSpec,
    /// Server to compare with it; zabkeeper runs with failover=java, and with its defaults.
    #[arg(long, default_value = "zabkeeper")]
    pub right: ServerSpec,
    /// Play only these stories, separated by commas.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', value_parser = story_names())]
    pub story: Vec<String>,
    /// Write the result as JSON to this file; "-" is standard output.
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
    /// Write a page that draws the messages of both sides.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
}

/// The kind of the rows in a report.
const KIND: &str = "protocol";
/// Further differences of a story are only counted and drawn.
const LISTED_MAX: usize = 10;

fn story_names() -> PossibleValuesParser {
    PossibleValuesParser::new(STORIES.iter().map(|it| PossibleValue::new(it.name).help(it.about)))
}

/// Returns true if all differences are explained.
pub(super) fn run(args: &ProtocolArgs) -> Result<bool> {
    let left = implementation(&args.left)?;
    let right = implementation(&args.right)?;
    let mut sides = Vec::from_iter(modes(&left).take(1));
    sides.extend(modes(&right));
    let mut report = Report::begin(SideInfo::started(&left), SideInfo::started(&right));
    let is_chosen =
        |story: &&Story| args.story.is_empty() || args.story.iter().any(|it| it == story.name);
    let can_trace = is_traceable(&left)? && is_traceable(&right)?;
    for story in STORIES.iter().filter(is_chosen) {
        if !can_trace {
            report.rows.push(Row {
                kind: KIND.into(),
                name: story.name.into(),
                skipped: "needs ZooKeeper 3.8.2 or later, on Java 9 or later".into(),
                ..Row::default()
            });
            continue;
        }
        eprintln!("{}: {}", story.name, story.about);
        let begun = Instant::now();
        let mut others = play_all(story, &sides)?;
        let reference = others.remove(0);
        check_reference(story, &reference)
            .with_context(|| format!("{}, story {}", args.left, story.name))?;
        let took_ms = begun.elapsed().as_millis() as u64;
        report.took_ms += took_ms;
        for other in &others {
            let row = Row {
                kind: KIND.into(),
                name: format!("{}{}", story.name, suffix(other.mode)),
                about: story.about.into(),
                took_ms: took_ms / others.len() as u64,
                ..Row::default()
            };
            let pairs = compare(&reference, other);
            add(&mut report, row, story, &pairs, other.failure.as_deref(), &replay(args, story));
        }
    }
    report.list_deliberate();
    if let Some(path) = &args.html {
        write(path, &page(&report, None))?;
    }
    publish(&report, args.json.as_deref())
}

fn implementation(spec: &ServerSpec) -> Result<Implementation> {
    let why = || format!("{spec}: this comparison needs servers that it starts: java or zabkeeper");
    spec.implementation()?.with_context(why)
}

/// Whether all messages of this server would pass the relay.
fn is_traceable(implementation: &Implementation) -> Result<bool> {
    let Implementation::Java(java) = implementation else { return Ok(true) };
    Ok(java.release().is_none_or(|release| release >= Release(3, 8, 2))
        && java.reads_hosts_file()?)
}

fn modes(implementation: &Implementation) -> impl Iterator<Item = (&Implementation, Mode)> {
    let modes: &[Mode] = match implementation {
        Implementation::Java(_) => &[Mode::Java],
        Implementation::Zabkeeper { .. } => &[Mode::JavaFailover, Mode::QuickFailover],
    };
    modes.iter().map(move |mode| (implementation, *mode))
}

fn suffix(mode: Mode) -> &'static str {
    match mode {
        Mode::Java => "",
        Mode::JavaFailover => ", failover=java",
        Mode::QuickFailover => ", by default",
    }
}

fn replay(args: &ProtocolArgs, story: &Story) -> String {
    let [left, right] =
        [&args.left, &args.right].map(|side| shell::quote(side.to_string().as_ref()));
    format!("zabkeeper compare protocol --left {left} --right {right} --story {}", story.name)
}

/// Plays the story on all sides at the same time.
fn play_all(story: &Story, sides: &[(&Implementation, Mode)]) -> Result<Vec<Recording>> {
    let ports = &Ports::claim()?;
    std::thread::scope(|scope| {
        let threads = Vec::from_iter(sides.iter().zip(0..).map(|((server, mode), network)| {
            scope.spawn(move || play(story, server, *mode, ports, network))
        }));
        let joined = threads.into_iter().map(|thread| thread.join());
        joined.map(|result| result.map_err(|_| anyhow!("a thread has died"))?).collect()
    })
}

/// Two sides that fail in the same way must not pass.
fn check_reference(story: &Story, reference: &Recording) -> Result<()> {
    if let Some(failure) = &reference.failure {
        bail!("{failure}");
    }
    for kind in story.shows {
        let mut messages = reference.steps.iter().flat_map(|step| &step.messages);
        ensure!(messages.any(|message| message.content.kind == *kind), "nobody has sent {kind}");
    }
    Ok(())
}

fn add(
    report: &mut Report,
    mut row: Row,
    story: &Story,
    pairs: &[Pairing],
    failure: Option<&str>,
    replay: &str,
) {
    let blank = Difference {
        kind: row.kind.clone(),
        name: row.name.clone(),
        replay: replay.to_owned(),
        ..Difference::default()
    };
    let mut found = Vec::from_iter(failure.map(|failure| Difference {
        operation: "the story ends early".into(),
        right: failure.to_owned(),
        ..blank.clone()
    }));
    for (number, step) in story.steps.iter().enumerate() {
        for pair in pairs.iter().filter(|pair| pair.step == number) {
            match pair.verdict() {
                Verdict::Same => row.same += 1,
                Verdict::Timing => {}
                Verdict::Deliberate => row.deliberate += 1,
                Verdict::Different => found.push(Difference {
                    operation: step.to_string(),
                    left: described(pair.left.as_ref(), pair.right.as_ref()),
                    right: described(pair.right.as_ref(), pair.left.as_ref()),
                    ..blank.clone()
                }),
            }
        }
    }
    row.different = found.len() as u64;
    row.operations = row.same + row.deliberate + row.different;
    report.differences.extend(found.into_iter().take(LISTED_MAX));
    report.sequences.push(Sequence::of(&row.name, story, pairs));
    report.rows.push(row);
}

fn described(entry: Option<&Entry>, other: Option<&Entry>) -> String {
    let Some(entry) = entry else { return "no such message at this place".to_owned() };
    let head = format!("{} -> {} {}", entry.message.from, entry.message.to, entry.content.kind);
    format!("{head}\n{}", entry.details_beside(other).join("\n"))
}
