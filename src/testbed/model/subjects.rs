//! The records of each subject: a topic, a partition, a client or its machine.
//!
//! Each subject has several verdicts, so a check that read all records would cost their number times that of the subjects.

use std::{cell::OnceCell, sync::Arc};

use retrial_history::{Event, ProgramEvent, RecordId};
use retrial_plan::Reference;
use retrial_types::TopicPartition;
use rustc_hash::FxHashMap as HashMap;

use crate::{Acked, Model, StoredRecord, is_part_of, machine_of};

/// Positions in a list, by the topic and by the machine of the item.
struct BySubject<P>(HashMap<Box<str>, Vec<P>>);

impl<P: Copy + Ord> BySubject<P> {
    /// Takes the position, the client and the topic of each item.
    fn new<'n>(items: impl Iterator<Item = (P, &'n str, Option<&'n str>)>) -> Self {
        let mut positions: HashMap<Box<str>, Vec<P>> = HashMap::default();
        for (position, client, topic) in items {
            for name in [machine_of(client)].into_iter().chain(topic) {
                match positions.get_mut(name) {
                    Some(known) => known.push(position),
                    None => _ = positions.insert(name.into(), vec![position]),
                }
            }
        }
        BySubject(positions)
    }

    /// Returns in ascending order the items of everything that `of` may name. The caller keeps those that it does name.
    fn candidates(&self, of: &str) -> std::vec::IntoIter<P> {
        let name = Reference::parse(of).name;
        let topic = name.rsplit_once('-').map(|(topic, _)| topic);
        let machine = Some(machine_of(name)).filter(|it| *it != name);
        let names = [Some(name), topic, machine].into_iter().flatten();
        let mut all: Vec<P> = names.filter_map(|it| self.0.get(it)).flatten().copied().collect();
        all.sort();
        all.dedup();
        all.into_iter()
    }
}

/// A record, and the partition to which it was sent.
type PlacedRecord = (RecordId, TopicPartition);

/// Each index is built on first use.
#[derive(Default)]
pub(crate) struct Subjects {
    acked: OnceCell<BySubject<usize>>,
    send_ends: OnceCell<BySubject<usize>>,
    sends: OnceCell<(Vec<PlacedRecord>, BySubject<usize>)>,
    /// By the index of the partition, that of its lifetime, and that of the record.
    stored: OnceCell<(Vec<TopicPartition>, BySubject<[usize; 3]>)>,
    /// The partitions to which each client has sent.
    targets: OnceCell<HashMap<Arc<str>, Vec<TopicPartition>>>,
}

impl<'a> Model<'a> {
    /// True if `of` names the record's producer, its machine, its topic or its partition.
    pub fn concerns(of: &str, id: &RecordId, partition: &TopicPartition) -> bool {
        is_part_of(&id.producer, of) || Model::matches_partition(partition, of)
    }

    /// Returns the subject's acknowledged sends, in order.
    pub fn acked_of(&self, of: &str) -> impl Iterator<Item = &Acked<'a>> {
        let index = self.subjects.acked.get_or_init(|| {
            BySubject::new(self.acked.iter().enumerate().map(|(position, acked)| {
                (position, &*acked.record.producer, Some(acked.partition.topic.as_str()))
            }))
        });
        let acked = index.candidates(of).map(|position| &self.acked[position]);
        acked.filter(move |acked| Self::concerns(of, acked.record, acked.partition))
    }

    /// Returns the `SendEnded` events that may concern the subject, in order.
    pub fn send_ends_near(&self, of: &str) -> impl Iterator<Item = &'a Event> + Clone {
        let index = self.subjects.send_ends.get_or_init(|| {
            BySubject::new(self.send_ends.iter().enumerate().flat_map(|(position, event)| {
                let topic = event.kind.partition().map(|it| it.topic.as_str());
                let producer = match event.kind.program() {
                    Some(ProgramEvent::SendEnded { record, .. }) => &record.producer,
                    _ => &event.node,
                };
                let sender = (*producer != event.node).then_some((position, &*event.node, None));
                [(position, &**producer, topic)].into_iter().chain(sender)
            }))
        });
        index.candidates(of).map(|position| self.send_ends[position])
    }

    /// Returns each attempt at one of the subject's records with its partition, in no particular order. The index is -1 if none is
    /// known.
    pub fn sends_of(&self, of: &str) -> impl Iterator<Item = &(RecordId, TopicPartition)> {
        let (sends, index) = self.subjects.sends.get_or_init(|| {
            let sends = Vec::from_iter(self.sends().map(|(id, partition)| (id.clone(), partition)));
            let index =
                BySubject::new(sends.iter().enumerate().map(|(position, (id, to))| {
                    (position, &*id.producer, Some(to.topic.as_str()))
                }));
            (sends, index)
        });
        let sends = index.candidates(of).map(|position| &sends[position]);
        sends.filter(move |(id, partition)| Self::concerns(of, id, partition))
    }

    /// Returns the subject's records that a log has had, by partition, lifetime and offset.
    pub fn stored_of(&self, of: &str) -> impl Iterator<Item = &StoredRecord<'a>> {
        let (partitions, index) = self.subjects.stored.get_or_init(|| {
            let logs = self.stored.logs.values().enumerate().flat_map(|(partition, logs)| {
                logs.iter().enumerate().map(move |(lifetime, log)| (partition, lifetime, log))
            });
            let index = BySubject::new(logs.flat_map(|(partition, lifetime, log)| {
                log.records.iter().enumerate().map(move |(record, it)| {
                    let topic = Some(it.partition.topic.as_str());
                    ([partition, lifetime, record], &*it.id.producer, topic)
                })
            }));
            (self.stored.logs.keys().map(|it| (*it).clone()).collect(), index)
        });
        let records = index.candidates(of).map(|[partition, lifetime, record]| {
            &self.stored.logs(&partitions[partition])[lifetime].records[record]
        });
        records.filter(move |record| Self::concerns(of, record.id, record.partition))
    }

    /// True if `of` names the client, its machine, or a topic or partition to which it has sent.
    pub fn writes_to(&self, client: &str, of: &str) -> bool {
        let targets = self.subjects.targets.get_or_init(|| {
            let mut targets: HashMap<_, Vec<_>> = HashMap::default();
            for &(client, partition) in self.targets.keys() {
                targets.entry(Arc::clone(client)).or_default().push(partition.clone());
            }
            targets
        });
        let mut own = targets.get(client).into_iter().flatten();
        is_part_of(client, of) || own.any(|it| Self::matches_partition(it, of))
    }
}
