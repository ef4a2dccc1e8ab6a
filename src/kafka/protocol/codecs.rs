//! Non-generic codecs for the messages that nodes and clients exchange.
//!
//! The codecs of `kafka-protocol` are generic, so every crate that uses a message would compile them again; that was a
//! third of the broker's build time. Other crates therefore go through [`Codec`], which is compiled once.

use bytes::{Bytes, BytesMut};
use kafka_protocol::{
    messages::*,
    protocol::{self, HeaderVersion, Message},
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

/// Implements [`Codec`]. `$is_flexible` selects the versions with compact lengths (KIP-482).
macro_rules! codec {
    ($how:ident $message:ident, $is_flexible:expr) => {
        impl Codec for $message {
            fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
                $how::decode(body, version, $is_flexible(version))
            }

            fn write(&self, frame: &mut BytesMut, version: i16) -> Result<(), String> {
                $how::encode(self, frame, version)
            }
        }
    };
}

/// Implements the codecs of requests and their responses.
macro_rules! codecs {
    ($how:ident: $($request:ident $response:ident)*) => {
        $(
            codec!($how $request, |version| $request::header_version(version) >= 2);
            codec!($how $response, |version| $response::header_version(version) >= 1);
        )*
    };
}

codec!(frequent ConsumerProtocolAssignment, |_| false);
codec!(frequent ConsumerProtocolSubscription, |_| false);

codecs! { frequent:
    ApiVersionsRequest ApiVersionsResponse
    FetchRequest FetchResponse
    HeartbeatRequest HeartbeatResponse
    MetadataRequest MetadataResponse
    OffsetCommitRequest OffsetCommitResponse
    ProduceRequest ProduceResponse
    TxnOffsetCommitRequest TxnOffsetCommitResponse
}

retrial_messages::rare_messages!(codecs);
