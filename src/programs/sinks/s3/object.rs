//! One object: its checksums, its headers, and its content as an output.

use std::ops::Range;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use crc::{CRC_32_ISCSI, CRC_32_ISO_HDLC, CRC_64_NVME, Crc};
use jiff::Timestamp;
use retrial_history::{Change, Content, Field};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, digest};

use crate::content::Decoder;
use crate::http::{Failure, Request, Response};

/// The name of a checksum's algorithm, and its function.
pub(super) type Algorithm = (&'static str, fn(&[u8]) -> Vec<u8>);

const ALGORITHMS: [Algorithm; 5] = [
    ("CRC32", |it| Crc::<u32>::new(&CRC_32_ISO_HDLC).checksum(it).to_be_bytes().into()),
    ("CRC32C", |it| Crc::<u32>::new(&CRC_32_ISCSI).checksum(it).to_be_bytes().into()),
    ("CRC64NVME", |it| Crc::<u64>::new(&CRC_64_NVME).checksum(it).to_be_bytes().into()),
    ("SHA1", |it| digest(&SHA1_FOR_LEGACY_USE_ONLY, it).as_ref().into()),
    ("SHA256", |it| digest(&SHA256, it).as_ref().into()),
];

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

const METADATA: &str = "x-amz-meta-";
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

/// Returns the algorithm of the checksum that a request has or asks for.
pub(super) fn algorithm(request: &Request) -> Option<Algorithm> {
    ALGORITHMS.into_iter().find(|(name, _)| {
        let header = checksum_header(name);
        let is =
            |name, value| request.header(name).is_some_and(|it| it.eq_ignore_ascii_case(value));
        request.header(&header).is_some()
            || is("x-amz-trailer", &header)
            || is("x-amz-checksum-algorithm", name)
    })
}

fn checksum_header(algorithm: &str) -> String {
    format!("x-amz-checksum-{}", algorithm.to_lowercase())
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
        if let Some((name, of)) = algorithm.filter(|it| is_composite && it.0 != "CRC64NVME") {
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

    /// Reads `bytes=0-99`, `bytes=100-` or `bytes=-100`.
    pub fn range(&self, header: &str) -> Result<Range<usize>, Failure> {
        let size = self.data.len();
        let range = || match header.strip_prefix("bytes=")?.split_once('-')? {
            ("", count) => Some(size.saturating_sub(count.parse().ok()?)..size),
            (first, "") => Some(first.parse().ok()?..size),
            (first, last) => {
                Some(first.parse().ok()?..size.min(last.parse::<usize>().ok()?.saturating_add(1)))
            }
        };
        range().filter(|it| !it.is_empty()).ok_or_else(|| {
            Failure::Error(416, "InvalidRange", "The requested range is not satisfiable".into())
        })
    }

    /// Responds to GET and HEAD.
    pub fn read(&self, request: &Request) -> Result<Response, Failure> {
        if request.header("if-match").is_some_and(|it| !self.matches(it)) {
            return Err(precondition_failed());
        }
        let mut response = if request.header("if-none-match").is_some_and(|it| self.matches(it)) {
            Response::new(304, "")
        } else if let Some(range) = request.header("range") {
            let Range { start, end } = self.range(range)?;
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

pub(super) fn precondition_failed() -> Failure {
    let message = "At least one of the pre-conditions you specified did not hold";
    Failure::Error(412, "PreconditionFailed", message.into())
}
