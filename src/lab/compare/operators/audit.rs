//! The lines of the audit log among those of a server's log.

/// The subject of these lines in a comparison.
pub const AUDIT_LOG: &str = "audit log";

/// The lines, with their levels. Sessions get numbers in the order of their appearance.
pub(super) fn audit_lines(log: &str) -> Vec<String> {
    let mut sessions: Vec<&str> = Vec::new();
    let mut fields_of = |message| {
        let fields = str::split(message, '\t').map(|field| {
            let Some(id) = field.strip_prefix("session=") else { return field.to_owned() };
            let known = sessions.iter().position(|one| *one == id);
            let number = known.unwrap_or_else(|| {
                sessions.push(id);
                sessions.len() - 1
            });
            format!("session={number}")
        });
        fields.collect::<Vec<_>>().join("|")
    };
    let lines = log.lines().filter_map(|line| {
        let (head, rest) = line.split_once(":Slf4jAuditLogger@")?;
        let (_, message) = rest.split_once("] - ")?;
        let level = if head.contains("] - ERROR [") { "ERROR" } else { "INFO" };
        Some(format!("{level} {}", fields_of(message)))
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sessions_are_numbered() {
        let log = "\
2026 [myid:1] - INFO  [main:Slf4jAuditLogger@29] - session=0x7\toperation=a
2026 [myid:1] - INFO  [main:Other@29] - session=0x8
2026 [myid:1] - ERROR [main:Slf4jAuditLogger@30] - session=0x9\toperation=b
2026 [myid:1] - INFO  [main:Slf4jAuditLogger@29] - session=0x7\toperation=c
";
        let expected = [
            "INFO session=0|operation=a",
            "ERROR session=1|operation=b",
            "INFO session=0|operation=c",
        ];
        assert_eq!(audit_lines(log), expected);
    }
}
