//! Threads, futexes, clocks, random numbers, signals and the end of a process.

use std::ffi::{c_char, c_int, c_long, c_uint, c_void};
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use libc::{EAGAIN, ETIMEDOUT, clockid_t, pthread_attr_t, pthread_t, timespec};

use super::{bytes_mut, deadline, nanos, replace};
use crate::kernel::descriptors::Kind;
use crate::kernel::host::MONOTONIC_START;
use crate::kernel::scheduler::{self, ThreadEntry};
use crate::kernel::{SECOND, Sys, now, process, unsimulated, with};

/// The kernel, the checks and the trace run on the stacks of the product's threads.
const EXTRA_STACK_BYTES: usize = 256 << 10;

type ThreadBody = extern "C" fn(*mut c_void) -> *mut c_void;

/// The product has one handler for all signals.
static SIGNAL_HANDLER: AtomicUsize = AtomicUsize::new(0);

replace! {
    fn pthread_create(out: *mut pthread_t, attributes: *mut pthread_attr_t, body: ThreadBody, argument: *mut c_void) -> c_int => {
        let mut stack_bytes = 0;
        libc::pthread_attr_getstacksize(attributes, &raw mut stack_bytes);
        libc::pthread_attr_setstacksize(attributes, stack_bytes + EXTRA_STACK_BYTES);
        scheduler::start_thread(|entry| {
            let start = Box::into_raw(Box::new((entry, body, argument))).cast();
            assert_eq!(pthread_create(out, attributes, enter_thread, start), 0, "no real thread");
            *out
        });
        Ok(0)
    };
    fn pthread_join(thread: pthread_t, result: *mut *mut c_void) -> c_int => {
        scheduler::join(thread);
        Ok(unsimulated(|| pthread_join(thread, result)))
    };
    fn pthread_setname_np(thread: pthread_t, name: *const c_char) -> c_int => {
        // `name` has only the first 15 bytes.
        let thread = std::thread::current();
        with(|kernel| kernel.name_thread(thread.name().unwrap_or("?")));
        scheduler::reschedule();
        Ok(0)
    };
    fn sched_yield() -> c_int => {
        scheduler::yield_now();
        Ok(0)
    };
    fn nice(increment: c_int) -> c_int => Ok(increment);
    fn sched_getaffinity(pid: c_int, length: usize, set: *mut libc::cpu_set_t) -> c_int => {
        let cores = with(|kernel| kernel.hosts[kernel.current_host()].cores);
        (0..cores).for_each(|core| libc::CPU_SET(core, &mut *set));
        Ok(0)
    };
    // The allocator reads the clock too, at moments that depend on addresses. So no time passes.
    fn clock_gettime(clock: clockid_t, out: *mut timespec) -> c_int => {
        let time = with(|kernel| match clock {
            libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE => kernel.wall_clock(),
            _ => MONOTONIC_START + kernel.now,
        });
        *out = timespec { tv_sec: (time / SECOND) as i64, tv_nsec: (time % SECOND) as i64 };
        Ok(0)
    };
    fn clock_nanosleep(clock: clockid_t, flags: c_int, time: *const timespec, left: *mut timespec) -> c_int => {
        let start = if flags & libc::TIMER_ABSTIME == 0 { 0 } else { MONOTONIC_START + now() };
        scheduler::sleep(nanos(&*time).saturating_sub(start));
        Ok(0)
    };
    fn nanosleep(time: *const timespec, left: *mut timespec) -> c_int => {
        Ok(clock_nanosleep(libc::CLOCK_MONOTONIC, 0, time, left))
    };
    fn getrandom(out: *mut c_void, length: usize, flags: c_uint) -> isize => {
        with(|kernel| bytes_mut(out, length).fill_with(|| kernel.rng.next() as u8));
        Ok(length as isize)
    };
    fn getpid() -> c_int => Ok(with(|kernel| kernel.current_process()) as c_int + 100);
    fn uname(out: *mut libc::utsname) -> c_int => {
        out.write_bytes(0, 1);
        let name = with(|kernel| kernel.hosts[kernel.current_host()].name.clone());
        bytes_mut((*out).nodename.as_mut_ptr().cast(), name.len()).copy_from_slice(name.as_bytes());
        Ok(0)
    };
    fn getrlimit64(resource: c_uint, out: *mut libc::rlimit64) -> c_int => {
        // The server compares the numbers of its descriptors with it.
        let limit = if resource == libc::RLIMIT_NOFILE { 1 << 25 } else { libc::RLIM64_INFINITY };
        *out = libc::rlimit64 { rlim_cur: limit, rlim_max: limit };
        Ok(0)
    };
    fn sigaction(signal: c_int, new: *const libc::sigaction, old: *mut libc::sigaction) -> c_int => {
        if let Some(new) = new.as_ref() && signal == libc::SIGTERM {
            SIGNAL_HANDLER.store(new.sa_sigaction, Ordering::Relaxed);
        }
        if !old.is_null() {
            old.write_bytes(0, 1);
        }
        Ok(0)
    };
    fn exit(code: c_int) -> () => process::exit(code as u8);
    // `std` lets only one thread of the program call `exit`, and makes later ones pause. The
    // server calls it only with 0.
    fn pause() -> c_int => process::exit(0);
    fn syscall(number: c_long, a: usize, b: usize, c: usize, d: usize, e: usize, f: usize) -> c_long => {
        match number {
            libc::SYS_futex => futex(&*(a as *const AtomicU32), b as c_int, c as u32, d as _),
            libc::SYS_getrandom => Ok(getrandom(a as _, b, 0) as c_long),
            libc::SYS_gettid => Ok(with(|kernel| kernel.scheduler.current) as c_long + 1),
            libc::SYS_eventfd2 => Ok(with(|kernel| {
                let is_nonblocking = b as c_int & libc::EFD_NONBLOCK != 0;
                let object = kernel.add_object(Kind::EventFd((a as c_uint).into()), is_nonblocking);
                kernel.add_descriptor(object).into()
            })),
            libc::SYS_sched_setattr => Ok(0),
            _ => panic!("the system call {number} is not simulated"),
        }
    };
}

extern "C" fn enter_thread(start: *mut c_void) -> *mut c_void {
    // SAFETY: `pthread_create` has made this box for this thread.
    let (entry, body, argument) =
        *unsafe { Box::<(ThreadEntry, ThreadBody, *mut c_void)>::from_raw(start.cast()) };
    let mut result = std::ptr::null_mut();
    entry.run(|| result = body(argument));
    result
}

/// It is no step: a thread may hold the lock of a static here, which must not stay with a paused or
/// killed process.
///
/// # Safety
/// `timeout` is null or valid, if the operation waits.
unsafe fn futex(
    word: &AtomicU32,
    operation: c_int,
    value: u32,
    timeout: *const timespec,
) -> Sys<c_long> {
    let (address, operation) = (word.as_ptr().addr(), operation & libc::FUTEX_CMD_MASK);
    if operation == libc::FUTEX_WAKE {
        return Ok(with(|kernel| kernel.futex_wake(address, value as usize)) as c_long);
    }
    // SAFETY: see above.
    let timeout = unsafe { timeout.as_ref() }.map(nanos);
    let end = match operation {
        libc::FUTEX_WAIT => deadline(timeout),
        libc::FUTEX_WAIT_BITSET => timeout.map(|end| end.saturating_sub(MONOTONIC_START)),
        _ => panic!("the futex operation {operation} is not simulated"),
    };
    if word.load(Ordering::Relaxed) != value {
        return Err(EAGAIN);
    }
    scheduler::futex_wait(address, end);
    if end.is_some_and(|end| end <= now()) { Err(ETIMEDOUT) } else { Ok(0) }
}

pub(in crate::kernel) fn call_signal_handler(signal: c_int) {
    type Handler = extern "C" fn(c_int, *mut libc::siginfo_t, *mut c_void);
    let handler = SIGNAL_HANDLER.load(Ordering::Relaxed);
    assert_ne!(handler, 0, "no handler of signals");
    // SAFETY: `signal_hook` registers such a function, and zeros are a valid `siginfo_t`.
    let (handler, mut info) =
        unsafe { (std::mem::transmute::<usize, Handler>(handler), std::mem::zeroed()) };
    handler(signal, &raw mut info, std::ptr::null_mut());
}
