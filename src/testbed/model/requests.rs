//! What became of each request of a caller.

use retrial_history::{Event, EventId, NodeName, ProgramEvent, RecordId};
use retrial_types::SortedMap;

/// One request, with all its attempts.
#[derive(Default, Debug)]
pub struct Request<'a> {
    /// Its number, from 0.
    pub number: u64,
    /// The events at which it was sent.
    pub attempts: Vec<EventId>,
    /// The response that accepted it.
    pub accepted: Option<EventId>,
    /// Its effects at all hops, in order, whether they still exist or not.
    pub traces: Vec<Trace<'a>>,
}

/// An effect of a request at one of its hops.
#[derive(Clone, Copy, Debug)]
pub struct Trace<'a> {
    /// The `Reached` event.
    pub event: EventId,
    /// The index of the hop in [`Setup::callers`](retrial_history::Setup::callers).
    pub hop: usize,
    /// The machine whose program had the effect.
    pub by: &'a NodeName,
    /// The record, if the hop is a topic.
    pub output: Option<&'a RecordId>,
    /// How often the effect exists at the end: for a record, the number of its committed copies.
    pub copies: usize,
    /// The `Withdrawn` event, if it was a row that has disappeared.
    pub withdrawn: Option<&'a Event>,
}

impl<'a> Request<'a> {
    /// Returns the effects at a hop that exist at the end, each as often as it does.
    pub fn effects(&self, hop: usize) -> impl Iterator<Item = &Trace<'a>> {
        let at_hop = self.traces.iter().filter(move |trace| trace.hop == hop);
        at_hop.flat_map(|trace| std::iter::repeat_n(trace, trace.copies))
    }
}

/// The requests of all callers, by caller and number.
#[derive(Default)]
pub struct Requests<'a>(SortedMap<&'a str, SortedMap<u64, Request<'a>>>);

impl<'a> Requests<'a> {
    pub(crate) fn apply(&mut self, event: &'a Event) {
        match event.kind.program() {
            Some(ProgramEvent::Requested { request, .. }) => {
                self.entry(event, *request).attempts.push(event.id);
            }
            Some(response @ ProgramEvent::Responded { request, .. }) if response.accepts() => {
                self.entry(event, *request).accepted = Some(event.id);
            }
            Some(ProgramEvent::Reached { request, hop, by, output }) => {
                let output = output.as_ref();
                let trace =
                    Trace { event: event.id, hop: *hop, by, output, copies: 1, withdrawn: None };
                self.entry(event, *request).traces.push(trace);
            }
            Some(ProgramEvent::Withdrawn { request, hop, .. }) => {
                let mut traces = self.entry(event, *request).traces.iter_mut();
                if let Some(trace) = traces.rfind(|it| it.hop == *hop && it.copies > 0) {
                    (trace.copies, trace.withdrawn) = (0, Some(event));
                }
            }
            _ => {}
        }
    }

    fn entry(&mut self, event: &'a Event, number: u64) -> &mut Request<'a> {
        let requests = self.0.entry(&event.node).or_default();
        requests.entry(number).or_insert_with(|| Request { number, ..Request::default() })
    }

    /// Sets the number of copies of each effect that is a record.
    pub(crate) fn count_outputs(&mut self, copies: impl Fn(&RecordId) -> usize) {
        let requests = self.0.values_mut().flat_map(|requests| requests.values_mut());
        for trace in requests.flat_map(|request| &mut request.traces) {
            trace.copies = trace.output.map_or(trace.copies, &copies);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the requests of a caller, in order.
    pub fn of(&self, caller: &str) -> impl Iterator<Item = &Request<'a>> + use<'_, 'a> {
        self.0.get(caller).into_iter().flat_map(|requests| requests.values())
    }
}
