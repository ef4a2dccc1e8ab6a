//! Tells topics apart that are deleted and created again under the same name.

use retrial_history::{ClusterEvent, Event, EventId, LogChange, NodeName, PartitionChange};
use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

/// A partition from the creation of its topic to its deletion.
#[derive(Clone, Debug, Default)]
pub(super) struct Incarnation {
    created: EventId,
    deleted: Option<EventId>,
    replicas: Vec<NodeName>,
    /// True if it had a single replica at some time.
    pub was_alone: bool,
    /// Where the log started each time that retention or an operator moved its start, ascending.
    starts: Vec<(EventId, Offset)>,
}

impl Incarnation {
    /// Returns the start of the log when the event happened.
    pub(crate) fn start_at(&self, event: EventId) -> Offset {
        let before = self.starts.partition_point(|(id, _)| *id <= event);
        before.checked_sub(1).map_or(Offset(0), |last| self.starts[last].1)
    }

    /// Returns the event by which the log's start moved past the record, if it did.
    pub(crate) fn expiry_of(&self, offset: Offset) -> Option<EventId> {
        let moved = self.starts.partition_point(|(_, start)| *start <= offset);
        self.starts.get(moved).map(|(event, _)| *event)
    }

    /// Returns the event by which retention or an operator deleted the record, if one did.
    pub(crate) fn deletion_of(&self, offset: Offset) -> Option<EventId> {
        self.expiry_of(offset).or(self.deleted)
    }

    pub(crate) fn has(&self, event: EventId) -> bool {
        self.created <= event && self.deleted.is_none_or(|deleted| event <= deleted)
    }

    /// Returns the deletion of the topic, if that was before the event.
    pub(crate) fn deleted_before(&self, event: EventId) -> Option<EventId> {
        self.deleted.filter(|deleted| *deleted < event)
    }

    pub(crate) fn is_deleted(&self) -> bool {
        self.deleted.is_some()
    }

    pub(crate) fn created(&self) -> EventId {
        self.created
    }

    /// Returns the brokers that the controller gave the partition last.
    pub(crate) fn replicas(&self) -> &[NodeName] {
        &self.replicas
    }
}

/// Every incarnation of each partition, in order.
#[derive(Default)]
pub(super) struct Incarnations<'a> {
    of: HashMap<&'a TopicPartition, Vec<Incarnation>>,
    /// Stands for partitions of which the history says nothing.
    whole: Incarnation,
}

impl<'a> Incarnations<'a> {
    pub(crate) fn take(&mut self, event: &'a Event) {
        match event.kind.partition_change() {
            Some((partition, PartitionChange::Created { replicas, .. })) => {
                let created = Incarnation {
                    created: event.id,
                    replicas: replicas.clone(),
                    was_alone: replicas.len() == 1,
                    ..Incarnation::default()
                };
                self.of.entry(partition).or_default().push(created);
            }
            Some((partition, PartitionChange::ReplicasChanged { replicas })) => {
                if let Some(last) = self.of.get_mut(partition).and_then(|all| all.last_mut()) {
                    last.replicas.clone_from(replicas);
                    last.was_alone |= replicas.len() == 1;
                }
            }
            _ => {}
        }
        if let Some(ClusterEvent::TopicDeleted { topic }) = event.kind.cluster() {
            for (partition, all) in &mut self.of {
                if partition.topic.as_str() == &**topic
                    && let Some(last) = all.last_mut()
                {
                    last.deleted.get_or_insert(event.id);
                }
            }
        }
        if let Some((partition, LogChange::StartMoved { offset })) = event.kind.log() {
            let all = self.of.entry(partition).or_default();
            if all.is_empty() {
                all.push(Incarnation::default());
            }
            let last = all.last_mut().expect("pushed above");
            // Followers repeat the start that their leader has reported.
            if last.starts.last().is_none_or(|(_, start)| start < offset) {
                last.starts.push((event.id, *offset));
            }
        }
    }

    /// Returns the incarnation that the partition had at the event.
    pub(crate) fn at(&self, partition: &TopicPartition, event: EventId) -> &Incarnation {
        let all = self.of.get(partition).map_or(&[][..], |all| all);
        let later = all.partition_point(|incarnation| incarnation.created <= event);
        all.get(later.saturating_sub(1)).unwrap_or(&self.whole)
    }

    /// True if there was a partition of this name before.
    pub(crate) fn is_again(&self, partition: &TopicPartition, incarnation: &Incarnation) -> bool {
        let all = self.of.get(partition).map_or(&[][..], |all| all);
        all.first().is_some_and(|first| first.created < incarnation.created)
    }

    /// True if the partition at the end is not the first of its name.
    pub(crate) fn was_made_again(&self, partition: &TopicPartition) -> bool {
        self.is_again(partition, self.last(partition))
    }

    /// True if records or topics were deleted.
    pub(crate) fn have_deletions(&self) -> bool {
        let mut all = self.of.values().flatten();
        all.any(|incarnation| incarnation.is_deleted() || !incarnation.starts.is_empty())
    }

    /// True if there were topics, and all of them are deleted at the end.
    pub(crate) fn are_all_deleted(&self) -> bool {
        let mut own =
            self.of.iter().filter(|(it, _)| !it.topic.as_str().starts_with("__")).peekable();
        own.peek().is_some() && own.all(|(_, all)| all.last().is_some_and(Incarnation::is_deleted))
    }

    /// Returns the incarnation whose log is read back at the end.
    pub(crate) fn last(&self, partition: &TopicPartition) -> &Incarnation {
        self.at(partition, EventId(u32::MAX))
    }
}
