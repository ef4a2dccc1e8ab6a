//! Finds the masked times that keep their distance from the clock, so that trials can compare them. Any other is a question: it is
//! computed from earlier records or by chance, and a wrong one would not show.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use retrial_env::WallTime;
use retrial_history::Field;
use retrial_plan::CausedOutput;

use super::affixes;
use retrial_attribution::judge::{
    ids::{DAY, Time},
    items::Layout,
    serial::SerialRun,
    template::{MASKED, has_clock, map_words, read},
    times::{Now, Reading, of_intermediate, readings},
};

const STARTS: [WallTime; 2] = [WallTime::SIMULATION_START, SerialRun::SECOND_START];

/// Replaces those masks of an output with `{now}`, and narrows each mask to the part of its word that varies. Returns the fields
/// whose times remain masked.
pub(super) fn add(
    cause: &mut CausedOutput,
    layout: &Layout,
    runs: &[SerialRun; 2],
) -> BTreeSet<String> {
    let (content, mut hidden) = (cause.content.clone(), BTreeSet::new());
    if content.values().all(|pattern| !pattern.contains(MASKED)) {
        return hidden;
    }
    let outputs = runs.each_ref().map(|run| {
        let writes = run.ledger.writes_to(&cause.output).filter(|write| write.during.is_some());
        let items = writes.flat_map(|write| {
            write.items(&run.ledger.ids, layout).into_iter().map(move |item| (write, item))
        });
        // Without an id, a trial cannot tell which sample an output is for.
        Vec::from_iter(items.filter(|(_, item)| {
            let is_own = |work: &usize| cause.sample.as_ref() == Some(&run.samples[*work]);
            (layout.is_whole || item.named.is_empty() || item.named.iter().any(is_own))
                && read(&content, &item.fields, None).is_some()
        }))
    });
    let (mut places, mut kept) = (BTreeMap::<_, [Vec<Reading<'_>>; 2]>::new(), BTreeSet::new());
    for (index, start) in STARTS.into_iter().enumerate() {
        for (write, item) in &outputs[index] {
            let all = readings(&runs[index].ledger, start, (write, item), &content, |pattern| {
                pattern == MASKED
            });
            let is_chosen = |field: &String| {
                [Field::TTL, Field::TIMESTAMP].contains(&&**field)
                    || !item.incidental.contains(field)
            };
            for reading in all.into_iter().filter(|it| is_chosen(it.field)) {
                let (place, next) = (
                    (reading.field, reading.position),
                    write.next.map(|next| &runs[index].ledger.writes[next]),
                );
                let is_left = next.is_none_or(|next| next.during != write.during);
                kept.extend(
                    (layout.is_whole && is_left && reading.first.during != write.during)
                        .then_some(place),
                );
                places.entry(place).or_default()[index].push(reading);
            }
        }
    }
    for ((field, position), own) in places {
        let words = own.iter().zip(runs).flat_map(|(readings, run)| {
            readings.iter().map(|Reading { word, item, .. }| {
                let work = item.named.first().filter(|_| !layout.is_whole);
                (*word, work.map(|work| &run.ledger.inputs[*work]))
            })
        });
        let [head, tail] = affixes::of(&Vec::from_iter(words));
        // Anything else in the word, such as a total, would be hidden with its time.
        let colons = |text: &str| text.matches(':').count();
        let is_only_time = |it: &Reading<'_>| {
            it.time.is_some_and(|time| {
                colons(it.word) <= time.colons() + colons(&head) + colons(&tail)
            })
        };
        let now = fit(&own).filter(|_| own.iter().flatten().all(is_only_time));
        let now = now.map(|now| Now { is_kept: kept.contains(&(field, position)), ..now });
        // A stream processor takes the timestamp of its output from its input.
        hidden.extend(
            (now.is_none() && are_times(&own) && field != Field::TIMESTAMP).then(|| field.clone()),
        );
        let placeholder = now.map_or(MASKED.to_owned(), |now| now.to_string());
        let pattern = &mut cause.content[field];
        *pattern = map_words(pattern, |at, word| match at == position {
            true => [&*head, &placeholder, &tail].concat(),
            false => word.to_owned(),
        });
    }
    hidden
}

/// Returns the fields that have another time before their final one, like the expiry of an entry while it is pending.
pub(super) fn intermediate(
    causes: &[CausedOutput],
    layout: &Layout,
    runs: &[SerialRun; 2],
) -> BTreeSet<String> {
    let (contents, mut all) = (causes.iter().map(|cause| &cause.content), BTreeSet::new());
    let Some(cause) = causes.iter().find(|cause| cause.content.values().any(|it| has_clock(it)))
    else {
        return all;
    };
    for (SerialRun { ledger, .. }, start) in runs.iter().zip(STARTS) {
        for write in ledger.writes_to(&cause.output).filter(|write| write.next.is_some()) {
            for item in write.items(&ledger.ids, layout) {
                if contents.clone().all(|content| read(content, &item.fields, None).is_none()) {
                    let own = of_intermediate(
                        ledger,
                        (start, Duration::ZERO),
                        (write, &item),
                        contents.clone(),
                    );
                    all.extend(own.into_iter().map(|(field, _)| field));
                }
            }
        }
    }
    all
}

/// Returns the roundest distance from the clock that explains all words of both runs. They may have been rounded down to any unit
/// that divides them all.
fn fit(runs: &[Vec<Reading<'_>>; 2]) -> Option<Now> {
    let (mut least, mut most, mut precision) = (f64::MIN, f64::MAX, DAY);
    for reading in runs.iter().flatten() {
        let [own_least, own_most] = reading.offsets()?;
        (least, most) = (least.max(own_least), most.min(own_most));
        precision = gcd(precision, reading.time?.local as i64);
    }
    // A date that is not part of the time would differ between the runs, and stay masked.
    let dateless = runs.iter().flatten().filter(|it| it.time.is_some_and(|time| !time.has_date()));
    let days = BTreeSet::from_iter(dateless.filter_map(|it| {
        Some(((it.instant()? + it.time?.local - it.time?.utc()) as i64).div_euclid(DAY))
    }));
    let now = Now::between([least, most], precision).filter(|_| days.len() < 2)?;
    // One run alone shows no clock, and a span has a limit.
    Now::parse(&now.to_string()).filter(|_| runs.iter().all(|it| !it.is_empty()))
}

fn gcd(one: i64, other: i64) -> i64 {
    if other == 0 { one } else { gcd(other, one % other) }
}

/// True if half of the words have a date, or if a time of day is later in the second run, as its clock is. A duration looks like a
/// time of day too, and a random number may look like a Unix time.
fn are_times(runs: &[Vec<Reading<'_>>; 2]) -> bool {
    let all = Vec::from_iter(runs.iter().flatten().map(|reading| Time::of(reading.word)));
    let dates = all.iter().filter(|time| time.is_some_and(Time::has_date)).count();
    let gap = (SerialRun::SECOND_START.0 - WallTime::SIMULATION_START.0) as f64 / 1e3;
    let [first, second] = runs.each_ref().map(|it| Some(it.first()?.offsets()?[0]));
    2 * dates >= all.len()
        || first.zip(second).is_some_and(|(one, other)| (one - other).abs() < gap / 2.0)
}
