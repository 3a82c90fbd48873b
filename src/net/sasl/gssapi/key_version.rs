//! The key version (kvno) in a client's first token.
//!
//! If a keytab lacks the version that a ticket names, the JDK tries the newest key
//! (`EncryptionKey.findKey`). Keytabs that `ktutil` makes for Active Directory rely on that. The
//! library does the same only for a ticket with version 0. The number is a hint outside the
//! encrypted part, so changing it proves nothing: the key must still decrypt the ticket.

use std::ops::Range;

const SEQUENCE: u8 = 0x30;
/// The bytes between the mechanism's OID and the AP-REQ (RFC 4121, 4.1).
const TOKEN_ID_BYTES: usize = 2;
/// The DER tags from the AP-REQ down to the number: `ticket`, `enc-part`, `kvno` (RFC 4120).
const PATH: [u8; 9] = [0x6e, SEQUENCE, 0xa3, 0x61, SEQUENCE, 0xa3, SEQUENCE, 0xa1, 0x02];

/// The token with key version 0. `None` if it names no version.
pub(super) fn without_key_version(token: &[u8]) -> Option<Vec<u8>> {
    let whole = find(token, 0..token.len(), 0x60)?;
    let oid = find(token, whole.clone(), 0x06)?;
    let request = oid.end + TOKEN_ID_BYTES..whole.end;
    let number = PATH.into_iter().try_fold(request, |within, tag| find(token, within, tag))?;
    let mut token = token.to_vec();
    token.get_mut(number)?.fill(0);
    Some(token)
}

/// The place of the content of the first element with this tag, among those in `within`.
fn find(token: &[u8], mut within: Range<usize>, tag: u8) -> Option<Range<usize>> {
    loop {
        let (&[found, first], rest) = token.get(within.clone())?.split_first_chunk()?;
        let (length, rest) = match first {
            ..=0x7f => (usize::from(first), rest),
            // No token needs more than three bytes.
            0x81..=0x83 => {
                let (bytes, rest) = rest.split_at_checked(usize::from(first & 0x7f))?;
                (bytes.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte)), rest)
            }
            _ => return None,
        };
        let content = within.end - rest.len()..within.end - rest.get(length..)?.len();
        if found == tag {
            return Some(content);
        }
        within.start = content.end;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A token in which each level has another element first.
    fn token(version: &[u8]) -> Vec<u8> {
        let element = |tag, content: &[u8]| {
            [&[tag, 0x82][..], &(content.len() as u16).to_be_bytes(), content].concat()
        };
        let inside = |content: Vec<u8>, tag| [vec![0xa0, 1, 7], element(tag, &content)].concat();
        let request = PATH.into_iter().rev().fold(version.to_vec(), inside);
        element(0x60, &[&[0x06, 1, 9, 1, 0][..], &request].concat())
    }

    #[test]
    fn only_the_version_changes() {
        assert_eq!(without_key_version(&token(&[3])), Some(token(&[0])));
        assert_eq!(without_key_version(&token(&[1, 44])), Some(token(&[0, 0])));
    }

    #[test]
    fn malformed_tokens_cause_no_panic() {
        let token = token(&[3]);
        for at in 0..token.len() {
            assert_eq!(without_key_version(&token[..at]), None);
            for byte in 0..=u8::MAX {
                let mut changed = token.clone();
                changed[at] = byte;
                assert!(without_key_version(&changed).is_none_or(|new| new.len() == token.len()));
            }
        }
    }
}
