//! Names each storm, with the plans that it begins from and the states that it must reach.

use proptest::{prelude::*, test_runner::TestRng};
use retrial_checker::CoverageGoal::*;
use retrial_plan::Plan;

use super::logs::{cleanup, producers, quorum, replication};
use super::members::{classic_group, group, handovers, pipeline, queue};
use super::parts::{hurry, plain};
use super::transactions::{late_requests, transactions, zombies};
use crate::draw::Campaign;
use crate::{groups, pipelines, queues};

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
        pub(crate) const STORMS: &[&Campaign] = &[$(&$name),+];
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
