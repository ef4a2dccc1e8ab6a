//! Reads an output, by the hand-written effects and the terms.

use std::sync::Arc;

use retrial_history::{Change, Delivery, Event, Medium, Output, ProgramEvent};
use retrial_plan::Action;

use super::subject::Subject;
use crate::{
    declared::{Problem, is_removal},
    ids::Work,
    ledger::Origin,
};

impl Subject {
    pub(super) fn on_output(
        &mut self,
        event: &Event,
        output: &Arc<Output>,
        topic: Option<&Arc<str>>,
        has_faults: bool,
    ) {
        self.on_declaration(event, output);
        let is_member = self.is_group() && self.machines.contains(&output.by);
        let is_shared_view =
            output.medium == Medium::View && self.plan.servers.contains_key(&*event.node);
        let is_visible = is_member || is_shared_view || !self.is_group();
        for effect in
            self.declared.iter().filter(|it| is_visible && it.matched(output, true).is_some())
        {
            self.near_misses.entry(effect.name.clone()).or_insert_with(|| Arc::clone(output));
        }
        let matched =
            self.declared.iter().rposition(|it| is_visible && it.matched(output, false).is_some());
        let is_program =
            if self.is_group() { is_member } else { !self.plan.has_sink_at(&output.by) };
        let is_by_terms = self.terms.is_some()
            && output.medium != Medium::View
            && (is_program || self.ledger.is_recovery(event, output));
        let is_own = is_by_terms || matched.is_some() || (is_member && output.record.is_some());
        match &output.change {
            Change::Unknown(why) => {
                let is_judged = (is_own || self.plan.has_sink_at(&output.by))
                    && output.medium != Medium::View
                    && self.judge().is_some_and(|judge| judge.may_hide_work(output));
                if is_judged || matched.is_some_and(|it| it >= self.via) {
                    self.doubt(&if is_judged { output.to_string() } else { why.to_string() });
                }
            }
            Change::Rejected(error) if is_own => self.on_rejection(event, output, matched, error),
            _ if is_own => {
                let index = self.ledger.add_write(event, output);
                let is_read = topic.is_some_and(|it| self.reads.contains(it));
                let mut effects = self.read_declared(index);
                if is_by_terms {
                    // A hand-written effect is not an alternative too.
                    let may_divert = has_faults && matched.is_none();
                    effects.extend(self.read_by_terms(index, may_divert, is_read));
                }
                self.settle(index, effects, |_| true);
                if is_read {
                    self.forward(index);
                }
            }
            _ => tracing::debug!(
                "not attributed: it is another program's, or matches no declared effect"
            ),
        }
    }

    pub(super) fn on_rejection(
        &mut self,
        event: &Event,
        output: &Output,
        matched: Option<usize>,
        error: &Arc<str>,
    ) {
        let declared = matched.and_then(|it| self.declared[it].inputs(&self.ledger, output).ok());
        // One output may be both a hand-written effect and a further entry of the contract.
        let mut rejected = self.judge().map(|judge| judge.rejected(output)).unwrap_or_default();
        for work in declared.into_iter().flatten() {
            if rejected.iter().all(|(known, _)| *known != work) {
                rejected.push((work, Vec::new()));
            }
        }
        for (work, effects) in rejected {
            self.emit_about(
                self.in_hand(work, &output.by),
                event.id,
                |Delivery { partition, offset, .. }| ProgramEvent::ProcessingFailed {
                    partition,
                    offset,
                    error: error.clone(),
                },
            );
            let is_asked = self
                .terms
                .as_ref()
                .and_then(|terms| terms.destinations.get(&output.destination))
                .is_some_and(|destination| destination.asked.is_some());
            if self.is_permanent(error) && !is_asked {
                let rejection = &mut self.ledger.inputs[work].rejection;
                rejection
                    .get_or_insert_with(|| (output.destination.clone(), Vec::new()))
                    .1
                    .extend(effects);
                self.waive(work, event, output);
            }
        }
    }

    /// True if the error has a status with which a step rejects a request for good, and which does not ask for a retry.
    fn is_permanent(&self, error: &str) -> bool {
        self.plan.steps.iter().any(|step| {
            matches!(step.action, Action::FailCalls { status: Some(status @ 400..500), repeats: true, .. }
                if ![408, 429].contains(&status) && error.ends_with(&format!(" {status}")))
        })
    }

    fn waive(&mut self, work: Work, event: &Event, output: &Output) {
        let input = &self.ledger.inputs[work];
        if let Some(record) = input.receipts.first().and_then(|it| it.delivery.record.clone())
            && self.ledger.waived.insert(input.origin.clone(), None).is_none()
        {
            let credit = self.in_hand(work, &output.by);
            self.emit_about(credit, event.id, |_| ProgramEvent::Waived { record, with: None });
            self.emit_about(credit, event.id, super::subject::processed);
        }
    }

    pub(super) fn read_declared(&mut self, index: usize) -> Vec<(Work, usize)> {
        let output = Arc::clone(&self.ledger.writes[index].output);
        let mut effects = Vec::new();
        for effect in 0..self.declared.len() {
            let declared = &self.declared[effect];
            if declared.matched(&output, false).is_none() || is_removal(&output) {
                continue;
            }
            match declared.inputs(&self.ledger, &output) {
                Ok(works) => effects.extend(works.into_iter().map(|work| (work, effect))),
                Err(problem)
                    if effect < self.via
                        || (problem == Problem::NoId && self.has_late_ids())
                        || self.may_be_unowed(&output, problem) =>
                {
                    tracing::debug!(?problem, "not attributed");
                }
                Err(problem) => self.doubt(&declared.explain(&output, problem)),
            }
        }
        effects
    }

    /// True if an output without an id can be that of a record which is not owed, such as a malformed one.
    pub(super) fn may_be_unowed(&self, output: &Output, problem: Problem) -> bool {
        let unowed = self.ledger.inputs.iter().filter(|input| {
            self.ledger.waived.contains_key(&input.origin) || matches!(&input.origin, Origin::Numbered(name, _) if self.plan.producers.get(&**name).is_some_and(|it| it.is_unacknowledged()))
        });
        let unexplained = self
            .ledger
            .writes_to(&output.destination)
            .filter(|it| it.credits.is_empty() && it.next.is_none());
        problem == Problem::NoId && unexplained.count() <= unowed.map(|it| it.receipts.len()).sum()
    }

    pub(super) fn read_by_terms(
        &mut self,
        index: usize,
        has_faults: bool,
        is_read: bool,
    ) -> Vec<(Work, usize)> {
        let (judge, write) = (self.judge().expect("it has terms"), &self.ledger.writes[index]);
        let (event, output) = (write.event, Arc::clone(&write.output));
        let reading = judge.read(write, has_faults && !is_read);
        if output.content.is_truncated && judge.may_hide_work(&output) {
            self.doubt(&format!(
                "an output to {} is too large to be read whole. Send smaller records",
                output.destination
            ));
        }
        for (work, how) in reading.differing {
            tracing::debug!(work, how, "not what the record owes");
            self.emit_about(self.in_hand(work, &output.by), event, |of| ProgramEvent::Differed {
                of,
                how: how.into(),
            });
        }
        for work in reading.diverted {
            let to = output.destination.clone();
            self.ledger.inputs[work].diverted_to.get_or_insert_with(|| to.clone());
            self.emit_about(self.in_hand(work, &output.by), event, |of| ProgramEvent::Diverted {
                of,
                to,
            });
        }
        // A fault may send any record to a retry topic.
        let write = &mut self.ledger.writes[index];
        write.unmatched = reading.unmatched;
        write
            .unmatched
            .retain(|item| !is_read || item.named.is_empty() || output.change != Change::Append);
        write.assumptions = reading.assumptions;
        reading.effects
    }
}
