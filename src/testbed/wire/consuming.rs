//! A consumer as its requests show it: its group, its positions, the records that it gets and the offsets that it commits.

use std::{sync::Arc, time::Duration};

use kafka_protocol::messages::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, FetchRequest, FetchResponse,
    HeartbeatResponse, JoinGroupRequest, LeaveGroupRequest, ListOffsetsRequest,
    ListOffsetsResponse, OffsetCommitRequest, OffsetCommitResponse, OffsetFetchResponse,
    SyncGroupResponse, fetch_response::AbortedTransaction, fetch_response::PartitionData,
};
use kafka_protocol::protocol::StrBytes;
use retrial_history::{
    ClientEvent, CommitKind, Delivery, EventKind, LeaveReason, OUT_OF_RANGE, OffsetReach, Outcome,
    PositionReason, ProgramEvent,
};
use retrial_protocol::batch::{Batch, Batches, EndTransactionMarker, TransactionResult};
use retrial_protocol::{
    ResponseError, exception::exception_of, later_versions::topic_id, message::decode_versioned,
};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::{Wire, seen::Seen, wire::failure};

/// The timestamps with which a client asks for the ends of a log (`ListOffsetsRequest`).
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// The error of a program that joins another group than its scenario says.
const OTHER_GROUP: &str = "OtherGroup";

/// `isolation.level=read_committed` on the wire.
const READ_COMMITTED: i8 = 1;

#[derive(Default)]
pub(crate) struct Consuming {
    /// The name that the scenario gives the client's group, until the client has tried to join one.
    pub named_group: Option<Arc<str>>,
    pub assigned: SortedSet<TopicPartition>,
    /// True if the client is in a group. One that assigned partitions to itself may commit all the same.
    pub is_member: bool,
    /// The offset that each partition is read at next.
    positions: SortedMap<TopicPartition, Offset>,
    /// The committed offsets that the client asked for, or has committed itself.
    committed: SortedMap<TopicPartition, Offset>,
    /// The ends of logs that the client asked for.
    ends: SortedMap<TopicPartition, (Offset, PositionReason)>,
    /// True if the last records may still be in the program's hands.
    is_busy: bool,
    /// The partitions of each connection's fetch session, with the offset that the client gave last. It leaves out those that
    /// stay as they are (KIP-227).
    sessions: HashMap<u64, SortedMap<TopicPartition, Offset>>,
    /// The records that the client has received.
    pub seen: Seen,
}

pub(crate) struct Fetch {
    reads_committed: bool,
}

/// Offsets on their way to a coordinator.
pub(crate) struct Commit {
    pub offsets: Vec<OffsetReach>,
}

impl Commit {
    /// Returns the event of a commit's end.
    pub(crate) fn ended(self, outcome: Outcome) -> EventKind {
        ClientEvent::CommitEnded { kind: CommitKind::Sync, outcome, offsets: self.offsets }.into()
    }

    /// Returns the event of offsets that belong to a transaction.
    pub(crate) fn sent(self, outcome: Outcome) -> EventKind {
        ProgramEvent::OffsetsSent { offsets: self.offsets, outcome }.into()
    }
}

/// A question for one end of a log.
pub(crate) struct Reset {
    partition: TopicPartition,
    to: PositionReason,
}

impl Wire {
    /// Notes that the client asks to be a member of the group `own`, with either protocol.
    pub(crate) fn enter(&mut self, own: &str, instance: Option<&StrBytes>, session: Duration) {
        if let Some(named) = self.consuming.named_group.take().filter(|named| **named != *own) {
            let message = format!(
                "the program's group.id is {own}, so the scenario has to say [groups.{own}], not [groups.{named}]"
            );
            self.events.push(
                ClientEvent::Error { name: OTHER_GROUP.into(), message: message.into() }.into(),
            );
        }
        self.written.note_session(session);
        if let Some(id) = instance {
            self.written.note_instance(&self.machine, id);
        }
    }

    /// A client that joins again has given up the partitions that it does not name as its own.
    pub(crate) fn join(&mut self, request: &JoinGroupRequest) {
        let session = Duration::from_millis(u64::try_from(request.session_timeout_ms).unwrap_or(0));
        self.enter(&request.group_id, request.group_instance_id.as_ref(), session);
        let metadata = request.protocols.first().map(|protocol| protocol.metadata.clone());
        let subscription = metadata.and_then(|metadata| decode_versioned(metadata).ok());
        let subscription: ConsumerProtocolSubscription = subscription.unwrap_or_default();
        let mut owned = SortedSet::new();
        for topic in &subscription.owned_partitions {
            for partition in &topic.partitions {
                owned.insert(TopicPartition::new(topic.topic.as_str(), *partition));
            }
        }
        self.keep(&owned);
    }

    /// Notes that the client reads no other partitions any more.
    pub(crate) fn keep(&mut self, kept: &SortedSet<TopicPartition>) {
        let assigned = self.consuming.assigned.iter();
        let partitions: Vec<_> = assigned.filter(|one| !kept.contains(*one)).cloned().collect();
        if partitions.is_empty() {
            return;
        }
        self.forget(&partitions);
        self.events.push(ClientEvent::Revoked { partitions }.into());
    }

    fn forget(&mut self, partitions: &[TopicPartition]) {
        self.consuming.assigned.retain(|one| !partitions.contains(one));
        self.consuming.positions.retain(|one, _| !partitions.contains(one));
    }

    pub(crate) fn synced(&mut self, generation: i32, response: SyncGroupResponse) {
        if response.error_code != 0 {
            return;
        }
        let assignment: ConsumerProtocolAssignment =
            decode_versioned(response.assignment).unwrap_or_default();
        let mut partitions = SortedSet::new();
        for topic in &assignment.assigned_partitions {
            for partition in &topic.partitions {
                partitions.insert(TopicPartition::new(topic.topic.as_str(), *partition));
            }
        }
        self.keep(&partitions);
        self.consuming.is_member = true;
        self.consuming.assigned = partitions.clone();
        let partitions = partitions.into_iter().collect();
        self.events.push(ClientEvent::Joined { generation, partitions }.into());
    }

    /// A member that its coordinator does not know any more has lost its partitions.
    pub(crate) fn beat(&mut self, response: &HeartbeatResponse) {
        use ResponseError::{FencedInstanceId, IllegalGeneration, UnknownMemberId};
        let code = ResponseError::try_from_code(response.error_code);
        let is_out = [UnknownMemberId, IllegalGeneration, FencedInstanceId];
        let Some(code) = code.filter(|code| is_out.contains(code)) else { return };
        self.lose(code);
    }

    pub(crate) fn lose(&mut self, code: ResponseError) {
        if !std::mem::take(&mut self.consuming.is_member) {
            return;
        }
        let partitions: Vec<TopicPartition> = self.consuming.assigned.iter().cloned().collect();
        self.forget(&partitions);
        if !partitions.is_empty() {
            self.events.push(ClientEvent::Lost { partitions }.into());
        }
        let reason = LeaveReason::Fenced(exception_of(code).into());
        self.events.push(ClientEvent::LeftGroup { reason }.into());
    }

    pub(crate) fn leave(&mut self, request: &LeaveGroupRequest) {
        let said = request.members.first().and_then(|member| member.reason.as_deref());
        let reason = match said {
            Some(said) if said.contains("poll timeout") => LeaveReason::PollTimeout,
            Some(said) if said.contains("unsubscribe") => LeaveReason::Unsubscribed,
            _ => LeaveReason::Closed,
        };
        self.keep(&SortedSet::new());
        self.consuming.is_member = false;
        self.events.push(ClientEvent::LeftGroup { reason }.into());
    }

    pub(crate) fn commit(&mut self, request: &OffsetCommitRequest) -> Commit {
        let mut offsets = Vec::new();
        for topic in &request.topics {
            let id = if topic.name.is_empty() {
                topic_id(&topic.unknown_tagged_fields)
            } else {
                topic.topic_id
            };
            for one in &topic.partitions {
                let partition = self.topics.partition(&topic.name, id, one.partition_index);
                let offset = Offset(one.committed_offset);
                offsets.extend(partition.map(|partition| OffsetReach { partition, offset }));
            }
        }
        // A client may commit where a reset has put it, before it fetches from there.
        for OffsetReach { partition, offset } in &offsets {
            let end = self.consuming.ends.get(partition);
            let is_reset = end.is_some_and(|(end, _)| end == offset);
            if is_reset && !self.consuming.positions.contains_key(partition) {
                self.consuming.move_to(partition, *offset, &mut self.events);
            }
        }
        let kind = CommitKind::Sync;
        self.events.push(ClientEvent::CommitInvoked { kind, offsets: offsets.clone() }.into());
        Commit { offsets }
    }

    pub(crate) fn committed(&mut self, commit: Commit, response: &OffsetCommitResponse) {
        let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let code = partitions.find_map(|one| ResponseError::try_from_code(one.error_code));
        let outcome = match code {
            None => Outcome::Ok,
            Some(code) => Outcome::Failed { error: exception_of(code).into() },
        };
        if code.is_none() {
            // A client that keeps a partition over a rebalance may go on from here without asking.
            let offsets = commit.offsets.iter().map(|it| (it.partition.clone(), it.offset));
            self.consuming.committed.extend(offsets);
        }
        self.events.push(commit.ended(outcome));
        if let Some(code @ (ResponseError::UnknownMemberId | ResponseError::FencedInstanceId)) =
            code
        {
            self.lose(code);
        }
    }

    pub(crate) fn committed_offsets(&mut self, response: &OffsetFetchResponse) {
        let mut found = Vec::new();
        for topic in &response.topics {
            for one in &topic.partitions {
                let partition = TopicPartition::new(topic.name.as_str(), one.partition_index);
                found.push((partition, one.committed_offset));
            }
        }
        for topic in response.groups.iter().flat_map(|group| &group.topics) {
            for one in &topic.partitions {
                let partition =
                    self.topics.partition(&topic.name, topic.topic_id, one.partition_index);
                found.extend(partition.map(|partition| (partition, one.committed_offset)));
            }
        }
        for (partition, offset) in found {
            // -1 stands for none.
            if offset >= 0 {
                self.consuming.committed.insert(partition, Offset(offset));
            } else {
                self.consuming.committed.remove(&partition);
            }
        }
    }

    pub(crate) fn list_offsets(&mut self, request: &ListOffsetsRequest) -> Vec<Reset> {
        let mut resets = Vec::new();
        for topic in &request.topics {
            for one in &topic.partitions {
                let to = match one.timestamp {
                    EARLIEST => PositionReason::ResetToEarliest,
                    LATEST => PositionReason::ResetToLatest,
                    _ => continue,
                };
                let partition = TopicPartition::new(topic.name.as_str(), one.partition_index);
                resets.push(Reset { partition, to });
            }
        }
        resets
    }

    pub(crate) fn offsets(&mut self, resets: &[Reset], response: &ListOffsetsResponse) {
        for topic in &response.topics {
            for one in &topic.partitions {
                let partition = TopicPartition::new(topic.name.as_str(), one.partition_index);
                let reset = resets.iter().find(|reset| reset.partition == partition);
                if let Some(reset) = reset.filter(|_| one.error_code == 0) {
                    self.consuming.ends.insert(partition, (Offset(one.offset), reset.to));
                }
            }
        }
    }

    /// Notes where a client goes on from another offset than the one behind its last records.
    pub(crate) fn fetch(&mut self, connection: u64, request: &FetchRequest) -> Fetch {
        let mut session = self.consuming.sessions.remove(&connection).unwrap_or_default();
        if request.session_epoch <= 0 {
            session.clear();
        }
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
        for (partition, offset) in &session {
            if self.consuming.positions.get(partition) != Some(offset) {
                self.consuming.move_to(partition, *offset, &mut self.events);
            }
        }
        self.consuming.sessions.insert(connection, session);
        let reads_committed = request.isolation_level == READ_COMMITTED;
        if reads_committed {
            self.written.note_read_committed(&self.machine);
        }
        Fetch { reads_committed }
    }

    pub(crate) fn fetched(&mut self, fetch: &Fetch, response: FetchResponse) {
        let mut records = Vec::new();
        for topic in response.responses {
            for data in topic.partitions {
                let partition =
                    self.topics.partition(&topic.topic, topic.topic_id, data.partition_index);
                let Some(partition) = partition else { continue };
                if data.error_code == ResponseError::OffsetOutOfRange.code() {
                    let position = self.consuming.positions.get(&partition).copied();
                    let position = position.unwrap_or_default();
                    let message = format!("position {position} of {partition}").into();
                    self.events
                        .push(ClientEvent::Error { name: OUT_OF_RANGE.into(), message }.into());
                }
                if failure(data.error_code).is_none() {
                    self.take_records(fetch, &partition, data, &mut records);
                }
            }
        }
        // An empty answer is an event only if it follows one with records.
        let was_busy = std::mem::replace(&mut self.consuming.is_busy, !records.is_empty());
        if was_busy || !records.is_empty() {
            self.events.push(ProgramEvent::Polled { records }.into());
        }
    }

    /// Takes the records that the client gives to its program: no markers, and no aborted ones if it reads committed ones.
    fn take_records(
        &mut self,
        fetch: &Fetch,
        partition: &TopicPartition,
        data: PartitionData,
        records: &mut Vec<Delivery>,
    ) {
        let Some(position) = self.consuming.positions.get(partition).copied() else { return };
        let aborted = data.aborted_transactions.filter(|_| fetch.reads_committed);
        let mut aborted = Aborted::new(aborted.unwrap_or_default());
        let mut next = position;
        for batch in Batches::new(data.records.unwrap_or_default()).flatten() {
            next = next.max(batch.header.next_offset());
            if aborted.hides(&batch) || batch.header.attributes.is_control() {
                continue;
            }
            let Ok(all) = batch.records() else { continue };
            for record in all.flatten().filter(|record| record.offset >= position) {
                let delivery = Delivery {
                    partition: partition.clone(),
                    offset: record.offset,
                    record: self.written.identify(partition, (&record).into()),
                };
                self.consuming.seen.add(delivery.clone(), record.key, record.value);
                records.push(delivery);
            }
        }
        self.consuming.positions.insert(partition.clone(), next);
    }
}

impl Consuming {
    fn move_to(&mut self, partition: &TopicPartition, offset: Offset, events: &mut Vec<EventKind>) {
        let why = self.reason(partition, offset);
        self.positions.insert(partition.clone(), offset);
        events.push(ClientEvent::PositionSet { partition: partition.clone(), offset, why }.into());
    }

    /// Returns why a client reads on from this offset, by what it asked for before.
    fn reason(&self, partition: &TopicPartition, offset: Offset) -> PositionReason {
        if self.committed.get(partition) == Some(&offset) {
            return PositionReason::Committed;
        }
        match self.ends.get(partition) {
            Some((end, to)) if *end == offset => *to,
            _ => PositionReason::Seek,
        }
    }
}

/// The aborted transactions of a fetched part of a log, as a consumer with `read_committed` follows them.
struct Aborted {
    /// The latest first.
    coming: Vec<AbortedTransaction>,
    /// Producers whose records are hidden now.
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
