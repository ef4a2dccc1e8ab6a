//! Partition ownership as the members see it.
//!
//! A member that its coordinator has removed keeps its partitions here until it notices. `tenures` has the effective
//! ownership.

use std::ops::Deref;

use retrial_history::{ClientEvent, Event, EventId, EventKind, MachineEvent};
use retrial_types::{SortedMap, TopicPartition};

/// The interval in which a member believed that it owned a partition.
#[derive(Clone, Copy)]
pub struct Holding<'a> {
    /// The member's event that gave it the partition.
    pub began: &'a Event,
    /// `None` if the member still has the partition.
    pub ended: Option<&'a Event>,
}

impl Holding<'_> {
    /// True if the member had the partition at the event.
    pub fn includes(&self, event: EventId) -> bool {
        self.began.id <= event && self.ended.is_none_or(|ended| event < ended.id)
    }
}

/// True if the member no longer owns the partition after this event of its own.
pub fn ends_holding(event: &Event, partition: &TopicPartition) -> bool {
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
pub fn changes_holdings(event: &Event) -> bool {
    use ClientEvent::{Joined, Lost, Revoked};
    event.kind.is_stop()
        || matches!(event.kind.client(), Some(Joined { .. } | Revoked { .. } | Lost { .. }))
}

/// The ownership intervals of each partition in a group, ordered by their start.
#[derive(Default)]
pub struct Holdings<'a>(SortedMap<&'a TopicPartition, Vec<Holding<'a>>>);

impl<'a> Deref for Holdings<'a> {
    type Target = SortedMap<&'a TopicPartition, Vec<Holding<'a>>>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<'a> Holdings<'a> {
    /// Applies an event of a member.
    pub(crate) fn apply(&mut self, event: &'a Event) {
        if !changes_holdings(event) {
            return;
        }
        if let Some(ClientEvent::Joined { partitions, .. }) = event.kind.client() {
            for partition in partitions {
                let holdings = self.0.entry(partition).or_default();
                if open(holdings, event).is_none() {
                    holdings.push(Holding { began: event, ended: None });
                }
            }
        }
        for (partition, holdings) in self.0.iter_mut() {
            if let Some(holding) = open(holdings, event).filter(|_| ends_holding(event, partition))
            {
                holding.ended = Some(event);
            }
        }
    }

    /// Returns the intervals as they were just after the event.
    pub fn until(&self, event: EventId) -> SortedMap<&'a TopicPartition, Vec<Holding<'a>>> {
        let partitions = self.0.iter().filter(|(_, holdings)| holdings[0].began.id <= event);
        let cut = partitions.map(|(partition, holdings)| {
            let begun = holdings.iter().filter(|it| it.began.id <= event);
            let then =
                begun.map(|it| Holding { ended: it.ended.filter(|it| it.id <= event), ..*it });
            (*partition, then.collect())
        });
        cut.collect()
    }
}

/// Returns the open interval of the event's member, if there is one.
fn open<'h, 'a>(holdings: &'h mut [Holding<'a>], event: &Event) -> Option<&'h mut Holding<'a>> {
    holdings.iter_mut().rfind(|it| it.began.node == event.node).filter(|it| it.ended.is_none())
}
