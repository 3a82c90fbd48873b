//! The error that ends `zabkeeper bench` with exit code 2.

/// A wrong argument that the parser has let pass, such as options that do not go together.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct ArgumentError(pub &'static str);
