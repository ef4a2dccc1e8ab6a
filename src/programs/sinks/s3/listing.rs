//! Lists objects, in both versions of the API, and multipart uploads and their parts.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::markup::{document, elements, group};
use super::{limits::page_size, object::Object, target::Target, upload::Upload};
use crate::http::{Failure, Request, Response};

pub(super) const OWNER: [(&str, &str); 2] = [("ID", "retrial"), ("DisplayName", "retrial")];

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.');

pub(super) fn list(
    bucket: &str,
    objects: &BTreeMap<String, Object>,
    request: &Request,
) -> Result<Response, Failure> {
    let [prefix, delimiter, encoding] = ["prefix", "delimiter", "encoding-type"]
        .map(|it| request.parameter(it).unwrap_or_default());
    let starts = ["continuation-token", "start-after", "marker"].map(|it| request.parameter(it));
    let after = starts.into_iter().flatten().max().unwrap_or_default();
    let most = page_size(request, "max-keys")?;
    if !matches!(&*encoding, "" | "url") {
        return Err(Failure::error(
            400,
            "InvalidArgument",
            "Invalid Encoding Method specified in Request",
        ));
    }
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
    Ok(document("ListBucketResult", &inner))
}

/// Lists the unfinished uploads. MinIO's client looks for one to resume before it sends a stream.
pub(super) fn list_uploads(
    bucket: &str,
    uploads: &BTreeMap<(Target, String), Upload>,
    request: &Request,
) -> Result<Response, Failure> {
    let [prefix, after_key, after_id] = ["prefix", "key-marker", "upload-id-marker"]
        .map(|it| request.parameter(it).unwrap_or_default());
    let mut rest = uploads.iter().filter(|((Target { bucket: own, key }, id), _)| {
        let is_later =
            *key > after_key || *key == after_key && !after_id.is_empty() && *id > after_id;
        own == bucket && key.starts_with(&prefix) && is_later
    });
    let page = Vec::from_iter(rest.by_ref().take(page_size(request, "max-uploads")?));
    let mut inner =
        elements(&[("Bucket", bucket), ("IsTruncated", &rest.next().is_some().to_string())]);
    if let Some(((target, id), _)) = page.last() {
        inner += &elements(&[("NextKeyMarker", &target.key), ("NextUploadIdMarker", id)]);
    }
    for ((target, id), upload) in page {
        let initiated = format!("{:.3}", upload.initiated);
        let own = elements(&[("Key", &target.key), ("UploadId", id), ("Initiated", &initiated)]);
        let users = ["Initiator", "Owner"].map(|it| group(it, &OWNER)).concat();
        inner += &format!("<Upload>{own}{users}</Upload>");
    }
    Ok(document("ListMultipartUploadsResult", &inner))
}

pub(super) fn list_parts(upload: &Upload, request: &Request) -> Result<Response, Failure> {
    let after = request.parameter("part-number-marker").and_then(|it| it.parse::<u16>().ok());
    let mut rest = upload.parts.iter().filter(|(number, _)| Some(**number) > after);
    let page = Vec::from_iter(rest.by_ref().take(page_size(request, "max-parts")?));
    let mut inner = elements(&[
        ("IsTruncated", &rest.next().is_some().to_string()),
        ("NextPartNumberMarker", &page.last().map_or(0, |(number, _)| **number).to_string()),
    ]);
    for (number, part) in page {
        let own = elements(&[
            ("PartNumber", &number.to_string()),
            ("LastModified", &part.modified()),
            ("ETag", &part.etag),
            ("Size", &part.data.len().to_string()),
        ]);
        inner += &format!("<Part>{own}{}</Part>", part.checksum_element());
    }
    Ok(document("ListPartsResult", &inner))
}
