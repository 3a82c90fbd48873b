//! What the process asks of the operating system: memory, priorities, files, exit codes.

pub mod allocator;
pub mod atomic_file;
mod cgroup;
pub mod console;
pub mod disk_space;
pub mod exit_code;
pub mod file_limit;
pub mod memory;
pub mod poller;
pub mod priority;
pub mod procfs;
pub mod thread_limit;
pub mod user;
pub mod wakeup;
pub mod watchdog;
