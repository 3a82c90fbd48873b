//! The memory that this process may use: the machine's, within the limits of its control groups.

use std::path::Path;

use super::cgroup;
use super::procfs::{self, Fields};

/// The names in one version of control groups.
struct Version {
    limit: &'static str,
    usage: &'static str,
    /// The lines of `memory.stat` with the file cache, which the kernel frees when the group needs
    /// memory. It is part of the usage, and grows up to the limit.
    cache: [&'static str; 2],
}

const VERSIONS: [Version; 2] = [
    Version {
        limit: "memory.max",
        usage: "memory.current",
        cache: ["active_file", "inactive_file"],
    },
    Version {
        limit: "memory.limit_in_bytes",
        usage: "memory.usage_in_bytes",
        cache: ["total_active_file", "total_inactive_file"],
    },
];

/// The bytes that this process can still allocate. `u64::MAX` if the system does not tell.
pub fn free_bytes() -> u64 {
    Memory::read(Path::new("/")).free_bytes
}

/// The bytes that this process may have in all. `u64::MAX` if the system does not tell.
pub fn limit_bytes() -> u64 {
    Memory::read(Path::new("/")).limit_bytes
}

#[derive(Debug, PartialEq, Eq)]
struct Memory {
    limit_bytes: u64,
    free_bytes: u64,
}

impl Memory {
    /// The lowest numbers of the machine and all groups, from the files below `root`.
    fn read(root: &Path) -> Memory {
        let machine = Fields::read(&root.join("proc/meminfo"));
        let bytes = |key| machine.number(key).map_or(u64::MAX, |kib| kib.saturating_mul(1024));
        let mut lowest =
            Memory { limit_bytes: bytes("MemTotal:"), free_bytes: bytes("MemAvailable:") };
        for folder in cgroup::folders(root, "memory") {
            for group in VERSIONS.iter().filter_map(|version| version.read(&folder)) {
                lowest.limit_bytes = lowest.limit_bytes.min(group.limit_bytes);
                lowest.free_bytes = lowest.free_bytes.min(group.free_bytes);
            }
        }
        lowest
    }
}

impl Version {
    /// `None` if there is no such group, or it has no limit.
    fn read(&self, group: &Path) -> Option<Memory> {
        let number = |name| procfs::number(&group.join(name));
        let limit_bytes = number(self.limit)?;
        let stat = Fields::read(&group.join("memory.stat"));
        let cache = self.cache.iter().filter_map(|key| stat.number(key));
        let used = cache.fold(number(self.usage).unwrap_or(0), u64::saturating_sub);
        Some(Memory { limit_bytes, free_bytes: limit_bytes.saturating_sub(used) })
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// On a machine with 8 MiB, of which 4 are free. `files` are below `/sys/fs/cgroup`.
    #[track_caller]
    fn check(groups: &str, files: &[(&str, &str)], limit_bytes: u64, free_bytes: u64) {
        let root = tempfile::tempdir().unwrap();
        let put = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, format!("{text}\n")).unwrap();
        };
        put("proc/meminfo", "MemTotal:  8192 kB\nMemFree:  1 kB\nMemAvailable:  4096 kB");
        put("proc/self/cgroup", groups);
        files.iter().for_each(|(path, text)| put(&format!("sys/fs/cgroup/{path}"), text));
        assert_eq!(Memory::read(root.path()), Memory { limit_bytes, free_bytes });
    }

    #[test]
    fn without_a_limit_the_machine_counts() {
        check("0::/", &[("memory.max", "max"), ("memory.current", "5")], 8 << 20, 4 << 20);
        let none = [("memory/memory.limit_in_bytes", "9223372036854771712")];
        check("4:memory:/", &none, 8 << 20, 4 << 20);
    }

    #[test]
    fn the_file_cache_of_a_container_is_free() {
        let stat = "anon 80\nfile 919\nshmem 19\ninactive_file 800\nactive_file 100";
        let files = [("memory.max", "1000"), ("memory.current", "999"), ("memory.stat", stat)];
        check("0::/", &files, 1000, 901);
        let files = [
            ("memory/memory.limit_in_bytes", "1000"),
            ("memory/memory.usage_in_bytes", "999"),
            ("memory/memory.stat", "inactive_file 1\ntotal_inactive_file 800\ntotal_active_file 9"),
        ];
        check("5:cpu:/x\n4:blkio,memory:/docker/1f\n0::/", &files, 1000, 810);
    }

    #[test]
    fn each_group_above_the_process_counts() {
        let files = [
            ("system.slice/zookeeper.service/memory.max", "1000"),
            ("system.slice/zookeeper.service/memory.current", "100"),
            ("system.slice/memory.max", "3000"),
            ("system.slice/memory.current", "2500"),
            ("system.slice/other.service/memory.max", "1"),
        ];
        check("0::/system.slice/zookeeper.service", &files, 1000, 500);
    }
}
