//! The conversation of one machine's clients with all brokers.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use kafka_protocol::{messages::ApiKey, protocol::HeaderVersion};
use retrial_history::{Delivery, EventKind, Failure, Outcome, RecordId};
use retrial_protocol::message::{RequestHead, decode_request, decode_response};
use retrial_protocol::{ResponseError, codecs::Codec, exception::exception_of};
use rustc_hash::FxHashMap as HashMap;

use crate::consuming::{Commit, Consuming, Fetch, Reset};
use crate::producing::{Producing, Sending};
use crate::reconciling::Reconciling;
use crate::{Mention, Untraced, Written, frames::Frames, topics::Topics, transactions::Ending};

/// Turns the bytes of one machine's connections into events.
pub struct Wire {
    pub(crate) machine: Arc<str>,
    connections: BTreeMap<u64, Connection>,
    pub(crate) topics: Topics,
    pub(crate) written: Arc<Written>,
    pub(crate) producing: Producing,
    pub(crate) consuming: Consuming,
    pub(crate) reconciling: Reconciling,
    /// True from the first request of a transaction until its end.
    pub(crate) in_transaction: bool,
    /// The events that the bytes in hand have shown so far.
    pub(crate) events: Vec<EventKind>,
}

#[derive(Default)]
struct Connection {
    requests: Frames,
    responses: Frames,
    /// Requests without an answer, by their correlation id.
    waiting: HashMap<i32, Asked>,
}

struct Asked {
    version: i16,
    about: About,
}

/// The subject of a request, as far as its answer does not name it again.
pub(crate) enum About {
    Metadata,
    Produce(Vec<Sending>),
    Fetch(Fetch),
    Sync(i32),
    Heartbeat,
    ConsumerHeartbeat,
    Commit(Commit),
    Committed,
    Offsets(Vec<Reset>),
    ProducerId(Option<Arc<str>>),
    TransactionOffsets(Commit),
    TransactionEnd(Ending),
}

/// Reads an answer, and returns nothing for one that cannot be read: the client will say so itself.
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
    /// Makes the wire of a machine, whose name its records get. `written` has the records of all machines.
    pub fn new(machine: Arc<str>, written: Arc<Written>) -> Self {
        written.note_program();
        Wire {
            connections: BTreeMap::new(),
            topics: Topics::default(),
            written,
            machine,
            producing: Producing::default(),
            consuming: Consuming::default(),
            reconciling: Reconciling::default(),
            in_transaction: false,
            events: Vec::new(),
        }
    }

    /// Lets the wire report an error if the first group that the program joins is not this one.
    pub fn expect_group(&mut self, group: Option<Arc<str>>) {
        self.consuming.named_group = group;
    }

    /// Takes bytes that the program sent, and returns what it thereby did.
    pub fn sent(&mut self, connection: u64, bytes: &[u8]) -> Vec<EventKind> {
        self.producing.values.clear();
        self.connections.entry(connection).or_default().requests.add(bytes);
        while let Some(frame) =
            self.connections.get_mut(&connection).and_then(|it| it.requests.take())
        {
            self.request(connection, frame);
        }
        std::mem::take(&mut self.events)
    }

    /// Takes bytes that the program received, and returns what it thereby learnt.
    pub fn received(&mut self, connection: u64, bytes: &[u8]) -> Vec<EventKind> {
        self.connections.entry(connection).or_default().responses.add(bytes);
        while let Some(frame) =
            self.connections.get_mut(&connection).and_then(|it| it.responses.take())
        {
            self.response(connection, frame);
        }
        std::mem::take(&mut self.events)
    }

    /// Notes that a connection is closed or broken. Its unanswered requests have an unknown outcome.
    pub fn closed(&mut self, connection: u64) -> Vec<EventKind> {
        let mut events = Vec::new();
        let Some(connection) = self.connections.remove(&connection) else { return events };
        let mut waiting: Vec<(i32, Asked)> = connection.waiting.into_iter().collect();
        waiting.sort_by_key(|(correlation, _)| *correlation);
        for (_, asked) in waiting {
            let unknown = Outcome::Unknown { error: "DisconnectException".into() };
            match asked.about {
                About::Produce(sendings) => self.producing.broke_off(&sendings),
                About::Commit(commit) => events.push(commit.ended(unknown)),
                About::TransactionOffsets(commit) => events.push(commit.sent(unknown)),
                _ => {}
            }
        }
        events
    }

    /// Returns the received record that the program names, with which it has now worked.
    pub fn worked_on(&mut self, mention: Mention<'_>) -> Result<Delivery, Untraced> {
        self.consuming.seen.find(mention)
    }

    /// Returns the value of a record that the program has just sent, as text.
    pub fn value_of(&self, sent: &RecordId) -> Option<String> {
        let (_, value) = self.producing.values.iter().find(|(record, _)| record == sent)?;
        Some(String::from_utf8_lossy(value).into_owned())
    }

    /// Notes that the program has ended in good order, and returns what it leaves unfinished.
    pub fn ended(&mut self) -> Vec<EventKind> {
        self.producing.ended()
    }

    fn request(&mut self, connection: u64, mut frame: Bytes) {
        let Ok(head) = RequestHead::take(&mut frame) else { return };
        let Ok(key) = ApiKey::try_from(head.api_key) else { return };
        let Some(about) = self.about(connection, key, frame, head.version) else { return };
        if let Some(connection) = self.connections.get_mut(&connection) {
            let asked = Asked { version: head.version, about };
            connection.waiting.insert(head.correlation_id, asked);
        }
    }

    /// Reads a request. Returns `None` if its answer tells nothing, or if there will be none.
    fn about(&mut self, connection: u64, key: ApiKey, body: Bytes, version: i16) -> Option<About> {
        match key {
            ApiKey::Metadata => Some(About::Metadata),
            ApiKey::Produce => self.produce(&read(body, version)?),
            ApiKey::Fetch => Some(About::Fetch(self.fetch(connection, &read(body, version)?))),
            ApiKey::JoinGroup => {
                self.join(&read(body, version)?);
                None
            }
            ApiKey::SyncGroup => {
                let request: kafka_protocol::messages::SyncGroupRequest = read(body, version)?;
                Some(About::Sync(request.generation_id))
            }
            ApiKey::Heartbeat => Some(About::Heartbeat),
            ApiKey::ConsumerGroupHeartbeat => {
                self.consumer_heartbeat(&read(body, version)?).then_some(About::ConsumerHeartbeat)
            }
            ApiKey::LeaveGroup => {
                self.leave(&read(body, version)?);
                None
            }
            ApiKey::OffsetCommit => Some(About::Commit(self.commit(&read(body, version)?))),
            ApiKey::OffsetFetch => Some(About::Committed),
            ApiKey::ListOffsets => Some(About::Offsets(self.list_offsets(&read(body, version)?))),
            ApiKey::InitProducerId => {
                Some(About::ProducerId(self.producer_id(&read(body, version)?)))
            }
            ApiKey::AddPartitionsToTxn | ApiKey::AddOffsetsToTxn => {
                self.begin_transaction();
                None
            }
            ApiKey::TxnOffsetCommit => {
                let commit = self.transaction_offsets(&read(body, version)?);
                Some(About::TransactionOffsets(commit))
            }
            ApiKey::EndTxn => {
                let ending = self.end_transaction(&read(body, version)?);
                Some(About::TransactionEnd(ending))
            }
            _ => None,
        }
    }

    fn response(&mut self, connection: u64, frame: Bytes) {
        let Some(correlation) = frame.first_chunk().map(|id| i32::from_be_bytes(*id)) else {
            return;
        };
        let connection = self.connections.get_mut(&connection);
        let Some(asked) = connection.and_then(|it| it.waiting.remove(&correlation)) else { return };
        let answer = Answer { frame, correlation, version: asked.version };
        // An answer that cannot be read tells nothing.
        let _ = self.learn(asked.about, answer);
    }

    fn learn(&mut self, about: About, answer: Answer) -> Option<()> {
        match about {
            About::Metadata => {
                self.topics.learn(&answer.read()?);
                self.take_given();
            }
            About::Produce(sendings) => self.produced(sendings, &answer.read()?),
            About::Fetch(fetch) => self.fetched(&fetch, answer.read()?),
            About::Sync(generation) => self.synced(generation, answer.read()?),
            About::Heartbeat => self.beat(&answer.read()?),
            About::ConsumerHeartbeat => self.consumer_beat(answer.read()?),
            About::Commit(commit) => self.committed(commit, &answer.read()?),
            About::Committed => self.committed_offsets(&answer.read()?),
            About::Offsets(resets) => self.offsets(&resets, &answer.read()?),
            About::ProducerId(id) => self.got_producer_id(id, &answer.read()?),
            About::TransactionOffsets(it) => self.transaction_offsets_sent(it, &answer.read()?),
            About::TransactionEnd(ending) => self.transaction_ended(&ending, &answer.read()?),
        }
        Some(())
    }
}

/// Reads a request. One that cannot be read tells nothing, and the broker refuses it.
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
