//! Encodes and decodes requests and responses, with their headers.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::{
    messages::ApiKey,
    protocol::{HeaderVersion, StrBytes, buf::ByteBuf},
};

use super::{
    codecs::{Codec, Request},
    unsigned_varint,
};

/// Why a message cannot be encoded or decoded. The connection is then closed, as in Kafka.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum MessageError {
    #[error("frame of {0} bytes is too short for a request header")]
    ShortHeader(usize),
    #[error("unreadable {what}: {reason}")]
    Unreadable { what: &'static str, reason: String },
    #[error("answer has correlation id {got}, expected {expected}")]
    Correlation { got: i32, expected: i32 },
}

/// Copies a string into the type of a message's string fields.
pub fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// The header of a request.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct RequestHead {
    pub api_key: i16,
    pub version: i16,
    pub correlation_id: i32,
    pub client_id: Option<StrBytes>,
}

impl RequestHead {
    /// Decodes the header from the front of a frame, leaving the body. For an unknown API key only the fields common to
    /// all header versions are read, because the header version is unknown.
    pub fn take(frame: &mut Bytes) -> Result<Self, MessageError> {
        if frame.len() < 8 {
            return Err(MessageError::ShortHeader(frame.len()));
        }
        let api_key = frame.get_i16();
        let version = frame.get_i16();
        let correlation_id = frame.get_i32();
        let mut head = RequestHead { api_key, version, correlation_id, client_id: None };
        let header_version = match ApiKey::try_from(api_key) {
            Ok(key) => key.request_header_version(version),
            Err(()) => return Ok(head),
        };
        if header_version >= 1 {
            head.client_id = take_nullable_string(frame)?;
        }
        if header_version >= 2 {
            skip_tags(frame)?;
        }
        Ok(head)
    }

    /// Re-encodes the whole request, with its length prefix, for forwarding to another broker.
    pub fn frame(&self, body: &[u8]) -> Result<BytesMut, MessageError> {
        let mut frame = BytesMut::with_capacity(64 + body.len());
        frame.put_i32(0);
        let header_version = ApiKey::try_from(self.api_key)
            .map_or(1, |key| key.request_header_version(self.version));
        put_head(
            &mut frame,
            header_version,
            self.api_key,
            self.version,
            self.correlation_id,
            self.client_id.as_deref(),
        )?;
        frame.put_slice(body);
        finish(frame, 0)
    }
}

fn put_head(
    frame: &mut BytesMut,
    header_version: i16,
    api_key: i16,
    version: i16,
    correlation_id: i32,
    client_id: Option<&str>,
) -> Result<(), MessageError> {
    frame.put_i16(api_key);
    frame.put_i16(version);
    frame.put_i32(correlation_id);
    if header_version >= 1 {
        let length = client_id.map_or(Ok(-1), |id| i16::try_from(id.len()));
        frame.put_i16(length.map_err(|error| unreadable("client id", error))?);
        frame.put_slice(client_id.unwrap_or_default().as_bytes());
    }
    if header_version >= 2 {
        frame.put_u8(0);
    }
    Ok(())
}

pub(super) fn unreadable(what: &'static str, reason: impl ToString) -> MessageError {
    MessageError::Unreadable { what, reason: reason.to_string() }
}

fn take_nullable_string(frame: &mut Bytes) -> Result<Option<StrBytes>, MessageError> {
    let length = frame.try_get_i16().map_err(|error| unreadable("client id", error))?;
    let Ok(length) = usize::try_from(length) else { return Ok(None) };
    let text = frame.try_get_bytes(length).map_err(|error| unreadable("client id", error))?;
    StrBytes::from_utf8(text).map(Some).map_err(|error| unreadable("client id", error))
}

/// Skips the tagged fields of a request header, because Kafka defines none.
fn skip_tags(frame: &mut Bytes) -> Result<(), MessageError> {
    for _ in 0..take_varint(frame)? {
        take_varint(frame)?;
        let size = take_varint(frame)? as usize;
        frame.try_get_bytes(size).map_err(|error| unreadable("tagged field", error))?;
    }
    Ok(())
}

fn take_varint(frame: &mut Bytes) -> Result<u32, MessageError> {
    unsigned_varint::take(frame).ok_or_else(|| unreadable("tagged field", "a number does not end"))
}

/// Decodes a request's body.
pub fn decode_request<R: Codec>(mut body: Bytes, version: i16) -> Result<R, MessageError> {
    R::read(&mut body, version).map_err(|error| unreadable("request", error))
}

/// Decodes a response's body, without the header.
pub fn decode_response_body<M: Codec>(mut body: Bytes, version: i16) -> Result<M, MessageError> {
    M::read(&mut body, version).map_err(|error| unreadable("response", error))
}

/// Decodes an embedded message that is prefixed with its own version. A newer version is decoded as the latest known
/// one, as Kafka does for `ConsumerProtocol`, because new versions only append fields.
pub fn decode_versioned<M: Codec>(mut bytes: Bytes) -> Result<M, MessageError> {
    let version = bytes.try_get_i16().map_err(|error| unreadable("version", error))?;
    if version < M::VERSIONS.min {
        return Err(unreadable("version", format!("{version} is not supported")));
    }
    let version = version.min(M::VERSIONS.max);
    M::read(&mut bytes, version).map_err(|error| unreadable("message", error))
}

/// Encodes a request frame: length prefix, header and body.
pub fn encode_request<R: Request>(
    correlation_id: i32,
    client_id: &str,
    version: i16,
    body: &R,
) -> Result<BytesMut, MessageError> {
    let mut frame = BytesMut::with_capacity(256);
    frame.put_i32(0);
    let header_version = R::header_version(version);
    put_head(&mut frame, header_version, R::KEY, version, correlation_id, Some(client_id))?;
    body.write(&mut frame, version).map_err(|error| unreadable("request", error))?;
    finish(frame, 0)
}

/// Encodes a response frame: length prefix, header and body.
pub fn encode_response<M: Codec + HeaderVersion>(
    correlation_id: i32,
    version: i16,
    body: &M,
) -> Result<BytesMut, MessageError> {
    let mut frame = begin_response(correlation_id, M::header_version(version));
    body.write(&mut frame, version).map_err(|error| unreadable("response", error))?;
    finish(frame, 0)
}

/// Returns the start of a response's frame: space for the length, then the header.
pub(super) fn begin_response(correlation_id: i32, header_version: i16) -> BytesMut {
    let mut frame = BytesMut::with_capacity(256);
    frame.put_i32(0);
    frame.put_i32(correlation_id);
    if header_version >= 1 {
        frame.put_u8(0);
    }
    frame
}

/// Frames another broker's response for the client: adds the length prefix and replaces the correlation id.
pub fn reframe_response(response: &[u8], correlation_id: i32) -> Result<BytesMut, MessageError> {
    let rest = response.get(4..).ok_or_else(|| unreadable("response", "it is too short"))?;
    let mut frame = BytesMut::with_capacity(8 + rest.len());
    frame.put_i32(0);
    frame.put_i32(correlation_id);
    frame.put_slice(rest);
    finish(frame, 0)
}

/// Decodes a response, given without its length prefix. Fails if it is malformed or has another correlation id.
pub fn decode_response<M: Codec + HeaderVersion>(
    mut frame: Bytes,
    correlation_id: i32,
    version: i16,
) -> Result<M, MessageError> {
    let got = frame.try_get_i32().map_err(|error| unreadable("response", error))?;
    if got != correlation_id {
        return Err(MessageError::Correlation { got, expected: correlation_id });
    }
    if M::header_version(version) >= 1 {
        skip_tags(&mut frame)?;
    }
    decode_response_body(frame, version)
}

/// Fills in the length prefix. `more` is the number of bytes that will be spliced in later.
pub(super) fn finish(mut frame: BytesMut, more: usize) -> Result<BytesMut, MessageError> {
    let length =
        i32::try_from(frame.len() - 4 + more).map_err(|error| unreadable("frame", error))?;
    frame[..4].copy_from_slice(&length.to_be_bytes());
    Ok(frame)
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::{MetadataRequest, MetadataResponse};
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_request_and_its_response_survive_the_wire_in_every_version() {
        for version in 0..=13 {
            let request = MetadataRequest::default();
            let mut frame = encode_request(7, "test", version, &request).unwrap().freeze();
            assert_eq!(frame.get_i32() as usize, frame.len());
            let head = RequestHead::take(&mut frame).unwrap();
            let client_id = Some(StrBytes::from_static_str("test"));
            let api_key = ApiKey::Metadata as i16;
            assert_eq!(head, RequestHead { api_key, version, correlation_id: 7, client_id });
            decode_request::<MetadataRequest>(frame, version).unwrap();
            let response = MetadataResponse::default();
            let mut frame = encode_response(7, version, &response).unwrap().freeze();
            frame.advance(4);
            decode_response::<MetadataResponse>(frame.clone(), 7, version).unwrap();
            assert!(decode_response::<MetadataResponse>(frame, 8, version).is_err());
        }
    }

    proptest! {
        #[test]
        fn random_heads_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..60)) {
            let _ = RequestHead::take(&mut Bytes::from(bytes));
        }
    }
}
