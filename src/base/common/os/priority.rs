//! The priority of threads and processes.

/// The lowest priority that still gets a share of a busy core. With the policy `SCHED_IDLE`, busy clients
/// can starve a TLS handshake until it times out.
const NICENESS: i32 = 19;
/// The shortest time slice that Linux gives (since 6.12; earlier versions ignore it).
const SLICE_NS: u64 = 100_000;

/// Lowers the priority of the calling thread, to its end. Call it on threads that compute for clients
/// nobody knows yet.
///
/// Such a thread also gets short time slices. Otherwise it would keep its core for a while after a more
/// important one has woken up, and a handshake takes a millisecond.
#[expect(unsafe_code, reason = "no crate of ours has this call")]
pub fn yield_to_others() {
    let wanted = libc::sched_attr {
        size: size_of::<libc::sched_attr>() as u32,
        sched_policy: libc::SCHED_OTHER as u32,
        sched_flags: 0,
        sched_nice: NICENESS,
        sched_priority: 0,
        sched_runtime: SLICE_NS,
        sched_deadline: 0,
        sched_period: 0,
    };
    // SAFETY: the call reads the struct, whose size it is told, and does not keep it. The first 0 is
    // the calling thread, the last one means no flags.
    let result = unsafe { libc::syscall(libc::SYS_sched_setattr, 0, &raw const wanted, 0) };
    if result != 0 {
        log::debug!("a thread keeps its priority: {}", std::io::Error::last_os_error());
    }
}

/// Makes this process and its later children the first that the kernel kills if memory runs out.
pub fn be_killed_first() -> std::io::Result<()> {
    std::fs::write("/proc/self/oom_score_adj", "1000")
}

/// Ends the calling thread's sleeps on time. By default the system may add 50 µs to each.
pub fn wake_on_time() {
    // After a refusal the sleeps are only less exact.
    let _ = rustix::thread::set_current_timer_slack(std::num::NonZero::new(1));
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_system_takes_the_priority() {
        std::thread::spawn(|| {
            super::yield_to_others();
            let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
            let fields: Vec<&str> = stat.rsplit(") ").next().unwrap().split(' ').collect();
            assert_eq!(fields[16], super::NICENESS.to_string(), "field 19 is the nice value");
        })
        .join()
        .unwrap();
    }
}
