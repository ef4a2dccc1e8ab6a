//! Errors in decoding a batch.

/// Why bytes are not a valid batch.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum BatchError {
    #[error("{have} bytes do not hold a batch of {need}")]
    Incomplete { have: usize, need: usize },
    #[error("batch length {0} is smaller than a header")]
    BadLength(i32),
    #[error("batch has magic {0}, only 2 is known")]
    UnsupportedMagic(i8),
    #[error("checksum is {computed:#010x}, the batch says {stored:#010x}")]
    CrcMismatch { stored: u32, computed: u32 },
    #[error("no compression has id {0}")]
    UnknownCompression(i16),
    #[error("{codec} payload cannot be opened: {reason}")]
    BadCompression { codec: &'static str, reason: String },
    #[error("the records unpack to more than {max_bytes} bytes")]
    TooLarge { max_bytes: usize },
    #[error("record {index} is malformed: {reason}")]
    BadRecord { index: i32, reason: &'static str },
}
