//! Offers patches to the contract for what the judge has left unmatched: a field that a retry changes, a dead letter, a second
//! provider, or a result that says "failed".
//!
//! The judge is asked again under each patch. If the item then counts, the trial goes on as if the patch were accepted, and ends
//! with the question whether it is. So a guess here turns a violation into a question, and never into a pass.

use std::collections::BTreeSet;

use retrial_history::{Field, Medium};
use retrial_plan::{Alternative, Occasion};

use crate::{
    judge::{
        Judge, Reading,
        alternatives::{has_subtree, is_copy, locate},
        doubtful::Doubt,
        expected,
        ids::InputIndex,
        items::{Item, columns, payload, without_indices},
        ledger::{Assumption, Write, last_name},
        repeats::is_multiple,
        spec::Destination,
        template::{ANY, Fields, MASKED, Template, contrast, differences, is_null, number},
    },
    propose::{FAILURES, hint, is_failure, mask_line, shuffled_lists},
};

/// The highest number that may count the attempts of one record.
const MAX_ATTEMPTS: f64 = 1_000.0;

/// Counts the unmatched items of a write for which there is a patch, and returns those patches.
pub(super) fn assume(
    judge: &Judge<'_>,
    write: &Write,
    may_divert: bool,
    reading: &mut Reading,
) -> Vec<Assumption> {
    let (output, mut assumptions) = (&*write.output, Vec::new());
    let destination = judge.spec.destinations.get(&output.destination);
    for item in std::mem::take(&mut reading.unmatched) {
        let before = assumptions.len();
        for work in judge.mentioned(output, &item) {
            let unmatched = Unmatched { judge, write, item: &item, work };
            let masked = destination.and_then(|destination| unmatched.mask(destination, reading));
            assumptions.extend(masked.or_else(|| may_divert.then(|| unmatched.permit(reading))?));
        }
        if assumptions.len() == before || destination.is_some_and(|own| own.entries.is_some()) {
            reading.unmatched.push(item);
        }
    }
    assumptions
}

/// True if the contract waives further writes to a destination that records do not usually reach. A copy there completes no record.
pub(super) fn is_retry_store(judge: &Judge<'_>, name: &str) -> bool {
    let setup = &judge.spec.setup;
    setup.contract.waives(Doubt::Further.waiver(name)) && setup.select(Some(name)).next().is_none()
}

/// An item that does not count for the input whose id it has.
struct Unmatched<'u> {
    judge: &'u Judge<'u>,
    write: &'u Write,
    item: &'u Item,
    work: InputIndex,
}

impl Unmatched<'_> {
    fn mask(&self, destination: &Destination, reading: &mut Reading) -> Option<Assumption> {
        let Unmatched { judge, write, item, work } = *self;
        let (effect, expected) = judge.nearest(destination, item, work)?;
        let names = differences(&item.fields, &expected);
        let has_grown = judge.held(write, work, effect) > 0 && self.has_grown(&expected);
        let varying = names
            .into_iter()
            .filter(|name| has_grown || self.may_vary(destination, name, &expected));
        let mut mask = shuffled_lists(&item.fields, &expected);
        mask.extend(varying.map(|name| without_indices(name)));
        let mask = Vec::from_iter(mask);
        let effect = judge.count_for(write, item, work, &mask, reading)?;
        reading.effects.extend(has_grown.then_some((work, effect)));
        let answer = mask_line(&destination.name, &destination.layout.mask, &mask);
        Some(Assumption { work, effect, how: contrast(&item.fields, &expected), answer })
    }

    /// True if it differs only in numbers that repeated work may have increased.
    fn has_grown(&self, expected: &Fields) -> bool {
        let (ledger, actual) = (self.judge.ledger, &self.item.fields);
        let rewrites = std::iter::successors(self.write.previous, |at| ledger.writes[*at].previous);
        is_multiple(actual, expected, rewrites.count() + 1)
            || differences(actual, expected).into_iter().all(|name| {
                let numbers = number(actual, name).zip(number(expected, name));
                numbers.is_some_and(|(new, old)| {
                    new / old > 1.0 && !ledger.inputs[self.work].has_number(old)
                })
            })
    }

    /// True for a header, a description of a batch, a counter of attempts (always 0, 1 or absent without faults), and a flag
    /// that may report a redelivery.
    fn may_vary(&self, destination: &Destination, name: &String, expected: &Fields) -> bool {
        let (item, usual) = (self.item, expected.get(name));
        let is_counter = usual.is_none_or(|usual| usual == "0" || usual == "1")
            && destination
                .templates
                .iter()
                .all(|cause| cause.content.get(name).is_none_or(|own| Some(own) == usual))
            && number(&item.fields, name)
                .is_some_and(|count| count.fract() == 0.0 && (1.0..MAX_ATTEMPTS).contains(&count));
        let is_flag = self.judge.ledger.inputs[self.work].receipts.len() > 1
            && item.fields.get(name).is_some_and(|value| value.parse::<bool>().is_ok());
        let is_copied = self.values().iter().any(|field| last_name(&field.name) == last_name(name));
        ((is_counter || is_flag) && !is_copied)
            || ["attempt", "retr"].iter().any(|mark| last_name(name).contains(mark))
            || name.starts_with(Field::HEADERS)
            || item.incidental.contains(name)
            || (item.envelope.contains(name) && !item.is_alone)
            || item.named.len() > 1 && destination.layout.singles.is_some()
    }

    fn permit(&self, reading: &mut Reading) -> Option<Assumption> {
        let Unmatched { judge, write: Write { output, .. }, item, work } = *self;
        // Further fields are masked only if there are any.
        let mut all = self.alternatives().into_iter().flat_map(|exact| {
            let mut open = exact.clone();
            open.content.extend((!exact.content.is_empty()).then(|| ("*".into(), MASKED.into())));
            [exact, open]
        });
        all.find_map(|alternative| {
            let effect = judge.divert(&alternative, output, item, work, reading)?;
            Some(Assumption {
                work,
                effect,
                how: output.to_string(),
                answer: permit_line(&output.destination, &alternative),
            })
        })
    }

    /// Returns the alternatives that it may be, the narrowest first.
    fn alternatives(&self) -> Vec<Alternative> {
        let Unmatched {
            judge: judge @ Judge { spec, ledger, .. },
            write: Write { output, .. },
            item,
            work,
        } = *self;
        let (class, input) = (judge.class(work), &ledger.inputs[work]);
        let new = |instead_of, content, reason: &str| Alternative {
            instead_of,
            content,
            when: Occasion::Fault,
            reason: reason.into(),
        };
        if hint(output).is_some()
            || spec.setup.contract.waiver(&output.destination).is_some()
            || is_retry_store(judge, &output.destination)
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
            return Vec::from_iter(
                content.map(|content| new(None, content, "it reports the failure")),
            );
        }
        // A call takes the place of nothing if all is done. A send may yet fail, and a total shows no single record.
        let is_done = |destination: &Destination| {
            destination.effects(&class).all(|effect| input.count(effect) > 0)
        };
        let is_call = output.medium == Medium::Request;
        if is_call
            && spec.declared.is_empty()
            && spec.required().all(|own| is_done(own) && !own.is_topic && !own.has_totals())
        {
            return Vec::new();
        }
        // An alert has an id too, so that alone is not enough.
        let copies_of = |destinations: &[&Destination]| {
            let owed = destinations.iter().flat_map(|own| {
                judge.owed(own, work).map(|(_, owed)| expected(own, owed, input.slots()))
            });
            let (texts, mut needed) =
                (Vec::from_iter(owed.flat_map(Fields::into_values)), self.values());
            needed.retain(|field| texts.iter().any(|text| locate(text, &field.value).is_some()));
            (needed.len() >= self.values().len().min(2)).then(|| self.copies(&needed))?
        };
        let (mut required, mut all) = (Vec::from_iter(spec.required()), Vec::new());
        // The output that is missing comes first.
        required.sort_by_key(|destination| is_done(destination));
        for usual in required.iter().filter(|destination| is_call && !destination.is_topic) {
            let contents = [Template::new()].into_iter().chain(copies_of(&[usual]));
            all.extend(
                contents
                    .map(|content| new(Some(usual.name.to_string()), content, "a second provider")),
            );
        }
        // It may also have only those fields of the record that its outputs need.
        let letters = [
            has_subtree(item, &input.content).then(Template::new),
            self.copies(&self.values()),
            copies_of(&required),
        ];
        all.extend(
            letters.into_iter().flatten().map(|content| new(None, content, "a dead letter")),
        );
        all
    }

    /// Returns the fields of the record's value. A program may leave out one that is null.
    fn values(&self) -> Vec<&Field> {
        payload(&self.judge.ledger.inputs[self.work].content)
            .filter(|field| !is_null(&field.value))
            .collect()
    }

    /// Returns the patterns of its fields that have these of the record, whole or within a text; `None` unless it has them all.
    fn copies(&self, needed: &[&Field]) -> Option<Template> {
        let (mut content, mut found) = (Template::new(), BTreeSet::new());
        for (name, values) in columns(&self.item.fields) {
            let (text, own) = (values[0], last_name(&name));
            let equal = needed.iter().filter(|field| is_copy(text, &field.value));
            if let Some(field) = equal.max_by_key(|field| {
                (last_name(&field.name) == own, !found.contains(&without_indices(&field.name)))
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
}

/// Masks the words between two values, which may describe an error. The punctuation beside the values marks their ends.
fn outline(text: &str) -> String {
    let inner = text.trim_matches(|character: char| !character.is_alphanumeric());
    if inner.is_empty() { text.to_owned() } else { text.replacen(inner, ANY, 1) }
}

/// Returns the line of a contract that permits an alternative.
pub(super) fn permit_line(
    output: &str,
    Alternative { instead_of, content, reason, .. }: &Alternative,
) -> String {
    let fields: Vec<_> =
        content.iter().map(|(name, value)| format!("{name:?} = {value:?}")).collect();
    let keys = [
        instead_of.as_ref().map(|name| format!("instead-of = {name:?}")),
        (!fields.is_empty()).then(|| format!("content = {{ {} }}", fields.join(", "))),
        Some(format!("reason = {reason:?}")),
    ];
    format!(
        "permit.{output:?} = {{ {} }}",
        keys.into_iter().flatten().collect::<Vec<_>>().join(", ")
    )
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
