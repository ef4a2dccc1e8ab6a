//! One object: its headers, its ranges, and its content as an output.

use std::ops::Range;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use jiff::{Timestamp, fmt::rfc2822::DateTimeParser};
use retrial_history::{Change, Content, Field};

use super::checksum::{Algorithm, checksum_header};
use super::markup::elements;
use crate::content::Decoder;
use crate::http::{Failure, Request, Response};

/// The formats that hide their records in compressed blocks or in columns, by their first bytes.
const CONTAINERS: [(&[u8], &str); 7] = [
    (b"PAR1\x15", "Parquet"),
    (b"Obj\x01", "Avro"),
    (b"ORC", "ORC"),
    (b"ARROW1", "Arrow"),
    (b"PK\x03\x04", "ZIP"),
    (b"BZh", "bzip2"),
    (b"\xfd7zXZ", "xz"),
];

pub(super) const METADATA: &str = "x-amz-meta-";
const STORED_HEADERS: [&str; 5] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
];

/// An object, or a part of one.
#[derive(Clone)]
pub(super) struct Object {
    pub data: Bytes,
    /// With its quotes.
    pub etag: String,
    /// The name of the algorithm, and the value.
    pub checksum: Option<(&'static str, String)>,
    pub headers: Vec<(String, String)>,
    modified: Timestamp,
}

/// Returns the headers of a request that are stored with its object.
pub(super) fn stored_headers(request: &Request) -> Vec<(String, String)> {
    let all = request.headers.iter().filter_map(|(name, value)| match &**name {
        "content-encoding" => {
            let own: Vec<_> = value.split(',').filter(|it| it.trim() != "aws-chunked").collect();
            (!own.is_empty()).then(|| (name.clone(), own.join(",")))
        }
        it if STORED_HEADERS.contains(&it) || it.starts_with(METADATA) => {
            Some((name.clone(), value.clone()))
        }
        _ => None,
    });
    all.collect()
}

impl Object {
    pub fn new(data: Bytes, algorithm: Option<Algorithm>, now: i64) -> Self {
        Object {
            etag: format!("\"{:x}\"", md5::compute(&data)),
            checksum: algorithm.map(|(name, of)| (name, BASE64_STANDARD.encode(of(&data)))),
            headers: Vec::new(),
            modified: Timestamp::from_second(now / 1000).unwrap_or_default(),
            data,
        }
    }

    /// Joins parts. The ETag is a hash of their hashes, and so is a checksum that `is_composite`.
    pub fn join(
        parts: &[&[u8]],
        algorithm: Option<Algorithm>,
        is_composite: bool,
        now: i64,
    ) -> Self {
        let mut whole = Object::new(parts.concat().into(), algorithm, now);
        let hashes: Vec<u8> = parts.iter().flat_map(|it| md5::compute(it).0).collect();
        whole.etag = format!("\"{:x}-{}\"", md5::compute(hashes), parts.len());
        if let Some((name, of)) = algorithm.filter(|_| is_composite) {
            let sums: Vec<u8> = parts.iter().copied().flat_map(of).collect();
            let value = format!("{}-{}", BASE64_STANDARD.encode(of(&sums)), parts.len());
            whole.checksum = Some((name, value));
        }
        whole
    }

    /// Returns the time of its write, as XML has it.
    pub fn modified(&self) -> String {
        format!("{:.3}", self.modified)
    }

    /// True if it fits the value of a header such as `If-Match`.
    pub fn matches(&self, tags: &str) -> bool {
        let own = self.etag.trim_matches('"');
        tags == "*" || tags.split(',').any(|it| it.trim().trim_matches('"') == own)
    }

    /// Adds its ETag and its checksum to a response.
    pub fn describe(&self, response: Response) -> Response {
        let response = response.with("ETag", &self.etag);
        match &self.checksum {
            Some((name, value)) => response.with(&checksum_header(name), value),
            None => response,
        }
    }

    /// Returns the element with its checksum, if it has one.
    pub fn checksum_element(&self) -> String {
        let all = self.checksum.iter();
        all.map(|(name, value)| elements(&[(&format!("Checksum{name}"), value)])).collect()
    }

    /// Reads `bytes=0-99`, `bytes=100-` or `bytes=-100`. The range is empty if it is beyond the end, and `None` if it is malformed.
    fn range(&self, header: &str) -> Option<Range<usize>> {
        let size = self.data.len();
        match header.strip_prefix("bytes=")?.split_once('-')? {
            ("", count) => Some(size.saturating_sub(count.parse().ok()?)..size),
            (first, "") => Some(first.parse().ok()?..size),
            _ => bounds(header).map(|(first, last)| first..size.min(last.saturating_add(1))),
        }
    }

    /// Returns the bytes that a request copies from it.
    pub fn copy(&self, request: &Request) -> Result<Bytes, Failure> {
        if !self.is_changed_for(request, "x-amz-copy-source-")? {
            return Err(precondition_failed());
        }
        match request.header("x-amz-copy-source-range").map(bounds) {
            None => Ok(self.data.clone()),
            Some(Some((first, last))) if last < self.data.len() => {
                Ok(self.data.slice(first..=last))
            }
            Some(Some((first, _))) if first > self.data.len() => Err(Failure::error(
                400,
                "InvalidRequest",
                "The copy range is invalid for the source object size",
            )),
            Some(_) => Err(Failure::error(
                400,
                "InvalidArgument",
                "The copy range must be bytes=first-last within the source",
            )),
        }
    }

    /// Evaluates the conditions in the headers with this prefix (RFC 9110, 13.2.2). Returns false if the client has it already.
    fn is_changed_for(&self, request: &Request, prefix: &str) -> Result<bool, Failure> {
        let header = |name: &str| request.header(&format!("{prefix}{name}"));
        let matches = |name| header(name).map(|tags| self.matches(tags));
        let is_newer =
            |name| Some(self.modified > DateTimeParser::new().parse_timestamp(header(name)?).ok()?);
        if matches("if-match").or(is_newer("if-unmodified-since").map(|it| !it)) == Some(false) {
            return Err(precondition_failed());
        }
        Ok(matches("if-none-match").map(|it| !it).or(is_newer("if-modified-since")).unwrap_or(true))
    }

    /// Responds to GET and HEAD.
    pub fn read(&self, request: &Request) -> Result<Response, Failure> {
        let mut response = if !self.is_changed_for(request, "")? {
            Response::new(304, "")
        } else if let Some(Range { start, end }) =
            request.header("range").and_then(|it| self.range(it))
        {
            if start >= end {
                return Err(Failure::error(
                    416,
                    "InvalidRange",
                    "The requested range is not satisfiable",
                ));
            }
            Response::new(206, &self.data[start..end])
                .with("Content-Range", format!("bytes {start}-{}/{}", end - 1, self.data.len()))
        } else if request.header("x-amz-checksum-mode").is_some() {
            self.describe(Response::new(200, &*self.data))
        } else {
            Response::new(200, &*self.data)
        };
        response.headers.extend(self.headers.iter().cloned());
        Ok(response
            .with("ETag", &self.etag)
            .with("Last-Modified", self.modified.strftime("%a, %d %b %Y %H:%M:%S GMT").to_string())
            .with("Accept-Ranges", "bytes")
            .with("Content-Type", "binary/octet-stream"))
    }

    /// Returns its write as an output.
    ///
    /// Which batch a record is in differs between trials, and a batch of one looks like a document. So the key and the
    /// metadata are incidental, and the lines are a list, whose elements are attributed one by one.
    pub fn output(&self, key: &str, mut decoder: Decoder) -> (Change, Content) {
        decoder.incidental(!self.data.is_empty()).scalar("path", key).incidental(true);
        for (name, value) in self.headers.iter().filter(|(name, _)| name.starts_with(METADATA)) {
            decoder.header(name, value.as_bytes());
        }
        let container = CONTAINERS.iter().find(|(magic, _)| self.data.starts_with(magic));
        if let Some((_, format)) = container.filter(|_| str::from_utf8(&self.data).is_err()) {
            let why = format!(
                "an object is in the {format} format. Let the program write text, or make this output best effort in `outputs`"
            );
            return (Change::Unknown(why.into()), decoder.finish());
        }
        (
            Change::Set(key.into()),
            decoder.incidental(false).lines(Field::VALUE, &self.data).finish(),
        )
    }
}

/// Reads `bytes=0-99`.
fn bounds(header: &str) -> Option<(usize, usize)> {
    let (first, last) = header.strip_prefix("bytes=")?.split_once('-')?;
    first.parse().ok().zip(last.parse().ok()).filter(|(first, last)| first <= last)
}

pub(super) fn precondition_failed() -> Failure {
    let message = "At least one of the pre-conditions you specified did not hold";
    Failure::error(412, "PreconditionFailed", message)
}
