//! Passes each event to the groups, callers and inputs of a plan.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{Change, Delivery, Deviation, END, EventId, RecordId, Source};
use retrial_plan::{ContractPlan, Irregularity, Plan};
use rustc_hash::FxHashMap as HashMap;

use super::{
    Patches,
    review::Awaited,
    subject::{Derived, Role, Subject},
};
use crate::{
    judge::{declared::Declared, ledger::Origin, spec::Spec},
    logs::{Logs, Sends},
    recording::{Fact, Observation},
};

/// The attribution of one trial.
pub struct Attribution {
    subjects: Vec<Subject>,
    /// The topic of each record that has been sent.
    topics: HashMap<RecordId, Arc<str>>,
    /// True from a fault until the end of its round.
    has_faults: bool,
}

impl Attribution {
    /// Starts the fold for a plan. `specs` has those of its groups and callers that have serial runs. For the others, `ids` returns a contract that lists the ids of their samples.
    pub fn new(
        plan: &Arc<Plan>,
        specs: &BTreeMap<String, Arc<Spec>>,
        ids: impl Fn(&str) -> ContractPlan,
        patches: Patches,
    ) -> Self {
        let mut subjects = Vec::new();
        let subject = |name: &str, role| {
            let usable = specs.get(name).filter(|spec| spec.setup.problem.is_none()).cloned();
            let spec =
                usable.unwrap_or_else(|| Arc::new(Spec::hand_written(plan, name, || ids(name))));
            Subject::new(plan, name, role, spec, patches)
        };
        for (name, group) in plan.groups.iter().filter(|(_, group)| group.is_program()) {
            let topics: BTreeSet<Arc<str>> =
                plan.inputs_of(group).into_iter().map(Into::into).collect();
            let mut subject = subject(name, Role::Group(topics.clone()));
            subject.machines = group.members.iter().map(|member| member.as_str().into()).collect();
            subject.reads = &topics | &subject.spec.reads;
            let is_judged = subject.spec.has_serial_run || !group.effect.is_empty();
            subjects.extend(is_judged.then_some(subject));
        }
        for (name, caller) in &plan.callers {
            let role = caller.response_id.clone().map_or(Role::Caller, Role::Answered);
            subjects.push(subject(name, role));
        }
        for (name, input) in &plan.inputs {
            let role = Role::Input(Declared::new(&input.accepted[0], true), Vec::new());
            let machines = plan.programs_at(&input.of).into_iter().map(Into::into).collect();
            subjects.push(Subject { machines, ..subject(name, role) });
        }
        Attribution { subjects, topics: HashMap::default(), has_faults: false }
    }

    /// True if the plan has nothing to attribute.
    pub fn is_empty(&self) -> bool {
        self.subjects.is_empty()
    }

    /// Folds the next event of the history.
    pub fn apply(&mut self, event: &Observation) -> Vec<Derived> {
        self.subjects.iter_mut().for_each(|subject| subject.ledger.beginnings.observe(event));
        if matches!(event.fact, Fact::CaughtUp | Fact::RoundEnded) {
            self.subjects.iter_mut().for_each(|subject| subject.ledger.milestones.push(event.id));
        }
        match &event.fact {
            Fact::Input(input) => {
                let provenance = match &input.source {
                    Source::Record(Delivery { record: Some(record), .. }) => {
                        // A caller has the writes of all programs. Groups come first, and have only their own.
                        let sender = self
                            .subjects
                            .iter()
                            .find(|subject| subject.ledger.sent.contains_key(record));
                        sender.and_then(|sender| sender.provenance(record))
                    }
                    _ => None,
                };
                for subject in &mut self.subjects {
                    subject.on_input(event, input, provenance.as_ref());
                    if let Source::Record(delivery) = &input.source {
                        let ledger = &mut subject.ledger;
                        ledger.has_bad_record |= ledger.waived.contains_key(&Origin::of(delivery));
                    }
                }
            }
            Fact::Sent(record, topic) => {
                self.topics.insert(record.clone(), topic.clone());
            }
            Fact::Placed(record, partition) => {
                self.subjects
                    .iter_mut()
                    .for_each(|subject| subject.ledger.on_send_ended(record, *partition));
            }
            Fact::Irregular(record, with) => {
                for subject in &mut self.subjects {
                    subject.ledger.waived.insert(Origin::of_record(record), Some(*with));
                }
            }
            Fact::Output(output) => {
                self.has_faults |= matches!(output.change, Change::Rejected(_));
                let topic = output.record.as_ref().and_then(|record| self.topics.get(record));
                for subject in &mut self.subjects {
                    let _span = tracing::debug_span!("output", of = &*subject.name, event = %event.id, %output).entered();
                    subject.on_output(event, output, topic, self.has_faults);
                }
            }
            Fact::Accepted(request) => {
                for subject in &mut self.subjects {
                    subject.has_accepted |= subject.name == event.node;
                    if let Some(request) = request
                        && let Some(work) = subject
                            .ledger
                            .works
                            .get(&Origin::Numbered(event.node.clone(), *request))
                    {
                        subject.ledger.inputs[*work].owed_since.get_or_insert(event.id);
                    }
                }
            }
            Fact::RoundEnded => {
                self.has_faults = false;
                self.subjects.iter_mut().for_each(|subject| subject.ledger.has_bad_record = false);
            }
            Fact::Assigned(partitions) => {
                self.subjects
                    .iter_mut()
                    .for_each(|subject| subject.ledger.on_assigned(event, partitions));
            }
            Fact::Started => {
                self.subjects.iter_mut().for_each(|subject| subject.ledger.on_restart(&event.node));
            }
            Fact::Fault => self.has_faults = true,
            Fact::Healed => {
                self.subjects.iter_mut().for_each(|subject| subject.ledger.healed = Some(event.id));
            }
            Fact::CaughtUp | Fact::ReadBack(_) | Fact::Updated(..) => {}
        }
        self.subjects.iter_mut().flat_map(|subject| subject.derived.drain(..)).collect()
    }

    /// Returns how the required numbers and final values differ from the serial runs so far. What may be missing counts as missing, so
    /// that the trial waits for it. What may be too much is only [inexact](Self::inexact_total).
    pub fn deviations(&self, sends: &Sends) -> Vec<Deviation> {
        let mut all = Vec::new();
        for (bound, logs) in sends.bounds().iter().enumerate() {
            let findings = self.subjects.iter().flat_map(|subject| subject.findings(logs));
            let deviations = findings.filter(|it| it.is_awaited).filter_map(|it| match it.answer {
                Some(_) => Some(Deviation::Shortfall),
                None => it.deviation,
            });
            all.extend(deviations.filter(|how| bound == 0 || *how != Deviation::Excess));
        }
        all
    }

    /// Returns an output whose totals could hide the damage of a further fault. That may cancel a difference that is only a question or
    /// only possible, or lead from one right value to another, as when a loss looks like the missing share of a dead letter.
    pub fn inexact_total(&self, sends: &Sends) -> Option<Arc<str>> {
        sends
            .bounds()
            .iter()
            .find_map(|logs| self.subjects.iter().find_map(|subject| subject.inexact_total(logs)))
    }

    /// True if unusual records may have added to a total, so that [`Self::deviations`] may miss a shortfall.
    pub fn has_obscured_totals(&self) -> bool {
        self.subjects.iter().any(|Subject { spec, ledger, .. }| {
            spec.setup.has_totals()
                && ledger.waived.values().any(|with| *with == Some(Irregularity::Unusual))
        })
    }

    /// Returns the first input that lacks an output which needs no further input in the serial run.
    pub fn first_overdue(&self, sends: &Sends) -> Option<EventId> {
        let logs = &sends.lower_bound();
        let firsts = self.subjects.iter().filter_map(|subject| {
            let mut inputs = subject.ledger.inputs.iter().enumerate();
            inputs.find(|(work, _)| !subject.judge().overdue(*work, END, logs).is_empty())
        });
        firsts.map(|(_, input)| input.event).min()
    }

    /// True if a lock or a row of an outbox is left, whose removal by further input would hide that.
    pub fn awaits_removal(&self, sends: &Sends) -> bool {
        let logs = LazyCell::new(|| sends.lower_bound());
        self.subjects.iter().any(|subject| subject.awaits_removal(&logs))
    }

    /// Returns what is missing so far, although no checker waits for it.
    pub fn awaited(&self, sends: &Sends) -> Option<Awaited> {
        let logs = &sends.lower_bound();
        self.subjects.iter().filter_map(|subject| subject.awaited(logs)).max()
    }

    /// Returns what follows once all inputs and outputs are known.
    pub fn finish(&mut self, logs: &Logs) -> Vec<Derived> {
        self.subjects.iter_mut().for_each(|subject| subject.withdraw_dead_letters(logs));
        for index in 0..self.subjects.len() {
            let asking = &self.subjects[index];
            let mut others = self.subjects.iter().filter(|other| other.name != asking.name);
            let unanswered = others.find_map(|other| asking.unanswered(other));
            let subject = &mut self.subjects[index];
            unanswered.inspect(|reason| subject.doubt(reason));
            subject.review();
            subject.conclude(logs);
        }
        self.subjects.iter_mut().flat_map(|subject| subject.derived.drain(..)).collect()
    }
}
