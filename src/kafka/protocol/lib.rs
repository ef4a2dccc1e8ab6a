//! Kafka's wire protocol: frames, messages and record batches.
//!
//! The message types come from the `kafka-protocol` crate, which is generated from Kafka's own schemas.
//!
//! # Modules
//!
//! | module | contents |
//! |---|---|
//! | [`frame`] | length-prefixed frames on a byte stream |
//! | [`message`] | request and response headers; encoding and decoding whole messages |
//! | [`codecs`] | non-generic codecs for all messages |
//! | [`fetch_response`] | Fetch responses with gaps for zero-copy records |
//! | [`batch`] | record batches: building, parsing, compression and compaction |
//! | [`exception`] | the Java client's exception name for each error code |
//! | [`unsigned_varint`] | the integers of compact lengths and tags (KIP-482) |

pub mod batch;
pub mod codecs;
pub mod exception;
pub mod fetch_response;
pub mod frame;
pub mod message;
pub mod unsigned_varint;

pub use kafka_protocol::ResponseError;
