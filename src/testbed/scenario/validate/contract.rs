//! Checks contracts.

use retrial_plan::{ContractPlan, Occasion, Plan, Subject};

use super::{cursor::Cursor, references::References};
use crate::problem::Findings;

pub(super) fn contract(
    (name, contract): (&String, &ContractPlan),
    plan: &Plan,
    references: References<'_>,
    at: Cursor<'_>,
    found: &mut Findings,
) {
    let kinds = [Subject::Group, Subject::Caller];
    if references.check(name, at.header, &kinds, found).is_none() {
        return;
    }
    if plan.groups.get(name).is_some_and(|group| !group.is_program()) {
        found
            .add(at.header, format!("`{name}` is simulated, so it has no contract"))
            .help("give the group a `program`, or remove this table");
    } else if plan.callers.get(name).is_some_and(|caller| caller.response_id.is_some()) {
        found
            .add(at.header, "with `response-id`, only the caller's `effect` can be judged")
            .help("put an id into each request, or remove this table");
    }
    // A whole contract is compared with its serial run instead.
    for (key, ids) in [("ids", &contract.ids), ("short-ids", &contract.short_ids)] {
        for sample in ids.keys().filter(|_| contract.has_only_ids()) {
            let (name, kinds) = match sample.strip_prefix("topic ") {
                Some(topic) => (topic, &[Subject::Topic][..]),
                None => (
                    sample.split('#').next().unwrap_or(sample),
                    &[Subject::Producer, Subject::Caller][..],
                ),
            };
            references.check(name, at.inner(key).entry(sample), kinds, found);
        }
    }
    let waivers = contract.waive.iter().map(|(name, reason)| ("waive", name, reason));
    let alternatives = contract.permit.iter().map(|(name, it)| ("permit", name, &it.reason));
    for (key, name, reason) in waivers.chain(alternatives) {
        if reason.trim().is_empty() {
            found
                .add(at.inner(key).value(name), format!("`{name}` has no reason"))
                .help("say why that is acceptable, for whoever reviews the contract");
        }
    }
    for (name, alternative) in &contract.permit {
        let has_replaced = alternative.instead_of.is_some();
        let problem = match alternative.when {
            Occasion::Always if !has_replaced => "`when = \"always\"` needs `instead-of`",
            Occasion::BadRecord if has_replaced || !alternative.content.is_empty() => {
                "`when = \"bad-record\"` takes neither `instead-of` nor `content`"
            }
            _ => continue,
        };
        found.add(at.inner("permit").value(name), problem);
    }
    for (cause, at) in contract.causes.iter().zip(at.list("causes")) {
        if cause.times.is_some_and(|times| times > MAX_TIMES) {
            found.add(at.value("times"), format!("`times` must be at most {MAX_TIMES}"));
        }
        if cause.sample.is_none() && cause.times.is_some() {
            found.add(at.entry("times"), "`times` needs a `sample`");
        }
    }
}

const MAX_TIMES: u32 = 100_000;
