//! Masks the secrets that a program prints or sends, in all that Retrial prints or writes.
//!
//! Only finished texts are masked, so no verdict or digest depends on it. Masking every value would garble reports, since
//! most are like `1` or `orders`. So a value has to look secret, by its name or by its form. The files of a check are uploaded,
//! so they also lack each other value that only a program can have put there ([`withhold_values`]).

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::{PoisonError, RwLock};

use base64::{Engine, prelude::BASE64_STANDARD_NO_PAD};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// In the pattern of a step or an output, it still matches what it hides.
const MASK: &str = "***";

/// Reports shorten what they quote, so this many characters of a secret's beginning are masked too.
const MIN_PREFIX: usize = 12;

/// How the names of credentials end. A mere `key` is more often that of a record.
#[rustfmt::skip]
const CREDENTIALS: [&str; 17] = [
    "password", "passwd", "pass", "passphrase", "pwd", "secret", "token", "credentials", "auth", "authorization", "cookie",
    "userinfo", "apikey", "accesskey", "secretkey", "privatekey", "subscriptionkey",
];

/// All forms of all secrets. They belong to the process, so that no writer can be left without them.
static SECRETS: RwLock<Vec<Secret>> = RwLock::new(Vec::new());

/// The values of all variables that their scenario does not contain, and the forms of those that files must not have.
static VALUES: RwLock<(BTreeSet<String>, Vec<Secret>)> = RwLock::new((BTreeSet::new(), Vec::new()));

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Secret {
    text: String,
    /// The bytes of its shortest beginning that is masked.
    prefix: usize,
}

/// True for the name of a variable, header or setting that holds a credential.
pub(super) fn is_credential(name: &str) -> bool {
    let name = name.to_lowercase().replace(|it: char| !it.is_alphabetic(), "");
    CREDENTIALS.iter().any(|it| name.ends_with(it))
}

/// True if the value of this variable is a secret, or contains one.
pub(super) fn is_secret(name: &str, value: &str) -> bool {
    !parts(name, value).is_empty()
}

/// Returns the secret parts of a value.
fn parts<'v>(name: &str, value: &'v str) -> Vec<&'v str> {
    let mut all = Vec::new();
    if is_credential(name) {
        // Reports wrap at spaces, and logs have single lines.
        all.extend(value.split_whitespace().chain([value]));
    } else if value.starts_with(['/', '.']) {
        return all;
    }
    for url in value.split("://").skip(1) {
        let user = url.split_whitespace().next().and_then(|it| it.rfind('@'));
        if let Some((colon, at)) = url.find(':').zip(user).filter(|(colon, at)| colon + 1 < *at) {
            let password = &url[colon + 1..at];
            all.push(if is_distinct(password) { password } else { &url[..=at] });
        }
    }
    // Settings within a value: JAAS, JSON, a query or a connection string.
    let words = value.split(|it: char| it.is_whitespace() || "=:;,&\"'{}".contains(it));
    let words: Vec<_> = words.filter(|it| !it.is_empty()).collect();
    all.extend(words.windows(2).filter(|it| is_credential(it[0])).map(|it| it[1]));
    let tokens = value.split(|it: char| !it.is_ascii_alphanumeric() && !"-_+".contains(it));
    all.extend(tokens.filter(|it| {
        let is_mixed = it.contains(char::is_numeric) && it.contains(char::is_alphabetic);
        (is_mixed && it.len() >= 10) || it.split(['-', '_']).any(|it| it.len() >= 20)
    }));
    all
}

/// True if a report is unlikely to have this text by chance.
fn is_distinct(text: &str) -> bool {
    let is_word = text.chars().all(|it| it.is_ascii_alphabetic());
    let is_number = !text.contains(char::is_alphabetic);
    text != "password"
        && text.len()
            >= if is_number {
                16
            } else if is_word {
                8
            } else {
                6
            }
}

/// Returns the forms in which a secret may appear: in JSON, XML, URLs, Base64 and byte strings.
fn forms(secret: &str) -> Vec<String> {
    let json = |text: &str| {
        let quoted = serde_json::Value::from(text).to_string();
        quoted[1..quoted.len() - 1].to_owned()
    };
    let unreserved =
        const { &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~') };
    let mut all = vec![utf8_percent_encode(secret, unreserved).to_string()];
    for text in [secret, &percent_decode_str(secret).decode_utf8_lossy()] {
        all.extend([
            text.to_owned(),
            json(text),
            json(&json(text)),
            json(text).replace('<', "\\u003c"),
            xml::escape::escape_str_pcdata(text).into_owned(),
            xml::escape::escape_str_attribute(text).into_owned(),
        ]);
        // Python escapes all but ASCII, in `bytes` and in JSON.
        let units = json(text)
            .encode_utf16()
            .map(|it| match u8::try_from(it) {
                Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
                _ => format!("\\u{it:04x}"),
            })
            .collect();
        let bytes = text.as_bytes().escape_ascii().to_string();
        for escaped in [bytes.replace("\\\"", "\""), bytes, units] {
            all.extend([json(&escaped), escaped]);
        }
        // Within a longer text, as in HTTP's basic authentication, the encoding depends on the alignment.
        let aligned = (0..3).filter_map(|skipped| text.as_bytes().get(skipped..));
        all.extend(aligned.map(|it| BASE64_STANDARD_NO_PAD.encode(&it[..it.len() / 3 * 3])));
    }
    all.retain(|it| is_distinct(it));
    all
}

fn secrets_of<'p>(parts: impl IntoIterator<Item = &'p str>, public: &str) -> Vec<Secret> {
    let parts = parts.into_iter().filter(|part| is_distinct(part) && !public.contains(part));
    let secrets = parts.flat_map(forms).map(|text| {
        let mut ends = text.char_indices().skip(MIN_PREFIX).map(|it| it.0);
        let prefix = ends.find(|end| {
            !public.contains(text[..*end].trim_end_matches(|it: char| !it.is_alphanumeric()))
        });
        Secret { prefix: prefix.unwrap_or(text.len()), text }
    });
    secrets.collect()
}

/// Masks the secrets of these variables from now on. What `public` contains is no secret: a scenario has to name its topics,
/// groups and hosts.
pub(super) fn add<'v>(variables: impl IntoIterator<Item = &'v (String, String)>, public: &str) {
    let mut all = SECRETS.write().unwrap_or_else(PoisonError::into_inner);
    let (values, _) = &mut *VALUES.write().unwrap_or_else(PoisonError::into_inner);
    for (name, value) in variables {
        all.extend(secrets_of(parts(name, value), public));
        // A program may use a part of a value, or escape its punctuation in any way.
        let words = value.split(|letter: char| !letter.is_alphanumeric() && !"-_".contains(letter));
        values.extend(
            value.lines().chain(words).filter(|part| !public.contains(part)).map(str::to_owned),
        );
    }
    all.sort();
    all.dedup();
}

/// Masks the value of every variable in files from now on, except those that `public` contains. That must have all names and
/// keywords of the files, so that they stay valid.
pub(super) fn withhold_values(public: impl FnOnce() -> String) {
    let (values, withheld) = &mut *VALUES.write().unwrap_or_else(PoisonError::into_inner);
    if !values.is_empty() {
        *withheld = secrets_of(values.iter().map(String::as_str), &public());
    }
}

/// Replaces each secret with `***`.
pub(super) fn mask(text: &str) -> Cow<'_, str> {
    let secrets = SECRETS.read().unwrap_or_else(PoisonError::into_inner);
    if secrets.is_empty() { text.into() } else { masked(text, &secrets).into() }
}

/// Masks secrets and withheld values, except in the code of a page.
pub(super) fn mask_file(text: &str) -> String {
    let mask = |text| {
        let text = mask(text);
        masked(&text, &VALUES.read().unwrap_or_else(PoisonError::into_inner).1)
    };
    if !text.starts_with("<!doctype html>") {
        return mask(text);
    }
    let parts = text.split_inclusive("</script>").map(|part| {
        let code = part
            .find("<script")
            .filter(|at| !part[*at..].starts_with("<script type=\"application/json\""));
        let (text, code) = part.split_at(code.unwrap_or(part.len()));
        mask(text) + code
    });
    parts.collect()
}

fn masked(text: &str, secrets: &[Secret]) -> String {
    let mut ranges = Vec::new();
    for Secret { text: secret, prefix } in secrets {
        let is_word = secret.len() < MIN_PREFIX && secret.chars().all(|it| it.is_ascii_lowercase());
        for (start, _) in text.match_indices(&secret[..*prefix]) {
            let same =
                text[start..].chars().zip(secret.chars()).take_while(|(one, two)| one == two);
            let mut found = &secret[..same.map(|it| it.0.len_utf8()).sum()];
            let after = &text[start + found.len()..];
            let goes_on = after.starts_with(char::is_alphanumeric);
            if found.len() < secret.len() {
                // The rest may be a closing quote, or half of an escape sequence.
                found = found.trim_end_matches(|it: char| !it.is_alphanumeric());
                if goes_on || !is_distinct(found) {
                    continue;
                }
            }
            // A password that is a word may also be a key of JSON.
            if !(is_word && (goes_on || after.starts_with("\":"))) {
                ranges.push((start, start + found.len()));
            }
        }
    }
    ranges.sort_unstable();
    let (mut out, mut done) = (String::new(), 0);
    for (start, end) in ranges {
        if start >= done {
            out += &text[done..start];
            out += MASK;
        }
        done = done.max(end);
    }
    out + &text[done..]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(variable: &str, text: &str) -> String {
        let (name, value) = variable.split_once('=').unwrap();
        masked(text, &secrets_of(parts(name, value), "[topics.orders-v2-eu1] kind = 'postgres'"))
    }

    #[test]
    fn a_secret_is_masked_in_each_of_its_forms() {
        for (variable, text, expected) in [
            ("ANY=made-up-1234", "got made-up-1234.", "got ***."),
            ("ANY=sk_live_0123456789abcdef", "got sk_live_012345…", "got ***…"),
            ("DB=postgres://app:p%40ssword@db/x", "p@ssword p%40ssword", "*** ***"),
            (
                "DB=postgres://app:pw@db/x",
                "pw in postgres://app:pw@db/x",
                "pw in postgres://***db/x",
            ),
            ("JAAS=Plain required password=\"swordfish\";", "required swordfish", "required ***"),
            ("DB_PASS=a\"b<c&d", r#""a\"b<c&d" a"b&lt;c&amp;d"#, "\"***\" ***"),
            ("DB_PASS=sé-secret", r"b's\xc3\xa9-secret' s\u00e9-secret", "b'***' ***"),
            (r#"DB_PASS=a'b"c\d"#, r#"'a\'b"c\\d'"#, "'***'"),
            ("DB_PASS=hunter2hunter", "Basic YTpodW50ZXIyaHVudGVy", "Basic YTpo***"),
        ] {
            assert_eq!(shown(variable, text), expected, "{variable}");
        }
    }

    #[test]
    fn ordinary_values_garble_nothing() {
        let text = r#"{"findings":1000000,"says":"earliest of orders-v2-eu1 in postgres, /tmp/build-123456"}"#;
        for variable in [
            "TOKEN=1",
            "TOKEN=1000000",
            "RESET=earliest",
            "TOPIC=orders-v2-eu1",
            "PASSWORD=postgres",
            "PASSWORD=findings",
            "PYTHONPATH=/tmp/build-123456",
        ] {
            assert_eq!(shown(variable, text), text, "{variable}");
        }
    }

    #[test]
    fn a_name_of_the_scenario_survives_a_secret_that_begins_like_it() {
        assert_eq!(
            shown("CLIENT=orders-v2-eu1-7", "orders-v2-eu1, orders-v2-eu1-7"),
            "orders-v2-eu1, ***"
        );
    }
}
