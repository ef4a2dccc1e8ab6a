//! Confluent's wire format, which puts the id of the writer's schema before each key and value.

use prost_reflect::prost::encoding::{decode_varint, encode_varint};

const MAGIC: u8 = 0;

/// Returns the bytes before a value. `message` is the position of a Protobuf message, and empty for other schemas.
pub(crate) fn header(id: u32, message: &[usize]) -> Vec<u8> {
    let mut bytes = [&[MAGIC][..], &id.to_be_bytes()].concat();
    match message {
        [] => {}
        // The first message is written as an empty list.
        [0] => bytes.push(0),
        _ => {
            // These are zigzag varints that are never negative.
            for number in [message.len()].iter().chain(message) {
                encode_varint(2 * *number as u64, &mut bytes);
            }
        }
    }
    bytes
}

/// Splits off the schema's id.
pub(crate) fn split_id(bytes: &[u8]) -> Option<(u32, &[u8])> {
    let (id, rest) = bytes.strip_prefix(&[MAGIC])?.split_first_chunk()?;
    Some((u32::from_be_bytes(*id), rest))
}

/// Splits off the position of a Protobuf message, which follows the id.
pub(crate) fn split_message(mut bytes: &[u8]) -> Option<(Vec<usize>, &[u8])> {
    let mut next = || usize::try_from(decode_varint(&mut bytes).ok()? / 2).ok();
    let position = match next()? {
        0 => vec![0],
        length => (0..length).map(|_| next()).collect::<Option<_>>()?,
    };
    Some((position, bytes))
}
