//! A directory with files, commands that either implementation runs there, and the transcript of
//! the results.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, UNIX_EPOCH};

use tempfile::TempDir;

use crate::support::server::{Target, java_command, java_home, targets};

/// The subcommands and Java's classes.
const CLASSES: [(&str, &str); 6] = [
    ("txn-log-toolkit", "org.apache.zookeeper.server.persistence.TxnLogToolkit"),
    ("snapshot-formatter", "org.apache.zookeeper.server.SnapshotFormatter"),
    ("snapshot-comparer", "org.apache.zookeeper.server.SnapshotComparer"),
    ("snapshot-recursive-summary", "org.apache.zookeeper.server.SnapshotRecursiveSummary"),
    ("purge-txn-log", "org.apache.zookeeper.server.PurgeTxnLog"),
    ("four-letter-word", "org.apache.zookeeper.client.FourLetterWordMain"),
];

/// A command line, and the input that is typed while it runs.
pub struct Line {
    tokens: Vec<String>,
    input: String,
    /// Java ends with a stack trace, we with a message of our own.
    is_trace: bool,
}

/// A command line.
pub fn run(line: &str) -> Line {
    let tokens = line.split(' ').map(|token| if token == "''" { "" } else { token }.to_owned());
    Line { tokens: tokens.collect(), input: String::new(), is_trace: false }
}

impl Line {
    /// The user's answers.
    pub fn typing(mut self, input: &str) -> Line {
        self.input = input.to_owned();
        self
    }

    /// Java ends with a stack trace.
    pub fn fails(mut self) -> Line {
        self.is_trace = true;
        self
    }
}

/// The files that the commands find.
pub type Files = Vec<(String, Vec<u8>)>;

/// A file of `tests/`.
pub fn stored(path: &str) -> Vec<u8> {
    fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(path)).unwrap()
}

/// When all files were changed, since 1970: 2026-07-04T03:02:01Z.
const AGE: Duration = Duration::from_secs(1_783_134_121);

/// A fresh directory with these files.
pub fn directory(files: &Files) -> TempDir {
    let dir = TempDir::with_prefix("zabkeeper tools ").unwrap();
    for (name, bytes) in files {
        let path = dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let mut file = File::create(path).unwrap();
        file.write_all(bytes).unwrap();
        file.set_modified(UNIX_EPOCH + AGE).unwrap();
    }
    dir
}

/// Runs one of our tools there.
pub fn zabkeeper(dir: &Path, line: &Line) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
    command.args(&line.tokens);
    output(command, dir, line)
}

/// Runs Java's there.
pub fn java(dir: &Path, line: &Line) -> Output {
    let mut command = java_command(java_home().unwrap());
    command.arg("-Dzk.log.level=off");
    let (tool, args) = line.tokens.split_first().unwrap();
    let class = CLASSES.iter().find(|(name, _)| name == tool).unwrap().1;
    command.arg(class).args(args);
    output(command, dir, line)
}

fn output(mut command: Command, dir: &Path, line: &Line) -> Output {
    let mut child = command
        .current_dir(dir)
        // Not UTC, so that mistakes show; in summer and in winter.
        .env("TZ", "America/New_York")
        .env("LC_ALL", "C.UTF-8")
        .env_remove("JVMFLAGS")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    // A tool that asks nothing may have ended.
    let _ = child.stdin.take().unwrap().write_all(line.input.as_bytes());
    child.wait_with_output().unwrap()
}

/// Runs the commands one after the other in one directory and compares the transcript with Java's.
pub fn check(name: &str, files: &Files, lines: &[Line]) {
    let path =
        Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/tools/expected/{name}.txt"));
    let ours = transcript(files, lines, zabkeeper);
    if targets().contains(&Target::Java) {
        let theirs = transcript(files, lines, java);
        if std::env::var_os("ZABKEEPER_BLESS").is_some() {
            fs::write(&path, &theirs).unwrap();
        }
        compare(name, &theirs, &ours);
    }
    compare(name, &fs::read_to_string(path).unwrap_or_default(), &ours);
}

/// Fails with the first lines that differ.
pub fn compare(name: &str, want: &str, got: &str) {
    if want == got {
        return;
    }
    let differing = want.lines().zip(got.lines()).take_while(|(a, b)| a == b).count();
    let from = |text: &str| -> String {
        let lines = text.lines().skip(differing.saturating_sub(5)).take(12);
        lines.map(|line| format!("  {line}\n")).collect()
    };
    panic!("{name}, line {}:\nJava:\n{}\nhere:\n{}", differing + 1, from(want), from(got));
}

fn transcript(files: &Files, lines: &[Line], run: fn(&Path, &Line) -> Output) -> String {
    let dir = directory(files);
    let mut text = String::new();
    let mut before = content(dir.path());
    for line in lines {
        let output = run(dir.path(), line);
        writeln!(text, "$ {}", line.tokens.join(" ")).unwrap();
        writeln!(text, "exit code {}", output.status.code().unwrap()).unwrap();
        put_stream(&mut text, "|", &output.stdout, dir.path());
        if line.is_trace {
            let stderr = String::from_utf8_lossy(&output.stderr);
            assert!(!stderr.contains("panicked"), "{stderr}");
            let said = if stderr.trim().is_empty() { "nothing" } else { "what went wrong" };
            writeln!(text, "! ({said})").unwrap();
        } else {
            put_stream(&mut text, "!", &output.stderr, dir.path());
        }
        let after = content(dir.path());
        for (path, bytes) in &after {
            if before.get(path) != Some(bytes) {
                let checksum = simd_adler32::adler32(&bytes.as_slice());
                writeln!(text, "+ {} {} {checksum:08x}", path.display(), bytes.len()).unwrap();
            }
        }
        for path in before.keys().filter(|path| !after.contains_key(*path)) {
            writeln!(text, "- {}", path.display()).unwrap();
        }
        before = after;
    }
    without_parts_of_multis(&text)
}

/// Java 3.9.4 prints their bytes, and zabkeeper decodes them. An ACL there continues on the next line.
fn without_parts_of_multis(transcript: &str) -> String {
    let (mut text, mut is_in_multi) = (String::new(), false);
    for line in transcript.split_inclusive('\n') {
        if is_in_multi && line.starts_with("| ],") {
            continue;
        }
        let multi = line.split_once(" multi ").filter(|(start, _)| start.contains(" zxid 0x"));
        is_in_multi = multi.is_some();
        match multi {
            Some((start, _)) => writeln!(text, "{start} multi …").unwrap(),
            None => text.push_str(line),
        }
    }
    text
}

/// All files, without the zeros that they may be padded with.
fn content(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    let mut dirs = vec![dir.to_owned()];
    while let Some(next) = dirs.pop() {
        for entry in fs::read_dir(next).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                dirs.push(path);
                continue;
            }
            let mut bytes = fs::read(&path).unwrap();
            bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1));
            files.insert(path.strip_prefix(dir).unwrap().to_owned(), bytes);
        }
    }
    files
}

/// Adds a stream line by line, with what differs from run to run masked and control characters
/// visible. Another last character than a newline is seen.
fn put_stream(text: &mut String, mark: &str, bytes: &[u8], dir: &Path) {
    let stream = String::from_utf8_lossy(bytes).replace(dir.to_str().unwrap(), "DIRECTORY");
    // Log lines of Java where its configuration cannot be silenced; the option that is ours.
    let is_left_out = |line: &&str| line.contains(" [myid:") || line.starts_with("    --verify ");
    let mut lines: Vec<&str> =
        stream.split_inclusive('\n').filter(|line| !is_left_out(line)).collect();
    // Java removes files in the order of the directory.
    let is_removal = |line: &str| line.starts_with("Removing file: ");
    lines.chunk_by_mut(|a, b| is_removal(a) && is_removal(b)).for_each(<[&str]>::sort_unstable);
    for line in lines {
        let (line, end) = line.strip_suffix('\n').map_or((line, "$"), |line| (line, ""));
        let line = mask_timestamp(&mask_duration(line));
        let shown: String = line
            .chars()
            .map(|c| if c.is_control() { c.escape_default().to_string() } else { c.to_string() })
            .collect();
        writeln!(text, "{}", format!("{mark} {shown}{end}").trim_end()).unwrap();
    }
}

/// `in 0.0123 seconds`
fn mask_duration(line: &str) -> String {
    let Some(before) = line.strip_suffix(" seconds") else { return line.to_owned() };
    let number = before.rfind(' ').unwrap() + 1;
    format!("{}N seconds", &before[..number])
}

/// `"timestamp":1797529606855}`
fn mask_timestamp(line: &str) -> String {
    const KEY: &str = "\"timestamp\":";
    let Some((before, remainder)) = line.split_once(KEY) else { return line.to_owned() };
    let remainder = remainder.trim_start_matches(|c: char| c.is_ascii_digit());
    format!("{before}{KEY}N{remainder}")
}
