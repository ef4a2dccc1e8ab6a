//! Draws each kind of work in a storm of short faults (`gusts`), with short timeouts and small segments.
//!
//! Replicas that have truncated, recovered or compacted their logs soon lead again, and groups that begin late read these
//! logs from their start.

use proptest::{prelude::*, test_runner::TestRng};
use retrial_checker::CoverageGoal::*;
use retrial_plan::{
    Action, App, ConfigMap, Controllers, EffectKind, EventName, Expectation, GroupPlan, Guarantee,
    LoopStep, NodeRef, OnError, Plan, ProducerApp, ProducerExit, ProducerPlan, SeekTo, Span,
    SpanRange, Start, Step, TextTemplate, Trigger,
};

use super::actors::{config, first_partition, topic_name, up_to, writer};
use super::blank::{blank, cluster, set, topic};
use super::claims::{has, holds, keep_claims};
use super::gusts::{Gust, OF_BROKERS, OF_REPLICAS, Storm, one_of};
use super::nemeses::{step, when};
use super::pipelines::{self, PIPELINE, PRODUCER, SINK};
use super::{draw::Campaign, groups, queues, steps::link};

macro_rules! storms {
    ($($name:ident $word:literal $claim:literal $plans:expr, $change:expr, $must_reach:expr;)+) => {
        $(#[doc = $claim]
        pub const $name: Campaign = Campaign {
            name: $word,
            claim: $claim,
            strategy: || changed($plans, $change),
            must_reach: $must_reach,
        };)+

        /// All of them.
        pub(super) const STORMS: &[&Campaign] = &[$(&$name),+];
    };
}

storms! {
    STORM_REPLICATION "storm-replication"
        "acknowledged records stay and are read once, while leaders change all the time"
        Just(plain()), replication, &[LeaderMoved, Diverged, RetryWasDuplicate, PowerLost];
    STORM_PRODUCERS "storm-producers"
        "a producer says truly what became of each record, while its batches expire and their answers are lost"
        Just(plain()), producers, &[SendOutcomeUnknown, RetryWasDuplicate];
    STORM_CLEANUP "storm-cleanup"
        "compaction, retention and operators remove only what they may, while leaders change all the time"
        Just(plain()), cleanup, &[Compacted, LeaderMoved, PositionReset, TopicDeletedWhileDown];
    STORM_TRANSACTIONS "storm-transactions"
        "transactions that overlap stay whole and isolated, while leaders and coordinators change all the time"
        Just(plain()), transactions, &[TransactionsOverlapped, TransactionCoordinatorMoved, Compacted];
    STORM_ZOMBIES "storm-zombies"
        "the same with producers that are replaced, time out, and send requests that arrive late"
        Just(plain()), zombies, &[TransactionTakenOver, TransactionTimedOut];
    STORM_LATE_REQUESTS "storm-late-requests"
        "the same with batches, verifications and markers that arrive when their transaction has ended"
        Just(plain()), late_requests, &[SendOutcomeUnknown, TransactionCoordinatorMoved];
    STORM_HANDOVERS "storm-handovers"
        "a pipeline has each effect once, while its members stand still or die in the middle of their transactions"
        pipelines::plans(), handovers, &[SessionExpired];
    STORM_PIPELINES "storm-pipelines"
        "a pipeline has each effect once, while its members and coordinators change all the time"
        pipelines::plans(), pipeline, &[TransactionCoordinatorMoved, SessionExpired];
    STORM_GROUPS "storm-groups"
        "a group processes every record, while its members and its coordinator change all the time"
        groups::plans(), group, &[CoordinatorLostInRebalance, AddedPartitionAssigned];
    STORM_CLASSIC_GROUPS "storm-classic-groups"
        "the same with the classic protocol, and members that die in the middle of slow rebalances"
        groups::classic_plans(), classic_group, &[RebalanceWithinRebalance, AddedPartitionAssigned];
    STORM_QUEUES "storm-queues"
        "a share group processes every record, while leaders and coordinators change all the time"
        queues::plans(), queue, &[LeaderMoved, DeliveredTwice];
    STORM_QUORUM "storm-quorum"
        "no committed metadata is lost, while the voters elect one controller after the other"
        Just(plain()), quorum, &[ControllerMoved, PowerLost];
}

fn changed(
    plans: impl Strategy<Value = Plan> + 'static,
    change: fn(&mut Plan, &mut TestRng),
) -> BoxedStrategy<Plan> {
    let changed = plans.prop_perturb(move |mut plan, mut rng| {
        change(&mut plan, &mut rng);
        hurry(&mut plan, &mut rng);
        plan
    });
    changed.boxed()
}

/// Milliseconds of load, and the first and the last moment of a gust.
const LOAD_MS: u64 = 15_000;
const GUSTS_MS: (u64, u64) = (1_000, 13_000);

const HURRIED_BROKERS: [(&str, &str); 15] = [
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
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "500"),
    ("group.min.session.timeout.ms", "1000"),
];
const HURRIED_CLIENTS: [(&str, &str); 4] = [
    ("request.timeout.ms", "1000"),
    ("reconnect.backoff.max.ms", "200"),
    ("retry.backoff.max.ms", "200"),
    ("socket.connection.setup.timeout.ms", "500"),
];

/// A producer that gives a batch up while its leader still waits for the coordinator.
const IMPATIENT: [(&str, &str); 2] =
    [("delivery.timeout.ms", "400"), ("request.timeout.ms", "390")];

/// Shortens the times in which brokers and clients notice a fault.
fn hurry(plan: &mut Plan, rng: &mut TestRng) {
    plan.cluster.config.extend(config(&HURRIED_BROKERS));
    let fetched = one_of(&["1", "500", "1048576"], rng);
    let checkpoints = one_of(&["300", "60000"], rng);
    plan.cluster.config.extend(config(&[
        ("replica.fetch.max.bytes", fetched),
        ("log.flush.offset.checkpoint.interval.ms", checkpoints),
    ]));
    set(plan, "first-sequence-on-empty-state", "zero");
    for producer in plan.producers.values_mut() {
        let is_impatient = has(producer, IMPATIENT[0].0, IMPATIENT[0].1);
        producer.config.extend(config(&HURRIED_CLIENTS));
        if is_impatient {
            producer.config.extend(config(&IMPATIENT));
        }
    }
    for group in plan.groups.values_mut() {
        if group.client == Default::default() {
            group.config.extend(config(&HURRIED_CLIENTS));
        }
        if let Some(producer) = &mut group.producer {
            producer.config.extend(config(&HURRIED_CLIENTS));
        }
    }
    for guarantee in [Guarantee::ClusterHeals, Guarantee::QuorumAgrees] {
        let claim = holds(guarantee, "cluster");
        if !plan.expectations.contains(&claim) {
            plan.expectations.push(claim);
        }
    }
}

/// Returns three brokers with a controller apart, and one topic.
fn plain() -> Plan {
    let settings = config(&[("group.initial.rebalance.delay.ms", "100")]);
    let mut plan = blank("a storm", cluster(3, Controllers::Apart(1), settings), LOAD_MS, 4);
    plan.topics.insert(topic_name(0), topic(1, 3));
    plan
}

/// Returns a storm of the gusts that strike brokers, and of these others.
fn storm(plan: &Plan, gusts: &[Gust], events: &[EventName]) -> Storm {
    let members = plan.groups.values().flat_map(|group| group.members.iter());
    Storm {
        gusts: [OF_BROKERS, gusts].concat(),
        events: [OF_REPLICAS, events].concat(),
        member_events: &[],
        during: GUSTS_MS.0..=GUSTS_MS.1,
        clients: plan.producers.keys().chain(members).cloned().collect(),
        has_late_packets: true,
        may_lose_power: true,
    }
}

fn orders(plan: &mut Plan) -> &mut ConfigMap {
    &mut plan.topics[&topic_name(0)].config
}

/// Adds a producer whose records last for the whole load.
fn add_producer<'a>(plan: &'a mut Plan, name: &str, records: u64) -> &'a mut ProducerPlan {
    let settings = config(&[("batch.size", "300")]);
    let producer = writer(topic_name(0), records, 2 * LOAD_MS / records, settings);
    plan.producers.entry(name.to_owned()).or_insert(producer)
}

/// Adds a group of one member that begins at this time, and what it is promised.
fn add_reader(plan: &mut Plan, name: &str, start_ms: u64, rack: &str, rng: &mut TestRng) {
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
        [ProcessedAtLeastOnce, MonotonePolls, PositionsFollowCommits, CommittedReadsStable];
    plan.expectations.extend(claims.map(|guarantee| holds(guarantee, name)));
    if plan.has_transactions() {
        plan.expectations.push(holds(ReadCommitted, name));
    }
}

const RACKS: [&str; 3] = ["rack-1", "rack-2", "rack-3"];

/// Adds a group that follows the producers, and one that reads the whole log later. In half of the plans groups read from
/// followers, and each replica has a late group of its own.
fn add_readers(plan: &mut Plan, rng: &mut TestRng) {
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
}

/// Gives the topic its segments, and claims that its log has each acknowledged record once and in order.
fn keep_records(plan: &mut Plan, rng: &mut TestRng) {
    let segments = one_of(&["700", "2500", "1073741824"], rng);
    orders(plan).extend(config(&[("segment.bytes", segments)]));
    use Guarantee::*;
    let claims = [AckedRecordsSurvive, NoDuplicateAppend, OffsetsAgree, ReplicasAgree];
    plan.expectations.extend(claims.map(|guarantee| holds(guarantee, &topic_name(0))));
}

/// A `delete.retention.ms` that is over within a trial. With a shorter one a replica that is away misses a marker, because
/// its leader has removed that. The producer's next marker then decides on the aborted records that the replica still has.
const LONGER_THAN_AN_ABSENCE: &str = "6000";

fn compact(plan: &mut Plan, tombstones_stay_ms: &str, rng: &mut TestRng) {
    orders(plan).extend(config(&[
        ("cleanup.policy", "compact"),
        ("segment.bytes", "700"),
        ("min.cleanable.dirty.ratio", "0.01"),
        ("delete.retention.ms", tombstones_stay_ms),
    ]));
    let keys = one_of(&[7, 30, 70], rng);
    for producer in plan.producers.values_mut() {
        producer.key = Some(TextTemplate(format!("k{{i%{keys}}}")));
    }
}

fn add_step(plan: &mut Plan, at_ms: u64, action: Action) {
    let trigger = Trigger::At(Span::from_millis(at_ms));
    plan.steps.push(Step { id: None, trigger, action, say: None });
}

fn replication(plan: &mut Plan, rng: &mut TestRng) {
    add_producer(plan, "shop", 120);
    add_producer(plan, "web", 60);
    keep_records(plan, rng);
    plan.expectations.push(holds(Guarantee::PartitionOrder, &topic_name(0)));
    if rng.random_bool(0.3) {
        plan.cluster.brokers = 5;
        for _ in 0..4 {
            let first = rng.random_range(0..5);
            let replicas = (first..first + 3).map(|it| format!("b{}", it % 5 + 1)).collect();
            let at = rng.random_range(GUSTS_MS.0..GUSTS_MS.1);
            add_step(plan, at, Action::Reassign { partition: first_partition(), replicas });
        }
    }
    add_readers(plan, rng);
    storm(plan, &[Gust::LostAnswers], &[EventName::Deduplicated]).add_to(plan, rng);
}

fn producers(plan: &mut Plan, rng: &mut TestRng) {
    for name in ["shop", "web"] {
        let producer = add_producer(plan, name, 100);
        let expires = one_of(&["1100", "2000"], rng);
        producer.config.extend(config(&[("delivery.timeout.ms", expires), ("linger.ms", "0")]));
    }
    keep_records(plan, rng);
    // After an expired batch a producer sends the next ones again in a new epoch, and no leader knows their late copies then.
    let has_late_packets = rng.random_bool(0.5);
    keep_claims(plan, |it| !(has_late_packets && it == Guarantee::NoDuplicateAppend));
    let gusts = [Gust::LostAnswers, Gust::LateRequests, Gust::ClientCutOff].repeat(2);
    Storm { has_late_packets, ..storm(plan, &gusts, &[EventName::Deduplicated]) }.add_to(plan, rng);
}

/// The way in which a topic loses records.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cleanup {
    Compaction,
    /// Compaction also removes tombstones.
    Tombstones,
    Retention,
    DeleteRecords,
    /// The topic is deleted and made again.
    Again,
}

fn cleanup(plan: &mut Plan, rng: &mut TestRng) {
    use {Cleanup::*, Guarantee::*};
    // It sends until the load ends, so that some records are left.
    add_producer(plan, "shop", 150).records = 200;
    keep_records(plan, rng);
    add_readers(plan, rng);
    let kind = one_of(&[Compaction, Tombstones, Retention, DeleteRecords, Again], rng);
    match kind {
        Compaction | Tombstones => {
            add_producer(plan, "eraser", 20).tombstones = true;
            compact(plan, if kind == Tombstones { LONGER_THAN_AN_ABSENCE } else { "600000" }, rng);
        }
        Retention => {
            let kept = one_of(&["600", "3000"], rng);
            orders(plan).extend(config(&[("retention.ms", kept), ("segment.bytes", "700")]));
            // No record may be left. To delete one too early is a mistake in any case.
            keep_claims(plan, |it| !matches!(it, AckedRecordsSurvive | CommittedReadsStable));
        }
        DeleteRecords => delete_records(plan, rng),
        Again => make_again(plan, rng),
    }
    // The others delete records that a group has not read.
    if kind != Compaction {
        keep_claims(plan, |it| !matches!(it, ProcessedAtLeastOnce | NoDuplicateAppend));
    }
    storm(plan, &[], &[EventName::Compacted, EventName::Synced]).add_to(plan, rng);
}

fn delete_records(plan: &mut Plan, rng: &mut TestRng) {
    let deletes_all = rng.random_bool(0.4);
    for _ in 0..3 {
        let at = rng.random_range(3_000..GUSTS_MS.1);
        let before = match deletes_all {
            true => SeekTo::End,
            false => SeekTo::Offset(rng.random_range(1..at / 150) as i64),
        };
        add_step(plan, at, Action::DeleteRecords { partition: first_partition(), before });
    }
}

/// Deletes the topic and makes it again, while one broker is down or hears nothing from the controller.
fn make_again(plan: &mut Plan, rng: &mut TestRng) {
    let at = rng.random_range(700..LOAD_MS / 2);
    let node = NodeRef::Name(format!("b{}", rng.random_range(1..=3)));
    if rng.random_bool(0.5) {
        add_step(plan, at - 50, Action::Stop { node: node.clone() });
        add_step(plan, at + 1_500, Action::Restart { node });
    } else {
        let links = link(node, NodeRef::Controller, 0);
        add_step(plan, at - 50, Action::Hold { links, lasts: Some(Span::from_millis(400)) });
    }
    let topic = topic_name(0);
    add_step(plan, at, Action::DeleteTopic { topic: topic.clone() });
    let create = Action::CreateTopic { topic, partitions: 1, replication_factor: Some(3) };
    add_step(plan, at + 150, create.clone());
    // The controller refuses it while brokers are away, so the operator tries again after the storm.
    add_step(plan, LOAD_MS - 100, create);
    plan.cluster.config.extend(config(&[("auto.create.topics.enable", "false")]));
}

/// Adds a producer of transactions of one of these lengths.
fn add_transactional(plan: &mut Plan, name: &str, id: &str, lengths: &[u64], rng: &mut TestRng) {
    let producer = add_producer(plan, name, 70);
    producer.app = ProducerApp {
        records_per_transaction: one_of(lengths, rng),
        abort_every: one_of(&[None, Some(2), Some(2), Some(3)], rng),
        restart_after: Some(Span::from_millis(500)),
        ..producer.app.clone()
    };
    producer.config.extend(config(&[
        ("transactional.id", id),
        ("transaction.timeout.ms", one_of(&["1500", "60000"], rng)),
        ("delivery.timeout.ms", one_of(&["1500", "10000"], rng)),
    ]));
}

const OF_TRANSACTIONS: &[EventName] = &[EventName::TransactionDecided; 3];

/// Draws the version of transactions, and claims what they promise. True for version 2.
fn keep_transactions(plan: &mut Plan, rng: &mut TestRng) -> bool {
    keep_records(plan, rng);
    use Guarantee::*;
    let claims =
        [TransactionsAtomic, TransactionsInOrder, NoHangingTransaction, LastStableOffsetAdvances];
    plan.expectations.extend(claims.map(|guarantee| holds(guarantee, &topic_name(0))));
    let is_second = rng.random_bool(0.6);
    set(plan, "transaction-version", if is_second { "2" } else { "1" });
    is_second
}

fn transactions(plan: &mut Plan, rng: &mut TestRng) {
    add_transactional(plan, "shop", "shop", &[1, 2, 3], rng);
    add_transactional(plan, "web", "web", &[3, 6, 15], rng);
    plan.producers["web"].config.extend(config(&[("transaction.timeout.ms", "60000")]));
    let has_late_packets = keep_transactions(plan, rng);
    if rng.random_bool(0.4) {
        compact(plan, one_of(&[LONGER_THAN_AN_ABSENCE, "600000"], rng), rng);
    }
    add_readers(plan, rng);
    Storm { has_late_packets, ..storm(plan, &[Gust::LostAnswers], OF_TRANSACTIONS) }
        .add_to(plan, rng);
    if rng.random_bool(0.3) {
        delete_in_transaction(plan, rng);
    }
    if rng.random_bool(0.4) {
        leave_transaction_open(plan, rng);
    }
}

/// Adds a producer that ends for good in the middle of a transaction. Only a coordinator's timer aborts that.
fn leave_transaction_open(plan: &mut Plan, rng: &mut TestRng) {
    let settings = config(&[("transactional.id", "kiosk"), ("transaction.timeout.ms", "3000")]);
    let mut kiosk = writer(topic_name(0), 1, 0, settings);
    kiosk.key = Some(TextTemplate("kiosk".into()));
    kiosk.start = Start::At(Span::from_millis(rng.random_range(LOAD_MS / 2..GUSTS_MS.1)));
    kiosk.app = ProducerApp {
        records_per_transaction: 2,
        flush: true,
        exit: ProducerExit::Abandon,
        ..kiosk.app
    };
    plan.producers.insert("kiosk".into(), kiosk);
}

/// Adds another topic, which is deleted while a transaction is open in it. Its marker has no partition then.
fn delete_in_transaction(plan: &mut Plan, rng: &mut TestRng) {
    let doomed = topic_name(1);
    plan.topics.insert(doomed.clone(), topic(1, 3));
    plan.cluster.config.extend(config(&[("auto.create.topics.enable", "false")]));
    let settings = config(&[("transactional.id", "till"), ("delivery.timeout.ms", "3000")]);
    let mut till = writer(doomed.clone(), 2, 0, settings);
    till.every = SpanRange { min: Span::from_millis(1_000), ..up_to(1_500) };
    till.start = Start::At(Span::from_millis(rng.random_range(0..LOAD_MS / 2)));
    till.app.records_per_transaction = 2;
    plan.producers.insert("till".into(), till);
    let acked = when(EventName::Acked, "till", 1, None);
    plan.steps.push(step("delete", acked, Action::DeleteTopic { topic: doomed }));
}

fn zombies(plan: &mut Plan, rng: &mut TestRng) {
    plan.topics[&topic_name(0)].partitions = rng.random_range(1..=3);
    add_transactional(plan, "shop", "shop", &[1, 2, 4], rng);
    let second = if rng.random_bool(0.5) { "shop" } else { "web" };
    add_transactional(plan, "web", second, &[1, 2, 4], rng);
    for producer in plan.producers.values_mut() {
        producer.key = Some(TextTemplate("{i}".into()));
        producer.app.restart_after = Some(Span::from_millis(rng.random_range(300..2_000)));
    }
    let has_late_packets = keep_transactions(plan, rng);
    use Gust::*;
    let of_clients = [LateRequests, LostAnswers, ClientPause, ClientPause, ClientCutOff];
    let gusts = [&of_clients[..], &[LateRequests, LateMarker, OvertakenVerification]].concat();
    let mut storm = Storm { has_late_packets, ..storm(plan, &gusts.repeat(2), OF_TRANSACTIONS) };
    storm.clients = plan.producers.keys().cloned().collect();
    storm.add_to(plan, rng);
    add_readers(plan, rng);
}

/// With transaction version 2 the markers are late. With version 1, where an abort keeps the epoch, it is the batches.
fn late_requests(plan: &mut Plan, rng: &mut TestRng) {
    plan.topics[&topic_name(0)].partitions = 3;
    for name in ["shop", "web"] {
        add_transactional(plan, name, name, &[3, 6], rng);
        plan.producers[name].key = Some(TextTemplate("{i}".into()));
    }
    let has_late_packets = keep_transactions(plan, rng);
    use Gust::*;
    let mut gusts = vec![MarkerOfTheDead, LostAnswers, Lagging];
    if has_late_packets {
        gusts.extend([LateMarker, LateMarker, LateMarker, LateRequests]);
    } else {
        gusts.extend([OvertakenVerification, HeldUntilDecision].repeat(3));
        for producer in plan.producers.values_mut() {
            producer.config.extend(config(&IMPATIENT));
        }
    }
    Storm { gusts, has_late_packets, ..storm(plan, &[], OF_TRANSACTIONS) }.add_to(plan, rng);
    add_reader(plan, "early", 0, RACKS[0], rng);
}

const OF_GROUPS: &[EventName] = {
    use EventName::*;
    &[OffsetsAccepted, OffsetsAccepted, RebalanceStarted, Rebalancing, Rebalanced, GroupLoaded]
};
const OF_MEMBERS: &[Gust] = {
    use Gust::*;
    &[LateRequests, LostAnswers, LostAnswers, ClientCutOff, ClientPause, ClientPause, ClientCrash]
};

fn pipeline(plan: &mut Plan, rng: &mut TestRng) {
    busy_pipeline(plan, 2, rng).add_to(plan, rng);
}

fn handovers(plan: &mut Plan, rng: &mut TestRng) {
    use Gust::*;
    let storm = busy_pipeline(plan, 3, rng);
    let gusts = vec![ClientPause, ClientPause, ClientCrash, ClientCutOff, LateRequests];
    Storm { gusts, clients: plan.groups[PIPELINE].members.clone(), ..storm }.add_to(plan, rng);
}

/// Leaves a pipeline with so many members and short sessions, and returns the storm for it.
fn busy_pipeline(plan: &mut Plan, members: u32, rng: &mut TestRng) -> Storm {
    plan.steps.clear();
    plan.cluster.controllers = Controllers::Apart(1);
    plan.groups.shift_remove(SINK);
    plan.expectations
        .retain(|claim| !matches!(claim, Expectation::Guarantee { of, .. } if of == SINK));
    let producer = &mut plan.producers[PRODUCER];
    producer.records = 80;
    producer.every = up_to(2 * LOAD_MS / producer.records);
    let group = &mut plan.groups[PIPELINE];
    group.members = (1..=members).map(|member| format!("{PIPELINE}/{member}")).collect();
    group.app.process = up_to(rng.random_range(0..=150));
    group
        .config
        .extend(config(&[("session.timeout.ms", "1500"), ("heartbeat.interval.ms", "300")]));
    // A filter that drops every record has transactions with nothing but offsets.
    if rng.random_bool(0.3) {
        group.app.effect = EffectKind::Upsert;
        plan.expectations.retain(
            |claim| !matches!(claim, Expectation::Guarantee { of, .. } if *of == topic_name(1)),
        );
        keep_claims(plan, |guarantee| guarantee != Guarantee::NoReadCycle);
    }
    if rng.random_bool(0.5) {
        groups::with_consumer_protocol(plan);
        plan.cluster.config.extend(config(&[("group.consumer.session.timeout.ms", "1500")]));
    }
    let is_first = plan.behaviour.changed().any(|(switch, _)| switch.key == "transaction-version");
    let storm = storm(plan, OF_MEMBERS, &[OF_GROUPS, OF_TRANSACTIONS].concat());
    let member_events = &[EventName::OffsetsSent, EventName::OffsetsSent, EventName::Polled];
    Storm { has_late_packets: !is_first, member_events, ..storm }
}

fn group(plan: &mut Plan, rng: &mut TestRng) {
    shake_group(plan, &OF_MEMBERS[..3].repeat(2), rng);
}

fn classic_group(plan: &mut Plan, rng: &mut TestRng) {
    use Gust::*;
    let gusts =
        [ClientCrash, SlowClient, LateRequests, CrashInSlowRebalance, CrashInSlowAssignment];
    shake_group(plan, &gusts.repeat(4), rng);
    // Static members seldom have another rebalance than their first.
    let first =
        Storm { gusts: vec![CrashInSlowAssignment], during: 0..=0, ..of_members(plan, &[]) };
    first.add_to(plan, rng);
}

fn of_members(plan: &Plan, gusts: &[Gust]) -> Storm {
    let members = plan.groups[0].members.iter().filter(|name| !name.ends_with("twin"));
    Storm {
        may_lose_power: false,
        member_events: &[EventName::Committing, EventName::Committing, EventName::Joined],
        during: 9_000..=20_000,
        clients: members.cloned().collect(),
        ..storm(plan, gusts, &OF_GROUPS.repeat(2))
    }
}

/// Keeps the faults of the campaign `groups`. At the end the topic may grow, and no later rebalance makes up for a mistake.
fn shake_group(plan: &mut Plan, gusts: &[Gust], rng: &mut TestRng) {
    plan.cluster.controllers = Controllers::Apart(1);
    of_members(plan, gusts).add_to(plan, rng);
    plan.producers[0].records = 140;
    // The operator may fail to create a second topic in the storm, and its producer then has nothing to be judged by.
    if let Some((second, _)) = plan.producers.get_index(1) {
        let claim = holds(Guarantee::AckedRecordsSurvive, second);
        plan.expectations.retain(|it| *it != claim);
    }
    if rng.random_bool(0.5) && !plan.groups[0].config.contains_key("group.instance.id") {
        add_step(plan, 24_000, Action::AddPartitions { topic: topic_name(0), partitions: 10 });
    }
}

fn queue(plan: &mut Plan, rng: &mut TestRng) {
    plan.steps.clear();
    plan.cluster.controllers = Controllers::Apart(1);
    plan.producers.truncate(1);
    plan.producers[0].records = 150;
    plan.producers[0].every = up_to(100);
    if rng.random_bool(0.3) {
        plan.producers.clear();
        add_transactional(plan, "shop", "shop", &[2, 4], rng);
        add_transactional(plan, "web", "web", &[3, 6], rng);
        let share = plan.groups[0].share.as_mut().expect("it is a share group");
        share.extend(config(&[("share.isolation.level", "read_committed")]));
    }
    let group = &mut plan.groups[0];
    // The states are there before the first gust. Kafka empties one again if a request to initialize it comes late.
    group.start = Start::default();
    group.app.process = up_to(rng.random_range(20..=90));
    group.config.extend(config(&[("max.poll.records", "5")]));
    let name = plan.groups.keys()[0].clone();
    plan.expectations.push(holds(Guarantee::AcknowledgedIsFinal, &name));
    let events = [EventName::Acquired, EventName::Settled, EventName::Settled];
    let storm = storm(plan, &[Gust::ClientPause, Gust::ClientCrash], &events);
    Storm { during: 1_000..=9_000, ..storm }.add_to(plan, rng);
}

fn quorum(plan: &mut Plan, rng: &mut TestRng) {
    plan.cluster.controllers = Controllers::Apart(one_of(&[3, 3, 5], rng));
    plan.cluster.config.extend(config(&[
        ("controller.quorum.fetch.timeout.ms", "400"),
        ("controller.quorum.election.timeout.ms", "150"),
        ("controller.quorum.election.backoff.max.ms", "50"),
        ("controller.quorum.request.timeout.ms", "400"),
        ("metadata.max.idle.interval.ms", "60"),
    ]));
    plan.network.latency.max = Span::from_millis(one_of(&[4, 30, 60], rng));
    add_producer(plan, "shop", 50);
    keep_records(plan, rng);
    use Gust::*;
    let gusts = [VoterFailure, VoterFailure, LonelyController, LonelyController, VotersApart];
    let gusts = [&gusts.repeat(2)[..], &[Restart, Lonely]].concat();
    Storm { gusts, during: 1_000..=10_000, ..storm(plan, &[], &[]) }.add_to(plan, rng);
}
