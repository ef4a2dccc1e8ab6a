//! Reads length-prefixed frames from a byte stream.
//!
//! The declared length is untrusted, so the buffer grows only as bytes arrive. It is reused for the next frame, except
//! that an idle connection frees a large one.

use std::io;

use bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt};

/// The minimum buffer space for one read. Most frames fit, and one read can return several.
const READ_BYTES: usize = 8 * 1024;
/// Largest buffer space allocated at once for a large frame.
const GROWTH_BYTES: usize = 1024 * 1024;
/// The buffer's growth factor, chosen so that a large frame is copied only about twice.
const GROWTH_FACTOR: usize = 16;

/// Why the next frame cannot be read.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum FrameError {
    #[error("frame of {size} bytes is outside of 0..={max}")]
    BadLength { size: i32, max: usize },
    #[error("connection ended inside a frame")]
    CutOff,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The buffer that an idle connection may keep: two reads.
const KEPT_BYTES: usize = 2 * READ_BYTES;

/// Splits a stream into frames, buffering any bytes of the following frame.
#[derive(Debug)]
pub struct FrameReader {
    buffer: BytesMut,
    /// Size of the memory that the buffer shares with the frames taken from it.
    capacity: usize,
    max: usize,
}

impl FrameReader {
    /// The largest response, in bytes, that a client or a node accepts. A larger length indicates another protocol.
    pub const LARGEST_RESPONSE: usize = 512 << 20;

    /// `max` is the frame size limit in bytes, excluding the length prefix (`socket.request.max.bytes`).
    pub fn new(max: usize) -> Self {
        FrameReader { buffer: BytesMut::new(), capacity: 0, max }
    }

    /// Changes the size limit, in bytes, for subsequent frames.
    pub fn limit(&mut self, max: usize) {
        self.max = max;
    }

    /// Returns the next frame without its length prefix; `None` if the stream ends between frames. Cancel-safe.
    pub async fn next(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
    ) -> Result<Option<Bytes>, FrameError> {
        loop {
            if let Some(frame) = self.take()? {
                return Ok(Some(frame));
            }
            if !self.fill(stream).await? {
                return Ok(None);
            }
        }
    }

    /// Performs one read into the buffer. Returns false if the stream ends between frames. Cancel-safe.
    pub async fn fill(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
    ) -> Result<bool, FrameError> {
        if self.buffer.is_empty() {
            if !self.buffer.try_reclaim(READ_BYTES) {
                // Part of the previous frame is still referenced. Start a new buffer, so that the old one is freed with
                // it.
                self.buffer = BytesMut::new();
                self.capacity = 0;
            } else if self.capacity > KEPT_BYTES {
                tokio::select! {
                    biased;
                    read = stream.read_buf(&mut self.buffer) => return self.is_open(read?),
                    // Otherwise an idle connection would keep the memory of its largest frame.
                    () = std::future::ready(()) => (self.buffer, self.capacity) = (BytesMut::new(), 0),
                }
            }
        }
        let max_bytes = GROWTH_BYTES.min(GROWTH_FACTOR * self.buffer.len()).max(READ_BYTES);
        self.buffer.reserve(self.missing().clamp(READ_BYTES, max_bytes));
        self.capacity = self.capacity.max(self.buffer.capacity());
        let read = stream.read_buf(&mut self.buffer).await?;
        self.is_open(read)
    }

    /// Returns whether the stream is still open, given the size of the last read.
    fn is_open(&self, read: usize) -> Result<bool, FrameError> {
        match (read, self.buffer.is_empty()) {
            (0, true) => Ok(false),
            (0, false) => Err(FrameError::CutOff),
            _ => Ok(true),
        }
    }

    /// Returns the size of the next frame, excluding the prefix, once the prefix has arrived.
    fn size(&self) -> Result<Option<usize>, FrameError> {
        let Some(size) = self.declared_length() else { return Ok(None) };
        let legal = usize::try_from(size).ok().filter(|length| *length <= self.max);
        legal.map(Some).ok_or(FrameError::BadLength { size, max: self.max })
    }

    /// Returns the number of buffered bytes that have not been taken as frames yet.
    pub fn buffered(&self) -> usize {
        self.buffer.len()
    }

    /// Takes the next frame from the buffer, if it is complete. Fails if its length is negative or over the limit.
    pub fn take(&mut self) -> Result<Option<Bytes>, FrameError> {
        let Some(length) = self.size()? else { return Ok(None) };
        if self.buffer.len() < 4 + length {
            return Ok(None);
        }
        self.buffer.advance(4);
        Ok(Some(self.buffer.split_to(length).freeze()))
    }

    fn declared_length(&self) -> Option<i32> {
        self.buffer.first_chunk().map(|length| i32::from_be_bytes(*length))
    }

    fn missing(&self) -> usize {
        let whole = self.declared_length().map_or(0, |size| 4 + size as usize);
        whole.saturating_sub(self.buffer.len())
    }
}

#[cfg(test)]
mod tests {
    use std::{
        future::Future,
        pin::pin,
        task::{Context, Poll, Waker},
    };

    use proptest::prelude::*;

    use super::*;

    fn polled<T>(future: impl Future<Output = T>) -> Poll<T> {
        pin!(future).poll(&mut Context::from_waker(Waker::noop()))
    }

    /// Reads all frames of `bytes`, which arrive without waiting.
    fn frames(bytes: &[u8], max: usize) -> (Vec<Vec<u8>>, Option<FrameError>) {
        let mut reader = FrameReader::new(max);
        let mut stream = bytes;
        let mut frames = Vec::new();
        loop {
            let Poll::Ready(next) = polled(reader.next(&mut stream)) else {
                panic!("a slice never waits");
            };
            match next {
                Ok(Some(frame)) => frames.push(frame.to_vec()),
                Ok(None) => return (frames, None),
                Err(error) => return (frames, Some(error)),
            }
        }
    }

    #[test]
    fn an_absurd_length_is_rejected_before_any_memory_is_taken() {
        let (_, error) = frames(&i32::MAX.to_be_bytes(), 100);
        assert!(matches!(error, Some(FrameError::BadLength { size: i32::MAX, max: 100 })));
        let (_, error) = frames(&(-1i32).to_be_bytes(), 100);
        assert!(matches!(error, Some(FrameError::BadLength { size: -1, .. })));
    }

    #[test]
    fn the_buffer_grows_with_received_bytes_and_not_with_the_announced_size() {
        let mut reader = FrameReader::new(100 << 20);
        for (sent, max_bytes) in [(5, 16 << 10), (4 << 10, 160 << 10), (512 << 10, 4 << 20)] {
            let mut bytes = vec![0; sent];
            bytes[..4].copy_from_slice(&(100_i32 << 20).to_be_bytes());
            reader.buffer = bytes[..].into();
            let mut more = &[0][..];
            assert!(matches!(polled(reader.fill(&mut more)), Poll::Ready(Ok(true))));
            assert!(reader.buffer.capacity() <= max_bytes, "{sent}: {}", reader.buffer.capacity());
        }
    }

    #[test]
    fn a_large_buffer_is_freed_when_the_connection_is_idle() {
        let mut reader = FrameReader::new(1 << 20);
        let mut bytes = vec![0; 4 + (512 << 10)];
        bytes[..4].copy_from_slice(&(512_i32 << 10).to_be_bytes());
        let mut stream = &bytes[..];
        let frame = loop {
            assert!(polled(reader.fill(&mut stream)).is_ready());
            if let Some(frame) = reader.take().unwrap() {
                break frame;
            }
        };
        assert_eq!(frame.len(), 512 << 10);
        drop(frame);
        let (mut silent, _other) = tokio::io::duplex(1);
        assert!(polled(reader.fill(&mut silent)).is_pending());
        assert!(reader.buffer.capacity() <= 16 << 10, "{}", reader.buffer.capacity());
    }

    proptest! {
        #[test]
        fn frames_round_trip(
            sent in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 0..8),
            cut in 0..3usize,
        ) {
            let mut bytes = Vec::new();
            for frame in &sent {
                bytes.extend((frame.len() as i32).to_be_bytes());
                bytes.extend(frame);
            }
            let cut = cut.min(bytes.len());
            let (read, error) = frames(&bytes[..bytes.len() - cut], 40);
            if cut == 0 {
                prop_assert!(error.is_none());
                prop_assert_eq!(read, sent);
            } else {
                prop_assert!(matches!(error, Some(FrameError::CutOff)));
                prop_assert_eq!(&read[..], &sent[..sent.len() - 1]);
            }
        }

        #[test]
        fn random_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            frames(&bytes, 64);
        }
    }
}
