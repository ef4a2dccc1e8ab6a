//! Tracks the faults that last, so that the end of one leaves the others on the same link, disk or process in force.

use retrial_history::{EventId, NodeName};

use super::faults::{DiskFault, LinkFault};

/// What a fault is in.
#[derive(Clone, PartialEq)]
pub(super) enum Place {
    /// The link from one machine to another.
    Link(NodeName, NodeName),
    Disk(NodeName),
    Process(NodeName),
}

/// A fault that lasts until it is healed.
#[derive(Clone, Copy)]
pub(super) enum Lasting {
    Link(LinkFault),
    Disk(DiskFault),
    Pause,
}

/// Which faults of a place a repair ends.
#[derive(Clone, Copy)]
pub(super) enum Ends {
    /// A step repairs the place.
    All,
    /// The time is up for the fault that the step with this event has injected.
    Of(EventId),
}

/// The faults in force, oldest first, each with the event of its step.
#[derive(Default)]
pub(super) struct LastingFaults(Vec<(Place, Option<EventId>, Lasting)>);

impl LastingFaults {
    pub(super) fn add(&mut self, place: Place, step: Option<EventId>, fault: Lasting) {
        self.0.push((place, step, fault));
    }

    /// Ends faults of a place, and returns those that remain there.
    pub(super) fn end(&mut self, place: &Place, ends: Ends) -> Vec<Lasting> {
        self.0.retain(|(other, step, _)| {
            other != place || matches!(ends, Ends::Of(ended) if *step != Some(ended))
        });
        self.0.iter().filter(|(other, ..)| other == place).map(|(.., fault)| *fault).collect()
    }
}
