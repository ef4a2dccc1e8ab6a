//! Finds the masks that would hide work.
//!
//! A value that differs between the serial runs is masked, since no trial could be compared with it. But a total differs too if a
//! timer also changes it, or if it depends on the order of records with different keys. So a masked number is a question, unless it
//! is an id, a record's position, or named like a measurement. Times are left to `times`.

use std::collections::BTreeMap;

use retrial_attribution::judge::{
    ids::{Time, has_digit},
    ledger::Write,
    serial::SerialRun,
    template::{MASKED, increment, words},
};

use super::{
    hints::{has_time, is_binary, is_measurement},
    templates::Example,
};

/// The smallest number that is taken for a generated id. Nearly all of 64 bits are larger, and a quota in bytes is not.
const SMALLEST_ID: f64 = 1e17;

/// A field, and the position of a word in it.
type Place<'f> = (&'f str, usize);

/// Returns the fields with such a number, each with whether it looks like a total. Any other may still become a variable.
pub(super) fn hidden_numbers(run: &SerialRun, examples: &[Example<'_>]) -> BTreeMap<String, bool> {
    let mut all: BTreeMap<Place<'_>, Vec<_>> = BTreeMap::new();
    for example in examples {
        let item = &example.observed.item;
        for (name, marks) in &example.masked {
            let is_chosen = !item.incidental.contains(name) && !item.envelope.contains(name);
            for (at, word) in words(&example.fields[name]).into_iter().enumerate() {
                let is_masked = marks == MASKED || words(marks).get(at) == Some(&MASKED);
                let is_number = has_digit(word) && !has_time(word) && Time::of(word).is_none();
                if is_chosen && is_masked && (is_binary(name) || is_number) && !is_measurement(name)
                {
                    all.entry((name, at)).or_default().push((example, word));
                }
            }
        }
    }
    let mut hidden = BTreeMap::new();
    for ((name, _), mut series) in all {
        // Entries may keep different things in one field, so an id in one says nothing about another. A total may
        // begin with a word.
        let mut entries: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for &(example, word) in &series {
            let entry = example.observed.entry.as_ref().map(|(index, _)| *index);
            entries.entry(entry).or_default().push((example, word));
        }
        entries.retain(|_, series| {
            is_binary(name) || numbers(run, &series[series.len() / 2..]).is_some()
        });
        let has_changed =
            entries.values().flatten().any(|(Example { observed, fields, .. }, _)| {
                let before = observed.entry.as_ref().and_then(|(_, previous)| previous.get(name));
                before.is_some_and(|before| *before != fields[name])
            });
        if !entries.is_empty() {
            *hidden.entry(name.to_owned()).or_default() |=
                has_changed || is_running_sum(run, &mut series);
        }
    }
    hidden
}

/// True if these writes have several numbers in one place, apart from times. Records may have changed it, as they do a report of a timer.
pub(super) fn has_changing_number<'w>(writes: impl Iterator<Item = &'w Write>) -> bool {
    changes(writes).into_iter().any(|((name, _), values)| {
        let may_be_total = |(_, word): &(u64, &str)| {
            is_binary(name)
                || (number(word).is_some() && !has_time(word) && Time::of(word).is_none())
        };
        values.len() > 1 && values.iter().all(may_be_total) && !is_measurement(name)
    })
}

/// Returns the places of an entry to which a timer keeps giving new values. Both serial runs may be equally long, so their final
/// values do not show that.
pub(super) fn still_changing<'r>(run: &'r SerialRun, last: &'r Write) -> Vec<Place<'r>> {
    let mut all = history(run, last);
    all.retain(|_, changes| is_still_changing(run, changes));
    all.into_keys().collect()
}

/// True if a word has at least two [`changes`] after the last input, and the run ends before the next is overdue.
fn is_still_changing(run: &SerialRun, changes: &[(u64, &str)]) -> bool {
    let [_, last_input, end] = run.times;
    let [.., (before, _), (last, _)] = *changes else { return false };
    before > last_input && end - last <= (last - before) * 3 / 2
}

/// Returns the [`changes`] of the entry with this last write.
fn history<'r>(run: &'r SerialRun, last: &'r Write) -> BTreeMap<Place<'r>, Vec<(u64, &'r str)>> {
    let writes =
        std::iter::successors(Some(last), |write| Some(&run.ledger.writes[write.previous?]));
    changes(Vec::from_iter(writes).into_iter().rev())
}

/// Returns the values that the writes of one entry give each word, each with the virtual time of that change.
fn changes<'w>(
    writes: impl Iterator<Item = &'w Write>,
) -> BTreeMap<Place<'w>, Vec<(u64, &'w str)>> {
    let mut all: BTreeMap<_, Vec<(u64, &str)>> = BTreeMap::new();
    for write in writes {
        for field in write.output.content.fields.iter().filter(|field| !field.is_incidental) {
            for (at, word) in words(&field.value).into_iter().enumerate() {
                let own = all.entry((&*field.name, at)).or_default();
                if own.last().is_none_or(|(_, last)| *last != word) {
                    own.push((write.at, word));
                }
            }
        }
    }
    all
}

/// True if most numbers differ from the one before by a number of their record. A step of 1 is that of a sequence.
fn is_running_sum(run: &SerialRun, series: &mut [(&Example<'_>, &str)]) -> bool {
    series.sort_by_key(|(example, _)| example.observed.write.event);
    let Some(values) = numbers(run, series) else { return false };
    let shares = (1..values.len()).filter(|at| {
        let input = &run.ledger.inputs[series[*at].0.observed.work];
        let step = increment(values[at - 1], values[*at]).unsigned_abs() as f64 / 1e6;
        step != 0.0 && step != 1.0 && (input.has_number(step) || input.has_number(-step))
    });
    2 * shares.count() > values.len()
}

/// Returns the numbers in these words; `None` if they are times, generated ids, or the positions of their records.
fn numbers(run: &SerialRun, series: &[(&Example<'_>, &str)]) -> Option<Vec<f64>> {
    let parsed = series.iter().map(|(_, word)| number(word).filter(|_| !has_time(word)));
    let parsed = parsed.collect::<Option<Vec<_>>>()?;
    let is_id =
        parsed.iter().any(|(text, value)| *text != parsed[0].0 || value.abs() >= SMALLEST_ID);
    (!is_id && !are_positions(run, series)).then(|| parsed.iter().map(|it| it.1).collect())
}

/// True if each word is the offset of its record, the next offset, or its partition.
fn are_positions(run: &SerialRun, series: &[(&Example<'_>, &str)]) -> bool {
    series.iter().all(|(example, word)| {
        let value = number(word).map(|(_, value)| value);
        run.ledger.inputs[example.observed.work].receipts.iter().any(|receipt| {
            let (partition, offset) =
                (receipt.delivery.partition.partition, receipt.delivery.offset.0);
            [offset, offset + 1, partition.into()].iter().any(|it| Some(*it as f64) == value)
        })
    })
}

/// Returns the text around the only number in a word, such as a currency, and that number.
pub(super) fn number(word: &str) -> Option<([&str; 2], f64)> {
    let digit = word.find(|it: char| it.is_ascii_digit())?;
    let start = if word[..digit].ends_with('-') { digit - 1 } else { digit };
    let end = word.rfind(|it: char| it.is_ascii_digit())? + 1;
    let value = word[start..end].parse().ok().filter(|value: &f64| value.is_finite())?;
    Some(([&word[..start], &word[end..]], value))
}
