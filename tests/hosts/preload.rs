//! A library for `LD_PRELOAD` that simulates a large host: 128 processors, and huge pages for each
//! anonymous map, as with `transparent_hugepage=always`. `large_host.rs` and
//! `scripts/bench-vs-java.sh` compile it with rustc alone, so it uses no crate.
#![expect(unsafe_code, reason = "it replaces functions of the C library")]

use std::ffi::{c_int, c_long};

const PROCESSORS: usize = 128;
/// `_SC_NPROCESSORS_CONF` and `_SC_NPROCESSORS_ONLN`.
const PROCESSOR_COUNTS: [c_int; 2] = [83, 84];
const MAP_ANONYMOUS: c_int = 0x20;
const MADV_HUGEPAGE: c_int = 14;

// The first two are glibc's other names for the replaced functions. `dlsym` might allocate.
unsafe extern "C" {
    safe fn __sysconf(name: c_int) -> c_long;
    fn mmap64(at: isize, bytes: usize, access: c_int, flags: c_int, fd: c_int, from: i64) -> isize;
    fn madvise(at: isize, bytes: usize, advice: c_int) -> c_int;
}

#[unsafe(no_mangle)]
extern "C" fn sysconf(name: c_int) -> c_long {
    if PROCESSOR_COUNTS.contains(&name) { PROCESSORS as c_long } else { __sysconf(name) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sched_getaffinity(_pid: c_int, bytes: usize, mask: *mut u8) -> c_int {
    // SAFETY: the caller's mask has that many bytes.
    unsafe {
        mask.write_bytes(0, bytes);
        mask.write_bytes(0xff, bytes.min(PROCESSORS / 8));
    }
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn mmap(
    at: isize,
    bytes: usize,
    access: c_int,
    flags: c_int,
    fd: c_int,
    from: i64,
) -> isize {
    // SAFETY: the arguments are the caller's, and the advice changes no content.
    unsafe {
        let start = mmap64(at, bytes, access, flags, fd, from);
        if start != -1 && flags & MAP_ANONYMOUS != 0 {
            madvise(start, bytes, MADV_HUGEPAGE);
        }
        start
    }
}
