//! Passes an output to the judge, and records what it means.

use std::sync::Arc;

use retrial_history::{Change, Delivery, Medium, Output, ProgramEvent};
use retrial_plan::Action;

use super::subject::Subject;
use crate::{
    judge::{
        Eligible,
        ids::InputIndex,
        ledger::{Match, Rejection, unmirrored},
        template::contrast,
    },
    recording::Observation,
};

impl Subject {
    pub(super) fn on_output(
        &mut self,
        event: &Observation,
        output: &Arc<Output>,
        topic: Option<&Arc<str>>,
        has_faults: bool,
    ) {
        let output = &unmirrored(output, &self.spec.setup.contract);
        self.on_declaration(event, output);
        let is_member = self.is_group() && self.machines.contains(&output.by);
        let is_shared_view =
            output.medium == Medium::View && self.plan.servers.contains_key(&*event.node);
        let is_visible = is_member || is_shared_view || !self.is_group();
        let declared = &self.spec.declared;
        for effect in
            declared.iter().filter(|entry| is_visible && entry.matched(output, true).is_some())
        {
            self.near_misses.entry(effect.name.clone()).or_insert_with(|| Arc::clone(output));
        }
        let matched = declared.iter().rfind(|entry| is_visible && entry.is_match(output));
        let is_program =
            if self.is_group() { is_member } else { !self.plan.has_sink_at(&output.by) };
        // Another program can undo its work, unless that has the last word in the serial run too.
        let is_overwrite = !is_program
            && !self.plan.has_sink_at(&output.by)
            && self
                .spec
                .destinations
                .get(&output.destination)
                .is_some_and(|it| it.writes_last && it.entries.is_none())
            && self.ledger.last_write(event, output).is_some();
        let is_compared = self.spec.has_serial_run
            && output.medium != Medium::View
            && (is_program || is_overwrite || self.ledger.is_recovery(event, output));
        let is_own = is_compared || matched.is_some() || (is_member && output.record.is_some());
        match &output.change {
            Change::Unknown(why) => {
                let is_judged = (is_own || self.plan.has_sink_at(&output.by))
                    && output.medium != Medium::View
                    && self.judge().may_hide_work(output);
                if is_judged || matched.is_some_and(|entry| !entry.is_via) {
                    self.doubt(&if is_judged { output.to_string() } else { why.to_string() });
                }
            }
            Change::Rejected(error) if is_own => self.on_rejection(event, output, error),
            _ if is_own => {
                let is_read = topic.is_some_and(|topic| self.reads.contains(topic));
                let eligible = match is_compared {
                    true if output.medium == Medium::Printed => Eligible::Caused,
                    // A hand-written effect is not an alternative too.
                    true if has_faults && matched.is_none() && !is_read && !is_overwrite => {
                        Eligible::Alternatives
                    }
                    true => Eligible::Caused,
                    false => Eligible::HandWritten,
                };
                let index = self.ledger.add_write(event, output);
                let effects = self.read(index, eligible, is_read);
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

    fn on_rejection(&mut self, event: &Observation, output: &Output, error: &Arc<str>) {
        self.ledger.has_bad_record |= self.is_permanent(error);
        for (work, effects) in self.judge().rejected(output) {
            let in_hand = self.in_hand(work, &output.by);
            self.emit_about(in_hand, event.id, |Delivery { partition, offset, .. }| {
                ProgramEvent::ProcessingFailed { partition, offset, error: error.clone() }
            });
            let is_asked = self
                .spec
                .destinations
                .get(&output.destination)
                .is_some_and(|destination| destination.asked.is_some());
            if self.is_permanent(error) && !is_asked {
                let (by, receipt) = (output.destination.clone(), in_hand.receipt);
                let first = Rejection { by, event: event.id, receipt, effects: Vec::new() };
                self.ledger.inputs[work].rejection.get_or_insert(first).effects.extend(effects);
                self.waive(in_hand, event);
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

    fn waive(&mut self, matched: Match, event: &Observation) {
        let input = &self.ledger.inputs[matched.work];
        if let Some(record) =
            input.receipts.first().and_then(|receipt| receipt.delivery.record.clone())
            && self.ledger.waived.insert(input.origin.clone(), None).is_none()
        {
            self.emit_about(matched, event.id, |_| ProgramEvent::Waived { record, with: None });
            self.emit_about(matched, event.id, super::subject::processed);
        }
    }

    /// Returns the effects that a write is, and records what else the judge says about it.
    pub(super) fn read(
        &mut self,
        index: usize,
        eligible: Eligible,
        is_read: bool,
    ) -> Vec<(InputIndex, usize)> {
        let write = &self.ledger.writes[index];
        let (event, output) = (write.event, Arc::clone(&write.output));
        let (judge, mut differing) = (self.judge(), Vec::new());
        let mut reading = judge.read(write, eligible);
        let assumptions =
            self.patches.assume(&judge, write, eligible == Eligible::Alternatives, &mut reading);
        reading.unmatched.retain_mut(|item| {
            let Some(destination) = judge.spec.destinations.get(&output.destination) else {
                return false;
            };
            for &work in
                item.named.iter().filter(|_| !destination.is_printed && destination.asked.is_none())
            {
                let nearest = judge.nearest(destination, item, work);
                differing
                    .extend(nearest.map(|(_, expected)| (work, contrast(&item.fields, &expected))));
            }
            if let Some(compared) = destination.compared(&item.fields) {
                (item.fields, item.is_expected) = (compared, true);
            }
            true
        });
        if let Some((effect, problem)) = reading.unattributed.filter(|_| !self.is_uncertain) {
            self.doubt(&self.explain(effect, &output, problem));
        }
        if let Some(reason) = &reading.doubt {
            self.doubt(reason);
        }
        for (work, how) in differing {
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
        write.assumptions = assumptions;
        reading.effects
    }
}
