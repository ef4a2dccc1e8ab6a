//! Queries about what brokers were permitted to remove, and when.

use std::time::Duration;

use retrial_history::{EventId, FaultKind, NodeName, Retention};
use retrial_plan::{Action, SeekTo};
use retrial_types::TopicPartition;

use crate::{clients::machine_of, model::Model, records::Acked, stored::Fate};

impl Model<'_> {
    /// Returns the shortest retention that the topic may have had until the event. The history does not show when a broker
    /// learns of a change, so any setting that a step has requested may be in effect, and so may the one before it.
    pub fn retention(&self, partition: &TopicPartition, until: EventId) -> Retention {
        let (setup, name) = (&self.history.setup, partition.topic.as_str());
        let initial = setup.topics.get(name).map_or(setup.retention, |topic| topic.retention);
        self.actions(until).fold(initial, |shortest, (_, action)| match action {
            Action::AlterConfig { topic, config, replace } if topic == name => {
                let base = if *replace { setup.retention } else { shortest };
                shortest.min(base.with(|setting| config.get(setting).map(String::as_str)))
            }
            Action::DeleteTopic { topic } if topic == name => shortest.min(setup.retention),
            _ => shortest,
        })
    }

    /// Returns for how much longer the record should have been retained when a replica deleted it at this event; `None` if it
    /// had expired, or an operator had requested its deletion.
    pub fn remaining_retention(&self, acked: &Acked<'_>, deletion: EventId) -> Option<Duration> {
        let is_requested = self.actions(deletion).any(|(_, action)| match action {
            Action::DeleteRecords { partition, before } if partition == acked.partition => {
                !matches!(before, SeekTo::Offset(first_kept) if acked.offset.0 >= *first_kept)
            }
            _ => false,
        });
        let [sent, gone] = [self.sent(acked.record)?, deletion].map(|id| self.history.event(id).at);
        let mut age = Duration::from_nanos(gone.saturating_sub(sent));
        // Retention goes by the timestamp of a record. One that its producer has chosen may be older than its send, but a
        // clock that is behind does not make a record old.
        if let Some(created) = self.stored.of(acked).and_then(|record| record.created_ms) {
            let created = created.saturating_sub(self.skew_at_send(acked).min(0));
            let by_timestamp = ((gone / 1_000_000) as i64).saturating_sub(created);
            age = age.max(Duration::from_millis(by_timestamp.max(0) as u64));
        }
        let retention = self.retention(acked.partition, deletion).records;
        let remaining = retention.saturating_sub(age);
        (!is_requested && !remaining.is_zero()).then_some(remaining)
    }

    /// Returns the event at which the leader's log start offset passed the record, if that was too early.
    pub fn early_deletion(&self, acked: &Acked<'_>) -> Option<EventId> {
        let record = self.stored.of(acked)?;
        let Fate::Deleted(deletion) = record.fate else { return None };
        let timeline = self.partitions.of_replica(record.partition, record.since);
        let is_of_topic = timeline.deleted_before(crate::END) == Some(deletion);
        self.remaining_retention(acked, deletion).filter(|_| !is_of_topic).map(|_| deletion)
    }

    /// Returns by how much the age of a timestamp in the partition may be wrong at the event: the sum of the clock skews of
    /// its replicas and its producers.
    pub fn clock_skew(&self, partition: &TopicPartition, until: EventId) -> Duration {
        let matters = |node: &NodeName| {
            self.partitions.at(partition, until).logs.contains_key(node)
                || self.writes_to(node, partition.topic.as_str())
        };
        let amounts = self.skews(until).filter(|(node, _)| matters(node));
        Duration::from_millis(amounts.map(|(_, by)| by.unsigned_abs()).fold(0, u64::saturating_add))
    }

    /// Returns by how many milliseconds the producer's clock was ahead when it sent the record.
    fn skew_at_send(&self, acked: &Acked<'_>) -> i64 {
        let Some(sent) = self.sent(acked.record) else { return 0 };
        let producer = machine_of(&self.history.event(sent).node);
        let own = self.skews(sent).filter(|(node, _)| ***node == *producer);
        own.map(|(_, by)| by).fold(0, i64::saturating_add)
    }

    /// Returns each move of a clock before the event, in milliseconds, with its machine.
    fn skews(&self, until: EventId) -> impl Iterator<Item = (&NodeName, i64)> {
        let skews = self.injected.iter().filter(|(_, kind)| *kind == FaultKind::MovedClock);
        skews.take_while(move |(fault, _)| *fault < until).filter_map(|(fault, _)| {
            let fault = self.history.event(*fault);
            match self.action_of(self.history.event(fault.cause?))? {
                Action::Skew { by_ms, .. } => Some((&fault.node, *by_ms)),
                _ => None,
            }
        })
    }
}
