//! `zabkeeper doctor`: reads the directories of a stopped server, or of all members of an ensemble.
//! Reports their content and the damage, foresees the result of a start, and proposes repairs that
//! lose no acknowledged data. Java has nothing like it. `docs/TOOLS.md` lists the findings and the
//! repairs.
//!
//! It does not guess the result of a start: [`trial`] runs the server's own recovery over a disk
//! that keeps all changes in memory.

mod contents;
mod cut;
mod diagnosis;
mod displaced;
mod ensemble;
mod examine;
mod failure;
mod finding;
mod histories;
mod last_log;
mod misnamed;
mod older_files;
mod others;
mod outline;
mod repair;
mod report;
mod server;
mod server_directories;
mod set_aside;
mod shell;
mod stray;
mod trial;
mod voters;
mod watched_disk;

#[cfg(test)]
mod tests;

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use self::diagnosis::Diagnosis;
use self::finding::Severity;
use self::server_directories::ServerDirectories;
use super::command_line::CommandLine;
use super::confirmation::confirm;
use super::user_process::User;
use crate::common::config::SystemProperties;
use crate::common::os::exit_code::ExitCode;

const USAGE: &str = "\
Usage: zabkeeper doctor [OPTION...] DATADIR[:DATALOGDIR] | CONF ...

Reads the directories of a stopped server, or those of all members of an ensemble. Says what is there, what
a start would do, what is damaged, and how to repair it without losing acknowledged data.

  --conf CONF      a zoo.cfg, which names the directories and the settings; CONF alone does it, too
  --json           print JSON
  --set-aside      move what a server does not need into a dated folder beside it, after confirmation
  --others-serve   with --set-aside, for a single member: the others serve without it, so it may be emptied
  --yes            confirm without a prompt
  --no-tree        do not build the tree: takes little memory, but compares no digests

Without --set-aside nothing is changed. The exit code is 0 if all is well, 1 if something is damaged, 2 for
wrong arguments, and 5 if nothing is damaged, but acknowledged transactions may be missing.
";

/// The number of times that `--set-aside` checks again.
const ROUNDS_MAX: usize = 5;

/// The options.
#[derive(Debug, Clone, Copy, Default)]
struct Options {
    is_json: bool,
    sets_aside: bool,
    others_serve: bool,
    is_confirmed: bool,
    builds_no_tree: bool,
}

/// Runs the tool.
pub fn run(args: impl IntoIterator<Item = String>) -> ExitCode {
    let CommandLine { system, arguments: args, refusal, .. } = CommandLine::read(args);
    if let Some(error) = refusal {
        eprintln!("{error}");
        return ExitCode::InvalidInvocation;
    }
    if args.iter().any(|arg| ["--help", "-h"].contains(&arg.as_str())) {
        return print(USAGE, ExitCode::ExecutionFinished);
    }
    let (options, places) = match parse(&args, &system) {
        Ok(parsed) => parsed,
        Err(error) => {
            eprintln!("{error}\n\n{}", USAGE.trim_end());
            return ExitCode::InvalidInvocation;
        }
    };
    let mut diagnosis = Diagnosis::make(places);
    let mut folders = Vec::new();
    // Without some files others may turn out not to be needed, either.
    for _ in 0..ROUNDS_MAX {
        let again = set_aside(&diagnosis, options).and_then(|moved| {
            let is_done = moved.is_empty();
            folders.extend(moved);
            Ok(if is_done { None } else { Some(parse(&args, &system)?.1) })
        });
        match again {
            Ok(None) => break,
            Ok(Some(places)) => diagnosis = Diagnosis::make(places),
            Err(error) => {
                eprintln!("{error}");
                return ExitCode::UnexpectedError;
            }
        }
    }
    folders.dedup();
    let text = if options.is_json {
        let mut json = report::json(&diagnosis);
        if let Some(json) = json.as_object_mut().filter(|_| options.sets_aside) {
            let folders = folders.iter().map(|folder| folder.to_string_lossy());
            json.insert("movedInto".to_owned(), folders.collect());
        }
        format!("{json:#}\n")
    } else if options.sets_aside {
        report::text(&diagnosis) + &what_was_moved(&folders, diagnosis.severity())
    } else {
        report::text(&diagnosis)
    };
    let code = match diagnosis.severity() {
        Severity::Note => ExitCode::ExecutionFinished,
        Severity::Doubt => ExitCode::DoubtfulData,
        Severity::Damage => ExitCode::UnexpectedError,
    };
    print(&text, code)
}

/// The result of `--set-aside`, for people.
fn what_was_moved(folders: &[PathBuf], left: Severity) -> String {
    let names: Vec<String> = folders.iter().map(|folder| folder.display().to_string()).collect();
    let moved = match names.as_slice() {
        [] => "Nothing was moved, because the server may need all files".to_owned(),
        names => format!("What the server does not need is now in {}", names.join(" and ")),
    };
    let rest = match left {
        Severity::Note => "",
        Severity::Doubt | Severity::Damage => ". The rest is left to you: see \"what to do\"",
    };
    format!("{moved}{rest}.\n")
}

/// Prints a text. A failure to write is an error, but a closed pipe (`| head`) is not.
fn print(text: &str, code: ExitCode) -> ExitCode {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            eprintln!("standard output: {error}");
            ExitCode::UnexpectedError
        }
        _ => code,
    }
}

/// Reads the arguments. Errors are texts for the user.
fn parse(
    args: &[String],
    system: &SystemProperties,
) -> Result<(Options, Vec<ServerDirectories>), String> {
    let (mut options, mut places) = (Options::default(), Vec::new());
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        match arg.as_str() {
            "--json" => options.is_json = true,
            "--set-aside" => options.sets_aside = true,
            "--others-serve" => options.others_serve = true,
            "--yes" => options.is_confirmed = true,
            "--no-tree" => options.builds_no_tree = true,
            "--conf" => {
                let file = args.next().ok_or("--conf needs a file")?;
                places.push(ServerDirectories::of_configuration(file, system)?);
            }
            option if option.starts_with('-') => return Err(format!("Unknown option: {option}")),
            file if Path::new(file).is_file() => {
                places.push(ServerDirectories::of_configuration(file, system)?)
            }
            directory => places.push(ServerDirectories::of_argument(directory)),
        }
    }
    if places.is_empty() {
        return Err("Which directory?".to_owned());
    }
    if options.builds_no_tree {
        places.iter_mut().for_each(|place| place.why_no_tree = Some("--no-tree".to_owned()));
    }
    if options.is_json && options.sets_aside && !options.is_confirmed {
        return Err(
            "--json --set-aside needs --yes: the prompt would be mixed into the JSON".to_owned()
        );
    }
    Ok((options, places))
}

/// Moves the files that are not needed, after confirmation. Returns the folders with them; none
/// without `--set-aside`.
fn set_aside(diagnosis: &Diagnosis, options: Options) -> Result<Vec<PathBuf>, String> {
    let mut files = Vec::new();
    for (server, verdict) in diagnosis.servers.iter().filter(|_| options.sets_aside) {
        // With several servers the comparison decides, not a promise.
        let others_serve = options.others_serve && diagnosis.ensemble.is_none();
        let found = set_aside::plan(server, &verdict.repairs, others_serve);
        let name = server.place.name();
        match server.contents.user_process.filter(|_| !found.is_empty()) {
            Some(User::Certain(process)) => {
                return Err(format!(
                    "{name} is in use by process {process}; stop that server first"
                ));
            }
            Some(User::Possible(process)) => {
                return Err(format!(
                    "{name} may be in use by process {process}, a server of another user; stop it, or run \
                     this as that user or root, who can see its directories"
                ));
            }
            None => {}
        }
        files.extend(found);
    }
    if files.is_empty() {
        return Ok(files);
    }
    if !options.is_confirmed {
        let names: Vec<String> = files.iter().map(|file| format!("  {}", file.display())).collect();
        let plan = format!(
            "{}\nThese files move into a folder set-aside-DATE beside them:\n{}\n",
            report::text(diagnosis),
            names.join("\n")
        );
        print(&plan, ExitCode::ExecutionFinished);
        confirm()?;
    }
    set_aside::move_files(&files).map_err(|error| error.to_string())
}
