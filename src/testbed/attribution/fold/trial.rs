//! Passes each event to the groups, callers and inputs of a plan.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{
    Change, Deviation, Event, EventKind, MachineEvent, NO_RESPONSE, ProgramEvent, RecordId,
    TrialEvent,
};
use retrial_plan::Plan;
use rustc_hash::FxHashMap as HashMap;

use super::subject::{Derived, Role, Subject};
use crate::{
    baseline::Baseline,
    declared::Declared,
    ledger::Origin,
    totals::{FinalLogs, Finding},
};

/// The attribution of one trial.
pub struct Attribution {
    subjects: Vec<Subject>,
    /// The topic of each record that has been sent.
    topics: HashMap<RecordId, Arc<str>>,
    has_faults: bool,
}

impl Attribution {
    /// Starts the fold for a plan. `baselines` has those of its groups that declare no effect.
    pub fn new(plan: &Arc<Plan>, baselines: &BTreeMap<String, Arc<Baseline>>) -> Self {
        let mut subjects = Vec::new();
        for (name, group) in plan.groups.iter().filter(|(_, it)| it.is_program()) {
            let baseline = baselines.get(name).filter(|it| it.setup.problem.is_none());
            let topics: BTreeSet<Arc<str>> =
                plan.topics_of(group).into_iter().map(Into::into).collect();
            let mut subject =
                Subject::new(plan, name, Role::Group(topics.clone()), &[], &group.effect);
            subject.machines = group.members.iter().map(|it| it.as_str().into()).collect();
            subject.reads = topics;
            if let Some(baseline) = baseline {
                baseline.shared.iter().for_each(|word| subject.ledger.ids.add(word.clone(), None));
                subject.reads.extend(baseline.reads.clone());
                subject.baseline = Some(Arc::clone(baseline));
            }
            subjects.extend((baseline.is_some() || !group.effect.is_empty()).then_some(subject));
        }
        for (name, caller) in &plan.callers {
            let role = caller.response_id.clone().map_or(Role::Caller, Role::Answered);
            subjects.push(Subject::new(plan, name, role, &caller.via, &caller.effect));
        }
        for (name, input) in &plan.inputs {
            let role = Role::Input(Declared::new(&input.accepted[0], true), Vec::new());
            let machines = plan.programs_at(&input.of).into_iter().map(Into::into).collect();
            subjects.push(Subject {
                machines,
                ..Subject::new(plan, name, role, &input.via, &input.effect)
            });
        }
        Attribution { subjects, topics: HashMap::default(), has_faults: false }
    }

    /// True if the plan has nothing to attribute.
    pub fn is_empty(&self) -> bool {
        self.subjects.is_empty()
    }

    /// Folds the next event of the history.
    pub fn apply(&mut self, event: &Event) -> Vec<Derived> {
        match &event.kind {
            EventKind::Program(ProgramEvent::Input(input)) => {
                self.subjects.iter_mut().for_each(|it| it.on_input(event, input));
            }
            EventKind::Program(ProgramEvent::Sent { record, topic, .. }) => {
                self.topics.insert(record.clone(), topic.clone());
            }
            EventKind::Program(ProgramEvent::Waived { record, with: with @ Some(_) }) => {
                for subject in &mut self.subjects {
                    subject
                        .ledger
                        .waived
                        .insert(Origin::Numbered(record.producer.clone(), record.number), *with);
                }
            }
            EventKind::Program(ProgramEvent::Output(output)) => {
                self.has_faults |= matches!(output.change, Change::Rejected(_));
                let topic = output.record.as_ref().and_then(|it| self.topics.get(it));
                for subject in &mut self.subjects {
                    let _span = tracing::debug_span!("output", of = &*subject.name, event = %event.id, %output).entered();
                    subject.on_output(event, output, topic, self.has_faults);
                }
            }
            EventKind::Program(act) if act.accepts() => {
                self.subjects.iter_mut().for_each(|it| it.has_accepted |= it.name == event.node)
            }
            EventKind::Machine(MachineEvent::Started { .. }) => {
                self.subjects.iter_mut().for_each(|it| it.ledger.on_restart(&event.node));
            }
            EventKind::Trial(TrialEvent::Step { step, .. }) => {
                let step = self.subjects.first().and_then(|it| it.plan.steps.get(*step));
                self.has_faults |= !step.is_some_and(|it| {
                    matches!(it.action, retrial_plan::Action::Send { with: None, .. })
                });
            }
            other => self.has_faults |= other.is_error(NO_RESPONSE),
        }
        self.subjects.iter_mut().flat_map(|it| it.derived.drain(..)).collect()
    }

    /// Returns how numbers and final values differ from their baselines so far.
    pub fn deviations(&self, logs: &dyn FinalLogs) -> Vec<Deviation> {
        let findings = self.subjects.iter().flat_map(|it| it.totals(logs, &self.topics));
        findings.filter_map(|(_, it)| it.deviation).collect()
    }

    /// Returns what follows once all inputs and outputs are known.
    pub fn finish(&mut self, logs: &dyn FinalLogs) -> Vec<Derived> {
        for subject in &mut self.subjects {
            subject.review();
            for (output, Finding { deviation, what, write }) in subject.totals(logs, &self.topics) {
                tracing::debug!(
                    of = &*subject.name,
                    output = &*output,
                    ?deviation,
                    what,
                    "differs from the baseline"
                );
                match deviation {
                    Some(how) => subject.emit(
                        None,
                        write,
                        ProgramEvent::Deviated { output, how, what: what.into() },
                    ),
                    None => subject.doubt(&format!("{output}: {what}")),
                }
            }
        }
        self.subjects.iter_mut().flat_map(|it| it.derived.drain(..)).collect()
    }
}
