//! Records of a coordinator's topic, and the binary format of their fields.
//!
//! A key and a value each begin with a version. The `kafka-protocol` crate does not have these messages, because they
//! are not part of any request.

use bytes::{Buf, BytesMut};
use retrial_protocol::unsigned_varint;

use crate::prelude::*;

/// The encoded length of a null string or array.
const NULL: i64 = -1;

/// A record ready to append; without a value it is a tombstone.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Record {
    pub key: Bytes,
    pub value: Option<Bytes>,
}

/// Why a record of a coordinator's topic cannot be read.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RecordError {
    #[error("record is truncated")]
    Truncated,
    #[error("record has the invalid length {0}")]
    Length(i64),
    #[error("record has a string that is not UTF-8")]
    InvalidUtf8,
    #[error("record has the unknown {what} {value}")]
    Value { what: &'static str, value: i64 },
    #[error("{what} has the unknown version {version}")]
    Version { what: &'static str, version: i16 },
}

/// The versions of a value.
pub(crate) struct Schema {
    pub name: &'static str,
    pub latest: i16,
    /// From this version on, it has compact lengths and tagged fields.
    pub flexible: i16,
}

/// True if a string is short enough to be stored in a record. Kafka rejects longer ones when it parses the request.
pub(crate) fn fits_record(text: &str) -> bool {
    // Leave room for the UUID that is appended to form a member id.
    text.len() <= i16::MAX as usize - 40
}

/// Writes the fields of one message; the encoding of lengths depends on its version.
pub(crate) struct Writer {
    pub bytes: BytesMut,
    flexible: bool,
}

impl Writer {
    pub(crate) fn key(version: i16) -> Self {
        let mut bytes = BytesMut::with_capacity(64);
        bytes.put_i16(version);
        Writer { bytes, flexible: false }
    }

    pub(crate) fn value(schema: &Schema, version: i16) -> Self {
        Writer { flexible: version >= schema.flexible, ..Writer::key(version) }
    }

    /// Writes a tagged field of a flexible message.
    pub(crate) fn field() -> Self {
        Writer { bytes: BytesMut::new(), flexible: true }
    }

    fn varint(&mut self, value: usize) {
        let value = u32::try_from(value).expect("a request holds less than 2 GB");
        unsigned_varint::put(&mut self.bytes, value);
    }

    pub(crate) fn text(&mut self, text: &str) {
        if self.flexible {
            self.varint(text.len() + 1);
        } else {
            let length = i16::try_from(text.len());
            self.bytes.put_i16(length.expect("requests with longer strings are rejected"));
        }
        self.bytes.put_slice(text.as_bytes());
    }

    pub(crate) fn nullable_text(&mut self, text: Option<&str>) {
        match text {
            Some(text) => self.text(text),
            None if self.flexible => self.varint(0),
            None => self.bytes.put_i16(-1),
        }
    }

    pub(crate) fn blob(&mut self, blob: &[u8]) {
        self.count(blob.len());
        self.bytes.put_slice(blob);
    }

    pub(crate) fn count(&mut self, count: usize) {
        if self.flexible {
            self.varint(count + 1);
        } else {
            self.bytes.put_i32(i32::try_from(count).expect("a request holds less than 2 GB"));
        }
    }

    pub(crate) fn numbers(&mut self, numbers: impl ExactSizeIterator<Item = i32>) {
        self.count(numbers.len());
        for number in numbers {
            self.bytes.put_i32(number);
        }
    }

    /// Writes whether a nullable struct in a tagged field is present.
    pub(crate) fn presence(&mut self, is_present: bool) {
        self.varint(usize::from(is_present));
    }

    pub(crate) fn null_array(&mut self) {
        if self.flexible {
            self.varint(0);
        } else {
            self.bytes.put_i32(-1);
        }
    }

    pub(crate) fn end_struct(&mut self) {
        self.end_struct_with(&[]);
    }

    /// Ends a struct with its tagged fields, in the order of their tags. Older versions do not have them.
    pub(crate) fn end_struct_with(&mut self, tagged: &[(usize, &[u8])]) {
        if self.flexible {
            self.varint(tagged.len());
            for (tag, field) in tagged {
                self.varint(*tag);
                self.varint(field.len());
                self.bytes.put_slice(field);
            }
        }
    }
}

/// Reads the fields of one message. Remaining bytes are ignored, as in Kafka.
pub(crate) struct Reader {
    bytes: Bytes,
    pub version: i16,
    flexible: bool,
}

impl Reader {
    pub(crate) fn key(mut bytes: Bytes) -> Result<Self, RecordError> {
        let version = bytes.try_get_i16().map_err(|_| RecordError::Truncated)?;
        Ok(Reader { bytes, version, flexible: false })
    }

    pub(crate) fn value(schema: &Schema, bytes: Bytes) -> Result<Self, RecordError> {
        let mut reader = Reader::key(bytes)?;
        if !(0..=schema.latest).contains(&reader.version) {
            return Err(RecordError::Version { what: schema.name, version: reader.version });
        }
        reader.flexible = reader.version >= schema.flexible;
        Ok(reader)
    }

    /// Reads a tagged field of a flexible message.
    pub(crate) fn field(bytes: Bytes) -> Self {
        Reader { bytes, version: 0, flexible: true }
    }

    pub(crate) fn i8(&mut self) -> Result<i8, RecordError> {
        self.bytes.try_get_i8().map_err(|_| RecordError::Truncated)
    }

    pub(crate) fn i16(&mut self) -> Result<i16, RecordError> {
        self.bytes.try_get_i16().map_err(|_| RecordError::Truncated)
    }

    pub(crate) fn i32(&mut self) -> Result<i32, RecordError> {
        self.bytes.try_get_i32().map_err(|_| RecordError::Truncated)
    }

    pub(crate) fn i64(&mut self) -> Result<i64, RecordError> {
        self.bytes.try_get_i64().map_err(|_| RecordError::Truncated)
    }

    pub(crate) fn uuid(&mut self) -> Result<Uuid, RecordError> {
        let bytes = self.bytes.try_get_u128().map_err(|_| RecordError::Truncated)?;
        Ok(Uuid::from_u128(bytes))
    }

    fn varint(&mut self) -> Result<i64, RecordError> {
        unsigned_varint::take(&mut self.bytes).map(i64::from).ok_or(RecordError::Truncated)
    }

    /// Reads a length, which may be [`NULL`].
    fn length(&mut self, short: bool) -> Result<i64, RecordError> {
        if self.flexible {
            return Ok(self.varint()? - 1);
        }
        if short { self.i16().map(i64::from) } else { self.i32().map(i64::from) }
    }

    fn take(&mut self, length: i64) -> Result<Bytes, RecordError> {
        let length = usize::try_from(length).map_err(|_| RecordError::Length(length))?;
        if length > self.bytes.len() {
            return Err(RecordError::Truncated);
        }
        Ok(self.bytes.split_to(length))
    }

    pub(crate) fn text(&mut self) -> Result<StrBytes, RecordError> {
        self.nullable_text()?.ok_or(RecordError::Length(NULL))
    }

    pub(crate) fn nullable_text(&mut self) -> Result<Option<StrBytes>, RecordError> {
        let length = self.length(true)?;
        if length == NULL {
            return Ok(None);
        }
        // This is a copy, because a slice would keep the whole batch in memory.
        let text = Bytes::copy_from_slice(&self.take(length)?);
        StrBytes::from_utf8(text).map(Some).map_err(|_| RecordError::InvalidUtf8)
    }

    pub(crate) fn blob(&mut self) -> Result<Bytes, RecordError> {
        let length = self.length(false)?;
        Ok(Bytes::copy_from_slice(&self.take(length)?))
    }

    pub(crate) fn count(&mut self) -> Result<i64, RecordError> {
        self.nullable_count()?.ok_or(RecordError::Length(NULL))
    }

    pub(crate) fn numbers(&mut self) -> Result<Vec<i32>, RecordError> {
        self.nullable_numbers()?.ok_or(RecordError::Length(NULL))
    }

    pub(crate) fn nullable_numbers(&mut self) -> Result<Option<Vec<i32>>, RecordError> {
        let Some(count) = self.nullable_count()? else { return Ok(None) };
        (0..count).map(|_| self.i32()).collect::<Result<_, _>>().map(Some)
    }

    /// Reads whether a nullable struct in a tagged field is present.
    pub(crate) fn presence(&mut self) -> Result<bool, RecordError> {
        Ok(self.varint()? != 0)
    }

    pub(crate) fn nullable_count(&mut self) -> Result<Option<i64>, RecordError> {
        match self.length(false)? {
            NULL => Ok(None),
            count @ 0.. => Ok(Some(count)),
            count => Err(RecordError::Length(count)),
        }
    }

    /// Ends a struct and returns its tagged fields, each with its tag.
    pub(crate) fn end_struct(&mut self) -> Result<Vec<(i64, Bytes)>, RecordError> {
        let mut tagged = Vec::new();
        if self.flexible {
            for _ in 0..self.varint()? {
                let tag = self.varint()?;
                let size = self.varint()?;
                tagged.push((tag, self.take(size)?));
            }
        }
        Ok(tagged)
    }
}
