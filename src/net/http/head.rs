//! The head of a request: from its first line to the empty one.

use super::target::{Target, text_of};

/// The longest first line, and the longest headers after it, in bytes. Both are Jetty's.
const PART_BYTES_MAX: usize = 8 << 10;
/// Headers of ordinary length reach the limit in bytes first.
const HEADERS_MAX: usize = 128;

/// A parsed head.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Head {
    pub(super) method: String,
    pub(super) target: Target,
    /// The names as they came.
    pub(super) headers: Vec<(String, String)>,
    /// Whether the client can send several requests, unless it says otherwise, and knows chunks.
    pub(super) is_version_1_1: bool,
    pub(super) framing: Framing,
}

/// Where the body ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Framing {
    Length(u64),
    Chunked,
}

/// A request that is refused before any service sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct BadRequest {
    pub(super) status: u16,
    pub(super) reason: &'static str,
}

const fn bad(status: u16, reason: &'static str) -> BadRequest {
    BadRequest { status, reason }
}

impl Head {
    /// Parses the head at the start of `bytes`. Returns its length as well, or `None` if more bytes are
    /// needed.
    pub(super) fn parse(bytes: &[u8]) -> Result<Option<(Head, usize)>, BadRequest> {
        let line_bytes = bytes.iter().position(|byte| *byte == b'\n').unwrap_or(bytes.len());
        if line_bytes > PART_BYTES_MAX {
            return Err(bad(414, "URI Too Long"));
        }
        let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut request = httparse::Request::new(&mut headers);
        let mut parser = httparse::ParserConfig::default();
        parser.allow_multiple_spaces_in_request_line_delimiters(true);
        let too_large = bad(431, "Request Header Fields Too Large");
        let length = match parser.parse_request(&mut request, bytes) {
            Ok(httparse::Status::Complete(length)) => length,
            Ok(httparse::Status::Partial) if bytes.len() - line_bytes > PART_BYTES_MAX => {
                return Err(too_large);
            }
            Ok(httparse::Status::Partial) => return Ok(None),
            Err(httparse::Error::TooManyHeaders) => return Err(too_large),
            Err(httparse::Error::Version) => return Err(bad(505, "Unknown Version")),
            Err(_) => return Err(bad(400, "Illegal request")),
        };
        if length - line_bytes > PART_BYTES_MAX {
            return Err(too_large);
        }
        let headers = request.headers.iter();
        let headers: Vec<(String, String)> = headers
            .map(|header| (header.name.to_owned(), text_of(header.value.to_vec())))
            .collect();
        let is_version_1_1 = request.version == Some(1);
        if is_version_1_1 && find(&headers, "host").is_none() {
            return Err(bad(400, "No Host"));
        }
        let method = request.method.unwrap_or_default().to_owned();
        // Load balancers ask about the whole server in this way.
        let path = request.path.map(|it| if it == "*" && method == "OPTIONS" { "/" } else { it });
        let target = path.and_then(Target::parse).ok_or(bad(400, "Bad URI"))?;
        let framing = Framing::of(&headers)?;
        Ok(Some((Head { method, target, headers, is_version_1_1, framing }, length)))
    }

    /// The first header of this name.
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        find(&self.headers, name)
    }

    /// Whether the client may send another request on this connection.
    pub(super) fn keeps_alive(&self) -> bool {
        let says = |option: &str| {
            let options = self.header("connection").unwrap_or_default().split(',');
            options.map(str::trim).any(|given| given.eq_ignore_ascii_case(option))
        };
        if self.is_version_1_1 { !says("close") } else { says("keep-alive") }
    }

    /// Whether the client sends the body only after an interim answer.
    pub(super) fn expects_continue(&self) -> bool {
        let expected = self.header("expect").unwrap_or_default();
        self.is_version_1_1 && expected.eq_ignore_ascii_case("100-continue")
    }
}

impl Framing {
    /// Refuses a head that two programs could read differently, because another server may stand
    /// before this one.
    fn of(headers: &[(String, String)]) -> Result<Framing, BadRequest> {
        let values = |name: &'static str| {
            let headers = headers.iter().filter(move |(key, _)| key.eq_ignore_ascii_case(name));
            headers.map(|(_, value)| value.trim())
        };
        let length = values("content-length").next();
        if values("content-length").any(|another| Some(another) != length) {
            return Err(bad(400, "Multiple Content-Lengths"));
        }
        let codings: Vec<&str> = values("transfer-encoding").collect();
        match (codings.as_slice(), length) {
            ([], None) => Ok(Framing::Length(0)),
            ([], Some(length)) => {
                let is_number = !length.is_empty() && length.bytes().all(|b| b.is_ascii_digit());
                let length = length.parse().ok().filter(|_| is_number);
                length.map(Framing::Length).ok_or(bad(400, "Invalid Content-Length Value"))
            }
            ([coding], None) if coding.eq_ignore_ascii_case("chunked") => Ok(Framing::Chunked),
            ([_], None) => Err(bad(501, "Unknown Transfer-Encoding")),
            _ => Err(bad(400, "Transfer-Encoding and Content-Length")),
        }
    }
}

fn find<'a>(headers: &'a [(String, String)], name: &str) -> Option<&'a str> {
    let mut headers = headers.iter().filter(|(key, _)| key.eq_ignore_ascii_case(name));
    headers.next().map(|(_, value)| value.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Option<(Head, usize)>, BadRequest> {
        Head::parse(text.as_bytes())
    }

    fn status(text: &str) -> u16 {
        parse(text).unwrap_err().status
    }

    #[test]
    fn a_head_is_complete_with_its_empty_line() {
        let text = "GET /a?b=c HTTP/1.1\r\nhOst: x\r\nAuthorization:  digest a:b \r\n\r\nrest";
        for length in 0..text.len() - 4 {
            assert_eq!(parse(&text[..length]), Ok(None), "{length}");
        }
        let (head, length) = parse(text).unwrap().unwrap();
        assert_eq!(&text[length..], "rest");
        assert_eq!((head.method.as_str(), head.target.path.as_str()), ("GET", "/a"));
        assert_eq!(head.header("authorization"), Some("digest a:b"));
        assert_eq!(head.framing, Framing::Length(0));
    }

    #[test]
    fn connections_stay_open_as_the_versions_say() {
        let keeps = |text: &str| parse(text).unwrap().unwrap().0.keeps_alive();
        assert!(keeps("GET / HTTP/1.1\r\nHost:\r\n\r\n"));
        assert!(!keeps("GET / HTTP/1.1\r\nHost:\r\nConnection: x, Close\r\n\r\n"));
        assert!(!keeps("GET / HTTP/1.0\r\n\r\n"));
        assert!(keeps("GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"));
    }

    #[test]
    fn bad_requests_get_the_status_that_jetty_gives() {
        assert_eq!(status("GET / HTTP/1.1\r\n\r\n"), 400);
        assert_eq!(status("\u{16}\u{3}\u{1}"), 400);
        assert_eq!(status("GET /.. HTTP/1.0\r\n\r\n"), 400);
        assert_eq!(status("GET / HTTP/3.0\r\n\r\n"), 505);
        assert_eq!(status(&format!("GET /{} HTTP/1.0\r\n\r\n", "a".repeat(8192))), 414);
        assert_eq!(status(&format!("GET /{}", "a".repeat(8192))), 414);
        assert_eq!(status(&format!("GET / HTTP/1.0\r\na: {}", "a".repeat(8192))), 431);
        assert_eq!(status(&format!("GET / HTTP/1.0\r\n{}", "a: b\r\n".repeat(200))), 431);
    }

    #[test]
    fn ambiguous_bodies_are_refused() {
        let with = |headers: &str| parse(&format!("POST / HTTP/1.0\r\n{headers}\r\n\r\n"));
        let framing = |headers: &str| with(headers).unwrap().unwrap().0.framing;
        assert_eq!(framing("Content-Length: 12\r\nContent-length: 12"), Framing::Length(12));
        assert_eq!(framing("Transfer-Encoding: Chunked"), Framing::Chunked);
        for (headers, expected) in [
            ("Content-Length: 1\r\nContent-Length: 2", 400),
            ("Content-Length: +1", 400),
            ("Content-Length: 99999999999999999999", 400),
            ("Content-Length: 1\r\nTransfer-Encoding: chunked", 400),
            ("Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked", 400),
            ("Transfer-Encoding: gzip", 501),
        ] {
            assert_eq!(with(headers).unwrap_err().status, expected, "{headers}");
        }
    }
}
