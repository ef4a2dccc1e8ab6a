//! Splits the byte stream of a connection into Kafka's length-prefixed frames.

use bytes::{Buf, Bytes, BytesMut};

/// A longer frame cannot be Kafka's (the default of `socket.request.max.bytes`).
const MAX_FRAME_BYTES: usize = 100 << 20;

/// Reassembles the frames of one direction of a connection.
#[derive(Debug, Default)]
pub struct Frames {
    buffer: BytesMut,
    /// True once the stream has turned out not to be Kafka's protocol. The rest is skipped.
    is_foreign: bool,
}

impl Frames {
    /// Appends the next bytes of the connection.
    pub fn add(&mut self, bytes: &[u8]) {
        if !self.is_foreign {
            self.buffer.extend_from_slice(bytes);
        }
    }

    /// True once the stream has turned out not to be Kafka's protocol.
    pub fn is_foreign(&self) -> bool {
        self.is_foreign
    }

    /// Removes and returns the bytes that have not been taken as frames.
    pub fn take_rest(&mut self) -> BytesMut {
        self.buffer.split()
    }

    /// Removes and returns the next complete frame, without its length prefix.
    pub fn take(&mut self) -> Option<Bytes> {
        let length = i32::from_be_bytes(*self.buffer.first_chunk()?);
        let Some(length) = usize::try_from(length).ok().filter(|length| *length <= MAX_FRAME_BYTES)
        else {
            self.is_foreign = true;
            self.buffer.clear();
            return None;
        };
        if self.buffer.len() < 4 + length {
            return None;
        }
        self.buffer.advance(4);
        Some(self.buffer.split_to(length).freeze())
    }
}
