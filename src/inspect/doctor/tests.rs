//! Directories that are broken in every way that we know, made by the server's own writers. For
//! each the doctor must name the right repair, change nothing, and foresee what the server's
//! recovery then really does.

mod alone;
mod directory;
mod flipped_bits;
mod members;
mod names;
mod rest;
