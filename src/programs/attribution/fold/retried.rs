//! Withdraws the proposal that an output is a dead letter, if the program went on to complete its record.
//!
//! Such a copy was made for a retry: in a table, a file, or a topic that the program reads outside of its group. Counted as a dead
//! letter, it would be a duplicate that only the proposal has caused. Its patch would also excuse every record that a retry loses.
//! Without the proposal, the write is judged by the contract as it is, so it is a question about a further write.

use retrial_history::ProgramEvent;

use super::subject::Subject;
use crate::{judge::ledger::Match, recording::FinalLogs};

impl Subject {
    pub(super) fn withdraw_dead_letters(&mut self, logs: &FinalLogs) {
        let proposed = self.proposed_dead_letters(logs);
        let retried = proposed.filter(|(index, copy)| self.is_retried(*index, *copy, logs));
        for (index, matched) in Vec::from_iter(retried) {
            let write = &mut self.ledger.writes[index];
            write.matches.retain(|other| *other != matched);
            write.assumptions.retain(|assumed| assumed.work != matched.work);
            let (event, record) = (write.event, write.output.record.clone());
            self.ledger.inputs[matched.work].diverted_to = None;
            match record {
                // A record in a log cannot be retracted.
                Some(copy) => {
                    *self.ledger.inputs[matched.work].counts.entry(matched.effect).or_insert(1) -=
                        1;
                    self.emit_about(matched, event, |of| ProgramEvent::Forwarded { of, copy });
                }
                None => self.retract(index, matched),
            }
        }
    }

    /// True if a record that is owed has only a proposed dead letter so far.
    pub(super) fn may_retry(&self, logs: &FinalLogs) -> bool {
        let mut works = self.proposed_dead_letters(logs).map(|(_, matched)| matched.work);
        works.any(|work| !self.ledger.is_waived(work) && self.judge().lacks_effect(work))
    }

    /// Returns the existing writes that count as a dead letter only under a proposed patch, each by its index.
    fn proposed_dead_letters(&self, logs: &FinalLogs) -> impl Iterator<Item = (usize, Match)> {
        let writes = self.ledger.writes.iter().enumerate().filter(|(_, write)| {
            !write.assumptions.is_empty()
                && self.is_group()
                && write.copies(logs) > 0
                && !self.spec.destinations.contains_key(&write.output.destination)
        });
        writes.flat_map(move |(index, write)| {
            let own = write.matches.iter().filter(move |matched| {
                matched.effect == self.spec.alternative()
                    && write.assumptions.iter().any(|assumed| assumed.work == matched.work)
            });
            own.map(move |matched| (index, *matched))
        })
    }

    /// True if the delivery that has made a write has then completed its record. A redelivery shows nothing, because a crash causes
    /// one after a real dead letter too.
    fn is_retried(&self, index: usize, copy: Match, logs: &FinalLogs) -> bool {
        let writes = &self.ledger.writes;
        // A row may be marked as done after the retry.
        let created = std::iter::successors(Some(index), |own| writes[*own].previous).last();
        let follows = |effect: usize| {
            let mut existing = writes.iter().enumerate().filter(|(_, own)| own.copies(logs) > 0);
            existing.find_map(|(at, write)| {
                let mut all = write.matches.iter();
                let first = all.find(|own| (own.work, own.effect) == (copy.work, effect))?;
                Some(Some(at) > created && first.receipt == copy.receipt)
            })
        };
        let usual = self.spec.owed(&self.judge().class(copy.work)).into_iter().map(follows);
        usual.collect::<Option<Vec<_>>>().is_some_and(|all| all.contains(&true))
    }
}
