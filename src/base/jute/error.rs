//! Errors while decoding bytes from a client, a peer or a file.

/// A decoding failure. Java throws `IOException` (or `EOFException`) in the same places.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JuteError {
    /// There are fewer bytes than the field needs.
    #[error("unexpected end of data: {wanted} bytes wanted, {left} left")]
    Eof {
        /// The bytes that the field needs.
        wanted: usize,
        /// The remaining bytes.
        left: usize,
    },
    /// A negative length other than -1, or one over `jute.maxbuffer` + extra size
    /// (`BinaryInputArchive.checkLength`).
    #[error("Unreasonable length = {0}")]
    Length(i32),
    /// A null in a place where the record needs a value. Java goes on and fails with a
    /// `NullPointerException`.
    #[error("null value of {0}")]
    Null(&'static str),
    /// An invalid value, such as an unknown transaction type or a wrong magic.
    #[error("{what}: unexpected value {value}")]
    Value {
        /// The kind of value.
        what: &'static str,
        /// The value.
        value: i64,
    },
}
