//! Questions about records: when they were sent, how their sends ended, and whether the logs have them.

use retrial_history::{ClientEvent, Event, EventId, EventKind, Outcome, ProgramEvent, RecordId};
use retrial_types::TopicPartition;

use crate::{model::Model, records::Acked};

impl<'a> Model<'a> {
    /// Returns the event by which the record was sent; `None` if the workload did not send it.
    pub fn sent(&self, record: &RecordId) -> Option<EventId> {
        self.sent.get(record).copied()
    }

    /// Returns the event by which the client gave up the record.
    pub fn given_up(&self, record: &RecordId) -> Option<EventId> {
        self.ended.get(record).copied().filter(|ended| {
            let program = self.history.event(*ended).kind.program();
            !matches!(program, Some(ProgramEvent::SendEnded { outcome: Outcome::Ok, .. }))
        })
    }

    /// True if the producer knows the outcome of the send, or has given it up.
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

    /// Returns since when a record was there that a client got by this event. The client may have held it back.
    pub fn there_since(&self, record: &RecordId, event: EventId) -> EventId {
        let late = self.late.get(record).copied();
        late.unwrap_or_else(|| self.ack_of(record).map_or(event, |acked| acked.event.min(event)))
    }

    /// Returns the first batch that the record's producer sent to the partition again, between the record's send and
    /// its outcome.
    pub fn retry_of(&self, id: &RecordId, partition: &TopicPartition) -> Option<&'a Event> {
        let sent = self.sent(id)?;
        let retries = self.retries.get(&id.producer)?;
        let later = &retries[retries.partition_point(|event| event.id <= sent)..];
        let ended = self.ended.get(id).copied().unwrap_or(EventId(u32::MAX));
        later.iter().copied().take_while(|event| event.id < ended).find(|event| {
            matches!(event.kind.client(), Some(ClientEvent::BatchRetried { partition: at, .. })
                if at == partition)
        })
    }

    /// True if the log still holds the record at the end.
    pub fn is_in_log(&self, acked: &Acked<'_>) -> bool {
        let log = self.logs.get(acked.partition);
        let there = log.and_then(|log| log.at(acked.offset)).and_then(|it| it.id.as_ref());
        there == Some(acked.record)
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
            *offset > acked.offset && self.incarnations.at(acked.partition, acked.event).has(*event)
        })
    }

    /// True if the cleanup policy of the topic includes compaction.
    pub fn is_compacted(&self, partition: &TopicPartition) -> bool {
        self.history.setup.topics.get(&partition.topic.0).is_some_and(|topic| topic.compacted)
    }

    /// True if `of` names the partition or its topic. It builds no text, because it is called for every record.
    pub fn is_of(partition: &TopicPartition, of: &str) -> bool {
        let Some(rest) = of.strip_prefix(partition.topic.as_str()) else { return false };
        rest.is_empty()
            || rest.strip_prefix('-').is_some_and(|it| it.parse() == Ok(partition.partition))
    }
}
