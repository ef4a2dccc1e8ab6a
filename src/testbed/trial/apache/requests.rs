//! Reads from the requests of a node what Kafka's logs do not say: who commits offsets, who ends transactions, high
//! watermarks, and what a leader asks of the controller.

use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::messages::{
    AlterPartitionRequest, AlterPartitionResponse, ApiKey, EndTxnRequest, FetchResponse,
    InitProducerIdRequest, JoinGroupRequest, OffsetCommitRequest, ProduceRequest, ProduceResponse,
    TxnOffsetCommitRequest,
};
use retrial_env::Address;
use retrial_events::{DecisionReason, Event, LogChange, ReplicaChange, name_of};
use retrial_history::NodeName;
use retrial_protocol::{
    batch::Batches,
    later_versions::topic_id,
    message::{RequestHead, decode_request, decode_response},
};
use retrial_types::{BrokerId, Offset, SortedMap, TopicPartition};
use retrial_wire::Frames;
use uuid::Uuid;

use super::metadata::Metadata;

/// The conversations of a node on all of its connections.
pub struct Requests {
    connections: SortedMap<u64, Conversation>,
    /// The offsets that are on their way into the log.
    commits: Vec<Commit>,
    /// The last batches of each idempotent producer, by their first sequence numbers.
    numbered: SortedMap<Producer, Vec<i32>>,
    metadata: Metadata,
    /// The last request that ends the transaction of an id.
    ends: SortedMap<String, (Ticket, DecisionReason)>,
    /// The machine that has last joined a group under a `group.instance.id`.
    instances: SortedMap<(String, String), NodeName>,
}

struct Conversation {
    /// The machine at the other end.
    peer: NodeName,
    /// False if the node is the client itself.
    serves: bool,
    requests: Frames,
    responses: Frames,
    /// Requests without an answer, by their correlation id.
    waiting: SortedMap<i32, Asked>,
}

struct Asked {
    version: i16,
    question: Question,
}

enum Question {
    Fetch,
    Produce(Vec<Numbered>),
    AlterPartition,
    /// A request whose effect a coordinator writes into its log.
    ToCoordinator,
}

/// A request: its connection and its correlation id.
type Ticket = (u64, i32);

/// A partition, and the id and epoch of a producer that writes to it.
type Producer = (TopicPartition, i64, i16);

/// A batch of an idempotent producer.
struct Numbered {
    producer: Producer,
    base_sequence: i32,
    /// True if the node has got it before.
    is_again: bool,
}

impl Conversation {
    fn with(peer: &Address, serves: bool) -> Self {
        Conversation {
            peer: peer.host.as_str().into(),
            serves,
            requests: Frames::default(),
            responses: Frames::default(),
            waiting: SortedMap::new(),
        }
    }
}

/// A fact that a request or an answer shows.
#[derive(PartialEq, Debug)]
pub enum Shown {
    /// The leader's high watermark.
    HighWatermark(TopicPartition, Offset),
    /// Something that has happened on this node.
    Event(Event),
}

struct Commit {
    ticket: Ticket,
    client: Arc<str>,
    group: String,
    partition: TopicPartition,
    offset: Offset,
}

/// More commits than can be on their way. Those before them have lost their connections.
const MOST_COMMITS: usize = 10_000;

/// More batches than a producer sends again.
const MOST_NUMBERED: usize = 100;

impl Requests {
    pub fn new(metadata: Metadata) -> Self {
        Requests {
            connections: SortedMap::new(),
            commits: Vec::new(),
            numbered: SortedMap::new(),
            metadata,
            ends: SortedMap::new(),
            instances: SortedMap::new(),
        }
    }

    /// Returns the partition of a message that has the topic's name or, in newer versions, its id.
    fn partition(&self, name: &str, id: Uuid, number: i32) -> TopicPartition {
        let known = if name.is_empty() { self.metadata.topic_of(id) } else { None };
        TopicPartition::new(known.as_deref().unwrap_or(name), number)
    }

    /// Begins to read a connection that a client has opened.
    pub fn accepted(&mut self, connection: u64, from: &Address) {
        self.connections.insert(connection, Conversation::with(from, true));
    }

    /// Begins to read a connection that the node has opened itself, as a follower does.
    pub fn connected(&mut self, connection: u64, to: &Address) {
        self.connections.insert(connection, Conversation::with(to, false));
    }

    pub fn closed(&mut self, connection: u64) {
        self.connections.remove(&connection);
    }

    /// Reads what the node has sent, and returns the facts that it has told others.
    pub fn sent(&mut self, connection: u64, bytes: &[u8]) -> Vec<Shown> {
        match self.connections.get(&connection) {
            Some(Conversation { serves: true, .. }) => self.answers(connection, bytes),
            _ => self.questions(connection, bytes),
        }
    }

    /// Reads what the node has received, and returns the facts that it has learnt.
    pub fn received(&mut self, connection: u64, bytes: &[u8]) -> Vec<Shown> {
        match self.connections.get(&connection) {
            Some(Conversation { serves: false, .. }) => self.answers(connection, bytes),
            _ => self.questions(connection, bytes),
        }
    }

    fn questions(&mut self, connection: u64, bytes: &[u8]) -> Vec<Shown> {
        let Some(conversation) = self.connections.get_mut(&connection) else { return Vec::new() };
        conversation.requests.add(bytes);
        let frames: Vec<Bytes> = std::iter::from_fn(|| conversation.requests.take()).collect();
        // A request that cannot be read will be refused.
        frames.into_iter().filter_map(|frame| self.request(connection, frame)).flatten().collect()
    }

    fn answers(&mut self, connection: u64, bytes: &[u8]) -> Vec<Shown> {
        let mut shown = Vec::new();
        let Some(conversation) = self.connections.get_mut(&connection) else { return shown };
        conversation.responses.add(bytes);
        let leader = (!conversation.serves).then(|| conversation.peer.clone());
        let mut answers = Vec::new();
        while let Some(frame) = conversation.responses.take() {
            let Some(correlation) = frame.first_chunk().copied().map(i32::from_be_bytes) else {
                continue;
            };
            if let Some(asked) = conversation.waiting.remove(&correlation) {
                answers.push((frame, correlation, asked));
            }
        }
        for (frame, correlation, Asked { version, question }) in answers {
            let read = match question {
                Question::Fetch => decode_response(frame, correlation, version)
                    .map(|answer| self.fetched(&answer, leader.as_ref())),
                Question::Produce(batches) => decode_response(frame, correlation, version)
                    .map(|answer| self.produced(answer, &batches)),
                // Its effect is in the log by now, or it has none.
                Question::ToCoordinator => {
                    self.commits.retain(|commit| commit.ticket != (connection, correlation));
                    self.ends.retain(|_, (ticket, _)| *ticket != (connection, correlation));
                    continue;
                }
                Question::AlterPartition => {
                    decode_response(frame, correlation, version).map(|answer| self.altered(&answer))
                }
            };
            // The client will say itself that it cannot read an answer.
            shown.extend(read.unwrap_or_default());
        }
        shown
    }

    /// `leader` has sent the answer; `None` if this node has.
    fn fetched(&self, answer: &FetchResponse, leader: Option<&NodeName>) -> Vec<Shown> {
        let mut shown = Vec::new();
        for topic in &answer.responses {
            for one in &topic.partitions {
                let partition = self.partition(&topic.topic, topic.topic_id, one.partition_index);
                let epoch = one.diverging_epoch.epoch;
                match leader {
                    // The follower cuts its log first. Until then the high watermark says nothing of its records.
                    Some(leader) if epoch >= 0 => {
                        let end = Offset(one.diverging_epoch.end_offset);
                        let change = ReplicaChange::Diverged { leader: leader.clone(), epoch, end };
                        shown.push(Shown::Event(change.of(partition)));
                    }
                    _ => shown.push(Shown::HighWatermark(partition, Offset(one.high_watermark))),
                }
            }
        }
        shown
    }

    /// Returns the changes of ISRs for which this node asks.
    fn alters(&self, request: &AlterPartitionRequest) -> Vec<Shown> {
        let mut shown = Vec::new();
        for topic in &request.topics {
            for one in &topic.partitions {
                let partition = self.partition("", topic.topic_id, one.partition_index);
                // Version 3 has the epochs (KIP-903).
                let with_epochs = one.new_isr_with_epochs.iter().map(|member| &member.broker_id);
                let wanted: Vec<_> =
                    one.new_isr.iter().chain(with_epochs).map(|id| BrokerId(id.0)).collect();
                let isr = self.metadata.isr(&partition);
                let change = ReplicaChange::IsrChangeAsked {
                    joining: only_in(&wanted, &isr),
                    leaving: only_in(&isr, &wanted),
                };
                shown.push(Shown::Event(change.of(partition)));
            }
        }
        shown
    }

    fn altered(&self, answer: &AlterPartitionResponse) -> Vec<Shown> {
        let mut shown = Vec::new();
        for topic in &answer.topics {
            for one in &topic.partitions {
                let partition = self.partition("", topic.topic_id, one.partition_index);
                let change = match one.error_code {
                    0 => ReplicaChange::IsrConfirmed {
                        isr: one.isr.iter().map(|id| name_of(BrokerId(id.0))).collect(),
                        partition_epoch: one.partition_epoch,
                    },
                    _ => ReplicaChange::IsrChangeRefused,
                };
                shown.push(Shown::Event(change.of(partition)));
            }
        }
        shown
    }

    fn produced(&mut self, answer: ProduceResponse, batches: &[Numbered]) -> Vec<Shown> {
        let mut shown = Vec::new();
        for topic in answer.responses {
            for one in topic.partition_responses {
                let partition = self.partition(&topic.name, topic.topic_id, one.index);
                let Some(batch) = batches.iter().find(|batch| batch.producer.0 == partition) else {
                    continue;
                };
                let base_sequence = batch.base_sequence;
                if one.error_code != 0 {
                    // The leader did not take it, so the next attempt is the first again.
                    let before = self.numbered.entry(batch.producer.clone()).or_default();
                    before.retain(|sequence| *sequence != base_sequence);
                } else if batch.is_again {
                    let base_offset = Offset(one.base_offset);
                    let change = LogChange::Deduplicated { base_offset, base_sequence };
                    shown.push(Shown::Event(change.of(partition)));
                }
            }
        }
        shown
    }

    /// Returns the batches of a Produce request that have sequence numbers.
    fn numbered(&mut self, request: &ProduceRequest) -> Vec<Numbered> {
        let mut batches = Vec::new();
        for topic in &request.topic_data {
            for one in &topic.partition_data {
                let partition = self.partition(&topic.name, topic.topic_id, one.index);
                let records = one.records.clone().unwrap_or_default();
                for batch in Batches::new(records).flatten() {
                    let header = batch.header;
                    let base_sequence = header.base_sequence.0;
                    let producer =
                        (partition.clone(), header.producer_id.0, header.producer_epoch.0);
                    let before = self.numbered.entry(producer.clone()).or_default();
                    let is_again = base_sequence >= 0 && before.contains(&base_sequence);
                    before.push(base_sequence);
                    if before.len() > MOST_NUMBERED {
                        before.remove(0);
                    }
                    batches.push(Numbered { producer, base_sequence, is_again });
                }
            }
        }
        batches
    }

    fn request(&mut self, connection: u64, mut frame: Bytes) -> Option<Vec<Shown>> {
        let head = RequestHead::take(&mut frame).ok()?;
        let version = head.version;
        let conversation = self.connections.get(&connection)?;
        let mut shown = Vec::new();
        let question = match (ApiKey::try_from(head.api_key).ok()?, conversation.serves) {
            (ApiKey::Fetch, _) => Some(Question::Fetch),
            (ApiKey::AlterPartition, false) => {
                shown = self.alters(&decode_request(frame, version).ok()?);
                Some(Question::AlterPartition)
            }
            (ApiKey::Produce, true) => {
                let request: ProduceRequest = decode_request(frame, version).ok()?;
                let batches = self.numbered(&request);
                // Without acknowledgements there is no answer.
                (request.acks != 0 && !batches.is_empty()).then_some(Question::Produce(batches))
            }
            (key, true) => {
                let client = conversation.peer.clone();
                self.remember((connection, head.correlation_id), &client, key, frame, version)
            }
            (_, false) => None,
        };
        if let Some(question) = question {
            let conversation = self.connections.get_mut(&connection)?;
            conversation.waiting.insert(head.correlation_id, Asked { version, question });
        }
        Some(shown)
    }

    /// Remembers a client's request to a coordinator, until the log shows its effect.
    fn remember(
        &mut self,
        ticket: Ticket,
        client: &Arc<str>,
        key: ApiKey,
        frame: Bytes,
        version: i16,
    ) -> Option<Question> {
        match key {
            ApiKey::OffsetCommit => {
                let request: OffsetCommitRequest = decode_request(frame, version).ok()?;
                for topic in &request.topics {
                    for one in &topic.partitions {
                        let id = topic_id(&topic.unknown_tagged_fields);
                        let partition = self.partition(&topic.name, id, one.partition_index);
                        let offset = Offset(one.committed_offset);
                        self.commits(ticket, client, &request.group_id, partition, offset);
                    }
                }
            }
            ApiKey::TxnOffsetCommit => {
                let request: TxnOffsetCommitRequest = decode_request(frame, version).ok()?;
                for topic in &request.topics {
                    for one in &topic.partitions {
                        let partition =
                            TopicPartition::new(topic.name.as_str(), one.partition_index);
                        let offset = Offset(one.committed_offset);
                        self.commits(ticket, client, &request.group_id, partition, offset);
                    }
                }
            }
            ApiKey::EndTxn => {
                let request: EndTxnRequest = decode_request(frame, version).ok()?;
                self.ends
                    .insert(request.transactional_id.to_string(), (ticket, DecisionReason::Asked));
            }
            ApiKey::InitProducerId => {
                let request: InitProducerIdRequest = decode_request(frame, version).ok()?;
                let id = request.transactional_id?.to_string();
                self.ends.insert(id, (ticket, DecisionReason::Replaced));
            }
            ApiKey::JoinGroup => {
                let request: JoinGroupRequest = decode_request(frame, version).ok()?;
                let instance =
                    (request.group_id.to_string(), request.group_instance_id?.to_string());
                self.instances.insert(instance, Arc::clone(client));
            }
            _ => return None,
        }
        Some(Question::ToCoordinator)
    }

    fn commits(
        &mut self,
        ticket: Ticket,
        client: &Arc<str>,
        group: &str,
        partition: TopicPartition,
        offset: Offset,
    ) {
        if self.commits.len() == MOST_COMMITS {
            self.commits.remove(0);
        }
        let client = Arc::clone(client);
        self.commits.push(Commit { ticket, client, group: group.to_owned(), partition, offset });
    }

    /// Returns who has committed an offset that is in the log now.
    pub fn committer(
        &mut self,
        group: &str,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Option<Arc<str>> {
        let found = self.commits.iter().position(|commit| {
            commit.group == group && commit.partition == *partition && commit.offset == offset
        })?;
        Some(self.commits.remove(found).client)
    }

    /// Returns the machine that has last joined the group under this `group.instance.id`.
    pub fn instance(&self, group: &str, id: &str) -> Option<&NodeName> {
        self.instances.get(&(group.to_owned(), id.to_owned()))
    }

    /// Returns why the coordinator has decided to end a transaction: a request asked for it, or its time was over.
    pub fn reason(&mut self, transactional_id: &str) -> DecisionReason {
        self.ends.remove(transactional_id).map_or(DecisionReason::Timeout, |(_, reason)| reason)
    }
}

/// Returns the names of the brokers that are not among the others.
fn only_in(brokers: &[BrokerId], others: &[BrokerId]) -> Vec<NodeName> {
    brokers.iter().filter(|id| !others.contains(id)).map(|id| name_of(*id)).collect()
}
