//! The fields of a certificate that Java's own rules look at, as bytes: its names and extensions.

use super::der::{
    BIT_STRING, DerReader, Element, INTEGER, OBJECT_IDENTIFIER, OCTET_STRING, SEQUENCE, context,
};

/// A certificate's fields, as they stand in its bytes.
pub(super) struct PeerCertificate<'a> {
    /// The name of the issuer.
    pub(super) issuer: Element<'a>,
    /// The name of the owner.
    pub(super) subject: Element<'a>,
    pub(super) extensions: Vec<Extension<'a>>,
}

pub(super) struct Extension<'a> {
    pub(super) id: Element<'a>,
    pub(super) is_critical: bool,
    pub(super) value: &'a [u8],
}

/// The use of a certificate by its owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// To accept connections.
    Accept,
    /// To connect.
    Connect,
}

// Object identifiers, without tag and length.
const BASIC_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 19];
const KEY_USAGE: &[u8] = &[0x55, 0x1d, 15];
const EXTENDED_KEY_USAGE: &[u8] = &[0x55, 0x1d, 37];
const ALTERNATIVE_NAMES: &[u8] = &[0x55, 0x1d, 17];
const NETSCAPE_TYPE: &[u8] = &[0x60, 0x86, 0x48, 0x01, 0x86, 0xf8, 0x42, 1, 1];
const ANY_USAGE: &[u8] = &[0x55, 0x1d, 37, 0];
const SERVER_AUTH: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 1];
const CLIENT_AUTH: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 2];

const BOOLEAN: u8 = 0x01;

impl<'a> PeerCertificate<'a> {
    /// Reads a certificate in DER; `None` if this is not one.
    pub(super) fn read(bytes: &'a [u8]) -> Option<PeerCertificate<'a>> {
        let mut file = DerReader::new(bytes);
        let mut fields = file.inside(SEQUENCE).filter(|_| file.is_empty())?.inside(SEQUENCE)?;
        let _version = fields.next_if(context(0));
        let _serial_number = fields.next_if(INTEGER)?;
        let _algorithm = fields.next_if(SEQUENCE)?;
        let issuer = fields.next_if(SEQUENCE)?;
        let _validity = fields.next_if(SEQUENCE)?;
        let subject = fields.next_if(SEQUENCE)?;
        let _public_key = fields.next_if(SEQUENCE)?;
        let _unique_ids = (fields.next_if(0x81), fields.next_if(0x82));
        let extensions = match fields.inside(context(3)) {
            None => Vec::new(),
            Some(all) => Extension::read_all(all)?,
        };
        Some(PeerCertificate { issuer, subject, extensions })
    }

    /// The content of an extension, if the certificate has it.
    pub(super) fn extension(&self, id: &[u8]) -> Option<&'a [u8]> {
        self.extensions.iter().find(|extension| extension.id.content == id).map(|found| found.value)
    }

    /// Whether it says that it is a CA's, and that its key may sign certificates.
    pub(super) fn may_sign_certificates(&self) -> bool {
        let constraints = self.extension(BASIC_CONSTRAINTS);
        let is_ca =
            constraints.and_then(|value| DerReader::new(value).inside(SEQUENCE)?.content(BOOLEAN));
        is_ca.is_some_and(|is_ca| is_ca != [0]) && self.has_bit(KEY_USAGE, 5)
    }

    /// The field that forbids this purpose, if any does
    /// (`sun.security.validator.EndEntityChecker`).
    pub(super) fn forbids(&self, purpose: Purpose) -> Option<&'static str> {
        let (usage, lacks_usage, netscape_bit) = match purpose {
            Purpose::Connect => (CLIENT_AUTH, "its extendedKeyUsage lacks clientAuth", 0),
            Purpose::Accept => (SERVER_AUTH, "its extendedKeyUsage lacks serverAuth", 1),
        };
        if !self.has_bit(KEY_USAGE, 0) {
            Some("its keyUsage lacks digitalSignature")
        } else if !self.has_extended_usage(usage) {
            Some(lacks_usage)
        } else if !self.has_bit(NETSCAPE_TYPE, netscape_bit) {
            Some("its nsCertType is for another purpose")
        } else {
            None
        }
    }

    /// Whether an extension has this bit, counted from the left. An absent extension has all bits.
    fn has_bit(&self, extension: &[u8], bit: usize) -> bool {
        let Some(value) = self.extension(extension) else { return true };
        let Some(bits) = DerReader::new(value).content(BIT_STRING) else { return false };
        // The first byte is the number of unused bits, which are zero.
        bits.get(1 + bit / 8).is_some_and(|byte| byte & (0x80 >> (bit % 8)) != 0)
    }

    fn has_extended_usage(&self, usage: &[u8]) -> bool {
        let Some(value) = self.extension(EXTENDED_KEY_USAGE) else { return true };
        let usages = DerReader::new(value).content(SEQUENCE).and_then(elements);
        usages.is_some_and(|usages| {
            usages.iter().any(|found| found.content == usage || found.content == ANY_USAGE)
        })
    }

    /// The other names of the owner (`GeneralName`). `None` if they cannot be read.
    pub(super) fn alternative_names(&self) -> Option<Vec<Element<'a>>> {
        match self.extension(ALTERNATIVE_NAMES) {
            None => Some(Vec::new()),
            Some(value) => elements(DerReader::new(value).content(SEQUENCE)?),
        }
    }
}

impl<'a> Extension<'a> {
    /// Reads the sequence of extensions that comes next.
    pub(super) fn read_all(mut list: DerReader<'a>) -> Option<Vec<Extension<'a>>> {
        elements(list.content(SEQUENCE)?)?.into_iter().map(Extension::read).collect()
    }

    fn read(element: Element<'a>) -> Option<Extension<'a>> {
        let mut fields = DerReader::new(element.content);
        let id = fields.next_if(OBJECT_IDENTIFIER)?;
        let is_critical = fields.content(BOOLEAN).is_some_and(|is_critical| is_critical != [0]);
        Some(Extension { id, is_critical, value: fields.content(OCTET_STRING)? })
    }
}

/// All elements of a sequence or set. `None` if something else follows them.
pub(super) fn elements(content: &[u8]) -> Option<Vec<Element<'_>>> {
    let mut reader = DerReader::new(content);
    let mut elements = Vec::new();
    while !reader.is_empty() {
        elements.push(reader.next()?);
    }
    Some(elements)
}
