//! Fetches a CRL or an answer of OCSP over HTTP.
//!
//! A library would bring its own sockets. This one uses a [`Wire`], which the owner of the thread
//! can shut down, so the end of the server need not wait for a slow answer.

use std::io::{Error, ErrorKind, Read, Result, Write};
use std::time::{Duration, Instant};

use crate::common::net::net_utils::HostPort;
use crate::common::net::wire::Wire;

/// For the whole answer, from connecting to its last byte.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The longest lists of public CAs have some megabytes.
const ANSWER_BYTES_MAX: usize = 16 << 20;
const HEAD_BYTES_MAX: usize = 16 << 10;
const REDIRECTS_MAX: usize = 3;

/// The server's answer.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// The file, and the text of the server about its age.
    File { content: Vec<u8>, modified: Option<String> },
    /// The file is still the one that the caller knows.
    Unchanged,
}

/// Fetches `url`, or posts an OCSP request to it. With `modified`, the server may say that there is
/// nothing newer. Passes each connection to `register` before it is used.
///
/// Errors: `InvalidInput` if this is not a URL of HTTP. Otherwise the server cannot be reached, is
/// too slow, or answers with an error or with too much. Waits for at most ten seconds for each
/// server, and for DNS.
pub(super) fn fetch(
    url: &str,
    ocsp_request: Option<&[u8]>,
    modified: Option<&str>,
    register: &dyn Fn(&Wire) -> Result<()>,
) -> Result<Answer> {
    let mut url = Url::parse(url)?;
    for _ in 0..=REDIRECTS_MAX {
        let mut answer = url.request(ocsp_request, modified, register)?;
        let head = Head::read(&answer).ok_or_else(|| failed("no answer of HTTP"))?;
        match head.status {
            200 if head.end.is_some_and(|end| answer.len() < end) => {
                return Err(failed("the answer ends too early"));
            }
            200 => {
                return Ok(Answer::File {
                    content: answer.split_off(head.length),
                    modified: head.modified,
                });
            }
            304 if modified.is_some() => return Ok(Answer::Unchanged),
            301 | 302 | 303 | 307 | 308 => {
                let to = head.location.ok_or_else(|| failed("a redirection to nowhere"))?;
                url = if to.starts_with('/') { url.with_path(&to) } else { Url::parse(&to) }?;
            }
            status => return Err(failed(format!("the server answers with status {status}"))),
        }
    }
    Err(failed("too many redirections"))
}

fn failed(why: impl Into<String>) -> Error {
    Error::other(why.into())
}

struct Url {
    server: HostPort,
    /// With the query.
    path: String,
}

impl Url {
    fn parse(url: &str) -> Result<Url> {
        let refused = |why: &str| Error::new(ErrorKind::InvalidInput, why.to_owned());
        let (scheme, rest) = url.split_once("://").ok_or_else(|| refused("no URL"))?;
        if !scheme.eq_ignore_ascii_case("http") {
            return Err(refused("only http:// is supported"));
        }
        let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
        let (server, path) = rest.split_at_checked(end).unwrap_or((rest, ""));
        let (host, port) = match server.rsplit_once(':') {
            Some((host, port)) if !port.ends_with(']') => (host, port),
            _ => (server, "80"),
        };
        let port = port.parse().map_err(|_| refused("the port is no number"))?;
        let host = host.trim_start_matches('[').trim_end_matches(']');
        if host.is_empty() || host.contains('@') {
            return Err(refused("no host"));
        }
        Url { server: HostPort::new(host, port), path: String::new() }.with_path(path)
    }

    /// Another file of the same server.
    fn with_path(&self, path: &str) -> Result<Url> {
        // A line end would begin another header.
        if !path.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(Error::new(ErrorKind::InvalidInput, "not allowed in a URL"));
        }
        let path = path.split('#').next().unwrap_or_default();
        let slash = if path.starts_with('/') { "" } else { "/" };
        Ok(Url { server: self.server.clone(), path: format!("{slash}{path}") })
    }

    /// Sends the request and returns all bytes of the answer.
    #[expect(clippy::indexing_slicing, reason = "a read returns at most the length of its buffer")]
    fn request(
        &self,
        body: Option<&[u8]>,
        modified: Option<&str>,
        register: &dyn Fn(&Wire) -> Result<()>,
    ) -> Result<Vec<u8>> {
        let wire = Wire::connect(&self.server.resolve()?, TIMEOUT)?;
        register(&wire)?;
        let deadline = Instant::now() + TIMEOUT;
        let (method, headers) = match (body.map(<[u8]>::len), modified) {
            (Some(length), _) => {
                let kind = "Content-Type: application/ocsp-request";
                ("POST", format!("{kind}\r\nContent-Length: {length}\r\n"))
            }
            (None, Some(time)) => ("GET", format!("If-Modified-Since: {time}\r\n")),
            (None, None) => ("GET", String::new()),
        };
        // With version 1.0 the server neither sends pieces nor waits for another request.
        let Url { path, server } = self;
        let head = format!(
            "{method} {path} HTTP/1.0\r\nHost: {server}\r\nUser-Agent: zabkeeper\r\n{headers}\r\n"
        );
        wire.set_write_timeout(Some(TIMEOUT))?;
        (&wire).write_all(&[head.as_bytes(), body.unwrap_or_default()].concat())?;
        let mut answer = Vec::new();
        let mut buffer = [0; 8192];
        while Head::read(&answer).and_then(|head| head.end).is_none_or(|end| answer.len() < end) {
            let count = wire.until(deadline).read(&mut buffer)?;
            if count == 0 {
                break;
            }
            answer.extend_from_slice(&buffer[..count]);
            if answer.len() > ANSWER_BYTES_MAX {
                return Err(failed(format!("the answer has more than {ANSWER_BYTES_MAX} bytes")));
            }
        }
        Ok(answer)
    }
}

struct Head {
    status: u16,
    length: usize,
    /// The length of the whole answer, if the server has promised one.
    end: Option<usize>,
    modified: Option<String>,
    location: Option<String>,
}

impl Head {
    fn read(answer: &[u8]) -> Option<Head> {
        let mut headers = [httparse::EMPTY_HEADER; 100];
        let mut head = httparse::Response::new(&mut headers);
        let start = answer.get(..HEAD_BYTES_MAX).unwrap_or(answer);
        let httparse::Status::Complete(length) = head.parse(start).ok()? else { return None };
        let header = |name: &str| {
            let found =
                head.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name))?;
            Some(String::from_utf8_lossy(found.value).into_owned())
        };
        let end = header("content-length").and_then(|text| length.checked_add(text.parse().ok()?));
        let (modified, location) = (header("last-modified"), header("location"));
        Some(Head { status: head.code?, length, end, modified, location })
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    /// Gives one answer to each connection, and returns the requests. `PORT` becomes its own.
    fn fetch(modified: Option<&str>, answers: &'static [&'static str]) -> (String, Vec<String>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let server = thread::spawn(move || {
            let answer = |answer: &&str| {
                let (mut socket, _) = listener.accept().unwrap();
                let mut request = Vec::new();
                while !request.ends_with(b"\r\n\r\n") {
                    let mut byte = [0];
                    socket.read_exact(&mut byte).unwrap();
                    request.push(byte[0]);
                }
                let answer = answer.replace("PORT", &port.to_string());
                socket.write_all(answer.as_bytes()).unwrap();
                let request = String::from_utf8(request).unwrap();
                request.replace(&port.to_string(), "PORT")
            };
            answers.iter().map(answer).collect()
        });
        let url = format!("http://127.0.0.1:{port}/a.crl?b#c");
        let result = match super::fetch(&url, None, modified, &|_| Ok(())) {
            Ok(Answer::Unchanged) => "unchanged".to_owned(),
            Ok(Answer::File { content, modified }) => {
                format!("{} {modified:?}", String::from_utf8(content).unwrap())
            }
            Err(error) => error.to_string(),
        };
        (result, server.join().unwrap())
    }

    #[test]
    fn a_file_is_fetched_and_its_age_remembered() {
        const FILE: &str = "HTTP/1.1 200 OK\r\nLast-Modified: now\r\nContent-Length: 4\r\n\r\nlist";
        let (result, requests) = fetch(None, &[FILE]);
        assert_eq!(result, "list Some(\"now\")");
        let request = "GET /a.crl?b HTTP/1.0\r\nHost: 127.0.0.1:PORT\r\nUser-Agent: zabkeeper\r\n";
        assert_eq!(requests, [format!("{request}\r\n")]);
        let (result, requests) = fetch(Some("now"), &["HTTP/1.1 304 Not Modified\r\n\r\n"]);
        assert_eq!(result, "unchanged");
        assert_eq!(requests, [format!("{request}If-Modified-Since: now\r\n\r\n")]);
        assert_eq!(fetch(None, &["HTTP/1.0 200 OK\r\n\r\nlist"]).0, "list None");
    }

    #[test]
    fn redirections_are_followed_a_few_times() {
        const THERE: &str = "HTTP/1.1 301 X\r\nLocation: http://127.0.0.1:PORT/there\r\n\r\n";
        const HERE: &str = "HTTP/1.1 302 X\r\nlocation: /here\r\n\r\n";
        let (result, requests) = fetch(None, &[THERE, HERE, "HTTP/1.1 200 OK\r\n\r\nlist"]);
        assert_eq!(result, "list None");
        assert!(requests[1].starts_with("GET /there ") && requests[2].starts_with("GET /here "));
        assert_eq!(fetch(None, &[HERE, HERE, HERE, HERE]).0, "too many redirections");
    }

    #[test]
    fn other_answers_are_errors() {
        assert!(fetch(None, &["HTTP/1.1 404 No\r\n\r\n"]).0.ends_with("status 404"));
        assert_eq!(fetch(None, &["SSH-2.0\r\n\r\n"]).0, "no answer of HTTP");
        const CUT: &str = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nlist";
        assert_eq!(fetch(None, &[CUT]).0, "the answer ends too early");
    }

    #[test]
    fn what_is_no_url_of_http_is_refused() {
        for url in [
            "ldap://a/b",
            "https://a/",
            "a",
            "http://",
            "http://:80/",
            "http://user@host/",
            "http://a:b/",
            "http://a/\r\nX: y",
            "http://a/ b",
        ] {
            let error = super::fetch(url, None, None, &|_| panic!("{url}")).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::InvalidInput, "{url}");
        }
        let server = |url: &str| Url::parse(url).unwrap().server.to_string();
        assert_eq!(server("HTTP://host"), "host:80");
        assert_eq!(server("http://[::1]:81?x"), "[0:0:0:0:0:0:0:1]:81");
        assert_eq!(server("http://[::1]/"), "[0:0:0:0:0:0:0:1]:80");
    }
}
