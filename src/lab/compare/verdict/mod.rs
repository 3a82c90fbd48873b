//! Compares the answers of two servers: [`mask`] hides values that may differ, [`difference`] finds
//! the differences, and [`deliberate`] knows the intended ones. [`pair`] runs both servers at the
//! same time. No Java class.

pub mod deliberate;
pub mod difference;
pub mod mask;
pub mod pair;
