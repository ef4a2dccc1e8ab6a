//! The state of one group, caller or input, and the events by which it reports a change.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{
    Change, Delivery, EventId, Medium, NodeName, Output, ProgramEvent, RecordId, Uncertainty,
};
use retrial_plan::Plan;
use rustc_hash::FxHashMap as HashMap;

use crate::judge::{
    Judge,
    declared::Declared,
    ids::InputIndex,
    ledger::{Ledger, Match, Occurrence, Origin},
    serial::topic_of,
    spec::Spec,
};

/// An event that follows from the inputs and outputs so far.
#[derive(Debug)]
#[allow(missing_docs)]
pub struct Derived {
    /// A member, a caller or an input.
    pub node: NodeName,
    pub cause: Option<EventId>,
    pub event: ProgramEvent,
}

/// A group, a caller or an input.
pub(super) struct Subject {
    pub plan: Arc<Plan>,
    pub name: NodeName,
    /// The members of a group, or the machines that declare the items of an input.
    pub machines: Vec<NodeName>,
    pub role: Role,
    pub spec: Arc<Spec>,
    pub patches: super::Patches,
    pub ledger: Ledger,
    /// The topics that a group reads, including its retry topics.
    pub reads: BTreeSet<Arc<str>>,
    /// The inputs of each record that the group has sent to one of those.
    pub copies: HashMap<RecordId, Vec<Match>>,
    /// The first output that matched each declared effect only in part.
    pub near_misses: BTreeMap<Arc<str>, Arc<Output>>,
    /// True once a request or an item has been accepted.
    pub has_accepted: bool,
    pub is_uncertain: bool,
    pub derived: Vec<Derived>,
}

pub(super) enum Role {
    /// With the topics whose records are its inputs.
    Group(BTreeSet<Arc<str>>),
    Caller,
    /// A caller whose responses have the ids, in the field with this name.
    Answered(String),
    /// With the way in which its items are declared, and the declarations so far.
    Input(Declared, Vec<Arc<Output>>),
}

impl Subject {
    pub(super) fn new(
        plan: &Arc<Plan>,
        name: &str,
        role: Role,
        spec: Arc<Spec>,
        patches: super::Patches,
    ) -> Self {
        let mut ledger = Ledger::default();
        ledger.merge(&spec.setup.contract);
        Subject {
            plan: Arc::clone(plan),
            name: name.into(),
            machines: Vec::new(),
            role,
            spec,
            patches,
            ledger,
            reads: BTreeSet::new(),
            copies: HashMap::default(),
            near_misses: BTreeMap::new(),
            has_accepted: false,
            is_uncertain: false,
            derived: Vec::new(),
        }
    }

    pub(super) fn is_group(&self) -> bool {
        matches!(self.role, Role::Group(_))
    }

    pub(super) fn judge(&self) -> Judge<'_> {
        Judge { plan: &self.plan, spec: &self.spec, ledger: &self.ledger }
    }

    /// Gives a new input its ids.
    pub(super) fn identify(&mut self, work: InputIndex) {
        let (contract, topic) = (&self.spec.setup.contract, self.ledger.inputs[work].topic());
        let sample_name = self.judge().class(work).sample(&self.plan);
        // An alternative of another service may be of a class that no serial run has.
        let is_unlisted = self.ledger.is_waived(work) && !contract.ids.contains_key(&sample_name);
        let of_topic = topic.filter(|_| is_unlisted).and_then(|topic| {
            contract
                .ids
                .keys()
                .find(|sample| sample.strip_prefix("topic ").map(topic_of) == Some(topic))
        });
        self.ledger.identify(work, contract, of_topic.unwrap_or(&sample_name));
    }

    pub(super) fn emit(
        &mut self,
        member: Option<NodeName>,
        cause: Option<EventId>,
        event: ProgramEvent,
    ) {
        let first = self.machines.first().filter(|_| self.is_group());
        let node = member.unwrap_or_else(|| first.unwrap_or(&self.name).clone());
        self.derived.push(Derived { node, cause, event });
    }

    /// Makes the verdicts unknown, for the first reason that is given.
    pub(super) fn doubt(&mut self, reason: &str) {
        tracing::debug!(reason, "uncertain");
        if !std::mem::replace(&mut self.is_uncertain, true) {
            self.emit(
                None,
                None,
                ProgramEvent::Uncertain { about: Uncertainty::Effects, reason: reason.into() },
            );
        }
    }

    /// Emits an event about a record on the consumer that has received it; nothing for other inputs.
    pub(super) fn emit_about(
        &mut self,
        matched: Match,
        cause: EventId,
        event: impl FnOnce(Delivery) -> ProgramEvent,
    ) {
        let input = &self.ledger.inputs[matched.work];
        if let Some((receipt, topic)) =
            matched.receipt.map(|index| &input.receipts[index]).zip(input.topic())
        {
            let consumer = self.plan.groups[&*self.name].consumer_of(&receipt.machine, topic);
            self.emit(Some(consumer.into()), Some(cause), event(receipt.delivery.clone()));
        }
    }

    /// Returns the delivery of an input that a machine is working on.
    pub(super) fn in_hand(&self, work: InputIndex, machine: &str) -> Match {
        Match { work, effect: 0, receipt: self.ledger.inputs[work].receipt(machine, None) }
    }

    /// Records that a write matches these expected outputs. Those that its entry had already are no repetition, and those that it no longer has are
    /// retracted, as far as they are `wanted`.
    pub(super) fn settle(
        &mut self,
        index: usize,
        mut effects: Vec<(InputIndex, usize)>,
        wanted: impl Fn(&Match) -> bool,
    ) {
        let write = &self.ledger.writes[index];
        // A declared call has happened, whatever overwrites it.
        let (is_view, declared) = (write.output.medium == Medium::View, self.spec.declared.len());
        let is_bare = write.is_bare_removal();
        if let Some(previous) = write.previous.filter(|_| write.output.record.is_none()) {
            let held: Vec<_> = self.ledger.writes[previous]
                .matches
                .extract_if(.., |matched| wanted(matched))
                .collect();
            for matched in held {
                match effects.iter().position(|effect| *effect == (matched.work, matched.effect)) {
                    Some(at) => {
                        tracing::debug!(
                            work = matched.work,
                            "no new effect: the entry had it already"
                        );
                        effects.remove(at);
                        self.ledger.writes[index].matches.push(matched);
                    }
                    None if is_bare && matched.effect >= declared => {
                        self.ledger.writes[index].matches.push(matched)
                    }
                    None if is_view || matched.effect >= declared => self.retract(index, matched),
                    None => self.ledger.writes[previous].matches.push(matched),
                }
            }
        }
        effects.into_iter().for_each(|(work, effect)| self.add_match(index, work, effect));
    }

    /// Returns the effects that complete a record.
    pub(super) fn owed(&self, work: InputIndex) -> Vec<usize> {
        match self.ledger.is_waived(work) {
            true => Vec::new(),
            false => self.spec.owed(&self.judge().class(work)),
        }
    }

    /// True if an input has none of its outcomes so far.
    pub(super) fn is_incomplete(&self, work: InputIndex) -> bool {
        let (judge, has) = (self.judge(), |effect| self.ledger.inputs[work].count(effect) > 0);
        judge.lacks_effect(work) && !judge.has_other_outcome(work, has)
    }

    /// Returns the number of an input if it is a request of this caller, or an item.
    pub(super) fn request(&self, work: InputIndex) -> Option<u64> {
        let Origin::Numbered(of, number) = &self.ledger.inputs[work].origin else { return None };
        (*of == self.name && !self.is_group()).then_some(*number)
    }

    pub(super) fn add_match(&mut self, index: usize, work: InputIndex, effect: usize) {
        let (owed, is_asked) = (self.owed(work), self.spec.is_asked(effect));
        let (write, input) = (&mut self.ledger.writes[index], &mut self.ledger.inputs[work]);
        let (cause, by, output) =
            (write.event, write.output.by.clone(), write.output.record.clone());
        let matched = Match { work, effect, receipt: input.receipt(&by, Some(effect)) };
        tracing::debug!(work, input = ?input.origin, effect, "attributed");
        write.matches.push(matched);
        self.ledger.working.insert(by.clone());
        matched.receipt.inspect(|receipt| _ = input.receipts[*receipt].effects.insert(effect));
        input.effects.entry(effect).or_default().push(Occurrence { write: index, until: None });
        if is_asked {
            return;
        }
        let completes = !owed.contains(&effect)
            || owed.iter().all(|other| input.count(*other) >= input.count(effect));
        if let Some(request) = self.request(work) {
            return self.emit(
                None,
                Some(cause),
                ProgramEvent::Reached { request, hop: effect, by, output },
            );
        }
        self.emit_about(matched, cause, |Delivery { partition, offset, record }| {
            ProgramEvent::Processing { partition, offset, record }
        });
        self.emit_about(matched, cause, |of| ProgramEvent::Observed { effect, of, output });
        if completes && !owed.is_empty() {
            self.emit_about(matched, cause, processed);
        }
    }

    pub(super) fn retract(&mut self, index: usize, matched @ Match { work, effect, .. }: Match) {
        let write = &self.ledger.writes[index];
        let (cause, is_lost) = (write.event, matches!(write.output.change, Change::Lost(_)));
        tracing::debug!(work, effect, "retracted: the entry no longer has it");
        self.ledger.inputs[work].retract(effect, cause);
        match self.request(work) {
            _ if self.spec.is_asked(effect) => {}
            Some(request) => self.emit(
                None,
                Some(cause),
                ProgramEvent::Withdrawn { request, hop: effect, is_lost },
            ),
            None => self.emit_about(matched, cause, |of| ProgramEvent::Retracted { effect, of }),
        }
    }
}

pub(super) fn processed(Delivery { partition, offset, record }: Delivery) -> ProgramEvent {
    ProgramEvent::Processed { partition, offset, record }
}
