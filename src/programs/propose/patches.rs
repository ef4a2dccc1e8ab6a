//! Guesses the line of a contract under which an unmatched item would count. The judge tries it, and asks whether it is meant.

use std::collections::BTreeSet;

use retrial_attribution::judge::{
    Judge,
    alternatives::{has_subtree, is_copy, locate},
    expected,
    items::{Item, columns, payload, without_indices},
    ledger::{Write, last_name},
    spec::Destination,
    template::{ANY, Fields, MASKED, Template, differences, is_null, number},
};
use retrial_attribution::{Patches, Unmatched};
use retrial_history::{Field, Medium};
use retrial_plan::{Alternative, Occasion};

use crate::hints::{FAILURES, has_time, hint, is_failure};

/// The guesses that the judge tries in a trial.
pub const PATCHES: Patches = Patches { mask, permit, ids: crate::ids::ids_line };

/// The highest number that may count the attempts of one record.
const MAX_ATTEMPTS: f64 = 1_000.0;

/// Masks a header, a description of a batch, a counter of attempts, a flag that may report a redelivery, and what a second write of
/// an entry changes: the time of the update, and a number that has grown.
fn mask(
    unmatched: &Unmatched<'_>,
    destination: &Destination,
    effect: usize,
    expected: &Fields,
) -> (Vec<String>, bool) {
    let Unmatched { judge, write, item, work } = *unmatched;
    let (input, is_rewritten) = (&judge.ledger.inputs[work], judge.held(write, work, effect) > 0);
    let has_grown = |name: &&String| {
        let numbers = number(&item.fields, name).zip(number(expected, name));
        is_rewritten
            && numbers.is_some_and(|(new, old)| {
                new / old > 1.0 && (new % old == 0.0 || !input.has_number(old))
            })
    };
    let may_vary = |name: &&String| {
        let (usual, actual) = (expected.get(*name), item.fields.get(*name));
        let mut patterns = destination.templates.iter().filter_map(|it| it.content.get(*name));
        let is_counter = usual.is_none_or(|usual| usual == "0" || usual == "1")
            && patterns.all(|pattern| Some(pattern) == usual)
            && number(&item.fields, name)
                .is_some_and(|count| count.fract() == 0.0 && (1.0..MAX_ATTEMPTS).contains(&count));
        let is_flag =
            input.receipts.len() > 1 && actual.is_some_and(|it| it.parse::<bool>().is_ok());
        let is_copied = values(unmatched).iter().any(|it| last_name(&it.name) == last_name(name));
        ((is_counter || is_flag) && !is_copied)
            || (is_rewritten
                && usual.is_none_or(|it| is_null(it))
                && actual.is_some_and(|it| has_time(it)))
            || has_grown(name)
            || ["attempt", "retr"].iter().any(|mark| last_name(name).contains(mark))
            || name.starts_with(Field::HEADERS)
            || item.incidental.contains(*name)
            || (item.envelope.contains(*name) && !item.is_alone)
            || item.named.len() > 1 && destination.layout.singles.is_some()
    };
    let (names, mut mask) = (
        differences(&item.fields, expected),
        crate::outputs::shuffled_lists(&item.fields, expected),
    );
    mask.extend(names.iter().copied().filter(may_vary).map(|name| without_indices(name)));
    (mask.into_iter().collect(), names.iter().any(has_grown))
}

/// Further fields are masked only if there are any.
fn permit(unmatched: &Unmatched<'_>) -> Vec<Alternative> {
    let all = alternatives(unmatched).into_iter().flat_map(|exact| {
        let mut open = exact.clone();
        open.content.extend((!exact.content.is_empty()).then(|| ("*".into(), MASKED.into())));
        [exact, open]
    });
    all.collect()
}

/// Returns the alternatives that it may be, the narrowest first.
fn alternatives(unmatched: &Unmatched<'_>) -> Vec<Alternative> {
    let Unmatched {
        judge: judge @ Judge { spec, ledger, .. },
        write: Write { output, .. },
        item,
        work,
    } = *unmatched;
    let (class, input) = (judge.class(work), &ledger.inputs[work]);
    let new = |instead_of, content, reason: &str| Alternative {
        instead_of,
        content,
        when: Occasion::Fault,
        reason: reason.into(),
    };
    if hint(output).is_some()
        || spec.setup.contract.waiver(&output.destination).is_some()
        || judge.is_retry_store(&output.destination)
    {
        return Vec::new();
    }
    // What the record reaches anyway, such as an audit topic or an inbox, is not looked at when it fails.
    if spec.reached.get(&class).is_none_or(|reached| reached.contains(&output.destination)) {
        let content = spec
            .destinations
            .get(&output.destination)
            .map(|destination| failure(destination, item));
        let content = content.filter(|content| !content.is_empty());
        return Vec::from_iter(content.map(|content| new(None, content, "it reports the failure")));
    }
    // A call takes the place of nothing if all is done. A send may yet fail, and a total shows no single record.
    let is_done = |destination: &Destination| {
        destination.effects(&class).all(|effect| input.count(effect) > 0)
    };
    let is_call = output.medium == Medium::Request;
    if is_call
        && spec.declared.is_empty()
        && spec.required().all(|it| is_done(it) && !it.is_topic && !it.has_totals())
    {
        return Vec::new();
    }
    // An alert has an id too, so that alone is not enough.
    let copies_of = |destinations: &[&Destination]| {
        let owed = destinations
            .iter()
            .flat_map(|it| judge.owed(it, work).map(|(_, owed)| expected(it, owed, input.slots())));
        let (texts, mut needed) =
            (Vec::from_iter(owed.flat_map(Fields::into_values)), values(unmatched));
        needed.retain(|field| texts.iter().any(|text| locate(text, &field.value).is_some()));
        (needed.len() >= values(unmatched).len().min(2)).then(|| copies(item, &needed))?
    };
    let (mut required, mut all) = (Vec::from_iter(spec.required()), Vec::new());
    // The output that is missing comes first.
    required.sort_by_key(|destination| is_done(destination));
    for usual in required.iter().filter(|destination| is_call && !destination.is_topic) {
        let contents = [Template::new()].into_iter().chain(copies_of(&[usual]));
        all.extend(
            contents.map(|content| new(Some(usual.name.to_string()), content, "a second provider")),
        );
    }
    // It may also have only those fields of the record that its outputs need.
    let letters = [
        has_subtree(item, &input.content).then(Template::new),
        copies(item, &values(unmatched)),
        copies_of(&required),
    ];
    all.extend(letters.into_iter().flatten().map(|content| new(None, content, "a dead letter")));
    all
}

/// Returns the fields of the record's value. A program may leave out one that is null.
fn values<'u>(unmatched: &Unmatched<'u>) -> Vec<&'u Field> {
    payload(&unmatched.judge.ledger.inputs[unmatched.work].content)
        .filter(|field| !is_null(&field.value))
        .collect()
}

/// Returns the patterns of its fields that have these of the record, whole or within a text; `None` unless it has them all.
fn copies(item: &Item, needed: &[&Field]) -> Option<Template> {
    let (mut content, mut found) = (Template::new(), BTreeSet::new());
    for (name, values) in columns(&item.fields) {
        let (text, field_name) = (values[0], last_name(&name));
        let equal = needed.iter().filter(|field| is_copy(text, &field.value));
        if let Some(field) = equal.max_by_key(|field| {
            (last_name(&field.name) == field_name, !found.contains(&without_indices(&field.name)))
        }) {
            found.insert(without_indices(&field.name));
            content.insert(name, format!("{{{}}}", without_indices(&field.name)));
            continue;
        }
        let places = needed.iter().filter_map(|field| {
            Some((locate(text, &field.value)?, field.value.len(), &field.name))
        });
        let (mut pattern, mut end) = (String::new(), 0);
        for (start, length, path) in BTreeSet::from_iter(places) {
            found.insert(without_indices(path));
            if let Some(between) = text.get(end..start) {
                pattern += &format!("{}{{{path}}}", outline(between));
                end = start + length;
            }
        }
        content.extend((end > 0).then(|| (name, pattern + &outline(&text[end..]))));
    }
    (!content.is_empty()
        && needed.iter().all(|field| found.contains(&without_indices(&field.name))))
    .then_some(content)
}

/// Masks the words between two values, which may describe an error. The punctuation beside the values marks their ends.
fn outline(text: &str) -> String {
    let inner = text.trim_matches(|character: char| !character.is_alphanumeric());
    if inner.is_empty() { text.to_owned() } else { text.replacen(inner, ANY, 1) }
}

/// Returns the fields by which an item reports a failure, unless its destination has such fields anyway.
fn failure(destination: &Destination, item: &Item) -> Template {
    let is_usual = |name: &String, value: &String| {
        destination.templates.iter().all(|cause| cause.content.get(name) == Some(value))
    };
    // A field such as `error_message` has any text, and is empty after a success.
    let explains_failure = |name: &String, value: &String| {
        let mut usual = destination.templates.iter().filter_map(|cause| cause.content.get(name));
        FAILURES.iter().any(|mark| last_name(name).contains(mark))
            && !is_null(value)
            && usual.all(|value| is_null(value))
    };
    let fields = item.fields.iter().filter_map(|(name, value)| match () {
        () if is_failure(value) && !is_usual(name, value) => {
            Some((without_indices(name), value.clone()))
        }
        () => explains_failure(name, value).then(|| (without_indices(name), MASKED.to_owned())),
    });
    fields.collect()
}
