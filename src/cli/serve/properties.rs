//! Files of settings, as Kafka reads them with Java's `Properties`.
//!
//! No crate reads all that Java does. `java-properties` rejects a comment such as `# C:\users` and the surrogate pairs that Java
//! writes, and drops a last line that ends in a backslash. `jprop` rejects `\"`, which is common in JAAS settings.

use std::path::Path;

use anyhow::{Context, ensure};

/// The size limit of a file of settings.
const MAX_BYTES: u64 = 1 << 20;

/// What Java takes for white space within a line.
const BLANK: [char; 3] = [' ', '\t', '\x0c'];

/// One entry of a file.
#[derive(Debug)]
pub(super) struct Property {
    pub name: String,
    pub value: String,
    /// `FILE:LINE`.
    pub place: String,
}

/// Returns the entries of a file, in their order. It is in Latin-1, as in Java, unless it has a byte-order mark.
pub(super) fn read(file: &Path) -> anyhow::Result<Vec<Property>> {
    let bytes = retrial_scenario::read_whole(file, MAX_BYTES, "--properties")?;
    let (text, encoding, is_malformed) = encoding_rs::WINDOWS_1252.decode(&bytes);
    let (file, encoding) = (file.display().to_string(), encoding.name());
    ensure!(
        !is_malformed,
        "{file}: the file has the byte-order mark of {encoding}, but is not {encoding}"
    );
    parse(&file, &text)
}

fn parse(file: &str, text: &str) -> anyhow::Result<Vec<Property>> {
    let mut properties = Vec::new();
    let text = text.replace("\r\n", "\n");
    let mut lines = (1..).zip(text.split(['\n', '\r']).map(|line| line.trim_start_matches(BLANK)));
    while let Some((number, mut part)) = lines.next() {
        if part.is_empty() || part.starts_with(['#', '!']) {
            continue;
        }
        let mut line = String::new();
        // An odd number of backslashes at the end joins the next line.
        while part.chars().rev().take_while(|c| *c == '\\').count() % 2 == 1 {
            line.push_str(&part[..part.len() - 1]);
            part = lines.next().map_or("", |(_, next)| next);
        }
        line.push_str(part);
        let place = format!("{file}:{number}");
        let (name, value) = pair(&line).with_context(|| place.clone())?;
        // Unknown names are only warned about, so a key store or UTF-16 without its mark would pass for a file of them.
        ensure!(
            !name.contains(char::is_control),
            "{place}: a name has a control character: expected text in Latin-1, or with a byte-order mark"
        );
        properties.push(Property { name, value, place });
    }
    Ok(properties)
}

fn pair(line: &str) -> anyhow::Result<(String, String)> {
    let mut is_escaped = false;
    let end = line.find(|c: char| {
        let ends = !is_escaped && (matches!(c, '=' | ':') || BLANK.contains(&c));
        is_escaped = c == '\\' && !is_escaped;
        ends
    });
    let (name, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start_matches(BLANK);
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start_matches(BLANK);
    Ok((unescape(name)?, unescape(value)?))
}

/// Its errors do not quote the text, which may be a password.
fn unescape(text: &str) -> anyhow::Result<String> {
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
                    let mut digits = (0..4).map(|_| letters.next()?.to_digit(16));
                    let code =
                        digits.try_fold(0_u16, |code, digit| Some(code << 4 | digit? as u16));
                    plain.push(code.context(
                        r"`\u` needs four hexadecimal digits; write a backslash as `\\`",
                    )?);
                    continue;
                }
                Some(other) => other,
                None => break,
            };
        }
        plain.extend_from_slice(letter.encode_utf16(&mut [0; 2]));
    }
    String::from_utf16(&plain).context(r"a `\u` escape is half of a character")
}

#[cfg(test)]
mod tests {
    use super::parse;

    fn pairs(text: &str) -> Vec<String> {
        let all = parse("f", text).unwrap().into_iter();
        all.map(|it| format!("{} {}|{}", it.place, it.name, it.value)).collect()
    }

    #[test]
    fn files_are_read_as_java_does() {
        let text = "# a comment\n\n  a = 1 \nb:x=y\nc d\\ e\\\n    f\nkey=-----BEGIN-----\\n\\\n  AB==\\n\nu=\\u0041\\\\\nempty";
        let expected = [
            "f:3 a|1 ",
            "f:4 b|x=y",
            "f:5 c|d ef",
            "f:7 key|-----BEGIN-----\nAB==\n",
            "f:9 u|A\\",
            "f:10 empty|",
        ];
        assert_eq!(pairs(text), expected);
        assert_eq!(pairs("a=1\rb=2\r\nc=\u{a0}3"), ["f:1 a|1", "f:2 b|2", "f:3 c|\u{a0}3"]);
        assert_eq!(pairs("# C:\\users\\\na=\\\"b\\\"\\"), ["f:2 a|\"b\""]);
    }

    #[test]
    fn form_feeds_and_surrogate_pairs_are_unescaped() {
        assert_eq!(pairs(r"f=a\fb"), ["f:1 f|a\x0cb"]);
        assert_eq!(pairs(r"s=\ud83d\ude00"), ["f:1 s|\u{1f600}"]);
    }

    #[test]
    fn a_malformed_line_is_an_error_with_its_number() {
        for (line, problem) in [
            (r"a=C:\users", "four hexadecimal digits"),
            (r"a=\u12", "four hexadecimal digits"),
            (r"a=\ud83d", "half of a character"),
            ("a\0=\0b\0", "control character"),
        ] {
            let error = format!("{:#}", parse("f", &format!("b=1\n{line}")).unwrap_err());
            assert!(error.starts_with("f:2: ") && error.contains(problem), "{error}");
        }
    }
}
