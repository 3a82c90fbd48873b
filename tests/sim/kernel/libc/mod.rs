//! The functions of the C library that this program defines itself. The linker prefers them to
//! glibc's, for the product and for `std` and all crates. They translate between C and the kernel;
//! outside of a simulation they call glibc's.
//!
//! Variadic functions are declared with their longest list of arguments, which is the same to the
//! calling conventions of x86-64 and AArch64 on Linux.
#![expect(unsafe_code, reason = "functions of C")]

mod files;
mod sockets;
mod system;

use std::ffi::{CStr, c_char, c_void};

pub(super) use system::call_signal_handler;

use super::descriptors::{FIRST_FD, Fd};
use super::{Nanos, SECOND};

/// Defines C functions. In a simulation, and if the condition after `if` holds, the body runs, and
/// its error becomes `errno`. A body may do with the arguments what glibc's function would.
macro_rules! replace {
    ($(fn $name:ident($($arg:ident: $kind:ty),*) -> $result:ty $(, if $condition:expr)? => $body:expr;)*) => {$(
        #[unsafe(no_mangle)]
        #[allow(unused_unsafe, clippy::redundant_closure_call, reason = "depends on the body")]
        #[allow(suspicious_runtime_symbol_definitions, reason = "`exit` never returns, although its type may")]
        unsafe extern "C" fn $name($($arg: $kind),*) -> $result {
            if $crate::kernel::is_simulated() $(&& $condition)? {
                // SAFETY: the caller keeps the contract of glibc's function.
                let result: Sys<$result> = (|| unsafe { $body })();
                return result.unwrap_or_else(|errno| $crate::kernel::libc::failure(errno));
            }
            static REAL: std::sync::atomic::AtomicUsize = std::sync::atomic::AtomicUsize::new(0);
            let real = $crate::kernel::libc::real(&REAL, concat!(stringify!($name), "\0"));
            // SAFETY: as above, and glibc's function has this signature.
            unsafe {
                std::mem::transmute::<usize, unsafe extern "C" fn($($kind),*) -> $result>(real)($($arg),*)
            }
        }
    )*};
}
use replace;

/// The address of glibc's function `name`, which ends with a NUL. No lock, because locks call these
/// functions.
fn real(cache: &std::sync::atomic::AtomicUsize, name: &str) -> usize {
    use std::sync::atomic::Ordering::Relaxed;
    if cache.load(Relaxed) == 0 {
        // SAFETY: `name` is a C string.
        cache
            .store(unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr().cast()) } as usize, Relaxed);
    }
    cache.load(Relaxed)
}

/// What a function returns when it fails.
trait Failure {
    const VALUE: Self;
}

impl Failure for i32 {
    const VALUE: Self = -1;
}

impl Failure for i64 {
    const VALUE: Self = -1;
}

impl Failure for isize {
    const VALUE: Self = -1;
}

impl Failure for () {
    const VALUE: Self = ();
}

impl<T> Failure for *mut T {
    const VALUE: Self = std::ptr::null_mut();
}

fn failure<T: Failure>(errno: i32) -> T {
    // SAFETY: the address is that of this thread's `errno`.
    unsafe { *libc::__errno_location() = errno };
    T::VALUE
}

fn is_ours(fd: Fd) -> bool {
    fd >= FIRST_FD
}

/// # Safety
/// `text` is a C string.
unsafe fn text<'a>(text: *const c_char) -> &'a str {
    // SAFETY: see above.
    unsafe { CStr::from_ptr(text) }.to_str().expect("UTF-8")
}

/// # Safety
/// `start` points to `length` items, unless that is 0.
unsafe fn items<'a, T>(start: *const T, length: usize) -> &'a [T] {
    // SAFETY: see above.
    if length == 0 { &[] } else { unsafe { std::slice::from_raw_parts(start, length) } }
}

/// # Safety
/// As [`items`], and the caller has lent them for writing.
unsafe fn items_mut<'a, T>(start: *mut T, length: usize) -> &'a mut [T] {
    // SAFETY: see above.
    if length == 0 { &mut [] } else { unsafe { std::slice::from_raw_parts_mut(start, length) } }
}

/// # Safety
/// As [`items`].
unsafe fn bytes<'a>(start: *const c_void, length: usize) -> &'a [u8] {
    // SAFETY: see above.
    unsafe { items(start.cast(), length) }
}

/// # Safety
/// As [`items_mut`].
unsafe fn bytes_mut<'a>(start: *mut c_void, length: usize) -> &'a mut [u8] {
    // SAFETY: see above.
    unsafe { items_mut(start.cast(), length) }
}

fn nanos(time: &libc::timespec) -> Nanos {
    (time.tv_sec as Nanos).saturating_mul(SECOND).saturating_add(time.tv_nsec as Nanos)
}

/// The time at which a timeout ends.
fn deadline(timeout: Option<Nanos>) -> Option<Nanos> {
    timeout.map(|timeout| super::now().saturating_add(timeout))
}
