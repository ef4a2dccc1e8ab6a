//! The steps that wait for an event. Steps with the same filter share a counter, so an event costs the same however many there are.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use retrial_history::Event;
use retrial_plan::EventName;

use crate::watch::{EventFilter, name_of};

#[derive(Debug, Default)]
pub(super) struct Watches {
    counters: BTreeMap<Counted, Counter>,
    steps: BTreeMap<usize, Watch>,
    /// The steps that wait for another step first, by its id.
    blocked: BTreeMap<String, Vec<usize>>,
    /// One bit per [`EventName`] that a step waits for: every event is tested, so it must be quick.
    wanted: u128,
    closed: bool,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Counted {
    pub filter: EventFilter,
    /// True for a note with a text. It changes nothing, so it may still fire while the trial heals and drains.
    pub outlasts_load: bool,
}

#[derive(Debug, Default)]
struct Counter {
    seen: u64,
    /// Its steps that have not fired.
    steps: BTreeSet<usize>,
    /// Those that are not blocked, by the value of `seen` at which they fire.
    due_at: BTreeMap<u64, Vec<usize>>,
}

#[derive(Debug)]
struct Watch {
    counted: Counted,
    count: u64,
    /// The time and the counter's value at which the step began to count. It is `None` while the step is blocked.
    start: Option<(Duration, u64)>,
}

pub(super) fn bit(name: EventName) -> u128 {
    1 << (name as u32)
}

impl Watches {
    /// Adds a step that fires at the `count`-th event after the step `after`.
    pub(super) fn add(&mut self, step: usize, counted: Counted, count: u64, after: Option<&str>) {
        self.wanted |= bit(counted.filter.event);
        self.counters.entry(counted.clone()).or_default().steps.insert(step);
        self.steps.insert(step, Watch { counted, count, start: None });
        match after {
            Some(id) => self.blocked.entry(id.to_owned()).or_default().push(step),
            None => self.start(step, Duration::ZERO),
        }
    }

    fn start(&mut self, step: usize, now: Duration) {
        let watch = self.steps.get_mut(&step).expect("a step starts once, before it fires");
        let counter = self.counters.get_mut(&watch.counted).expect("it has a step");
        watch.start = Some((now, counter.seen));
        counter.due_at.entry(counter.seen.saturating_add(watch.count)).or_default().push(step);
    }

    /// Starts the steps that waited for the step with this id.
    pub(super) fn unblock(&mut self, id: &str, now: Duration) {
        for step in self.blocked.remove(id).unwrap_or_default() {
            self.start(step, now);
        }
    }

    /// Ends the load. Only notes count events after it.
    pub(super) fn close(&mut self) {
        self.closed = true;
        self.update_wanted();
    }

    fn update_wanted(&mut self) {
        let open = self.counters.keys().filter(|it| !self.closed || it.outlasts_load);
        self.wanted = open.fold(0, |bits, it| bits | bit(it.filter.event));
    }

    /// Returns the bits of the events that a step waits for.
    pub(super) fn wanted(&self) -> u128 {
        self.wanted
    }

    /// Returns the steps that the event makes due, in file order.
    pub(super) fn on_event(&mut self, event: &Event) -> Vec<usize> {
        let (mut due, name) = (Vec::new(), name_of(&event.kind));
        for (Counted { filter, outlasts_load }, counter) in &mut self.counters {
            let is_open = !self.closed || *outlasts_load;
            if is_open && Some(filter.event) == name && filter.matches(event) {
                counter.seen += 1;
                for step in counter.due_at.remove(&counter.seen).unwrap_or_default() {
                    counter.steps.remove(&step);
                    self.steps.remove(&step);
                    due.push(step);
                }
            }
        }
        if !due.is_empty() {
            self.counters.retain(|_, counter| !counter.steps.is_empty());
            self.update_wanted();
        }
        due.sort_unstable();
        due
    }

    /// Returns the steps that wait for one of these events.
    pub(super) fn steps_for(
        &self,
        is_wanted: impl Fn(EventName) -> bool,
    ) -> impl Iterator<Item = usize> {
        let counters = self.counters.iter().filter(move |(it, _)| is_wanted(it.filter.event));
        counters.flat_map(|(_, counter)| counter.steps.iter().copied())
    }

    /// Returns the time since which the first step has waited for this event and nothing else.
    pub(super) fn awaited_since(&self, name: EventName) -> Option<Duration> {
        let started = |step| Some((step, self.steps[&step].start?.0));
        self.steps_for(|it| it == name).filter_map(started).min().map(|(_, since)| since)
    }

    /// Describes how far a step has counted; `None` if it is blocked, or waits for no event.
    pub(super) fn progress(&self, step: usize) -> Option<String> {
        let Watch { counted, count, start } = self.steps.get(&step)?;
        Some(counted.filter.progress(self.counters[counted].seen - (*start)?.1, *count))
    }
}
