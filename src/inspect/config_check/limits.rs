//! The system's limits of files, threads and memory mappings: whether they suffice for the clients.
//! Each client takes a file, and a thread while it is busy.

use super::finding::{Finding, error, note, warning};
use crate::common::os::{file_limit, thread_limit};

/// A thread with its stack takes so many memory mappings.
const MAPPINGS_PER_THREAD: u64 = 4;
/// What a server takes for itself: logs, other servers, its own threads.
const RESERVED: u64 = 200;
/// A capacity of fewer clients is reported, unless `maxCnxns` allows no more.
const CLIENTS: u64 = 10_000;

/// A limit, as the number of clients that it allows, together with the server itself.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Limit {
    /// Its name and its value, for readers.
    name: String,
    clients: u64,
}

/// The limits of this process, which are those of a server that the same user starts here. A service
/// may have others. `clients_max` is `maxCnxns`; 0 means any number.
pub(super) fn check(clients_max: i32) -> Option<Finding> {
    judge(&limits(), u64::try_from(clients_max).unwrap_or(0))
}

/// Reports the lowest limit if it is too low.
fn judge(limits: &[Limit], clients_max: u64) -> Option<Finding> {
    let Limit { name, clients } = limits.iter().min_by_key(|limit| limit.clients)?;
    let needed = if clients_max == 0 { CLIENTS } else { clients_max };
    let Some(capacity) = clients.checked_sub(RESERVED).filter(|capacity| *capacity > 0) else {
        return Some(error(format!(
            "{name}: too low for a server, which needs {RESERVED} for itself"
        )));
    };
    let text = format!("{name}: capacity for about {capacity} clients");
    match clients_max {
        _ if capacity >= needed => None,
        0 => Some(note(text)),
        _ => Some(warning(format!("{text}, and maxCnxns={clients_max} allows more"))),
    }
}

fn limits() -> Vec<Limit> {
    // The server raises the first one to its maximum. The other counts all threads of the user, but
    // not those of root.
    let is_root = rustix::process::geteuid().is_root();
    let processes = thread_limit::of_user().filter(|_| !is_root);
    let found = [
        ("the limit of open files (ulimit -Hn)", file_limit::maximum(), 1),
        ("the limit of processes (ulimit -u)", processes, 1),
        ("kernel.threads-max", thread_limit::of_machine().ok(), 1),
        ("kernel.pid_max", thread_limit::ids_max().ok(), 1),
        ("pids.max of the control group", thread_limit::of_control_groups(), 1),
        ("vm.max_map_count", thread_limit::mappings_max().ok(), MAPPINGS_PER_THREAD),
    ];
    let limit = |(name, value, per_client): (&str, Option<u64>, u64)| {
        let value = value?;
        Some(Limit { name: format!("{name} is {value}"), clients: value / per_client })
    };
    found.into_iter().filter_map(limit).collect()
}

#[cfg(test)]
mod tests {
    use super::super::finding::Severity;
    use super::*;

    #[test]
    fn the_lowest_limit_decides() {
        let limit = |name: &str, clients| Limit { name: name.to_owned(), clients };
        let judge = |clients: [u64; 2], clients_max| {
            let limits = [limit("files", clients[0]), limit("tasks", clients[1])];
            judge(&limits, clients_max).map(|found| (found.severity, found.text))
        };
        let found = |severity, text: &str| Some((severity, text.to_owned()));
        assert_eq!(judge([1 << 20, 10_200], 0), None);
        let few = "tasks: capacity for about 4800 clients";
        assert_eq!(judge([1 << 20, 5000], 0), found(Severity::Note, few));
        assert_eq!(judge([1 << 20, 5000], 4800), None);
        let text = format!("{few}, and maxCnxns=4801 allows more");
        assert_eq!(judge([1 << 20, 5000], 4801), found(Severity::Warning, &text));
        let none = "files: too low for a server, which needs 200 for itself";
        assert_eq!(judge([200, 5000], 1), found(Severity::Error, none));
    }

    #[test]
    fn this_process_has_limits() {
        let limits = limits();
        let has = |name: &str| limits.iter().any(|limit| limit.name.starts_with(name));
        assert!(has("vm.max_map_count is ") && has("kernel.threads-max is "), "{limits:?}");
        assert!(limits.iter().all(|limit| limit.clients > 0), "{limits:?}");
    }
}
