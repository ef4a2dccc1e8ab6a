//! Non-generic codecs for the messages that nodes and clients exchange.
//!
//! The codecs of `kafka-protocol` are generic, so every crate that uses a message would compile them again; that was a
//! third of the broker's build time. Other crates therefore go through [`Codec`], which is compiled once.

use bytes::{Bytes, BytesMut};
use kafka_protocol::{
    messages::*,
    protocol::{self, Message},
};
// Generic functions, which are compiled and optimised in this crate.
use retrial_messages::{self as frequent, Rare};

/// A message that can be encoded and decoded.
pub trait Codec: Message {
    /// Decodes the message from the front of `body`. Fails if it is malformed or the version is unsupported.
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String>;
    /// Appends the message to `frame` in the given version.
    fn write(&self, frame: &mut BytesMut, version: i16) -> Result<(), String>;
}

/// A request that has a [`Codec`], as does its response.
pub trait Request: protocol::Request<Response: Codec> + Codec {}

impl<R: protocol::Request<Response: Codec> + Codec> Request for R {}

/// Implements [`Codec`] for these messages.
macro_rules! codecs {
    ($how:ident: $($message:ident)*) => {
        $(
            impl Codec for $message {
                fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
                    $how::decode(body, version)
                }

                fn write(&self, frame: &mut BytesMut, version: i16) -> Result<(), String> {
                    $how::encode(self, frame, version)
                }
            }
        )*
    };
}

/// Invokes a macro with the list of frequent messages.
macro_rules! frequent_messages {
    ($macro:ident) => {
        $macro! { frequent:
            ConsumerProtocolAssignment ConsumerProtocolSubscription
            ApiVersionsRequest ApiVersionsResponse
            FetchRequest FetchResponse
            HeartbeatRequest HeartbeatResponse
            MetadataRequest MetadataResponse
            OffsetCommitRequest OffsetCommitResponse
            ProduceRequest ProduceResponse
            TxnOffsetCommitRequest TxnOffsetCommitResponse
        }
    };
}

frequent_messages!(codecs);
retrial_messages::rare_messages!(codecs);

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Generates malicious input: mostly small numbers, with some huge ones.
    fn malicious() -> impl Strategy<Value = Bytes> {
        let piece = prop_oneof![
            4 => prop::collection::vec(0..4u8, 1..6),
            1 => Just(vec![0x7f, 0xff, 0xff, 0xff]),
            1 => Just(vec![255, 255, 255, 255, 15]),
            2 => prop::collection::vec(any::<u8>(), 1..6),
        ];
        prop::collection::vec(piece, 0..12).prop_map(|pieces| pieces.concat().into())
    }

    fn read_in_each_version<M: Codec>(body: &Bytes) {
        for version in M::VERSIONS.min..=M::VERSIONS.max {
            _ = M::read(&mut body.clone(), version);
        }
    }

    proptest! {
        /// A decoder that allocated a declared length would abort the process.
        #[test]
        fn malicious_bodies_never_panic(body in malicious()) {
            macro_rules! read {
                ($how:ident: $($message:ident)*) => { $(read_in_each_version::<$message>(&body);)* };
            }
            frequent_messages!(read);
            retrial_messages::rare_messages!(read);
        }
    }
}
