//! Files of settings, as Java's `Properties` reads them.
//!
//! The `java-properties` crate is not used: it rejects the surrogate pairs that Java writes, and would add
//! `encoding_rs` and all of `regex`'s default features to the build.

/// Returns the pairs of a file, in their order.
pub(super) fn read(text: &str) -> Vec<(String, String)> {
    let mut pairs = Vec::new();
    let mut lines = text.lines().map(str::trim_start);
    while let Some(first) = lines.next() {
        if first.is_empty() || first.starts_with(['#', '!']) {
            continue;
        }
        let mut line = first.to_owned();
        // An odd number of backslashes at the end joins the next line.
        while line.chars().rev().take_while(|c| *c == '\\').count() % 2 == 1 {
            line.pop();
            line.push_str(lines.next().unwrap_or_default());
        }
        pairs.push(pair(&line));
    }
    pairs
}

fn pair(line: &str) -> (String, String) {
    let mut is_escaped = false;
    let end = line.find(|c: char| {
        let ends = !is_escaped && (matches!(c, '=' | ':') || c.is_whitespace());
        is_escaped = c == '\\' && !is_escaped;
        ends
    });
    let (name, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start();
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start();
    (unescape(name), unescape(value))
}

fn unescape(text: &str) -> String {
    // A `\u` escape is a UTF-16 code unit, so one character may take two.
    let mut letters = text.chars();
    let mut plain = Vec::new();
    while let Some(mut letter) = letters.next() {
        if letter == '\\' {
            letter = match letters.next() {
                Some('f') => '\x0c',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('t') => '\t',
                Some('u') => {
                    let code: String = letters.by_ref().take(4).collect();
                    let code = u16::from_str_radix(&code, 16);
                    plain.push(code.unwrap_or(char::REPLACEMENT_CHARACTER as u16));
                    continue;
                }
                Some(other) => other,
                None => break,
            };
        }
        plain.extend_from_slice(letter.encode_utf16(&mut [0; 2]));
    }
    String::from_utf16_lossy(&plain)
}

#[cfg(test)]
mod tests {
    use super::read;

    #[test]
    fn files_are_read_as_java_does() {
        let text = "# a comment\n\n  a = 1 \nb:x=y\nc d\\ e\\\n    f\nkey=-----BEGIN-----\\n\\\n  AB==\\n\nu=\\u0041\\\\\nempty";
        let pairs: Vec<_> =
            read(text).iter().map(|(name, value)| format!("{name}|{value}")).collect();
        let expected =
            ["a|1 ", "b|x=y", "c|d ef", "key|-----BEGIN-----\nAB==\n", "u|A\\", "empty|"];
        assert_eq!(pairs, expected);
    }

    #[test]
    fn form_feeds_and_surrogate_pairs_are_unescaped() {
        assert_eq!(read(r"f=a\fb")[0].1, "a\x0cb");
        assert_eq!(read(r"s=\ud83d\ude00")[0].1, "\u{1f600}");
    }
}
