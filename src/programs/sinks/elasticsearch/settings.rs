//! The settings of an index that have an effect.

use serde_json::Value;

use super::json::{illegal, members, text};
use crate::http::Failure;

/// A setting whose value is a number.
pub(super) struct Setting {
    /// Without the prefix `index.`.
    name: &'static str,
    default: i64,
    parse: fn(&str) -> Option<i64>,
}

/// In milliseconds. Only a positive one schedules refreshes.
pub(super) const REFRESH_INTERVAL: Setting =
    Setting { name: "refresh_interval", default: 1_000, parse: milliseconds };

/// How long the version of a deleted document is known, in milliseconds.
pub(super) const GC_DELETES: Setting =
    Setting { name: "gc_deletes", default: 60_000, parse: milliseconds };

/// The limit on `from + size` in a search.
pub(super) const MAX_RESULT_WINDOW: Setting = Setting {
    name: "max_result_window",
    default: 10_000,
    parse: |it| it.parse::<i32>().ok().filter(|it| *it > 0).map(i64::from),
};

impl Setting {
    /// Returns its value in the definition of an index.
    pub fn of(&self, definition: &Value) -> i64 {
        let given = definition["settings"]["index"][self.name].as_str();
        given.and_then(self.parse).unwrap_or(self.default)
    }
}

/// Returns the settings in a definition, by their names without `index.`. A null resets one.
pub(super) fn given(definition: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let settings = &definition["settings"];
    let all = members(settings).filter(|it| it.0 != "index").chain(members(&settings["index"]));
    all.map(|(name, value)| (name.trim_start_matches("index."), value))
}

pub(super) fn validate(definition: &Value) -> Result<(), Failure> {
    for (name, value) in given(definition).filter(|(_, it)| !it.is_null()) {
        let known = [REFRESH_INTERVAL, GC_DELETES, MAX_RESULT_WINDOW];
        if known.iter().any(|it| it.name == name && (it.parse)(&text(value)).is_none()) {
            let value = text(value);
            return Err(illegal(&format!(
                "Failed to parse value [{value}] for setting [index.{name}]"
            )));
        }
    }
    Ok(())
}

/// Parses a time as `TimeValue.parseTimeValue` does: a whole number with a unit, or else 0 or -1.
fn milliseconds(text: &str) -> Option<i64> {
    let (number, unit) =
        text.trim().split_at(text.trim().trim_end_matches(char::is_alphabetic).len());
    let number = number.trim().parse::<i64>().ok().filter(|it| *it >= -1)?;
    Some(match &*unit.to_lowercase() {
        "" if number <= 0 => number,
        "nanos" => number / 1_000_000,
        "micros" => number / 1_000,
        "ms" => number,
        "s" => number.saturating_mul(1_000),
        // `M` would be a month.
        _ if unit == "m" => number.saturating_mul(60_000),
        "h" => number.saturating_mul(3_600_000),
        "d" => number.saturating_mul(86_400_000),
        _ => return None,
    })
}
