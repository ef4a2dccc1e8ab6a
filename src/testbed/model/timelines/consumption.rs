//! What each group did with each record: its deliveries, its processing and its effects.

use std::sync::Arc;

use retrial_history::{Delivery, Event, EventId, NodeName, ProgramEvent, RecordId, Setup};
use retrial_types::{Offset, SortedMap, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::timeline::Timeline;
use crate::clients::extra_name;

/// The events of one record in one group, in order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Entry {
    /// An offset can hold another record later: after an election, or in a recreated topic.
    pub record: Option<RecordId>,
    /// The polls that returned it.
    pub delivered: Vec<EventId>,
    /// The times that a handler finished it.
    pub processed: Vec<EventId>,
    /// Its effects of all kinds. An output record appears only at the end, once for each committed copy in its log.
    pub effects: Vec<EventId>,
    /// The `Retracted` events of effects that no longer exist, each after the event of that effect.
    pub retracted: Vec<[EventId; 2]>,
    /// The records that the group sent for it, as an effect or to a retry topic, whether they are in a log or not.
    pub outputs: Vec<RecordId>,
    /// True if a handler finished a copy of it in a retry topic.
    is_copy_processed: bool,
    /// The index in `outputs` of each record that is an effect, with the event of that effect.
    output_effects: Vec<(usize, EventId)>,
}

impl Entry {
    /// Returns the output records that are effects, whatever became of them, each with the event of its effect.
    pub(crate) fn output_effects(&self) -> impl Iterator<Item = (&RecordId, EventId)> {
        self.output_effects.iter().map(|(index, event)| (&self.outputs[*index], *event))
    }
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
/// resends, repetitions by an upstream service, and copies in retry topics are the same piece of work.
pub type WorkId<'l> = (&'l str, u64);

/// An output record, with the input record for which it was sent.
pub(crate) struct Output<'a> {
    pub group: &'a Arc<str>,
    pub of: Delivery,
    pub record: &'a RecordId,
    pub event: EventId,
}

/// Where a copy in a retry topic comes from.
#[derive(Clone, PartialEq, Debug)]
struct Origin {
    /// The group that sent the copy.
    group: Arc<str>,
    /// The record with which the chain of copies began.
    original: Delivery,
    /// The first id in that chain.
    id: RecordId,
}

/// The entries of all groups and readers, by partition and offset.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Consumption {
    /// The group of each member in the setup.
    members: SortedMap<NodeName, Arc<str>>,
    groups: SortedMap<Arc<str>, SortedMap<TopicPartition, Entries>>,
    origins: HashMap<RecordId, Origin>,
    /// The first output that each of these records repeats.
    repeats: HashMap<RecordId, RecordId>,
    /// The index of each observed effect in its group's list of effects.
    kinds: Timeline<usize>,
}

impl Consumption {
    pub(super) fn new(setup: &Setup) -> Self {
        let members = setup.groups.iter().flat_map(|(name, group)| {
            group.members.iter().map(move |member| (member.clone(), name.clone()))
        });
        Consumption { members: members.collect(), ..Consumption::default() }
    }

    pub(super) fn apply(&mut self, event: &Event, act: &ProgramEvent) {
        let group = match self.members.get(&event.node) {
            Some(group) => Arc::clone(group),
            // The setup lists the additional groups of real programs only once the trial is over.
            None => match extra_name(&event.node) {
                Some(name) if matches!(act, ProgramEvent::Polled { .. }) => name.into(),
                _ => return,
            },
        };
        let group = &group;
        match act {
            ProgramEvent::Polled { records } => {
                self.groups.entry(Arc::clone(group)).or_default();
                for delivery in records {
                    self.of(group, delivery).delivered.push(event.id);
                }
            }
            ProgramEvent::Processed { partition, offset, record } => {
                self.at(group, partition, *offset, record).processed.push(event.id);
                if let Some(origin) = record.as_ref().and_then(|it| self.origin(group, it)) {
                    let original = origin.original.clone();
                    self.of(group, &original).is_copy_processed = true;
                }
            }
            ProgramEvent::Effect { partition, offset, record, .. } => {
                self.at(group, partition, *offset, record).effects.push(event.id);
            }
            ProgramEvent::Observed { effect, of, output: None } => {
                self.kinds.set(event.id, *effect);
                self.of(group, of).effects.push(event.id);
            }
            ProgramEvent::Retracted { effect, of } => {
                let last = self
                    .entry(group, &of.partition, of.offset, of.record.as_ref())
                    .and_then(|entry| {
                        entry.effects.iter().rposition(|it| self.kinds.at(*it) == Some(effect))
                    });
                let entry = self.of(group, of);
                entry.retracted.extend(last.map(|last| [entry.effects.remove(last), event.id]));
            }
            ProgramEvent::Repeats { of, first } => {
                self.repeats.extend(of.record.clone().map(|record| (record, first.clone())));
            }
            ProgramEvent::Forwarded { of, copy } => {
                self.of(group, of).outputs.push(copy.clone());
                let origin = Origin {
                    group: Arc::clone(group),
                    original: self.original_delivery(group, of).clone(),
                    id: of.record.as_ref().map_or(copy, |it| self.original(group, it)).clone(),
                };
                self.origins.insert(copy.clone(), origin);
            }
            _ => {}
        }
    }

    /// Adds an output record with `copies` committed copies in the logs.
    pub(crate) fn add_output(&mut self, output: &Output<'_>, copies: usize) {
        let entry = self.of(output.group, &output.of);
        entry.output_effects.push((entry.outputs.len(), output.event));
        entry.outputs.push(output.record.clone());
        let place = entry.effects.partition_point(|earlier| *earlier < output.event);
        entry.effects.splice(place..place, std::iter::repeat_n(output.event, copies));
    }

    /// Makes the outputs of one kind that a group has sent for one piece of work a single piece of work downstream. They must be
    /// in the order of their events, so that a hop is linked before the next.
    pub(crate) fn link_repetitions(&mut self, outputs: &[(&Output<'_>, usize)]) {
        let mut firsts = HashMap::default();
        for (Output { group, of, record, .. }, kind) in outputs {
            let Some(input) = &of.record else { continue };
            let (producer, number) = self.work_of(group, input);
            let first =
                *firsts.entry((*group, producer.to_owned(), number, kind)).or_insert(*record);
            if first != *record {
                self.repeats.insert((*record).clone(), first.clone());
            }
        }
    }

    fn of(&mut self, group: &Arc<str>, delivery: &Delivery) -> &mut Entry {
        self.at(group, &delivery.partition, delivery.offset, &delivery.record)
    }

    fn at(
        &mut self,
        group: &Arc<str>,
        partition: &TopicPartition,
        offset: Offset,
        record: &Option<RecordId>,
    ) -> &mut Entry {
        let entries =
            self.groups.entry(Arc::clone(group)).or_default().entry(partition.clone()).or_default();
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

    fn origin(&self, group: &str, copy: &RecordId) -> Option<&Origin> {
        self.origins.get(copy).filter(|origin| *origin.group == *group)
    }

    /// Returns the original if the record is a copy in one of the group's retry topics, and otherwise the record
    /// itself.
    pub fn original<'r>(&'r self, group: &str, record: &'r RecordId) -> &'r RecordId {
        self.origin(group, record).map_or(record, |origin| &origin.id)
    }

    /// Like [`Self::original`], with the record's location.
    pub fn original_delivery<'r>(&'r self, group: &str, of: &'r Delivery) -> &'r Delivery {
        let origin = of.record.as_ref().and_then(|it| self.origin(group, it));
        origin.map_or(of, |origin| &origin.original)
    }

    /// True if any group has sent a record to a retry topic.
    pub(super) fn has_copies(&self) -> bool {
        !self.origins.is_empty()
    }

    /// True if the group has processed the record, or a copy of it in a retry topic.
    pub(super) fn is_processed(&self, group: &str, of: &Delivery) -> bool {
        let entry = self.entry(group, &of.partition, of.offset, of.record.as_ref());
        entry.is_some_and(|it| it.is_copy_processed || !it.processed.is_empty())
    }

    /// Returns the piece of work that a record represents.
    pub fn work_of<'r>(&'r self, group: &str, record: &'r RecordId) -> WorkId<'r> {
        let original = self.original(group, record);
        let original = self.repeats.get(original).unwrap_or(original);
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
