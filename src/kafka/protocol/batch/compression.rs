//! The compression codecs of record batches.
//!
//! A few malicious bytes can decompress to gigabytes. Kafka decompresses as a stream, without a limit; here a payload
//! is decompressed in one piece, up to a limit.

use std::{
    fmt,
    io::{self, Read, Write},
    str::FromStr,
};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use flate2::{read::GzDecoder, write::GzEncoder};
use lz4_flex::frame::{FrameDecoder, FrameEncoder};

use super::error::BatchError;

/// The decompressed size that is always allowed. It covers the largest batch under the default `max.message.bytes`, at
/// the best compression ratio of realistic records.
const MAX_DECOMPRESSED_BYTES: usize = 128 << 20;
/// The maximum compression ratio, for batches that need more than that.
const MAX_COMPRESSION_RATIO: usize = 128;
/// `ZstdCompression.DEFAULT_LEVEL`, which is also zstd's default.
const ZSTD_LEVEL: i32 = 3;
/// The header of `SnappyOutputStream`: magic, version 1, compatible version 1.
const XERIAL_HEADER: &[u8; 16] = b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01";
const XERIAL_MAGIC: &[u8] = b"\x82SNAPPY\0";
/// Uncompressed bytes of a block: `SnappyOutputStream.DEFAULT_BLOCK_SIZE`.
const XERIAL_BLOCK: usize = 32 << 10;

/// The codec of a batch's records (`compression.type`).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default, Debug)]
#[allow(missing_docs)]
pub enum Compression {
    #[default]
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl Compression {
    /// In the order of their ids.
    pub const ALL: [Compression; 5] = [
        Compression::None,
        Compression::Gzip,
        Compression::Snappy,
        Compression::Lz4,
        Compression::Zstd,
    ];

    /// Returns the codec's id in a batch's attributes.
    pub fn id(self) -> i16 {
        self as i16
    }

    /// The inverse of [`Self::id`].
    pub fn from_id(id: i16) -> Option<Self> {
        Self::ALL.into_iter().find(|codec| codec.id() == id)
    }

    /// Returns the name in `compression.type`.
    pub fn name(self) -> &'static str {
        match self {
            Compression::None => "none",
            Compression::Gzip => "gzip",
            Compression::Snappy => "snappy",
            Compression::Lz4 => "lz4",
            Compression::Zstd => "zstd",
        }
    }

    /// Appends the compressed form of `plain` to `out`.
    pub(super) fn compress(self, plain: BytesMut, out: &mut BytesMut) {
        let compressed = match self {
            Compression::None => {
                out.unsplit(plain);
                Ok(())
            }
            Compression::Gzip => {
                let mut encoder = GzEncoder::new(out.writer(), flate2::Compression::default());
                encoder.write_all(&plain).and_then(|()| encoder.finish().map(drop))
            }
            Compression::Snappy => compress_snappy(&plain, out),
            // The encoder's blocks are independent by default, which Java's reader requires.
            Compression::Lz4 => {
                let mut encoder = FrameEncoder::new(out.writer());
                encoder.write_all(&plain).and_then(|()| Ok(encoder.finish().map(drop)?))
            }
            Compression::Zstd => zstd::stream::copy_encode(&plain[..], out.writer(), ZSTD_LEVEL),
        };
        compressed.expect("in-memory compression cannot fail");
    }

    /// Decompresses `compressed`. Fails if the result exceeds `max_bytes` bytes. An uncompressed payload is returned without a
    /// copy.
    pub(super) fn decompress(
        self,
        compressed: Bytes,
        max_bytes: usize,
    ) -> Result<Bytes, BatchError> {
        let plain = match self {
            Compression::None if compressed.len() > max_bytes => {
                return Err(BatchError::TooLarge { max_bytes });
            }
            Compression::None => return Ok(compressed),
            Compression::Gzip => read_within(GzDecoder::new(&compressed[..]), max_bytes),
            Compression::Snappy => decompress_snappy(compressed, max_bytes),
            Compression::Lz4 => read_within(FrameDecoder::new(&compressed[..]), max_bytes),
            Compression::Zstd => zstd::stream::read::Decoder::with_buffer(&compressed[..])
                .and_then(|decoder| read_within(decoder, max_bytes)),
        };
        plain.map(Bytes::from).map_err(|error| match error.kind() {
            io::ErrorKind::FileTooLarge => BatchError::TooLarge { max_bytes },
            _ => BatchError::BadCompression { codec: self.name(), reason: error.to_string() },
        })
    }
}

/// Returns the limit on the decompressed size of a payload of `compressed` bytes.
pub(super) fn max_decompressed_bytes(compressed: usize) -> usize {
    MAX_DECOMPRESSED_BYTES.max(MAX_COMPRESSION_RATIO.saturating_mul(compressed))
}

fn too_large() -> io::Error {
    io::ErrorKind::FileTooLarge.into()
}

fn read_within(decoder: impl Read, max_bytes: usize) -> io::Result<Vec<u8>> {
    let mut plain = Vec::new();
    decoder.take(max_bytes as u64 + 1).read_to_end(&mut plain)?;
    if plain.len() > max_bytes { Err(too_large()) } else { Ok(plain) }
}

/// Writes the Xerial framing that Java uses: a header, then blocks prefixed with their compressed length.
fn compress_snappy(plain: &[u8], out: &mut BytesMut) -> io::Result<()> {
    out.put_slice(XERIAL_HEADER);
    for block in plain.chunks(XERIAL_BLOCK) {
        let compressed = snap::raw::Encoder::new().compress_vec(block)?;
        out.put_u32(compressed.len() as u32);
        out.put_slice(&compressed);
    }
    Ok(())
}

/// Decompresses either the Xerial framing or a single raw block. Each block declares its uncompressed length.
fn decompress_snappy(mut compressed: Bytes, max_bytes: usize) -> io::Result<Vec<u8>> {
    let mut plain = Vec::new();
    if compressed.len() < XERIAL_HEADER.len() || !compressed.starts_with(XERIAL_MAGIC) {
        decompress_snappy_block(&compressed, max_bytes, &mut plain)?;
        return Ok(plain);
    }
    compressed.advance(XERIAL_HEADER.len());
    while !compressed.is_empty() {
        let length = compressed.try_get_u32()? as usize;
        let block = compressed.get(..length).ok_or(io::ErrorKind::UnexpectedEof)?;
        decompress_snappy_block(block, max_bytes, &mut plain)?;
        compressed.advance(length);
    }
    Ok(plain)
}

/// Decompresses a block onto the end of `plain`, which must not grow beyond `max_bytes` bytes.
fn decompress_snappy_block(block: &[u8], max_bytes: usize, plain: &mut Vec<u8>) -> io::Result<()> {
    let start = plain.len();
    let length = snap::raw::decompress_len(block)?;
    if length > max_bytes - start {
        return Err(too_large());
    }
    plain.resize(start + length, 0);
    snap::raw::Decoder::new().decompress(block, &mut plain[start..])?;
    Ok(())
}

impl fmt::Display for Compression {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Compression {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Self::ALL
            .into_iter()
            .find(|codec| codec.name() == name)
            .ok_or_else(|| format!("no compression is called `{name}`"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compressed(codec: Compression, plain: &[u8]) -> Bytes {
        let mut out = BytesMut::new();
        codec.compress(plain.into(), &mut out);
        out.freeze()
    }

    #[test]
    fn a_payload_is_decompressed_up_to_its_bound_and_no_further() {
        for codec in &Compression::ALL[1..] {
            let compressed = compressed(*codec, &[0; 200_000]);
            let plain = codec.decompress(compressed.clone(), 200_000).unwrap();
            assert_eq!(plain.len(), 200_000);
            let error = codec.decompress(compressed, 199_999).unwrap_err();
            assert_eq!(error, BatchError::TooLarge { max_bytes: 199_999 });
        }
    }

    #[test]
    fn a_decompression_bomb_is_rejected() {
        let bomb = compressed(Compression::Zstd, &vec![0; MAX_DECOMPRESSED_BYTES + 1]);
        let max_bytes = max_decompressed_bytes(bomb.len());
        assert!(bomb.len() < 100_000 && Compression::Zstd.decompress(bomb, max_bytes).is_err());
        let announced = Bytes::from_static(&[255, 255, 255, 255, 15, 0]);
        assert!(Compression::Snappy.decompress(announced, max_bytes).is_err());
    }

    #[test]
    fn a_raw_snappy_block_is_decompressed_too() {
        let block = snap::raw::Encoder::new().compress_vec(&[7; 100]).unwrap();
        let plain = Compression::Snappy.decompress(block.into(), 100).unwrap();
        assert_eq!(plain, [7; 100][..]);
        assert!(Compression::Snappy.decompress(Bytes::new(), 100).is_err());
    }
}
