//! The number of threads that the system allows this process.

use std::path::Path;

use rustix::process::{Resource, getrlimit};

use super::answer::Answer;
use super::{cgroup, procfs};

/// The lowest of `ulimit -u` and the `pids.max` of the control groups (`TasksMax=`, a pod's limit);
/// `None` without any. Other processes may count against these too.
pub fn thread_limit() -> Option<u64> {
    of_control_groups().into_iter().chain(of_user()).min()
}

/// `ulimit -u`, which counts all threads of the user; `None` if there is no limit.
pub fn of_user() -> Option<u64> {
    getrlimit(Resource::Nproc).current
}

/// The lowest `pids.max` of the groups that this process can see; `None` if they have no limit.
pub fn of_control_groups() -> Option<u64> {
    of_groups(Path::new("/"))
}

/// `kernel.threads-max`, which counts the threads of all processes.
pub fn of_machine() -> Answer<u64> {
    procfs::number("/proc/sys/kernel/threads-max")
}

/// `kernel.pid_max`. Each thread takes an id.
pub fn ids_max() -> Answer<u64> {
    procfs::number("/proc/sys/kernel/pid_max")
}

/// `vm.max_map_count`. The stacks of each thread take memory mappings.
pub fn mappings_max() -> Answer<u64> {
    procfs::number("/proc/sys/vm/max_map_count")
}

fn of_groups(root: &Path) -> Option<u64> {
    let groups = cgroup::folders(root, "pids");
    groups.iter().filter_map(|group| procfs::number(group.join("pids.max")).ok()).min()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_lowest_limit_of_the_groups_above_counts() {
        for (own, mount) in [("0::/pod/server", ""), ("4:pids:/pod/server", "pids")] {
            let root = tempfile::tempdir().unwrap();
            let pod = root.path().join("sys/fs/cgroup").join(mount).join("pod");
            fs::create_dir_all(pod.join("server")).unwrap();
            fs::create_dir_all(root.path().join("proc/self")).unwrap();
            fs::write(root.path().join("proc/self/cgroup"), own).unwrap();
            fs::write(pod.join("server/pids.max"), "max\n").unwrap();
            assert_eq!(of_groups(root.path()), None);
            fs::write(pod.join("pids.max"), "1024\n").unwrap();
            assert_eq!(of_groups(root.path()), Some(1024));
        }
    }
}
