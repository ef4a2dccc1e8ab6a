//! Lists the stress campaigns, each with its base plans and its coverage goals.

use proptest::{prelude::*, test_runner::TestRng};
use retrial_plan::Plan;
use retrial_verdicts::CoverageGoal::*;

use super::logs::{cleanup, producers, quorum, replication};
use super::members::{classic_group, group, pipeline, pipeline_stalls, queue};
use super::parts::{plain, shorten_timeouts};
use super::transactions::{late_requests, transactions, zombies};
use crate::campaign::definition::Campaign;
use crate::campaign::{groups, pipelines, queues};

macro_rules! stress_campaigns {
    ($($name:ident $word:literal $claim:literal $plans:expr, $change:expr, $must_reach:expr;)+) => {
        $(#[doc = $claim]
        pub const $name: Campaign = Campaign {
            name: $word,
            claim: $claim,
            strategy: || changed($plans, $change),
            must_reach: $must_reach,
        };)+

        /// All of them.
        pub(crate) const STRESS_CAMPAIGNS: &[&Campaign] = &[$(&$name),+];
    };
}

stress_campaigns! {
    STRESS_REPLICATION "stress-replication"
        "acknowledged records survive and are read once, under constant leader changes"
        Just(plain()), replication, &[LeaderMoved, Diverged, RetryWasDuplicate, PowerLost];
    STRESS_PRODUCERS "stress-producers"
        "a producer reports the true outcome of each send, while batches expire and responses are lost"
        Just(plain()), producers, &[SendOutcomeUnknown, RetryWasDuplicate];
    STRESS_CLEANUP "stress-cleanup"
        "compaction, retention and admin operations delete only what they may, under constant leader changes"
        Just(plain()), cleanup, &[Compacted, LeaderMoved, PositionReset, TopicDeletedWhileDown];
    STRESS_TRANSACTIONS "stress-transactions"
        "overlapping transactions stay atomic and isolated, under constant leader and coordinator changes"
        Just(plain()), transactions, &[TransactionsOverlapped, TransactionCoordinatorMoved, Compacted];
    STRESS_ZOMBIES "stress-zombies"
        "transactions stay atomic and isolated, while producers are replaced, time out and send late requests"
        Just(plain()), zombies, &[TransactionTakenOver, TransactionTimedOut];
    STRESS_LATE_REQUESTS "stress-late-requests"
        "transactions stay atomic and isolated, while batches, verifications and markers arrive after their end"
        Just(plain()), late_requests, &[SendOutcomeUnknown, TransactionCoordinatorMoved];
    STRESS_PIPELINE_STALLS "stress-pipeline-stalls"
        "a pipeline has each effect exactly once, while members stall or crash in mid-transaction"
        pipelines::plans(), pipeline_stalls, &[SessionExpired];
    STRESS_PIPELINES "stress-pipelines"
        "a pipeline has each effect exactly once, under constant membership and coordinator changes"
        pipelines::plans(), pipeline, &[TransactionCoordinatorMoved, SessionExpired];
    STRESS_GROUPS "stress-groups"
        "a group processes every record, under constant membership and coordinator changes"
        groups::plans(), group, &[CoordinatorLostInRebalance, AddedPartitionAssigned];
    STRESS_CLASSIC_GROUPS "stress-classic-groups"
        "a classic group processes every record, while members crash during slow rebalances"
        groups::classic_plans(), classic_group, &[RebalanceWithinRebalance, AddedPartitionAssigned];
    STRESS_QUEUES "stress-queues"
        "a share group processes every record, under constant leader and coordinator changes"
        queues::plans(), queue, &[LeaderMoved, DeliveredTwice];
    STRESS_QUORUM "stress-quorum"
        "no committed metadata is lost, under constant controller elections"
        Just(plain()), quorum, &[ControllerMoved, PowerLost];
}

fn changed(
    plans: impl Strategy<Value = Plan> + 'static,
    change: fn(&mut Plan, &mut TestRng),
) -> BoxedStrategy<Plan> {
    let changed = plans.prop_perturb(move |mut plan, mut rng| {
        change(&mut plan, &mut rng);
        shorten_timeouts(&mut plan, &mut rng);
        plan
    });
    changed.boxed()
}
