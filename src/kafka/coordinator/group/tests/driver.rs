//! Runs a script against a coordinator and writes a transcript.
//!
//! Clients remember their member id and generation as real ones do. A commit with `producer=7` is part of that
//! producer's transaction, which `end 7 commit` or `end 7 abort` ends.

use std::convert::Infallible;

use kafka_protocol::{
    messages::{
        ConsumerProtocolAssignment, ConsumerProtocolSubscription,
        consumer_protocol_assignment::TopicPartition as AssignedTopic,
        consumer_protocol_subscription::TopicPartition as OwnedTopic,
        offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic},
        offset_fetch_request::OffsetFetchRequestTopics,
        txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic},
    },
    protocol::Encodable,
};

use retrial_config::MigrationPolicy;

use super::*;
use super::{
    super::{GroupConfig, config::ConsumerGroupConfig, consumer::Assignor},
    consumers::Consumer,
    show::Names,
};
use crate::tests::Kind;

pub fn config() -> GroupConfig {
    GroupConfig {
        min_session_timeout: Duration::from_secs(6),
        max_session_timeout: Duration::from_secs(1800),
        initial_rebalance_delay: Duration::from_secs(3),
        max_size: 3,
        offset_metadata_max_bytes: 8,
        commit_timeout: Duration::from_secs(5),
        offsets_retention: Duration::from_secs(3600),
        retention_check_interval: Duration::from_secs(600),
        share: crate::share::tests::config(),
        consumer: ConsumerGroupConfig {
            assignors: Assignor::ALL.to_vec(),
            assignment_interval: Duration::ZERO,
            heartbeat_interval: Duration::from_secs(5),
            session_timeout: Duration::from_secs(45),
            max_size: 3,
            pattern_refresh_interval: Duration::from_secs(600),
            migration: MigrationPolicy::Bidirectional,
        },
        policy: Default::default(),
    }
}

pub fn coordinator() -> Driver {
    Driver::new(config())
}

#[derive(Default)]
struct Client {
    member_id: StrBytes,
    generation: i32,
}

pub type Driver = crate::tests::Driver<Groups>;

/// The clients of a group coordinator, and what its broker knows.
pub struct Groups {
    config: GroupConfig,
    clients: SortedMap<String, Client>,
    pub consumers: SortedMap<String, Consumer>,
    pub image: Arc<Image>,
}

impl Kind for Groups {
    type Coordinator = GroupCoordinator;

    fn coordinator(&self) -> GroupCoordinator {
        GroupCoordinator::new(self.config.clone())
    }

    fn on_response(&mut self, who: &str, response: &GroupResponse) -> String {
        self.learn(who, response);
        Names.response(response)
    }

    fn appended(content: &Content) -> Vec<String> {
        Names.content(content)
    }

    fn observed(event: &Event) -> String {
        Names.event(event)
    }

    fn ordered(&mut self, never: Infallible) -> String {
        match never {}
    }

    fn play(driver: &mut Driver, input: &Input<'_>) {
        let Input { verb, names, options, .. } = input;
        match *verb {
            "join" => driver.join(names[0], options),
            "sync" => driver.sync(names[0], options),
            "beat" => driver.beat(names[0], options),
            "leave" => driver.leave(names, options),
            "commit" => driver.commit(names[0], options),
            "end" => driver.end(names[0], names[1]),
            "fetch" => driver.fetch(options),
            "delete" => driver.delete(names),
            "delete-offset" => driver.delete_offset(names[0]),
            "delete-partition" => {
                let deleted = [partition(names[0])];
                driver.handle(GroupCoordinator::handle_partitions_deleted, &deleted[..]);
            }
            "restart" => driver.restart(options),
            "describe" => {
                driver.transcript.push(Names.described(&driver.coordinator.describe("g")))
            }
            "share" => driver.share(names[0], options),
            "stated" => driver.stated(names),
            _ => driver.play_for_consumers(input),
        }
    }
}

impl Groups {
    /// Updates the client's state from a response.
    fn learn(&mut self, who: &str, response: &GroupResponse) {
        if let GroupResponse::ConsumerHeartbeat(beat) = response {
            return self.learn_assignment(who, beat);
        }
        let client = self.clients.entry(who.to_owned()).or_default();
        if let GroupResponse::Join(join) = response {
            let required = ResponseError::MemberIdRequired.code();
            if join.error_code == 0 || join.error_code == required {
                client.member_id = join.member_id.clone();
                client.generation = join.generation_id;
            } else if join.error_code == ResponseError::UnknownMemberId.code() {
                *client = Client::default();
            }
        }
    }
}

impl Driver {
    pub fn new(config: GroupConfig) -> Self {
        let (clients, consumers, image) = Default::default();
        Driver::of(Groups { config, clients, consumers, image })
    }

    fn client(&mut self, who: &str, options: &Options<'_>) -> (StrBytes, i32, Option<StrBytes>) {
        let client = self.kind.clients.entry(who.to_owned()).or_default();
        let member = options.get("id").map_or(client.member_id.clone(), |id| Names.long(id));
        let generation = options.number("generation", client.generation);
        (member, generation, options.get("instance").map(text))
    }

    fn join(&mut self, who: &str, options: &Options<'_>) {
        let (member, _, instance) = self.client(who, options);
        let topics = options.get("topics").unwrap_or("t");
        let protocol = |name: &str| {
            JoinGroupRequestProtocol::default()
                .with_name(text(name))
                .with_metadata(subscription_with(topics, options.get("owns")))
        };
        let names = options.get("protocols").unwrap_or("range").split(',');
        let body = JoinGroupRequest::default()
            .with_group_id(text(options.get("group").unwrap_or("g")).into())
            .with_session_timeout_ms(options.number("session", 10_000))
            .with_rebalance_timeout_ms(options.number("rebalance", 60_000))
            .with_member_id(member)
            .with_group_instance_id(instance)
            .with_protocol_type(text(options.get("type").unwrap_or("consumer")))
            .with_protocols(names.filter(|name| !name.is_empty()).map(protocol).collect())
            .with_reason(options.get("reason").map(text));
        let request = self.new_request(who, body, options.number("v", 9));
        let new_member = Uuid::from_u128(u128::from(self.next));
        self.with(|coordinator, now, effects| {
            coordinator.handle_join_group(now, request, new_member, effects);
        });
    }

    /// Sends SyncGroup. `a=t-0,t-1` is an assignment; the other options are as elsewhere.
    fn sync(&mut self, who: &str, options: &Options<'_>) {
        let (member, generation, instance) = self.client(who, options);
        let mut assignments = Vec::new();
        for (name, partitions) in &options.0 {
            if let Some(client) = self.kind.clients.get(*name) {
                assignments.push(
                    SyncGroupRequestAssignment::default()
                        .with_member_id(client.member_id.clone())
                        .with_assignment(assignment(partitions)),
                );
            }
        }
        let body = SyncGroupRequest::default()
            .with_group_id(text("g").into())
            .with_generation_id(generation)
            .with_member_id(member)
            .with_group_instance_id(instance)
            .with_protocol_type(options.get("type").map(text))
            .with_protocol_name(options.get("protocol").map(text))
            .with_assignments(assignments);
        let request = self.new_request(who, body, 5);
        self.handle(GroupCoordinator::handle_sync_group, request);
    }

    fn beat(&mut self, who: &str, options: &Options<'_>) {
        let (member, generation, instance) = self.client(who, options);
        let body = HeartbeatRequest::default()
            .with_group_id(text("g").into())
            .with_generation_id(generation)
            .with_member_id(member)
            .with_group_instance_id(instance);
        let request = self.new_request(who, body, 4);
        self.handle(GroupCoordinator::handle_heartbeat, request);
    }

    fn leave(&mut self, who: &[&str], options: &Options<'_>) {
        let mut members = Vec::new();
        for name in who {
            let (member, _, instance) = self.client(name, options);
            let leaving = MemberIdentity::default().with_member_id(member);
            members.push(leaving.with_group_instance_id(instance));
        }
        let alone = members[0].member_id.clone();
        let version = options.number("v", 5);
        let mut body = LeaveGroupRequest::default().with_group_id(text("g").into());
        if version < 3 {
            body.member_id = alone;
        } else {
            body.members = members;
        }
        let request = self.new_request(who[0], body, version);
        self.handle(GroupCoordinator::handle_leave_group, request);
    }

    /// Sends OffsetCommit; `t-0=5` is an offset.
    fn commit(&mut self, who: &str, options: &Options<'_>) {
        let (member, generation, instance) = match who {
            "outside" => (StrBytes::default(), -1, None),
            _ if self.kind.consumers.contains_key(who) => {
                let epoch = options.number("epoch", self.kind.consumers[who].epoch);
                (text(who), epoch, None)
            }
            _ => self.client(who, options),
        };
        let mut topics = Vec::new();
        for (name, offset) in &options.0 {
            let Ok(partition) = TopicPartition::try_from((*name).to_owned()) else { continue };
            let committed = OffsetCommitRequestPartition::default()
                .with_partition_index(partition.partition)
                .with_committed_offset(offset.parse().unwrap())
                .with_committed_metadata(options.get("metadata").map(text));
            topics.push(
                OffsetCommitRequestTopic::default()
                    .with_name(text(partition.topic.as_str()).into())
                    .with_partitions(vec![committed]),
            );
        }
        let body = OffsetCommitRequest::default()
            .with_group_id(text("g").into())
            .with_generation_id_or_member_epoch(generation)
            .with_member_id(member)
            .with_group_instance_id(instance)
            .with_topics(topics);
        if let Some(producer) = options.get("producer") {
            let request = self.new_request(who, in_transaction(body, producer.parse().unwrap()), 5);
            return self.handle(GroupCoordinator::handle_txn_offset_commit, request);
        }
        let request = self.new_request(who, body, options.number("v", 8));
        self.handle(GroupCoordinator::handle_offset_commit, request);
    }

    /// Ends a producer's transaction, as the transaction coordinator does.
    fn end(&mut self, id: &str, result: &str) {
        let token = self.new_request("coordinator", (), 0).token;
        let (producer, marker) = marker(id.parse().unwrap(), result);
        self.with(|coordinator, now, effects| {
            coordinator.handle_end_transaction(now, token, producer, marker, effects);
        });
    }

    /// Fetches all offsets of the group, or those of `of=t-0,t-1`.
    fn fetch(&mut self, options: &Options<'_>) {
        let topics = options.get("of").map(|names| {
            let topic = |name: &str| {
                let partition = partition(name);
                OffsetFetchRequestTopics::default()
                    .with_name(text(partition.topic.as_str()).into())
                    .with_partition_indexes(vec![partition.partition])
            };
            names.split(',').map(topic).collect()
        });
        let body =
            OffsetFetchRequestGroup::default().with_group_id(text("g").into()).with_topics(topics);
        let visible = match options.get("visible") {
            Some("stable") => OffsetsVisible::Stable,
            _ => OffsetsVisible::Committed,
        };
        let request = self.new_request("reader", body, 8);
        self.with(|coordinator, _, effects| {
            coordinator.handle_offset_fetch(request, visible, effects);
        });
    }

    fn delete(&mut self, groups: &[&str]) {
        let names = groups.iter().map(|name| text(name).into()).collect();
        let request = self.new_request("admin", names, 2);
        self.handle(GroupCoordinator::handle_delete_groups, request);
    }

    fn delete_offset(&mut self, name: &str) {
        let partition = partition(name);
        let number =
            OffsetDeleteRequestPartition::default().with_partition_index(partition.partition);
        let topic = OffsetDeleteRequestTopic::default()
            .with_name(text(partition.topic.as_str()).into())
            .with_partitions(vec![number]);
        let body =
            OffsetDeleteRequest::default().with_group_id(text("g").into()).with_topics(vec![topic]);
        let request = self.new_request("admin", body, 0);
        self.handle(GroupCoordinator::handle_offset_delete, request);
    }

    pub fn restart(&mut self, options: &Options<'_>) {
        self.kind.config.max_size = options.number("max-size", self.kind.config.max_size);
        self.reload();
        self.coordinator.handle_metadata(&self.kind.image, Offset(1), true);
        self.handle(GroupCoordinator::loaded, LeaderEpoch(0));
    }
}

/// Returns the same commit as part of a producer's transaction.
pub fn in_transaction(commit: OffsetCommitRequest, producer: i64) -> TxnOffsetCommitRequest {
    let topic = |topic: OffsetCommitRequestTopic| {
        let partitions = topic.partitions.into_iter().map(|partition| {
            TxnOffsetCommitRequestPartition::default()
                .with_partition_index(partition.partition_index)
                .with_committed_offset(partition.committed_offset)
                .with_committed_metadata(partition.committed_metadata)
        });
        let partitions = partitions.collect();
        TxnOffsetCommitRequestTopic::default().with_name(topic.name).with_partitions(partitions)
    };
    TxnOffsetCommitRequest::default()
        .with_producer_id(producer.into())
        .with_group_id(commit.group_id)
        .with_generation_id_or_member_epoch(commit.generation_id_or_member_epoch)
        .with_member_id(commit.member_id)
        .with_group_instance_id(commit.group_instance_id)
        .with_topics(commit.topics.into_iter().map(topic).collect())
}

/// Returns a producer and the marker that ends its transaction; `result` is `commit` or `abort`.
pub fn marker(producer: i64, result: &str) -> (ProducerIdAndEpoch, EndTransactionMarker) {
    let producer = ProducerIdAndEpoch { id: ProducerId(producer), epoch: ProducerEpoch(0) };
    let result = match result {
        "commit" => TransactionResult::Commit,
        "abort" => TransactionResult::Abort,
        other => panic!("`{other}` is no end of a transaction"),
    };
    (producer, EndTransactionMarker { result, coordinator_epoch: 0 })
}

pub fn subscription(topics: &str) -> Bytes {
    subscription_with(topics, None)
}

/// Returns the subscription of a member that keeps the `owned` partitions during a rebalance.
fn subscription_with(topics: &str, owned: Option<&str>) -> Bytes {
    let owned = owned.into_iter().flat_map(|names| names.split(',')).map(partition).map(|it| {
        OwnedTopic::default()
            .with_topic(text(it.topic.as_str()).into())
            .with_partitions(vec![it.partition])
    });
    let topics = topics.split(',').map(text).collect();
    versioned(
        &ConsumerProtocolSubscription::default()
            .with_topics(topics)
            .with_owned_partitions(owned.collect()),
    )
}

pub fn assignment(partitions: &str) -> Bytes {
    let topic = |name: &str| {
        let partition = partition(name);
        AssignedTopic::default()
            .with_topic(text(partition.topic.as_str()).into())
            .with_partitions(vec![partition.partition])
    };
    let topics = partitions.split(',').map(topic).collect();
    versioned(&ConsumerProtocolAssignment::default().with_assigned_partitions(topics))
}

fn versioned(message: &impl Encodable) -> Bytes {
    let mut bytes = bytes::BytesMut::from(&[0, 1][..]);
    message.encode(&mut bytes, 1).unwrap();
    bytes.freeze()
}
