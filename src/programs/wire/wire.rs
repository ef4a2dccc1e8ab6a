//! Decodes the traffic between one machine's clients and all brokers.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, ApiKey, ApiVersionsRequest,
    CreateTopicsRequest, HeartbeatRequest, OffsetFetchRequest, SyncGroupRequest,
};
use kafka_protocol::protocol::HeaderVersion;
use retrial_env::Address;
use retrial_history::{
    ClientEvent, EventKind, Failure, NodeName, Outcome, PartitionOffset, ProgramEvent,
    TransactionResult,
};
use retrial_protocol::message::{RequestHead, decode_request, decode_response};
use retrial_protocol::{ResponseError, codecs::Codec, exception::exception_of};
use retrial_types::{SortedMap, SortedSet, TopicPartition};

use crate::consuming::{Fetch, Session};
use crate::membership::MemberAt;
use crate::offsets::{Commit, Lookup};
use crate::{Written, frames::Frames, seen::Seen, topics::Topics};
use crate::{producers::Producer, producing::Sending, readers::Reader, sends::Sends};

/// Turns the bytes of one process's connections into events, each with the name of its client.
pub struct Wire {
    pub(crate) machine: NodeName,
    /// Its number among all processes of the trial.
    pub(crate) process: u64,
    /// Returns the time since the trial began.
    pub(crate) clock: Box<dyn Fn() -> Duration + Send>,
    connections: BTreeMap<u64, Connection>,
    /// The fetch sessions by id, the least recently used first. A session outlives its connection.
    pub(crate) sessions: Vec<(i32, Session)>,
    pub(crate) topics: Topics,
    pub(crate) written: Arc<Written>,
    pub(crate) producers: Vec<Producer>,
    pub(crate) sends: Sends,
    /// The producers and topics whose sends are reported as uncertain.
    pub(crate) ambiguous: SortedSet<(NodeName, Arc<str>)>,
    /// The sequence number after the highest one that was sent, by producer id, epoch and partition.
    pub(crate) sequences: SortedMap<((i64, i16), TopicPartition), i32>,
    /// The number of transactions that have begun.
    pub(crate) transactions: u64,
    /// The first one is that of the scenario's group.
    pub(crate) readers: Vec<Reader>,
    /// True if the scenario declares the program's effects.
    pub(crate) has_effects: bool,
    /// Says of the topics in the scenario whether they are [tables](Wire::expect_tables).
    pub(crate) tables: SortedMap<String, bool>,
    /// The topics to which the process has sent records, each with whether it has read that back.
    pub(crate) sent_topics: SortedMap<Arc<str>, bool>,
    pub(crate) seen: Seen,
    /// The events inferred from the current bytes so far.
    pub(crate) events: Vec<(NodeName, EventKind)>,
}

#[derive(Default)]
struct Connection {
    broker: Option<Address>,
    /// See [`Origin::keeps_batches`].
    keeps_batches: bool,
    requests: Frames,
    responses: Frames,
    /// Requests without a response, by their correlation id.
    waiting: BTreeMap<i32, PendingRequest>,
}

/// The sender of a request.
pub(crate) struct Origin {
    pub connection: u64,
    /// Its `client.id`, which several clients of a process may share.
    pub client: Arc<str>,
    /// True if its client library is known to retry batches unchanged.
    pub keeps_batches: bool,
}

struct PendingRequest {
    origin: Origin,
    version: i16,
    context: RequestContext,
}

/// The context of a request that its response does not repeat. A `usize` is the index of a producer, and an `i32` is a
/// generation.
pub(crate) enum RequestContext {
    Metadata,
    CreateTopics(CreateTopicsRequest),
    Produce(Vec<Sending>),
    Fetch(Fetch),
    Join(MemberAt),
    Sync(MemberAt, i32),
    Heartbeat(MemberAt, i32),
    ConsumerHeartbeat(MemberAt),
    Commit(Commit),
    Committed(OffsetFetchRequest),
    Offsets(Vec<Lookup>),
    EpochEnds,
    ProducerId(usize, Arc<str>),
    TransactionOffsets(usize, Vec<PartitionOffset>),
    TransactionEnd(usize, TransactionResult),
}

/// An undecoded response. A malformed one is ignored here, since the client reports that itself.
pub(crate) struct EncodedResponse {
    frame: Bytes,
    correlation: i32,
    version: i16,
}

impl EncodedResponse {
    pub(crate) fn decode<M: Codec + HeaderVersion>(self) -> Option<M> {
        decode_response(self.frame, self.correlation, self.version).ok()
    }
}

impl Wire {
    /// Creates the decoder for one process of a machine. `written` is shared by all machines, and `clock` returns the
    /// time since the trial began.
    pub fn new(
        machine: NodeName,
        written: Arc<Written>,
        clock: impl Fn() -> Duration + Send + 'static,
    ) -> Self {
        Wire {
            process: written.record_process(),
            readers: vec![Reader::new(Arc::clone(&machine), None)],
            machine,
            clock: Box::new(clock),
            connections: BTreeMap::new(),
            sessions: Vec::new(),
            topics: Topics::default(),
            written,
            producers: Vec::new(),
            sends: Sends::default(),
            ambiguous: SortedSet::new(),
            sequences: SortedMap::new(),
            transactions: 0,
            has_effects: false,
            tables: SortedMap::new(),
            sent_topics: SortedMap::new(),
            seen: Seen::default(),
            events: Vec::new(),
        }
    }

    /// Sets the group that the scenario declares for the program. `has_effects` is true if [`Wire::on_processed`] will be
    /// called.
    pub fn expect_group(&mut self, group: Option<Arc<str>>, has_effects: bool) {
        self.readers[0].group = group;
        self.has_effects = has_effects;
    }

    /// Declares whether the program's records all differ, so that equal ones are copies of one record.
    pub fn expect_unique_records(&mut self, are_unique: bool) {
        self.sends.are_unique = are_unique;
    }

    /// Records the broker address of a new connection.
    pub fn on_connect(&mut self, connection: u64, to: &Address) {
        self.connections.entry(connection).or_default().broker = Some(to.clone());
    }

    /// Decodes bytes that the program sent, and returns the events that they imply.
    pub fn on_send(&mut self, connection: u64, bytes: &[u8]) -> Vec<(NodeName, EventKind)> {
        self.connections.entry(connection).or_default().requests.add(bytes);
        while let Some(frame) =
            self.connections.get_mut(&connection).and_then(|it| it.requests.take())
        {
            self.on_request(connection, frame);
            self.collect();
        }
        std::mem::take(&mut self.events)
    }

    /// Decodes bytes that the program received, and returns the events that they imply.
    pub fn on_receive(&mut self, connection: u64, bytes: &[u8]) -> Vec<(NodeName, EventKind)> {
        self.connections.entry(connection).or_default().responses.add(bytes);
        while let Some(frame) =
            self.connections.get_mut(&connection).and_then(|it| it.responses.take())
        {
            self.on_response(connection, frame);
            self.collect();
        }
        std::mem::take(&mut self.events)
    }

    /// Handles a closed or broken connection. Its requests in flight have an unknown outcome.
    pub fn on_disconnect(&mut self, connection: u64) -> Vec<(NodeName, EventKind)> {
        let Some(closed) = self.connections.remove(&connection) else { return Vec::new() };
        self.producers.iter_mut().for_each(|producer| producer.on_disconnect(connection));
        for reader in &mut self.readers {
            reader.group_connections.remove(&connection);
            reader.fetch_connections.remove(&connection);
        }
        for pending in closed.waiting.into_values() {
            let outcome = Outcome::Unknown { error: "DisconnectException".into() };
            match pending.context {
                RequestContext::Produce(sendings) => {
                    sendings.iter().for_each(|it| self.fail(it, &"NetworkException".into()));
                }
                RequestContext::Commit(commit) => self.end_commit(commit, outcome),
                RequestContext::TransactionOffsets(producer, offsets) => {
                    self.emit_for_producer(
                        producer,
                        ProgramEvent::OffsetsSent { offsets, outcome },
                    );
                }
                _ => {}
            }
        }
        self.collect();
        std::mem::take(&mut self.events)
    }

    /// Returns the contents of the records in the events since the last call.
    pub fn take_seen(&mut self) -> Seen {
        std::mem::take(&mut self.seen)
    }

    /// Handles a graceful exit of the program, and returns the events that end its outstanding sends.
    pub fn on_exit(&mut self) -> Vec<(NodeName, EventKind)> {
        self.abandon_all(None);
        std::mem::take(&mut self.events)
    }

    pub(crate) fn now(&self) -> Duration {
        (self.clock)()
    }

    pub(crate) fn broker_of(&self, connection: u64) -> Option<&Address> {
        self.connections.get(&connection)?.broker.as_ref()
    }

    pub(crate) fn emit(&mut self, node: &NodeName, event: impl Into<EventKind>) {
        self.events.push((Arc::clone(node), event.into()));
    }

    /// Takes the events of all readers.
    fn collect(&mut self) {
        for reader in 0..self.readers.len() {
            for event in std::mem::take(&mut self.readers[reader].events) {
                if let Some(ClientEvent::Joined { .. } | ClientEvent::PositionSet { .. }) =
                    event.client()
                {
                    self.record_group(reader);
                }
                self.events.push((Arc::clone(&self.readers[reader].node), event));
            }
        }
    }

    fn on_request(&mut self, connection: u64, mut frame: Bytes) -> Option<()> {
        let head = RequestHead::take(&mut frame).ok()?;
        let key = ApiKey::try_from(head.api_key).ok()?;
        if head.version < key.valid_versions().min {
            self.written.record_obsolete(format!("{key:?} v{}", head.version));
        }
        let origin = Origin {
            connection,
            client: head.client_id.as_deref().unwrap_or_default().into(),
            keeps_batches: self.connections.get(&connection)?.keeps_batches,
        };
        let context = self.decode_context(&origin, key, frame, head.version)?;
        let pending = PendingRequest { origin, version: head.version, context };
        self.connections.get_mut(&connection)?.waiting.insert(head.correlation_id, pending);
        Some(())
    }

    /// Handles a request. Returns `None` if there will be no response, or if the response is irrelevant.
    fn decode_context(
        &mut self,
        origin: &Origin,
        key: ApiKey,
        body: Bytes,
        version: i16,
    ) -> Option<RequestContext> {
        match key {
            ApiKey::ApiVersions => {
                // Sarama re-encodes its records for a retry. So does kafkajs, which sends no software name.
                let name = read::<ApiVersionsRequest>(body, version)?.client_software_name;
                let connection = self.connections.get_mut(&origin.connection)?;
                connection.keeps_batches |= !name.is_empty() && !name.contains("sarama");
                None
            }
            ApiKey::SaslHandshake => {
                self.written.record_sasl(&self.machine);
                None
            }
            ApiKey::Metadata => {
                // A null array, which is compact from version 9 on. Version 0 has an empty one instead.
                let all: &[u8] = match version {
                    0 => &[0; 4],
                    1..9 => &[0xff],
                    _ => &[0],
                };
                if body.starts_with(all) {
                    self.written.record_listing();
                }
                Some(RequestContext::Metadata)
            }
            ApiKey::CreateTopics => Some(RequestContext::CreateTopics(read(body, version)?)),
            ApiKey::DeleteRecords => {
                self.written.record_purge(&read(body, version)?);
                None
            }
            ApiKey::Produce => self.on_produce_request(origin, &read(body, version)?),
            ApiKey::Fetch => {
                Some(RequestContext::Fetch(self.on_fetch_request(origin, &read(body, version)?)))
            }
            ApiKey::JoinGroup => self.on_join_group_request(origin, &read(body, version)?),
            ApiKey::SyncGroup => {
                let request: SyncGroupRequest = read(body, version)?;
                let member = self.member(&request.group_id, &request.member_id)?;
                Some(RequestContext::Sync(member, request.generation_id))
            }
            ApiKey::Heartbeat => {
                let request: HeartbeatRequest = read(body, version)?;
                let member = self.member(&request.group_id, &request.member_id)?;
                Some(RequestContext::Heartbeat(member, request.generation_id))
            }
            ApiKey::ConsumerGroupHeartbeat => {
                self.on_consumer_heartbeat_request(origin, &read(body, version)?)
            }
            ApiKey::LeaveGroup => {
                self.on_leave_group_request(&read(body, version)?);
                None
            }
            ApiKey::OffsetCommit => {
                Some(self.on_offset_commit_request(origin, &read(body, version)?))
            }
            ApiKey::OffsetFetch => Some(RequestContext::Committed(read(body, version)?)),
            ApiKey::ListOffsets => {
                Some(RequestContext::Offsets(Wire::list_offsets(&read(body, version)?)))
            }
            ApiKey::OffsetForLeaderEpoch => Some(RequestContext::EpochEnds),
            ApiKey::InitProducerId => {
                self.on_init_producer_id_request(origin, &read(body, version)?)
            }
            ApiKey::AddPartitionsToTxn => {
                let request: AddPartitionsToTxnRequest = read(body, version)?;
                self.join_transaction(origin, &request.v3_and_below_transactional_id);
                None
            }
            ApiKey::AddOffsetsToTxn => {
                let request: AddOffsetsToTxnRequest = read(body, version)?;
                self.join_transaction(origin, &request.transactional_id);
                None
            }
            ApiKey::TxnOffsetCommit => {
                Some(self.on_txn_offset_commit_request(origin, &read(body, version)?))
            }
            ApiKey::EndTxn => Some(self.on_end_txn_request(origin, &read(body, version)?)),
            _ => None,
        }
    }

    /// Handles a response, and ignores a malformed one.
    fn on_response(&mut self, connection: u64, frame: Bytes) -> Option<()> {
        let correlation = i32::from_be_bytes(*frame.first_chunk()?);
        let pending = self.connections.get_mut(&connection)?.waiting.remove(&correlation)?;
        let encoded = EncodedResponse { frame, correlation, version: pending.version };
        let origin = &pending.origin;
        match pending.context {
            RequestContext::Metadata => {
                let response = encoded.decode()?;
                self.topics.learn(&response);
                self.written.record_metadata(&self.machine, &response);
                for reader in &mut self.readers {
                    (0..reader.members.len())
                        .for_each(|it| reader.apply_assignment(it, &self.topics));
                }
            }
            RequestContext::CreateTopics(request) => {
                self.written.record_topics(&request, &encoded.decode()?)
            }
            RequestContext::Produce(sendings) => {
                self.on_produce_response(&sendings, &encoded.decode()?)
            }
            RequestContext::Fetch(fetch) => {
                self.on_fetch_response(origin, &fetch, encoded.decode()?)
            }
            RequestContext::Join(member) => self.on_join_group_response(member, encoded.decode()?),
            RequestContext::Sync(member, generation) => {
                self.on_sync_group_response(member, generation, encoded.decode()?)
            }
            RequestContext::Heartbeat(member, generation) => {
                self.on_heartbeat_response(member, generation, &encoded.decode()?)
            }
            RequestContext::ConsumerHeartbeat(member) => {
                self.on_consumer_heartbeat_response(member, encoded.decode()?)
            }
            RequestContext::Commit(commit) => {
                self.on_offset_commit_response(commit, &encoded.decode()?)
            }
            RequestContext::Committed(request) => {
                self.on_offset_fetch_response(origin, &request, &encoded.decode()?)
            }
            RequestContext::Offsets(lookups) => {
                self.on_list_offsets_response(origin, &lookups, &encoded.decode()?)
            }
            RequestContext::EpochEnds => self.on_epoch_end_response(origin, &encoded.decode()?),
            RequestContext::ProducerId(producer, id) => {
                self.on_init_producer_id_response(producer, id, &encoded.decode()?)
            }
            RequestContext::TransactionOffsets(producer, offsets) => {
                self.on_txn_offset_commit_response(producer, offsets, &encoded.decode()?);
            }
            RequestContext::TransactionEnd(producer, result) => {
                self.on_end_txn_response(producer, result, &encoded.decode()?);
            }
        }
        Some(())
    }
}

/// Decodes a request. A malformed one is ignored, since the broker rejects it.
fn read<M: Codec>(body: Bytes, version: i16) -> Option<M> {
    decode_request(body, version).ok()
}

/// Returns the failure that an error code means; `None` for success.
pub(crate) fn failure(code: i16) -> Option<Failure> {
    ResponseError::try_from_code(code).map(|code| exception_of(code).into())
}

/// Returns the outcome that an error code means.
pub(crate) fn outcome(code: i16) -> Outcome {
    failure(code).map_or(Outcome::Ok, |error| Outcome::Failed { error })
}
