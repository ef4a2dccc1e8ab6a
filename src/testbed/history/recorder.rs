//! Writes the history while the trial runs.
//!
//! Everything runs on one thread in virtual time, so the order of calls is the order of events.

use retrial_env::Lock;
use std::{collections::VecDeque, sync::Arc};

use super::{Event, EventId, EventKind, NodeName, Setup, SystemLog};

/// The finished history of one trial.
#[derive(Clone, PartialEq, Debug, Default)]
#[allow(missing_docs)]
pub struct History {
    pub setup: Setup,
    pub events: Vec<Event>,
    /// `None` unless [`Recorder::keep_system_log`] was called.
    pub system: Option<SystemLog>,
}

impl History {
    /// Returns the event with this id. Panics if the id is of another history.
    pub fn event(&self, id: EventId) -> &Event {
        &self.events[id.0 as usize]
    }

    /// Adds a conclusion about the finished trial, at the time of its last event, which is also the default cause.
    pub fn append(&mut self, node: NodeName, cause: Option<EventId>, kind: EventKind) {
        let last = self.events.last();
        let (id, at) = last.map_or((0, 0), |it| (it.id.0 + 1, it.at));
        self.events.push(Event {
            id: EventId(id),
            at,
            node,
            cause: cause.or(last.map(|it| it.id)),
            kind,
        });
    }

    /// Returns the event's causes, nearest first.
    pub fn causes(&self, id: EventId) -> impl Iterator<Item = &Event> {
        let mut next = self.event(id).cause;
        std::iter::from_fn(move || {
            let event = self.event(next?);
            next = event.cause;
            Some(event)
        })
    }

    /// Returns the `Output` event that this one is, or from which the judge has derived it.
    pub fn write_behind(&self, id: EventId) -> Option<&Event> {
        use crate::ProgramEvent::{
            Differed, Effect, Observed, Output, Processed, Processing, Reached,
        };
        let event = self.event(id);
        match event.kind.program()? {
            Output(_) => Some(event),
            Differed { .. }
            | Effect { .. }
            | Observed { .. }
            | Processed { .. }
            | Processing { .. }
            | Reached { .. } => self.write_behind(event.cause?),
            _ => None,
        }
    }
}

/// Observes events as they are recorded. The nemesis uses this to trigger its steps.
pub trait Watcher: Send + Sync {
    /// Called for every event while the history is locked, so it must be quick and must not record.
    fn observe(&self, _: &Event) {}

    /// True if the event should be passed to [`Watcher::on_event`]. Also called while the history is locked.
    fn wants(&self, _: &Event) -> bool {
        false
    }

    /// Handles a wanted event before anything else happens. It may record events, which watchers receive after the
    /// current one.
    fn on_event(&self, _: &Event) {}
}

/// Handle to the history being written; cheap to clone.
#[derive(Clone, Default)]
pub struct Recorder {
    inner: Arc<Lock<Inner>>,
}

#[derive(Default)]
struct Inner {
    history: History,
    /// The last event of each machine: the default cause of its next one.
    last: Vec<(NodeName, EventId)>,
    watchers: Vec<Arc<dyn Watcher>>,
    /// Wanted events that have not been delivered yet, each with the index of its watcher.
    undelivered: VecDeque<(usize, EventId)>,
    is_notifying: bool,
}

impl Inner {
    /// Makes the event the machine's latest, and returns the previous one.
    fn replace_last(&mut self, node: &NodeName, id: EventId) -> Option<EventId> {
        // Most events of a machine share one allocation for its name, so a pointer comparison usually suffices.
        let shared = self.last.iter().position(|(name, _)| Arc::ptr_eq(name, node));
        let known = shared.or_else(|| self.last.iter().position(|(name, _)| name == node));
        let last = (node.clone(), id);
        match known {
            Some(place) => Some(std::mem::replace(&mut self.last[place], last).1),
            None => {
                self.last.push(last);
                None
            }
        }
    }
}

impl Recorder {
    /// Starts an empty history.
    pub fn new(setup: Setup) -> Self {
        let recorder = Recorder::default();
        // Enough capacity for most trials, which avoids copying the events as the vector grows.
        recorder.inner.lock().history =
            History { setup, events: Vec::with_capacity(1 << 14), system: None };
        recorder
    }

    /// Makes the history keep a [`SystemLog`], which slows real programs down.
    pub fn keep_system_log(&self) {
        self.inner.lock().history.system = Some(SystemLog::default());
    }

    /// Calls `add` with the system log; `None` if there is none.
    pub fn with_system_log<T>(&self, add: impl FnOnce(&mut SystemLog) -> T) -> Option<T> {
        self.inner.lock().history.system.as_mut().map(add)
    }

    /// Adds a watcher. Watchers receive each event in the order in which they were added.
    pub fn watch(&self, watcher: Arc<dyn Watcher>) {
        self.inner.lock().watchers.push(watcher);
    }

    /// Records an event at virtual time `at` (nanoseconds). Without a `cause`, the cause is the machine's previous
    /// event.
    pub fn record(
        &self,
        at: u64,
        node: &NodeName,
        cause: Option<EventId>,
        kind: impl Into<EventKind>,
    ) -> EventId {
        self.add(at, node, cause, kind.into())
    }

    fn add(
        &self,
        at: u64,
        node: &NodeName,
        cause: Option<EventId>,
        mut kind: EventKind,
    ) -> EventId {
        let mut inner = self.inner.lock();
        inner.history.setup.name_members(&mut kind);
        let id =
            EventId(u32::try_from(inner.history.events.len()).expect("fewer than 2^32 events"));
        let previous = inner.replace_last(node, id);
        let event = Event { id, at, node: node.clone(), cause: cause.or(previous), kind };
        for watcher in 0..inner.watchers.len() {
            inner.watchers[watcher].observe(&event);
            if inner.watchers[watcher].wants(&event) {
                inner.undelivered.push_back((watcher, id));
            }
        }
        inner.history.events.push(event);
        if !inner.undelivered.is_empty() && !inner.is_notifying {
            inner.is_notifying = true;
            drop(inner);
            self.notify_watchers();
        }
        id
    }

    /// Passes events to the watchers, with the history unlocked so that they may record.
    fn notify_watchers(&self) {
        loop {
            let mut inner = self.inner.lock();
            let Some((watcher, id)) = inner.undelivered.pop_front() else {
                inner.is_notifying = false;
                return;
            };
            let watcher = Arc::clone(&inner.watchers[watcher]);
            let event = inner.history.event(id).clone();
            drop(inner);
            watcher.on_event(&event);
        }
    }

    /// Returns the machine's latest event.
    pub fn last_of(&self, node: &str) -> Option<EventId> {
        self.inner.lock().last.iter().find(|(name, _)| **name == *node).map(|(_, last)| *last)
    }

    /// Calls `read` with the history so far. The history is locked meanwhile, so `read` must not record.
    pub fn with<T>(&self, read: impl FnOnce(&History) -> T) -> T {
        read(&self.inner.lock().history)
    }

    /// Returns the history and removes the watchers; events recorded later are lost.
    pub fn finish(&self) -> History {
        let mut inner = self.inner.lock();
        inner.watchers.clear();
        std::mem::take(&mut inner.history)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Loss, MachineEvent};

    /// A watcher that reacts to every pause with a stop, and keeps the events that it receives.
    struct Stopper {
        recorder: Recorder,
        received: Lock<Vec<String>>,
    }

    impl Watcher for Stopper {
        fn wants(&self, event: &Event) -> bool {
            !matches!(event.kind.machine(), Some(MachineEvent::Resumed))
        }

        fn on_event(&self, event: &Event) {
            self.received.lock().push(format!("{} {:?}", event.id, event.kind));
            if event.kind.machine() == Some(&MachineEvent::Paused) {
                let stop = MachineEvent::Stopped { loss: Loss::Power };
                self.recorder.record(event.at, &event.node, Some(event.id), stop);
            }
        }
    }

    #[test]
    fn a_watcher_receives_the_events_it_causes_after_the_current_one() {
        let recorder = Recorder::new(Setup::default());
        let stopper = Arc::new(Stopper { recorder: recorder.clone(), received: Lock::default() });
        recorder.watch(stopper.clone());
        let b1 = "b1".into();
        recorder.record(1, &b1, None, MachineEvent::Resumed);
        recorder.record(2, &b1, None, MachineEvent::Paused);
        let received = ["e1 Machine(Paused)", "e2 Machine(Stopped { loss: Power })"];
        assert_eq!(*stopper.received.lock(), received);
        let history = recorder.finish();
        let causes: Vec<_> = history.causes(history.events[2].id).map(|event| event.id.0).collect();
        assert_eq!(causes, [1, 0]);
    }
}
