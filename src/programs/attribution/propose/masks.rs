//! Finds the masks that would hide work.
//!
//! A value that differs between the serial runs is masked, since no trial could be compared with it. That is harmless for a
//! generated id, a record's position or the count of a timer. But a total differs too if a timer also changes it, or if it depends
//! on the order of records with different keys. Nothing would show a wrong one, so such a mask is a question.
//!
//! A run with other numbers in its records shows what is computed from those. It cannot show a count, and it varies only the
//! numbers that a sample spells out. So the course of a value is examined as well. Times are left to `times`.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    hints::{has_time, is_binary},
    rerun::Rerun,
    templates::Example,
};
use crate::judge::{
    ids::{Time, has_digit},
    ledger::Write,
    serial::SerialRun,
    template::{Fields, MASKED, increment, is_null, words},
};

/// The smallest number that is taken for a generated id. Nearly all of 64 bits are larger, and a quota in bytes is not.
const SMALLEST_ID: f64 = 1e17;

/// A field, and the position of a word in it.
type Place<'f> = (&'f str, usize);

/// Returns the fields in which records change a masked value. `backlog` and `rerun` may each cost a further run.
pub(super) fn hiding_work<'r>(
    run: &SerialRun,
    examples: &[Example<'_>],
    backlog: impl Fn() -> &'r SerialRun,
    rerun: impl Fn() -> &'r Rerun,
) -> BTreeSet<String> {
    let mut all: BTreeMap<Place<'_>, Vec<_>> = BTreeMap::new();
    for example in examples {
        let own = example.masked.iter().filter(|(name, marks)| {
            marks.contains(MASKED) && !example.observed.item.incidental.contains(*name)
        });
        for (name, marks) in own {
            let (value, own_marks) = (&example.fields[name], words(marks));
            for (at, word) in words(value).into_iter().enumerate() {
                let is_masked = marks == MASKED || own_marks.get(at) == Some(&MASKED);
                let is_time = has_time(word) || Time::of(word).is_some();
                if is_masked && (is_binary(name) || (!is_time && number(word).is_some())) {
                    all.entry((name, at)).or_default().push((example, word));
                }
            }
        }
    }
    all.retain(|&place, series| {
        // Entries may keep different things in one field, so a time or an id in one says nothing about another.
        let mut entries: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for &(example, word) in &*series {
            let key = example.observed.write.output.change.key();
            entries.entry(key).or_default().push((example, word));
        }
        let is_changed = entries.values().any(|own| records_change(run, own, place, &backlog));
        entries.retain(|_, own| numbers(run, own).is_some());
        is_changed
            || is_running_sum(run, &mut Vec::from_iter(entries.into_values().flatten()))
            || series
                .iter()
                .any(|(own, _)| rerun().has_varied_word(&own.observed.write.output, place))
    });
    all.into_keys().map(|(name, _)| name.to_owned()).collect()
}

/// True if a word of one entry has had several values, and nothing but the records explains that. Other explanations are
/// a generated id, a record's position, the count of a timer, and a measurement: a fraction that does not add up, and stops
/// changing with the input.
fn records_change<'r>(
    run: &SerialRun,
    versions: &[(&Example<'_>, &str)],
    place: Place<'_>,
    backlog: impl Fn() -> &'r SerialRun,
) -> bool {
    let is_last = |(example, _): &&(&Example<'_>, &str)| example.observed.write.next.is_none();
    versions.iter().filter(is_last).any(|&(example, word)| {
        let last = example.observed.write;
        let mut values = history(run, last).remove(&place).unwrap_or_default();
        values.retain(|(_, word)| !is_null(word));
        let [earlier @ .., _] = &values[..] else { return false };
        let other =
            example.other.and_then(|other| words(other.get(place.0)?).get(place.1).copied());
        let is_fraction =
            |(_, word): &(u64, &str)| number(word).is_some_and(|(_, value)| value.fract() != 0.0);
        let is_measured = values.iter().all(is_fraction)
            && !accumulates(&Vec::from_iter(
                values.iter().filter_map(|(at, word)| Some((*at, number(word)?.1))),
            ))
            && !is_still_changing(run, &values);
        !earlier.is_empty()
            && (is_binary(place.0) || !is_generated(word, earlier, other.unwrap_or(word)))
            && !is_measured
            && !are_positions(run, versions)
            && !is_counted_by_timer(backlog(), last, place)
    })
}

/// True if the last value of a word is a generated id. That may look like a number by chance, but most of its `earlier` values and
/// the `other` run's do not. A word without a digit may stand for a total that has not begun, such as `none`.
fn is_generated(last: &str, earlier: &[(u64, &str)], other: &str) -> bool {
    let Some((text, value)) = number(last) else { return true };
    let earlier = earlier.iter().map(|(_, word)| *word).filter(|word| has_digit(word));
    let (like, unlike): (Vec<_>, Vec<_>) =
        earlier.chain([other]).partition(|word| number(word).is_some_and(|own| own.0 == text));
    value.abs() >= SMALLEST_ID || unlike.len() > like.len()
}

/// True if the [`changes`] of a word add up to two of its largest steps, and differ from the elapsed seconds by more than one step.
/// A measurement stays within about one step of its first value, and an uptime within one step of the clock.
fn accumulates(values: &[(u64, f64)]) -> bool {
    let [(since, first), .., (until, last)] = *values else { return false };
    let largest = values.windows(2).map(|pair| (pair[1].1 - pair[0].1).abs()).fold(0.0, f64::max);
    // Two equal steps may add up to a little less after rounding.
    (last - first).abs() > 1.99 * largest
        && (last - first - (until - since) as f64 / 1e9).abs() > largest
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

/// True if no record changes a number or any binary content in this entry of the run with a backlog.
pub(super) fn has_only_timers(backlog: &SerialRun, writes: &[&Write]) -> bool {
    changes(writes.iter().copied()).into_iter().all(|(place, values)| {
        let may_be_total = |(_, word): &(u64, &str)| {
            is_binary(place.0) || (number(word).is_some() && !has_time(word))
        };
        values.len() < 2
            || !values.iter().all(may_be_total)
            || is_counted_by_timer(backlog, writes[0], place)
    })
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

/// True if a number in the entry of this write goes on with a backlog as it did before there was any input: in the same direction, and
/// never ahead of its period. The records arrive at once, so whatever they added to it would put it ahead, or turn it back.
fn is_counted_by_timer(backlog: &SerialRun, write: &Write, place: Place<'_>) -> bool {
    let entries = backlog.ledger.entries(&write.output.destination);
    let key = write.output.change.key();
    let same = entries.into_iter().find(|writes| writes[0].output.change.key() == key);
    let values = same.and_then(|writes| changes(writes.into_iter()).remove(&place));
    let steps = values.unwrap_or_default();
    let steps = steps.windows(2).map(|pair| {
        let [(since, before), (at, after)] = [pair[0], pair[1]];
        Some((at, at - since, increment(number(before)?.1, number(after)?.1)))
    });
    let Some(steps) = steps.collect::<Option<Vec<_>>>() else { return false };
    // The first step may follow a value from the start.
    let (idle, busy) = steps.split_at(steps.partition_point(|(at, ..)| *at < backlog.times[0]));
    let (Some((_, period, step)), Some((since, ..))) =
        (idle.iter().skip(1).min_by_key(|(_, period, _)| period), idle.last())
    else {
        return false;
    };
    let mut count = 0.0;
    busy.iter().all(|(at, _, own)| {
        let steps = *own as f64 / *step as f64;
        count += steps;
        steps >= 1.0 && steps.fract() == 0.0 && count <= (at - since) as f64 / *period as f64 + 0.5
    })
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
    (!is_id && !are_positions(run, series)).then(|| parsed.iter().map(|own| own.1).collect())
}

/// True if each word is the offset of its record, the next offset, or its partition.
fn are_positions(run: &SerialRun, series: &[(&Example<'_>, &str)]) -> bool {
    series.iter().all(|(example, word)| {
        let value = number(word).map(|(_, value)| value);
        run.ledger.inputs[example.observed.work].receipts.iter().any(|receipt| {
            let (partition, offset) =
                (receipt.delivery.partition.partition, receipt.delivery.offset.0);
            [offset, offset + 1, partition.into()].iter().any(|own| Some(*own as f64) == value)
        })
    })
}

/// Returns the text around the only number in a word, such as a currency, and that number.
pub(super) fn number(word: &str) -> Option<([&str; 2], f64)> {
    let digit = word.find(|own: char| own.is_ascii_digit())?;
    let start = if word[..digit].ends_with('-') { digit - 1 } else { digit };
    let end = word.rfind(|own: char| own.is_ascii_digit())? + 1;
    let value = word[start..end].parse().ok().filter(|value: &f64| value.is_finite())?;
    Some(([&word[..start], &word[end..]], value))
}

/// True if records change a value that a timer keeps writing, so that its writes must not be masked as background. `writes` have the
/// virtual time and the fields of each, and `idle` is the time after which no record has any work left.
pub(super) fn follows_input(writes: &[(u64, Fields)], [first, idle, end]: [u64; 3]) -> bool {
    // One series for each field, and for each kind of write: those that differ only in words with digits.
    let mut all: BTreeMap<_, Vec<(u64, &str)>> = BTreeMap::new();
    for (at, fields) in writes.iter().filter(|(at, _)| *at >= first) {
        let words =
            fields.iter().filter(|(_, value)| !has_time(value)).flat_map(|(name, value)| {
                words(value)
                    .into_iter()
                    .enumerate()
                    .map(move |(position, word)| ((name, position), word))
            });
        let (varying, kind): (Vec<_>, Vec<_>) = words.partition(|(_, word)| has_digit(word));
        for (place, word) in varying {
            all.entry((kind.clone(), place)).or_default().push((*at, word));
        }
    }
    all.values().any(|series| {
        let (busy, quiet) = series.split_at(series.partition_point(|(at, _)| *at < idle));
        let (earlier, later) =
            quiet.split_at(quiet.partition_point(|(at, _)| *at < idle.midpoint(end)));
        let [busy_values, earlier, later] = [busy, earlier, later]
            .map(|part| BTreeSet::from_iter(part.iter().map(|(_, word)| *word)));
        match earlier == later {
            true => !later.is_empty() && !busy_values.is_subset(&later),
            false => changes_its_rate(busy, quiet) == Some(true),
        }
    })
}

/// True if a number moves differently while there is input, by more than its steps without input can explain. `None` unless there are
/// enough values, and all are numbers.
fn changes_its_rate(busy: &[(u64, &str)], quiet: &[(u64, &str)]) -> Option<bool> {
    let parse = |(at, word): &(u64, &str)| Some((*at as f64, number(word)?.1));
    let (start, quiet) =
        (parse(busy.first()?)?, quiet.iter().map(parse).collect::<Option<Vec<_>>>()?);
    let [from, .., to] = quiet[..] else { return None };
    let largest = quiet.windows(2).map(|pair| (pair[1].1 - pair[0].1).abs()).fold(0.0, f64::max);
    let expected = (to.1 - from.1) * (from.0 - start.0) / (to.0 - from.0);
    Some((from.1 - start.1 - expected).abs() > 3.0 * largest + expected.abs() / 4.0)
}
