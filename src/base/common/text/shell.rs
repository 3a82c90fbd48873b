//! Arguments of the commands that messages propose for an operator's shell.

use std::os::unix::ffi::OsStrExt;
use std::path::Path;

/// Quotes a path as one shell argument.
pub fn quote(path: &Path) -> String {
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
