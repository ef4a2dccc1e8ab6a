//! Keeps what truncation, retention and compaction remove from the logs, so that verdicts do not depend on what is left.

use bytes::Bytes;
use retrial_broker::Event;
use retrial_history::{Cleaning, LogChange, NodeName};
use retrial_protocol::batch::Batches;
use retrial_types::TopicPartition;

use crate::{contents::gaps, machines::Machines};

impl Machines {
    /// Records a broker's event. If compaction may have changed a log, it also archives the gaps in that log.
    pub fn record_of_broker(&self, node: &NodeName, event: Event) {
        use LogChange::{Cleaned, Recovered};
        let found = match &event {
            // A recovery completes a compaction that a crash has interrupted. The disk is read first, because the event
            // may trigger a fault.
            Event::Log { partition, change: Cleaned { .. } | Recovered { .. } }
                if !is_internal(partition) =>
            {
                Some((partition.clone(), gaps(&self.world.disk(node), partition)))
            }
            _ => None,
        };
        let event = self.record(node, None, event);
        if let Some((partition, gaps)) = found.filter(|(_, gaps)| !gaps.is_empty()) {
            let mut archives = self.archives.lock();
            archives.entry(partition).or_default().cleanings.push(Cleaning { event, gaps });
        }
    }

    /// Records an `Appended` event, and archives its batch as `stored` returns it.
    pub fn record_append(
        &self,
        node: &NodeName,
        partition: &TopicPartition,
        change: LogChange,
        stored: &dyn Fn() -> Bytes,
    ) {
        let event = self.record(node, None, change.of(partition.clone()));
        if !is_internal(partition)
            && let Some(Ok(batch)) = Batches::new(stored()).next()
            && !batch.header.attributes.is_control()
        {
            self.archives.lock().entry(partition.clone()).or_default().batches.push((event, batch));
        }
    }

    /// Drops the partition's archive if a final log with this many records shows all of it.
    pub fn forget_if_complete(&self, partition: &TopicPartition, records: usize) {
        let mut archives = self.archives.lock();
        let Some(archive) = archives.get(partition) else { return };
        let counts = archive.batches.iter().map(|(_, batch)| batch.header.record_count as usize);
        if archive.cleanings.is_empty() && counts.sum::<usize>() == records {
            archives.remove(partition);
        }
    }
}

/// True for Kafka's own topics, which begin with two underscores.
pub fn is_internal(partition: &TopicPartition) -> bool {
    partition.topic.as_str().starts_with("__")
}
