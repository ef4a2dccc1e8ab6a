//! What can be said only once all inputs and outputs are known.

use std::{cell::LazyCell, sync::Arc};

use retrial_history::{Change, Deviation, Medium, ProgramEvent, Question, Uncertainty};
use retrial_plan::Untested;

use super::subject::{Role, Subject};
use crate::{
    fold::questions::{Questions, rejection_line, waiver_line, waiver_question},
    judge::{
        declared::{Declared, is_removal},
        doubtful::{Doubt, doubtful},
        kept,
        ledger::{Origin, Write},
        lost,
        shares::Withheld,
        spec::Destination,
        times,
        totals::{Excuse, Finding, Totals},
        unexpected::Remains,
        unusual, variables,
    },
    logs::Logs,
    propose,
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
    /// Returns how the totals of the required destinations, or of the others, differ from the serial run.
    pub(super) fn findings(&self, logs: &Logs, are_asked: bool) -> Vec<(&Destination, Finding)> {
        let judge = &self.judge();
        let destinations = self
            .spec
            .destinations
            .values()
            .filter(|destination| destination.asked.is_some() == are_asked);
        let all = destinations.flat_map(|destination| {
            let totals = Totals::new(judge, &self.name, destination, logs);
            let findings = totals
                .compare()
                .into_iter()
                .chain(unusual::check(&totals))
                .chain(lost::unconfirmed_value(&totals))
                .chain(kept::check(&totals));
            findings.map(move |finding| (destination, finding))
        });
        all.collect()
    }

    /// Returns an output whose totals differ, are in question, or have several right values. A difference at the last milestone counts
    /// too, so that it is blamed on its own round.
    pub(super) fn inexact_total(&self, logs: &Logs) -> Option<Arc<str>> {
        let judge = &self.judge();
        let milestone = self.ledger.milestones.last().copied();
        let ambiguous = self.spec.of_work().find(|destination| {
            let totals = Totals::new(judge, &self.name, destination, logs);
            !totals.has_one_right_value()
                || (destination.asked.is_none()
                    && !totals.overwritten(milestone.as_slice(), &[]).is_empty())
        });
        let mut findings = self.findings(logs, false).into_iter();
        let differing =
            findings.find_map(|(destination, own)| own.deviation.and(Some(destination)));
        Some(ambiguous.or(differing)?.name.clone())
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
        self.spec.transient.iter().any(|(name, transient)| {
            let left = self.ledger.writes_to(name).filter(|write| self.is_left(write));
            left.count() > transient.expected(&self.ledger, |work| judge.class(work))
                && self
                    .doubtful(&Remains { judge, of: &self.name, logs })
                    .iter()
                    .any(|(write, _)| write.output.destination == *name && self.is_left(write))
        })
    }

    /// True if a write has left an entry that the serial run removes.
    fn is_left(&self, write: &Write) -> bool {
        write.next.is_none() && self.spec.may_remove(write, &self.ledger.ids) && self.is_work(write)
    }

    /// True if a write looks like work. Whatever its name, so is one to a required destination, and a file that must be removed again.
    fn is_work(&self, write @ Write { output, .. }: &Write) -> bool {
        propose::looks_like_work(output)
            || self.spec.requires(output)
            || (output.medium == Medium::File && self.spec.must_remove(write))
    }

    /// Returns the writes to ask about. Every program logs its errors, and looks things up again after one. But only a destination
    /// of the serial run is in the contract, where its owner has read what it is taken for.
    fn doubtful<'r>(&self, remains: &Remains<'r>) -> Vec<(&'r Write, Doubt)> {
        let mut all = doubtful(remains, |topic| self.reads.contains(topic));
        all.retain(|(write @ Write { output, .. }, _)| {
            let is_new = self.spec.setup.select(Some(&output.destination)).next().is_none();
            self.is_work(write) || (is_new && output.medium != Medium::Draft)
        });
        all
    }

    /// Returns the [findings](Self::findings) of all destinations, and then what their final totals may not show.
    fn final_findings(&self, logs: &Logs) -> Vec<(&Destination, Finding)> {
        let judge = &self.judge();
        let mut findings = self.findings(logs, false);
        findings.extend(self.findings(logs, true));
        let totals = |destination| Totals::new(judge, &self.name, destination, logs);
        let last = |destination: &Destination| {
            let own = findings.iter().filter(|(own, _)| own.name == destination.name);
            Vec::from_iter(own.map(|(_, finding)| finding))
        };
        let mut hidden = Vec::new();
        for destination in self.spec.destinations.values() {
            let overwritten =
                totals(destination).overwritten(&self.ledger.milestones, &last(destination));
            let own = overwritten.into_iter().chain(lost::check(&totals(destination)));
            hidden.extend(own.map(|finding| (destination, finding)));
        }
        // Any wrong value would look like such a share.
        let compared = self.spec.of_work().filter(|destination| {
            destination.asked.is_some()
                || last(destination)
                    .iter()
                    .all(|own| own.unless.is_some() || own.deviation == Some(Deviation::Excess))
        });
        hidden.extend(compared.filter_map(|destination| {
            Some((destination, Withheld::of(&totals(destination))?.check()?))
        }));
        findings.extend(hidden);
        findings
    }

    /// Reports the totals that differ, and the questions.
    pub(super) fn conclude(&mut self, logs: &Logs) {
        let judge = &self.judge();
        let remains = Remains { judge, of: &self.name, logs };
        let mut questions = Questions::new(judge, &self.name, logs).all(&self.doubtful(&remains));
        let (mut events, mut doubts) = (Vec::new(), Vec::new());
        let of_words = variables::check(&remains).into_iter().chain(times::check(&remains));
        for (destination, Finding { deviation, mut what, write, unless }) in
            self.final_findings(logs).into_iter().chain(of_words)
        {
            let output = destination.name.clone();
            tracing::debug!(
                of = &*self.name,
                output = &*output,
                ?deviation,
                what,
                "differs from the serial run"
            );
            match (deviation, &destination.asked, unless) {
                (None, None, _) => doubts.push(format!("{output}: {what}")),
                // The other trials of a check compare it.
                (None, Some(_), _) => {}
                (Some(how), Some(reason), _) => {
                    let what = format!("{what} at {output}");
                    questions
                        .push((None, waiver_question(&self.name, destination, reason, how, &what)));
                }
                (Some(how), None, None) => {
                    events.push((write, ProgramEvent::Deviated { output, how, what: what.into() }));
                }
                (about, None, Some(excuse)) => {
                    let of = self.name.clone();
                    let answer = match excuse {
                        Excuse::UnusualShares => {
                            questions.push((None, Question::of_unusual_shares(&of, vec![output])));
                            continue;
                        }
                        Excuse::LostRecord => {
                            questions.push((write, Question::of_lost_record(&of, output, &what)));
                            continue;
                        }
                        Excuse::Mask(fields) => {
                            propose::mask_line(&output, &destination.layout.mask, &fields)
                        }
                        Excuse::BadRecord => waiver_line(Doubt::OfBadRecord, &output),
                        Excuse::AfterAlternative => waiver_line(Doubt::AfterAlternative, &output),
                        Excuse::Compensation => Question::waiver(
                            Untested::Compensation(&output),
                            "they are retries, and it compensates nothing",
                        ),
                        Excuse::LateWrite => Question::waiver(
                            Untested::LateWrites(&output),
                            "they erase no later work",
                        ),
                        Excuse::Limit => Question::waiver(
                            Untested::Growth(&output),
                            "it has a limit, or is no sum",
                        ),
                        Excuse::Rejection(by) => {
                            what = format!("{by} rejected a record for good, and {what}");
                            rejection_line(&by)
                        }
                    };
                    let what = format!("{what} at {output}");
                    questions
                        .push((write, Question { of, about, outputs: vec![output], what, answer }));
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
        let own = || {
            self.ledger.inputs.iter().enumerate().filter(|(work, _)| self.request(*work).is_some())
        };
        let (_, effect) = self.finals().find(|(index, _)| {
            self.has_accepted && own().all(|(_, input)| !input.effects.contains_key(index))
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
