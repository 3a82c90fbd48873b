//! Tells the binary its commit, its date and its kind of build.
//!
//! Each run of this script makes cargo compile the crate again. So a debug build looks at git only
//! when the sources have changed, and names the commit of that moment. A release build also looks
//! after each commit.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};
use std::{env, fs};

/// What the binary is made of. With a change in these the commit is called dirty.
const SOURCES: [&str; 4] = ["src", "build.rs", "Cargo.toml", "Cargo.lock"];
/// `git archive` writes the hash and the time of its commit into this file.
const ARCHIVE_STAMP: &str = "packaging/commit";
const HASH_DIGITS: usize = 12;

struct Commit {
    hash: String,
    /// Since 1970.
    seconds: Option<i64>,
    is_dirty: bool,
}

fn main() {
    SOURCES.iter().chain([&ARCHIVE_STAMP]).for_each(|path| watch(Path::new(path)));
    let commit = named_commit().or_else(archive_commit).or_else(git_commit).or_else(cargo_commit);
    let suffix = commit.as_ref().map_or(String::new(), |commit| {
        format!("-g{}{}", commit.hash, if commit.is_dirty { "-dirty" } else { "" })
    });
    println!("cargo::rustc-env=ZABKEEPER_COMMIT_SUFFIX={suffix}");

    // SOURCE_DATE_EPOCH makes builds reproducible; else the commit's time; else now.
    let seconds = variable("SOURCE_DATE_EPOCH")
        .and_then(|text| text.trim().parse().ok())
        .or_else(|| commit?.seconds)
        .unwrap_or_else(now);
    println!("cargo::rustc-env=ZABKEEPER_BUILT_ON={}", format_utc(seconds));
    println!("cargo::rustc-env=ZABKEEPER_BUILD={}", kind_of_build());
}

/// Cargo's profile, and what it means for speed.
fn kind_of_build() -> String {
    // Cargo names the profile only in this path, which ends with `PROFILE/build/…`.
    let out = env::var("OUT_DIR").unwrap_or_default();
    let profile = out.rsplit('/').skip_while(|part| *part != "build").nth(1);
    let is_guided = env::var("CARGO_ENCODED_RUSTFLAGS").is_ok_and(|it| it.contains("profile-use"));
    match profile.unwrap_or("unknown") {
        "debug" => "debug (not optimised)",
        "release" => "release (quick to compile)",
        "dist" if is_guided => "dist (fully optimised, profile-guided)",
        "dist" => "dist (fully optimised)",
        other => other,
    }
    .to_owned()
}

/// The commit of a copy without `.git`, such as the one in a container's build.
fn named_commit() -> Option<Commit> {
    let text = variable("ZABKEEPER_BUILD_COMMIT").filter(|text| !text.is_empty())?;
    let commit = parse_commit(&text);
    if commit.is_none() {
        println!("cargo::error=ZABKEEPER_BUILD_COMMIT needs {HASH_DIGITS} or more hex digits");
    }
    commit
}

fn archive_commit() -> Option<Commit> {
    parse_commit(&fs::read_to_string(ARCHIVE_STAMP).ok()?)
}

fn git_commit() -> Option<Commit> {
    // Otherwise git would answer for some repository around the sources.
    fs::metadata(".git").ok()?;
    if env::var("PROFILE").is_ok_and(|profile| profile == "release") {
        watch_head();
    }
    let commit = parse_commit(&git(&["log", "-1", "--no-show-signature", "--format=%H %ct"])?)?;
    let changes = git(&[&["status", "--porcelain", "--"], &SOURCES[..]].concat())?;
    Some(Commit { is_dirty: !changes.is_empty(), ..commit })
}

/// The commit of a checkout by `cargo install --git`, which needs no installed git.
fn cargo_commit() -> Option<Commit> {
    fs::metadata(".cargo-ok").ok()?;
    let read = |name: &str| fs::read_to_string(Path::new(".git").join(name.trim())).ok();
    let head = read("HEAD")?;
    parse_commit(&head.strip_prefix("ref: ").and_then(read).unwrap_or(head))
}

/// `HASH` or `HASH SECONDS`.
fn parse_commit(text: &str) -> Option<Commit> {
    let mut parts = text.split_whitespace();
    let hash = parts.next().filter(|hash| hash.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
    let seconds = parts.next().and_then(|seconds| seconds.parse().ok());
    Some(Commit { hash: hash.get(..HASH_DIGITS)?.to_lowercase(), seconds, is_dirty: false })
}

/// Watches all that git writes when `HEAD` comes to mean another commit.
fn watch_head() {
    let path = |name: &str| git(&["rev-parse", "--git-path", name]).map(PathBuf::from);
    let tables =
        git(&["rev-parse", "--git-common-dir"]).map(|dir| Path::new(&dir).join("reftable"));
    [path("HEAD"), path("reftable"), tables].iter().flatten().for_each(|path| watch(path));
    // A packed branch has no file until it moves.
    if let Some(branch) = git(&["symbolic-ref", "-q", "HEAD"]).and_then(|name| path(&name)) {
        branch.ancestors().find(|path| path.exists()).into_iter().for_each(watch);
    }
}

fn watch(path: &Path) {
    // A missing file would count as changed in every build.
    if path.exists() {
        println!("cargo::rerun-if-changed={}", path.display());
    }
}

fn variable(name: &str) -> Option<String> {
    println!("cargo::rerun-if-env-changed={name}");
    env::var(name).ok()
}

fn git(arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    // Hooks set these, possibly for another repository.
    git.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");
    let output = git.arg("--no-optional-locks").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn now() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |elapsed| elapsed.as_secs() as i64)
}

/// `yyyy-MM-dd HH:mm z`, by Howard Hinnant's days-to-civil algorithm.
fn format_utc(seconds: i64) -> String {
    let (days, second) = (seconds.div_euclid(86_400), seconds.rem_euclid(86_400));
    let shifted = days + 719_468;
    let era = shifted.div_euclid(146_097);
    let day_of_era = shifted.rem_euclid(146_097);
    let year_of_era =
        (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month_index = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * month_index + 2) / 5 + 1;
    let month = if month_index < 10 { month_index + 3 } else { month_index - 9 };
    let year = year_of_era + era * 400 + i64::from(month <= 2);
    format!("{year:04}-{month:02}-{day:02} {:02}:{:02} UTC", second / 3600, second % 3600 / 60)
}
