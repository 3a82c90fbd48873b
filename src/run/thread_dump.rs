//! The answer to SIGQUIT (`kill -3`): lists every thread with its activity, like the JVM. Support
//! guides ask for this when a server hangs. There are no stacks, but the system call of a thread
//! shows the event that it waits for.

use std::collections::HashMap;
use std::fmt::Write as _;

use crate::common::os::procfs::Process;
use crate::common::{thread, time};
use crate::server::version;

/// Further threads are only counted. The first ones are the server's, the rest are connections.
const THREADS_MAX: usize = 1000;

/// A text with a line for each thread. The server's come first, in the order of their start.
pub(super) fn thread_dump() -> String {
    let registered: HashMap<u32, _> =
        thread::running().into_iter().map(|thread| (thread.tid.cast_unsigned(), thread)).collect();
    let mut threads: Vec<(u32, Process)> = Process::own().threads().collect();
    // Oldest first. Threads outside the registry, above all `main`, are older than it.
    threads.sort_by_key(|(id, _)| (registered.get(id).map(|thread| thread.started_ms), *id));
    let now_ms = time::elapsed_ms();
    let mut out = format!(
        "{}\nFull thread dump zabkeeper {} ({} threads):\n\n",
        time::iso8601(time::wall_ms()),
        version::full(),
        threads.len()
    );
    for (id, task) in threads.iter().take(THREADS_MAX) {
        let Some(stat) = task.stat() else { continue }; // It has just ended.
        let name = match registered.get(id) {
            Some(thread) => thread.name.to_string(),
            None => task.name(),
        };
        // Never fails on a String.
        let _ = write!(out, "\"{}\" nid={id}", name.escape_debug());
        if let Some(cpu_ns) = task.cpu_ns() {
            let _ = write!(out, " cpu={}ms", cpu_ns / 1_000_000);
        }
        if let Some(thread) = registered.get(id) {
            let _ = write!(out, " elapsed={}ms", now_ms - thread.started_ms);
        }
        let state = state(stat.state);
        let waits_for = waits_for(&task.text("syscall"), &task.text("wchan"));
        let _ = writeln!(out, " {state}{waits_for}");
    }
    if threads.len() > THREADS_MAX {
        let _ = writeln!(out, "… and {} more", threads.len() - THREADS_MAX); // Never fails on a String.
    }
    out.push('\n');
    out
}

/// The meaning of the kernel's letter.
fn state(letter: char) -> &'static str {
    match letter {
        'R' => "runnable",
        'S' => "waiting",
        'D' => "waiting for a device",
        'T' | 't' => "stopped",
        _ => "ending",
    }
}

/// The name of the system call, and the kernel's function if it is known.
fn waits_for(syscall: &str, wchan: &str) -> String {
    let number = syscall.split(' ').next().and_then(|number| number.trim().parse::<i64>().ok());
    let mut text = match number {
        // The thread is in no system call, or the kernel does not say.
        None | Some(..0) => String::new(),
        Some(number) => match CALLS.iter().find(|(known, _)| *known == number) {
            Some((_, name)) => format!(" in {name}"),
            None => format!(" in system call {number}"),
        },
    };
    let wchan = wchan.trim();
    if !wchan.is_empty() && wchan != "0" {
        let _ = write!(text, " ({wchan})"); // Never fails on a String.
    }
    text
}

/// The system calls in which this server's threads spend their time.
#[rustfmt::skip]
const CALLS: [(libc::c_long, &str); 20] = [
    (libc::SYS_futex, "futex: a lock, a queue or a timer"),
    (libc::SYS_ppoll, "ppoll"),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_poll, "poll"),
    #[cfg(not(target_arch = "x86_64"))]
    (libc::SYS_pselect6, "pselect"),
    (libc::SYS_epoll_pwait, "epoll_pwait"),
    (libc::SYS_read, "read"), (libc::SYS_pread64, "pread"),
    (libc::SYS_write, "write"), (libc::SYS_pwrite64, "pwrite"),
    (libc::SYS_recvfrom, "recvfrom"), (libc::SYS_recvmsg, "recvmsg"),
    (libc::SYS_sendto, "sendto"), (libc::SYS_sendmsg, "sendmsg"),
    (libc::SYS_accept4, "accept"), (libc::SYS_connect, "connect"),
    (libc::SYS_fdatasync, "fdatasync"), (libc::SYS_fsync, "fsync"),
    (libc::SYS_fallocate, "fallocate"), (libc::SYS_msync, "msync"),
    (libc::SYS_openat, "openat"), (libc::SYS_clock_nanosleep, "clock_nanosleep"),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::sync::stop_signal::StopSignal;
    use crate::common::thread::StoppableThread;
    use crate::common::waiting::wait_until;

    #[test]
    fn dump_shows_each_thread_and_what_it_waits_for() {
        let _waiting =
            StoppableThread::spawn("Waits for\nits end", thread::STACK_BYTES, StopSignal::wait)
                .unwrap();
        // The thread may not have reached its call yet.
        wait_until(|| {
            let dump = thread_dump();
            assert!(dump.contains("\nFull thread dump zabkeeper "), "{dump}");
            let line = dump.lines().find(|line| line.starts_with("\"Waits for\\nits end\" nid="));
            line.is_some_and(|line| line.contains("ms waiting"))
        });
    }

    #[test]
    fn kernel_thread_states_are_read() {
        let futex = format!("{} 0x0 0x0 0x7ffd", libc::SYS_futex);
        assert_eq!(waits_for(&futex, "0"), " in futex: a lock, a queue or a timer");
        assert_eq!(waits_for("99999 0x0", "pipe_read"), " in system call 99999 (pipe_read)");
        assert_eq!([waits_for("running\n", "0"), waits_for("-1 0x0 0x0", "")], ["", ""]);
    }
}
