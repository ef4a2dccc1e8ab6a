//! Looks for signs that a hand-written entry does not mean what its author thinks. These are heuristics, so they attribute
//! nothing, and can only make verdicts unknown.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Field, Output};

use super::subject::Subject;
use crate::{
    declared::{Declared, Problem, is_removal, only_column},
    ids::words,
    ledger::Credit,
    propose::ids_line,
};

impl Subject {
    /// Says why an output of a hand-written entry belongs to no input, and ends with the remedy.
    pub(super) fn explain(&self, effect: usize, output: &Output, problem: Problem) -> String {
        let entry = &self.terms.declared[effect];
        let scope =
            entry.scope(output).filter(|_| problem == Problem::NoId && !self.terms.has_serial_run);
        match scope.and_then(|scope| ids_line(&self.judge(), &scope)) {
            Some(line) => format!(
                "`{}` in the effect {} has no known id, because a real program makes the records. List the fields that \
                 identify one under [contract.{}], such as {line}",
                output.content, entry.name, self.name
            ),
            None => entry.explain(output, problem),
        }
    }

    /// Describes an output of a hand-written entry whose attribution is in doubt, now that all inputs are known.
    pub(super) fn doubtful_output(&self, effect: usize) -> Option<String> {
        let (ledger, entry) = (&self.ledger, &self.terms.declared[effect]);
        let (mut usual, mut parts, mut scopes) = (None, BTreeMap::new(), Vec::new());
        for write in &ledger.writes {
            let credits =
                Vec::from_iter(write.credits.iter().filter(|credit| credit.effect == effect));
            if credits.is_empty() {
                continue;
            }
            let (output, scope) = (&*write.output, entry.scope(&write.output).unwrap_or_default());
            let inputs =
                credits.iter().flat_map(|credit| &ledger.inputs[credit.work].content.fields);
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
                scope.fields.iter().all(|field| field.name.starts_with(Field::CAPTURED));
            let exceeds_deliveries = |Credit { work, .. }: &&Credit| {
                credits.iter().filter(|other| other.work == *work).count()
                    > ledger.inputs[*work].receipts.len().max(1)
            };
            let has_parts = match credits[..] {
                [one] => {
                    write.previous.is_none()
                        && *parts.entry((one.work, one.receipt)).or_insert_with(|| copied.clone())
                            != copied
                }
                _ => !is_listed && credits.iter().any(exceeds_deliveries),
            };
            let works = self.judge().inputs_of(entry, output).unwrap_or_default();
            if credits.iter().any(|credit| !works.contains(&credit.work)) {
                return Some(entry.explain(output, Problem::SharedId));
            } else if *usual.get_or_insert_with(|| wording.clone()) != wording {
                return Some(entry.explain(output, Problem::Wording));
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
