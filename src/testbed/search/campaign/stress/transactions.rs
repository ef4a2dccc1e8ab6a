//! The stress campaigns for transactional producers.

use proptest::{prelude::*, test_runner::TestRng};
use retrial_plan::{
    Action, EventName, Exemption, Expectation, Guarantee, Plan, ProducerApp, ProducerExit, Span,
    SpanRange, Start, TextTemplate,
};

use super::parts::{
    FAULTS_MS, LOAD_MS, RACKS, SAFE_DELETE_RETENTION_MS, SHORT_DELIVERY_TIMEOUT, add_producer,
    add_reader, add_readers, add_step, compact, fault_schedule, keep_records,
};
use crate::campaign::actors::{config, topic_name, up_to, writer};
use crate::campaign::blank::{set, topic};
use crate::campaign::claims::except;
use crate::campaign::fault_patterns::{FaultPattern, FaultSchedule, one_of};
use crate::campaign::nemeses::{named, step, when};

/// Adds a producer of transactions of one of these lengths.
pub(super) fn add_transactional(
    plan: &mut Plan,
    name: &str,
    id: &str,
    lengths: &[u64],
    rng: &mut TestRng,
) {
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

pub(super) const OF_TRANSACTIONS: &[EventName] = &[EventName::TransactionDecided; 3];

/// Picks the transaction version, and adds the guarantees of transactions. Returns true for version 2.
fn keep_transactions(plan: &mut Plan, rng: &mut TestRng) -> bool {
    keep_records(plan, rng);
    use Guarantee::*;
    let claims =
        [TransactionsAtomic, TransactionsInOrder, NoHangingTransaction, LastStableOffsetAdvances];
    plan.expectations.extend(claims.map(|guarantee| Expectation::holds(guarantee, &topic_name(0))));
    except(&mut plan.expectations, &[NoDuplicateAppend], &[Exemption::BatchRenumbered]);
    let is_second = rng.random_bool(0.6);
    set(plan, "transaction-version", if is_second { "2" } else { "1" });
    is_second
}

pub(super) fn transactions(plan: &mut Plan, rng: &mut TestRng) {
    add_transactional(plan, "shop", "shop", &[1, 2, 3], rng);
    add_transactional(plan, "web", "web", &[3, 6, 15], rng);
    plan.producers["web"].config.extend(config(&[("transaction.timeout.ms", "60000")]));
    let has_late_packets = keep_transactions(plan, rng);
    if rng.random_bool(0.4) {
        compact(plan, one_of(&[SAFE_DELETE_RETENTION_MS, "600000"], rng), rng);
    }
    add_readers(plan, rng);
    FaultSchedule {
        has_late_packets,
        ..fault_schedule(plan, &[FaultPattern::LostResponses], OF_TRANSACTIONS)
    }
    .add_to(plan, rng);
    if rng.random_bool(0.3) {
        delete_in_transaction(plan, rng);
    }
    if rng.random_bool(0.4) {
        leave_transaction_open(plan, rng);
    }
}

/// Adds a producer that exits in the middle of a transaction. Only the coordinator's timeout aborts that transaction.
fn leave_transaction_open(plan: &mut Plan, rng: &mut TestRng) {
    let settings = config(&[("transactional.id", "kiosk"), ("transaction.timeout.ms", "3000")]);
    let mut kiosk = writer(topic_name(0), 1, 0, settings);
    kiosk.key = Some(TextTemplate("kiosk".into()));
    kiosk.start = Start::At(Span::from_millis(rng.random_range(LOAD_MS / 2..FAULTS_MS.1)));
    kiosk.app = ProducerApp {
        records_per_transaction: 2,
        flush: true,
        exit: ProducerExit::Abandon,
        ..kiosk.app
    };
    plan.producers.insert("kiosk".into(), kiosk);
    // Its records then look as if it had been idle for longer than `producer.id.expiration.ms`.
    if rng.random_bool(0.5) {
        add_step(plan, 0, Action::Skew { node: named("kiosk"), by_ms: -2 * 86_400_000 });
    }
}

/// Adds another topic, which is deleted while a transaction is open in it. Its marker has no partition then.
fn delete_in_transaction(plan: &mut Plan, rng: &mut TestRng) {
    let deleted = topic_name(1);
    plan.topics.insert(deleted.clone(), topic(1, 3));
    plan.cluster.config.extend(config(&[("auto.create.topics.enable", "false")]));
    let settings = config(&[("transactional.id", "till"), ("delivery.timeout.ms", "3000")]);
    let mut till = writer(deleted.clone(), 2, 0, settings);
    till.every = Some(SpanRange { min: Span::from_millis(1_000), ..up_to(1_500) });
    till.start = Start::At(Span::from_millis(rng.random_range(0..LOAD_MS / 2)));
    till.app.records_per_transaction = 2;
    plan.producers.insert("till".into(), till);
    let acked = when(EventName::Acked, "till", 1, None);
    plan.steps.push(step("delete", acked, Action::DeleteTopic { topic: deleted }));
}

pub(super) fn zombies(plan: &mut Plan, rng: &mut TestRng) {
    plan.topics[&topic_name(0)].partitions = rng.random_range(1..=3);
    add_transactional(plan, "shop", "shop", &[1, 2, 4], rng);
    let second = if rng.random_bool(0.5) { "shop" } else { "web" };
    add_transactional(plan, "web", second, &[1, 2, 4], rng);
    for producer in plan.producers.values_mut() {
        producer.key = Some(TextTemplate("{i}".into()));
        producer.app.restart_after = Some(Span::from_millis(rng.random_range(300..2_000)));
    }
    let has_late_packets = keep_transactions(plan, rng);
    use FaultPattern::*;
    let of_clients = [LateRequests, LostResponses, ClientPause, ClientPause, IsolatedClient];
    let patterns = [&of_clients[..], &[LateRequests, LateMarker, OvertakenVerification]].concat();
    let mut schedule = FaultSchedule {
        has_late_packets,
        ..fault_schedule(plan, &patterns.repeat(2), OF_TRANSACTIONS)
    };
    schedule.clients = plan.producers.keys().cloned().collect();
    schedule.add_to(plan, rng);
    add_readers(plan, rng);
}

/// Short delivery timeouts make batches arrive late. With transaction version 2, markers arrive late as well.
pub(super) fn late_requests(plan: &mut Plan, rng: &mut TestRng) {
    plan.topics[&topic_name(0)].partitions = 3;
    for name in ["shop", "web"] {
        add_transactional(plan, name, name, &[3, 6], rng);
        plan.producers[name].key = Some(TextTemplate("{i}".into()));
    }
    let has_late_packets = keep_transactions(plan, rng);
    use FaultPattern::*;
    let mut patterns = vec![MarkerOfCrashedCoordinator, LostResponses, Lagging];
    let expires_early = !has_late_packets || rng.random_bool(0.4);
    patterns.extend(match (has_late_packets, expires_early) {
        (true, false) => vec![LateMarker, LateMarker, LateMarker, LateRequests],
        (true, true) => vec![LateMarker, LateFirstBatch, LateFirstBatch, LateFirstBatch],
        (false, _) => [OvertakenVerification, HeldUntilDecision].repeat(3),
    });
    if expires_early {
        for producer in plan.producers.values_mut() {
            producer.config.extend(config(&SHORT_DELIVERY_TIMEOUT));
        }
    }
    FaultSchedule { patterns, has_late_packets, ..fault_schedule(plan, &[], OF_TRANSACTIONS) }
        .add_to(plan, rng);
    add_reader(plan, "early", 0, RACKS[0], rng);
    if !has_late_packets {
        // A held batch may outlast the abort of its transaction, and arrive in the next one.
        let claims = [Guarantee::TransactionsAtomic, Guarantee::ReadCommitted];
        except(&mut plan.expectations, &claims, &[Exemption::LateTransactionRequest]);
    }
}
