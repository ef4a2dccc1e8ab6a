//! Decides whether an output has enough of a record to stand in for its work: a dead letter, or a call to a second provider.

use std::collections::BTreeSet;

use retrial_history::{Change, Content, Field, Output};

use crate::{
    baseline::{Baseline, Class},
    ids::{Work, words},
    items::{Fields, Item, payload, values},
    ledger::Ledger,
};

type Words = BTreeSet<String>;

/// Returns the effect that an item of an output is for a record: one of its parts, or the diversion that excuses them all.
pub(crate) fn effect(
    baseline: &Baseline,
    ledger: &Ledger,
    (work, class): (Work, &Class),
    output: &Output,
    item: &Item,
) -> Option<usize> {
    // What the record reaches anyway, such as an audit topic or an inbox, is not looked at when it fails.
    if baseline.reached.get(class)?.contains(&output.destination)
        || matches!(output.change, Change::Delete(_))
    {
        return None;
    }
    let input = &ledger.inputs[work];
    let mut given = words_of(payload(&input.content).map(|it| &*it.value));
    given.remove("null");
    let destinations = baseline.destinations.values().filter(|it| !it.is_log);
    let parts = destinations.flat_map(|destination| {
        let parts =
            (destination.first_effect..).zip(destination.parts.get(class).into_iter().flatten());
        parts.filter_map(move |(effect, part)| Some((destination, effect, part.fields.as_ref()?)))
    });
    let written = words_of(parts.clone().flat_map(|it| values(it.2)));
    let known =
        &words_of(input.content.fields.iter().flat_map(|it| [&*it.name, &*it.value])) | &written;
    let has = data(&output.content, &known);
    // An alert has an id too, so that alone is not enough.
    let suffices = |needed: &Words| needed.len() > 1 && needed.is_subset(&has);

    let substituted = parts.filter_map(|(destination, effect, expected)| {
        let actual = destination.project(&item.fields);
        let is_same =
            actual == *expected || (body(expected).count() > 1 && body(&actual).eq(body(expected)));
        (is_same || suffices(&(&words_of(values(expected)) & &given))).then_some((
            !is_same,
            input.count(effect),
            effect,
        ))
    });
    let one = substituted.min().map(|it| it.2);
    // A second provider replaces one call, and does not excuse the record's other outputs.
    let is_call = output.record.is_none() && output.change == Change::Append;
    let is_whole = suffices(&given)
        || ledger.copied_in(&output.content) == Some(work)
        || (!is_call && suffices(&(&written & &given)));
    let is_first = input.diverted_to.as_ref().is_none_or(|it| *it == output.destination);
    match is_whole && !(is_call && one.is_some()) {
        true => is_first.then(|| baseline.diversion()),
        false => one,
    }
}

fn words_of<'t>(texts: impl IntoIterator<Item = &'t str>) -> Words {
    texts.into_iter().flat_map(words).map(str::to_lowercase).collect()
}

/// Returns the words of the fields and CSV cells that hold data, and no message about it: at most one of their words is
/// unknown, like the `b` before Python's bytes.
fn data(content: &Content, known: &Words) -> Words {
    let cells = content.fields.iter().flat_map(|it| it.value.split([',', ';', '|', '\t']));
    cells
        .map(|cell| words_of([cell]))
        .filter(|it| it.difference(known).count() < 2)
        .flatten()
        .collect()
}

fn body(fields: &Fields) -> impl Iterator<Item = (&String, &Vec<String>)> {
    fields.iter().filter(|(name, _)| name.starts_with(Field::VALUE))
}
