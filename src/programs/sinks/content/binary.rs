//! Finds the strings and numbers in a binary value without its schema.

/// The shortest text without a length prefix that counts as a string. Shorter ones are common in random bytes.
const MIN_RUN_LENGTH: usize = 4;

/// Returns the bytes if they are UTF-8 text without unusual control characters.
pub(super) fn as_text(bytes: &[u8]) -> Option<&str> {
    let is_unusual = |byte: &u8| byte.is_ascii_control() && !b"\0\t\r\n\x1b".contains(byte);
    str::from_utf8(bytes).ok().filter(|_| !bytes.iter().any(is_unusual) && !has_binary_zeros(bytes))
}

/// True unless each line is UTF-8 with at most one U+0000, after its beginning. That is in a text which a program has copied from
/// an unusual record, whereas binary formats pad their numbers with zeros.
pub(crate) fn has_binary_zeros(bytes: &[u8]) -> bool {
    let is_binary = |line: &[u8]| {
        line.starts_with(&[0])
            || line.iter().filter(|byte| **byte == 0).count() > 1
            || (line.contains(&0) && str::from_utf8(line).is_err())
    };
    bytes.contains(&0) && bytes.split(|byte| *byte == b'\n').any(is_binary)
}

/// Returns the strings of a binary value.
///
/// A length prefix gives the exact bounds of a string, even if the bytes around it look like letters. Protobuf, Thrift and
/// most hand-written formats store the length, Avro twice the length.
pub(super) fn strings(bytes: &[u8]) -> Vec<&str> {
    let mut found = Vec::new();
    let mut is_covered = vec![false; bytes.len()];
    for factor in [1, 2] {
        let mut at = 0;
        while let Some(prefix) = bytes.get(at) {
            let length = usize::from(*prefix) / factor;
            let is_length = prefix.is_ascii() && usize::from(*prefix) % factor == 0 && length > 1;
            let text = bytes.get(at + 1..=at + length).filter(|_| is_length).and_then(printable);
            if let Some(text) = text {
                found.push(text);
                is_covered[at..=at + length].fill(true);
                at += length;
            }
            at += 1;
        }
    }
    let mut start = 0;
    for run in bytes.split(|byte| !is_printable(*byte)) {
        // A byte of a long string may be mistaken for a prefix, so a run is skipped only if it begins with a prefix.
        if run.len() >= MIN_RUN_LENGTH && !is_covered[start..start + 2].contains(&true) {
            found.extend(printable(run));
        }
        start += run.len() + 1;
    }
    found
}

/// Returns the number that Kafka's serialisers write as these bytes. One that fills them all is more likely a short
/// message with a string.
pub(super) fn integer(bytes: &[u8]) -> Option<i64> {
    if !matches!(bytes, [0 | 0xff, ..]) && !strings(bytes).is_empty() {
        return None;
    }
    let short = bytes.try_into().map(|it| i32::from_be_bytes(it).into());
    short.or_else(|_| bytes.try_into().map(i64::from_be_bytes)).ok()
}

fn is_printable(byte: u8) -> bool {
    byte == b' ' || byte.is_ascii_graphic()
}

fn printable(bytes: &[u8]) -> Option<&str> {
    bytes.iter().all(|byte| is_printable(*byte)).then(|| str::from_utf8(bytes).ok())?
}
