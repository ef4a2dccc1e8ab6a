//! The text that Compose makes of a YAML scalar without quotes. It reads numbers and times, and prints them as Go does.

use toml::value::{Datetime, Offset};

/// Returns `None` for null.
pub(super) fn resolve(plain: &str) -> Option<String> {
    Some(match plain {
        "" | "~" | "null" | "Null" | "NULL" => return None,
        "True" | "TRUE" | "False" | "FALSE" => plain.to_lowercase(),
        _ if !plain.starts_with(|first: char| first.is_ascii_digit() || "+-.".contains(first)) => {
            plain.to_owned()
        }
        _ => {
            let digits = plain.replace('_', "");
            let resolved = time(plain).or_else(|| integer(&digits)).or_else(|| float(&digits));
            resolved.unwrap_or_else(|| plain.to_owned())
        }
    })
}

fn integer(text: &str) -> Option<String> {
    let sign = if text.starts_with('-') { "-" } else { "" };
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text).to_lowercase();
    let radixes = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)];
    let (digits, radix) =
        radixes.iter().find_map(|(prefix, radix)| Some((digits.strip_prefix(prefix)?, *radix)))?;
    let number = u64::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'))?;
    Some(format!("{sign}{number}"))
}

fn float(text: &str) -> Option<String> {
    let number = text.parse().ok().filter(|number: &f64| number.is_finite())?;
    let scientific = format!("{number:e}");
    let (mantissa, exponent) = scientific.split_once('e')?;
    Some(match exponent.parse::<i32>().ok()? {
        -4..6 => number.to_string(),
        exponent => format!("{mantissa}e{exponent:+03}"),
    })
}

/// YAML's timestamps are those of TOML, except that a time has either a `T` and an offset, or neither.
fn time(text: &str) -> Option<String> {
    let Datetime { date, time, offset } = text.parse().ok()?;
    let clock = match time {
        Some(time) if time.second.is_some() && offset.is_some() != text.contains(' ') => {
            let written = time.to_string();
            written.strip_suffix(".0").unwrap_or(&written).to_owned()
        }
        Some(_) => return None,
        None => "00:00:00".to_owned(),
    };
    let zone = match offset {
        Some(offset @ Offset::Custom { .. }) => format!("{offset} {offset}").replace(':', ""),
        _ => "+0000 UTC".to_owned(),
    };
    Some(format!("{} {clock} {zone}", date?))
}
