//! Reads requests and writes responses (RFC 9112).

use std::{io, sync::Arc};

use percent_encoding::percent_decode_str;
use retrial_env::Stream;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::{names::generalise, service::MAX_REQUEST_BYTES};

/// The most headers of a request or a response.
pub const MAX_HEADERS: usize = 100;

/// The interim response that asks for the body of a request.
pub(super) const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";

/// A request to a service.
pub(crate) struct Request {
    /// The method and the target: `POST /charges?order=3`.
    pub line: String,
    /// Their names are in lower case.
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
    /// The idempotency key, if any.
    pub key: Option<String>,
    /// False if the client sent `Connection: close`.
    pub keep_alive: bool,
}

impl Request {
    pub fn method(&self) -> &str {
        self.line.split_once(' ').unwrap_or_default().0
    }

    /// Returns the path with the query.
    pub fn target(&self) -> &str {
        self.line.split_once(' ').unwrap_or_default().1
    }

    /// Returns the path as it was sent.
    pub fn path(&self) -> &str {
        self.target().split('?').next().unwrap_or_default()
    }

    /// Returns the decoded names and values of the query.
    pub fn parameters(&self) -> impl Iterator<Item = (String, String)> {
        let query = self.target().split_once('?').unwrap_or_default().1;
        query.split('&').filter(|it| !it.is_empty()).map(|pair| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            (unescape(name), unescape(&value.replace('+', " ")))
        })
    }

    pub fn parameter(&self, name: &str) -> Option<String> {
        self.parameters().find(|(own, _)| own == name).map(|(_, value)| value)
    }

    /// Returns the header with this name, which must be in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(own, _)| own == name).map(|(_, value)| &**value)
    }

    /// Returns the destination of its output: `POST payments/charges`.
    pub fn destination(&self, service: &str) -> Arc<str> {
        let method = self.method();
        let kind = if matches!(method, "PUT" | "DELETE") { "resource" } else { method };
        let name = generalise(&unescape(self.path().trim_end_matches('/')));
        format!("{kind} {service}{name}").into()
    }
}

/// Removes the percent-encoding from a part of a URL.
pub(crate) fn unescape(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

#[derive(Clone)]
pub(crate) struct Response {
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Response {
    pub fn new(status: u16, body: impl Into<Vec<u8>>) -> Self {
        Response { status, headers: Vec::new(), body: body.into() }
    }

    /// Adds a header, unless it has one of that name.
    pub fn with(mut self, name: &str, value: impl Into<String>) -> Self {
        if !self.headers.iter().any(|(own, _)| own.eq_ignore_ascii_case(name)) {
            self.headers.push((name.to_owned(), value.into()));
        }
        self
    }

    /// Returns it as it is sent.
    pub(super) fn encode(&self, request: &Request) -> Vec<u8> {
        let Response { status, headers, body } = self;
        let mut head = format!("HTTP/1.1 {status} \r\n");
        head.extend(headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")));
        // These have no body, so a client would take one for the next response (RFC 9112, 6.3).
        let has_length = !matches!(status, 204 | 304);
        head.extend(has_length.then(|| format!("Content-Length: {}\r\n", body.len())));
        let body = if has_length && request.method() != "HEAD" { &body[..] } else { &[] };
        [head.as_bytes(), b"\r\n", body].concat()
    }
}

/// Reads the next request; `None` if the connection was closed. `bytes` carries over any data read beyond it.
pub(super) async fn read_request(
    stream: &mut Stream,
    bytes: &mut Vec<u8>,
    key: Option<&str>,
) -> io::Result<Option<Request>> {
    let mut has_continued = false;
    loop {
        if !has_continued && expects_continue(bytes) {
            has_continued = true;
            stream.write_all(CONTINUE).await?;
        }
        if let Some((request, length)) = parse(bytes, key)? {
            bytes.drain(..length);
            return Ok(Some(request));
        }
        if bytes.len() > MAX_REQUEST_BYTES {
            return Err(io::Error::other("the request is too long"));
        }
        let mut buffer = [0; 16 << 10];
        match stream.read(&mut buffer).await? {
            0 => return Ok(None),
            read => bytes.extend(&buffer[..read]),
        }
    }
}

/// True if the bytes begin with the head of a request whose client waits for [`CONTINUE`].
fn expects_continue(bytes: &[u8]) -> bool {
    let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut request = httparse::Request::new(&mut headers);
    request.parse(bytes).is_ok_and(|it| it.is_complete())
        && header(&request, "expect").is_some_and(|it| it == "100-continue")
}

/// Returns the value of a header, in lower case.
fn header(request: &httparse::Request<'_, '_>, name: &str) -> Option<String> {
    let header = request.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name))?;
    Some(String::from_utf8_lossy(header.value).to_lowercase())
}

/// Parses a request and returns it with its length; `None` if it is incomplete. `key` is the name of the idempotency
/// header.
pub(super) fn parse(bytes: &[u8], key: Option<&str>) -> io::Result<Option<(Request, usize)>> {
    let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut request = httparse::Request::new(&mut headers);
    let httparse::Status::Complete(head) = request.parse(bytes).map_err(io::Error::other)? else {
        return Ok(None);
    };
    // The request line of a proxied request contains the full URL.
    let path = request.path.unwrap_or_default();
    let path = match path.split_once("://").filter(|_| !path.starts_with('/')) {
        Some((_, rest)) => rest.find('/').map_or("/", |at| &rest[at..]),
        None => path,
    };
    let line = format!("{} {path}", request.method.unwrap_or_default());
    let keep_alive = header(&request, "connection").is_none_or(|value| value != "close");
    let rest = &bytes[head..];
    let encoding = header(&request, "transfer-encoding");
    let body = if encoding.is_some_and(|value| value.contains("chunked")) {
        chunked(rest)?
    } else {
        let length = header(&request, "content-length");
        let length = length.map_or(Ok(0), |length| length.trim().parse());
        let length: usize = length.map_err(io::Error::other)?;
        rest.get(..length).map(|body| (body.to_vec(), length))
    };
    let Some((body, length)) = body else { return Ok(None) };
    let headers = request.headers.iter();
    let headers =
        headers.map(|it| (it.name.to_lowercase(), String::from_utf8_lossy(it.value).into()));
    let key = key.and_then(|name| header(&request, name));
    Ok(Some((Request { line, headers: headers.collect(), body, key, keep_alive }, head + length)))
}

/// Joins the chunks of a body, and returns it with its length on the wire; `None` if more bytes are needed.
pub fn chunked(bytes: &[u8]) -> io::Result<Option<(Vec<u8>, usize)>> {
    let Some((body, length)) = chunks(bytes)? else { return Ok(None) };
    let mut trailers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    Ok(
        match httparse::parse_headers(&bytes[length..], &mut trailers).map_err(io::Error::other)? {
            httparse::Status::Complete((more, _)) => Some((body, length + more)),
            httparse::Status::Partial => None,
        },
    )
}

/// Like [`chunked`], but ends before the trailers.
pub(crate) fn chunks(mut rest: &[u8]) -> io::Result<Option<(Vec<u8>, usize)>> {
    let whole = rest.len();
    let mut all: Vec<&[u8]> = Vec::new();
    loop {
        let size = httparse::parse_chunk_size(rest).map_err(|_| io::Error::other("a bad chunk"))?;
        let httparse::Status::Complete((head, size)) = size else { return Ok(None) };
        if size == 0 {
            return Ok(Some((all.concat(), whole - rest.len() + head)));
        }
        let size = usize::try_from(size).map_err(io::Error::other)?;
        let Some(chunk) = rest.get(head..head.saturating_add(size)) else { return Ok(None) };
        // Each chunk ends with CRLF.
        let Some(next) = rest.get(head + size + 2..) else { return Ok(None) };
        all.push(chunk);
        rest = next;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_read_when_it_is_whole() {
        let plain =
            b"POST /charges HTTP/1.1\r\nContent-Length: 4\r\nConnection: close\r\n\r\nk17!GET";
        assert!(parse(&plain[..60], None).unwrap().is_none());
        let (request, length) = parse(plain, Some("content-length")).unwrap().unwrap();
        assert_eq!((request.line.as_str(), &request.body[..]), ("POST /charges", &b"k17!"[..]));
        assert!(!request.keep_alive);
        assert_eq!(request.key.as_deref(), Some("4"));
        assert_eq!(&plain[length..], b"GET");
        let chunked = b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2;a=b\r\nde\r\n0\r\nSum: 1\r\n\r\n";
        assert!(parse(&chunked[..chunked.len() - 1], None).unwrap().is_none());
        let (request, length) = parse(chunked, None).unwrap().unwrap();
        assert_eq!((&request.body[..], length), (&b"abcde"[..], chunked.len()));
        assert!(parse(b"\x16\x03\x01 no HTTP\r\n\r\n", None).is_err());
    }
}
