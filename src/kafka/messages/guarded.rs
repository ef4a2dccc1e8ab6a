//! Bounds the memory that decoding an untrusted message can allocate.
//!
//! The generated decoders allocate an array's declared length before reading its first element. Thirty malicious bytes
//! could request a terabyte, and a failed allocation aborts the process. The guarding buffer cannot know which numbers
//! are lengths, so it handles the two array encodings differently:
//!
//! - Compact lengths are varints. Only lengths and tags are varints, and neither is ever much larger than the rest of
//!   the message, so a larger value fails at once. (Booleans are read through the same method, but no array directly
//!   follows one.)
//! - Classic lengths look like any other `i32`. A large value is clamped to one that still exceeds the buffer, so an
//!   array runs out of bytes and fails. If decoding succeeds anyway the value was not a length, and the message is
//!   decoded again without clamping. Flexible versions (KIP-482) have no classic lengths and need only one pass.

use bytes::{Buf, Bytes, TryGetError};
use kafka_protocol::protocol::{Decodable, buf::ByteBuf};

/// How far a declared length may exceed the remaining bytes. Allocating this many elements is cheap, and few numbers in
/// valid messages are larger, so few messages need a second pass.
const SLACK: usize = 1 << 16;

/// Decodes a message from the front of `body`, with memory bounded by its actual size rather than its declared lengths.
/// `is_flexible` is true for versions with compact lengths (KIP-482). The error is the decoder's message.
pub fn decode<M: Decodable>(
    body: &mut Bytes,
    version: i16,
    is_flexible: bool,
) -> Result<M, String> {
    let mut exact = is_flexible;
    loop {
        let mut buffer = Guarded { bytes: body.clone(), varint: None, clamped: false, exact };
        let message = M::decode(&mut buffer, version).map_err(|error| error.to_string())?;
        if !buffer.clamped {
            *body = buffer.bytes;
            return Ok(message);
        }
        exact = true;
    }
}

struct Guarded {
    bytes: Bytes,
    /// The varint being read: its value so far, and the number of bits read.
    varint: Option<(u64, u32)>,
    /// True if a number was clamped.
    clamped: bool,
    /// True if clamping is off: the version is flexible, or the first pass succeeded. This is a field and not a type
    /// parameter, so that each decoder is compiled only once.
    exact: bool,
}

// `#[inline]` because this crate is built without optimisation, and the codecs of frequent messages use this type too.
impl Guarded {
    #[inline]
    fn max_length(&self) -> usize {
        self.bytes.len() + SLACK
    }

    /// Adds a byte to the current varint. Fails if the completed value is too large for a length.
    #[inline]
    fn note(&mut self, byte: u8) -> Result<(), TryGetError> {
        let (value, bits) = self.varint.take().unwrap_or_default();
        let value = value | (u64::from(byte & 0x7f) << bits);
        // The decoders read at most five bytes of a varint, and then use the value that they have.
        if byte & 0x80 != 0 && bits < 28 {
            self.varint = Some((value, bits + 7));
            return Ok(());
        }
        let requested = value as usize;
        if requested > self.max_length() {
            return Err(TryGetError { requested, available: self.bytes.len() });
        }
        Ok(())
    }
}

impl Buf for Guarded {
    #[inline]
    fn remaining(&self) -> usize {
        self.bytes.len()
    }

    #[inline]
    fn chunk(&self) -> &[u8] {
        &self.bytes
    }

    #[inline]
    fn advance(&mut self, count: usize) {
        self.varint = None;
        self.bytes.advance(count);
    }

    #[inline]
    fn try_get_u8(&mut self) -> Result<u8, TryGetError> {
        let byte = self.bytes.try_get_u8()?;
        self.note(byte)?;
        Ok(byte)
    }

    #[inline]
    fn try_get_i32(&mut self) -> Result<i32, TryGetError> {
        self.varint = None;
        let value = self.bytes.try_get_i32()?;
        if self.exact {
            return Ok(value);
        }
        // `max_length` exceeds the remaining bytes, so an array of this length fails.
        let max_length = i32::try_from(self.max_length()).unwrap_or(i32::MAX);
        if value > max_length {
            self.clamped = true;
            return Ok(max_length);
        }
        Ok(value)
    }
}

impl ByteBuf for Guarded {
    #[inline]
    fn peek_bytes(&mut self, range: std::ops::Range<usize>) -> Bytes {
        self.bytes.slice(range)
    }

    #[inline]
    fn get_bytes(&mut self, size: usize) -> Bytes {
        self.varint = None;
        self.bytes.split_to(size)
    }
}

#[cfg(test)]
mod tests {
    use bytes::{BufMut, BytesMut};
    use kafka_protocol::{
        messages::{self, FetchRequest, MetadataRequest},
        protocol::{Encodable, Message, Request},
    };
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn oversized_array_lengths_are_rejected() {
        for (version, length) in
            [(4, &[0x7f, 0xff, 0xff, 0xff][..]), (9, &[255, 255, 255, 255, 15])]
        {
            let mut body = Bytes::copy_from_slice(length);
            assert!(
                decode::<MetadataRequest>(&mut body, version, version >= 9).is_err(),
                "version {version}"
            );
        }
    }

    #[test]
    fn large_numbers_other_than_lengths_are_preserved() {
        for version in 4..=17 {
            let request =
                FetchRequest::default().with_max_bytes(i32::MAX).with_max_wait_ms(1_000_000);
            let mut body = BytesMut::new();
            request.encode(&mut body, version).unwrap();
            body.put_u8(7);
            let mut body = body.freeze();
            assert_eq!(decode::<FetchRequest>(&mut body, version, version >= 12).unwrap(), request);
            assert_eq!(&body[..], [7], "what follows a message stays");
        }
    }

    /// Generates malicious input: mostly small numbers, with some huge ones.
    fn malicious() -> impl Strategy<Value = Vec<u8>> {
        let piece = prop_oneof![
            4 => prop::collection::vec(0..4u8, 1..6),
            1 => Just(vec![0x7f, 0xff, 0xff, 0xff]),
            1 => Just(vec![255, 255, 255, 255, 15]),
            2 => prop::collection::vec(any::<u8>(), 1..6),
        ];
        prop::collection::vec(piece, 0..12).prop_map(|pieces| pieces.concat())
    }

    /// Decodes the bytes as a request of every version.
    fn attempt<R: Request + Message>(bytes: &[u8]) {
        for version in R::VERSIONS.min..=R::VERSIONS.max {
            let is_flexible = R::header_version(version) >= 2;
            let _ = decode::<R>(&mut Bytes::copy_from_slice(bytes), version, is_flexible);
        }
    }

    proptest! {
        #[test]
        fn malicious_bodies_never_panic(bytes in malicious()) {
            attempt::<messages::ProduceRequest>(&bytes);
            attempt::<messages::FetchRequest>(&bytes);
            attempt::<messages::ListOffsetsRequest>(&bytes);
            attempt::<messages::MetadataRequest>(&bytes);
            attempt::<messages::OffsetCommitRequest>(&bytes);
            attempt::<messages::OffsetFetchRequest>(&bytes);
            attempt::<messages::FindCoordinatorRequest>(&bytes);
            attempt::<messages::JoinGroupRequest>(&bytes);
            attempt::<messages::HeartbeatRequest>(&bytes);
            attempt::<messages::LeaveGroupRequest>(&bytes);
            attempt::<messages::SyncGroupRequest>(&bytes);
            attempt::<messages::ApiVersionsRequest>(&bytes);
            attempt::<messages::CreateTopicsRequest>(&bytes);
            attempt::<messages::InitProducerIdRequest>(&bytes);
        }
    }
}
