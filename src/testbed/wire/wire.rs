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
    ClientEvent, EventKind, Failure, NodeName, OffsetReach, Outcome, ProgramEvent,
    TransactionResult,
};
use retrial_protocol::message::{RequestHead, decode_request, decode_response};
use retrial_protocol::{ResponseError, codecs::Codec, exception::exception_of};
use retrial_types::{SortedMap, SortedSet, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::consuming::{Fetch, Session};
use crate::membership::MemberAt;
use crate::offsets::{Commit, Lookup};
use crate::{Written, frames::Frames, seen::Seen, topics::Topics};
use crate::{producers::Producer, producing::Sending, readers::Reader, sends::Sends};

/// Turns the bytes of one process's connections into events, each with the name of its client.
pub struct Wire {
    pub(crate) machine: NodeName,
    /// Returns the time since the trial began.
    clock: Box<dyn Fn() -> Duration + Send>,
    connections: BTreeMap<u64, Connection>,
    pub(crate) sessions: HashMap<u64, Session>,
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
    waiting: BTreeMap<i32, Asked>,
}

/// The sender of a request.
pub(crate) struct Origin {
    pub connection: u64,
    /// Its `client.id`, which several clients of a process may share.
    pub client: Arc<str>,
    /// True if its client library is known to retry batches unchanged.
    pub keeps_batches: bool,
}

struct Asked {
    origin: Origin,
    version: i16,
    about: About,
}

/// The context of a request that its response does not repeat. A `usize` is the index of a producer, and an `i32` is a
/// generation.
pub(crate) enum About {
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
    TransactionOffsets(usize, Vec<OffsetReach>),
    TransactionEnd(usize, TransactionResult),
}

/// An undecoded response. A malformed one is ignored here, since the client reports that itself.
pub(crate) struct Answer {
    frame: Bytes,
    correlation: i32,
    version: i16,
}

impl Answer {
    pub(crate) fn read<M: Codec + HeaderVersion>(self) -> Option<M> {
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
        written.note_program();
        Wire {
            readers: vec![Reader::new(Arc::clone(&machine), None)],
            machine,
            clock: Box::new(clock),
            connections: BTreeMap::new(),
            sessions: HashMap::default(),
            topics: Topics::default(),
            written,
            producers: Vec::new(),
            sends: Sends::default(),
            ambiguous: SortedSet::new(),
            sequences: SortedMap::new(),
            transactions: 0,
            has_effects: false,
            seen: Seen::default(),
            events: Vec::new(),
        }
    }

    /// Sets the group that the scenario declares for the program. `has_effects` is true if [`Wire::processed`] will be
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
    pub fn connected(&mut self, connection: u64, to: &Address) {
        self.connections.entry(connection).or_default().broker = Some(to.clone());
    }

    /// Decodes bytes that the program sent, and returns the events that they imply.
    pub fn sent(&mut self, connection: u64, bytes: &[u8]) -> Vec<(NodeName, EventKind)> {
        self.connections.entry(connection).or_default().requests.add(bytes);
        while let Some(frame) =
            self.connections.get_mut(&connection).and_then(|it| it.requests.take())
        {
            self.request(connection, frame);
            self.collect();
        }
        std::mem::take(&mut self.events)
    }

    /// Decodes bytes that the program received, and returns the events that they imply.
    pub fn received(&mut self, connection: u64, bytes: &[u8]) -> Vec<(NodeName, EventKind)> {
        self.connections.entry(connection).or_default().responses.add(bytes);
        while let Some(frame) =
            self.connections.get_mut(&connection).and_then(|it| it.responses.take())
        {
            self.response(connection, frame);
            self.collect();
        }
        std::mem::take(&mut self.events)
    }

    /// Handles a closed or broken connection. Its requests in flight have an unknown outcome.
    pub fn closed(&mut self, connection: u64) -> Vec<(NodeName, EventKind)> {
        let Some(closed) = self.connections.remove(&connection) else { return Vec::new() };
        self.sessions.remove(&connection);
        self.producers.iter_mut().for_each(|producer| producer.disconnected(connection));
        for reader in &mut self.readers {
            reader.group_connections.remove(&connection);
            reader.fetch_connections.remove(&connection);
        }
        for asked in closed.waiting.into_values() {
            let outcome = Outcome::Unknown { error: "DisconnectException".into() };
            match asked.about {
                About::Produce(sendings) => {
                    sendings.iter().for_each(|it| self.fail(it, &"NetworkException".into()));
                }
                About::Commit(commit) => self.commit_ended(commit, outcome),
                About::TransactionOffsets(producer, offsets) => {
                    self.tell_of_producer(producer, ProgramEvent::OffsetsSent { offsets, outcome });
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
    pub fn ended(&mut self) -> Vec<(NodeName, EventKind)> {
        self.give_up_all(None);
        std::mem::take(&mut self.events)
    }

    pub(crate) fn now(&self) -> Duration {
        (self.clock)()
    }

    pub(crate) fn broker_of(&self, connection: u64) -> Option<&Address> {
        self.connections.get(&connection)?.broker.as_ref()
    }

    pub(crate) fn tell(&mut self, node: &NodeName, event: impl Into<EventKind>) {
        self.events.push((Arc::clone(node), event.into()));
    }

    /// Takes the events of all readers.
    fn collect(&mut self) {
        for reader in 0..self.readers.len() {
            for event in std::mem::take(&mut self.readers[reader].events) {
                if let Some(ClientEvent::Joined { .. } | ClientEvent::PositionSet { .. }) =
                    event.client()
                {
                    self.note_group(reader);
                }
                self.events.push((Arc::clone(&self.readers[reader].node), event));
            }
        }
    }

    fn request(&mut self, connection: u64, mut frame: Bytes) -> Option<()> {
        let head = RequestHead::take(&mut frame).ok()?;
        let key = ApiKey::try_from(head.api_key).ok()?;
        let origin = Origin {
            connection,
            client: head.client_id.as_deref().unwrap_or_default().into(),
            keeps_batches: self.connections.get(&connection)?.keeps_batches,
        };
        let about = self.about(&origin, key, frame, head.version)?;
        let asked = Asked { origin, version: head.version, about };
        self.connections.get_mut(&connection)?.waiting.insert(head.correlation_id, asked);
        Some(())
    }

    /// Handles a request. Returns `None` if there will be no response, or if the response is irrelevant.
    fn about(&mut self, origin: &Origin, key: ApiKey, body: Bytes, version: i16) -> Option<About> {
        match key {
            ApiKey::ApiVersions => {
                // Sarama re-encodes its records for a retry. So does kafkajs, which sends no software name.
                let name = read::<ApiVersionsRequest>(body, version)?.client_software_name;
                let connection = self.connections.get_mut(&origin.connection)?;
                connection.keeps_batches |= !name.is_empty() && !name.contains("sarama");
                None
            }
            ApiKey::SaslHandshake => {
                self.written.note_sasl(&self.machine);
                None
            }
            ApiKey::Metadata => Some(About::Metadata),
            ApiKey::CreateTopics => Some(About::CreateTopics(read(body, version)?)),
            ApiKey::Produce => self.produce(origin, &read(body, version)?),
            ApiKey::Fetch => Some(About::Fetch(self.fetch(origin, &read(body, version)?))),
            ApiKey::JoinGroup => self.join(origin, &read(body, version)?),
            ApiKey::SyncGroup => {
                let request: SyncGroupRequest = read(body, version)?;
                let member = self.member(&request.group_id, &request.member_id)?;
                Some(About::Sync(member, request.generation_id))
            }
            ApiKey::Heartbeat => {
                let request: HeartbeatRequest = read(body, version)?;
                let member = self.member(&request.group_id, &request.member_id)?;
                Some(About::Heartbeat(member, request.generation_id))
            }
            ApiKey::ConsumerGroupHeartbeat => {
                self.consumer_heartbeat(origin, &read(body, version)?)
            }
            ApiKey::LeaveGroup => {
                self.leave(&read(body, version)?);
                None
            }
            ApiKey::OffsetCommit => Some(self.commit(origin, &read(body, version)?)),
            ApiKey::OffsetFetch => Some(About::Committed(read(body, version)?)),
            ApiKey::ListOffsets => Some(About::Offsets(Wire::list_offsets(&read(body, version)?))),
            ApiKey::OffsetForLeaderEpoch => Some(About::EpochEnds),
            ApiKey::InitProducerId => self.producer_id(origin, &read(body, version)?),
            ApiKey::AddPartitionsToTxn => {
                let request: AddPartitionsToTxnRequest = read(body, version)?;
                self.in_transaction(origin, &request.v3_and_below_transactional_id);
                None
            }
            ApiKey::AddOffsetsToTxn => {
                let request: AddOffsetsToTxnRequest = read(body, version)?;
                self.in_transaction(origin, &request.transactional_id);
                None
            }
            ApiKey::TxnOffsetCommit => {
                Some(self.transaction_offsets(origin, &read(body, version)?))
            }
            ApiKey::EndTxn => Some(self.end_transaction(origin, &read(body, version)?)),
            _ => None,
        }
    }

    /// Handles a response, and ignores a malformed one.
    fn response(&mut self, connection: u64, frame: Bytes) -> Option<()> {
        let correlation = i32::from_be_bytes(*frame.first_chunk()?);
        let asked = self.connections.get_mut(&connection)?.waiting.remove(&correlation)?;
        let answer = Answer { frame, correlation, version: asked.version };
        let origin = &asked.origin;
        match asked.about {
            About::Metadata => {
                let response = answer.read()?;
                self.topics.learn(&response);
                self.written.note_metadata(&self.machine, &response);
                for reader in &mut self.readers {
                    (0..reader.members.len()).for_each(|it| reader.take_given(it, &self.topics));
                }
            }
            About::CreateTopics(request) => self.written.note_topics(&request, &answer.read()?),
            About::Produce(sendings) => self.produced(&sendings, &answer.read()?),
            About::Fetch(fetch) => self.fetched(origin, &fetch, answer.read()?),
            About::Join(member) => self.joined(member, answer.read()?),
            About::Sync(member, generation) => self.synced(member, generation, answer.read()?),
            About::Heartbeat(member, generation) => self.beat(member, generation, &answer.read()?),
            About::ConsumerHeartbeat(member) => self.consumer_beat(member, answer.read()?),
            About::Commit(commit) => self.committed(commit, &answer.read()?),
            About::Committed(request) => self.committed_offsets(origin, &request, &answer.read()?),
            About::Offsets(lookups) => self.offsets(origin, &lookups, &answer.read()?),
            About::EpochEnds => self.epoch_ends(origin, &answer.read()?),
            About::ProducerId(producer, id) => self.got_producer_id(producer, id, &answer.read()?),
            About::TransactionOffsets(producer, offsets) => {
                self.transaction_offsets_sent(producer, offsets, &answer.read()?);
            }
            About::TransactionEnd(producer, result) => {
                self.transaction_ended(producer, result, &answer.read()?);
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
