//! What works with any Java release and may stop working with zabkeeper, as far as the tree shows it:
//! logins in another encoding, admin commands with a made-up login, and sequence numbers at their end.
//! Pure.

use super::args::ANSWER_PREFIX;
use super::places::Places;
use super::report::Findings;
use crate::proto::messages::GetAclResponse;
use crate::proto::perms;

/// From here on the server warns too.
const SEQUENCE_WARNING_FROM: u32 = 0x6000_0000;
const NEW_PASSWORD: &str = "While Java runs, give each such user a login in ASCII, and add it to these \
                            ACLs: see \"Logins that are not ASCII\" in migrate.md";

/// What `check-config` has seen of the installation.
#[derive(Default)]
pub(super) struct Site<'a> {
    /// Java's default encoding, unless that is UTF-8 or unknown.
    pub other_encoding: Option<&'a str>,
    /// Whether the admin port offers `snapshot` or `restore` to other machines, and there is no super user.
    pub lacks_administrator: bool,
}

/// The znodes that matter.
#[derive(Default)]
pub(super) struct Risks {
    digest_acls: Places,
    /// Those in which Java has stored a user's name that it could not decode.
    misread_names: Places,
    counters_near_end: Places,
    counters_at_end: Places,
    is_root_open: bool,
}

impl Risks {
    pub(super) fn add(&mut self, path: &str, GetAclResponse { acl, stat }: &GetAclResponse) {
        let mut digests = acl.iter().filter(|it| &*it.id.scheme == "digest").peekable();
        if digests.peek().is_some() {
            self.digest_acls.add(path, stat);
        }
        if digests.any(|it| it.id.id.contains(char::REPLACEMENT_CHARACTER)) {
            self.misread_names.add(path, stat);
        }
        // The cversion that clients see also counts the deleted children.
        let counter = stat.cversion.wrapping_add(stat.num_children).cast_unsigned() / 2;
        if counter >= i32::MAX.cast_unsigned() {
            self.counters_at_end.add(path, stat);
        } else if counter >= SEQUENCE_WARNING_FROM {
            self.counters_near_end.add(path, stat);
        }
        if path == "/" {
            self.is_root_open =
                acl.iter().any(|it| it.perms == perms::ALL && &*it.id.scheme == "world");
        }
    }

    pub(super) fn add_to(&self, found: &mut Findings, site: &Site<'_>) {
        if let Some(places) = self.misread_names.sentence() {
            let text = format!(
                "Java has stored the name of a digest user that it could not decode, and with zabkeeper \
                 that user would be locked out. {places}. {NEW_PASSWORD}"
            );
            found.acceptable.push((format!("{ANSWER_PREFIX}login-encoding"), text));
        }
        if let Some((encoding, places)) = site.other_encoding.zip(self.digest_acls.sentence()) {
            found.warnings.push(format!(
                "Java decodes digest logins as {encoding}, and zabkeeper as UTF-8. A user whose name or \
                 password has other letters than ASCII will be locked out. {places}. {NEW_PASSWORD}"
            ));
            found.gaps.push("digest logins that are not ASCII".to_owned());
        }
        let other_parent =
            "If the application makes sequential znodes there, give it another parent";
        if let Some(places) = self.counters_at_end.sentence() {
            let text = format!(
                "a parent has used all its sequence numbers. Java repeats the last one, and zabkeeper \
                 answers BADARGUMENTS. {places}. {other_parent}"
            );
            found.acceptable.push((format!("{ANSWER_PREFIX}sequence-end"), text));
        }
        if let Some(places) = self.counters_near_end.sentence() {
            found.warnings.push(format!(
                "a parent has used three quarters of its sequence numbers. At their end Java repeats the \
                 last one, and zabkeeper answers BADARGUMENTS. {places}. {other_parent}"
            ));
        }
        if self.is_root_open && site.lacks_administrator {
            found.warnings.push(
                "the ACL of / is open, so Java runs the admin commands snapshot and restore for any \
                 login. zabkeeper does so only for callers on this machine. Give jobs on other machines \
                 the login of a super user: set DigestAuthenticationProvider.superDigest"
                    .to_owned(),
            );
        }
    }
}
