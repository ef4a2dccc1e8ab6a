//! Flattens JSON. `serde_json` validates it, but its values keep neither the text of numbers nor the order of members.

use serde::de::IgnoredAny;

pub(super) enum Scalar<'j> {
    String(String),
    /// A number, `true`, `false`, `null`, `[]` or `{}`.
    Other(&'j str),
}

/// Returns the name of a member of an object, which may itself have no name.
pub(super) fn member(object: &str, key: &str) -> String {
    if object.is_empty() { key.to_owned() } else { format!("{object}.{key}") }
}

/// Returns the documents of a text that is only JSON, and begins with an object, a list or a string.
pub(super) fn documents(text: &str) -> Vec<&str> {
    if !text.trim_start().starts_with(['{', '[', '"']) {
        return Vec::new();
    }
    let mut stream = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let mut documents = Vec::new();
    loop {
        let start = stream.byte_offset();
        match stream.next() {
            Some(Ok(_)) => documents.push(&text[start..stream.byte_offset()]),
            Some(Err(_)) => return Vec::new(),
            None => return documents,
        }
    }
}

/// Passes each scalar of one of the [`documents`] to `add` with its path, until that returns false.
pub(super) fn flatten(root: &str, document: &str, mut add: impl FnMut(&str, Scalar<'_>) -> bool) {
    let mut path = root.to_owned();
    // For each open container, the length of its path, and the next index if it is a list.
    let mut open: Vec<(usize, Option<usize>)> = Vec::new();
    let mut tokens = tokens(document).peekable();
    while let Some(mut token) = tokens.next() {
        if matches!(token, "]" | "}") {
            open.pop();
            continue;
        }
        if let Some((length, index)) = open.last_mut() {
            path.truncate(*length);
            if let Some(index) = index {
                path += &format!("[{index}]");
                *index += 1;
            } else {
                path.extend((*length > 0).then_some('.'));
                path += &unquoted(token);
                token = tokens.next().unwrap_or_default();
            }
        }
        let scalar = match token {
            "[" if tokens.next_if_eq(&"]").is_some() => Scalar::Other("[]"),
            "{" if tokens.next_if_eq(&"}").is_some() => Scalar::Other("{}"),
            "[" | "{" => {
                open.push((path.len(), (token == "[").then_some(0)));
                continue;
            }
            _ if token.starts_with('"') => Scalar::String(unquoted(token)),
            _ => Scalar::Other(token),
        };
        if !add(&path, scalar) {
            return;
        }
    }
}

/// Returns the brackets, strings and literals of valid JSON.
fn tokens(mut rest: &str) -> impl Iterator<Item = &str> {
    let is_gap = |it: char| it.is_ascii_whitespace() || matches!(it, ',' | ':');
    std::iter::from_fn(move || {
        rest = rest.trim_start_matches(is_gap);
        let bytes = rest.as_bytes();
        let length = match bytes.first()? {
            b'[' | b']' | b'{' | b'}' => 1,
            b'"' => {
                let mut at = 1;
                while *bytes.get(at)? != b'"' {
                    at += if bytes[at] == b'\\' { 2 } else { 1 };
                }
                at + 1
            }
            _ => rest.find(|it| is_gap(it) || matches!(it, ']' | '}')).unwrap_or(rest.len()),
        };
        let token;
        (token, rest) = rest.split_at(length);
        Some(token)
    })
}

/// A string with half of a surrogate pair keeps its escapes.
fn unquoted(string: &str) -> String {
    serde_json::from_str(string).unwrap_or_else(|_| string.trim_matches('"').to_owned())
}
