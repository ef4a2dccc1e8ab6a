//! Nemeses for transactions: a producer or a batch that reappears after its transaction has ended.
//!
//! They modify generated pipelines, which on their own trigger historical bugs 30 to 35 too rarely.

use proptest::prelude::*;
use retrial_plan::{
    Action, AwaitSend, EventName, NodeRef, Plan, ProducerApp, Span, Start, TextTemplate,
};
use retrial_verdicts::CoverageGoal;

use super::actors::{config, first_partition, topic_name, up_to};
use super::nemeses::{after, one_way, step, when};
use super::pipelines::{self, PIPELINE, PRODUCER};
use super::{blank::set, definition::Campaign, steps::span};

pub(super) const LATE_PRODUCER: Campaign = Campaign {
    name: "transactions-late-producer",
    claim: "transactions stay atomic when a producer pauses until its transaction is aborted",
    strategy: || Late::Producer.in_half(pipelines::plans()),
    must_reach: &[CoverageGoal::TransactionTimedOut, CoverageGoal::Paused],
};

pub(super) const FORGOTTEN_PRODUCER: Campaign = Campaign {
    name: "transactions-forgotten-producer",
    claim: "transactions stay atomic when a producer pauses until another has replaced it",
    strategy: || Late::Forgotten.in_half(pipelines::plans()),
    must_reach: &[CoverageGoal::TransactionTakenOver, CoverageGoal::Paused],
};

pub(super) const LATE_BATCH: Campaign = Campaign {
    name: "transactions-late-batch",
    claim: "transactions stay atomic when batches arrive after their producer has abandoned them",
    strategy: || Late::Batch.in_half(pipelines::plans()),
    must_reach: &[CoverageGoal::TransactionAborted],
};

pub(super) const LATE_END: Campaign = Campaign {
    name: "transactions-late-end",
    claim: "transactions stay atomic when an EndTxn request arrives during the next transaction",
    strategy: || Late::End.in_half(pipelines::plans()),
    must_reach: &[CoverageGoal::TransactionAborted],
};

pub(super) const LATE_MEMBER: Campaign = Campaign {
    name: "transactions-late-member",
    claim: "a pipeline has each effect exactly once when a member loses partitions whose offsets are in its open transaction",
    strategy: || Late::Member.in_half(pipelines::plans()),
    must_reach: &[CoverageGoal::Paused],
};

/// What arrives late, and why.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Late {
    /// The producer was paused for longer than `transaction.timeout.ms`.
    Producer,
    /// The producer was paused, another process replaced it, and none of its records remain in the log.
    Forgotten,
    /// A batch expired while it was in flight, and the producer aborted the transaction.
    Batch,
    /// The producer retried EndTxn, and began the next transaction before the first request arrived.
    End,
    /// A member of the pipeline was paused with offsets in its transaction, and its partitions have another owner.
    Member,
}

/// The process that takes over the producer's transactional id.
const SUCCESSOR: &str = "shop-again";
/// The length of a pause. The load continues for longer than this after the first acknowledgements.
const PAUSE: Span = Span::from_millis(9_000);
/// The length of a delay that affects one request, but not its retry.
const ONE_REQUEST: Span = Span::from_millis(100);
/// Both requests of a batch are sent before this has passed, see [`Late::change`].
const BOTH_REQUESTS: Span = Span::from_millis(1_900);

impl Late {
    /// Changes half of the plans.
    pub(crate) fn in_half(
        self,
        plans: impl Strategy<Value = Plan> + 'static,
    ) -> BoxedStrategy<Plan> {
        (plans, any::<bool>(), 1..=9u64, span(4_000..=8_000))
            .prop_map(move |(mut plan, changed, acked, wait)| {
                if changed {
                    self.change(&mut plan, acked, wait);
                }
                plan
            })
            .boxed()
    }

    /// Starts the nemesis after `acked` acknowledgements. The producer awaits each send, so it is within a transaction
    /// at that point.
    fn change(self, plan: &mut Plan, acked: u64, wait: Span) {
        let producer = plan.producers.get_mut(PRODUCER).expect("every pipeline has it");
        let app = ProducerApp { await_send: AwaitSend::Each, ..producer.app.clone() };
        producer.app = ProducerApp { records_per_transaction: 5, abort_every: None, ..app };
        let moment = when(EventName::Acked, PRODUCER, acked, None);
        let shop = NodeRef::Name(PRODUCER.to_owned());
        let pause = Action::Pause { node: shop.clone(), lasts: Some(PAUSE) };
        match self {
            Late::Producer => {
                // Its next record is the last of the transaction, and often the first in its partition.
                producer.app.records_per_transaction = 2;
                producer.key = Some(TextTemplate("{i}".into()));
                producer.config.extend(config(&[("transaction.timeout.ms", "1500")]));
                let moment = when(EventName::Acked, PRODUCER, 2 * acked - 1, None);
                plan.steps.push(step("pause", moment, pause));
            }
            Late::Forgotten => {
                let mut successor = producer.clone();
                successor.records = 5;
                successor.start = Start::ByStep;
                plan.producers.insert(SUCCESSOR.to_owned(), successor);
                let start = Action::Start { actor: SUCCESSOR.to_owned() };
                let keep = Action::AlterConfig {
                    replace: false,
                    topic: topic_name(0),
                    config: config(&[("retention.ms", "-1")]),
                };
                plan.steps.extend([
                    step("pause", moment, pause),
                    step("again", after("pause", Span::from_millis(500)), start),
                    step("keep", after("pause", wait), keep),
                ]);
            }
            Late::End => {
                producer.config.extend(config(&[("request.timeout.ms", "1000")]));
                producer.app.records_per_transaction = 2;
                producer.app.abort_every = Some(2);
                producer.every = Some(up_to(2_000));
                let links = one_way(shop, NodeRef::Coordinator(PRODUCER.to_owned()));
                let ending = when(EventName::TransactionEnding, PRODUCER, acked, None);
                let delay = Action::Delay { links, by: wait, lasts: Some(ONE_REQUEST) };
                plan.steps.push(step("slow", ending, delay));
                // With version 1 Kafka still has this bug: only KIP-890 gives each transaction an epoch of its own.
                set(plan, "transaction-version", "2");
            }
            Late::Member => {
                let group = plan.groups.get_mut(PIPELINE).expect("every pipeline has it");
                let member = group.members[0].clone();
                let its_producer = group.producer.as_mut().expect("it writes transactions");
                its_producer.config.extend(config(&[("transaction.timeout.ms", "60000")]));
                let sent = when(EventName::OffsetsSent, &member, acked, None);
                let pause = Action::Pause { node: NodeRef::Name(member), lasts: Some(PAUSE) };
                plan.steps.push(step("pause", sent, pause));
            }
            Late::Batch => {
                let timeouts = [("request.timeout.ms", "1000"), ("delivery.timeout.ms", "2000")];
                producer.config.extend(config(&timeouts));
                let links = one_way(shop, NodeRef::Leader(first_partition()));
                let delay = Action::Delay { links, by: wait, lasts: Some(BOTH_REQUESTS) };
                plan.steps.push(step("slow", moment, delay));
            }
        }
    }
}
