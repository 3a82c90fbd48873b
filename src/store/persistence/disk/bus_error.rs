//! Survives a SIGBUS in the mapped transaction log. That signal is the only way in which the kernel
//! can refuse a store into a map, as after somebody has cut the file. By default it ends the process.
#![expect(unsafe_code, reason = "a signal handler")]

use std::ffi::{c_int, c_void};
use std::io;
use std::ptr::null_mut;
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicUsize, Ordering, compiler_fence};

use rustix::mm::{MapFlags, ProtFlags, mmap_anonymous};
use signal_hook::low_level::emulate_default_handler;

/// The map into which this thread copies. Only the thread and its own signal handler use it.
struct Copying {
    start: AtomicPtr<c_void>,
    /// 0 outside of a copy.
    bytes: AtomicUsize,
    is_refused: AtomicBool,
}

thread_local! {
    static COPYING: Copying = const {
        Copying {
            start: AtomicPtr::new(null_mut()),
            bytes: AtomicUsize::new(0),
            is_refused: AtomicBool::new(false),
        }
    };
}

/// From now on, a SIGBUS in the log only makes the copy fail.
pub fn catch_bus_errors() -> io::Result<()> {
    // `signal_hook` would first call the handler of `std`, which uninstalls all handlers.
    // SAFETY: Zeros are a valid `sigaction`. The handler makes only system calls, and uses a
    // thread-local that needs no initialisation.
    let result = unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = on_bus_error as extern "C" fn(c_int) as usize;
        libc::sigaction(libc::SIGBUS, &raw const action, null_mut())
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Puts plain memory in the place of the map, so that the interrupted store succeeds.
extern "C" fn on_bus_error(signal: c_int) {
    let is_caught = COPYING.with(|copying| {
        let start = copying.start.load(Ordering::Relaxed);
        let bytes = copying.bytes.swap(0, Ordering::Relaxed);
        copying.is_refused.store(true, Ordering::Relaxed);
        let (access, place) =
            (ProtFlags::READ | ProtFlags::WRITE, MapFlags::PRIVATE | MapFlags::FIXED);
        // SAFETY: The range is a whole map, which the interrupted `copy_into` has borrowed and only
        // writes. Its owner unmaps the new memory as it would have unmapped the file.
        bytes > 0 && unsafe { mmap_anonymous(start, bytes, access, place) }.is_ok()
    });
    if !is_caught {
        let _ = emulate_default_handler(signal); // It fails only for an unknown signal.
    }
}

/// Runs `copy`, which stores into `map`, a whole map. Returns false if the kernel has refused a store. The
/// file is then as a kill would leave it, and the map no longer leads to it.
#[must_use]
pub(crate) fn copy_into(map: &mut [u8], copy: impl FnOnce(&mut [u8])) -> bool {
    COPYING.with(|copying| {
        copying.start.store(map.as_mut_ptr().cast(), Ordering::Relaxed);
        copying.bytes.store(map.len(), Ordering::Relaxed);
        compiler_fence(Ordering::SeqCst);
        copy(map);
        compiler_fence(Ordering::SeqCst);
        copying.bytes.store(0, Ordering::Relaxed);
        !copying.is_refused.swap(false, Ordering::Relaxed)
    })
}
