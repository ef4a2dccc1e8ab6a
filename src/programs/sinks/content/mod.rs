//! Decompresses and decodes data, and flattens it to named scalars.
//!
//! Formats are recognised by the data itself wherever possible, so that a value has the same fields in a record, a
//! request, a column and a file.

pub(crate) mod binary;
mod compression;
mod json;
mod multipart;
#[cfg(test)]
pub(crate) mod tests;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use percent_encoding::percent_decode;
use retrial_history::{Content, Field, RecordId};
use retrial_wire::Payload;
use xxhash_rust::xxh3::xxh3_128;

pub(crate) use self::compression::decompress;
use self::json::Scalar;
use crate::schemas::SharedSchemas;

/// How many encodings may be nested. An archive can contain itself.
const MAX_LAYERS: usize = 8;

/// The limit on the bytes that are decompressed for one content.
const MAX_DECOMPRESSED_BYTES: usize = 4 * Content::MAX_BYTES;

/// Shorter text is not tried as base64.
const MIN_BASE64_LENGTH: usize = 8;

/// The length from which a random word is the base64 of printable text less than once in ten million times.
const CERTAIN_BASE64_LENGTH: usize = 24;

/// Builds the content of one input or output. Each method adds fields at or below a name.
#[derive(Default)]
pub struct Decoder {
    schemas: Option<SharedSchemas>,
    content: Content,
    /// The size of the fields, including any that did not fit.
    size: usize,
    decompressed: usize,
    layers: usize,
    is_incidental: bool,
}

impl Decoder {
    /// Returns one that also reads data with these schemas.
    pub fn with_schemas(schemas: SharedSchemas) -> Self {
        Decoder { schemas: Some(schemas), ..Decoder::default() }
    }

    /// Returns the fields so far, and starts again.
    pub fn finish(&mut self) -> Content {
        (self.size, self.decompressed) = (0, 0);
        std::mem::take(&mut self.content)
    }

    /// Sets whether the following fields are incidental.
    pub fn incidental(&mut self, is_incidental: bool) -> &mut Self {
        self.is_incidental = is_incidental;
        self
    }

    /// Adds one field as it is. One that does not fit is dropped, since the start of an id may be another id.
    pub fn scalar(&mut self, name: &str, value: &str) -> &mut Self {
        self.field(name, value, false)
    }

    /// Like [`Self::scalar`], for a number or another value that is no string.
    pub(crate) fn literal(&mut self, name: &str, value: &str) -> &mut Self {
        self.field(name, value, true)
    }

    fn field(&mut self, name: &str, value: &str, is_literal: bool) -> &mut Self {
        self.size += (name.len() + value.len()).max(1);
        if self.size > Content::MAX_BYTES {
            self.content.is_truncated = true;
        } else {
            let is_incidental = self.is_incidental;
            self.content.fields.push(Field {
                name: name.into(),
                value: value.into(),
                is_literal,
                is_incidental,
            });
        }
        self
    }

    /// Adds text, which may be JSON, a sequence of JSON documents, or base64.
    pub fn text(&mut self, name: &str, text: &str) -> &mut Self {
        match json::documents(text)[..] {
            [] => self.plain(name, text),
            [one] => self.json(name, one),
            ref all => {
                for (index, document) in all.iter().enumerate() {
                    self.json(&format!("{name}[{index}]"), document);
                }
                self
            }
        }
    }

    /// Adds data of any format: compressed, framed with the id of a schema, text, or unknown.
    pub fn bytes(&mut self, name: &str, bytes: &[u8]) -> &mut Self {
        if let Some(plain) = self.decompress(bytes, "") {
            return self.nested(|it| it.bytes(name, &plain));
        }
        if let Some(json) = self.schemas.as_ref().and_then(|it| it.decode_body(bytes)) {
            return self.text(name, &json);
        }
        if let Some(text) = binary::as_text(bytes) {
            return self.text(name, text);
        }
        if let Some(number) = binary::integer(bytes) {
            return self.scalar(name, &number.to_string());
        }
        // The hash stands for all that is not a string.
        let [hash, name] = Field::BINARY.map(|member| json::member(name, member));
        self.scalar(&hash, &format!("{:032x}", xxh3_128(bytes)));
        for string in binary::strings(bytes) {
            self.scalar(&name, string);
        }
        self
    }

    /// Adds data likewise, except that text which is not JSON is a list of its lines.
    pub(crate) fn lines(&mut self, name: &str, bytes: &[u8]) -> &mut Self {
        if let Some(plain) = self.decompress(bytes, "") {
            return self.nested(|it| it.lines(name, &plain));
        }
        let text = binary::as_text(bytes).filter(|it| json::documents(it).is_empty());
        let Some(text) = text else { return self.bytes(name, bytes) };
        for (index, line) in text.lines().filter(|it| !it.trim().is_empty()).enumerate() {
            self.text(&format!("{name}[{index}]"), line);
        }
        self
    }

    /// Adds the key, the value and the headers of a record.
    pub fn record(&mut self, topic: &str, payload: &Payload) -> &mut Self {
        let [key, value] = payload.key_and_value();
        let decoded = self.schemas.as_ref().map(|it| it.decode(topic, key, value));
        let [key, value] = decoded.as_ref().map_or([key, value], |it| it.or(key, value));
        if payload.key.is_some() {
            self.bytes(Field::KEY, key);
        }
        if payload.value.is_some() {
            self.bytes(Field::VALUE, value);
        }
        // A program that takes them from a hash map sends them in any order.
        let mut headers: Vec<_> = payload.headers.iter().collect();
        headers.sort_by_key(|it| it.key.as_bytes());
        for header in headers {
            self.header(&header.key, header.value.as_deref().unwrap_or(b"null"));
        }
        self
    }

    /// Adds a header of a record or a request, unless it is Retrial's own, which a program may pass on with the others.
    pub fn header(&mut self, name: &str, value: &[u8]) -> &mut Self {
        if name.eq_ignore_ascii_case(RecordId::HEADER) {
            return self;
        }
        self.bytes(&json::member(Field::HEADERS, name), value)
    }

    /// Adds the path, the query and the body of a request. The headers only say how the body is encoded.
    pub fn request(
        &mut self,
        target: &str,
        headers: &[(String, String)],
        body: &[u8],
    ) -> &mut Self {
        let header = |name| {
            let found = headers.iter().find(|(it, _)| it.eq_ignore_ascii_case(name));
            found.map_or("", |(_, value)| value)
        };
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        self.scalar("path", &percent_decode(path.as_bytes()).decode_utf8_lossy());
        self.form("query", query);
        let plain = self.decompress(body, &header("content-encoding").to_lowercase());
        let body = plain.as_deref().unwrap_or(body);
        let media_type = header("content-type");
        // curl and urllib label any body as a form.
        let form = binary::as_text(body).filter(|text| {
            media_type.to_lowercase().contains("x-www-form-urlencoded")
                && json::documents(text).is_empty()
        });
        if let Some(form) = form {
            self.form(Field::VALUE, form);
        } else if let Some(parts) = multipart::parts(media_type, body) {
            for (name, data) in parts {
                self.bytes(&json::member(Field::VALUE, &name), data);
            }
        } else if !body.is_empty() {
            self.bytes(Field::VALUE, body);
        }
        self
    }

    fn form(&mut self, name: &str, form: &str) {
        let decoded =
            |text: &str| -> Vec<u8> { percent_decode(text.replace('+', " ").as_bytes()).collect() };
        // Anything else is not a form after all, and its data must not end up in a name.
        let is_name =
            |key: &str| key.chars().all(|it| it.is_alphanumeric() || "-_.[]%+$".contains(it));
        for pair in form.split('&').filter(|it| !it.is_empty()) {
            match pair.split_once('=').filter(|(key, _)| is_name(key)) {
                Some((key, value)) => {
                    let name = json::member(name, &String::from_utf8_lossy(&decoded(key)));
                    self.bytes(&name, &decoded(value))
                }
                None => self.bytes(name, &decoded(pair)),
            };
        }
    }

    fn json(&mut self, name: &str, document: &str) -> &mut Self {
        self.nested(|it| {
            json::flatten(name, document, |name, scalar| {
                match scalar {
                    Scalar::String(text) => it.text(name, &text),
                    Scalar::Other(text) => it.literal(name, text),
                };
                it.size <= Content::MAX_BYTES
            });
            it
        })
    }

    fn plain(&mut self, name: &str, text: &str) -> &mut Self {
        let decoded = (text.len() >= MIN_BASE64_LENGTH).then(|| BASE64_STANDARD.decode(text).ok());
        let Some(bytes) = decoded.flatten() else { return self.scalar(name, text) };
        if let Some(plain) = self.decompress(&bytes, "") {
            return self.nested(|it| it.bytes(name, &plain));
        }
        let framed = self.schemas.as_ref().and_then(|it| it.decode_body(&bytes));
        let Some(inner) = framed.as_deref().or_else(|| binary::as_text(&bytes)) else {
            return self.scalar(name, text);
        };
        let is_object = inner.starts_with('{') && !json::documents(inner).is_empty();
        if is_object || text.ends_with('=') || text.len() >= CERTAIN_BASE64_LENGTH {
            return self.nested(|it| it.text(name, inner));
        }
        // It may be a plain id that only happens to decode, so both readings are kept.
        let was_incidental = self.is_incidental;
        self.scalar(name, text).incidental(true).scalar(name, inner).incidental(was_incidental)
    }

    /// Returns `None` unless the data is compressed and within the limit.
    fn decompress(&mut self, bytes: &[u8], encoding: &str) -> Option<Vec<u8>> {
        let limit = MAX_DECOMPRESSED_BYTES - self.decompressed;
        let plain = decompress(bytes, encoding, limit)?.ok();
        self.decompressed += plain.as_ref().map_or(limit, Vec::len);
        self.content.is_truncated |= plain.is_none();
        plain
    }

    fn nested(&mut self, add: impl FnOnce(&mut Self) -> &mut Self) -> &mut Self {
        if self.layers == MAX_LAYERS {
            self.content.is_truncated = true;
            return self;
        }
        self.layers += 1;
        add(self).layers -= 1;
        self
    }
}
