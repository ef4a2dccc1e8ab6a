//! Applies `sum` to the number of equal outputs without an id.

use std::collections::BTreeMap;

use retrial_history::{Deviation, EventId};

use super::{
    Allowance, Comparer, Duty, Finding, repetition,
    sum::{Sum, Term, law},
};
use crate::judge::{
    declared::is_empty_batch,
    ledger::DELETED,
    template::{Fields, quoted},
};

impl Comparer<'_> {
    pub(super) fn compare_counts(&self, allowance: &Allowance<'_>) -> Vec<Finding> {
        let (judge, destination) = (self.judge(), self.destination);
        let (mut findings, mut found) = (Vec::new(), BTreeMap::<&Fields, Vec<EventId>>::new());
        let writes = self.writes.writes().filter(|write| self.includes(write.event));
        for write in writes.filter(|write| write.output.destination == destination.name) {
            for item in write.unmatched.iter().filter(|item| item.named.is_empty()) {
                if destination.unnamed.contains_key(&item.fields) {
                    let copies = vec![write.event; write.copies(self.writes.logs)];
                    found.entry(&item.fields).or_default().extend(copies);
                } else if destination.has_background
                    || write.follows_bad_record
                    || judge.spec.must_remove(write, &judge.ledger.ids)
                    || item.fields.contains_key(DELETED)
                {
                    // `residue` accounts for these.
                } else if destination.asked.is_some()
                    || (is_empty_batch(&write.output.content)
                        && destination.is_envelope(&item.fields))
                    || judge.repeated_total(destination, item).is_some()
                {
                    findings.push(repetition(write));
                } else {
                    findings.extend(self.unexpected(write, ""));
                }
            }
        }
        // An output with other content may stand in place of a missing one.
        let other_content = findings.iter().find_map(|finding| finding.answer.clone());
        for (fields, causes) in &destination.unnamed {
            let sent = causes.iter().filter(|by| !by.as_ref().is_some_and(|by| self.is_unsent(by)));
            let term = |duty| Term { amount: 1, duty, repetitions: u32::MAX as usize };
            let mut terms = Vec::from_iter(sent.map(|by| term(allowance.duty(by.as_ref()))));
            let (writes, expected) = (found.remove(fields).unwrap_or_default(), terms.len());
            if causes.contains(&None) {
                terms.extend(allowance.duties.values().map(|_| term(Duty::Optional)));
            }
            let difference = writes.len() as i64 - expected as i64;
            let how =
                match law(difference - difference.clamp(0, allowance.bad_records as i64), &terms) {
                    _ if destination.owner(fields).is_some() => continue,
                    Sum::Right => continue,
                    Sum::Short => Deviation::Shortfall,
                    Sum::Repeated | Sum::Beyond => Deviation::Excess,
                };
            let what = format!(
                "the number of `{}` is {} instead of {expected}",
                quoted(fields),
                writes.len()
            );
            let answer = other_content.clone().filter(|_| how == Deviation::Shortfall);
            findings
                .push(Finding { answer, ..Finding::violation(how, what, writes.last().copied()) });
        }
        findings
    }
}
