//! `--help` and `-h` for the tools that have Java's syntax, and so cannot leave them to `clap`.

use super::output::Output;

/// Prints `help` if an argument asks for it, and returns whether it did.
pub(super) fn print_if_asked(args: &[String], help: &str, out: &mut Output) -> bool {
    let is_asked = args.iter().any(|arg| arg == "--help" || arg == "-h");
    if is_asked {
        out.print(format_args!("{help}"));
    }
    is_asked
}
