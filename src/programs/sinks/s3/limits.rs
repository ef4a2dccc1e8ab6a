//! The limits of S3 on names, sizes and numbers.

use super::object::METADATA;
use crate::http::{Failure, Request};

/// The most keys of one `DeleteObjects`, and the most entries of one page of a list.
pub(super) const MAX_KEYS: usize = 1_000;

/// The least size of any part but the last.
pub(super) const MIN_PART_BYTES: usize = 5 << 20;

const MAX_PARTS: u16 = 10_000;
const MAX_KEY_BYTES: usize = 1_024;

/// For the names and values of all user-defined metadata of an object.
const MAX_METADATA_BYTES: usize = 2 << 10;

/// Checks the key and the stored headers of a new object.
pub(super) fn check_object(key: &str, headers: &[(String, String)]) -> Result<(), Failure> {
    if key.len() > MAX_KEY_BYTES {
        return Err(Failure::error(400, "KeyTooLongError", "Your key is too long"));
    }
    let sizes =
        headers.iter().filter_map(|(name, it)| Some(name.strip_prefix(METADATA)?.len() + it.len()));
    if sizes.sum::<usize>() > MAX_METADATA_BYTES {
        let why = "Your metadata headers exceed the maximum allowed metadata size";
        return Err(Failure::error(400, "MetadataTooLarge", why));
    }
    Ok(())
}

/// Applies the naming rules for general purpose buckets.
pub(super) fn check_bucket(name: &str) -> Result<(), Failure> {
    let is_label = |it: &str| {
        !it.is_empty()
            && it.trim_matches('-') == it
            && it.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-'))
    };
    let is_address =
        name.split('.').count() == 4 && name.split('.').all(|it| it.parse::<u8>().is_ok());
    let is_valid = (3..=63).contains(&name.len()) && name.split('.').all(is_label) && !is_address;
    if is_valid {
        Ok(())
    } else {
        Err(Failure::error(400, "InvalidBucketName", "The specified bucket is not valid."))
    }
}

pub(super) fn part_number(request: &Request) -> Result<u16, Failure> {
    let number = request.parameter("partNumber").and_then(|it| it.parse().ok());
    number.filter(|it| (1..=MAX_PARTS).contains(it)).ok_or_else(|| {
        let why = format!("Part number must be an integer between 1 and {MAX_PARTS}, inclusive");
        Failure::error(400, "InvalidArgument", &why)
    })
}

/// Returns the size of a page, which the request may reduce with this parameter.
pub(super) fn page_size(request: &Request, name: &str) -> Result<usize, Failure> {
    let Some(given) = request.parameter(name).filter(|it| !it.is_empty()) else {
        return Ok(MAX_KEYS);
    };
    let size = given.parse::<i32>().ok().and_then(|it| usize::try_from(it).ok());
    size.map(|it| it.min(MAX_KEYS)).ok_or_else(|| {
        let why = format!("Provided {name} not an integer or within integer range");
        Failure::error(400, "InvalidArgument", &why)
    })
}
