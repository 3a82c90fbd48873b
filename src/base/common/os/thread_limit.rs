//! The number of threads that the system allows this process.

use std::path::Path;

use rustix::process::{Resource, getrlimit};

use super::{cgroup, procfs};

/// The lowest of `ulimit -u` and the `pids.max` of the control groups (`TasksMax=`, a pod's limit);
/// `None` without any. Other processes may count against these too.
pub fn thread_limit() -> Option<u64> {
    of_groups(Path::new("/")).into_iter().chain(getrlimit(Resource::Nproc).current).min()
}

fn of_groups(root: &Path) -> Option<u64> {
    let groups = cgroup::folders(root, "pids");
    groups.iter().filter_map(|group| procfs::number(&group.join("pids.max"))).min()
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
