//! Chooses the pace of the producers that have no `every`.
//!
//! Input that is sent at once is done before the first automatic commit, and no rebalance ever finds work in hand.

use std::time::Duration;

use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use retrial_history::History;
use retrial_plan::{End, EventName, Plan, ProducerPlan, Span, SpanRange, Start};

use crate::runner::{broker_config, longest_session};
use crate::watch::occurrences;

/// Kafka's default of `auto.commit.interval.ms`, for a plan without a group.
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);

/// The input is not spread over more than this, whatever the timeouts are.
const LONGEST_INPUT: Duration = Duration::from_secs(120);

/// Gives each producer without `every` a pace. `dry_run` runs a plan without the faults of `[chaos]`.
pub(super) fn choose(plan: &mut Plan, rng: &mut ChaCha8Rng, dry_run: &dyn Fn(&Plan) -> History) {
    if unpaced(plan).next().is_none() {
        return;
    }
    let joined = broker_config(plan).group_initial_rebalance_delay;
    let total = match rng.random_range(0..20) {
        // A backlog, which the consumers get in large batches.
        0..4 => Duration::ZERO,
        4..9 => {
            start_before_commit(plan, rng, dry_run);
            Duration::ZERO
        }
        // It goes on through the first join and the first automatic commits.
        9..18 => joined + commit_interval(plan) * rng.random_range(20..=220) / 100,
        // It goes on until a member that has failed is replaced.
        _ => joined + COMMIT_INTERVAL + longest_session(plan) * rng.random_range(100..=125) / 100,
    };
    let end = if let End::At(end) = plan.run.end { Some(end) } else { None };
    let limits = [end, plan.run.limit].into_iter().flatten().map(|limit| limit.0 / 2);
    let total = limits.fold(total.min(LONGEST_INPUT), Duration::min);
    for producer in unpaced(plan) {
        let longest = 2 * total.as_micros() as u64 / producer.records.max(1);
        // Whole milliseconds are easier to read in a shrunk plan.
        let max = if longest < 10_000 { longest } else { longest - longest % 1_000 };
        producer.every =
            Some(SpanRange { max: Span(Duration::from_micros(max)), ..SpanRange::default() });
    }
}

/// Returns the simulated producers whose pace is open. Those of a story have to keep in step, and `send` steps pace themselves.
fn unpaced(plan: &mut Plan) -> impl Iterator<Item = &mut ProducerPlan> {
    let is_open = !plan.run.paced && !plan.has_followers();
    let simulated: Vec<_> =
        plan.producers.keys().map(|name| plan.simulates_producer(name)).collect();
    let all = plan.producers.values_mut().zip(simulated);
    all.filter_map(move |(it, is_simulated)| {
        (is_open && is_simulated && it.every.is_none()).then_some(it)
    })
}

fn commit_interval(plan: &Plan) -> Duration {
    let groups = plan.groups.iter().filter_map(|(name, group)| group.client_configs(name).ok());
    let intervals = groups.flatten().map(|config| config.auto_commit_interval);
    intervals.filter(|it| *it != Duration::MAX).max().unwrap_or(COMMIT_INTERVAL)
}

/// Delays the input until just before a commit that a timer makes, so that this finds records in hand.
fn start_before_commit(plan: &mut Plan, rng: &mut ChaCha8Rng, dry_run: &dyn Fn(&Plan) -> History) {
    let start_at = |plan: &Plan, millis| {
        let mut plan = plan.clone();
        let prompt = unpaced(&mut plan).filter(|it| it.start == Start::default());
        prompt.for_each(|it| it.start = Start::At(Span::from_millis(millis)));
        plan
    };
    let Some((_, commit)) = first_and_last(&dry_run(plan), EventName::Committing) else { return };
    // How long a producer needs to connect depends on the seed, so a second run measures it.
    let later = dry_run(&start_at(plan, commit));
    let Some((first, last)) = first_and_last(&later, EventName::Processed) else { return };
    let lead = first.saturating_sub(commit) + rng.random_range(0..=(last - first).min(1_000) / 2);
    *plan = start_at(plan, commit.saturating_sub(lead));
}

/// Returns the milliseconds of the first and the last such event.
fn first_and_last(history: &History, name: EventName) -> Option<(u64, u64)> {
    let all = occurrences(history);
    let mut times = all.iter().filter(|it| it.name == name).map(|it| it.at / 1_000_000);
    times.clone().next().zip(times.next_back())
}
