//! The user of the process.

use rustix::process::{Gid, Uid};
use rustix::thread::{set_thread_gid, set_thread_groups, set_thread_uid};

/// The name and home directory of the process's user, as the JVM has them in `user.name` and
/// `user.home`. A service manager may set neither `USER` nor `HOME`.
#[must_use]
pub fn name_and_home() -> Option<(String, String)> {
    let id = rustix::process::getuid().as_raw().to_string();
    let users = std::fs::read_to_string("/etc/passwd").ok()?;
    users.lines().find_map(|line| {
        let fields: Vec<&str> = line.split(':').collect();
        let [name, _, user, _, _, home, ..] = fields.as_slice() else { return None };
        (*user == id).then(|| ((*name).to_owned(), (*home).to_owned()))
    })
}

/// Gives the calling thread and its later children to a user, for good. The other threads stay root's.
pub fn switch_this_thread(user: Uid, group: Gid, groups: &[Gid]) -> std::io::Result<()> {
    set_thread_groups(groups)?;
    set_thread_gid(group)?;
    set_thread_uid(user)?;
    Ok(())
}
