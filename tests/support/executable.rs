//! Writes scripts that a test then executes.

use std::path::Path;
use std::process::Command;

/// A shell writes the file. Another test's child could inherit our descriptor, and cause ETXTBSY.
pub fn write_script(path: &Path, script: &str) {
    let write = r#"printf %s "$0" >"$1" && chmod 755 "$1""#;
    let status = Command::new("/bin/sh").args(["-c", write, script]).arg(path).status();
    assert!(status.unwrap().success(), "cannot write {}", path.display());
}
