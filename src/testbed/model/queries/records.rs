//! Queries about records: when they were sent, how their sends ended, and whether the logs have them.

use retrial_history::{
    ClientEvent, END, Event, EventId, EventKind, NodeName, Outcome, ProgramEvent, RecordId,
};
use retrial_plan::{Reference, Subject};
use retrial_types::{Offset, TopicPartition};

use crate::records::{Acked, Likeness};
use crate::{model::Model, stored::Fate, terms::Term, transactions::Transaction};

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

    /// Returns the producer's first batch retry to the partition between the record's send and its outcome.
    pub fn retry_of(&self, id: &RecordId, partition: &TopicPartition) -> Option<&'a Event> {
        let sent = self.sent(id)?;
        let retries = self.retries.get(&self.history.event(sent).node)?;
        let later = &retries[retries.partition_point(|event| event.id <= sent)..];
        let ended = self.ended.get(id).copied().unwrap_or(END);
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

    /// Returns what became of the record; `None` if its acknowledgement has no offset.
    pub fn fate_of(&self, acked: &Acked<'_>) -> Option<Fate> {
        self.stored.of(acked).map(|record| record.fate)
    }

    /// True if Kafka lost the record, or gave it no offset.
    pub fn is_lost(&self, acked: &Acked<'_>) -> bool {
        self.stored.of(acked).is_none_or(|record| record.is_lost())
    }

    /// Returns the first cleaning that was permitted to remove the record from a replica, and did.
    pub fn cleaning_of(&self, acked: &Acked<'_>) -> Option<EventId> {
        Some(self.stored.of(acked)?.compaction?.event)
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

    /// True if this attempt at a record was appended, and Kafka has not lost it.
    pub fn is_logged(&self, id: &RecordId) -> bool {
        self.stored.copies(id).any(|copy| !copy.is_lost())
    }

    /// Returns each attempt at a record with its partition, in no particular order. The index is -1 if none is known.
    pub(crate) fn sends(&self) -> impl Iterator<Item = (&'a RecordId, TopicPartition)> {
        self.sent.iter().filter_map(|(record, sent)| {
            let ProgramEvent::Sent { topic, .. } = self.history.event(*sent).kind.program()? else {
                return None;
            };
            let ended = self.ended.get(record);
            let known = ended.and_then(|end| self.history.event(*end).kind.partition());
            let known = known.or_else(|| Some(self.stored.copies(record).next()?.partition));
            Some((*record, known.cloned().unwrap_or_else(|| TopicPartition::new(&**topic, -1))))
        })
    }

    /// Returns the transaction of the record at this offset of the final log.
    pub fn transaction_at(
        &self,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Option<&Transaction<'a>> {
        self.transactions.of_record(self.logs.get(partition)?.at(offset)?.id.as_ref()?)
    }
}
