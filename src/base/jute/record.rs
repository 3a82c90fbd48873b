//! The [`Jute`] trait and the `records!` macro that declares records once.

use std::sync::Arc;

use super::{Input, JuteError, OutputExt};

/// A jute `buffer`. Null and empty differ, on the wire and on disk. Bytes are shared, not copied.
pub type Buffer = Option<Arc<[u8]>>;

/// A value with a jute encoding.
pub trait Jute: Sized {
    /// Appends the encoding.
    fn encode(&self, out: &mut Vec<u8>);
    /// Reads one value. Trailing bytes stay in `input`, because Java ignores them.
    fn decode(input: &mut Input<'_>) -> Result<Self, JuteError>;

    /// The length of Java's encoding, in which a character beyond the BMP takes six bytes instead
    /// of four.
    fn java_len(&self) -> usize {
        self.to_bytes().len()
    }

    /// Encodes into a new vector.
    fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.encode(&mut out);
        out
    }
}

/// A record of [`records!`](crate::records) that can be split into its fields and rebuilt from
/// them, for other formats than jute's.
pub trait Record: Jute {
    /// The types of the fields, in order.
    type Fields;
    /// The fields.
    fn into_fields(self) -> Self::Fields;
    /// The record with these fields.
    fn from_fields(fields: Self::Fields) -> Self;
}

macro_rules! primitive {
    ($type:ty, $put:ident, $read:ident) => {
        impl Jute for $type {
            fn java_len(&self) -> usize {
                size_of::<$type>()
            }
            fn encode(&self, out: &mut Vec<u8>) {
                out.$put(*self);
            }
            #[inline]
            fn decode(input: &mut Input<'_>) -> Result<Self, JuteError> {
                input.$read()
            }
        }
    };
}

/// No record.
impl Jute for () {
    fn encode(&self, _out: &mut Vec<u8>) {}
    fn decode(_input: &mut Input<'_>) -> Result<Self, JuteError> {
        Ok(())
    }
}

primitive!(bool, put_bool, read_bool);
primitive!(i32, put_i32, read_i32);
primitive!(i64, put_i64, read_i64);

/// Invalid UTF-8 becomes U+FFFD, as in Java's `new String(bytes, UTF_8)`. Null is an error; a field
/// in which null has a meaning is an `Option<String>`.
impl Jute for String {
    fn java_len(&self) -> usize {
        java_str_len(self)
    }
    fn encode(&self, out: &mut Vec<u8>) {
        out.put_str(self);
    }
    fn decode(input: &mut Input<'_>) -> Result<Self, JuteError> {
        Option::<String>::decode(input)?.ok_or(JuteError::Null("string"))
    }
}

/// A string that several threads keep.
impl Jute for Arc<str> {
    fn java_len(&self) -> usize {
        java_str_len(self)
    }
    fn encode(&self, out: &mut Vec<u8>) {
        out.put_str(self);
    }
    fn decode(input: &mut Input<'_>) -> Result<Self, JuteError> {
        let bytes = input.read_bytes()?.ok_or(JuteError::Null("string"))?;
        Ok(match std::str::from_utf8(bytes) {
            Ok(text) => text.into(),
            Err(_) => String::from_utf8_lossy(bytes).into(),
        })
    }
}

impl Jute for Option<String> {
    fn encode(&self, out: &mut Vec<u8>) {
        out.put_bytes(self.as_deref().map(str::as_bytes));
    }
    fn decode(input: &mut Input<'_>) -> Result<Self, JuteError> {
        let bytes = input.read_bytes()?;
        Ok(bytes.map(|bytes| match std::str::from_utf8(bytes) {
            Ok(text) => text.to_owned(),
            Err(_) => String::from_utf8_lossy(bytes).into_owned(),
        }))
    }
}

/// [`Jute::java_len`] of a string that is not null.
pub fn java_str_len(text: &str) -> usize {
    if text.is_ascii() {
        return 4 + text.len(); // Found out many bytes at a time.
    }
    // Exactly the characters of four bytes begin with such a byte.
    let beyond_bmp = text.bytes().filter(|byte| *byte >= 0xf0).count();
    4 + text.len() + 2 * beyond_bmp
}

impl Jute for Buffer {
    fn java_len(&self) -> usize {
        4 + self.as_deref().map_or(0, <[u8]>::len)
    }
    fn encode(&self, out: &mut Vec<u8>) {
        out.put_bytes(self.as_deref());
    }
    fn decode(input: &mut Input<'_>) -> Result<Self, JuteError> {
        Ok(input.read_bytes()?.map(Arc::from))
    }
}

/// A null vector reads as empty, because no request or record distinguishes the two.
impl<T: Jute> Jute for Vec<T> {
    fn java_len(&self) -> usize {
        4 + self.iter().map(T::java_len).sum::<usize>()
    }
    fn encode(&self, out: &mut Vec<u8>) {
        out.put_count(self.len());
        for item in self {
            item.encode(out);
        }
    }
    fn decode(input: &mut Input<'_>) -> Result<Self, JuteError> {
        let count = input.read_count()?.unwrap_or(0);
        // Do not trust the count: every element takes at least one byte.
        let mut items = Vec::with_capacity(count.min(input.rest().len()).min(1024));
        for _ in 0..count {
            items.push(T::decode(input)?);
        }
        Ok(items)
    }
}

/// Declares records field for field as in `zookeeper.jute`: struct, encoder and decoder.
#[macro_export]
macro_rules! records {
    ($($(#[$meta:meta])* $name:ident { $($(#[$field_meta:meta])* $field:ident: $type:ty),* $(,)? })*) => {$(
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $name { $($(#[$field_meta])* pub $field: $type),* }

        impl $crate::jute::Jute for $name {
            fn java_len(&self) -> usize {
                0 $(+ $crate::jute::Jute::java_len(&self.$field))*
            }
            #[allow(unused_variables, reason = "records without fields")]
            fn encode(&self, out: &mut Vec<u8>) {
                $($crate::jute::Jute::encode(&self.$field, out);)*
            }
            #[allow(unused_variables, reason = "records without fields")]
            fn decode(input: &mut $crate::jute::Input<'_>) -> Result<Self, $crate::jute::JuteError> {
                Ok(Self { $($field: $crate::jute::Jute::decode(input)?),* })
            }
        }

        impl $crate::jute::Record for $name {
            type Fields = ($($type,)*);
            fn into_fields(self) -> Self::Fields {
                ($(self.$field,)*)
            }
            fn from_fields(($($field,)*): Self::Fields) -> Self {
                Self { $($field),* }
            }
        }
    )*};
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn null_and_empty_buffers_differ() {
        let null: Buffer = None;
        let empty: Buffer = Some(Arc::from(&b""[..]));
        assert_eq!(null.to_bytes(), [0xff; 4]);
        assert_eq!(empty.to_bytes(), [0; 4]);
        assert_eq!(Buffer::decode(&mut Input::unbounded(&[0xff; 4])), Ok(None));
        assert_eq!(Buffer::decode(&mut Input::unbounded(&[0; 4])), Ok(empty));
    }

    #[test]
    fn a_count_beyond_the_data_neither_allocates_nor_panics() {
        let bytes = [0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 1];
        let result = Vec::<i32>::decode(&mut Input::unbounded(&bytes));
        assert_eq!(result, Err(JuteError::Eof { wanted: 4, left: 0 }));
    }

    #[test]
    fn lengths_are_bounded_by_the_limits() {
        let mut bytes = Vec::new();
        bytes.put_i32(3000);
        bytes.extend([b'x'; 3000]);
        let tight = super::super::Limits::new(1000, Some(1));
        assert_eq!(String::decode(&mut Input::new(&bytes, tight)), Err(JuteError::Length(3000)));
        assert!(String::decode(&mut Input::unbounded(&bytes)).is_ok());
        let negative = (-2i32).to_be_bytes();
        assert_eq!(String::decode(&mut Input::unbounded(&negative)), Err(JuteError::Length(-2)));
    }

    #[test]
    fn lengths_are_those_that_java_writes() {
        assert_eq!("/aé".to_owned().java_len(), 4 + 4);
        assert_eq!("\u{1f600}x".to_owned().java_len(), 4 + 6 + 1);
        assert_eq!(vec![1i64, 2].java_len(), vec![1i64, 2].to_bytes().len());
        assert_eq!(Buffer::None.java_len() + Some(Arc::from(&b"ab"[..])).java_len(), 4 + 6);
        assert_eq!(true.java_len(), 1);
    }

    #[test]
    fn malformed_utf8_is_replaced() {
        let bytes = [0, 0, 0, 2, b'a', 0xff];
        assert_eq!(String::decode(&mut Input::unbounded(&bytes)), Ok("a\u{fffd}".to_owned()));
    }
}
