//! The clients of a trial, with their machines, start triggers and controls.

use retrial_env::Lock;
use std::sync::Arc;

use retrial_history::{Event, EventId, NodeName};
use retrial_plan::{Action, Plan, Start};
use retrial_types::SortedMap;
use tokio::sync::mpsc;

use super::Control;
use crate::watch::EventFilter;

/// All clients of the trial. An *actor* is a producer, a standalone reader, a group or a caller.
pub(crate) struct Actors {
    /// The machines of each actor: a producer's or reader's own, or a group's members.
    machines: SortedMap<String, Vec<NodeName>>,
    controls: SortedMap<NodeName, Arc<Control>>,
    /// Actors that are waiting for their start trigger, with the number of events that it still needs.
    waiting: Lock<Vec<(EventFilter, u64, Vec<NodeName>)>>,
    /// The queue of admin operations that steps send to the operator's program.
    operations: mpsc::UnboundedSender<Operation>,
    /// Each unfinished operation has a reference.
    unfinished: Arc<()>,
}

/// An action for the operator. It counts as unfinished until it is dropped.
pub(crate) struct Operation {
    pub action: Action,
    /// The event of its step.
    pub step: Option<EventId>,
    _unfinished: Arc<()>,
}

impl Actors {
    /// Also returns the receiving end of the queue of admin operations.
    pub(crate) fn new(plan: &Plan) -> (Self, mpsc::UnboundedReceiver<Operation>) {
        let (operations, receiver) = mpsc::unbounded_channel();
        let mut actors = Actors {
            machines: SortedMap::new(),
            controls: SortedMap::new(),
            waiting: Lock::default(),
            operations,
            unfinished: Arc::default(),
        };
        for (name, producer) in &plan.producers {
            actors.add(name, vec![name.as_str().into()], &producer.start);
        }
        for (name, group) in &plan.groups {
            let members = group.members.iter().map(|member| member.as_str().into());
            actors.add(name, members.collect(), &group.start);
        }
        for (.., started) in actors.waiting.lock().iter_mut() {
            started.retain(|machine| !plan.is_spare(machine));
        }
        for (name, reader) in &plan.readers {
            actors.add(name, vec![name.as_str().into()], &reader.start);
        }
        for (name, caller) in &plan.callers {
            actors.add(name, vec![name.as_str().into()], &caller.start);
        }
        (actors, receiver)
    }

    fn add(&mut self, name: &str, machines: Vec<NodeName>, start: &Start) {
        for machine in &machines {
            self.controls.insert(machine.clone(), Arc::default());
        }
        if let Start::When { event, of, count } = start {
            let filter = EventFilter { event: *event, of: Some(of.clone()), record: None };
            self.waiting.lock().push((filter, *count, machines.clone()));
        }
        self.machines.insert(name.into(), machines);
    }

    /// Returns the machines of an actor, or the one machine of that name.
    pub(crate) fn machines(&self, actor: &str) -> Vec<NodeName> {
        match self.machines.get(actor) {
            Some(machines) => machines.clone(),
            None => self.controls.keys().filter(|name| ***name == *actor).cloned().collect(),
        }
    }

    /// True if the machine runs a client.
    pub(crate) fn has(&self, node: &str) -> bool {
        self.controls.contains_key(node)
    }

    pub(crate) fn control(&self, node: &str) -> Arc<Control> {
        Arc::clone(self.controls.get(node).expect("the loader knows every actor"))
    }

    pub(crate) fn submit(&self, action: Action, step: Option<EventId>) {
        let operation = Operation { action, step, _unfinished: Arc::clone(&self.unfinished) };
        // The operator runs for the whole trial, so sending fails only once the operation no longer matters.
        let _ = self.operations.send(operation);
    }

    /// True if the operator has not finished all operations.
    pub(crate) fn is_operating(&self) -> bool {
        Arc::strong_count(&self.unfinished) > 1
    }

    /// True if some actor still waits for an event of this kind.
    pub(crate) fn wants(&self, event: &Event) -> bool {
        let waiting = self.waiting.lock();
        waiting.iter().any(|(filter, ..)| filter.wants(event))
    }

    /// True if no actor waits for an event any more.
    pub(crate) fn all_triggered(&self) -> bool {
        self.waiting.lock().is_empty()
    }

    /// Returns the machines that the event starts.
    pub(crate) fn on_event(&self, event: &Event) -> Vec<NodeName> {
        let mut waiting = self.waiting.lock();
        let called = waiting.extract_if(.., |(filter, left, _)| {
            *left -= u64::from(filter.matches(event));
            *left == 0
        });
        called.flat_map(|(.., machines)| machines).collect()
    }
}
