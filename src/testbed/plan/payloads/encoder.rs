//! Turns the text of a key or a value into its bytes.

use base64::{Engine as _, prelude::BASE64_STANDARD};

use super::Encode;

/// A [`Format`](crate::Format) that is ready for use.
pub(crate) enum Encoder {
    Text,
    Hex,
    Base64,
    Int,
    Long,
    Schema(Encode),
}

impl Encoder {
    pub fn encode(&self, text: String) -> Result<Vec<u8>, String> {
        let (bytes, expected) = match self {
            Encoder::Text => return Ok(text.into_bytes()),
            Encoder::Schema(encode) => return encode(&text),
            Encoder::Hex => (from_hex(&text), "pairs of hexadecimal digits"),
            Encoder::Base64 => (BASE64_STANDARD.decode(text.trim()).ok(), "Base64 with padding"),
            Encoder::Int => {
                let number = text.trim().parse::<i32>().ok();
                (number.map(|it| it.to_be_bytes().into()), "an integer of 32 bits")
            }
            Encoder::Long => {
                let number = text.trim().parse::<i64>().ok();
                (number.map(|it| it.to_be_bytes().into()), "an integer of 64 bits")
            }
        };
        bytes.ok_or_else(|| format!("expected {expected}, found `{}`", super::shortened(&text)))
    }
}

/// Decodes hexadecimal digits. White space between them is ignored.
fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digits = text.chars().filter(|it| !it.is_whitespace()).map(|it| it.to_digit(16));
    let digits: Vec<u32> = digits.collect::<Option<_>>()?;
    digits.chunks(2).map(|pair| u8::try_from(pair[0] << 4 | pair.get(1)?).ok()).collect()
}
