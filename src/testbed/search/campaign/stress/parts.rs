//! What all stress campaigns share: short timeouts, a plain cluster, producers, readers and claims.

use proptest::{prelude::*, test_runner::TestRng};
use retrial_plan::{
    Action, App, ConfigMap, Controllers, EventName, Expectation, GroupPlan, Guarantee, LoopStep,
    OnError, Plan, ProducerPlan, Span, Start, TextTemplate,
};

use crate::campaign::actors::{config, topic_name, up_to, writer};
use crate::campaign::blank::{blank, cluster, set, topic};
use crate::campaign::claims::has;
use crate::campaign::fault_patterns::{
    FaultPattern, FaultSchedule, OF_BROKERS, OF_REPLICAS, one_of,
};
use crate::campaign::{seekers, steps};

/// The duration of the load, and the interval in which fault patterns start, in milliseconds.
pub(super) const LOAD_MS: u64 = 15_000;
pub(super) const FAULTS_MS: (u64, u64) = (1_000, 13_000);

const SHORT_BROKER_TIMEOUTS: [(&str, &str); 16] = [
    ("min.insync.replicas", "2"),
    ("broker.session.timeout.ms", "900"),
    ("broker.heartbeat.interval.ms", "250"),
    ("replica.lag.time.max.ms", "1000"),
    ("replica.fetch.backoff.ms", "100"),
    ("replica.socket.timeout.ms", "1000"),
    ("request.timeout.ms", "1000"),
    ("leader.imbalance.check.interval.seconds", "1"),
    ("log.initial.task.delay.ms", "200"),
    ("log.cleaner.backoff.ms", "400"),
    ("log.retention.check.interval.ms", "400"),
    ("producer.id.expiration.check.interval.ms", "700"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "500"),
    ("group.min.session.timeout.ms", "1000"),
];
const SHORT_CLIENT_TIMEOUTS: [(&str, &str); 4] = [
    ("request.timeout.ms", "1000"),
    ("reconnect.backoff.max.ms", "200"),
    ("retry.backoff.max.ms", "200"),
    ("socket.connection.setup.timeout.ms", "500"),
];

/// Timeouts with which a batch expires while its leader still waits for the coordinator.
pub(super) const SHORT_DELIVERY_TIMEOUT: [(&str, &str); 2] =
    [("delivery.timeout.ms", "400"), ("request.timeout.ms", "390")];

/// Shortens the times in which brokers and clients notice a fault.
pub(super) fn shorten_timeouts(plan: &mut Plan, rng: &mut TestRng) {
    plan.cluster.config.extend(config(&SHORT_BROKER_TIMEOUTS));
    let fetched = one_of(&["1", "500", "1048576"], rng);
    let checkpoints = one_of(&["300", "60000"], rng);
    plan.cluster.config.extend(config(&[
        ("replica.fetch.max.bytes", fetched),
        ("log.flush.offset.checkpoint.interval.ms", checkpoints),
    ]));
    set(plan, "first-sequence-on-empty-state", "zero");
    for producer in plan.producers.values_mut() {
        let expires_early = has(producer, SHORT_DELIVERY_TIMEOUT[0].0, SHORT_DELIVERY_TIMEOUT[0].1);
        producer.config.extend(config(&SHORT_CLIENT_TIMEOUTS));
        if expires_early {
            producer.config.extend(config(&SHORT_DELIVERY_TIMEOUT));
        }
    }
    for group in plan.groups.values_mut() {
        if group.client == Default::default() {
            group.config.extend(config(&SHORT_CLIENT_TIMEOUTS));
        }
        if let Some(producer) = &mut group.producer {
            producer.config.extend(config(&SHORT_CLIENT_TIMEOUTS));
        }
    }
    for reader in plan.readers.values_mut() {
        reader.config.extend(config(&SHORT_CLIENT_TIMEOUTS));
    }
    for guarantee in [Guarantee::ClusterHeals, Guarantee::QuorumAgrees] {
        let claim = Expectation::holds(guarantee, "cluster");
        if !plan.expectations.contains(&claim) {
            plan.expectations.push(claim);
        }
    }
}

/// Returns three brokers with a dedicated controller, and one topic.
pub(super) fn plain() -> Plan {
    let settings = config(&[("group.initial.rebalance.delay.ms", "100")]);
    let mut plan =
        blank("a stress plan", cluster(3, Controllers::Dedicated(1), settings), LOAD_MS, 4);
    plan.topics.insert(topic_name(0), topic(1, 3));
    plan
}

/// Returns a schedule of the patterns that target brokers, plus the given ones.
pub(super) fn fault_schedule(
    plan: &Plan,
    patterns: &[FaultPattern],
    events: &[EventName],
) -> FaultSchedule {
    let members = plan.groups.values().flat_map(|group| group.members.iter());
    FaultSchedule {
        patterns: [OF_BROKERS, patterns].concat(),
        events: [OF_REPLICAS, events].concat(),
        member_events: &[],
        during: FAULTS_MS.0..=FAULTS_MS.1,
        clients: plan.producers.keys().chain(members).cloned().collect(),
        has_late_packets: true,
        may_lose_power: true,
    }
}

pub(super) fn orders(plan: &mut Plan) -> &mut ConfigMap {
    &mut plan.topics[&topic_name(0)].config
}

/// Adds a producer whose records last for the whole load.
pub(super) fn add_producer<'a>(
    plan: &'a mut Plan,
    name: &str,
    records: u64,
) -> &'a mut ProducerPlan {
    let settings = config(&[("batch.size", "300")]);
    let producer = writer(topic_name(0), records, 2 * LOAD_MS / records, settings);
    plan.producers.entry(name.to_owned()).or_insert(producer)
}

/// Adds a group of one member that starts at `start_ms`, with its expectations.
pub(super) fn add_reader(
    plan: &mut Plan,
    name: &str,
    start_ms: u64,
    rack: &str,
    rng: &mut TestRng,
) {
    let is_committed = plan.has_transactions() || rng.random_bool(0.5);
    let steps = vec![LoopStep::Poll, LoopStep::Process, LoopStep::Commit];
    let group = GroupPlan {
        topics: vec![topic_name(0)],
        members: vec![format!("{name}/1")],
        start: Start::At(Span::from_millis(start_ms)),
        app: App { steps, on_error: OnError::PollAgain, process: up_to(0), ..App::default() },
        config: config(&[
            ("enable.auto.commit", "false"),
            ("auto.offset.reset", "earliest"),
            ("isolation.level", if is_committed { "read_committed" } else { "read_uncommitted" }),
            ("max.partition.fetch.bytes", one_of(&["300", "1000", "1048576"], rng)),
            ("client.rack", rack),
            ("session.timeout.ms", "3000"),
            ("heartbeat.interval.ms", "700"),
        ]),
        ..GroupPlan::default()
    };
    plan.groups.insert(name.to_owned(), group);
    use Guarantee::*;
    let claims =
        [ProcessedAtLeastOnce, MonotonicPolls, PositionsFollowCommits, CommittedReadsStable];
    plan.expectations.extend(claims.map(|guarantee| Expectation::holds(guarantee, name)));
    if plan.has_transactions() {
        plan.expectations.push(Expectation::holds(ReadCommitted, name));
    }
}

pub(super) const RACKS: [&str; 3] = ["rack-1", "rack-2", "rack-3"];

/// Adds a group that follows the producers, and one that reads the whole log later. In half of the plans groups read from
/// followers, and each replica has a late group of its own.
pub(super) fn add_readers(plan: &mut Plan, rng: &mut TestRng) {
    add_reader(plan, "early", 0, one_of(&RACKS, rng), rng);
    let has_racks = plan.cluster.brokers == 3 && rng.random_bool(0.5);
    for rack in if has_racks { &RACKS[..] } else { &RACKS[..1] } {
        let start = rng.random_range(LOAD_MS * 2 / 3..LOAD_MS);
        add_reader(plan, &format!("late-{rack}"), start, rack, rng);
    }
    if has_racks {
        plan.cluster.racks = RACKS.map(str::to_owned).into();
        let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
        plan.cluster.config.extend(config(&[("replica.selector.class", selector)]));
    }
    if has_racks || rng.random_bool(0.3) {
        seekers::add(plan, one_of(&RACKS, rng), FAULTS_MS.1, rng);
    }
}

/// Picks the topic's segment size, and claims that its log has each acknowledged record once and in order.
pub(super) fn keep_records(plan: &mut Plan, rng: &mut TestRng) {
    let segments = one_of(&["700", "2500", "1073741824"], rng);
    orders(plan).extend(config(&[("segment.bytes", segments)]));
    use Guarantee::*;
    let claims = [AckedRecordsSurvive, NoDuplicateAppend, OffsetsAgree, ReplicasAgree];
    plan.expectations.extend(claims.map(|guarantee| Expectation::holds(guarantee, &topic_name(0))));
}

/// A `delete.retention.ms` that elapses within a trial but outlasts any outage. With a shorter one, a replica that is
/// down could miss a marker because the leader has removed it. The producer's next marker would then determine the
/// outcome of the aborted records that the replica still has.
pub(super) const SAFE_DELETE_RETENTION_MS: &str = "6000";

pub(super) fn compact(plan: &mut Plan, delete_retention_ms: &str, rng: &mut TestRng) {
    orders(plan).extend(config(&[
        ("cleanup.policy", "compact"),
        ("segment.bytes", "700"),
        ("min.cleanable.dirty.ratio", "0.01"),
        ("delete.retention.ms", delete_retention_ms),
    ]));
    let keys = one_of(&[7, 30, 70], rng);
    for producer in plan.producers.values_mut() {
        producer.key = Some(TextTemplate(format!("k{{i%{keys}}}")));
    }
}

pub(super) fn add_step(plan: &mut Plan, at_ms: u64, action: Action) {
    plan.steps.push(steps::at(at_ms, action));
}
