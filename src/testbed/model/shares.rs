//! The deliveries of a share group (KIP-932). Each one is a lock at a partition's leader.

use retrial_history::{ClientEvent, Event, GroupChange, NodeName, Outcome, Settlement};
use retrial_types::{Offset, SortedMap, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

/// One delivery of a record.
#[derive(Clone, Copy)]
#[allow(missing_docs)]
pub struct RecordLock<'a> {
    pub acquired: &'a Event,
    pub client: &'a str,
    pub delivery: i16,
    /// The event at which its leader had loaded the share partition's state.
    pub load: Option<&'a Event>,
    /// How the lock ended at that leader.
    pub end: Option<(&'a Event, Settlement)>,
    pub is_archived: bool,
}

/// An acknowledgement as its member saw it.
pub type ShareAcknowledgement<'a> = (&'a Event, Settlement, &'a Outcome);

/// The deliveries of a share group.
#[derive(Default)]
pub struct ShareGroup<'a> {
    /// `share.delivery.count.limit`.
    pub limit: i16,
    /// The deliveries of each record, in order.
    pub locks: HashMap<(&'a TopicPartition, Offset), Vec<RecordLock<'a>>>,
    /// For each record, the members' acknowledgements that accept or reject it and did not fail.
    pub finals: HashMap<(&'a TopicPartition, Offset), Vec<ShareAcknowledgement<'a>>>,
    /// The last time that each leader loaded the share partition's state.
    loads: SortedMap<(&'a TopicPartition, &'a NodeName), &'a Event>,
}

impl<'a> ShareGroup<'a> {
    pub(crate) fn new(limit: i16) -> Self {
        ShareGroup { limit, ..ShareGroup::default() }
    }

    /// Applies an event of a member.
    pub(crate) fn apply(&mut self, event: &'a Event) {
        if let Some(ClientEvent::Acknowledged { partition, offsets, how, outcome }) =
            event.kind.client()
            && !how.releases()
            && !matches!(outcome, Outcome::Failed { .. })
        {
            for offset in offsets {
                self.finals.entry((partition, *offset)).or_default().push((event, *how, outcome));
            }
        }
    }

    /// Applies an event of a partition's leader.
    pub(crate) fn apply_decision(&mut self, event: &'a Event, change: &'a GroupChange) {
        match change {
            GroupChange::ShareLoaded { partition, .. } => {
                self.loads.insert((partition, &event.node), event);
            }
            GroupChange::Acquired { client, records } => {
                let load = self.loads.get(&(&records.partition, &event.node)).copied();
                let delivery = records.delivery;
                let lock = RecordLock {
                    acquired: event,
                    client,
                    delivery,
                    load,
                    end: None,
                    is_archived: false,
                };
                for offset in records.offsets() {
                    self.locks.entry((&records.partition, Offset(offset))).or_default().push(lock);
                }
            }
            GroupChange::Settled { records, how, is_archived, .. } => {
                for offset in records.offsets() {
                    let locks = self.locks.entry((&records.partition, Offset(offset))).or_default();
                    if let Some(lock) = locks.iter_mut().rfind(|it| it.acquired.node == event.node)
                    {
                        lock.end = Some((event, *how));
                        lock.is_archived = *is_archived;
                    }
                }
            }
            _ => {}
        }
    }

    /// Returns the deliveries of a record, in order.
    pub fn locks_of<'s>(
        &'s self,
        partition: &'s TopicPartition,
        offset: Offset,
    ) -> &'s [RecordLock<'a>] {
        self.locks.get(&(partition, offset)).map_or(&[], Vec::as_slice)
    }
}
