//! Measures how the cost of the standard trial scales with the number of brokers, partitions and records.

use std::{hint::black_box, time::Duration};

use cpu_time::ProcessTime;
use retrial_plan::{Controllers, Plan, Span, SpanRange};
use retrial_trial::run_trial;

/// Number of trials of each size.
const TRIALS: u64 = 8;
/// How long the producers send, whatever the number of records.
const SENDING_MS: u64 = 25_000;

/// A dimension to scale, with its sizes in ascending order. The first size is that of the standard trial.
struct Dimension {
    what: &'static str,
    sizes: [u32; 3],
    set: fn(&mut Plan, u32),
}

const DIMENSIONS: [Dimension; 3] = [
    Dimension { what: "brokers", sizes: [3, 5, 9], set: brokers },
    Dimension { what: "partitions", sizes: [6, 60, 600], set: partitions },
    Dimension { what: "records", sizes: [1_000, 4_000, 16_000], set: records },
];

/// Sets the number of brokers; the quorum does not change.
fn brokers(plan: &mut Plan, count: u32) {
    plan.cluster.brokers = count;
    plan.cluster.controllers = Controllers::Combined(3);
}

fn partitions(plan: &mut Plan, count: u32) {
    for topic in plan.topics.values_mut() {
        topic.partitions = count;
    }
}

fn records(plan: &mut Plan, count: u32) {
    let each = u64::from(count) / plan.producers.len() as u64;
    let every = Span(Duration::from_micros(1_000 * SENDING_MS / each));
    for producer in plan.producers.values_mut() {
        producer.records = each;
        producer.every = Some(SpanRange::fixed(every));
    }
}

/// Prints a row for each size. The last column is the marginal cost, which is constant if growth is linear.
pub fn show(standard: &Plan) {
    println!("growth of the standard trial, milliseconds of CPU");
    println!("  {:>10} {:>8} {:>9} {:>9} {:>14}", "", "", "a trial", "messages", "marginal cost");
    for Dimension { what, sizes, set } in DIMENSIONS {
        let mut before: Option<(u32, f64)> = None;
        for size in sizes {
            let mut plan = standard.clone();
            set(&mut plan, size);
            let (cost, messages) = cost(&plan);
            let more = before.map_or(String::new(), |(fewer, less)| {
                format!("{:.3}", (cost - less) / f64::from(size - fewer))
            });
            println!("  {what:>10} {size:>8} {cost:>9.1} {messages:>9} {more:>14}");
            before = Some((size, cost));
        }
    }
}

/// Returns the mean CPU time (in milliseconds) and the mean number of messages per trial.
fn cost(plan: &Plan) -> (f64, u64) {
    let started = ProcessTime::now();
    let mut messages = 0;
    for seed in 0..TRIALS {
        let trial = black_box(run_trial(&plan.clone().into(), None, seed));
        assert!(trial.passed(), "seed {seed}: {:?} {:?}", trial.end, trial.expectation_results);
        messages += trial.messages;
    }
    (1000.0 * started.elapsed().as_secs_f64() / TRIALS as f64, messages / TRIALS)
}
