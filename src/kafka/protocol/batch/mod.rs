//! Record batches, version 2, in the byte format that producers send, logs store and consumers read.
//!
//! A batch is a header of 61 bytes ([`BatchHeader`]) and a payload of records, which may be compressed. The broker
//! reads and writes only headers and passes payloads through. Producers build batches with [`BatchBuilder`]; consumers
//! and the coordinators read them with [`Batch::records`].
//!
//! This module does not use the records of `kafka-protocol`, because its record type copies every payload and allocates
//! a map per record. Formats before version 2 are not supported, as in Kafka 4.

mod builder;
mod compression;
mod error;
mod header;
mod marker;
mod records;
mod retain;
#[cfg(test)]
mod tests;
mod varint;

pub use builder::{BatchBuilder, BatchOptions, recompress, set_producer};
pub use compression::Compression;
pub use error::BatchError;
pub use header::{
    Batch, BatchHeader, Batches, HEADER_LEN, TimestampType, assign, check_crc, set_log_append_time,
    set_max_timestamp, starts_with_partial, stored_crc,
};
pub use marker::EndTransactionMarker;
pub use records::{Record, RecordHeader, Records};
pub use retain::{retain, retain_none};
pub use retrial_types::TransactionResult;
