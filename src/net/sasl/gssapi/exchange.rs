//! The numbers that both sides of the exchange know (RFC 4752).

/// No token is longer. Those with the groups of a Windows domain come near it.
pub(super) const TOKEN_BYTES_MAX: usize = 64 << 10;

/// The bit in the first byte of the security layer's offer and answer that stands for none.
pub(super) const NO_LAYER: u8 = 1;

/// The bytes of offer and answer before the name: the layer, and the longest message it takes.
pub(super) const LAYER_BYTES: usize = 4;
