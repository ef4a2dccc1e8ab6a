//! Splits a `multipart/form-data` body (RFC 7578), whose random boundary would make equal requests differ.

/// Returns the name and the data of each part, and the name of each file as `NAME.filename`; `None` for any other body.
pub(super) fn parts<'b>(media_type: &str, body: &'b [u8]) -> Option<Vec<(String, &'b [u8])>> {
    let delimiter = format!("\r\n--{}", parameter(media_type, "boundary")?);
    let (_, mut rest) = split_once(body, &delimiter[2..])?;
    let mut parts = Vec::new();
    while !rest.starts_with(b"--") {
        let (part, after) = split_once(rest, &delimiter)?;
        let (head, data) = split_once(part, "\r\n\r\n")?;
        let head = str::from_utf8(head).ok()?;
        let name = parameter(head, "name").unwrap_or("part");
        let file = parameter(head, "filename");
        parts.extend(file.map(|file| (format!("{name}.filename"), file.as_bytes())));
        parts.push((name.to_owned(), data));
        rest = after;
    }
    Some(parts)
}

fn parameter<'h>(headers: &'h str, name: &str) -> Option<&'h str> {
    let mut all = headers.split([';', '\n']).filter_map(|it| it.trim().split_once('='));
    all.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim_matches('"'))
}

fn split_once<'b>(bytes: &'b [u8], delimiter: &str) -> Option<(&'b [u8], &'b [u8])> {
    let at = bytes.windows(delimiter.len()).position(|it| it == delimiter.as_bytes())?;
    Some((&bytes[..at], &bytes[at + delimiter.len()..]))
}
