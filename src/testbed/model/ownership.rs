//! Partition ownership as the members see it.
//!
//! A member that its coordinator has removed keeps its partitions here until it notices. `effective_ownership` accounts
//! for such removals.

use std::ops::Deref;

use retrial_history::{ClientEvent, Event, EventId, EventKind, MachineEvent};
use retrial_types::{SortedMap, TopicPartition};

/// The interval in which a member believed that it owned a partition.
#[derive(Clone, Copy)]
pub struct Ownership<'a> {
    /// The member's event that gave it the partition.
    pub began: &'a Event,
    /// `None` if the member still has the partition.
    pub ended: Option<&'a Event>,
}

impl Ownership<'_> {
    /// True if the member had the partition at the event.
    pub fn includes(&self, event: EventId) -> bool {
        self.began.id <= event && self.ended.is_none_or(|ended| event < ended.id)
    }
}

/// True if the member no longer owns the partition after this event of its own.
fn ends_ownership(event: &Event, partition: &TopicPartition) -> bool {
    match &event.kind {
        EventKind::Client(
            ClientEvent::Revoked { partitions } | ClientEvent::Lost { partitions },
        ) => partitions.contains(partition),
        EventKind::Client(ClientEvent::Joined { partitions, .. }) => {
            !partitions.contains(partition)
        }
        kind => matches!(kind.machine(), Some(MachineEvent::Stopped { .. })),
    }
}

/// True if the event may start or end an ownership.
fn changes_ownerships(event: &Event) -> bool {
    use ClientEvent::{Joined, Lost, Revoked};
    event.kind.is_stop()
        || matches!(event.kind.client(), Some(Joined { .. } | Revoked { .. } | Lost { .. }))
}

/// The ownership intervals of each partition in a group, ordered by their start.
#[derive(Default)]
pub struct Ownerships<'a>(SortedMap<&'a TopicPartition, Vec<Ownership<'a>>>);

impl<'a> Deref for Ownerships<'a> {
    type Target = SortedMap<&'a TopicPartition, Vec<Ownership<'a>>>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<'a> Ownerships<'a> {
    /// Applies an event of a member.
    pub(crate) fn apply(&mut self, event: &'a Event) {
        if !changes_ownerships(event) {
            return;
        }
        if let Some(ClientEvent::Joined { partitions, .. }) = event.kind.client() {
            for partition in partitions {
                let ownerships = self.0.entry(partition).or_default();
                if open(ownerships, event).is_none() {
                    ownerships.push(Ownership { began: event, ended: None });
                }
            }
        }
        for (partition, ownerships) in self.0.iter_mut() {
            if let Some(ownership) =
                open(ownerships, event).filter(|_| ends_ownership(event, partition))
            {
                ownership.ended = Some(event);
            }
        }
    }

    /// Returns the intervals as they were just after the event.
    pub fn until(&self, event: EventId) -> SortedMap<&'a TopicPartition, Vec<Ownership<'a>>> {
        let partitions = self.0.iter().filter(|(_, ownerships)| ownerships[0].began.id <= event);
        let cut = partitions.map(|(partition, ownerships)| {
            let begun = ownerships.iter().filter(|it| it.began.id <= event);
            let then =
                begun.map(|it| Ownership { ended: it.ended.filter(|it| it.id <= event), ..*it });
            (*partition, then.collect())
        });
        cut.collect()
    }
}

/// Returns the open interval of the event's member, if there is one.
fn open<'h, 'a>(
    ownerships: &'h mut [Ownership<'a>],
    event: &Event,
) -> Option<&'h mut Ownership<'a>> {
    ownerships.iter_mut().rfind(|it| it.began.node == event.node).filter(|it| it.ended.is_none())
}
