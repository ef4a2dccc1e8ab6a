//! Infers a consumer's positions and received records from its Fetch requests and responses.

use kafka_protocol::messages::{
    FetchRequest, FetchResponse, fetch_response::AbortedTransaction, fetch_response::PartitionData,
};
use retrial_history::{ClientEvent, Delivery, OUT_OF_RANGE, PositionReason, ProgramEvent};
use retrial_protocol::ResponseError;
use retrial_protocol::batch::{Batch, Batches, EndTransactionMarker, TransactionResult};
use retrial_types::{Offset, SortedMap, TopicPartition};

use crate::cursor::Fetched;
use crate::readers::Attribution;
use crate::wire::{Origin, Wire};
use crate::written::LastFetch;

/// `isolation.level=read_committed` on the wire.
const READ_COMMITTED: i8 = 1;

/// The partitions of a fetch session, each with its latest fetch offset. Incremental requests omit unchanged partitions
/// (KIP-227).
pub(crate) type Session = SortedMap<TopicPartition, Offset>;

/// The most fetch sessions that are kept for one process. The least recently used is evicted first.
const MAX_SESSIONS: usize = 256;

/// A Fetch in flight. Its response is interpreted against these offsets, whatever happens meanwhile.
pub(crate) struct Fetch {
    reads_committed: bool,
    /// The session that a full request asks for. Its id is in the response.
    new_session: Option<Session>,
    partitions: SortedMap<TopicPartition, (Offset, Attribution)>,
}

impl Wire {
    pub(crate) fn on_fetch_request(&mut self, origin: &Origin, request: &FetchRequest) -> Fetch {
        let is_incremental = request.session_epoch > 0;
        let known = self.sessions.iter().position(|(id, _)| *id == request.session_id);
        let known = known.map(|index| self.sessions.remove(index).1);
        let mut session = known.filter(|_| is_incremental).unwrap_or_default();
        for topic in &request.topics {
            for one in &topic.partitions {
                let partition = self.topics.partition(&topic.topic, topic.topic_id, one.partition);
                session.extend(partition.map(|partition| (partition, Offset(one.fetch_offset))));
            }
        }
        for topic in &request.forgotten_topics_data {
            for one in &topic.partitions {
                let partition = self.topics.partition(&topic.topic, topic.topic_id, *one);
                session.retain(|known, _| Some(known) != partition.as_ref());
            }
        }
        let reads_committed = request.isolation_level == READ_COMMITTED;
        let mut partitions = SortedMap::new();
        for (partition, offset) in &session {
            let Some(of) = self.attribute(origin, partition, *offset) else {
                self.on_unattributed_fetch(partition);
                continue;
            };
            if of.is_assigned {
                self.on_fetch_offset(origin.connection, of, partition, *offset);
                if reads_committed {
                    self.written.record_read_committed(&self.readers[of.reader].node);
                }
            }
            partitions.insert(partition.clone(), (*offset, of));
        }
        let new_session = (request.session_epoch == 0).then(|| session.clone());
        if is_incremental {
            self.keep_session(request.session_id, session);
        }
        Fetch { reads_committed, new_session, partitions }
    }

    fn on_unattributed_fetch(&mut self, partition: &TopicPartition) {
        let sent = self.sent_topics.get_mut(&partition.topic.0);
        if sent.is_some_and(|is_read| !std::mem::replace(is_read, true)) {
            let output = format!("topic {}", partition.topic).into();
            self.events.push((self.machine.clone(), ProgramEvent::ReadBack { output }.into()));
        }
    }

    fn keep_session(&mut self, id: i32, session: Session) {
        if self.sessions.len() == MAX_SESSIONS {
            self.sessions.remove(0);
        }
        self.sessions.push((id, session));
    }

    /// Records a position change if a fetch does not continue after the last records received.
    fn on_fetch_offset(
        &mut self,
        connection: u64,
        of: Attribution,
        at: &TopicPartition,
        offset: Offset,
    ) {
        let shows_work = self.shows_work(of.reader, at);
        let reader = &mut self.readers[of.reader];
        reader.fetch_connections.insert(connection);
        let before = reader.cursor(at).on_fetch(connection, offset);
        let is_alone = !of.is_shared
            && before.is_none_or(|it| it == connection || !reader.fetch_connections.contains(&it));
        if reader.cursor(at).is_at(offset) {
            return;
        }
        if let Some(late) = reader.cursor(at).take_late(offset) {
            if !reader.cursor(at).has_position() {
                reader.move_to(at, late.from, shows_work, is_alone);
            }
            let records = reader.cursor(at).receive(late);
            return reader.on_poll(records);
        }
        reader.move_to(at, offset, shows_work, is_alone);
    }

    pub(crate) fn on_fetch_response(
        &mut self,
        origin: &Origin,
        fetch: &Fetch,
        response: FetchResponse,
    ) {
        if let Some(session) = fetch.new_session.as_ref().filter(|_| response.session_id != 0) {
            self.keep_session(response.session_id, session.clone());
        }
        let mut polls: SortedMap<usize, Vec<Delivery>> =
            fetch.partitions.values().map(|(_, of)| (of.reader, Vec::new())).collect();
        for topic in response.responses {
            for data in topic.partitions {
                let partition =
                    self.topics.partition(&topic.topic, topic.topic_id, data.partition_index);
                let Some(partition) = partition else { continue };
                let Some((from, of)) = fetch.partitions.get(&partition).copied() else { continue };
                let reader = &mut self.readers[of.reader];
                let cursor = reader.cursor(&partition);
                if data.diverging_epoch.end_offset >= 0 {
                    let end = Offset(data.diverging_epoch.end_offset);
                    cursor.record_lookup(end, PositionReason::LogTruncated);
                }
                if data.error_code == ResponseError::OffsetOutOfRange.code() && cursor.is_at(from) {
                    cursor.on_out_of_range();
                    let message = format!("position {from} of {partition}").into();
                    reader.emit(ClientEvent::Error { name: OUT_OF_RANGE.into(), message });
                }
                if data.error_code != 0 {
                    continue;
                }
                let fetched = self.records(fetch, &partition, from, data);
                let reader = &mut self.readers[of.reader];
                let is_assigned = reader.has(&origin.client, &partition);
                // A fetch from before a rebalance also serves the new assignment, if that starts at the same offset.
                if is_assigned
                    && !fetched.records.is_empty()
                    && reader.cursor(&partition).may_begin_at(from)
                {
                    reader.move_to(&partition, from, true, true);
                }
                let cursor = reader.cursor(&partition);
                if is_assigned || of.is_assigned || !cursor.has_position() {
                    polls.entry(of.reader).or_default().extend(cursor.receive(fetched));
                }
            }
        }
        let at = (self.clock)();
        for (partition, (_, of)) in &fetch.partitions {
            let has_records = polls[&of.reader].iter().any(|record| record.partition == *partition);
            let client = &self.readers[of.reader].node;
            self.written.record_fetch(client, partition, LastFetch { at, has_records });
        }
        for (reader, records) in polls {
            self.readers[reader].on_poll(records);
        }
    }

    /// Returns the records that a client passes to the application: no control records, and with `read_committed` no
    /// aborted ones.
    fn records(
        &mut self,
        fetch: &Fetch,
        partition: &TopicPartition,
        from: Offset,
        data: PartitionData,
    ) -> Fetched {
        let aborted = data.aborted_transactions.filter(|_| fetch.reads_committed);
        let mut aborted = Aborted::new(aborted.unwrap_or_default());
        let mut fetched = Fetched { from, next: from, records: Vec::new() };
        for batch in Batches::new(data.records.unwrap_or_default()).flatten() {
            fetched.next = fetched.next.max(batch.header.next_offset());
            if aborted.hides(&batch) || batch.header.attributes.is_control() {
                continue;
            }
            let Ok(all) = batch.records() else { continue };
            for record in all.flatten().filter(|record| record.offset >= from) {
                let delivery = Delivery {
                    partition: partition.clone(),
                    offset: record.offset,
                    record: self.written.identify(partition, (&record).into()),
                };
                self.seen.received.push((delivery.clone(), (&record).into()));
                fetched.records.push(delivery);
            }
        }
        fetched
    }
}

/// Tracks the aborted transactions in a fetch response, as a consumer with `read_committed` does.
struct Aborted {
    /// The transactions not reached yet, latest first.
    coming: Vec<AbortedTransaction>,
    /// The producers whose records are currently filtered out.
    open: Vec<i64>,
}

impl Aborted {
    fn new(mut coming: Vec<AbortedTransaction>) -> Self {
        coming.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
        Aborted { coming, open: Vec::new() }
    }

    /// True if the batch belongs to an aborted transaction.
    fn hides(&mut self, batch: &Batch) -> bool {
        let last = batch.header.last_offset().0;
        while let Some(begun) = self.coming.pop_if(|transaction| transaction.first_offset <= last) {
            self.open.push(begun.producer_id.0);
        }
        let producer = batch.header.producer_id.0;
        if batch.header.attributes.is_control() {
            let marker = EndTransactionMarker::read(batch).ok().flatten();
            if marker.is_some_and(|marker| marker.result == TransactionResult::Abort) {
                self.open.retain(|open| *open != producer);
            }
            return false;
        }
        batch.header.attributes.is_transactional() && self.open.contains(&producer)
    }
}
