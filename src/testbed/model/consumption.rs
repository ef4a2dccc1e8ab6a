//! What each group did with each record: its deliveries, its processing and its effects.

use retrial_history::{Delivery, Event, EventId, History, ProgramEvent, RecordId};
use retrial_types::{Offset, SortedMap, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

/// The events of one record in one group, in order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Entry {
    /// An offset can hold another record later: after an election, or in a recreated topic.
    pub record: Option<RecordId>,
    /// The polls that returned it.
    pub delivered: Vec<EventId>,
    /// The times that a handler finished it.
    pub processed: Vec<EventId>,
    /// Its effects of all kinds. An output record appears once for each committed copy in its log.
    pub effects: Vec<EventId>,
    /// The `Retracted` events of effects that no longer exist, each after the event of that effect.
    pub retracted: Vec<[EventId; 2]>,
    /// The records that the group sent for it, as an effect or to a retry topic, whether they are in a log or not.
    pub outputs: Vec<RecordId>,
}

/// The entries of one partition: at each offset one for each record that was seen there, in order.
pub type Entries = SortedMap<Offset, Vec<Entry>>;

/// A record that a group has seen, with its location.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct SeenRecord<'l> {
    pub partition: &'l TopicPartition,
    pub offset: Offset,
    pub entry: &'l Entry,
}

/// Identifies a piece of work by the producer and number of its original record. Duplicates of that record in the log,
/// resends and copies in retry topics are the same piece of work.
pub type WorkId<'l> = (&'l str, u64);

/// An output record, with the input record for which it was sent.
pub(crate) struct Output<'a> {
    pub group: &'a str,
    pub of: Delivery,
    pub record: &'a RecordId,
    pub event: EventId,
}

/// The entries of all groups and readers, by partition and offset.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Consumption<'a> {
    groups: SortedMap<&'a str, SortedMap<TopicPartition, Entries>>,
    /// For each record in a retry topic, the group that sent it there and the record of which it is a copy.
    originals: HashMap<&'a RecordId, (&'a str, &'a RecordId)>,
}

impl<'a> Consumption<'a> {
    /// Applies an event of a member of the group.
    pub(crate) fn apply(&mut self, group: &'a str, event: &'a Event, history: &History) {
        match event.kind.program() {
            Some(ProgramEvent::Polled { records }) => {
                self.groups.entry(group).or_default();
                for delivery in records {
                    self.of(group, delivery).delivered.push(event.id);
                }
            }
            Some(ProgramEvent::Processed { partition, offset, record }) => {
                self.at(group, partition, *offset, record).processed.push(event.id);
            }
            Some(ProgramEvent::Effect { partition, offset, record, .. }) => {
                self.at(group, partition, *offset, record).effects.push(event.id);
            }
            Some(ProgramEvent::Observed { of, output: None, .. }) => {
                self.of(group, of).effects.push(event.id);
            }
            Some(ProgramEvent::Retracted { effect, of }) => {
                let entry = self.of(group, of);
                let last = entry.effects.iter().rposition(|it| {
                    matches!(history.event(*it).kind.program(),
                        Some(ProgramEvent::Observed { effect: other, .. }) if other == effect)
                });
                entry.retracted.extend(last.map(|last| [entry.effects.remove(last), event.id]));
            }
            Some(ProgramEvent::Forwarded { of, copy }) => {
                self.of(group, of).outputs.push(copy.clone());
                // A resend of the original under its own number must not make a cycle.
                let original = of.record.as_ref().map(|it| self.original(group, it));
                self.originals
                    .extend(original.filter(|it| *it != copy).map(|it| (copy, (group, it))));
            }
            _ => {}
        }
    }

    /// Adds an output record with `copies` committed copies in the final logs.
    pub(crate) fn add_output(&mut self, output: &Output<'a>, copies: usize) {
        let entry = self.of(output.group, &output.of);
        entry.outputs.push(output.record.clone());
        let place = entry.effects.partition_point(|earlier| *earlier < output.event);
        entry.effects.splice(place..place, std::iter::repeat_n(output.event, copies));
    }

    fn of(&mut self, group: &'a str, delivery: &Delivery) -> &mut Entry {
        self.at(group, &delivery.partition, delivery.offset, &delivery.record)
    }

    fn at(
        &mut self,
        group: &'a str,
        partition: &TopicPartition,
        offset: Offset,
        record: &Option<RecordId>,
    ) -> &mut Entry {
        let entries = self.groups.entry(group).or_default().entry(partition.clone()).or_default();
        let here = entries.entry(offset).or_default();
        let known = here.iter().position(|entry| entry.record == *record);
        let place = known.unwrap_or_else(|| {
            here.push(Entry { record: record.clone(), ..Entry::default() });
            here.len() - 1
        });
        &mut here[place]
    }

    /// Returns a group's entries; `None` if it never polled a record.
    pub fn group(&self, group: &str) -> Option<&SortedMap<TopicPartition, Entries>> {
        self.groups.get(group)
    }

    /// Returns all records that a group has seen, by partition and offset.
    pub fn seen_by(&self, group: &str) -> impl Iterator<Item = SeenRecord<'_>> + use<'_> {
        self.groups.get(group).into_iter().flatten().flat_map(|(partition, entries)| {
            entries.iter().flat_map(move |(offset, here)| {
                here.iter().map(move |entry| SeenRecord { partition, offset: *offset, entry })
            })
        })
    }

    /// Returns what a group did with this record at this offset.
    pub fn entry(
        &self,
        group: &str,
        partition: &TopicPartition,
        offset: Offset,
        record: Option<&RecordId>,
    ) -> Option<&Entry> {
        let here = self.groups.get(group)?.get(partition)?.get(&offset)?;
        here.iter().find(|entry| entry.record.as_ref() == record)
    }

    /// Returns the original if the record is a copy in one of the group's retry topics, and otherwise the record
    /// itself.
    pub fn original<'r>(&self, group: &str, record: &'r RecordId) -> &'r RecordId
    where
        'a: 'r,
    {
        // Most trials have no retry topic.
        if self.originals.is_empty() {
            return record;
        }
        self.originals.get(record).filter(|(by, _)| *by == group).map_or(record, |(_, it)| it)
    }

    /// Returns the piece of work that a record represents.
    pub fn work_of<'r>(&self, group: &str, record: &'r RecordId) -> WorkId<'r>
    where
        'a: 'r,
    {
        let original = self.original(group, record);
        (&original.producer, original.number)
    }

    /// Returns the records that a group has seen, grouped by piece of work.
    pub fn works(&self, group: &str) -> HashMap<WorkId<'_>, Vec<SeenRecord<'_>>> {
        let mut works: HashMap<WorkId<'_>, Vec<SeenRecord<'_>>> = HashMap::default();
        for seen in self.seen_by(group) {
            if let Some(record) = &seen.entry.record {
                works.entry(self.work_of(group, record)).or_default().push(seen);
            }
        }
        works
    }
}
