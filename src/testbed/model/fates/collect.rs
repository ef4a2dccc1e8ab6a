//! Finds every record that a log has had.
//!
//! A `LogHistory` event lists every appended record of its partition. Without one, the final log has them all.
//! Acknowledgements and deliveries add what clients were told, and no append bears out.

use retrial_history::{AppendedRecord, EventId, RecordId};
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::decide::decide;
use super::replicas::Replicas;
use crate::model::Model;
use crate::stored::{Fate, StoredLog, StoredRecord, StoredRecords};

/// A record that a client saw at an offset, and the event.
type Sighting<'a> = (&'a RecordId, Offset, EventId);

impl<'a> Model<'a> {
    pub(crate) fn stored_records(&self) -> StoredRecords<'a> {
        let mut sightings: SortedMap<&TopicPartition, Vec<Sighting<'a>>> = SortedMap::new();
        for &partition in self.logs.keys().chain(self.log_histories.keys()) {
            sightings.entry(partition).or_default();
        }
        for acked in self.acked.iter().filter(|acked| acked.offset >= Offset(0)) {
            let sighting = (acked.record, acked.offset, acked.event);
            sightings.entry(acked.partition).or_default().push(sighting);
        }
        for group in self.history.setup.groups.keys() {
            for (poll, read, id) in self.delivered_to(group) {
                sightings.entry(&read.partition).or_default().push((id, read.offset, poll.id));
            }
        }
        let mut stored = StoredRecords::default();
        for (partition, sightings) in sightings {
            let mut collector = Collector::new(self, partition);
            collector.add_appended();
            collector.add_final_log();
            sightings.into_iter().for_each(|sighting| collector.add_sighting(sighting));
            let logs = collector.lifetimes.into_iter().map(|(replicas, mut log)| {
                decide(self, partition, &replicas, &mut log);
                log
            });
            stored.logs.insert(partition, logs.collect());
        }
        stored
    }
}

/// Collects the records of the partitions of one name.
struct Collector<'m, 'a> {
    model: &'m Model<'a>,
    partition: &'a TopicPartition,
    /// Never empty.
    lifetimes: Vec<(Replicas<'m, 'a>, StoredLog<'a>)>,
}

impl<'m, 'a> Collector<'m, 'a> {
    fn new(model: &'m Model<'a>, partition: &'a TopicPartition) -> Self {
        let timelines = match model.partitions.lifetimes(partition) {
            [] => std::slice::from_ref(model.partitions.last(partition)),
            all => all,
        };
        let lifetimes = timelines.iter().map(|timeline| {
            let log = StoredLog { created: timeline.created(), records: Vec::new() };
            (Replicas::of(model, partition, timeline), log)
        });
        Collector { model, partition, lifetimes: lifetimes.collect() }
    }

    fn lifetime_at(&self, event: EventId) -> usize {
        self.lifetimes.iter().rposition(|(_, log)| log.created <= event).unwrap_or_default()
    }

    fn add_appended(&mut self) {
        let Some(&(records, _)) = self.model.log_histories.get(self.partition) else { return };
        for AppendedRecord { append, offset, id, key, is_tombstone, created_ms } in records {
            let created = self.model.partitions.of_replica(self.partition, *append).created();
            let record = self.add(self.lifetime_at(created), (id, *offset, *append), Some(*append));
            (record.key, record.is_tombstone) = (key.as_deref(), *is_tombstone);
            record.created_ms = Some(*created_ms);
        }
    }

    fn add_final_log(&mut self) {
        let Some(read) = self.model.logs.get(self.partition) else { return };
        let (model, last) = (self.model, self.lifetimes.len() - 1);
        for logged in read.records {
            let (Some(id), offset) = (&logged.id, logged.offset) else { continue };
            let (replicas, log) = &mut self.lifetimes[last];
            let here = log.indices(offset, offset + 1);
            let copies = log.records[here].iter_mut().filter(|copy| copy.id == id);
            let held = |since| replicas.leader_holds((offset, since), read.event);
            let record = match copies.max_by_key(|copy| held(copy.since)) {
                Some(copy) => copy,
                None => self.add_without_append(last, (id, offset, read.event)),
            };
            record.key = logged.key.as_deref().or_else(|| model.key_of(id));
            record.fate = Fate::Present;
        }
    }

    fn add_sighting(&mut self, sighting @ (id, offset, event): Sighting<'a>) {
        for (_, log) in &mut self.lifetimes {
            let here = log.indices(offset, offset + 1);
            if let Some(known) = log.records[here].iter_mut().find(|copy| copy.id == id) {
                if !known.has_append {
                    known.since = known.since.min(event);
                }
                return;
            }
        }
        let model = self.model;
        let record = self.add_without_append(self.lifetime_at(event), sighting);
        let producer = model.history.setup.producers.get(&id.producer);
        record.key = model.key_of(id);
        record.is_tombstone = producer.is_some_and(|producer| producer.tombstones);
    }

    /// Adds a record that no `LogHistory` lists. It is from the last append at its offset, unless another record is.
    fn add_without_append(
        &mut self,
        lifetime: usize,
        sighting @ (_, offset, event): Sighting<'a>,
    ) -> &mut StoredRecord<'a> {
        let (replicas, log) = &self.lifetimes[lifetime];
        let others = log.between(offset, offset + 1);
        let append = replicas.append_before(offset, event);
        let append = append.filter(|append| others.iter().all(|other| other.since != *append));
        self.add(lifetime, sighting, append)
    }

    fn add(
        &mut self,
        lifetime: usize,
        (id, offset, seen): Sighting<'a>,
        append: Option<EventId>,
    ) -> &mut StoredRecord<'a> {
        let (replicas, log) = &mut self.lifetimes[lifetime];
        let deletions = self.model.partitions.deletions.until(log.created).iter();
        let record = StoredRecord {
            id,
            key: None,
            partition: self.partition,
            offset,
            since: append.unwrap_or(seen),
            generation: deletions.filter(|(_, topic)| *topic == self.partition.topic).count(),
            fate: Fate::Unread,
            compaction: None,
            outcome: None,
            replaces: append.and_then(|append| replicas.append_before(offset, append)),
            has_append: append.is_some(),
            is_tombstone: false,
            created_ms: None,
            is_truncated: false,
            truncated_branches: Vec::new(),
        };
        let index = log.indices(offset, offset + 1).end;
        log.records.insert(index, record);
        &mut log.records[index]
    }
}
