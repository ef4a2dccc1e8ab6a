//! Infers from a node's traffic what Kafka's logs do not record: which client committed an offset or ended a
//! transaction, high watermarks, votes, which leader it follows, rejections, and requested ISR changes.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use kafka_protocol::{
    messages::{
        AlterPartitionRequest, AlterPartitionResponse, ApiKey, BrokerHeartbeatRequest,
        DeleteRecordsResponse, EndTxnRequest, FetchRequest, FetchResponse, InitProducerIdRequest,
        JoinGroupRequest, OffsetCommitRequest, OffsetCommitResponse, ProduceRequest,
        ProduceResponse, ReadShareGroupStateRequest, TxnOffsetCommitRequest,
        TxnOffsetCommitResponse, VoteRequest, VoteResponse, fetch_request::FetchPartition,
    },
    protocol::HeaderVersion,
};
use retrial_env::Address;
use retrial_events::{BrokerEvent, DecisionReason, Event, LogChange, ReplicaChange, name_of};
use retrial_history::NodeName;
use retrial_protocol::{
    batch::Batches,
    codecs::Codec,
    later_versions::topic_id,
    message::{RequestHead, decode_request, decode_response},
};
use retrial_types::{BrokerId, Offset, SortedMap, TopicPartition, node_id};
use retrial_wire::Frames;

use super::{
    metadata::Metadata,
    refusals::{self, MarkerAnswer},
    share_messages::{self, ShareMessage, States, Ticket},
};

/// Decodes the traffic on all of a node's connections.
pub struct Requests {
    connections: SortedMap<u64, Conversation>,
    /// The offset commits that have been received but are not in the log yet.
    commits: Vec<Commit>,
    /// The base sequence numbers of each idempotent producer's recent batches.
    numbered: SortedMap<Producer, Vec<i32>>,
    metadata: Metadata,
    /// The latest request that may end a transaction, by transactional id.
    ends: SortedMap<String, (Ticket, DecisionReason)>,
    /// The machine that last joined each group with each `group.instance.id`.
    instances: SortedMap<(String, String), NodeName>,
    /// The node's last vote.
    vote: Option<Vote>,
}

struct Conversation {
    /// The machine at the other end.
    peer: NodeName,
    /// False if the node is the client on this connection.
    serves: bool,
    requests: Frames,
    responses: Frames,
    /// Requests in flight, by correlation id.
    waiting: SortedMap<i32, Asked>,
}

struct Asked {
    version: i16,
    question: Question,
}

enum Question {
    /// `is_own` is true if this node fetches.
    Fetch {
        is_own: bool,
    },
    Produce(Vec<Numbered>),
    DeleteRecords,
    AlterPartition,
    Vote(Vote),
    Markers,
    /// A request that may end a transaction.
    End,
    Commit {
        group: Arc<str>,
        is_transactional: bool,
    },
    ShareFetch,
    ShareAcknowledge,
    ReadShareState(Arc<str>),
    WriteShareState(States),
}

/// The context needed to decode a request's response, if that matters, and the facts that the request itself reveals.
type Read = (Option<Question>, Vec<Shown>);

/// An epoch of the quorum, and a candidate.
type Vote = (i32, BrokerId);

struct Answer {
    frame: Bytes,
    correlation: i32,
    version: i16,
}

impl Answer {
    fn read<M: Codec + HeaderVersion>(self) -> Option<M> {
        decode_response(self.frame, self.correlation, self.version).ok()
    }
}

/// A partition, and the id and epoch of a producer that writes to it.
type Producer = (TopicPartition, i64, i16);

/// A batch of an idempotent producer.
struct Numbered {
    producer: Producer,
    base_sequence: i32,
    /// True if the node has received it before.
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

/// A fact that a request or response reveals.
#[derive(PartialEq, Debug)]
pub enum Shown {
    /// The leader's high watermark.
    HighWatermark(TopicPartition, Offset),
    /// The start of this node's log.
    Start(TopicPartition, Offset),
    /// This node fetches from that leader, in that epoch.
    Follows(TopicPartition, NodeName, i32),
    /// That follower's log ends at this offset, in this epoch.
    Fetched(TopicPartition, NodeName, Offset, i32),
    /// This broker has recovered its logs, and wants to be unfenced.
    Ready,
    Marker(MarkerAnswer),
    Share(ShareMessage),
    /// An event on this node.
    Event(Event),
}

struct Commit {
    ticket: Ticket,
    client: Arc<str>,
    group: String,
    partition: TopicPartition,
    offset: Offset,
}

/// More commits than can be in flight. Older ones have lost their connections.
const MOST_COMMITS: usize = 10_000;

/// More batches than a producer can be retrying.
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
            vote: None,
        }
    }

    /// Starts decoding an inbound connection.
    pub fn accepted(&mut self, connection: u64, from: &Address) {
        self.connections.insert(connection, Conversation::with(from, true));
    }

    /// Starts decoding an outbound connection, such as a follower's.
    pub fn connected(&mut self, connection: u64, to: &Address) {
        self.connections.insert(connection, Conversation::with(to, false));
    }

    pub fn closed(&mut self, connection: u64) {
        self.connections.remove(&connection);
    }

    /// Decodes bytes that the node sent, and returns the facts that they reveal.
    pub fn sent(&mut self, connection: u64, bytes: &[u8]) -> Vec<Shown> {
        match self.connections.get(&connection) {
            Some(Conversation { serves: true, .. }) => self.answers(connection, bytes),
            _ => self.questions(connection, bytes),
        }
    }

    /// Decodes bytes that the node received, and returns the facts that they reveal.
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
        // A malformed request is ignored, since the broker rejects it.
        frames.into_iter().filter_map(|frame| self.request(connection, frame)).flatten().collect()
    }

    fn answers(&mut self, connection: u64, bytes: &[u8]) -> Vec<Shown> {
        let mut shown = Vec::new();
        let Some(conversation) = self.connections.get_mut(&connection) else { return shown };
        conversation.responses.add(bytes);
        let peer = conversation.peer.clone();
        let mut answers = Vec::new();
        while let Some(frame) = conversation.responses.take() {
            let Some(correlation) = frame.first_chunk().copied().map(i32::from_be_bytes) else {
                continue;
            };
            if let Some(asked) = conversation.waiting.remove(&correlation) {
                answers.push((frame, correlation, asked));
            }
        }
        for (frame, correlation, asked) in answers {
            // A malformed response is ignored, since the client reports it.
            let read = self.answer((connection, correlation), &peer, frame, asked);
            shown.extend(read.unwrap_or_default());
        }
        shown
    }

    fn answer(
        &mut self,
        ticket: Ticket,
        peer: &NodeName,
        frame: Bytes,
        Asked { version, question }: Asked,
    ) -> Option<Vec<Shown>> {
        let answer = Answer { frame, correlation: ticket.1, version };
        let metadata = &self.metadata;
        Some(match question {
            Question::Fetch { is_own } => self.fetched(&answer.read()?, is_own.then_some(peer)),
            Question::Produce(batches) => self.produced(answer.read()?, &batches),
            Question::DeleteRecords => deleted(&answer.read()?),
            Question::AlterPartition => self.altered(&answer.read()?),
            Question::Vote(vote) => {
                let topics = answer.read::<VoteResponse>()?.topics;
                let is_granted = topics.first()?.partitions.first()?.vote_granted;
                self.voted(Some(vote).filter(|_| is_granted))
            }
            Question::Markers => {
                refusals::of_markers(&answer.read()?).into_iter().map(Shown::Marker).collect()
            }
            // By now these two requests have either reached the log or had no effect.
            Question::End => {
                self.ends.retain(|_, (asked, _)| *asked != ticket);
                Vec::new()
            }
            Question::Commit { group, is_transactional } => {
                self.commits.retain(|commit| commit.ticket != ticket);
                let errors = commit_errors(answer, is_transactional)?.into_iter();
                vec![Shown::Event(refusals::of_commit(errors, peer.clone())?.of(group))]
            }
            Question::ShareFetch => {
                vec![Shown::Share(share_messages::fetched(ticket, &answer.read()?, metadata))]
            }
            Question::ShareAcknowledge => {
                vec![Shown::Share(ShareMessage::Answered(ticket, Vec::new(), Duration::ZERO))]
            }
            Question::ReadShareState(group) => {
                vec![Shown::Share(share_messages::read(group, &answer.read()?, metadata))]
            }
            Question::WriteShareState(changes) => {
                vec![Shown::Share(share_messages::written(changes, &answer.read()?, metadata))]
            }
        })
    }

    /// Returns the event of a vote, unless the node has only repeated its last one.
    fn voted(&mut self, vote: Option<Vote>) -> Vec<Shown> {
        let new = vote.filter(|vote| self.vote.replace(*vote) != Some(*vote));
        let voted = new.map(|(epoch, id)| BrokerEvent::Voted { epoch, candidate: name_of(id) });
        Vec::from_iter(voted.map(|voted| Shown::Event(Event::Broker(voted))))
    }

    /// Maps each partition of a Fetch request through `show`.
    fn fetches(
        &self,
        request: &FetchRequest,
        show: impl Fn(TopicPartition, &FetchPartition) -> Shown,
    ) -> Vec<Shown> {
        let mut shown = Vec::new();
        for topic in &request.topics {
            for one in &topic.partitions {
                let partition =
                    self.metadata.partition(&topic.topic, topic.topic_id, one.partition);
                shown.push(show(partition, one));
            }
        }
        shown
    }

    /// Returns the facts in a Fetch response. `leader` is its sender; `None` if this node sent it.
    fn fetched(&self, answer: &FetchResponse, leader: Option<&NodeName>) -> Vec<Shown> {
        let mut shown = Vec::new();
        for topic in &answer.responses {
            for one in &topic.partitions {
                let partition =
                    self.metadata.partition(&topic.topic, topic.topic_id, one.partition_index);
                let epoch = one.diverging_epoch.epoch;
                if leader.is_none() && one.error_code == 0 {
                    shown.push(Shown::Start(partition.clone(), Offset(one.log_start_offset)));
                }
                match leader {
                    // The follower must truncate first. Until then the high watermark says nothing about its records.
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

    /// Returns the ISR changes that this node requests.
    fn alters(&self, request: &AlterPartitionRequest) -> Vec<Shown> {
        let mut shown = Vec::new();
        for topic in &request.topics {
            for one in &topic.partitions {
                let partition = self.metadata.partition("", topic.topic_id, one.partition_index);
                // Version 3 adds broker epochs (KIP-903).
                let with_epochs = one.new_isr_with_epochs.iter().map(|member| &member.broker_id);
                let wanted: Vec<_> =
                    one.new_isr.iter().chain(with_epochs).map(|id| BrokerId(id.0)).collect();
                let isr = self.metadata.isr(&partition);
                let change = ReplicaChange::IsrChangeAsked {
                    joining: only_in(&wanted, &isr),
                    leaving: only_in(&isr, &wanted),
                    partition_epoch: one.partition_epoch,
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
                let partition = self.metadata.partition("", topic.topic_id, one.partition_index);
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
                let partition = self.metadata.partition(&topic.name, topic.topic_id, one.index);
                let refused = refusals::of_batch(one.error_code);
                shown.extend(refused.map(|change| Shown::Event(change.of(partition.clone()))));
                let Some(batch) = batches.iter().find(|batch| batch.producer.0 == partition) else {
                    continue;
                };
                let base_sequence = batch.base_sequence;
                if one.error_code != 0 {
                    // The leader rejected it, so the next attempt is not a duplicate.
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
                let partition = self.metadata.partition(&topic.name, topic.topic_id, one.index);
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
        let key = ApiKey::try_from(head.api_key).ok()?;
        let conversation = self.connections.get(&connection)?;
        let peer = conversation.peer.clone();
        let (question, shown) = match conversation.serves {
            true => self.is_asked((connection, head.correlation_id), peer, key, frame, version)?,
            false => self.asks(&peer, key, frame, version)?,
        };
        if let Some(question) = question {
            let conversation = self.connections.get_mut(&connection)?;
            conversation.waiting.insert(head.correlation_id, Asked { version, question });
        }
        Some(shown)
    }

    /// Decodes a request that this node sent.
    fn asks(&mut self, peer: &NodeName, key: ApiKey, frame: Bytes, version: i16) -> Option<Read> {
        Some(match key {
            ApiKey::Fetch => {
                let shown =
                    self.fetches(&decode_request(frame, version).ok()?, |partition, asked| {
                        Shown::Follows(partition, peer.clone(), asked.current_leader_epoch)
                    });
                (Some(Question::Fetch { is_own: true }), shown)
            }
            ApiKey::AlterPartition => {
                (Some(Question::AlterPartition), self.alters(&decode_request(frame, version).ok()?))
            }
            // A candidate has voted for itself.
            ApiKey::Vote => (None, self.voted(vote_of(&decode_request(frame, version).ok()?))),
            ApiKey::BrokerHeartbeat => {
                let request: BrokerHeartbeatRequest = decode_request(frame, version).ok()?;
                (None, Vec::from_iter((!request.want_fence).then_some(Shown::Ready)))
            }
            ApiKey::WriteTxnMarkers => (Some(Question::Markers), Vec::new()),
            ApiKey::ReadShareGroupState => {
                let request: ReadShareGroupStateRequest = decode_request(frame, version).ok()?;
                (Some(Question::ReadShareState(request.group_id.as_str().into())), Vec::new())
            }
            ApiKey::WriteShareGroupState => {
                let request = decode_request(frame, version).ok()?;
                let changes = share_messages::writes(&request, &self.metadata);
                (Some(Question::WriteShareState(changes)), Vec::new())
            }
            _ => return None,
        })
    }

    /// Decodes a request that this node received.
    fn is_asked(
        &mut self,
        ticket: Ticket,
        client: NodeName,
        key: ApiKey,
        frame: Bytes,
        version: i16,
    ) -> Option<Read> {
        let mut shown = Vec::new();
        let question = match key {
            ApiKey::Fetch => {
                if node_id(&client).is_some() {
                    shown =
                        self.fetches(&decode_request(frame, version).ok()?, |partition, asked| {
                            Shown::Fetched(
                                partition,
                                client.clone(),
                                Offset(asked.fetch_offset),
                                asked.last_fetched_epoch,
                            )
                        });
                }
                Question::Fetch { is_own: false }
            }
            ApiKey::DeleteRecords => Question::DeleteRecords,
            ApiKey::Vote => Question::Vote(vote_of(&decode_request(frame, version).ok()?)?),
            ApiKey::Produce => {
                let request: ProduceRequest = decode_request(frame, version).ok()?;
                let batches = self.numbered(&request);
                // With acks=0 there is no response.
                (request.acks != 0).then_some(Question::Produce(batches))?
            }
            ApiKey::ShareFetch => {
                let request = decode_request(frame, version).ok()?;
                let request = share_messages::fetch(request, client, &self.metadata);
                shown.push(Shown::Share(ShareMessage::Asked(ticket, request)));
                Question::ShareFetch
            }
            ApiKey::ShareAcknowledge => {
                let request = decode_request(frame, version).ok()?;
                let request = share_messages::acknowledge(request, client, &self.metadata);
                shown.push(Shown::Share(ShareMessage::Asked(ticket, request)));
                Question::ShareAcknowledge
            }
            _ => self.remember(ticket, &client, key, frame, version)?,
        };
        Some((Some(question), shown))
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
                        let partition =
                            self.metadata.partition(&topic.name, id, one.partition_index);
                        let offset = Offset(one.committed_offset);
                        self.commits(ticket, client, &request.group_id, partition, offset);
                    }
                }
                let group = request.group_id.as_str().into();
                Some(Question::Commit { group, is_transactional: false })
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
                let group = request.group_id.as_str().into();
                Some(Question::Commit { group, is_transactional: true })
            }
            ApiKey::EndTxn => {
                let request: EndTxnRequest = decode_request(frame, version).ok()?;
                self.ends
                    .insert(request.transactional_id.to_string(), (ticket, DecisionReason::Asked));
                Some(Question::End)
            }
            ApiKey::InitProducerId => {
                let request: InitProducerIdRequest = decode_request(frame, version).ok()?;
                let id = request.transactional_id?.to_string();
                self.ends.insert(id, (ticket, DecisionReason::Replaced));
                Some(Question::End)
            }
            ApiKey::JoinGroup => {
                let request: JoinGroupRequest = decode_request(frame, version).ok()?;
                let instance =
                    (request.group_id.to_string(), request.group_instance_id?.to_string());
                self.instances.insert(instance, Arc::clone(client));
                None
            }
            _ => None,
        }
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

    /// Returns the client that committed an offset which has just reached the log.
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

    /// Returns the machine that last joined the group with this `group.instance.id`.
    pub fn instance(&self, group: &str, id: &str) -> Option<&NodeName> {
        self.instances.get(&(group.to_owned(), id.to_owned()))
    }

    /// Returns why the coordinator decided to end a transaction: on a request, or on timeout.
    pub fn reason(&mut self, transactional_id: &str) -> DecisionReason {
        self.ends.remove(transactional_id).map_or(DecisionReason::Timeout, |(_, reason)| reason)
    }
}

/// Returns the vote that a candidate requests; `None` for a pre-vote (KIP-996).
fn vote_of(request: &VoteRequest) -> Option<Vote> {
    let asked = request.topics.first()?.partitions.first()?;
    (!asked.pre_vote).then_some((asked.replica_epoch, BrokerId(asked.replica_id.0)))
}

fn deleted(answer: &DeleteRecordsResponse) -> Vec<Shown> {
    let mut shown = Vec::new();
    for topic in &answer.topics {
        for one in topic.partitions.iter().filter(|one| one.error_code == 0) {
            let partition = TopicPartition::new(topic.name.as_str(), one.partition_index);
            shown.push(Shown::Start(partition, Offset(one.low_watermark)));
        }
    }
    shown
}

/// Returns the error code of each partition in a commit response.
fn commit_errors(answer: Answer, is_transactional: bool) -> Option<Vec<i16>> {
    if is_transactional {
        let topics = answer.read::<TxnOffsetCommitResponse>()?.topics.into_iter();
        return Some(topics.flat_map(|topic| topic.partitions).map(|one| one.error_code).collect());
    }
    let topics = answer.read::<OffsetCommitResponse>()?.topics.into_iter();
    Some(topics.flat_map(|topic| topic.partitions).map(|one| one.error_code).collect())
}

/// Returns the names of the `brokers` that are not in `others`.
fn only_in(brokers: &[BrokerId], others: &[BrokerId]) -> Vec<NodeName> {
    brokers.iter().filter(|id| !others.contains(id)).map(|id| name_of(*id)).collect()
}
