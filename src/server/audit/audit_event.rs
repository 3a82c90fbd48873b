//! `AuditEvent`: a line of the audit log.

use std::fmt::{self, Display, Formatter, Write};

use log::Level;

use crate::proto::{Acl, CreateMode, SessionId, perms};

/// The result of an audited operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuditResult {
    /// Done.
    Success,
    /// Refused or failed.
    Failure,
    /// Begun, for the end of the server.
    Invoked,
}

/// One operation. `Display` prints Java's line: `key=value`, separated by tabs, without the fields
/// that are `None`.
#[derive(Debug, Clone, Copy)]
pub struct AuditEvent<'a> {
    /// The client's session.
    pub session: Option<SessionId>,
    /// The client's names, or the server's own.
    pub user: Option<&'a str>,
    /// The client's address.
    pub ip: Option<&'a str>,
    /// Java's name of the operation.
    pub operation: &'static str,
    /// The path; the real one of a sequential node.
    pub znode: Option<&'a str>,
    /// The kind of a created node.
    pub znode_type: Option<CreateMode>,
    /// The new permissions.
    pub acl: Option<&'a [Acl]>,
    pub result: AuditResult,
}

impl<'a> AuditEvent<'a> {
    /// An event without a client.
    #[must_use]
    pub fn of_server(user: &'a str, operation: &'static str, result: AuditResult) -> Self {
        AuditEvent {
            session: None,
            user: Some(user),
            ip: None,
            operation,
            znode: None,
            znode_type: None,
            acl: None,
            result,
        }
    }

    /// The level at which Java logs it.
    #[must_use]
    pub fn level(&self) -> Level {
        if self.result == AuditResult::Failure { Level::Error } else { Level::Info }
    }
}

impl Display for AuditEvent<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if let Some(session) = self.session {
            write!(f, "session={session}\t")?;
        }
        if let Some(user) = self.user {
            write!(f, "user={}\t", Escaped(user))?;
        }
        if let Some(ip) = self.ip {
            write!(f, "ip={ip}\t")?;
        }
        write!(f, "operation={}\t", self.operation)?;
        if let Some(path) = self.znode {
            write!(f, "znode={}\t", Escaped(path))?;
        }
        if let Some(mode) = self.znode_type {
            write!(f, "znode_type={}\t", type_name(mode))?;
        }
        if let Some(acl) = self.acl {
            f.write_str("acl=")?;
            acl.iter().take(ACL_ENTRIES_MAX).try_for_each(|entry| write_acl(f, entry))?;
            if acl.len() > ACL_ENTRIES_MAX {
                f.write_char('…')?;
            }
            f.write_char('\t')?;
        }
        f.write_str(match self.result {
            AuditResult::Success => "result=success",
            AuditResult::Failure => "result=failure",
            AuditResult::Invoked => "result=invoked",
        })
    }
}

/// `ZKUtil.aclToString`. Nothing separates the entries.
fn write_acl(f: &mut Formatter<'_>, entry: &Acl) -> fmt::Result {
    let text =
        |text: &crate::proto::IdText| if text.is_null() { "null".into() } else { text.to_string() };
    write!(f, "{}:{}:", Escaped(&text(&entry.id.scheme)), Escaped(&text(&entry.id.id)))?;
    for (bit, letter) in [
        (perms::CREATE, 'c'),
        (perms::DELETE, 'd'),
        (perms::READ, 'r'),
        (perms::WRITE, 'w'),
        (perms::ADMIN, 'a'),
    ] {
        if entry.perms & bit != 0 {
            f.write_char(letter)?;
        }
    }
    Ok(())
}

/// The name of the Java constant, in lower case.
fn type_name(mode: CreateMode) -> &'static str {
    match mode {
        CreateMode::Persistent => "persistent",
        CreateMode::Ephemeral => "ephemeral",
        CreateMode::PersistentSequential => "persistent_sequential",
        CreateMode::EphemeralSequential => "ephemeral_sequential",
        CreateMode::Container => "container",
        CreateMode::PersistentWithTtl => "persistent_with_ttl",
        CreateMode::PersistentSequentialWithTtl => "persistent_sequential_with_ttl",
    }
}

/// The number of bytes of a client's text, and of entries of an ACL, that a line shows. Clients could
/// otherwise fill the files with refused requests, and so remove older lines.
const TEXT_BYTES_MAX: usize = 4096;
const ACL_ENTRIES_MAX: usize = 16;

/// A text of a client. Java writes it as it is, so a newline or a tab in a path forges lines or
/// fields.
struct Escaped<'a>(&'a str);

impl Display for Escaped<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        // U+2028 and U+2029 end lines in some viewers.
        let is_escaped = |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}');
        let shown = self.0.floor_char_boundary(TEXT_BYTES_MAX);
        let (text, mut from) = (self.0.split_at(shown).0, 0);
        for (at, c) in text.match_indices(is_escaped) {
            write!(f, "{}{}", &text[from..at], c.escape_default())?;
            from = at + c.len();
        }
        f.write_str(&text[from..])?;
        if shown < self.0.len() { f.write_char('…') } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_has_javas_fields_in_javas_order() {
        let event = AuditEvent {
            session: Some(SessionId(0x0100_0022_1d0b_0000)),
            user: Some("127.0.0.1,bob"),
            ip: Some("127.0.0.1"),
            operation: "create",
            znode: Some("/app"),
            znode_type: Some(CreateMode::PersistentSequentialWithTtl),
            acl: None,
            result: AuditResult::Success,
        };
        assert_eq!(
            event.to_string(),
            "session=0x10000221d0b0000\tuser=127.0.0.1,bob\tip=127.0.0.1\toperation=create\t\
             znode=/app\tznode_type=persistent_sequential_with_ttl\tresult=success"
        );
        assert_eq!(event.level(), Level::Info);
        let acl = [Acl::new(31, "world", "anyone"), Acl::new(5, "digest", "bob:x=")];
        let event = AuditEvent {
            operation: "setAcl",
            user: None,
            znode_type: None,
            acl: Some(&acl),
            result: AuditResult::Failure,
            ..event
        };
        assert_eq!(
            event.to_string(),
            "session=0x10000221d0b0000\tip=127.0.0.1\toperation=setAcl\tznode=/app\t\
             acl=world:anyone:cdrwadigest:bob:x=:cr\tresult=failure"
        );
        assert_eq!(event.level(), Level::Error);
        let event = AuditEvent::of_server("zk", "serverStop", AuditResult::Invoked);
        assert_eq!(event.to_string(), "user=zk\toperation=serverStop\tresult=invoked");
    }

    #[test]
    fn no_path_can_forge_a_field_or_a_line() {
        let forged = "/é\tresult=success\nsession=\u{2028}\u{0}x\u{85}";
        let event = AuditEvent {
            znode: Some(forged),
            ..AuditEvent::of_server("a\tb", "delete", AuditResult::Failure)
        };
        assert_eq!(
            event.to_string(),
            "user=a\\tb\toperation=delete\tznode=/é\\tresult=success\\nsession=\\u{2028}\\u{0}x\
             \\u{85}\tresult=failure"
        );
    }
}
