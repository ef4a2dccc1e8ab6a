//! What can be said only once all inputs and outputs are known.

use std::{cell::LazyCell, sync::Arc};

use retrial_history::{Change, Deviation, Medium, ProgramEvent, Question, Uncertainty};

use super::subject::{Role, Subject};
use crate::{
    fold::questions::{Questions, waiver_question},
    judge::{
        Judge,
        compare::{Comparer, Finding},
        declared::{Declared, is_removal},
        ledger::{Origin, Write},
        residue::{Further, residue},
        times,
        unexpected::FinalWrites,
        variables,
    },
    logs::Logs,
};

/// What a trial should wait for, although no checker does. The last takes longest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Awaited {
    /// An output of a complete input, whose waiver is proposed.
    Asked,
    /// What a sweeper may yet do: remove an entry, such as a row of an outbox, or complete a record that has a proposed dead letter.
    Retry,
}

impl Subject {
    fn final_writes<'w>(&'w self, judge: &'w Judge<'w>, logs: &'w Logs) -> FinalWrites<'w> {
        FinalWrites { judge, of: &self.name, logs }
    }

    /// Returns how the required destinations differ from the serial run.
    pub(super) fn findings(&self, logs: &Logs) -> Vec<Finding> {
        let judge = &self.judge();
        let writes = &self.final_writes(judge, logs);
        let all =
            self.spec.required().map(|destination| Comparer { writes, destination, until: None });
        all.flat_map(|comparer| comparer.compare()).collect()
    }

    /// Returns an output whose totals differ, are in question, or have several right values. A difference at the last milestone counts
    /// too, so that it is blamed on its own round.
    pub(super) fn inexact_total(&self, logs: &Logs) -> Option<Arc<str>> {
        let judge = &self.judge();
        let (writes, milestone) =
            (&self.final_writes(judge, logs), self.ledger.milestones.last().copied());
        let inexact = self.spec.of_work().find(|destination| {
            let comparer = Comparer { writes, destination, until: None };
            let differs = || {
                comparer.compare().iter().any(|finding| finding.deviation.is_some())
                    || !comparer.at_milestones(milestone.as_slice(), &[]).is_empty()
            };
            !comparer.has_one_right_value() || (destination.asked.is_none() && differs())
        });
        Some(inexact?.name.clone())
    }

    /// Returns what is missing so far, although no checker waits for it.
    pub(super) fn awaited(&self, logs: &Logs) -> Option<Awaited> {
        if self.ledger.writes.iter().any(|write| self.is_left(write)) || self.may_retry(logs) {
            return Some(Awaited::Retry);
        } else if self.spec.required().count() == self.spec.destinations.len() {
            return None;
        }
        let judge = &self.judge();
        let questions = Questions::new(judge, &self.name, logs);
        let mut all =
            (0..self.ledger.inputs.len()).rev().flat_map(|work| questions.of_waivers(work));
        all.any(|(_, question)| question.about == Some(Deviation::Shortfall))
            .then_some(Awaited::Asked)
    }

    /// True if more entries are left to remove than the serial run has after the same input, and that would be a question.
    pub(super) fn awaits_removal(&self, logs: &LazyCell<Logs, impl FnOnce() -> Logs>) -> bool {
        let judge = &self.judge();
        self.spec.removals.keys().any(|name| {
            let open = (0..self.ledger.inputs.len()).map(|work| {
                let open = self.spec.open_entries(name, &judge.class(work));
                if self.ledger.is_waived(work) { open.max(0) } else { open }
            });
            let is_left = |write: &Write| write.output.destination == *name && self.is_left(write);
            // In a join, the input that usually removes an entry adds it if it comes first.
            self.ledger.writes.iter().filter(|it| is_left(it)).count()
                > open.sum::<isize>().unsigned_abs()
                && self.doubtful(&self.final_writes(judge, logs)).iter().any(|it| is_left(it.0))
        })
    }

    /// True if a write has left an entry that the serial run removes.
    fn is_left(&self, write: &Write) -> bool {
        write.next.is_none()
            && self.spec.must_remove(write, &self.ledger.ids)
            && self.spec.is_work(write, &self.ledger.ids)
    }

    /// Returns the writes to ask about. Every program logs its errors, and looks things up again after one. But only a destination
    /// of the serial run is in the contract, where its owner has read what it is taken for.
    fn doubtful<'r>(&self, final_writes: &FinalWrites<'r>) -> Vec<(&'r Write, Further)> {
        let mut all = residue(final_writes, |topic| self.reads.contains(topic));
        all.retain(|(write @ Write { output, .. }, _)| {
            let is_new = self.spec.setup.select(Some(&output.destination)).next().is_none();
            self.spec.is_work(write, &self.ledger.ids) || (is_new && output.medium != Medium::Draft)
        });
        all
    }

    /// Reports the outputs that differ, and the questions.
    pub(super) fn conclude(&mut self, logs: &Logs) {
        let judge = &self.judge();
        let writes = &self.final_writes(judge, logs);
        let mut questions = Questions::new(judge, &self.name, logs).all(&self.doubtful(writes));
        let (mut events, mut doubts) = (Vec::new(), Vec::new());
        let compared = self.spec.destinations.values().flat_map(|destination| {
            let comparer = Comparer { writes, destination, until: None };
            let mut findings = comparer.compare();
            findings.extend(comparer.at_milestones(&self.ledger.milestones, &findings));
            findings.into_iter().map(move |finding| (destination, finding))
        });
        for (destination, Finding { deviation: about, what, write, answer, .. }) in
            compared.chain(variables::check(writes)).chain(times::check(writes))
        {
            let (of, output) = (self.name.clone(), destination.name.clone());
            tracing::debug!(%of, %output, ?about, what, "differs from the serial run");
            let located = format!("{what} at {output}");
            match (about, &destination.asked, answer) {
                (None, None, None) => doubts.push(format!("{output}: {what}")),
                // The other trials of a check compare it.
                (None, Some(_), _) => {}
                (Some(how), Some(reason), _) => {
                    questions
                        .push((None, waiver_question(&of, destination, reason, how, &located)));
                }
                (Some(how), None, None) => {
                    events.push((write, ProgramEvent::Deviated { output, how, what: what.into() }));
                }
                (None, None, Some(_)) => {
                    questions.push((None, Question::of_unusual_totals(&of, vec![output])))
                }
                (_, None, Some(answer)) => {
                    questions.push((
                        write,
                        Question { of, about, outputs: vec![output], what: located, answer },
                    ));
                }
            }
        }
        let has_deviated = !events.is_empty();
        let questions = questions
            .into_iter()
            .map(|(cause, question)| (cause, ProgramEvent::Asked(Arc::new(question))));
        events
            .into_iter()
            .chain(questions)
            .for_each(|(cause, event)| self.emit(None, cause, event));
        doubts.extend(self.altered_history().or_else(|| self.altered_story(has_deviated)));
        doubts.iter().for_each(|reason| self.doubt(reason));
    }

    /// Describes a record that lacks a stateful output after an earlier one of its key was diverted. No serial run has that
    /// history, so another value may be right. Totals are not concerned, because they allow for the share of such a record.
    fn altered_history(&self) -> Option<String> {
        let (judge, inputs) = (self.judge(), &self.ledger.inputs);
        let stateful = self.spec.setup.stateful.iter().map(|name| &self.spec.destinations[name]);
        let mut diverted = (0..inputs.len()).filter(|work| inputs[*work].diverted_to.is_some());
        diverted.find_map(|first| {
            let mut later = (first + 1..inputs.len()).filter(|work| {
                inputs[*work].key().eq(inputs[first].key()) && inputs[*work].diverted_to.is_none()
            });
            later.find_map(|work| {
                let (input, class) = (&inputs[work], judge.class(work));
                let lacking = stateful.clone().find(|destination| {
                    destination.effects(&class).any(|effect| input.count(effect) == 0)
                })?;
                Some(format!(
                    "{} was diverted, and what {input} owes at {} depends on it. \
                     Mask the fields that depend on earlier records",
                    inputs[first], lacking.name
                ))
            })
        })
    }

    /// Like [`Self::altered_history`], for a story of several producers. Any of its outputs may need any of its records.
    fn altered_story(&self, has_deviated: bool) -> Option<String> {
        let inputs = &self.ledger.inputs;
        let story = |work: usize| {
            let Origin::Numbered(producer, number) = &inputs[work].origin else { return None };
            let first = self.plan.predecessors(producer).last();
            Some((first.map_or(&**producer, String::as_str), *number))
        };
        let (diverted, others): (Vec<_>, Vec<_>) = (0..inputs.len()).partition(|work| {
            self.spec.alternatives().any(|effect| inputs[*work].count(effect) > 0)
        });
        diverted.into_iter().filter(|work| story(*work).is_some()).find_map(|diverted| {
            let mut same = others.iter().copied().filter(|work| story(*work) == story(diverted));
            let other = same.find(|work| has_deviated || self.is_incomplete(*work))?;
            Some(format!(
                "{} was diverted, and no serial run shows what {} owes without it. \
                 Leave out this fault with `retrial check --skip`, \
                 or give the samples different ids",
                inputs[diverted], inputs[other]
            ))
        })
    }

    /// Returns the hand-written entries that are not only on the way, each with its effect.
    fn finals(&self) -> impl Iterator<Item = (usize, &Declared)> {
        self.spec.declared.iter().enumerate().filter(|(_, entry)| !entry.is_via)
    }

    /// Describes an effect that may be written wrongly, because requests were accepted and none has ever had it.
    fn never_reached(&self) -> Option<String> {
        let candidates = || {
            self.ledger.inputs.iter().enumerate().filter(|(work, _)| self.request(*work).is_some())
        };
        let (_, effect) = self.finals().find(|(index, _)| {
            self.has_accepted && candidates().all(|(_, input)| !input.effects.contains_key(index))
        })?;
        Some(format!(
            "no request has had the effect {}. Compare it with `retrial run --logs`. If ids are plain numbers, name their field with `id`",
            effect.name
        ))
    }

    /// Reports what is in doubt about the declared effects at the end.
    pub(super) fn review(&mut self) {
        let ledger = &self.ledger;
        let near_miss = |effect: &Declared| {
            let output = self
                .near_misses
                .get(&effect.name)
                .filter(|output| !matches!(output.change, Change::Unknown(_)))?;
            Some(format!("`{}` matches in part: write {{*}} for the rest of it", output.content))
        };
        let of_effects = self.finals().find_map(|(index, effect)| {
            let is_unmatched = ledger.writes.iter().all(|write| !effect.is_match(&write.output));
            let unmatched = near_miss(effect).filter(|_| is_unmatched);
            unmatched
                .map(|miss| format!("nothing matches the effect {} whole, and {miss}", effect.name))
                .or_else(|| self.doubtful_output(index))
                .or_else(|| self.moved_id(index))
                .or_else(|| self.overlooked_id(index))
        });
        let undeclared = ledger.writes.iter().map(|write| &write.output).find(|output| {
            let is_unknown = |(_, entry): (_, &Declared)| {
                entry.has_own_ids
                    && entry.is_match(output)
                    && self.judge().inputs_of(entry, output).is_err()
            };
            !is_removal(output) && self.finals().any(is_unknown)
        });
        let of_ids = match &self.role {
            Role::Input(accepted, _) if ledger.inputs.is_empty() => {
                let remedy = near_miss(accepted).unwrap_or(
                    "Compare it with `retrial run --logs`, and let the program flush each line"
                        .into(),
                );
                Some(format!("no item was declared with the {}. {remedy}", accepted.name))
            }
            Role::Input(accepted, all) => {
                match (
                    undeclared,
                    self.near_misses.get(&accepted.name).map(|output| &output.change),
                ) {
                    (Some(output), Some(Change::Unknown(why))) => {
                        Some(format!("`{}` is of no declared item, and {why}", output.content))
                    }
                    _ => accepted.review_declarations(all),
                }
            }
            Role::Answered(_) => self.spec.declared.iter().find_map(|entry| self.reused_id(entry)),
            Role::Group(_) | Role::Caller => None,
        };
        if let Some(reason) = of_ids.or(of_effects).or_else(|| self.never_reached()) {
            self.doubt(&reason);
        } else if let (Some(output), Role::Answered(_)) = (undeclared, &self.role) {
            let reason = format!(
                "no response gave the id in `{}`, so it may be a second effect of a request. To find out, let the request \
                 carry an id, and remove `response-id`",
                output.content
            );
            self.emit(
                None,
                None,
                ProgramEvent::Uncertain { about: Uncertainty::Repeats, reason: reason.into() },
            );
        }
    }
}
