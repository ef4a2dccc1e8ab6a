//! Makes the name of a destination the same for all records, members and trials.

/// Replaces each word that has a digit with `*`, except for a version such as `v1`.
///
/// A word includes its hyphens and underscores, so `order-3` and a UUID are one word each. A file keeps its extension,
/// and the part of its name before the first number, because that tells `orders-*.csv` from `refunds-*.csv`.
pub(crate) fn generalise(name: &str) -> String {
    let is_separator = |it: char| !it.is_alphanumeric() && !JOINERS.contains(&it);
    let mut general = String::new();
    let mut rest = name;
    for piece in name.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        let after = &rest[word.len()..];
        let is_extension = after.is_empty() && general.ends_with('.') && is_extension(word);
        if is_extension || !varies(word) {
            general += word;
        } else {
            if after.strip_prefix('.').is_some_and(|it| it.starts_with(char::is_alphabetic)) {
                let parts = word.split_inclusive(JOINERS);
                general.extend(parts.take_while(|it| !varies(it.trim_end_matches(JOINERS))));
            }
            general.push('*');
        }
        general += &piece[word.len()..];
        rest = &rest[piece.len()..];
    }
    general
}

const JOINERS: [char; 2] = ['-', '_'];

/// The length from which hexadecimal digits are a number even if all happen to be letters.
const MIN_HEX_DIGITS: usize = 8;

fn varies(word: &str) -> bool {
    let is_version = |part: &str| matches!(part.as_bytes(), [b'v', b'0'..=b'9']);
    word.split(JOINERS).filter(|part| !is_version(part)).any(|part| {
        part.bytes().any(|it| it.is_ascii_digit())
            || (part.len() >= MIN_HEX_DIGITS && part.bytes().all(|it| it.is_ascii_hexdigit()))
    })
}

/// True for the usual extensions that have a digit.
fn is_extension(word: &str) -> bool {
    ["bz2", "db3", "lz4", "mp3", "mp4", "sqlite3"].contains(&word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_that_vary_are_replaced() {
        for (name, general) in [
            ("/v1/orders/order-3/items/17", "/v1/orders/*/items/*"),
            ("order:abcdefab-aaaa-4bbb-8ccc-0123456789ab", "order:*"),
            ("out/orders-2026-01-02.csv.lz4", "out/orders-*.csv.lz4"),
            ("abcdefab-aaaa-4bbb-8ccc-0123456789ab.json", "*.json"),
            ("orders_v2/_doc/é7", "orders_v2/_doc/*"),
            ("app.log.1", "app.log.*"),
            ("dead-letters//", "dead-letters//"),
        ] {
            assert_eq!(generalise(name), general);
        }
    }
}
