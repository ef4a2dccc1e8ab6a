//! The deliveries of a share group (KIP-932). Each one is a lock at a partition's leader.

use retrial_history::{ClientEvent, Event, GroupChange, NodeName, Outcome, Settlement};
use retrial_types::{Offset, SortedMap, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

/// One delivery of a record.
#[derive(Clone, Copy)]
#[allow(missing_docs)]
pub struct Hold<'a> {
    pub acquired: &'a Event,
    pub client: &'a str,
    pub delivery: i16,
    /// The event at which its leader had loaded the share partition's state.
    pub load: Option<&'a Event>,
    /// How the lock ended at that leader.
    pub end: Option<(&'a Event, Settlement)>,
    pub is_given_up: bool,
}

/// An acknowledgement as its member saw it.
pub type Told<'a> = (&'a Event, Settlement, &'a Outcome);

/// The deliveries of a share group.
#[derive(Default)]
pub struct ShareGroup<'a> {
    /// `share.delivery.count.limit`.
    pub limit: i16,
    /// The deliveries of each record, in order.
    pub holds: HashMap<(&'a TopicPartition, Offset), Vec<Hold<'a>>>,
    /// For each record, the members' acknowledgements that accept or reject it and did not fail.
    pub finals: HashMap<(&'a TopicPartition, Offset), Vec<Told<'a>>>,
    /// The highest start offset of each share partition.
    pub starts: SortedMap<&'a TopicPartition, Offset>,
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
            && !how.gives_back()
            && !matches!(outcome, Outcome::Failed { .. })
        {
            for offset in offsets {
                self.finals.entry((partition, *offset)).or_default().push((event, *how, outcome));
            }
        }
    }

    /// Applies an event of a partition's leader.
    pub(crate) fn apply_decision(&mut self, event: &'a Event, change: &'a GroupChange) {
        if let GroupChange::ShareLoaded { partition, .. } = change {
            self.loads.insert((partition, &event.node), event);
        }
        match change {
            GroupChange::ShareLoaded { partition, start, .. }
            | GroupChange::ShareAdvanced { partition, start } => {
                let furthest = self.starts.entry(partition).or_default();
                *furthest = (*furthest).max(*start);
            }
            GroupChange::Acquired { client, records } => {
                let load = self.loads.get(&(&records.partition, &event.node)).copied();
                let delivery = records.delivery;
                let hold =
                    Hold { acquired: event, client, delivery, load, end: None, is_given_up: false };
                for offset in records.offsets() {
                    self.holds.entry((&records.partition, Offset(offset))).or_default().push(hold);
                }
            }
            GroupChange::Settled { records, how, is_given_up, .. } => {
                for offset in records.offsets() {
                    let holds = self.holds.entry((&records.partition, Offset(offset))).or_default();
                    if let Some(hold) = holds.iter_mut().rfind(|it| it.acquired.node == event.node)
                    {
                        hold.end = Some((event, *how));
                        hold.is_given_up = *is_given_up;
                    }
                }
            }
            _ => {}
        }
    }

    /// Returns the deliveries of a record, in order.
    pub fn holds_of<'s>(&'s self, partition: &'s TopicPartition, offset: Offset) -> &'s [Hold<'a>] {
        self.holds.get(&(partition, offset)).map_or(&[], Vec::as_slice)
    }
}
