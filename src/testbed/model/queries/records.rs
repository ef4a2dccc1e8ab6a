//! Queries about records: when they were sent, how their sends ended, and whether the logs have them.

use retrial_history::{
    ClientEvent, Event, EventId, EventKind, NodeName, Outcome, ProgramEvent, RecordId,
};
use retrial_plan::{Reference, Subject};
use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashSet as HashSet;

use crate::clients::is_part_of;
use crate::records::{Acked, Likeness};
use crate::{model::Model, terms::Term, transactions::Transaction};

impl<'a> Model<'a> {
    /// Returns the event at which the record was sent; `None` if the workload did not send it.
    pub fn sent(&self, record: &RecordId) -> Option<EventId> {
        self.sent.get(record).copied()
    }

    /// Returns the event at which the send failed, or ended with an unknown outcome.
    pub fn send_failure(&self, record: &RecordId) -> Option<EventId> {
        self.ended.get(record).copied().filter(|ended| {
            let program = self.history.event(*ended).kind.program();
            !matches!(program, Some(ProgramEvent::SendEnded { outcome: Outcome::Ok, .. }))
        })
    }

    /// True if the send has ended, with any outcome.
    pub fn has_ended(&self, record: &RecordId) -> bool {
        self.ended.contains_key(record)
    }

    /// Returns the acknowledgement of the send.
    pub fn ack_of(&self, record: &RecordId) -> Option<Acked<'a>> {
        let event = *self.ended.get(record)?;
        match self.history.event(event).kind.program()? {
            ProgramEvent::SendEnded { record, outcome: Outcome::Ok, partition, offset } => {
                Some(Acked { record, partition: partition.as_ref()?, offset: *offset, event })
            }
            _ => None,
        }
    }

    /// Returns the key with which the record was sent.
    pub fn key_of(&self, record: &RecordId) -> Option<&'a str> {
        match &self.history.event(self.sent(record)?).kind {
            EventKind::Program(ProgramEvent::Sent { key, .. }) => key.as_deref(),
            _ => None,
        }
    }

    /// Returns the earliest known event at which a record existed that a client received at `event`: its
    /// acknowledgement, if that is earlier. The client may have buffered the record.
    pub fn present_since(&self, record: &RecordId, event: EventId) -> EventId {
        let late = self.late.get(record).copied();
        late.unwrap_or_else(|| self.ack_of(record).map_or(event, |acked| acked.event.min(event)))
    }

    /// Returns the producer's first batch retry to the partition between the record's send and its outcome.
    pub fn retry_of(&self, id: &RecordId, partition: &TopicPartition) -> Option<&'a Event> {
        let sent = self.sent(id)?;
        let retries = self.retries.get(&self.history.event(sent).node)?;
        let later = &retries[retries.partition_point(|event| event.id <= sent)..];
        let ended = self.ended.get(id).copied().unwrap_or(EventId(u32::MAX));
        later.iter().copied().take_while(|event| event.id < ended).find(|event| {
            matches!(event.kind.client(), Some(ClientEvent::BatchRetried { partition: at, .. })
                if at == partition)
        })
    }

    /// Returns the terms of the partition that began before the event, in order.
    pub fn terms(&self, partition: &TopicPartition, before: EventId) -> &[Term<'a>] {
        let all = self.terms.0.get(partition).map_or(&[][..], Vec::as_slice);
        &all[..all.partition_point(|term| term.began.id < before)]
    }

    /// Returns the term that was current just before the event; `None` if its broker had stopped.
    pub fn term(&self, partition: &TopicPartition, before: EventId) -> Option<&Term<'a>> {
        self.terms(partition, before).last().filter(|term| {
            self.stop_after(&term.began.node, term.began.id).is_none_or(|stop| stop >= before)
        })
    }

    /// Returns the last batch retry of the client's process before the event: to this partition, or to any.
    pub fn last_retry(
        &self,
        client: &NodeName,
        partition: Option<&TopicPartition>,
        before: EventId,
    ) -> Option<&'a Event> {
        let retries = self.retries.get(client)?;
        let mut earlier = retries[..retries.partition_point(|it| it.id < before)].iter().copied();
        let last = earlier.rfind(|it| partition.is_none() || it.kind.partition() == partition)?;
        self.stop_after(client, last.id).is_none_or(|stop| stop >= before).then_some(last)
    }

    /// Returns the last acknowledgement that the client's process received before the event: from this partition, or
    /// from any.
    pub fn last_ack(
        &self,
        client: &NodeName,
        partition: Option<&TopicPartition>,
        before: EventId,
    ) -> Option<EventId> {
        let own = self.targets.iter().filter(|((node, target), _)| {
            *node == client && partition.is_none_or(|it| it == *target)
        });
        let lasts = own.filter_map(|(_, all)| all[..all.partition_point(|it| *it < before)].last());
        let last = *lasts.max()?;
        self.stop_after(client, last).is_none_or(|stop| stop >= before).then_some(last)
    }

    /// True if the record is at its offset in the final log.
    pub fn is_in_log(&self, acked: &Acked<'_>) -> bool {
        let log = self.logs.get(acked.partition);
        let there = log.and_then(|log| log.at(acked.offset)).and_then(|it| it.id.as_ref());
        there == Some(acked.record)
    }

    /// True if a truncation removed the record, even if retention or an operator has deleted its offset since.
    pub fn is_truncated(&self, acked: &Acked<'_>) -> bool {
        let Acked { record, partition, offset, event } = *acked;
        let timeline = self.partitions.at(partition, event);
        let log = self.logs.get(partition).filter(|_| timeline.deletion_of(offset).is_none());
        log.is_some_and(|log| log.has_replaced(offset, Some(record)))
            || (timeline.reuse_of(offset, event).is_some() && !self.is_in_log(acked))
    }

    /// True if the topic is compacted and a later record has the same key.
    pub fn is_superseded(&self, acked: &Acked<'a>) -> bool {
        // Most trials have no compacted topic and need no look-up per record.
        if self.last_of_key.is_empty() {
            return false;
        }
        let last =
            self.key_of(acked.record).and_then(|key| self.last_of_key.get(&(acked.partition, key)));
        last.is_some_and(|(event, offset)| {
            *offset > acked.offset
                && self.partitions.at(acked.partition, acked.event).existed_at(*event)
        })
    }

    /// True if the cleanup policy of the topic includes compaction.
    pub fn is_compacted(&self, partition: &TopicPartition) -> bool {
        self.history.setup.topics.get(&partition.topic.0).is_some_and(|topic| topic.compacted)
    }

    /// True if `of` names the partition or its topic. It does not allocate, because it is called for every record.
    pub fn matches_partition(partition: &TopicPartition, of: &str) -> bool {
        let of = Reference::parse(of);
        let Some(rest) = of.name.strip_prefix(partition.topic.as_str()) else { return false };
        if rest.is_empty() {
            return of.as_kind(Subject::Topic).is_some();
        }
        of.as_kind(Subject::Partition).is_some()
            && rest.strip_prefix('-').is_some_and(|it| it.parse() == Ok(partition.partition))
    }

    /// Returns the event at which the program first sent the record. For a transactional record this is the given
    /// attempt, because the program has aborted the earlier ones.
    pub fn first_sent(&self, id: &RecordId) -> Option<EventId> {
        match self.transactions.of_record(id) {
            None if id.attempt > 1 => self.sent(&RecordId { attempt: 1, ..id.clone() }),
            _ => self.sent(id),
        }
    }

    /// Returns the record's place among the equal records of a real program. Any other record is the first of its kind.
    pub fn likeness(&self, id: &'a RecordId) -> Likeness<'a> {
        let own = (&*id.producer, id.number);
        self.equals.get(&own).copied().unwrap_or(Likeness { first: own, sender_changes: 0 })
    }

    /// True if a real program has sent two records with the same topic and content.
    pub fn has_equal_records(&self) -> bool {
        !self.equals.is_empty()
    }

    /// True if this attempt at a record is in any final log.
    pub fn is_logged(&self, id: &RecordId) -> bool {
        let records = self.logs.values().flat_map(|log| log.records);
        self.logged.get_or_init(|| records.filter_map(|it| it.id.clone()).collect()).contains(id)
    }

    /// True if the record may have been written after its log was read back.
    pub fn is_after_read_back(&self, acked: &Acked<'_>) -> bool {
        acked.event > self.read_back
            && self.logs.get(acked.partition).is_none_or(|log| acked.offset >= log.end)
    }

    /// True if `of` names the client, its machine, or a topic or partition to which it has sent.
    pub fn writes_to(&self, client: &str, of: &str) -> bool {
        is_part_of(client, of)
            || self
                .targets
                .keys()
                .any(|(node, it)| ***node == *client && Self::matches_partition(it, of))
    }

    /// Returns the transaction of the record at this offset of the final log.
    pub fn transaction_at(
        &self,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Option<&Transaction<'a>> {
        self.transactions.of_record(self.logs.get(partition)?.at(offset)?.id.as_ref()?)
    }

    /// Returns the last append to the producer's topic that may have contained an unacknowledged record and is no
    /// longer in the log. Records that were sent before it may once have been in the log.
    pub fn last_vanished_append(&self, producer: &str) -> Option<EventId> {
        let topic = &self.history.setup.producers.get(producer)?.topic;
        let partitions = self.partitions.all().filter(|(it, _)| it.topic.0 == *topic);
        let lasts = partitions.filter_map(|(partition, timeline)| {
            let acked = self.acked.iter().filter(|it| {
                it.partition == partition
                    && self.partitions.at(partition, it.event).created() == timeline.created()
            });
            let acked: HashSet<Offset> = acked.map(|it| it.offset).collect();
            let log = self.logs.get(partition).filter(|_| !timeline.is_deleted());
            // Offsets that a later leader used again, for other records.
            let mut taken = HashSet::default();
            timeline.appended.changes().iter().rev().find_map(|(event, _)| {
                let batch = self.history.event(*event).kind.log()?.1.batch()?;
                let is_gone = (batch.base.0..=batch.last.0).map(Offset).any(|offset| {
                    let is_there = log.is_some_and(|log| {
                        log.at(offset).is_some()
                            || self.transaction_outcomes.is_marker(partition, offset)
                    });
                    !(is_there || acked.contains(&offset)) || !taken.insert(offset)
                });
                is_gone.then_some(*event)
            })
        });
        lasts.max()
    }

    /// Returns the event that deleted the record too early: by retention before `retention.ms` had elapsed since the
    /// send, or by an operator's request for a lower offset.
    pub fn early_deletion(&self, acked: &Acked<'_>) -> Option<EventId> {
        let deleted = self.partitions.at(acked.partition, acked.event).expiry_of(acked.offset)?;
        let topic = self.history.setup.topics.get(&acked.partition.topic.0)?;
        if let Some(before) = topic.deleted_before {
            return (acked.offset >= before).then_some(deleted);
        }
        let kept = topic.retention?.as_nanos();
        // An offset may have had another record before. With acks=0 the offset is not known.
        let sent = self.sent(acked.record).filter(|sent| deleted > *sent)?;
        let [sent, gone] = [sent, deleted].map(|id| self.history.event(id).at);
        (acked.offset >= Offset(0) && u128::from(gone - sent) < kept).then_some(deleted)
    }
}
