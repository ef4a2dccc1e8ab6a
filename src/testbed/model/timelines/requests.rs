//! What became of each request of a caller. The declared items of an input count as its requests.

use std::sync::Arc;

use retrial_env::Instant;
use retrial_history::{ContractSetup, Event, EventId, NodeName, ProgramEvent, RecordId, Setup};
use retrial_types::SortedMap;

/// One request, with all its attempts.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Request {
    /// Its number, from 0.
    pub number: u64,
    /// The id with which it was declared, if it is an item of an input. It then has no attempts.
    pub id: Option<Arc<str>>,
    /// The events at which it was sent.
    pub attempts: Vec<EventId>,
    /// The response or the declaration that accepted it.
    pub accepted: Option<EventId>,
    /// Its effects at all hops, in order, whether they still exist or not.
    pub traces: Vec<Trace>,
}

/// An effect of a request at one of its hops.
#[derive(Clone, PartialEq, Debug)]
pub struct Trace {
    /// The `Reached` event. For an item it is that event's cause, which may be long before the item's declaration.
    pub event: EventId,
    /// The index of the hop in [`Setup::callers`](retrial_history::Setup::callers).
    pub hop: usize,
    /// The machine whose program had the effect.
    pub by: NodeName,
    /// The record, if the hop is a topic.
    pub output: Option<RecordId>,
    /// How often the effect exists. A record counts once during the trial, and at the end once for each committed copy.
    pub copies: usize,
    /// The `Withdrawn` event, if it was a row that has disappeared.
    pub withdrawn: Option<EventId>,
}

impl Request {
    /// Returns the effects at a hop that exist at the end, each as often as it does.
    pub fn effects(&self, hop: usize) -> impl Iterator<Item = &Trace> {
        let at_hop = self.traces.iter().filter(move |trace| trace.hop == hop);
        at_hop.flat_map(|trace| std::iter::repeat_n(trace, trace.copies))
    }

    /// True if it has had an effect at the hop, even one that no longer exists.
    fn has_reached(&self, hop: usize) -> bool {
        self.traces.iter().any(|trace| trace.hop == hop)
    }
}

/// The requests of one caller.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Caller {
    /// When it sent its first request, or when the first item was declared.
    pub first_sent: Option<Instant>,
    /// When a request last got a response, or reached a hop for the first time.
    pub last_progress: Instant,
    /// The hops that are its effects, without the alternative of a contract.
    pub effects: std::ops::Range<usize>,
    name: NodeName,
    contract: Option<Arc<ContractSetup>>,
    requests: SortedMap<u64, Request>,
}

impl Caller {
    /// Returns the hops at which a request has to take effect. An alternative effect leaves none.
    pub fn owed_hops(&self, request: &Request) -> Vec<usize> {
        match &self.contract {
            None => self.effects.clone().collect(),
            Some(_) if request.effects(self.effects.end).next().is_some() => Vec::new(),
            Some(it) => it.owed_by(&self.name, request.number).cloned().unwrap_or_default(),
        }
    }

    /// True if a request owes its effects: it was accepted, or it has one of them.
    pub fn is_due(&self, request: &Request) -> bool {
        request.accepted.is_some()
            || self.effects.clone().any(|hop| request.effects(hop).next().is_some())
    }

    /// Returns the number of the first request that owes an effect which it has never had.
    pub fn owed(&self) -> Option<u64> {
        let mut due = self.requests.values().filter(|it| self.is_due(it));
        Some(due.find(|it| !self.owed_hops(it).iter().all(|hop| it.has_reached(*hop)))?.number)
    }

    /// True if its latest request was not accepted, although an earlier one was.
    pub fn is_refused(&self) -> bool {
        let mut all = self.requests.values().rev();
        all.next().is_some_and(|it| it.accepted.is_none()) && all.any(|it| it.accepted.is_some())
    }

    fn apply(&mut self, event: &Event, act: &ProgramEvent) {
        let now = Instant::from_nanos(event.at);
        match act {
            ProgramEvent::Requested { request, .. } => {
                self.first_sent.get_or_insert(now);
                self.entry(*request).attempts.push(event.id);
            }
            ProgramEvent::Responded { request, .. } => {
                self.last_progress = now;
                if act.accepts() {
                    self.entry(*request).accepted = Some(event.id);
                }
            }
            ProgramEvent::Accepted { request, id, .. } => {
                self.first_sent.get_or_insert(now);
                self.last_progress = now;
                let request = self.entry(*request);
                (request.id, request.accepted) = (Some(Arc::clone(id)), Some(event.id));
            }
            ProgramEvent::Reached { request, hop, by, output } => {
                if !self.entry(*request).has_reached(*hop) {
                    self.last_progress = now;
                }
                let (by, output) = (by.clone(), output.clone());
                let request = self.entry(*request);
                let event = event.cause.filter(|_| request.id.is_some()).unwrap_or(event.id);
                let trace = Trace { event, hop: *hop, by, output, copies: 1, withdrawn: None };
                request.traces.push(trace);
            }
            ProgramEvent::Withdrawn { request, hop, .. } => {
                let mut traces = self.entry(*request).traces.iter_mut();
                if let Some(trace) = traces.rfind(|it| it.hop == *hop && it.copies > 0) {
                    (trace.copies, trace.withdrawn) = (0, Some(event.id));
                }
            }
            _ => {}
        }
    }

    fn entry(&mut self, number: u64) -> &mut Request {
        self.requests.entry(number).or_insert_with(|| Request { number, ..Request::default() })
    }
}

/// The requests of all callers.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Requests {
    /// Each caller of the setup.
    pub callers: SortedMap<NodeName, Caller>,
}

impl Requests {
    pub(super) fn new(setup: &Setup) -> Self {
        let callers = setup.callers.iter().map(|(name, hops)| {
            (
                name.clone(),
                Caller {
                    effects: hops.partition_point(|it| it.is_via)
                        ..hops.partition_point(|it| !it.is_alternative),
                    name: name.clone(),
                    contract: setup.contracts.get(name).cloned(),
                    ..Caller::default()
                },
            )
        });
        Requests { callers: callers.collect() }
    }

    pub(super) fn apply(&mut self, event: &Event, act: &ProgramEvent) {
        if let Some(caller) = self.callers.get_mut(&event.node) {
            caller.apply(event, act);
        }
    }

    /// Sets the number of copies of each effect that is a record.
    pub(crate) fn count_outputs(&mut self, copies: impl Fn(&RecordId) -> usize) {
        let requests = self.callers.values_mut().flat_map(|caller| caller.requests.values_mut());
        for trace in requests.flat_map(|request| &mut request.traces) {
            trace.copies = trace.output.as_ref().map_or(trace.copies, &copies);
        }
    }

    /// Returns the requests of a caller, in order.
    pub fn of(&self, caller: &str) -> impl Iterator<Item = &Request> + use<'_> {
        self.callers.get(caller).into_iter().flat_map(|caller| caller.requests.values())
    }
}

#[cfg(test)]
mod tests {
    use retrial_script::history_of;

    use crate::Timelines;

    #[test]
    fn an_accepted_request_is_owed_until_it_first_reaches_the_last_hop() {
        let mut script = String::new();
        for (line, owed) in [
            ("requests 0", None),
            ("gets-status 0 503", None),
            ("gets-status 0 202", Some(0)),
            ("gets-status 1 202", Some(0)),
            ("reaches 0 1 shop", Some(0)),
            ("reaches 0 2 billing/1", Some(1)),
            ("loses-row 0 2", Some(1)),
        ] {
            script += &format!("customer {line}\n");
            let timelines = Timelines::of(&history_of(&script));
            let caller = &timelines.requests.callers["customer"];
            assert_eq!(caller.owed(), owed, "{line}");
        }
    }
}
