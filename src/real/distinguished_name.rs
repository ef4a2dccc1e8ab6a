//! Formats the subject of a certificate, such as `CN=alice,O=example` (RFC 2253, Java's `X500Principal.getName`).
//!
//! The result is the principal that ACLs and `super.users` name, so it must match Java's character for character.
//! `x509-cert` does not (it has more keywords, and leaves `=` unescaped), and its parser, `der`, rejects names that
//! Java accepts, such as those with a `UniversalString` or an object identifier derived from a UUID.
//!
//! Departure from Java 17, which garbles a `BMPString` and any value that is not valid UTF-8: these are written in
//! hexadecimal, so that different subjects remain different principals.

use std::fmt::Write;

/// DER-encoded object identifiers that have a keyword in RFC 2253.
const KEYWORDS: [(&[u8], &str); 9] = [
    (&[0x55, 4, 3], "CN"),
    (&[0x55, 4, 6], "C"),
    (&[0x55, 4, 7], "L"),
    (&[0x55, 4, 8], "ST"),
    (&[0x55, 4, 9], "STREET"),
    (&[0x55, 4, 10], "O"),
    (&[0x55, 4, 11], "OU"),
    (&[0x09, 0x92, 0x26, 0x89, 0x93, 0xf2, 0x2c, 0x64, 1, 25], "DC"),
    (&[0x09, 0x92, 0x26, 0x89, 0x93, 0xf2, 0x2c, 0x64, 1, 1], "UID"),
];

const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const OBJECT_IDENTIFIER: u8 = 0x06;
const UTF8_STRING: u8 = 0x0c;
const PRINTABLE_STRING: u8 = 0x13;
const TELETEX_STRING: u8 = 0x14;
const IA5_STRING: u8 = 0x16;
const GENERAL_STRING: u8 = 0x1b;

/// Formats a DER-encoded name, with or without its outer SEQUENCE. Returns `None` if it is malformed.
pub(crate) fn to_text(name: &[u8]) -> Option<String> {
    let mut rest = name;
    if name.first() == Some(&SEQUENCE) {
        rest = take(&mut rest, SEQUENCE)?.content;
    }
    let mut parts = Vec::new();
    while !rest.is_empty() {
        let mut set = take(&mut rest, SET)?.content;
        let mut attributes = Vec::new();
        while !set.is_empty() {
            attributes.push(attribute(take(&mut set, SEQUENCE)?.content)?);
        }
        parts.push(attributes.join("+"));
    }
    // The most specific part comes first in text, and last in DER.
    parts.reverse();
    Some(parts.join(","))
}

fn attribute(mut pair: &[u8]) -> Option<String> {
    let id = take(&mut pair, OBJECT_IDENTIFIER)?.content;
    let tag = *pair.first()?;
    let value = take(&mut pair, tag)?;
    let keyword = KEYWORDS.iter().find(|(known, _)| *known == id).map(|(_, keyword)| *keyword);
    let text = match tag {
        UTF8_STRING | PRINTABLE_STRING | TELETEX_STRING | IA5_STRING | GENERAL_STRING => {
            str::from_utf8(value.content).ok()
        }
        _ => None,
    };
    Some(match (keyword, text) {
        (Some(keyword), Some(text)) => format!("{keyword}={}", escaped(text)),
        (keyword, _) => {
            let name = keyword.map_or_else(|| dotted(id), |keyword| Some(keyword.to_owned()))?;
            let hex = value.whole.iter().fold(String::new(), |mut hex, byte| {
                write!(hex, "{byte:02x}").expect("writing to a String cannot fail");
                hex
            });
            format!("{name}=#{hex}")
        }
    })
}

/// A DER element, with and without its tag and length.
struct Element<'a> {
    whole: &'a [u8],
    content: &'a [u8],
}

/// Reads one element, which must have this tag.
fn take<'a>(input: &mut &'a [u8], tag: u8) -> Option<Element<'a>> {
    let (&[found, short], mut rest) = input.split_first_chunk::<2>()?;
    let length = match short {
        0..=0x7f => usize::from(short),
        // Long form: the low bits give the number of length bytes. No name needs more than two.
        0x81 | 0x82 => {
            let (digits, after) = rest.split_at_checked(usize::from(short & 0x7f))?;
            rest = after;
            digits.iter().fold(0, |length, digit| length << 8 | usize::from(*digit))
        }
        _ => return None,
    };
    let (content, after) = rest.split_at_checked(length)?;
    let whole = &input[..input.len() - after.len()];
    *input = after;
    (found == tag).then_some(Element { whole, content })
}

/// Formats an object identifier in dotted notation, such as `1.2.840`.
fn dotted(id: &[u8]) -> Option<String> {
    let mut numbers = Vec::new();
    // The arc that follows 2.25 is a UUID.
    let mut number = 0_u128;
    for byte in id {
        number = number.checked_mul(128)? | u128::from(byte & 0x7f);
        if byte & 0x80 == 0 {
            numbers.push(number);
            number = 0;
        }
    }
    let (first, others) = numbers.split_first()?;
    let root = (first / 40).min(2);
    let others = others.iter().map(|number| format!(".{number}"));
    Some(format!("{root}.{}{}", first - 40 * root, others.collect::<String>()))
}

/// Escapes a value as Java does, which goes beyond RFC 2253: every `=` and `#`, and all padding at either end.
fn escaped(text: &str) -> String {
    const PADDING: [char; 2] = [' ', '\r'];
    let start = text.len() - text.trim_start_matches(PADDING).len();
    let unpadded = start..text.trim_end_matches(PADDING).len();
    let mut escaped = String::new();
    for (at, character) in text.char_indices() {
        if character == '\0' {
            escaped.push_str(r"\00");
            continue;
        }
        if r#",=+<>#;"\"#.contains(character) || !unpadded.contains(&at) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::to_text;

    fn element(tag: u8, content: &[u8]) -> Vec<u8> {
        [&[tag, u8::try_from(content.len()).unwrap()], content].concat()
    }

    fn part(id: &[u8], value: &str) -> Vec<u8> {
        let pair = [element(0x06, id), element(0x0c, value.as_bytes())].concat();
        element(0x31, &element(0x30, &pair))
    }

    #[test]
    fn names_are_written_as_java_does() {
        let email = [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 9, 1];
        let name = [part(&[0x55, 4, 10], "a, b"), part(&email, "x"), part(&[0x55, 4, 3], "alice")];
        let name = name.concat();
        let expected = r"CN=alice,1.2.840.113549.1.9.1=#0c0178,O=a\, b";
        assert_eq!(to_text(&name).as_deref(), Some(expected));
        assert_eq!(to_text(&element(0x30, &name)).as_deref(), Some(expected));
        for end in 1..name.len() {
            // Truncated input must never cause a panic.
            to_text(&name[..end]);
        }
        assert_eq!(to_text(&name[1..]), None);
    }

    fn common_name(tag: u8, value: &[u8]) -> String {
        let pair = [element(0x06, &[0x55, 4, 3]), element(tag, value)].concat();
        to_text(&element(0x31, &element(0x30, &pair))).unwrap()
    }

    /// The expected values are the output of OpenJDK 17.
    #[test]
    fn unusual_values_are_written_as_java_does() {
        assert_eq!(common_name(0x0c, b"a=b"), r"CN=a\=b");
        assert_eq!(common_name(0x0c, b"a#b"), r"CN=a\#b");
        assert_eq!(common_name(0x0c, b"  a  "), r"CN=\ \ a\ \ ");
        assert_eq!(common_name(0x0c, b"   "), r"CN=\ \ \ ");
        assert_eq!(common_name(0x0c, b"\ra\r"), "CN=\\\ra\\\r");
        assert_eq!(common_name(0x0c, b"a\0b"), r"CN=a\00b");
        assert_eq!(common_name(0x14, b"abc"), "CN=abc");
        assert_eq!(common_name(0x1b, b"abc"), "CN=abc");
        assert_eq!(common_name(0x1c, b"\0\0\0a"), "CN=#1c0400000061");
        let uuid = [&[0x69][..], &[0x81; 17], &[1]].concat();
        let expected = "2.25.669847178978225321778296471322378369=#0c0178";
        assert_eq!(to_text(&part(&uuid, "x")).unwrap(), expected);
    }

    #[test]
    fn values_that_java_garbles_are_written_in_hexadecimal() {
        assert_eq!(common_name(0x0c, b"\xff"), "CN=#0c01ff");
        assert_eq!(common_name(0x1e, b"\0a"), "CN=#1e020061");
    }
}
