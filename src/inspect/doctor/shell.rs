//! Commands for an operator's shell. The doctor prints them in backticks, and the tests run them as
//! they are printed.

use std::path::{Path, PathBuf};

pub(super) use crate::common::text::shell::quote;

/// Quotes several paths.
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

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStrExt;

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
