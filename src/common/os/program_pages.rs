//! The memory that the program itself takes: its code and its constants.

use std::ffi::{c_int, c_void};
use std::ops::Range;
use std::ptr;

use rustix::mm::{Advice, madvise};

/// Gives back the pages of the program that are in memory. Call it when the start is over, which is all
/// that most of them were needed for. The system keeps them in its cache of files as long as it has
/// free memory, and maps those that are used again. Returns the number of bytes.
#[expect(unsafe_code, reason = "advice on memory has no safe form")]
pub fn give_back() -> usize {
    let (files, mut given_back) = (mapped_files(), 0);
    for segment in constant_segments() {
        // A packed program has been unpacked into other memory, which would be empty afterwards.
        if !files.iter().any(|file| file.start <= segment.start && segment.end <= file.end) {
            continue;
        }
        let start = ptr::with_exposed_provenance_mut::<c_void>(segment.start);
        // SAFETY: the program's file declares this segment constant, so neither the loader nor the
        // program has ever written to it. A page that is given back has the same content when it is
        // used again.
        let result = unsafe { madvise(start, segment.len(), Advice::LinuxDontNeed) };
        match result {
            Ok(()) => given_back += segment.len(),
            Err(error) => log::debug!("the program's pages stay in memory: {error}"),
        }
    }
    given_back
}

/// The addresses where files are mapped; none if the system does not tell.
fn mapped_files() -> Vec<Range<usize>> {
    let maps = std::fs::read_to_string("/proc/self/maps").unwrap_or_default();
    maps.lines().filter_map(mapped_file).collect()
}

/// A line of `/proc/self/maps`: first and last address, permissions, offset, device, inode, name.
/// Memory without a file has the inode 0.
fn mapped_file(line: &str) -> Option<Range<usize>> {
    let mut fields = line.split_ascii_whitespace();
    let (start, end) = fields.next()?.split_once('-')?;
    let has_file = fields.nth(3)? != "0";
    let address = |text| usize::from_str_radix(text, 16).ok();
    has_file.then_some(address(start)?..address(end)?)
}

/// The whole pages of the program's segments that are never written to. Libraries are not among them.
#[expect(unsafe_code, reason = "only the C library knows where the program was loaded")]
fn constant_segments() -> Vec<Range<usize>> {
    let mut segments = Vec::new();
    // SAFETY: `add_segments` has the type that the C library asks for, and gets the pointer to
    // `segments` only during this call.
    unsafe { libc::dl_iterate_phdr(Some(add_segments), ptr::from_mut(&mut segments).cast()) };
    segments
}

/// Gets the program first, then its libraries. Anything but 0 ends the iteration.
#[expect(unsafe_code, reason = "as above")]
unsafe extern "C" fn add_segments(
    program: *mut libc::dl_phdr_info,
    _bytes: usize,
    segments: *mut c_void,
) -> c_int {
    // SAFETY: the C library passes a valid description, whose headers stay in memory as long as the
    // program, and the pointer that it was given above.
    let (program, segments) = unsafe { (&*program, &mut *segments.cast::<Vec<Range<usize>>>()) };
    // SAFETY: as above.
    let headers =
        unsafe { std::slice::from_raw_parts(program.dlpi_phdr, program.dlpi_phnum.into()) };
    for header in headers {
        if header.p_type == libc::PT_LOAD && header.p_flags & libc::PF_W == 0 {
            let start = program.dlpi_addr as usize + header.p_vaddr as usize;
            let end = start + header.p_memsz as usize;
            // At least a page, or the program could not be loaded.
            let align = (header.p_align as usize).max(1);
            segments.push(start.next_multiple_of(align)..end / align * align);
        }
    }
    1
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use super::*;

    #[test]
    fn only_code_and_constants_are_given_back() {
        static CONSTANT: [u8; 3 << 16] = [7; 3 << 16];
        static VARIABLE: AtomicUsize = AtomicUsize::new(7);
        // The loader writes the address into it.
        static RELOCATED: [&AtomicUsize; 1] = [&VARIABLE];
        let segments = constant_segments();
        let has = |address: usize| segments.iter().any(|segment| segment.contains(&address));
        assert!(has(give_back as fn() -> usize as usize));
        assert!(has(ptr::from_ref(&CONSTANT).addr() + (1 << 16)));
        assert!(!has(ptr::from_ref(&VARIABLE).addr()));
        assert!(!has(ptr::from_ref(&RELOCATED).addr()));
        assert!(!has(ptr::from_ref(&segments).addr()));
        assert!(give_back() >= CONSTANT.len());
        assert_eq!(
            CONSTANT.iter().map(|byte| usize::from(*byte)).sum::<usize>(),
            7 * CONSTANT.len()
        );
        assert_eq!(constant_segments(), segments);
        let line = "7f0a-7f0c r--p 00000000 fe:00 0 [heap]";
        assert_eq!(mapped_file(line), None);
        assert_eq!(mapped_file(&line.replace(" 0 ", " 12 ")), Some(0x7f0a..0x7f0c));
    }
}
