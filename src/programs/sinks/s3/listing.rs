//! Lists the objects of a bucket, in both versions of the API.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::markup::{document, elements, group};
use super::object::Object;
use crate::http::{Request, Response};

const MAX_KEYS: usize = 1000;
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.');

pub(super) fn list(
    bucket: &str,
    objects: &BTreeMap<String, Object>,
    request: &Request,
) -> Response {
    let [prefix, delimiter, encoding] = ["prefix", "delimiter", "encoding-type"]
        .map(|it| request.parameter(it).unwrap_or_default());
    let starts = ["continuation-token", "start-after", "marker"].map(|it| request.parameter(it));
    let after = starts.into_iter().flatten().max().unwrap_or_default();
    let most = request.parameter("max-keys").and_then(|it| it.parse().ok());
    let most = most.unwrap_or(MAX_KEYS).min(MAX_KEYS);
    let encoded = |text: &str| match &*encoding {
        "url" => utf8_percent_encode(text, ESCAPED).to_string(),
        _ => text.to_owned(),
    };
    // A common prefix has no object.
    let entries = objects.iter().filter(|(key, _)| **key > after).filter_map(|(key, object)| {
        let end = key.strip_prefix(&prefix)?.find(&delimiter).filter(|_| !delimiter.is_empty());
        let common = end.map(|it| (&key[..prefix.len() + it + delimiter.len()], None));
        Some(common.unwrap_or((key, Some(object)))).filter(|(name, _)| *name != after)
    });
    let mut entries: Vec<_> = entries.collect();
    entries.dedup_by_key(|it| it.0);
    let is_truncated = most > 0 && entries.len() > most;
    entries.truncate(most);
    let mut inner = elements(&[
        ("Name", bucket),
        ("Prefix", &encoded(&prefix)),
        ("MaxKeys", &most.to_string()),
        ("KeyCount", &entries.len().to_string()),
        ("IsTruncated", &is_truncated.to_string()),
    ]);
    let last = entries.last().filter(|_| is_truncated).map_or("", |it| it.0);
    let next = match request.parameter("list-type") {
        Some(_) => ("NextContinuationToken", last.to_owned()),
        None => ("NextMarker", encoded(last)),
    };
    for (name, text) in
        [next, ("Delimiter", encoded(&delimiter)), ("EncodingType", encoding.clone())]
    {
        inner.extend((!text.is_empty()).then(|| elements(&[(name, &text)])));
    }
    entries.sort_by_key(|it| it.1.is_none());
    inner.extend(entries.into_iter().map(|(name, object)| match object {
        None => group("CommonPrefixes", &[("Prefix", &encoded(name))]),
        Some(object) => group(
            "Contents",
            &[
                ("Key", &encoded(name)),
                ("LastModified", &object.modified()),
                ("ETag", &object.etag),
                ("Size", &object.data.len().to_string()),
                ("StorageClass", "STANDARD"),
            ],
        ),
    }));
    document("ListBucketResult", &inner)
}

/// Lists the parts of an upload, in one page.
pub(super) fn list_parts(parts: &BTreeMap<u16, Object>) -> Response {
    let mut inner = elements(&[("IsTruncated", "false")]);
    for (number, part) in parts {
        let (number, size) = (number.to_string(), part.data.len().to_string());
        inner += &group(
            "Part",
            &[
                ("PartNumber", &number),
                ("LastModified", &part.modified()),
                ("ETag", &part.etag),
                ("Size", &size),
            ],
        );
    }
    document("ListPartsResult", &inner)
}
