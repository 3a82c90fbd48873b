//! Fetches a CRL or an answer of OCSP: URLs, redirections and the proxy.
//!
//! The owner of the thread can shut down each connection, so the end of the server need not wait for
//! a slow answer.
//!
//! Hosts in `http.nonProxyHosts`, such as `*.example.org|10.*`, bypass the proxy. So do loopback
//! addresses, unless that list is set and empty.

use std::io::{Error, ErrorKind, Result};
use std::time::{Duration, Instant};

use crate::config::HttpProxy;
use crate::network::http_exchange::{HttpRequest, HttpResponse};
use crate::network::net_utils::HostPort;
use crate::network::resolver::Resolver;
use crate::network::wire::Wire;

/// For connecting, and again for the whole answer.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The longest lists of public CAs have some megabytes.
pub(super) const ANSWER_BYTES_MAX: u64 = 16 << 20;
/// The JDK's `http.maxRedirects`.
const REQUESTS_MAX: usize = 20;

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
    proxy: Option<&HttpProxy>,
    register: &dyn Fn(&Wire) -> Result<()>,
) -> Result<Answer> {
    let mut url = Url::parse(url)?;
    let mut headers = Vec::from_iter(modified.map(|time| ("If-Modified-Since", time)));
    headers.extend(ocsp_request.map(|_| ("Content-Type", "application/ocsp-request")));
    for _ in 0..REQUESTS_MAX {
        let proxy = proxy.filter(|proxy| proxy.is_for(&url.host));
        let failed = |why: &dyn std::fmt::Display| match proxy {
            None => Error::other(why.to_string()),
            Some(HttpProxy { host, port, .. }) => {
                Error::other(format!("through the proxy {host}:{port}: {why}"))
            }
        };
        let response = url.request(&headers, ocsp_request, proxy, register);
        let response = response.map_err(|error| failed(&error))?;
        match response.status {
            200 => {
                let modified = response.header("last-modified").map(str::to_owned);
                return Ok(Answer::File { content: response.body, modified });
            }
            304 if modified.is_some() => return Ok(Answer::Unchanged),
            300..=303 | 307 | 308 => {
                let to = response.header("location");
                let to = url.join(to.ok_or_else(|| failed(&"a redirection to nowhere"))?);
                url = to.map_err(|why| failed(&format!("a redirection: {why}")))?;
            }
            status => return Err(failed(&format!("the server answers with status {status}"))),
        }
    }
    Err(Error::other("too many redirections"))
}

struct Url {
    /// As it is written, so an IPv6 address has brackets.
    host: String,
    port: u16,
    /// With the query. Begins with a slash.
    path: String,
}

impl Url {
    fn parse(url: &str) -> Result<Url> {
        let refused = |why: &str| Error::new(ErrorKind::InvalidInput, why.to_owned());
        // A line end would begin another header.
        if !url.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(refused("a character that is not allowed in a URL"));
        }
        let (scheme, rest) = before(url, &['#']).split_once("://").ok_or(refused("no URL"))?;
        if !scheme.eq_ignore_ascii_case("http") {
            return Err(refused("only http:// is supported"));
        }
        let (server, path) = rest.split_at(before(rest, &['/', '?']).len());
        let (host, port) = match server.rsplit_once(':') {
            Some((host, "")) => (host, "80"),
            Some((host, port)) if !port.ends_with(']') => (host, port),
            _ => (server, "80"),
        };
        let port = port.parse().map_err(|_| refused("the port is no number"))?;
        if host.trim_matches(['[', ']']).is_empty() || host.contains('@') {
            return Err(refused("no host"));
        }
        let slash = if path.starts_with('/') { "" } else { "/" };
        Ok(Url { host: host.to_owned(), port, path: format!("{slash}{path}") })
    }

    /// Resolves a reference against this URL (RFC 3986, 5.2).
    fn join(&self, reference: &str) -> Result<Url> {
        let (server, path) = (self.server(), before(&self.path, &['?']));
        let mut url = Url::parse(&match reference.as_bytes() {
            _ if before(reference, &['/', '?', '#']).contains(':') => reference.to_owned(),
            [b'/', b'/', ..] => format!("http:{reference}"),
            [b'/', ..] => format!("http://{server}{reference}"),
            [b'?', ..] => format!("http://{server}{path}{reference}"),
            [] | [b'#', ..] => format!("http://{server}{}", self.path),
            _ => format!("http://{server}{}{reference}", path.trim_end_matches(|c| c != '/')),
        })?;
        let (path, query) = url.path.split_at(before(&url.path, &['?']).len());
        let mut segments = Vec::new();
        for segment in path.split('/').skip(1) {
            match segment {
                "." => {}
                ".." => drop(segments.pop()),
                name => segments.push(name),
            }
        }
        segments.extend((path.ends_with("/.") || path.ends_with("/..")).then_some(""));
        url.path = format!("/{}{query}", segments.join("/"));
        Ok(url)
    }

    /// The value of the header `Host`. Some virtual hosts do not match with the default port in it.
    fn server(&self) -> String {
        if self.port == 80 { self.host.clone() } else { format!("{}:{}", self.host, self.port) }
    }

    fn request(
        &self,
        headers: &[(&str, &str)],
        body: Option<&[u8]>,
        proxy: Option<&HttpProxy>,
        register: &dyn Fn(&Wire) -> Result<()>,
    ) -> Result<HttpResponse> {
        let server = self.server();
        let (host, port, target) = match proxy {
            None => (&self.host, self.port, self.path.clone()),
            Some(proxy) => (&proxy.host, proxy.port, format!("http://{server}{}", self.path)),
        };
        let address = HostPort::new(host.trim_matches(['[', ']']), port);
        let address = Resolver::system().resolve(&address, TIMEOUT)?;
        let wire = Wire::connect(&address, TIMEOUT)?;
        register(&wire)?;
        let request = HttpRequest { target: &target, host: &server, headers, body };
        request.send(&wire, Instant::now() + TIMEOUT, ANSWER_BYTES_MAX).map_err(Error::other)
    }
}

/// The text up to the first of these characters.
fn before<'a>(text: &'a str, ends: &[char]) -> &'a str {
    text.split_once(ends).map_or(text, |(start, _)| start)
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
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
        let result = match super::fetch(&url, None, modified, None, &|_| Ok(())) {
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
        let request = "GET /a.crl?b HTTP/1.1\r\nHost: 127.0.0.1:PORT\r\nUser-Agent: zabkeeper\r\n\
                       Connection: close\r\n";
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
        assert_eq!(fetch(None, &[HERE; REQUESTS_MAX]).0, "too many redirections");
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
            let error = super::fetch(url, None, None, None, &|_| panic!("{url}")).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::InvalidInput, "{url}");
        }
        let server = |url: &str| Url::parse(url).unwrap().server();
        assert_eq!(server("HTTP://host"), "host");
        assert_eq!(server("http://[::1]:81?x"), "[::1]:81");
        assert_eq!(server("http://[::1]/"), "[::1]");
    }

    /// The examples of RFC 3986, 5.4.
    #[test]
    fn references_are_resolved() {
        let base = Url::parse("http://a/b/c/d;p?q").unwrap();
        for (reference, expected) in [
            ("g", "a/b/c/g"),
            ("./g/", "a/b/c/g/"),
            ("/g", "a/g"),
            ("//g:81", "g:81/"),
            ("?y", "a/b/c/d;p?y"),
            ("#s", "a/b/c/d;p?q"),
            ("", "a/b/c/d;p?q"),
            ("g?y/../x:z#s", "a/b/c/g?y/../x:z"),
            (".", "a/b/c/"),
            ("..", "a/b/"),
            ("../../../g", "a/g"),
            ("g/../h", "a/b/c/h"),
            ("HTTP://g/./h", "g/h"),
        ] {
            let url = base.join(reference).unwrap();
            assert_eq!(url.server() + &url.path, expected, "{reference}");
        }
        assert!(base.join("https://a/").is_err() && base.join("g:h").is_err());
    }
}
