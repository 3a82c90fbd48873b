//! A small operating system for many machines in one process: threads, clocks, TCP and disks, all
//! decided by one seed. It knows nothing of ZooKeeper.
//!
//! [`libc`] replaces the functions of the C library in this program, so the product, `std` and all
//! crates run unchanged. Their threads are real, but only one runs at a time ([`scheduler`]), and
//! time passes only here. No decision may depend on an address or on the real clock.
//!
//! `shuttle`, `madsim` and `turmoil` replace types: the first those of `std::sync`, the others those of
//! tokio. They would need other imports in every file, and substitutes for the crates' locks and
//! channels. Replacing libc leaves the server's code unchanged. The hook before locks, and the switch
//! for Java-like peers, exist only with the feature `testing`.

mod descriptors;
pub mod disk;
mod file_bytes;
mod files;
pub mod host;
mod libc;
mod network;
pub mod observer;
pub mod process;
pub mod rng;
pub mod scheduler;
pub mod trace;

use std::cell::Cell;
use std::sync::Mutex;
use std::time::Duration;

use descriptors::Descriptors;
use host::Host;
pub use network::Network;
use observer::Observer;
use process::Process;
use rng::Rng;
use scheduler::{Scheduler, ThreadId};
use trace::Trace;

/// A duration, or the time since the start of the simulation.
pub type Nanos = u64;
pub const MICROSECOND: Nanos = 1_000;
pub const MILLISECOND: Nanos = 1_000_000;
pub const SECOND: Nanos = 1_000_000_000;

/// The result of a system call; the error is an `errno`.
pub type Sys<T> = Result<T, i32>;

pub struct Kernel {
    pub now: Nanos,
    pub hosts: Vec<Host>,
    pub network: Network,
    pub scheduler: Scheduler,
    pub trace: Trace,
    pub observer: Option<Box<dyn Observer>>,
    processes: Vec<Process>,
    descriptors: Descriptors,
    rng: Rng,
}

/// Never contended, because one thread runs at a time.
static KERNEL: Mutex<Option<Kernel>> = Mutex::new(None);

thread_local! {
    /// Set while this thread runs simulated code. Otherwise its calls go to the real C library: in
    /// the kernel itself, and in the program around a simulation.
    static SIMULATED: Cell<Option<ThreadId>> = const { Cell::new(None) };
}

/// Starts the simulation of this process, with `main` as the first process of the first host.
/// [`trace::finish`] ends it.
pub fn boot(seed: u64, main: impl FnOnce() + Send + 'static) -> ! {
    *KERNEL.lock().unwrap() = Some(Kernel {
        now: 0,
        hosts: vec![Host::new("world", [10, 0, 0, 254].into())],
        network: Network::default(),
        scheduler: Scheduler::default(),
        trace: Trace::default(),
        observer: None,
        processes: vec![Process::new(0)],
        descriptors: Descriptors::default(),
        rng: Rng::new(!seed),
    });
    // This thread has random numbers of the real system in its thread locals.
    let first = std::thread::Builder::new().name("world".into()).spawn(|| {
        let first = with(|kernel| kernel.add_thread(0));
        with(|kernel| kernel.scheduler.current = first);
        SIMULATED.set(Some(first));
        main();
    });
    let _ = first.unwrap().join();
    unreachable!("the simulation has not ended the process");
}

/// Runs `work` on the kernel's state. No time passes, and no other thread runs.
pub fn with<T>(work: impl FnOnce(&mut Kernel) -> T) -> T {
    unsimulated(|| work(KERNEL.lock().unwrap().as_mut().expect("no simulation")))
}

/// Runs `work` with the real C library.
pub fn unsimulated<T>(work: impl FnOnce() -> T) -> T {
    let thread = SIMULATED.take();
    let result = work();
    SIMULATED.set(thread);
    result
}

pub fn is_simulated() -> bool {
    SIMULATED.get().is_some()
}

/// A [`Duration`] of the simulation.
pub fn duration(time: Nanos) -> Duration {
    Duration::from_nanos(time)
}

pub fn now() -> Nanos {
    with(|kernel| kernel.now)
}
