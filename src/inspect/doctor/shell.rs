//! Commands for an operator's shell. The doctor prints them in backticks, and the tests run them as
//! they are printed.

use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// Quotes a path as one shell argument.
pub(super) fn quote(path: &Path) -> String {
    let Some(text) = path.to_str().map(str::to_owned) else {
        let bytes = path.as_os_str().as_bytes().iter();
        let escaped: String = bytes.map(|byte| format!("\\{byte:03o}")).collect();
        return format!("\"$(printf '{escaped}')\"");
    };
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-+:,@%=".contains(c);
    match !text.is_empty() && text.chars().all(is_plain) {
        true => text,
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}

/// Several of them.
pub(super) fn quote_all(paths: &[PathBuf]) -> String {
    paths.iter().map(|path| quote(path)).collect::<Vec<_>>().join(" ")
}

/// Moves files or directories into new folders beside them, where no server looks. One command for
/// each directory.
pub(super) fn set_aside(paths: &[PathBuf]) -> Vec<String> {
    let mut dirs: Vec<&Path> = paths.iter().filter_map(|path| path.parent()).collect();
    dirs.dedup();
    let command = |dir: &Path| {
        let here: Vec<PathBuf> =
            paths.iter().filter(|path| path.parent() == Some(dir)).cloned().collect();
        let folder = quote(&dir.join("set-aside-XXXXXX"));
        format!("mv {} \"$(mktemp -d {folder})\"", quote_all(&here))
    };
    dirs.into_iter().map(command).collect()
}

/// Puts data into the place where a server looks for them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Move {
    /// The folder `from` becomes `to`.
    Folder { from: PathBuf, to: PathBuf },
    /// These files get into the folder `to`.
    Files { files: Vec<PathBuf>, to: PathBuf },
}

impl Move {
    /// The commands. What is in the place now is set aside.
    pub(super) fn commands(&self) -> Vec<String> {
        let aside = |to: &PathBuf| match to.exists() {
            true => set_aside(std::slice::from_ref(to)),
            false => Vec::new(),
        };
        let rename = |from: &Path, to: &Path| format!("mv -n {} {}", quote(from), quote(to));
        match self {
            Move::Folder { from, to } if from.starts_with(to) => {
                // Under a name that the doctor finds, in case the commands are interrupted.
                let folder = to.with_extension("found");
                let between = folder.join(to.file_name().unwrap_or_default());
                let mut commands =
                    vec![format!("mkdir {}", quote(&folder)), rename(from, &between)];
                commands.extend(aside(to));
                commands.extend([rename(&between, to), format!("rmdir {}", quote(&folder))]);
                commands
            }
            Move::Folder { from, to } => {
                let mut commands = aside(to);
                commands.push(rename(from, to));
                commands
            }
            Move::Files { files, to } => {
                let mut commands = aside(to);
                commands.push(format!("mkdir {}", quote(to)));
                commands.push(format!("mv {} {}", quote_all(files), quote(to)));
                commands
            }
        }
    }
}

/// The steps that give files each other's names, without two that have the same one meanwhile.
pub(super) fn exchange(names: &[(PathBuf, PathBuf)]) -> Vec<(PathBuf, PathBuf)> {
    let between = |from: &PathBuf| {
        let mut name = from.clone().into_os_string();
        name.push(".moved");
        PathBuf::from(name)
    };
    let away = names.iter().map(|(from, _)| (from.clone(), between(from)));
    let back = names.iter().map(|(from, to)| (between(from), to.clone()));
    away.chain(back).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_takes_each_path_for_one_argument() {
        for (path, expected) in [
            ("/var/lib/zookeeper/version-2/log.1", "/var/lib/zookeeper/version-2/log.1"),
            ("my data/log.1", "'my data/log.1'"),
            ("it's $HOME", r"'it'\''s $HOME'"),
        ] {
            assert_eq!(quote(Path::new(path)), expected);
        }
        let latin = Path::new(std::ffi::OsStr::from_bytes(b"d/\xe9"));
        assert_eq!(quote(latin), r#""$(printf '\144\057\351')""#);
    }

    #[test]
    fn each_directory_keeps_its_own_files() {
        let paths = ["a/log.1", "a/log.2", "b c/snapshot.1"].map(PathBuf::from);
        let expected = [
            "mv a/log.1 a/log.2 \"$(mktemp -d a/set-aside-XXXXXX)\"",
            "mv 'b c/snapshot.1' \"$(mktemp -d 'b c/set-aside-XXXXXX')\"",
        ];
        assert_eq!(set_aside(&paths), expected);
    }
}
