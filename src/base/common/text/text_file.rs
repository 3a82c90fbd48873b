//! The one reader of text files that people write: configurations, `myid`, JAAS, PEM, passwords,
//! commands for the shell. Java has no counterpart; it takes a byte order mark (BOM) as text.
//!
//! Editors and Windows shells save the same text in many ways. Here they all give the same string:
//! UTF-8 or UTF-16 in either byte order, with or without a BOM, with LF, CRLF or CR. Blanks and
//! empty lines stay, so line numbers hold; what they mean is up to the format.
//!
//! [`read`] does it all. [`read_bytes`] and [`decode`] are its two halves, for callers that compare
//! the bytes or may meet a binary file.

use std::fs::{File, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

/// The size up to which [`read`] takes a file.
pub const BYTES_MAX: u64 = 16 << 20;

/// How long a pipe or a terminal may stay silent. A named pipe may never get a writer.
const PIPE_TIMEOUT_SECS: i64 = 30;

const BOM: char = '\u{feff}';
pub(super) const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";

/// A file that could not be read as text. Shown as `PATH: CAUSE`, without any of its content.
#[derive(Debug, thiserror::Error)]
#[error("{}: {cause}", path.display())]
pub struct TextFileError {
    /// The file, as the caller named it.
    pub path: PathBuf,
    /// What is wrong with it.
    pub cause: Cause,
}

impl TextFileError {
    /// Whether there is no such file.
    pub fn is_not_found(&self) -> bool {
        matches!(&self.cause, Cause::Io(error) if error.kind() == io::ErrorKind::NotFound)
    }
}

/// Why a file could not be read as text.
#[derive(Debug, thiserror::Error)]
pub enum Cause {
    /// The system refused: no such file, no permission, a directory.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The file has more bytes than this.
    #[error("the file is larger than the limit of {0} bytes")]
    TooLarge(u64),
    /// A pipe or a terminal delivered neither bytes nor an end.
    #[error("it is a pipe or a device, and nothing was written to it for {PIPE_TIMEOUT_SECS} s")]
    Silent,
    /// The bytes are no text.
    #[error(transparent)]
    Decode(#[from] DecodeError),
}

impl From<Cause> for io::Error {
    fn from(cause: Cause) -> Self {
        match cause {
            Cause::Io(error) => error,
            Cause::TooLarge(_) | Cause::Silent | Cause::Decode(_) => Self::other(cause),
        }
    }
}

/// Bytes that are no text. The first line is 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// Most often Latin-1 or Windows-1252.
    #[error("line {0} is not valid UTF-8. Save the file as UTF-8")]
    NotUtf8(usize),
    /// Half a character.
    #[error("the file is UTF-16, but line {0} is not valid UTF-16. Save the file as UTF-8")]
    NotUtf16(usize),
    /// A binary file, UTF-32, or UTF-16 that was appended to another encoding.
    #[error("line {0} has a NUL byte: the file is binary, or partly UTF-16. Save it as UTF-8")]
    Nul(usize),
}

/// Reads a file of at most [`BYTES_MAX`] and decodes it as [`decode`] does.
pub fn read(path: &Path) -> Result<String, TextFileError> {
    decode(&read_bytes(path, BYTES_MAX)?)
        .map_err(|error| TextFileError { path: path.to_owned(), cause: error.into() })
}

/// Reads a file as it is. A pipe, such as a shell's `<(command)`, is read to its end; that blocks
/// until its writer has been silent for 30 s.
pub fn read_bytes(path: &Path, bytes_max: u64) -> Result<Vec<u8>, TextFileError> {
    // Without the flag, opening a named pipe waits for a writer for ever.
    let file = OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(path);
    file.map_err(Cause::from)
        .and_then(|file| read_to_end(&file, bytes_max))
        .map_err(|cause| TextFileError { path: path.to_owned(), cause })
}

/// The text of UTF-8 or UTF-16, without BOMs, with `\n` for every line end.
pub fn decode(bytes: &[u8]) -> Result<String, DecodeError> {
    let text = match Encoding::of(bytes) {
        Encoding::Utf16 { is_big_endian } => from_utf16(bytes, is_big_endian)?,
        Encoding::Unmarked | Encoding::Utf8 => match std::str::from_utf8(bytes) {
            Ok(text) => text.to_owned(),
            Err(error) => {
                let valid = String::from_utf8_lossy(bytes.split_at(error.valid_up_to()).0);
                return Err(DecodeError::NotUtf8(line_after(&valid)));
            }
        },
    };
    match text.split_once('\0') {
        Some((before, _)) => Err(DecodeError::Nul(line_after(before))),
        None => Ok(normalize(&text)),
    }
}

/// As [`decode`], but bytes that are not UTF-8 count as ISO-8859-1, and NUL is let through. For
/// formats whose syntax is ASCII and whose comments may be anything, such as PEM.
pub fn decode_lenient(bytes: &[u8]) -> Result<String, DecodeError> {
    Ok(normalize(&match Encoding::of(bytes) {
        Encoding::Utf16 { is_big_endian } => from_utf16(bytes, is_big_endian)?,
        Encoding::Unmarked | Encoding::Utf8 => from_utf8_or_latin_1(bytes),
    }))
}

/// What the first bytes of a file tell about its encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    /// Nothing: ASCII, UTF-8 or ISO-8859-1.
    Unmarked,
    /// UTF-8 with a BOM.
    Utf8,
    /// UTF-16, with or without a BOM.
    Utf16 {
        /// Whether the high byte comes first.
        is_big_endian: bool,
    },
}

impl Encoding {
    /// Looks at the first three bytes. All our formats begin with an ASCII character, whose other
    /// byte in UTF-16 is zero.
    pub fn of(bytes: &[u8]) -> Self {
        match bytes {
            [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => Self::Utf16 { is_big_endian: false },
            [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => Self::Utf16 { is_big_endian: true },
            _ if bytes.starts_with(UTF8_BOM) => Self::Utf8,
            _ => Self::Unmarked,
        }
    }
}

fn read_to_end(file: &File, bytes_max: u64) -> Result<Vec<u8>, Cause> {
    let mut bytes = Vec::new();
    let mut limited = file.take(bytes_max.saturating_add(1));
    loop {
        // A regular file is always ready. A pipe without a writer would read as empty.
        let timeout = Timespec { tv_sec: PIPE_TIMEOUT_SECS, tv_nsec: 0 };
        match poll(&mut [PollFd::new(file, PollFlags::IN)], Some(&timeout)) {
            Ok(0) => return Err(Cause::Silent),
            Ok(_) => {}
            Err(rustix::io::Errno::INTR) => continue,
            Err(error) => return Err(io::Error::from(error).into()),
        }
        match limited.read_to_end(&mut bytes) {
            Ok(_) if limited.limit() == 0 => return Err(Cause::TooLarge(bytes_max)),
            Ok(_) => return Ok(bytes),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// The text as it is, with its BOM and line ends.
pub(super) fn from_utf16(bytes: &[u8], is_big_endian: bool) -> Result<String, DecodeError> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let unit = if is_big_endian { u16::from_be_bytes } else { u16::from_le_bytes };
    let mut text = String::with_capacity(pairs.len());
    for character in char::decode_utf16(pairs.iter().copied().map(unit)) {
        match character {
            Ok('\0') => return Err(DecodeError::Nul(line_after(&text))),
            Ok(character) => text.push(character),
            Err(_) => return Err(DecodeError::NotUtf16(line_after(&text))),
        }
    }
    // Tools that know only bytes add a line end of one byte.
    if matches!(rest, [] | [b'\n']) {
        Ok(text)
    } else {
        Err(DecodeError::NotUtf16(line_after(&text)))
    }
}

fn from_utf8_or_latin_1(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().copied().map(char::from));
    }
    text
}

/// Unifies the line ends, and drops a BOM at the start of any line: files get concatenated.
fn normalize(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    text.split_inclusive('\n').map(|line| line.trim_start_matches(BOM)).collect()
}

/// The number of the line in which the character after `text` stands.
fn line_after(text: &str) -> usize {
    normalize(text).matches('\n').count() + 1
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rustix::fs::{CWD, Mode, mkfifoat};

    use super::*;

    fn utf16(text: &str, bytes_of: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes_of).collect()
    }

    #[test]
    fn every_encoding_and_line_end_gives_the_same_text() {
        let clean = "a = é😀 \n\nb\n";
        for bom in ["", "\u{feff}"] {
            for end in ["\n", "\r\n", "\r"] {
                let text = format!("{bom}{}", clean.replace('\n', end));
                let wide = [utf16(&text, u16::to_le_bytes), utf16(&text, u16::to_be_bytes)];
                for bytes in wide.iter().chain([&text.into_bytes()]) {
                    assert_eq!(decode(bytes).as_deref(), Ok(clean), "{bytes:?}");
                    assert_eq!(decode_lenient(bytes).as_deref(), Ok(clean), "{bytes:?}");
                }
            }
        }
    }

    #[test]
    fn only_a_bom_makes_a_properties_file_utf_8() {
        let value = |text: &str| {
            crate::common::text::properties::load(text.as_bytes()).unwrap()["b"].clone()
        };
        assert_eq!(value("b=é"), "Ã©");
        assert_eq!(value("\u{feff}b=é"), "é");
        assert_eq!(value("a\n\u{feff}b=c"), "c");
    }

    #[test]
    fn what_is_no_text_is_named_with_its_line() {
        assert_eq!(decode(b"a\r\nb\rcaf\xe9"), Err(DecodeError::NotUtf8(3)));
        assert_eq!(decode_lenient(b"caf\xe9").unwrap(), "café");
        assert_eq!(decode(b"ab\nc\0d\0"), Err(DecodeError::Nul(2)));
        assert_eq!(decode(b"\xff\xfea\0\n\0b"), Err(DecodeError::NotUtf16(2)));
        assert_eq!(decode(b"\xff\xfe\0\0a\0\0\0"), Err(DecodeError::Nul(1)));
    }

    #[test]
    fn errors_name_the_file_and_the_cause() {
        let directory = tempfile::tempdir().unwrap();
        assert!(read(&directory.path().join("none")).unwrap_err().is_not_found());
        assert!(read(directory.path()).unwrap_err().to_string().contains("Is a directory"));
        let file = directory.path().join("file");
        std::fs::write(&file, "12345").unwrap();
        assert_eq!(read_bytes(&file, 5).unwrap(), b"12345");
        let expected = format!("{}: the file is larger than the limit of 4 bytes", file.display());
        assert_eq!(read_bytes(&file, 4).unwrap_err().to_string(), expected);
    }

    #[test]
    fn a_named_pipe_is_read_to_its_end() {
        let directory = tempfile::tempdir().unwrap();
        let pipe = directory.path().join("pipe");
        mkfifoat(CWD, &pipe, Mode::RWXU).unwrap();
        std::thread::scope(|scope| {
            scope.spawn(|| std::fs::write(&pipe, "secret\r\n").unwrap());
            assert_eq!(read(&pipe).unwrap(), "secret\n");
        });
    }

    proptest! {
        #[test]
        fn no_bytes_panic(bytes in prop::collection::vec(any::<u8>(), 0..40)) {
            let _ = (decode(&bytes), decode_lenient(&bytes));
        }
    }
}
