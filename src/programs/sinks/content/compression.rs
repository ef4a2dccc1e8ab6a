//! Recognises compressed data, and decompresses it within a limit.

use std::io::Read;

use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

/// The data is longer than the limit when it is decompressed.
pub(crate) struct TooLarge;

/// Returns `None` unless the data is validly compressed. `encoding` is needed only for formats without a magic number.
pub(crate) fn decompress(
    bytes: &[u8],
    encoding: &str,
    limit: usize,
) -> Option<Result<Vec<u8>, TooLarge>> {
    let reader: Box<dyn Read> = match bytes {
        [0x1f, 0x8b, ..] => Box::new(MultiGzDecoder::new(bytes)),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => Box::new(zstd::Decoder::new(bytes).ok()?),
        [0x04, 0x22, 0x4d, 0x18, ..] => Box::new(lz4_flex::frame::FrameDecoder::new(bytes)),
        [0xff, 0x06, 0, 0, b's', ..] => Box::new(snap::read::FrameDecoder::new(bytes)),
        _ if encoding == "snappy" => {
            if snap::raw::decompress_len(bytes).ok()? > limit {
                return Some(Err(TooLarge));
            }
            return snap::raw::Decoder::new().decompress_vec(bytes).ok().map(Ok);
        }
        [0x78, 0x01 | 0x5e | 0x9c | 0xda, ..] => Box::new(ZlibDecoder::new(bytes)),
        _ if encoding == "deflate" => Box::new(DeflateDecoder::new(bytes)),
        _ => return None,
    };
    let mut plain = Vec::new();
    reader.take(limit as u64 + 1).read_to_end(&mut plain).ok()?;
    Some(if plain.len() > limit { Err(TooLarge) } else { Ok(plain) })
}
