//! A reader of ASN.1 in DER, for the few fields whose bytes OpenSSL does not hand out.

/// An integer.
pub(super) const INTEGER: u8 = 0x02;
/// A string of bits: a byte with the number of unused bits, then the bits.
pub(super) const BIT_STRING: u8 = 0x03;
/// A string of bytes.
pub(super) const OCTET_STRING: u8 = 0x04;
/// The identifier of an algorithm, an attribute or a type.
pub(super) const OBJECT_IDENTIFIER: u8 = 0x06;
/// Elements in a fixed order.
pub(super) const SEQUENCE: u8 = 0x30;
/// Elements in any order.
pub(super) const SET: u8 = 0x31;

/// The tag `[number]` of an element that holds others.
pub(super) const fn context(number: u8) -> u8 {
    0xa0 | number
}

/// One element.
#[derive(Clone, Copy)]
pub(super) struct Element<'a> {
    /// Its type.
    pub(super) tag: u8,
    /// The content, without tag and length.
    pub(super) content: &'a [u8],
    /// All of it, with tag and length.
    pub(super) whole: &'a [u8],
}

/// Reads elements that stand one after the other. `None` means that there is no such element, or
/// that it is longer than the remaining bytes.
#[derive(Clone, Copy)]
pub(super) struct DerReader<'a> {
    rest: &'a [u8],
}

impl<'a> DerReader<'a> {
    /// Reads from the start of `bytes`.
    pub(super) fn new(bytes: &'a [u8]) -> DerReader<'a> {
        DerReader { rest: bytes }
    }

    /// Whether all elements have been read.
    pub(super) fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// The next element. BER's elements without a length are not read.
    pub(super) fn next(&mut self) -> Option<Element<'a>> {
        let (&tag, tail) = self.rest.split_first()?;
        let (&first, mut tail) = tail.split_first()?;
        let mut length = usize::from(first);
        if length >= 0x80 {
            let count = length & 0x7f;
            if !(1..=4).contains(&count) {
                return None;
            }
            let (bytes, after) = tail.split_at_checked(count)?;
            length = bytes.iter().fold(0, |length, byte| length << 8 | usize::from(*byte));
            tail = after;
        }
        let (content, rest) = tail.split_at_checked(length)?;
        let whole = self.rest.get(..self.rest.len() - rest.len())?;
        self.rest = rest;
        Some(Element { tag, content, whole })
    }

    /// The next element, if it has this tag. Otherwise it stays.
    pub(super) fn next_if(&mut self, tag: u8) -> Option<Element<'a>> {
        (self.rest.first() == Some(&tag)).then(|| self.next())?
    }

    /// The content of the next element, which must have this tag.
    pub(super) fn content(&mut self, tag: u8) -> Option<&'a [u8]> {
        Some(self.next_if(tag)?.content)
    }

    /// A reader for the content of the next element, which must have this tag.
    pub(super) fn inside(&mut self, tag: u8) -> Option<DerReader<'a>> {
        self.content(tag).map(DerReader::new)
    }
}
