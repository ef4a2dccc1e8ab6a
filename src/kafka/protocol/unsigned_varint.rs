//! Unsigned variable-length integers, for compact lengths and tagged fields (KIP-482).

use bytes::{Buf, BufMut};

/// The maximum encoded length of 32 bits, at seven bits per byte.
const MAX_BYTES: u32 = 5;

/// Writes a number in groups of seven bits, the lowest first.
pub fn put(out: &mut impl BufMut, value: u32) {
    let mut rest = value;
    while rest >= 0x80 {
        out.put_u8(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.put_u8(rest as u8);
}

/// Decodes a value from the front of `bytes`; `None` if it is truncated or longer than five bytes. Bits beyond 32 are
/// dropped, as in Kafka's `ByteUtils`.
pub fn take(bytes: &mut impl Buf) -> Option<u32> {
    let mut value = 0_u32;
    for index in 0..MAX_BYTES {
        let byte = bytes.try_get_u8().ok()?;
        value |= u32::from(byte & 0x7f) << (7 * index);
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn unsigned_varints_survive_encoding(value in any::<u32>()) {
            let mut out = Vec::new();
            put(&mut out, value);
            let mut rest = &out[..];
            prop_assert_eq!(take(&mut rest), Some(value));
            prop_assert!(rest.is_empty());
        }

        #[test]
        fn an_unterminated_varint_is_rejected(bytes in prop::collection::vec(0x80..=0xff_u8, 0..9)) {
            prop_assert_eq!(take(&mut &bytes[..]), None);
        }
    }
}
