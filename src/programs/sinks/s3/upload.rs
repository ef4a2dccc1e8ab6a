//! One multipart upload: its parts, and the object that they become.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::checksum::{Algorithm, algorithm, bad_digest, checksum_header};
use super::limits::MIN_PART_BYTES;
use super::markup::texts;
use super::object::{Object, stored_headers};
use crate::http::{Failure, Request};

pub(super) struct Upload {
    pub initiated: Timestamp,
    pub headers: Vec<(String, String)>,
    algorithm: Option<Algorithm>,
    /// True if its checksum is one of the checksums of its parts, and not of their bytes.
    is_composite: bool,
    pub parts: BTreeMap<u16, Object>,
}

fn invalid(why: &str) -> Failure {
    Failure::error(400, "InvalidRequest", why)
}

impl Upload {
    pub fn new(request: &Request, now: i64) -> Self {
        let algorithm = algorithm(request);
        Upload {
            initiated: Timestamp::from_millisecond(now).unwrap_or_default(),
            headers: stored_headers(request),
            algorithm,
            is_composite: algorithm.is_some_and(|(name, _)| name != "CRC64NVME")
                && request.header("x-amz-checksum-type") != Some("FULL_OBJECT"),
            parts: BTreeMap::new(),
        }
    }

    /// Returns the algorithm for the checksum of the part in this request.
    pub fn part_algorithm(&self, request: &Request) -> Result<Option<Algorithm>, Failure> {
        match (self.algorithm, algorithm(request)) {
            (Some((own, _)), Some((given, _))) if own != given => Err(invalid(&format!(
                "Checksum Type mismatch occurred, expected checksum Type: {own}, actual checksum Type: {given}"
            ))),
            (own, given) => Ok(own.or(given)),
        }
    }

    /// Returns the object that a request for its completion describes.
    pub fn join(&self, request: &Request, now: i64) -> Result<Object, Failure> {
        let parts = self.listed_parts(&request.body)?;
        if parts.iter().rev().skip(1).any(|it| it.len() < MIN_PART_BYTES) {
            return Err(Failure::error(
                400,
                "EntityTooSmall",
                "A part is smaller than the minimum size.",
            ));
        }
        let mut object = Object::join(&parts, self.algorithm, self.is_composite, now);
        object.headers.clone_from(&self.headers);
        if request
            .header("x-amz-mp-object-size")
            .is_some_and(|it| it.parse() != Ok(object.data.len()))
        {
            return Err(invalid(
                "The provided 'x-amz-mp-object-size' does not match what was computed.",
            ));
        }
        // The number of parts at the end of a composite checksum is optional.
        if let Some((name, own)) = &object.checksum
            && let Some(given) = request.header(&checksum_header(name))
            && given != own
            && own.split('-').next() != Some(given)
        {
            return Err(bad_digest(name));
        }
        Ok(object)
    }

    fn listed_parts(&self, list: &[u8]) -> Result<Vec<&[u8]>, Failure> {
        if list.is_empty() {
            return Err(invalid("You must specify at least one part"));
        }
        let (numbers, tags) = (texts(list, "PartNumber")?, texts(list, "ETag")?);
        if numbers.is_empty() || numbers.len() != tags.len() {
            return Err(Failure::error(
                400,
                "MalformedXML",
                "Each part needs a number and an ETag.",
            ));
        }
        let numbers: Vec<u16> = numbers.iter().map(|it| it.parse().unwrap_or(0)).collect();
        if !numbers.is_sorted_by(|one, next| one < next) {
            return Err(Failure::error(
                400,
                "InvalidPartOrder",
                "The parts are not in ascending order.",
            ));
        }
        let sums = match self.algorithm.filter(|_| self.is_composite) {
            Some((name, _)) => Some(texts(list, &format!("Checksum{name}"))?),
            None => None,
        };
        if sums.as_ref().is_some_and(|it| it.len() != numbers.len()) {
            return Err(invalid("The complete request must include the checksum for each part."));
        }
        let parts = numbers.iter().zip(tags).enumerate().map(|(at, (number, tag))| {
            let part = self.parts.get(number).filter(|it| it.matches(&tag))?;
            let own = part.checksum.as_ref().map(|(_, value)| value);
            sums.as_ref().is_none_or(|all| own == Some(&all[at])).then_some(&*part.data)
        });
        let parts: Option<_> = parts.collect();
        parts.ok_or_else(|| {
            Failure::error(400, "InvalidPart", "A specified part could not be found.")
        })
    }
}
