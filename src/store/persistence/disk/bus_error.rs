//! Explains a SIGBUS in the mapped transaction log. That signal is the only way in which the kernel
//! can refuse a store into a map, and by default it ends the process without a word.
#![expect(unsafe_code, reason = "a signal handler")]

use std::io;
use std::sync::atomic::{AtomicBool, Ordering, compiler_fence};

use signal_hook::consts::SIGBUS;
use signal_hook::low_level::{emulate_default_handler, exit, register};

use crate::common::log::logging;
use crate::common::os::exit_code::ExitCode;

thread_local! {
    static IS_COPYING: AtomicBool = const { AtomicBool::new(false) };
}

/// From now on, a SIGBUS in the log ends the process with a message and exit code 1. The batch was
/// not acknowledged, and the file is left as a kill would leave it.
pub fn explain_bus_errors() -> io::Result<()> {
    let handler = || {
        if !IS_COPYING.with(|flag| flag.load(Ordering::Relaxed)) {
            let _ = emulate_default_handler(SIGBUS); // It fails only for an unknown signal.
            return;
        }
        log::error!(
            "Cannot write the transaction log (SIGBUS), exiting. The likely cause: No space left on \
             device, while a copy shares the log's blocks (cp on XFS). Otherwise the disk has failed, \
             or the open log was cut from outside"
        );
        logging::flush();
        exit(ExitCode::UnexpectedError.value().into());
    };
    // SAFETY: The handler logs only if it has interrupted `while_copying`, so its thread is neither
    // in the allocator nor in the logger. All its other calls are safe in any signal handler.
    unsafe { register(SIGBUS, handler) }.map(drop)
}

/// Runs `copy`, which stores into the map, and must not allocate or log.
pub(crate) fn while_copying(copy: impl FnOnce()) {
    IS_COPYING.with(|flag| {
        flag.store(true, Ordering::Relaxed);
        compiler_fence(Ordering::SeqCst);
        copy();
        compiler_fence(Ordering::SeqCst);
        flag.store(false, Ordering::Relaxed);
    });
}
