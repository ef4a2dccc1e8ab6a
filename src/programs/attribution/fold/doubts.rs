//! Looks for signs that a hand-written entry does not mean what its author thinks. These are heuristics, so they attribute
//! nothing, and can only make verdicts unknown.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Field, Output};

use super::subject::Subject;
use crate::judge::{
    declared::{Declared, Problem, is_removal, only_column},
    ids::{InputIndex, has_digit, words},
    items::{lists, payload, without_indices},
    ledger::{Ledger, Match},
};

impl Subject {
    /// Says why an output of a hand-written entry belongs to no input, and ends with the remedy.
    pub(super) fn explain(&self, effect: usize, output: &Output, problem: Problem) -> String {
        let entry = &self.spec.declared[effect];
        let Some(scope) = entry.scope(output).filter(|_| problem == Problem::NoId) else {
            return entry.explain(output, problem);
        };
        let start = format!("`{}` in the effect {} has no known id", output.content, entry.name);
        if let Some(absent) = self.absent_id() {
            format!("{start}: {absent}")
        } else if let Some(line) =
            (self.patches.ids)(&self.judge(), &scope).filter(|_| !self.spec.has_serial_run)
        {
            format!(
                "{start}, because a real program makes the records. List the fields that identify one under [contract.{}], such as {line}",
                self.name
            )
        } else if scope.fields.iter().all(|field| self.ledger.ids.is_shared_short(&field.value)) {
            entry.explain(output, Problem::SharedId)
        } else {
            entry.explain(output, problem)
        }
    }

    /// Describes a field that the scenario lists as an id, and that a record of its sample lacks.
    fn absent_id(&self) -> Option<String> {
        const MAX_FIELDS: usize = 12;
        let contract = self.plan.contract.get(&*self.name)?;
        (0..self.ledger.inputs.len()).filter(|work| !self.ledger.is_waived(*work)).find_map(
            |work| {
                let (input, sample) =
                    (&self.ledger.inputs[work], self.judge().class(work).sample(&self.plan));
                let listed =
                    contract.ids.get(&sample).into_iter().chain(contract.short_ids.get(&sample));
                let absent = listed.flatten().find(|field| !input.slots().contains_key(*field))?;
                let fields =
                    Vec::from_iter(input.slots().keys().take(MAX_FIELDS).map(String::as_str));
                Some(format!(
                    "the contract lists `{absent}`, but the fields of {input} are {}",
                    fields.join(", ")
                ))
            },
        )
    }

    /// Describes a batch or an unattributed output that has the short id of an input which lacks this effect.
    pub(super) fn overlooked_id(&self, effect: usize) -> Option<String> {
        let entry = Some(&self.spec.declared[effect]).filter(|entry| entry.has_own_ids)?;
        let Ledger { ids, inputs, writes, .. } = &self.ledger;
        let is_lacking = |work: InputIndex| !inputs[work].effects.contains_key(&effect);
        let outputs = writes.iter().map(|write| &write.output);
        let output = outputs.filter(|output| entry.is_match(output)).find(|output| {
            let is_open = self.judge().inputs_of(entry, output).is_err();
            let mut fields = entry.scope(output).unwrap_or_default().fields;
            fields.retain(|field| !field.is_incidental && (is_open || field.name.contains('[')));
            let written = fields.iter().flat_map(|field| words(&field.value));
            written.filter_map(|word| ids.find_short(word)).any(is_lacking)
        })?;
        Some(entry.explain(output, Problem::NoId))
    }

    /// Describes an output that has a record's id elsewhere than that of another record of its sample, such as only in its key.
    pub(super) fn moved_id(&self, effect: usize) -> Option<String> {
        // A dead letter may quote any error.
        let entry = Some(&self.spec.declared[effect]).filter(|entry| !entry.is_alternative)?;
        let (ledger, mut usual) = (&self.ledger, BTreeMap::new());
        let is_regular = |work: InputIndex| {
            !ledger.is_waived(work) && !ledger.named_in(&ledger.inputs[work].content).is_empty()
        };
        for write in ledger.writes.iter().filter(|write| entry.is_match(&write.output)) {
            let mut scope = entry.scope(&write.output).unwrap_or_default();
            scope.fields = payload(&scope).filter(|field| !field.is_incidental).cloned().collect();
            let lists = lists(&scope, &|field| ledger.ids.find_in(field));
            let matches = write.matches.iter().filter(|matched| matched.effect == effect);
            for work in matches.map(|matched| matched.work).filter(|work| is_regular(*work)) {
                let containing = lists.iter().filter(|(_, list)| list.contains(&work));
                let fields = BTreeSet::from_iter(containing.map(|(name, _)| name.clone()));
                let sample = self.judge().class(work).sample(&self.plan);
                let first = usual.entry(sample).or_insert_with(|| fields.clone());
                if *first != fields && first.is_disjoint(&fields) {
                    return Some(entry.explain(&write.output, Problem::Moved));
                }
            }
        }
        None
    }

    /// Describes an output of a hand-written entry whose attribution is in doubt, now that all inputs are known.
    pub(super) fn doubtful_output(&self, effect: usize) -> Option<String> {
        let (ledger, entry) = (&self.ledger, &self.spec.declared[effect]);
        let (mut usual, mut parts, mut scopes) = (None, BTreeMap::new(), Vec::new());
        for write in &ledger.writes {
            let matches =
                Vec::from_iter(write.matches.iter().filter(|matched| matched.effect == effect));
            // A malformed record owes nothing, and shares its value with the next one.
            if matches.iter().all(|matched| ledger.is_malformed(matched.work)) {
                continue;
            }
            let (output, scope) = (&*write.output, entry.scope(&write.output).unwrap_or_default());
            let inputs =
                matches.iter().flat_map(|matched| &ledger.inputs[matched.work].content.fields);
            let given = BTreeSet::from_iter(
                inputs.flat_map(|field| words(&field.name).chain(words(&field.value))),
            );
            let written = scope
                .fields
                .iter()
                .filter(|field| !field.is_incidental)
                .flat_map(|field| words(&field.value));
            let copied =
                written.filter(|word| given.contains(word) && word.contains(char::is_alphabetic));
            let copied = BTreeSet::from_iter(copied.map(str::to_owned));
            let wording = entry.wording(output, &given);
            // A mere list of ids has no parts.
            let is_listed =
                scope.fields.iter().all(|field| field.name.starts_with(Field::CAPTURED))
                    || (entry.id.is_none()
                        && only_column(&scope).is_some_and(|all| {
                            all.iter().all(|field| words(&field.value).count() == 1)
                        }));
            let has_remark = scope.fields.iter().any(|Field { name, value, .. }| {
                let is_element = name.ends_with(']') && without_indices(name) == Field::CAPTURED;
                is_element && !has_digit(value) && words(value).any(|word| !given.contains(word))
            });
            let exceeds_deliveries = |Match { work, .. }: &&Match| {
                matches.iter().filter(|other| other.work == *work).count()
                    > ledger.inputs[*work].receipts.len().max(1)
            };
            let has_parts = match matches[..] {
                [one] => {
                    write.previous.is_none()
                        && *parts.entry((one.work, one.receipt)).or_insert_with(|| copied.clone())
                            != copied
                }
                _ => !is_listed && matches.iter().any(exceeds_deliveries),
            };
            let works = self.judge().inputs_of(entry, output).unwrap_or_default();
            if matches.iter().any(|matched| !works.contains(&matched.work)) {
                return Some(entry.explain(output, Problem::SharedId));
            } else if *usual.get_or_insert_with(|| wording.clone()) != wording {
                return Some(entry.explain(output, Problem::Wording));
            } else if has_remark {
                return Some(entry.explain(output, Problem::Ambiguous));
            } else if has_parts {
                return Some(entry.explain(output, Problem::Parts));
            }
            scopes.push((output, scope));
        }
        // Customer numbers must not be taken for the orders with those numbers.
        let values =
            Vec::from_iter(scopes.iter().filter_map(|(_, scope)| only_column(scope)).flatten());
        let is_short =
            !values.is_empty() && scopes.iter().all(|(_, scope)| ledger.named_in(scope).is_empty());
        let has_rival = ledger
            .columns
            .values()
            .any(|column| values.iter().all(|field| column.get(&field.value) == Some(&None)));
        (entry.id.is_none() && is_short && has_rival)
            .then(|| entry.explain(scopes[0].0, Problem::SharedId))
    }

    /// Detects a serial id whose row was gone before another appeared. A database that loses rows also reuses their ids.
    pub(super) fn reused_id(&self, entry: &Declared) -> Option<String> {
        /// An id of this length is taken to be random, like a UUID, a ULID or an ObjectId.
        const RANDOM_ID_BYTES: usize = 20;
        let (ledger, mut gone) = (&self.ledger, BTreeSet::new());
        for output in
            ledger.writes.iter().map(|write| &write.output).filter(|output| entry.is_match(output))
        {
            for work in self.judge().inputs_of(entry, output).unwrap_or_default() {
                let id = &ledger.inputs[work].content.fields[0].value;
                if is_removal(output) {
                    gone.insert(work);
                } else if gone.contains(&work) && id.len() < RANDOM_ID_BYTES {
                    return Some(format!(
                        "a row with the id {id} was gone, and a later one may be of another request. To find out, let the \
                         request carry an id, and remove `response-id`"
                    ));
                }
            }
        }
        None
    }
}
