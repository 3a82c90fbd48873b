//! Text files that people write, and values in Java's syntax.

pub mod java_number;
pub mod krb5_conf;
pub mod properties;
pub mod shell;
pub mod text_file;
pub mod text_lines;
