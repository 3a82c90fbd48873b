//! [`text_file`](super::text_file) for a stream, such as commands on standard input: each line is
//! handed out as soon as it is complete.

use std::collections::VecDeque;
use std::io::{self, BufRead, ErrorKind};

use super::text_file::{Cause, DecodeError, Encoding, from_utf16};

const LF: u16 = 0x0a;
const CR: u16 = 0x0d;

/// The lines of UTF-8 or UTF-16, without BOMs and line ends. The last one needs no line end. The
/// lines after one that cannot be decoded still come; any other error is the last item.
#[derive(Debug)]
pub struct TextLines<R> {
    input: R,
    line_bytes_max: usize,
    /// Bytes that were read to find the encoding, and not used yet.
    head: VecDeque<u8>,
    encoding: Option<Encoding>,
    number: usize,
    is_after_cr: bool,
    is_over: bool,
}

impl<R: BufRead> TextLines<R> {
    /// Reads nothing yet.
    pub fn new(input: R, line_bytes_max: usize) -> Self {
        let head = VecDeque::new();
        let (number, is_after_cr, is_over) = (0, false, false);
        Self { input, line_bytes_max, head, encoding: None, number, is_after_cr, is_over }
    }

    fn encoding(&mut self) -> io::Result<Encoding> {
        if let Some(encoding) = self.encoding {
            return Ok(encoding);
        }
        // After an empty line the writer may wait for an answer.
        let is_empty_line = self.input.fill_buf()? == b"\n";
        let head = [self.byte()?, if is_empty_line { None } else { self.byte()? }];
        self.head.extend(head.into_iter().flatten());
        Ok(*self.encoding.insert(Encoding::of(self.head.make_contiguous())))
    }

    fn byte(&mut self) -> io::Result<Option<u8>> {
        if let Some(byte) = self.head.pop_front() {
            return Ok(Some(byte));
        }
        let mut byte = [0];
        match self.input.read_exact(&mut byte) {
            Ok(()) => Ok(Some(byte[0])),
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The bytes of the next line; `None` at the end.
    fn line(&mut self, encoding: Encoding) -> Result<Option<Vec<u8>>, Cause> {
        let mut line = Vec::new();
        while let Some(first) = self.byte()? {
            let (second, unit) = match encoding {
                Encoding::Unmarked | Encoding::Utf8 => (None, u16::from(first)),
                Encoding::Utf16 { is_big_endian } => match self.byte()? {
                    Some(second) if is_big_endian => {
                        (Some(second), u16::from_be_bytes([first, second]))
                    }
                    Some(second) => (Some(second), u16::from_le_bytes([first, second])),
                    None => (None, u16::from(first)),
                },
            };
            let is_after_cr = std::mem::replace(&mut self.is_after_cr, unit == CR);
            match unit {
                LF if is_after_cr => {}
                LF | CR => return Ok(Some(line)),
                _ if line.len() >= self.line_bytes_max => {
                    return Err(Cause::TooLarge(self.line_bytes_max as u64));
                }
                _ => line.extend([first].into_iter().chain(second)),
            }
            if !matches!(encoding, Encoding::Utf16 { .. }) && self.head.is_empty() {
                read_up_to_line_end(&mut self.input, &mut line, self.line_bytes_max)?;
            }
        }
        self.is_over = true;
        Ok(Some(line).filter(|line| !line.is_empty()))
    }

    fn read(&mut self) -> Result<Option<String>, Cause> {
        let encoding = self.encoding()?;
        let Some(bytes) = self.line(encoding)? else { return Ok(None) };
        self.number += 1;
        let text = match encoding {
            Encoding::Utf16 { is_big_endian } => {
                from_utf16(&bytes, is_big_endian).map_err(|_| DecodeError::NotUtf16(self.number))?
            }
            Encoding::Unmarked | Encoding::Utf8 => {
                String::from_utf8(bytes).map_err(|_| DecodeError::NotUtf8(self.number))?
            }
        };
        Ok(Some(text.trim_start_matches('\u{feff}').to_owned()))
    }
}

/// Moves the buffered bytes before the next line end into `line`, as far as they fit. This loop is not
/// generic, so that it is optimised for every caller.
fn read_up_to_line_end(
    input: &mut dyn BufRead,
    line: &mut Vec<u8>,
    bytes_max: usize,
) -> io::Result<()> {
    let buffered = match input.fill_buf() {
        Err(error) if error.kind() == ErrorKind::Interrupted => return Ok(()),
        buffered => buffered?,
    };
    let fitting = buffered.iter().take(bytes_max - line.len());
    let count = fitting.take_while(|byte| !matches!(byte, b'\n' | b'\r')).count();
    line.extend_from_slice(buffered.split_at(count).0);
    input.consume(count);
    Ok(())
}

impl<R: BufRead> Iterator for TextLines<R> {
    type Item = Result<String, Cause>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.is_over {
            return None;
        }
        let line = self.read();
        self.is_over |= !matches!(line, Ok(_) | Err(Cause::Decode(_)));
        line.transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(bytes: &[u8]) -> Vec<String> {
        let read = |capacity| -> Vec<String> {
            let lines = TextLines::new(io::BufReader::with_capacity(capacity, bytes), 12);
            lines.map(|line| line.unwrap_or_else(|cause| cause.to_string())).collect()
        };
        // A slow pipe delivers one byte at a time.
        assert_eq!(read(1), read(100));
        read(1)
    }

    #[test]
    fn every_encoding_and_line_end_gives_the_same_lines() {
        for text in ["a\u{10a}\n\nb\n", "\u{feff}a\u{10a}\r\n\r\nb", "a\u{10a}\r\rb\r"] {
            let wide = [u16::to_le_bytes, u16::to_be_bytes]
                .map(|bytes_of| text.encode_utf16().flat_map(bytes_of).collect::<Vec<u8>>());
            for bytes in [text.as_bytes(), &wide[0], &wide[1]] {
                assert_eq!(lines(bytes), ["a\u{10a}", "", "b"], "{bytes:?}");
            }
        }
        assert_eq!(lines(b"\na"), ["", "a"]);
        assert_eq!(lines(b""), [""; 0]);
    }

    #[test]
    fn a_line_that_is_no_text_or_too_long_is_an_error() {
        let not_utf_8 = DecodeError::NotUtf8(2).to_string();
        assert_eq!(lines(b"a\ncaf\xe9\nb\n"), ["a", &not_utf_8, "b"]);
        assert_eq!(lines(b"1234567890123\nb\n"), [Cause::TooLarge(12).to_string()]);
    }
}
