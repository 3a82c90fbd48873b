//! The scheme `ip`: the client's address (`IPAuthenticationProvider`).
//!
//! Every connection starts with its address as an id. An ACL names an address or a network
//! (`10.1.0.0/16`), and matches only addresses of the same family. The parsers are Java's own,
//! which differ from the usual ones: they refuse a dotted quad inside IPv6, and allow signs before
//! numbers.

use std::net::{IpAddr, SocketAddr};

use super::{AuthContext, AuthenticationProvider, MatchValues};
use crate::proto::{Code, Id};

/// The provider of the scheme `ip`.
#[derive(Debug, Clone, Copy, Default)]
pub struct IpAuthenticationProvider;

impl IpAuthenticationProvider {
    /// The id of a client.
    #[must_use]
    pub fn id(remote: &SocketAddr) -> Id {
        Id::new("ip", &host_address(remote))
    }
}

impl AuthenticationProvider for IpAuthenticationProvider {
    fn scheme(&self) -> &str {
        "ip"
    }

    fn handle_authentication(&self, context: &mut AuthContext<'_>, _auth: Option<&[u8]>) -> Code {
        let id = IpAuthenticationProvider::id(&context.remote);
        context.add_auth_info(id);
        Code::Ok
    }

    fn matches(&self, values: &MatchValues<'_>) -> bool {
        let Some(network) = Network::parse(values.acl_expr) else { return false };
        Address::parse(values.id).is_some_and(|address| network.contains(&address))
    }

    fn is_authenticated(&self) -> bool {
        false
    }

    fn is_valid(&self, id: &str) -> bool {
        Network::parse(id).is_some()
    }
}

/// An address as `InetAddress.getHostAddress` prints it: IPv6 in full (`0:0:0:0:0:0:0:1`), with the
/// scope if there is one. A mapped IPv4 address is printed as IPv4.
#[must_use]
pub fn host_address(address: &SocketAddr) -> String {
    match (address.ip().to_canonical(), address) {
        (IpAddr::V4(ip), _) => ip.to_string(),
        (IpAddr::V6(ip), SocketAddr::V6(socket)) if socket.scope_id() != 0 => {
            format!("{}%{}", segments(ip.segments()), socket.scope_id())
        }
        (IpAddr::V6(ip), _) => segments(ip.segments()),
    }
}

fn segments(segments: [u16; 8]) -> String {
    segments.map(|segment| format!("{segment:x}")).join(":")
}

/// The address of an HTTP client. With `use_x_forwarded_for`
/// (`IPAuthenticationProvider.usexforwardedfor`) it is the last one in the header
/// `X-Forwarded-For`: a proxy appends that one, and the client chooses the others (ZOOKEEPER-5042).
#[must_use]
pub fn client_ip_address(
    remote: &SocketAddr,
    x_forwarded_for: Option<&str>,
    use_x_forwarded_for: bool,
) -> String {
    x_forwarded_for
        .filter(|_| use_x_forwarded_for)
        .and_then(|header| header.rsplit(',').next())
        .map(|client| client.trim_matches(|c| c <= ' '))
        .filter(|client| !client.is_empty())
        .map_or_else(|| host_address(remote), str::to_owned)
}

/// An address, and the number of its bits that count.
struct Network {
    address: Address,
    bits: usize,
}

impl Network {
    fn parse(expr: &str) -> Option<Network> {
        let (address, bits) = match expr.split_once('/') {
            Some((address, bits)) => (address, Some(bits)),
            None => (expr, None),
        };
        let address = Address::parse(address)?;
        let bits_max = address.bytes().len() * 8;
        let bits = match bits {
            Some(text) => text.parse::<i32>().ok().and_then(|bits| usize::try_from(bits).ok())?,
            None => bits_max,
        };
        (bits <= bits_max).then_some(Network { address, bits })
    }

    fn contains(&self, address: &Address) -> bool {
        let (ours, theirs) = (self.address.bytes(), address.bytes());
        if ours.len() != theirs.len() {
            return false;
        }
        let mut bits = self.bits;
        ours.iter().zip(theirs).all(|(ours, theirs)| {
            let counting = bits.min(8);
            bits -= counting;
            // A shift by 8 leaves nothing to compare.
            u32::from(ours ^ theirs) >> (8 - counting) == 0
        })
    }
}

/// The bytes of an address. ACL checks parse them with the tree locked, so this allocates nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Address {
    V4([u8; 4]),
    V6([u8; 16]),
}

impl Address {
    fn parse(text: &str) -> Option<Address> {
        // A longer text is not an address. Java accepts numbers with any number of leading zeros,
        // which nobody writes.
        if text.len() > ADDRESS_CHARS_MAX {
            None
        } else if text.contains(':') {
            parse_v6(text).map(Address::V6)
        } else if text.contains('.') {
            parse_v4(text).map(Address::V4)
        } else {
            None
        }
    }

    fn bytes(&self) -> &[u8] {
        match self {
            Address::V4(bytes) => bytes,
            Address::V6(bytes) => bytes,
        }
    }
}

const ADDRESS_CHARS_MAX: usize = 64;

fn parse_v4(text: &str) -> Option<[u8; 4]> {
    let mut bytes = [0; 4];
    let mut parts = text.split('.');
    for byte in &mut bytes {
        *byte = parts.next()?.parse::<i32>().ok().and_then(|value| u8::try_from(value).ok())?;
    }
    parts.next().is_none().then_some(bytes)
}

fn parse_v6(text: &str) -> Option<[u8; 16]> {
    let mut halves = text.split("::");
    let before = Segments::parse(halves.next().unwrap_or_default())?;
    let after = halves.next().map(Segments::parse);
    if halves.next().is_some() {
        return None;
    }
    let mut address = [0; 16];
    let (before, after) = match &after {
        // A full address. An empty text has no segments, so it is refused too.
        None if before.len == 16 => (before.bytes(), &[][..]),
        Some(Some(after)) if before.len + after.len < 16 => (before.bytes(), after.bytes()),
        _ => return None,
    };
    address.get_mut(..before.len())?.copy_from_slice(before);
    address.get_mut(16 - after.len()..)?.copy_from_slice(after);
    Some(address)
}

/// The bytes of the segments between colons, at most 16; none for an empty text.
struct Segments {
    bytes: [u8; 16],
    len: usize,
}

impl Segments {
    /// Segments of one to four characters, parsed like `Integer.parseInt(…, 16)`, which counts a
    /// sign as one of them.
    fn parse(text: &str) -> Option<Segments> {
        let mut segments = Segments { bytes: [0; 16], len: 0 };
        if text.is_empty() {
            return Some(segments);
        }
        for segment in text.split(':') {
            if segment.len() > 4 {
                return None;
            }
            let value = i32::from_str_radix(segment, 16).ok()?;
            let end = segments.len + 2;
            let slot = segments.bytes.get_mut(segments.len..end)?;
            slot.copy_from_slice(&(value as u16).to_be_bytes());
            segments.len = end;
        }
        Some(segments)
    }

    fn bytes(&self) -> &[u8] {
        self.bytes.get(..self.len).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use proptest::prelude::*;

    use super::*;

    fn matches(id: &str, acl_expr: &str) -> bool {
        let values = MatchValues { id, acl_expr };
        IpAuthenticationProvider.matches(&values)
    }

    #[test]
    fn expressions_are_valid_as_in_java() {
        for id in [
            "127.0.0.1",
            "+1.2.3.4",
            "-0.1.2.3",
            "1.2.3.4/32",
            "1.2.3.4/0",
            "1.2.3.4/+8",
            "1.2.3.4/-0",
            "::1",
            "::",
            "1::",
            "1:2:3:4:5:6:7:8",
            "::1/128",
            "+1::",
            "-1::",
            "-fff::",
            "1:2:3:4:5:6:7::",
            "1:2:3:4:5:6::8",
            "01.02.03.004",
            "::2:3:4:5:6:7:8",
        ] {
            assert!(IpAuthenticationProvider.is_valid(id), "{id}");
        }
        for id in [
            "1.2.3",
            "1.2.3.4.5",
            "256.1.1.1",
            "1.2.3.4/",
            "1.2.3.4/33",
            "1.2.3.4/8/9",
            "1:2:3:4:5:6:7",
            "1::2::3",
            ":::",
            "1:::2",
            "::1/129",
            "12345::",
            "g::",
            ":1",
            "1:",
            "::ffff:1.2.3.4",
            "localhost",
            "",
            "/8",
            "1..2.3",
            "1.2.3.4:5",
            " 1.2.3.4",
            "1.2.3.4/ 8",
            "fe80::1%eth0",
            "1.2.3.4/2147483648",
        ] {
            assert!(!IpAuthenticationProvider.is_valid(id), "{id}");
        }
    }

    #[test]
    fn networks_match_as_in_java() {
        let check = |id, acl_expr, expected| {
            assert_eq!(matches(id, acl_expr), expected, "{id} {acl_expr}");
        };
        check("10.1.2.3", "10.1.0.0/16", true);
        check("10.2.2.3", "10.1.0.0/16", false);
        check("10.1.2.3", "10.1.99.99/16", true);
        check("10.1.2.3", "0.0.0.0/0", true);
        check("10.1.2.3", "::/0", false);
        check("0:0:0:0:0:0:0:1", "0.0.0.0/0", false);
        check("0:0:0:0:0:0:0:1", "::1", true);
        check("0:0:0:0:0:0:0:1", "::/0", true);
        check("0:0:0:0:0:0:0:1", "::1/64", true);
        check("10.1.2.255", "10.1.2.128/25", true);
        check("10.1.2.127", "10.1.2.128/25", false);
        check("2001:db8:0:0:0:0:0:5", "2001:db8::/33", true);
        check("2001:db8:8000:0:0:0:0:5", "2001:db8::/33", false);
        check("bad", "10.1.0.0/16", false);
        check("10.1.2.3", "bad", false);
        check("fe80:0:0:0:0:0:0:1%2", "fe80::/10", false);
        check("127.0.0.1", "127.0.0.1", true);
        check("127.0.0.1", "+127.0.0.1", true);
        check("127.0.0.1", "127.0.0.1/31", true);
    }

    #[test]
    fn addresses_are_printed_as_java_does() {
        let check = |address: &str, expected| {
            assert_eq!(host_address(&address.parse().unwrap()), expected, "{address}");
        };
        check("[::1]:1", "0:0:0:0:0:0:0:1");
        check("[fe80::1]:1", "fe80:0:0:0:0:0:0:1");
        check("[fe80::1%2]:1", "fe80:0:0:0:0:0:0:1%2");
        check("[2001:db8::ff00:42:8329]:1", "2001:db8:0:0:0:ff00:42:8329");
        check("[::ffff:1.2.3.4]:1", "1.2.3.4");
        check("10.0.0.1:1", "10.0.0.1");
    }

    #[test]
    fn forwarded_address_is_used_when_asked_for() {
        let remote = "10.0.0.1:1".parse().unwrap();
        let check = |header, is_used, expected| {
            assert_eq!(client_ip_address(&remote, header, is_used), expected);
        };
        check(None, true, "10.0.0.1");
        check(Some("1.1.1.1, 2.2.2.2"), false, "10.0.0.1");
        check(Some(" 1.1.1.1 , 2.2.2.2 "), true, "2.2.2.2");
        check(Some("1.1.1.1,"), true, "10.0.0.1");
        check(Some(",2.2.2.2"), true, "2.2.2.2");
        check(Some(","), true, "10.0.0.1");
    }

    proptest! {
        #[test]
        fn v4_networks_are_those_of_arithmetic(ours: u32, flip: u32, bits in 0..=32u32) {
            // Flip few bits, so that both answers occur.
            let theirs = ours ^ (flip.checked_shr(bits.saturating_sub(1)).unwrap_or(0));
            let mask = u32::MAX.checked_shl(32 - bits).unwrap_or(0);
            let expr = format!("{}/{bits}", Ipv4Addr::from(ours));
            let expected = ours & mask == theirs & mask;
            prop_assert_eq!(matches(&Ipv4Addr::from(theirs).to_string(), &expr), expected);
        }

        #[test]
        fn v6_networks_are_those_of_arithmetic(ours: u128, flip: u128, bits in 0..=128u32) {
            let theirs = ours ^ (flip.checked_shr(bits.saturating_sub(1)).unwrap_or(0));
            let mask = u128::MAX.checked_shl(128 - bits).unwrap_or(0);
            let expr = format!("{}/{bits}", segments(Ipv6Addr::from(ours).segments()));
            let theirs_text = segments(Ipv6Addr::from(theirs).segments());
            prop_assert_eq!(matches(&theirs_text, &expr), ours & mask == theirs & mask);
        }

        #[test]
        fn v6_addresses_without_quads_are_read_as_usual(address: u128, zeros in 0..=128u32) {
            let address = Ipv6Addr::from(address.checked_shr(zeros).unwrap_or(0));
            let text = address.to_string();
            let expected = (!text.contains('.')).then(|| Address::V6(address.octets()));
            prop_assert_eq!(Address::parse(&text), expected);
        }

        #[test]
        fn no_text_is_a_surprise(id in ".{0,30}", expr in "[0-9a-f:./+-]{0,30}") {
            let _ = matches(&id, &expr);
            let _ = matches(&expr, &id);
        }
    }
}
