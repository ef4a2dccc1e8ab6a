//! Generates a reader that seeks around in its log, as a dashboard or an admin tool does.
//!
//! Only such a consumer gets ahead of the follower from which it reads, or repeatedly starts in the middle of a batch
//! or a transaction. Its only guarantee is the right records at each position, which `protocol-conformance` checks.

use proptest::{prelude::*, test_runner::TestRng};
use retrial_plan::{Action, App, LoopStep, OnError, Plan, ReaderPlan, SeekTo, Span};

use super::actors::{config, first_partition};
use super::{fault_patterns::one_of, nemeses::named, steps::at};

const NAME: &str = "dashboard";

/// Adds the reader in this rack, with seeks until this time.
pub(super) fn add(plan: &mut Plan, rack: &str, until_ms: u64, rng: &mut TestRng) {
    let isolation = one_of(&["read_committed", "read_uncommitted"], rng);
    let reader = ReaderPlan {
        assign: vec![first_partition()],
        seek: Default::default(),
        group_id: None,
        client: Default::default(),
        start: Default::default(),
        app: App { steps: vec![LoopStep::Poll], on_error: OnError::PollAgain, ..App::default() },
        config: config(&[
            ("enable.auto.commit", "false"),
            ("auto.offset.reset", "earliest"),
            ("isolation.level", isolation),
            ("client.rack", rack),
        ]),
    };
    plan.readers.insert(NAME.into(), reader);
    let mut millis = 1_000;
    while millis < until_ms {
        let earlier = rng.random_range(0..millis);
        let to = match rng.random_range(0..8) {
            0 => SeekTo::Time(Span::from_millis(earlier)),
            1 => SeekTo::Offset(earlier as i64 / 100),
            _ => SeekTo::End,
        };
        plan.steps.push(at(millis, Action::Seek { node: named(NAME), to }));
        millis += rng.random_range(300..=1_500);
    }
}
