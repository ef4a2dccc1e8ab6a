//! Finds the strings and numbers in a binary value without its schema.

/// The shortest text without a length prefix that counts as a string. Shorter ones are common in random bytes.
const MIN_RUN_LENGTH: usize = 4;

/// The magic byte and the schema id of the Schema Registry's framing.
const FRAME_HEADER_BYTES: usize = 5;

/// True unless the bytes are UTF-8 text without unusual control characters.
pub(crate) fn is_binary(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_err()
        || bytes.iter().any(|byte: &u8| byte.is_ascii_control() && !b"\t\r\n\x1b".contains(byte))
}

/// Returns the strings of a binary value, each with the name of its encoding.
///
/// A length prefix gives the exact bounds of a string, even if the bytes around it look like letters. Protobuf, Thrift and
/// most hand-written formats store the length, Avro twice the length.
pub(crate) fn strings(bytes: &[u8]) -> Vec<(&'static str, &str)> {
    let mut found = Vec::new();
    let mut is_covered = vec![false; bytes.len()];
    for (encoding, factor) in [("sized", 1), ("avro", 2)] {
        let mut at = 0;
        while let Some(prefix) = bytes.get(at) {
            let length = usize::from(*prefix) / factor;
            let is_length = prefix.is_ascii() && usize::from(*prefix) % factor == 0 && length > 1;
            let text = bytes.get(at + 1..=at + length).filter(|_| is_length).and_then(printable);
            if let Some(text) = text {
                found.push((encoding, text));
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
            found.extend(printable(run).map(|text| ("run", text)));
        }
        start += run.len() + 1;
    }
    found
}

/// Returns the integers that can be read without a schema, each with a name for its position: the whole value as
/// Kafka's serializers write it (unnamed), the fields of a Protobuf message, or else the first field of an Avro record.
pub(crate) fn integers(bytes: &[u8]) -> Vec<(String, i64)> {
    if matches!(bytes, [0, _, _, _] | [0, 0, 0, 0, 0, _, _, _]) {
        return vec![(
            String::new(),
            bytes.iter().fold(0, |number, byte| number << 8 | i64::from(*byte)),
        )];
    }
    if let Some(fields) = protobuf_numbers(bytes).filter(|fields| !fields.is_empty()) {
        return fields
            .into_iter()
            .map(|(field, number)| (format!("#{field}"), number.cast_signed()))
            .collect();
    }
    let first = bytes
        .get(FRAME_HEADER_BYTES..)
        .filter(|_| bytes.starts_with(&[0]))
        .and_then(|mut rest| varint(&mut rest));
    first
        .map(|zigzag| ("#".to_owned(), (zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed()))
        .into_iter()
        .collect()
}

/// Returns the integers at the top level of a Protobuf message with their field numbers; `None` for other bytes.
fn protobuf_numbers(bytes: &[u8]) -> Option<Vec<(u64, u64)>> {
    // The framing ends with the index of the message in its schema, which is 0 for the first.
    let mut rest = if bytes.starts_with(&[0]) {
        bytes.get(FRAME_HEADER_BYTES..)?.strip_prefix(&[0])?
    } else {
        bytes
    };
    let mut numbers = Vec::new();
    while !rest.is_empty() {
        let tag = varint(&mut rest).filter(|tag| tag >> 3 != 0)?;
        let skipped = match tag & 7 {
            0 => {
                numbers.push((tag >> 3, varint(&mut rest)?));
                0
            }
            1 => 8,
            2 => usize::try_from(varint(&mut rest)?).ok()?,
            5 => 4,
            _ => return None,
        };
        rest = rest.get(skipped..)?;
    }
    Some(numbers)
}

fn varint(rest: &mut &[u8]) -> Option<u64> {
    let last = rest.iter().take(10).position(u8::is_ascii)?;
    let (bytes, after) = rest.split_at(last + 1);
    *rest = after;
    Some(bytes.iter().rev().fold(0, |number, byte| number << 7 | u64::from(byte & 0x7f)))
}

fn is_printable(byte: u8) -> bool {
    byte == b' ' || byte.is_ascii_graphic()
}

fn printable(bytes: &[u8]) -> Option<&str> {
    bytes.iter().all(|byte| is_printable(*byte)).then(|| str::from_utf8(bytes).ok())?
}
