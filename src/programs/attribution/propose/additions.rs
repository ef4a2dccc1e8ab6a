//! Proposes what only a trial with faults can show: a field that a retry changes, a dead letter, a second provider, or a
//! result that says "failed". The judge decides whether an output satisfies the proposal.

use retrial_history::{Field, Medium, Output};
use retrial_plan::Alternative;

use super::hints::{FAILURES, hint, is_failure};
use crate::{
    ids::Work,
    items::{Item, MASKED},
    judge::{Judge, Proposer},
    ledger::last_name,
    template::{Template, is_null},
    terms::Destination,
};

/// The parts of the names of fields that count attempts.
const ATTEMPTS: [&str; 4] = ["attempt", "retry", "retries", "deliverycount"];

/// The proposals of this module.
pub(crate) struct Additions;

impl Proposer for Additions {
    /// Only headers and counters of attempts are proposed.
    fn may_vary(&self, fields: &[String]) -> bool {
        !fields.is_empty()
            && fields.iter().all(|name| {
                name.starts_with(Field::HEADERS)
                    || ATTEMPTS.iter().any(|mark| last_name(name).contains(mark))
            })
    }

    fn mask_line(&self, destination: &Destination, fields: &[String]) -> String {
        mask_line(&destination.name, &destination.mask, fields)
    }

    fn alternatives(
        &self,
        judge: &Judge<'_>,
        output: &Output,
        item: &Item,
        work: Work,
    ) -> Vec<(Alternative, String)> {
        let all = alternatives(judge, output, item, work).into_iter();
        all.map(|alternative| (alternative.clone(), permit_line(output, &alternative))).collect()
    }
}

/// Returns the line of a contract that adds these fields to the mask of an output.
pub(crate) fn mask_line(output: &str, mask: &[String], added: &[String]) -> String {
    format!("mask.{output:?} = {:?}", [mask, added].concat())
}

/// Returns the line of a contract that permits an alternative.
fn permit_line(
    output: &Output,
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
        "permit.{:?} = {{ {} }}",
        output.destination,
        keys.into_iter().flatten().collect::<Vec<_>>().join(", ")
    )
}

fn alternatives(judge: &Judge<'_>, output: &Output, item: &Item, work: Work) -> Vec<Alternative> {
    let (terms, class) = (judge.terms, judge.class(work));
    let new = |instead_of, content, reason: &str| Alternative {
        instead_of,
        content,
        mirror: false,
        reason: reason.into(),
    };
    if hint(output).is_some() || terms.setup.contract.waiver(&output.destination).is_some() {
        return Vec::new();
    }
    // What the record reaches anyway, such as an audit topic or an inbox, is not looked at when it fails.
    if terms.reached.get(&class).is_none_or(|reached| reached.contains(&output.destination)) {
        let content = terms
            .destinations
            .get(&output.destination)
            .map(|destination| failure(destination, item));
        let content = content.filter(|content| !content.is_empty());
        return content
            .map(|content| new(None, content, "it reports the failure"))
            .into_iter()
            .collect();
    }
    // A call takes the place of nothing if all is done. A send may yet fail, and a total shows no single record.
    let is_done = |destination: &Destination| {
        destination.effects(&class).all(|effect| judge.ledger.inputs[work].count(effect) > 0)
    };
    if output.medium == Medium::Request
        && terms.declared.is_empty()
        && terms.required().all(|own| is_done(own) && !own.is_topic && !own.has_totals())
    {
        return Vec::new();
    }
    // An alert has an id too, so that alone is not enough.
    let copied = |destination: &Destination| {
        let owed = destination.owed.get(&class).into_iter().flatten();
        owed.map(|owed| judge.copied_words(destination, owed, work)).collect::<Vec<_>>()
    };
    let is_whole = |words: &std::collections::BTreeSet<String>| {
        words.len() > 1 || *words == judge.payload_words(work)
    };
    let providers = terms.required().filter(|destination| {
        output.medium == Medium::Request
            && !destination.is_topic
            && copied(destination).iter().any(is_whole)
    });
    let mut providers: Vec<_> = providers.collect();
    // The output that is missing comes first.
    providers.sort_by_key(|destination| is_done(destination));
    let providers = providers.into_iter().map(|destination| {
        new(Some(destination.name.to_string()), Template::new(), "a second provider")
    });
    let mut all: Vec<_> = providers.collect();
    all.push(new(None, Template::new(), "a dead letter"));
    // It may also have only those fields of the record that its outputs need.
    let needed: std::collections::BTreeSet<_> =
        terms.required().flat_map(copied).flatten().collect();
    let slots = judge.ledger.inputs[work].slots();
    let copies = item.fields.iter().filter_map(|(name, value)| {
        let (slot, _) = slots.iter().rfind(|(_, word)| *word == value)?;
        Some((name.clone(), format!("{{{slot}}}")))
    });
    let content: Template = copies.collect();
    let present = crate::judge::lower_words(content.keys().map(|name| &*item.fields[name]));
    all.extend(
        (needed.len() > 1 && needed.is_subset(&present))
            .then(|| new(None, content, "a dead letter")),
    );
    all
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
        () if is_failure(value) && !is_usual(name, value) => Some((name.clone(), value.clone())),
        () => explains_failure(name, value).then(|| (name.clone(), MASKED.to_owned())),
    });
    fields.collect()
}
