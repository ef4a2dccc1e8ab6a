//! The knowledge that all real programs of a trial share: the identities of their records, and the settings that show in their
//! requests.

use retrial_env::Lock;
use std::{sync::Arc, time::Duration};

use retrial_history::{ProducerSetup, RecordId, Setup};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::identity::{Identities, Stored, Transmission};

/// The records that all programs of a trial wrote.
#[derive(Debug, Default)]
pub struct Written(Lock<Known>);

#[derive(Debug, Default)]
struct Known {
    partitions: HashMap<TopicPartition, Identities>,
    /// True once a real program has started.
    has_programs: bool,
    /// True once a real program has used a transactional id.
    has_transactions: bool,
    /// The number of records that each machine has written, over all starts of its program.
    counts: HashMap<Arc<str>, u64>,
    producers: SortedMap<Arc<str>, ProducerSetup>,
    /// The consumers that read only committed records.
    read_committed: SortedSet<Arc<str>>,
    /// The longest session that a member asked for.
    longest_session: Duration,
    /// The `group.instance.id` of each machine that has one.
    instance_ids: SortedMap<Arc<str>, Arc<str>>,
}

impl Written {
    /// Returns the identity of a machine's next record.
    pub(crate) fn next(&self, machine: &Arc<str>) -> RecordId {
        let mut known = self.0.lock();
        let count = known.counts.entry(Arc::clone(machine)).or_default();
        let number = *count;
        *count += 1;
        RecordId { producer: Arc::clone(machine), number, attempt: 1 }
    }

    /// Notes how a program sends. It counts as one that writes tombstones if it has never sent a value.
    pub(crate) fn note_producer(&self, machine: &Arc<str>, mut setup: ProducerSetup) {
        let mut known = self.0.lock();
        let before = known.producers.get(machine);
        setup.tombstones &= before.is_none_or(|before| before.tombstones);
        known.producers.insert(Arc::clone(machine), setup);
    }

    pub(crate) fn note_read_committed(&self, machine: &Arc<str>) {
        self.0.lock().read_committed.insert(Arc::clone(machine));
    }

    pub(crate) fn note_session(&self, session: Duration) {
        let mut known = self.0.lock();
        known.longest_session = known.longest_session.max(session);
    }

    /// Returns how long a coordinator may not notice the death of a real program: the longest session that one asked for.
    pub fn longest_session(&self) -> Duration {
        self.0.lock().longest_session
    }

    pub(crate) fn note_instance(&self, machine: &Arc<str>, id: &str) {
        self.0.lock().instance_ids.insert(Arc::clone(machine), id.into());
    }

    /// Adds the settings that showed in requests to those that a plan gives.
    pub fn describe(&self, setup: &mut Setup) {
        let known = self.0.lock();
        for (machine, producer) in &known.producers {
            setup.producers.insert(Arc::clone(machine), producer.clone());
        }
        for group in setup.groups.values_mut() {
            for member in &group.members {
                group.read_committed |= known.read_committed.contains(member);
                if let Some(id) = known.instance_ids.get(member) {
                    group.instance_ids.insert(Arc::clone(member), Arc::clone(id));
                }
            }
        }
    }

    pub(crate) fn note_program(&self) {
        self.0.lock().has_programs = true;
    }

    pub(crate) fn note_transactions(&self) {
        self.0.lock().has_transactions = true;
    }

    /// True if a real program has used a transactional id.
    pub fn has_transactions(&self) -> bool {
        self.0.lock().has_transactions
    }

    /// True if this real consumer has fetched with `isolation.level=read_committed`.
    pub fn reads_committed(&self, node: &str) -> bool {
        self.0.lock().read_committed.contains(node)
    }

    pub(crate) fn sent(&self, partition: &TopicPartition, transmission: Transmission) {
        self.0.lock().partitions.entry(partition.clone()).or_default().sent(transmission);
    }

    pub(crate) fn acknowledged(&self, partition: &TopicPartition, sent: &Transmission, at: Offset) {
        self.0.lock().partitions.entry(partition.clone()).or_default().acknowledged(sent, at);
    }

    /// Returns the identity of a record that was read from a log, whether a real or a simulated client wrote it.
    pub fn identify(&self, partition: &TopicPartition, record: Stored<'_>) -> Option<RecordId> {
        let mut known = self.0.lock();
        if !known.has_programs {
            return record.header();
        }
        known.partitions.entry(partition.clone()).or_default().identify(record)
    }
}
