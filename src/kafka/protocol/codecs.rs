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

use crate::later_versions::{self as later, LaterVersions};

/// A message that can be encoded and decoded.
pub trait Codec: Message {
    /// Returns the latest supported version, which can exceed `Message::VERSIONS` of `kafka-protocol`.
    fn newest_version() -> i16;
    /// Decodes the message from the front of `body`. Fails if it is malformed or the version is unsupported.
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String>;
    /// Appends the message to `frame` in the given version.
    fn write(&self, frame: &mut BytesMut, version: i16) -> Result<(), String>;
}

/// A request that has a [`Codec`], as does its response.
pub trait Request: protocol::Request<Response: Codec> + Codec {}

impl<R: protocol::Request<Response: Codec> + Codec> Request for R {}

/// Implements [`Codec`]. `$is_flexible` selects the versions with compact lengths (KIP-482). The layouts describe the
/// versions that `kafka-protocol` lacks.
macro_rules! codec {
    ($how:ident $message:ident, $is_flexible:expr, [$($layout:ident)*]) => {
        const _: () = {
            const LATER: LaterVersions = LaterVersions {
                last_known: <$message as Message>::VERSIONS.max,
                layouts: &[$(later::$layout)*],
            };

            impl Codec for $message {
                fn newest_version() -> i16 {
                    LATER.newest()
                }

                fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
                    LATER.before_reading(body, version)?;
                    $how::decode(body, LATER.known(version), $is_flexible(version))
                }

                fn write(&self, frame: &mut BytesMut, version: i16) -> Result<(), String> {
                    let begin = frame.len();
                    $how::encode(self, frame, LATER.known(version))?;
                    LATER.after_writing(frame, begin, version);
                    Ok(())
                }
            }
        };
    };
}

/// Implements the codecs of requests and their responses. A message with later versions has their layouts after its
/// name.
macro_rules! codecs {
    ($how:ident: $($request:ident $([$($req:ident)*])? $response:ident $([$($resp:ident)*])?)*) => {
        $(
            codec!($how $request, |version| $request::header_version(version) >= 2, [$($($req)*)?]);
            codec!($how $response, |version| $response::header_version(version) >= 1, [$($($resp)*)?]);
        )*
    };
}

codec!(frequent ConsumerProtocolAssignment, |_| false, []);
codec!(frequent ConsumerProtocolSubscription, |_| false, []);

codecs! { frequent:
    ApiVersionsRequest[API_VERSIONS_REQUEST] ApiVersionsResponse[SAME]
    FetchRequest FetchResponse
    HeartbeatRequest HeartbeatResponse
    MetadataRequest MetadataResponse
    OffsetCommitRequest[OFFSET_COMMIT_REQUEST] OffsetCommitResponse
    ProduceRequest ProduceResponse
    TxnOffsetCommitRequest[TXN_OFFSET_COMMIT_REQUEST] TxnOffsetCommitResponse[TXN_OFFSET_COMMIT_RESPONSE]
}

retrial_messages::rare_messages!(codecs);
