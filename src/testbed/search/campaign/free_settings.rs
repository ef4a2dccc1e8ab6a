//! The settings on which no claim depends, with the values that campaigns choose from.
//!
//! A row is one or more settings that are chosen together: `name=one|other`. The values either change something in a
//! trial of half a minute, or are the most extreme that must not. A section states the condition under which Kafka's
//! guarantees still hold with its rows.

use retrial_config::Side;
use retrial_plan::{Action, AwaitSend, ClientLibrary, Expectation, Guarantee, Plan};

use super::claims::writers;

/// Rows for one side, with their condition.
pub(super) struct Section {
    pub side: Side,
    /// True if the rows may be applied to the topic, producer or group of this name. The cluster's name is empty.
    pub applies: fn(&Plan, &str) -> bool,
    pub rows: &'static [&'static str],
}

pub(super) const SECTIONS: &[Section] = &[
    Section { side: Side::Broker, applies: |_, _| true, rows: QUORUM },
    Section { side: Side::Broker, applies: |_, _| true, rows: CONNECTIONS },
    Section { side: Side::Broker, applies: |_, _| true, rows: REPLICAS },
    Section { side: Side::Broker, applies: |_, _| true, rows: LOGS },
    Section { side: Side::Broker, applies: |plan, _| !plan.groups.is_empty(), rows: OFFSETS },
    Section { side: Side::Broker, applies: |plan, _| plan.has_transactions(), rows: TRANSACTIONS },
    Section {
        side: Side::Broker,
        applies: |plan, _| plan.share_groups().count() > 0,
        rows: SHARES,
    },
    Section {
        side: Side::Broker,
        applies: |plan, _| plan.groups.values().any(|group| group.share.is_none()),
        rows: &[
            "group.max.session.timeout.ms=6000",
            "group.max.size=5",
            "group.min.session.timeout.ms=1000",
        ],
    },
    // Each small write then takes the whole wait.
    Section {
        side: Side::Broker,
        applies: |plan, _| {
            !awaits_writes(plan) && !plan.cluster.config.contains_key("replica.fetch.wait.max.ms")
        },
        rows: &["replica.fetch.min.bytes=300 replica.fetch.wait.max.ms=200"],
    },
    // With transaction version 2 a leader contacts the coordinator in any case.
    Section {
        side: Side::Broker,
        applies: |plan, _| plan.has_transactions() && has_last_transaction_version(plan),
        rows: &["transaction.partition.verification.enable=false"],
    },
    Section {
        side: Side::Broker,
        applies: |plan, _| plan.cluster.config.contains_key("group.consumer.session.timeout.ms"),
        rows: &[
            "group.consumer.assignment.interval.ms=0|3000",
            "group.consumer.assignors=range,uniform",
            "group.consumer.max.size=5",
            "group.consumer.migration.policy=upgrade|downgrade|disabled",
        ],
    },
    Section {
        side: Side::Broker,
        applies: |plan, _| has_step(plan, |it| matches!(it, Action::DeleteTopic { .. })),
        rows: &["default.replication.factor=3 num.partitions=2|5", "delete.topic.enable=false"],
    },
    // A producer would wait for a topic that the operator fails to create again.
    Section {
        side: Side::Broker,
        applies: |plan, _| {
            plan.producers.values().all(|producer| !is_deleted(plan, &producer.topic))
        },
        rows: &["auto.create.topics.enable=false"],
    },
    // A client that loses its only broker starts over without metadata, and then a group's leader joins again.
    Section { side: Side::Broker, applies: |plan, _| plan.cluster.brokers >= 3, rows: IDLE },
    // A clock that is minutes ahead makes offsets expire and records be rejected.
    Section {
        side: Side::Broker,
        applies: |plan, _| has_no_clock_skew(plan),
        rows: &[
            // A member may wait for five minutes for a coordinator that has lost power.
            "offsets.retention.minutes=6 offsets.retention.check.interval.ms=1000",
            "log.message.timestamp.after.max.ms=0",
            "log.message.timestamp.before.max.ms=600000",
        ],
    },
    Section {
        side: Side::Broker,
        applies: |plan, _| plan.topics.keys().all(|topic| has_split_batches(plan, topic)),
        rows: &["message.max.bytes=3000"],
    },
    Section { side: Side::Topic, applies: |_, _| true, rows: TOPICS },
    Section {
        side: Side::Topic,
        applies: |plan, _| has_no_clock_skew(plan),
        rows: &["message.timestamp.after.max.ms=0", "message.timestamp.before.max.ms=600000"],
    },
    Section {
        side: Side::Topic,
        applies: has_split_batches,
        rows: &["max.message.bytes=400|1000"],
    },
    Section {
        side: Side::Topic,
        applies: |plan, topic| plan.topics[topic].replication_factor == 3,
        rows: &["min.insync.replicas=3"],
    },
    Section {
        side: Side::Topic,
        applies: |plan, _| !plan.cluster.config.contains_key("log.flush.interval.messages"),
        rows: &["flush.messages=1|7"],
    },
    Section {
        side: Side::Topic,
        applies: |plan, topic| plan.topics[topic].config.contains_key("cleanup.policy"),
        rows: &[
            "delete.retention.ms=0|1000",
            "max.compaction.lag.ms=1000",
            "min.compaction.lag.ms=1000",
        ],
    },
    Section { side: Side::Topic, applies: loses_records, rows: &["retention.bytes=0|2000"] },
    Section { side: Side::Producer, applies: |_, _| true, rows: CLIENTS },
    Section { side: Side::Producer, applies: |_, _| true, rows: PRODUCERS },
    Section {
        side: Side::Producer,
        applies: |plan, _| !is_claimed(plan, Guarantee::KeyOrder),
        rows: &["partitioner.ignore.keys=true"],
    },
    // With these a send may fail.
    Section {
        side: Side::Producer,
        applies: |plan, _| !is_claimed(plan, Guarantee::WritesAccepted),
        rows: &[
            "buffer.memory=4096 batch.size=500",
            "max.block.ms=1000|5000",
            "queue.buffering.max.messages=5|50",
            "request.timeout.ms=500|3000",
        ],
    },
    // With transaction version 1 a last retry that fails in a commit leaves a gap, which no new epoch closes. As in Java, each
    // later commit then fails in the same way.
    Section {
        side: Side::Producer,
        applies: |plan, _| {
            !is_claimed(plan, Guarantee::WritesAccepted) && has_last_transaction_version(plan)
        },
        rows: &["retries=1|10"],
    },
    Section { side: Side::Consumer, applies: |_, _| true, rows: CLIENTS },
    Section { side: Side::Consumer, applies: |_, _| true, rows: FETCHES },
    Section {
        side: Side::Consumer,
        applies: |plan, group| plan.groups[group].share.is_none(),
        rows: &[
            "allow.auto.create.topics=false|true",
            "auto.commit.threshold=1|5",
            "check.crcs=false|true",
            "isolation.level=read_committed|read_uncommitted",
            "max.partition.fetch.bytes=1|300",
        ],
    },
    // A small fetch never has enough bytes, so each batch would take the whole wait.
    Section {
        side: Side::Consumer,
        applies: |plan, group| plan.groups[group].config.keys().all(|it| !it.ends_with("bytes")),
        rows: &["fetch.min.bytes=200|100000"],
    },
    // A loop does not repeat a commit that has timed out.
    Section {
        side: Side::Consumer,
        applies: |plan, _| !is_claimed(plan, Guarantee::LagDrains),
        rows: &["default.api.timeout.ms=2000|10000"],
    },
    Section {
        side: Side::Group,
        applies: |_, _| true,
        rows: &[
            "share.assignment.interval.ms=0|2000",
            "share.heartbeat.interval.ms=1000|2000",
            "share.isolation.level=read_committed",
            "share.record.lock.duration.ms=8000",
            "share.session.timeout.ms=10000",
        ],
    },
    Section {
        side: Side::Producer,
        applies: |plan, name| is_librdkafka(plan, name) && !is_claimed(plan, Guarantee::KeyOrder),
        rows: &[
            "partitioner=random|consistent|murmur2|fnv1a_random",
            "sticky.partitioning.linger.ms=0|200",
        ],
    },
    Section {
        side: Side::Consumer,
        applies: is_librdkafka,
        rows: &[
            "fetch.max.bytes=1000 message.max.bytes=1000",
            "topic.metadata.refresh.interval.ms=1000|5000",
        ],
    },
    Section {
        side: Side::Producer,
        applies: is_librdkafka,
        rows: &["topic.metadata.refresh.interval.ms=1000|5000"],
    },
];

const QUORUM: &[&str] = &[
    "controlled.shutdown.enable=false",
    "controller.quorum.election.backoff.max.ms=100|3000",
    "controller.quorum.election.timeout.ms=300|2000",
    "controller.quorum.fetch.max.bytes=1|500",
    "controller.quorum.fetch.timeout.ms=1200|4000",
    "controller.quorum.request.timeout.ms=1000|5000",
    "controller.quorum.retry.backoff.ms=10|300",
    "leader.imbalance.check.interval.seconds=1|5",
    "metadata.log.max.record.bytes.between.snapshots=500|4000",
    "metadata.log.max.snapshot.interval.ms=0|5000",
    "metadata.log.segment.bytes=8192 metadata.log.segment.min.bytes=8192",
    "metadata.log.segment.ms=5000",
    "metadata.max.idle.interval.ms=0|300|5000",
];

const CONNECTIONS: &[&str] = &[
    "max.connection.creation.rate=5|20",
    "max.request.partition.size.limit=1|3",
    "request.timeout.ms=1000|5000",
    "socket.request.max.bytes=100000 queued.max.request.bytes=100000",
];

const IDLE: &[&str] = &[
    "connections.max.idle.ms=3000|10000",
    // A connection whose peer has lost power counts until it is idle.
    "max.connections.per.ip=20 max.connections.per.ip.overrides=producer1:2 connections.max.idle.ms=10000",
];

const REPLICAS: &[&str] = &[
    "fetch.max.bytes=1024",
    "max.incremental.fetch.session.cache.slots=0|1|3",
    "replica.fetch.backoff.ms=50|3000",
    "replica.fetch.max.bytes=1|200",
    "replica.fetch.response.max.bytes=1|500",
    "replica.fetch.wait.max.ms=900",
    "replica.high.watermark.checkpoint.interval.ms=500|60000",
    "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
    "replica.socket.timeout.ms=1000|3000",
];

/// Periodic tasks begin after `log.initial.task.delay.ms`. The retention times are too long to delete anything in a
/// trial.
const LOGS: &[&str] = &[
    "compression.type=uncompressed|gzip|snappy|lz4|zstd",
    "log.cleaner.dedupe.buffer.size=1048577 log.cleaner.io.buffer.load.factor=0.0002",
    "log.cleaner.delete.retention.ms=60000",
    "log.cleaner.enable=false",
    "log.cleaner.io.buffer.size=128|1000",
    "log.cleaner.io.max.bytes.per.second=2000|50000",
    "log.cleaner.max.compaction.lag.ms=3000 log.cleaner.backoff.ms=1000",
    "log.cleaner.min.cleanable.ratio=0|0.9",
    "log.cleaner.min.compaction.lag.ms=1000",
    "log.cleanup.policy=",
    "log.flush.interval.messages=1|7",
    "log.flush.interval.ms=0|300 log.flush.scheduler.interval.ms=500 log.initial.task.delay.ms=0",
    "log.flush.offset.checkpoint.interval.ms=1000 log.initial.task.delay.ms=500",
    "log.flush.start.offset.checkpoint.interval.ms=1000 log.initial.task.delay.ms=500",
    "log.index.interval.bytes=0|200",
    "log.index.size.max.bytes=48|240",
    "log.message.timestamp.type=LogAppendTime",
    "log.retention.bytes=1000000 log.retention.check.interval.ms=1000 log.initial.task.delay.ms=0",
    "log.retention.hours=-1|2",
    "log.retention.minutes=-1|120",
    "log.retention.ms=-1|7200000",
    "log.roll.hours=1",
    "log.roll.ms=1000|5000",
    "log.segment.delete.delay.ms=0|500",
];

const OFFSETS: &[&str] = &[
    "offset.metadata.max.bytes=0",
    "offsets.commit.timeout.ms=300|1000",
    "offsets.load.buffer.size=1|200",
    "offsets.topic.compression.codec=1|2|3|4",
    "offsets.topic.segment.bytes=4096 log.cleaner.backoff.ms=1000",
];

const TRANSACTIONS: &[&str] = &[
    "add.partitions.to.txn.retry.backoff.max.ms=0|1000",
    "add.partitions.to.txn.retry.backoff.ms=5|200",
    // A log must remember a producer for longer than its `delivery.timeout.ms` and its longest pause.
    "producer.id.expiration.ms=30000 producer.id.expiration.check.interval.ms=1000|600000",
    "transaction.max.timeout.ms=60000",
    "transaction.state.log.load.buffer.size=1|200",
    "transaction.state.log.min.isr=3",
    "transaction.state.log.replication.factor=2 transaction.state.log.min.isr=2",
    "transaction.state.log.segment.bytes=2048 log.cleaner.backoff.ms=1000",
    // A transactional id must outlast a rebalance, or a restarting member loses it every time.
    "transactional.id.expiration.ms=10000 transaction.remove.expired.transaction.cleanup.interval.ms=1000",
];

const SHARES: &[&str] = &[
    "group.share.assignment.interval.ms=0|3000",
    "group.share.initialize.retry.interval.ms=500|3000",
    "group.share.max.share.sessions=4",
    "group.share.max.size=5",
    "share.coordinator.load.buffer.size=1|200",
    "share.coordinator.state.topic.compression.codec=1|2|3|4",
    "share.coordinator.state.topic.min.isr=3",
    "share.coordinator.state.topic.replication.factor=2 share.coordinator.state.topic.min.isr=2",
    "share.coordinator.state.topic.segment.bytes=2048",
    "share.coordinator.write.timeout.ms=300|1000",
];

const TOPICS: &[&str] = &[
    "compression.type=uncompressed|gzip|snappy|lz4|zstd",
    "file.delete.delay.ms=0|500",
    "flush.ms=0|300",
    "index.interval.bytes=0|200",
    "internal.segment.bytes=16384",
    "message.timestamp.type=LogAppendTime",
    "segment.index.bytes=48|240",
    "segment.ms=500|3000",
];

const CLIENTS: &[&str] = &[
    "metadata.max.age.ms=1000|5000",
    "metadata.recovery.strategy=none",
    "reconnect.backoff.ms=20|500 reconnect.backoff.max.ms=500|3000",
    "retry.backoff.ms=30|500 retry.backoff.max.ms=500|3000",
    "socket.connection.setup.timeout.ms=500|2000",
];

const PRODUCERS: &[&str] = &[
    "batch.size=0|150",
    "compression.type=gzip|snappy|lz4|zstd",
    "linger.ms=0|25",
    "max.in.flight.requests.per.connection=1|2",
    "max.request.size=500|2000",
];

const FETCHES: &[&str] =
    &["fetch.max.bytes=1|500", "fetch.max.wait.ms=200|2000", "request.timeout.ms=8000"];

/// True if the producer or group of this name is simulated as librdkafka.
fn is_librdkafka(plan: &Plan, name: &str) -> bool {
    let producer = plan.producers.get(name).map(|producer| producer.client);
    producer.or_else(|| Some(plan.groups.get(name)?.client)) == Some(ClientLibrary::Librdkafka)
}

fn has_step(plan: &Plan, is_wanted: fn(&Action) -> bool) -> bool {
    plan.steps.iter().any(|step| is_wanted(&step.action))
}

/// True if a step deletes the topic.
pub(super) fn is_deleted(plan: &Plan, topic: &str) -> bool {
    plan.steps.iter().any(|step| step.action == Action::DeleteTopic { topic: topic.into() })
}

fn has_last_transaction_version(plan: &Plan) -> bool {
    plan.historical_bugs.changed().all(|(switch, _)| switch.key != "transaction-version")
}

fn has_no_clock_skew(plan: &Plan) -> bool {
    !has_step(plan, |action| matches!(action, Action::Skew { .. }))
}

/// True if a program waits for each of its sends, commits or acknowledgements.
fn awaits_writes(plan: &Plan) -> bool {
    let mut groups = plan.groups.values();
    plan.producers.values().any(|producer| producer.app.await_send == AwaitSend::Each)
        || groups.any(|it| it.share.is_some() || it.app.steps.iter().any(|step| step.commits()))
        || plan.has_transactions()
}

/// True if the plan expects the guarantee of anything.
pub(super) fn is_claimed(plan: &Plan, wanted: Guarantee) -> bool {
    let mut claims = plan.expectations.iter();
    claims.any(|it| matches!(it, Expectation::Guarantee { guarantee, .. } if *guarantee == wanted))
}

/// True if all producers of the topic split a batch that is too large.
fn has_split_batches(plan: &Plan, topic: &str) -> bool {
    writers(plan, topic).all(|producer| producer.client == ClientLibrary::Java)
}

/// True if the claims allow for records that are deleted.
pub(super) fn loses_records(plan: &Plan, topic: &str) -> bool {
    plan.topics[topic].config.contains_key("retention.ms")
}
