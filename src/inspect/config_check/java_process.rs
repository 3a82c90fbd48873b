//! `JavaProcess`: what the system shows of a running Java server.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::release_defaults::{ReleaseLine, release_of_jar};
use crate::common::config::jvm_flags::JvmFlags;
use crate::common::os::procfs::{self, Process};
use crate::common::text::properties;
use crate::persistence::FileContent;
use crate::persistence::real_disk::RealDisk;

/// A real configuration is shorter.
const CONFIGURATION_BYTES_MAX: u64 = 1 << 20;

pub(super) struct JavaProcess {
    pub(super) id: u32,
    /// By the name of its jar.
    pub(super) release: Option<ReleaseLine>,
    /// From its arguments, their files, and the variables that a JVM reads.
    pub(super) flags: JvmFlags,
    pub(super) environment: BTreeMap<String, String>,
    /// Its working directory; empty if that is hidden.
    pub(super) directory: PathBuf,
    /// The keys of the configuration file that its arguments name.
    pub(super) keys: BTreeMap<String, String>,
    /// Whether that file was written after its start, so that it may have read other keys.
    pub(super) has_file_changed: bool,
    /// The files that it writes, but for standard output and standard error.
    pub(super) written_files: BTreeSet<PathBuf>,
    /// What could not be read, and why.
    pub(super) unread: Vec<String>,
}

impl JavaProcess {
    /// Reads a server's process; `None` if it is no JVM.
    pub(super) fn read(id: u32) -> Option<JavaProcess> {
        let process = Process::with_id(id);
        let arguments = split(process.text("cmdline").as_bytes());
        let (program, arguments) = arguments.split_first()?;
        let is_main = |argument: &String| argument.starts_with("org.apache.zookeeper.server.");
        if !Path::new(program).ends_with("java") && !arguments.iter().any(is_main) {
            return None;
        }
        let mut unread = Vec::new();
        let (variables, directory) = private_parts(&process).unwrap_or_else(|error| {
            unread.push(format!(
                "its environment and its open files: {error}. Run this as its user, or as root"
            ));
            (Vec::new(), PathBuf::new())
        });
        let pairs = variables.iter().filter_map(|variable| variable.split_once('='));
        let environment = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let (flags, errors) = JvmFlags::of_jvm(arguments, &environment, &directory);
        unread.extend(errors.iter().map(ToString::to_string));
        let keys = arguments.last().and_then(|file| keys_of(&directory.join(file)));
        let (keys, written_files) = (keys.unwrap_or_default(), written_files(&process));
        let has_file_changed =
            arguments.last().and_then(|file| is_newer(&directory.join(file), &process))
                == Some(true);
        Some(JavaProcess {
            id,
            release: release(&process, arguments),
            flags,
            environment,
            directory,
            keys,
            has_file_changed,
            written_files,
            unread,
        })
    }
}

/// An open file has its real name, also if the class path has a wildcard or a link.
fn release(process: &Process, arguments: &[String]) -> Option<ReleaseLine> {
    let mut open = process.descriptors().into_iter().flatten().flat_map(fs::read_link);
    open.find_map(|file| release_of_jar(file.to_str()?.trim_end_matches(" (deleted)")))
        .or_else(|| arguments.iter().flat_map(|it| it.split(':')).find_map(release_of_jar))
}

/// Only the same user and root may read these.
fn private_parts(process: &Process) -> io::Result<(Vec<String>, PathBuf)> {
    Ok((split(&fs::read(process.path("environ"))?), fs::read_link(process.path("cwd"))?))
}

fn is_newer(file: &Path, process: &Process) -> Option<bool> {
    // Both times are rounded to ticks of 10 ms. A JVM takes longer than this to reach its file.
    const MARGIN_S: f64 = 0.05;
    let uptime_s: f64 = procfs::text(&procfs::path("uptime")).split(' ').next()?.parse().ok()?;
    let age = fs::metadata(file).ok()?.modified().ok()?.elapsed().ok()?;
    Some(uptime_s - age.as_secs_f64() > process.stat()?.started as f64 / 100.0 + MARGIN_S)
}

fn split(bytes: &[u8]) -> Vec<String> {
    String::from_utf8_lossy(bytes).split_terminator('\0').map(str::to_owned).collect()
}

fn keys_of(file: &Path) -> Option<BTreeMap<String, String>> {
    fs::metadata(file).ok().filter(|it| it.is_file() && it.len() <= CONFIGURATION_BYTES_MAX)?;
    properties::load(&fs::read(file).ok()?).ok()
}

fn written_files(process: &Process) -> BTreeSet<PathBuf> {
    // The link has the rights with which the file was opened. Java opens its logs for writing only.
    let is_written = |link: &PathBuf| {
        link.is_file() && fs::symlink_metadata(link).is_ok_and(|link| link.mode() & 0o600 == 0o200)
    };
    let links = process.descriptors().into_iter().flatten().filter(is_written);
    let links = links.filter(|link| !link.ends_with("1") && !link.ends_with("2"));
    links.filter(|link| !is_txn_log(link)).filter_map(|link| fs::read_link(link).ok()).collect()
}

/// One that was moved out of its directory must not be taken for a log of text.
fn is_txn_log(file: &Path) -> bool {
    matches!(FileContent::of(&RealDisk, file), Ok(FileContent::Log))
}
