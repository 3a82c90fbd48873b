//! Quotes for text that a JVM splits.

/// Flags as the value of `JAVA_TOOL_OPTIONS`. That variable knows quotes, but no escapes; those of
/// Java's scripts know neither.
pub(crate) fn for_jvm(flags: &[String]) -> String {
    let quoted = |flag: &String| match flag.contains([' ', '"', '\'']) {
        true => format!("\"{}\"", flag.replace('"', "\"'\"'\"")),
        false => flag.clone(),
    };
    flags.iter().map(quoted).collect::<Vec<_>>().join(" ")
}

/// `JAVA_TOOL_OPTIONS` of the environment, followed by these flags.
pub(crate) fn java_tool_options(flags: &[String]) -> String {
    let inherited = std::env::var("JAVA_TOOL_OPTIONS").unwrap_or_default();
    format!("{inherited} {}", for_jvm(flags)).trim_start().to_owned()
}
