//! The algorithms of checksums, and the verification of a request's body by its digests.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use crc::{CRC_32_ISCSI, CRC_32_ISO_HDLC, CRC_64_NVME, Crc};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA512, digest};
use xxhash_rust::{
    xxh3::{xxh3_64, xxh3_128},
    xxh64::xxh64,
};

use crate::http::{Failure, Request, chunks};

/// The name of a checksum's algorithm, and its function.
pub(super) type Algorithm = (&'static str, fn(&[u8]) -> Vec<u8>);

const ALGORITHMS: &[Algorithm] = &[
    ("CRC32", |it| Crc::<u32>::new(&CRC_32_ISO_HDLC).checksum(it).to_be_bytes().into()),
    ("CRC32C", |it| Crc::<u32>::new(&CRC_32_ISCSI).checksum(it).to_be_bytes().into()),
    ("CRC64NVME", |it| Crc::<u64>::new(&CRC_64_NVME).checksum(it).to_be_bytes().into()),
    ("MD5", |it| md5::compute(it).0.into()),
    ("SHA1", |it| digest(&SHA1_FOR_LEGACY_USE_ONLY, it).as_ref().into()),
    ("SHA256", |it| digest(&SHA256, it).as_ref().into()),
    ("SHA512", |it| digest(&SHA512, it).as_ref().into()),
    ("XXHASH3", |it| xxh3_64(it).to_be_bytes().into()),
    ("XXHASH64", |it| xxh64(it, 0).to_be_bytes().into()),
    ("XXHASH128", |it| xxh3_128(it).to_be_bytes().into()),
];

const PREFIX: &str = "x-amz-checksum-";

/// Returns the algorithm of the checksum that a request has or asks for.
pub(super) fn algorithm(request: &Request) -> Option<Algorithm> {
    ALGORITHMS.iter().copied().find(|(name, _)| {
        let header = checksum_header(name);
        let is =
            |name, value| request.header(name).is_some_and(|it| it.eq_ignore_ascii_case(value));
        request.header(&header).is_some()
            || is("x-amz-trailer", &header)
            || is("x-amz-checksum-algorithm", name)
    })
}

pub(super) fn checksum_header(algorithm: &str) -> String {
    format!("{PREFIX}{}", algorithm.to_lowercase())
}

/// True if a request has any digest that an operation such as `DeleteObjects` requires.
pub(super) fn has_digest(request: &Request) -> bool {
    let mut names = request.headers.iter().map(|(name, _)| &**name);
    names.any(|it| matches!(it, "content-md5" | "x-amz-trailer") || it.starts_with(PREFIX))
}

pub(super) fn bad_digest(name: &str) -> Failure {
    let why = format!("The {name} you specified did not match the calculated checksum.");
    Failure::error(400, "BadDigest", &why)
}

/// Verifies the body of a request. If it has the encoding `aws-chunked`, returns it without.
///
/// The signatures of the chunks are skipped, because any credentials are accepted.
pub(super) fn decode(request: &Request) -> Result<Option<Vec<u8>>, Failure> {
    if !request.header("x-amz-content-sha256").is_some_and(|it| it.starts_with("STREAMING-")) {
        return verify(request, &request.body, &[]).map(|()| None);
    }
    let incomplete = |why| Failure::error(400, "IncompleteBody", why);
    let joined = chunks(&request.body).ok().flatten();
    let (body, end) = joined.ok_or_else(|| incomplete("The chunks are malformed."))?;
    let length = request.header("x-amz-decoded-content-length");
    if length.is_some_and(|it| it.parse() != Ok(body.len())) {
        return Err(incomplete("The chunks do not have the specified number of bytes."));
    }
    let trailers = String::from_utf8_lossy(&request.body[end..]);
    let trailers = trailers.lines().filter_map(|it| it.split_once(':'));
    let trailers =
        Vec::from_iter(trailers.map(|(name, it)| (name.to_lowercase(), it.trim().into())));
    let announced = request.header("x-amz-trailer").map(str::to_lowercase);
    if announced.is_some_and(|it| trailers.iter().all(|(name, _)| *name != it)) {
        return Err(Failure::error(
            400,
            "MalformedTrailerError",
            "The announced trailer is missing.",
        ));
    }
    verify(request, &body, &trailers).map(|()| Some(body))
}

fn verify(request: &Request, body: &[u8], trailers: &[(String, String)]) -> Result<(), Failure> {
    // The headers of a copy, and of the start of an upload, may describe an object that is not their body.
    let is_upload = request.method() == "PUT" && request.header("x-amz-copy-source").is_none();
    if body.is_empty() && !is_upload {
        return Ok(());
    }
    if let Some(given) = request.header("x-amz-content-sha256") {
        verify_payload_hash(given, body)?;
    }
    if let Some(given) = request.header("content-md5") {
        let invalid =
            || Failure::error(400, "InvalidDigest", "The Content-MD5 you specified was invalid.");
        verify_one("Content-MD5", given, &md5::compute(body).0, invalid)?;
    }
    // The checksum of a completion is that of the whole object.
    if request.method() == "POST" && request.parameter("uploadId").is_some() {
        return Ok(());
    }
    let given = request.headers.iter().chain(trailers).filter_map(|(header, value)| {
        Some((ALGORITHMS.iter().find(|(name, _)| checksum_header(name) == *header)?, header, value))
    });
    let invalid = |why: &str| Failure::error(400, "InvalidRequest", why);
    match Vec::from_iter(given)[..] {
        [] => Ok(()),
        [((name, of), header, value)] => verify_one(name, value, &of(body), || {
            invalid(&format!("Value for {header} header is invalid."))
        }),
        _ => Err(invalid("Expecting a single x-amz-checksum- header.")),
    }
}

/// Compares a digest in Base64 with the right one. `invalid` is the error for a text that is no such digest at all.
fn verify_one(
    name: &str,
    given: &str,
    right: &[u8],
    invalid: impl FnOnce() -> Failure,
) -> Result<(), Failure> {
    let given = BASE64_STANDARD.decode(given).ok().filter(|it| it.len() == right.len());
    if given.ok_or_else(invalid)? == right { Ok(()) } else { Err(bad_digest(name)) }
}

fn verify_payload_hash(given: &str, body: &[u8]) -> Result<(), Failure> {
    if given == "UNSIGNED-PAYLOAD" || given.starts_with("STREAMING-") {
        return Ok(());
    }
    let right =
        String::from_iter(digest(&SHA256, body).as_ref().iter().map(|it| format!("{it:02x}")));
    if given.len() != right.len() || !given.bytes().all(|it| it.is_ascii_hexdigit()) {
        let why =
            "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-... or a valid sha256 value.";
        return Err(Failure::error(400, "InvalidArgument", why));
    }
    if !given.eq_ignore_ascii_case(&right) {
        let why = "The provided 'x-amz-content-sha256' header does not match what was computed.";
        return Err(Failure::error(400, "XAmzContentSHA256Mismatch", why));
    }
    Ok(())
}
