//! Judges a copy of a record that may be for a retry: in a table, a file, or a topic that the program reads outside of its group.
//!
//! Unless the contract lists its destination, such a copy is proposed as a dead letter. If the record has its usual outputs too, that
//! would be a duplicate that only the proposal has caused, so the checkers do not count it. If they follow the copy, it was for a retry.
//! The proposal is then withdrawn, because its patch would excuse every record that a retry loses, and the copy is a further write.

use retrial_history::{Change, END, ProgramEvent};

use super::subject::Subject;
use crate::{
    judge::ledger::{Match, Write},
    logs::Logs,
};

/// How a record that has a copy has got its usual outputs.
#[derive(PartialEq, Eq)]
enum Completion {
    /// After the copy, in the same delivery.
    ByRetry,
    /// Before the copy, or after a redelivery. A crash causes one after a real dead letter too.
    Otherwise,
}

impl Subject {
    pub(super) fn withdraw_dead_letters(&mut self, logs: &Logs) {
        let proposed = self.proposed_dead_letters(logs);
        let completed = proposed
            .filter_map(|(index, copy)| Some((index, copy, self.completion(index, copy, logs)?)));
        for (index, matched @ Match { work, effect, .. }, completion) in Vec::from_iter(completed) {
            let write = &mut self.ledger.writes[index];
            let (event, record) = (write.event, write.output.record.clone());
            if completion == Completion::ByRetry {
                write.matches.retain(|other| *other != matched);
                write.assumptions.retain(|assumed| assumed.work != work);
                let input = &mut self.ledger.inputs[work];
                input.retract(effect, END);
                input.diverted_to = None;
            }
            self.emit_about(matched, event, |of| match record {
                // A record in a log cannot be retracted.
                Some(copy) => ProgramEvent::Forwarded { of, copy },
                None => ProgramEvent::Retracted { effect, of },
            });
        }
    }

    /// True if a record that is owed has a proposed dead letter, or a copy where further writes are waived. A timer may yet complete
    /// that record, or repeat its work.
    pub(super) fn may_retry(&self, logs: &Logs) -> bool {
        let (judge, is_owed) = (self.judge(), |work| !self.ledger.is_waived(work));
        let is_waived_copy = |write: &Write| {
            let (name, content) = (&write.output.destination, &write.output.content);
            let mut works = std::iter::once_with(|| self.ledger.named_in(content)).flatten();
            judge.is_retry_store(name)
                && write.next.is_none()
                && !matches!(write.output.change, Change::Delete(_))
                && works.any(|work| is_owed(work) && judge.has_copy(write, work))
        };
        self.proposed_dead_letters(logs).any(|(_, matched)| is_owed(matched.work))
            || self.ledger.writes.iter().any(is_waived_copy)
    }

    /// Returns the existing writes that count as a dead letter only under a proposed patch, each by its index.
    fn proposed_dead_letters(&self, logs: &Logs) -> impl Iterator<Item = (usize, Match)> {
        let writes = self.ledger.writes.iter().enumerate().filter(|(_, write)| {
            !write.assumptions.is_empty()
                && self.is_group()
                && write.copies(logs) > 0
                && !self.spec.destinations.contains_key(&write.output.destination)
        });
        writes.flat_map(move |(index, write)| {
            let matching = write.matches.iter().filter(move |matched| {
                matched.effect == self.spec.alternative()
                    && write.assumptions.iter().any(|assumed| assumed.work == matched.work)
            });
            matching.map(move |matched| (index, *matched))
        })
    }

    /// Returns `None` unless the record of which a write is a copy has its usual outputs.
    fn completion(&self, index: usize, copy: Match, logs: &Logs) -> Option<Completion> {
        let writes = &self.ledger.writes;
        // A row may be marked as done after the retry.
        let created = std::iter::successors(Some(index), |it| writes[*it].previous).last();
        let follows = |effect: usize| {
            let mut existing = writes.iter().enumerate().filter(|(_, it)| it.copies(logs) > 0);
            existing.find_map(|(at, write)| {
                let mut all = write.matches.iter();
                let first = all.find(|it| (it.work, it.effect) == (copy.work, effect))?;
                Some(Some(at) > created && first.receipt == copy.receipt)
            })
        };
        let usual = self.spec.owed(&self.judge().class(copy.work)).into_iter().map(follows);
        let usual = usual.collect::<Option<Vec<_>>>().filter(|all| !all.is_empty())?;
        Some(if usual.contains(&true) { Completion::ByRetry } else { Completion::Otherwise })
    }
}
