//! Delays `fsync` and `fdatasync` of other processes.
//!
//! A seccomp filter reports each call, and a thread lets it go on when its time has come. That needs
//! Linux 5.5, but no privilege, tracer or preloaded library.

use std::collections::HashMap;
use std::io;
use std::os::fd::OwnedFd;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context;
use parking_lot::Mutex;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;
use rustix::process::getpgid;

use super::kernel;

/// The time of a sync, by process group.
type Delays = Mutex<HashMap<u32, Duration>>;

/// How often the waiting calls are looked at, because their delay may change.
const RESOLUTION: Duration = Duration::from_millis(5);

/// The disks of all processes that one thread starts. Dropping it ends all delays.
pub struct Disks(Arc<Delays>);

impl Disks {
    /// The time of a sync that does not return.
    pub const STUCK: Duration = Duration::MAX;

    /// Takes over the syncs of the processes that the calling thread starts from now on. A filter
    /// cannot be removed, so the answering thread lives as long as this process.
    pub fn intercept() -> anyhow::Result<Disks> {
        Disks::with_delay(Duration::ZERO)
    }

    /// The same, with a delay for all process groups that have none of their own.
    pub fn with_delay(usual: Duration) -> anyhow::Result<Disks> {
        let listener = kernel::intercept_syncs().context("cannot delay syncs with seccomp")?;
        let disks = Disks(Arc::default());
        let delays = Arc::downgrade(&disks.0);
        thread::Builder::new().name("Disks".to_owned()).spawn(move || {
            // Without the listener each sync fails, so that the servers end.
            answer(&listener, &delays, usual).inspect_err(|error| eprintln!("seccomp: {error}"))
        })?;
        Ok(disks)
    }

    /// Sets the time of each sync in a process group, also of those that wait already.
    pub fn set_delay(&self, group: u32, delay: Duration) {
        self.0.lock().insert(group, delay);
    }
}

fn answer(listener: &OwnedFd, delays: &Weak<Delays>, usual: Duration) -> io::Result<()> {
    let mut waiting = Vec::new();
    let delay_of =
        |group: Option<u32>| Some(delays.upgrade()?.lock().get(&group?).copied().unwrap_or(usual));
    let left = |(_, group, since): &(u64, Option<u32>, Instant)| {
        delay_of(*group).map_or(Duration::ZERO, |delay| delay.saturating_sub(since.elapsed()))
    };
    loop {
        let timeout = waiting.iter().map(|call| left(call).min(RESOLUTION)).min();
        let timeout = timeout.map(Timespec::try_from).transpose().map_err(io::Error::other)?;
        let timeout = timeout.as_ref();
        if retry_on_intr(|| poll(&mut [PollFd::new(listener, PollFlags::IN)], timeout))? > 0
            && let Some((id, caller)) = unless_interrupted(kernel::next_sync(listener))?
        {
            // A killed caller has no group.
            let group = getpgid(caller).ok().map(|it| it.as_raw_nonzero().get().unsigned_abs());
            waiting.push((id, group, Instant::now()));
        }
        for (id, ..) in waiting.extract_if(.., |call| left(call).is_zero()) {
            unless_interrupted(kernel::continue_sync(listener, id))?;
        }
    }
}

/// A signal withdraws a call. If the caller lives on, the kernel reports the call again.
fn unless_interrupted<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.raw_os_error(), Some(libc::ENOENT | libc::EINTR)) => Ok(None),
        result => result.map(Some),
    }
}
