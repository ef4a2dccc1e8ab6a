//! The words of an input, and where its ids occur in an output.
//!
//! A program can only have copied an id from the one input that has it, so a match needs no field name and no context.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;
use retrial_history::{Content, Field};
use rustc_hash::FxHashMap as HashMap;

/// The index of an input in its ledger. Redeliveries, resends and copies in retry topics share it.
pub type InputIndex = usize;

/// The words of an input, by the names that a contract has for them: `value.id`, `value.items.0.sku`, `value.text#3`.
pub type Slots = BTreeMap<String, String>;

/// The shortest id with letters and digits. Programs write `v1` or `s3` by themselves.
const MIN_LENGTH: usize = 4;
/// The shortest id that could also be a part of a number, a hash or a UUID.
const MIN_HEX_LENGTH: usize = 8;
/// An id of this length is unmistakable even inside a longer word.
const LONG: usize = 32;
const MAX_LENGTH: usize = 128;

/// The ids of all inputs so far.
#[derive(Default)]
pub struct Ids {
    /// In lower case. `None` for a word that several inputs have.
    owners: HashMap<String, Option<InputIndex>>,
    /// By their first byte, the lengths of the ids in descending order.
    lengths: Vec<Vec<usize>>,
    /// See [`Ids::add_short`].
    short: HashMap<String, Option<InputIndex>>,
}

impl Ids {
    /// Adds an id of this input.
    pub fn add(&mut self, id: &str, work: InputIndex) {
        // A UUID is often stored without its hyphens.
        let unhyphenated = (id.len() > LONG).then(|| id.replace('-', ""));
        for spelling in unhyphenated.iter().map(String::as_str).chain([id]) {
            let spelling = spelling.to_ascii_lowercase();
            let Some(&first) = spelling.as_bytes().first() else { continue };
            self.lengths.resize(256, Vec::new());
            let lengths = &mut self.lengths[usize::from(first)];
            if let Err(at) = lengths.binary_search_by(|known| spelling.len().cmp(known)) {
                lengths.insert(at, spelling.len());
            }
            let owner = self.owners.entry(spelling).or_insert(Some(work));
            *owner = owner.filter(|owner| *owner == work);
        }
    }

    /// Adds an id that counts only as the whole value of a field in which an id is expected.
    pub fn add_short(&mut self, id: &str, work: InputIndex) {
        let owner = self.short.entry(id.to_owned()).or_insert(Some(work));
        *owner = owner.filter(|owner| *owner == work);
    }

    /// Removes the ids of this input.
    pub fn remove(&mut self, work: InputIndex) {
        self.owners.retain(|_, owner| *owner != Some(work));
        self.short.retain(|_, owner| *owner != Some(work));
    }

    /// True if the text has an id that several inputs have.
    pub fn has_shared(&self, text: &str) -> bool {
        words(text).any(|word| self.owners.get(&word.to_ascii_lowercase()) == Some(&None))
    }

    /// True if this is a short id of several inputs.
    pub fn is_shared_short(&self, value: &str) -> bool {
        self.short.get(value) == Some(&None)
    }

    /// Returns the input of which this is a short id.
    pub fn find_short(&self, value: &str) -> Option<InputIndex> {
        *self.short.get(value)?
    }

    /// Returns the input of each id in the name and the value of a field.
    pub fn find_in(&self, field: &Field) -> Vec<InputIndex> {
        [self.find(&field.name), self.find(&field.value)].concat()
    }

    /// Returns the input of each id in the text, from left to right. Of ids that overlap, the longest counts.
    pub fn find(&self, text: &str) -> Vec<InputIndex> {
        let text = text.to_ascii_lowercase();
        // `order-1` is not in `order-12`, nor in `reorder-1`.
        let is_edge = |at: usize| match text.as_bytes().get(at.wrapping_sub(1)..=at) {
            Some(pair @ [_, _]) => {
                !pair.iter().all(u8::is_ascii_digit) && !pair.iter().all(u8::is_ascii_alphabetic)
            }
            _ => true,
        };
        let (mut found, mut at) = (Vec::new(), 0);
        while at < text.len() {
            let lengths = self.lengths.get(usize::from(text.as_bytes()[at])).into_iter().flatten();
            let mut lengths = lengths
                .filter(|length| **length >= LONG || (is_edge(at) && is_edge(at + **length)));
            let id = lengths.find_map(|length| {
                Some((*length, (*self.owners.get(text.get(at..at + length)?)?)?))
            });
            found.extend(id.map(|(_, work)| work));
            at += id.map_or(1, |(length, _)| length);
        }
        found
    }
}

/// Splits a text into words: `order-3`, `17`, a UUID.
pub fn words(text: &str) -> impl Iterator<Item = &str> {
    let words =
        text.split(|character: char| !(character.is_alphanumeric() || "-_".contains(character)));
    words.map(|word| word.trim_matches(['-', '_'])).filter(|word| !word.is_empty())
}

/// Returns the words of an input.
pub fn slots(content: &Content) -> Slots {
    let mut by_name: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for field in &content.fields {
        let is_plain = |character: char| character.is_alphanumeric() || "._-".contains(character);
        let name =
            field.name.replace('[', ".").replace(']', "").replace(|other| !is_plain(other), "_");
        by_name.entry(name).or_default().extend(words(&field.value));
    }
    let mut slots = Slots::new();
    for (name, all) in by_name {
        for (word, position) in all.iter().zip(1..) {
            let slot = if all.len() == 1 { name.clone() } else { format!("{name}#{position}") };
            slots.insert(slot, (*word).to_owned());
        }
    }
    slots
}

pub fn has_digit(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
}

/// True for a word that a program would not write by chance.
pub fn is_unmistakable(word: &str) -> bool {
    let is_hex = word.bytes().all(|byte| byte.is_ascii_hexdigit());
    let shortest = if is_hex { MIN_HEX_LENGTH } else { MIN_LENGTH };
    has_digit(word) && (shortest..=MAX_LENGTH).contains(&word.len())
}

/// True for a part of an RFC 3339 time, and for any other word that has a [`time`]. A program may read the same time from its
/// own clock, while it works on another input.
pub fn is_time(word: &str) -> bool {
    time(word).is_some() || word.strip_suffix('Z').is_some_and(is_number)
}

fn is_number(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns the seconds since 1970 of a word that is a Unix time from 2023 to 2033 in any unit, or a date of ISO 8601. Colons end a
/// word, so the extended format has at most the hour.
pub fn time(word: &str) -> Option<f64> {
    if let Some(time) = unix_time(word).filter(|_| ("17".."20").contains(&word)) {
        return Some(time);
    }
    let is_extended = matches!(word.as_bytes(), [_, _, _, _, b'-', _, _, b'-', ..])
        && word.split(['-', 'T']).all(is_number);
    // With or without its `T`, in seconds or milliseconds.
    let is_basic = ("2020".."2040").contains(&word)
        && word.trim_end_matches('Z').split('T').all(is_number)
        && [14, 17].contains(&word.bytes().filter(u8::is_ascii_digit).count());
    let digits = (is_extended || is_basic).then(|| word.replace(['-', 'T'], ""))?;
    let part = |at: usize| digits.get(at..at + 2).and_then(|two| two.parse().ok()).unwrap_or(0);
    let date = Date::new(digits.get(..4)?.parse().ok()?, part(4), part(6)).ok()?;
    let clock = [8, 10, 12].into_iter().fold(0.0, |sum, at| 60.0 * sum + f64::from(part(at)));
    Some(date.duration_since(Date::constant(1970, 1, 1)).as_secs_f64() + clock)
}

/// Returns the seconds of a number that has as many digits as a Unix time in any unit.
fn unix_time(word: &str) -> Option<f64> {
    let digits = word.split('.').next().filter(|digits| is_number(digits))?;
    [10, 13, 16, 19].contains(&digits.len()).then(|| digits[..10].parse().ok())?
}

/// In seconds.
pub const DAY: i64 = 86_400;

/// A date, a time of day, or both.
#[derive(Clone, Copy, Debug)]
pub struct Time {
    /// The whole seconds in its own time zone: since 1970 or, without a date, since midnight.
    pub local: f64,
    /// The seconds by which that zone is ahead of UTC.
    zone: f64,
    pub format: TimeFormat,
}

/// What tells a time from the same one in another unit, or without one of its parts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TimeFormat {
    /// The length of its date or its Unix time; 0 if it has neither.
    date: usize,
    has_time_of_day: bool,
    has_zone: bool,
}

impl Time {
    /// Reads the time in a word.
    pub fn of(word: &str) -> Option<Self> {
        let parts = Vec::from_iter(word.split(':'));
        let two = |digits: Option<&str>| digits.filter(|it| has_digit(it))?.parse::<f64>().ok();
        let clock = (1..parts.len()).find_map(|at| {
            let hour = two(parts[at - 1].get(parts[at - 1].len().checked_sub(2)?..))?;
            // In `order-17:1767225600`, the colon is no part of a time.
            let minute =
                parts[at].split_at_checked(2).filter(|it| !it.1.starts_with(char::is_numeric));
            let second =
                two(parts.get(at + 1).filter(|_| parts[at].len() == 2).and_then(|it| it.get(..2)));
            Some((
                hour,
                60.0 * two(minute.map(|it| it.0))? + second.unwrap_or(0.0),
                parts[at..].concat(),
            ))
        });
        let date = words(word).find_map(|it| Some((time(it)?, it.len())));
        let local = match (date, &clock) {
            // The word of the date has the hour.
            (Some((date, _)), clock) => date + clock.as_ref().map_or(0.0, |(_, rest, _)| *rest),
            (None, clock) => clock.as_ref().map(|(hour, rest, _)| 3600.0 * hour + rest)?,
        };
        let rest = clock.as_ref().map_or("", |(.., rest)| rest);
        let zone = rest.find(['+', '-']).and_then(|at| {
            let seconds = 3600.0 * two(rest.get(at + 1..at + 3))?
                + 60.0 * two(rest.get(at + 3..at + 5)).unwrap_or(0.0);
            Some(if rest[at..].starts_with('-') { -seconds } else { seconds })
        });
        let (date, has_zone) =
            (date.map_or(0, |(_, length)| length), zone.is_some() || rest.contains('Z'));
        let format = TimeFormat { date, has_time_of_day: clock.is_some(), has_zone };
        Some(Time { local, zone: zone.unwrap_or(0.0), format })
    }

    /// Reads the time at a position among some words. A date and the time of day after it are one time. A Unix time may be of any year.
    pub fn among(words: &[&str], position: usize) -> Option<Self> {
        let at = |position: usize| Time::of(words.get(position)?);
        let joined = |first: usize| {
            let (date, clock) = at(first).zip(at(first + 1)).filter(|(date, clock)| {
                date.local % DAY as f64 == 0.0 && date.has_date() && !clock.has_date()
            })?;
            Some(Time {
                local: date.local + clock.local,
                format: TimeFormat { date: date.format.date, ..clock.format },
                ..clock
            })
        };
        let unix = || {
            let format = TimeFormat {
                date: words[position].split('.').next()?.len(),
                has_time_of_day: false,
                has_zone: false,
            };
            Some(Time { local: unix_time(words[position])?, zone: 0.0, format })
        };
        position
            .checked_sub(1)
            .and_then(joined)
            .or_else(|| joined(position))
            .or_else(|| at(position))
            .or_else(unix)
    }

    pub fn has_date(self) -> bool {
        self.format.date > 0
    }

    /// Returns the most colons that it is written with.
    pub fn colons(self) -> usize {
        2 * usize::from(self.format.has_time_of_day) + usize::from(self.format.has_zone)
    }

    pub fn utc(self) -> f64 {
        self.local - self.zone
    }
}

pub fn lower_words<'t>(texts: impl IntoIterator<Item = &'t str>) -> BTreeSet<String> {
    texts.into_iter().flat_map(words).map(str::to_lowercase).collect()
}
