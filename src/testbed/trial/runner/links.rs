//! Converts the plan's `[network]` table to the simulator's link options.

use retrial_plan::{Plan, SpanRange, SpanShape};
use retrial_sim::{Latency, LinkOptions, Probability};

pub(super) fn link_options(plan: &Plan) -> LinkOptions {
    LinkOptions {
        latency: latency(&plan.network.latency),
        loss: Probability::of(plan.network.loss),
        ..LinkOptions::default()
    }
}

fn latency(range: &SpanRange) -> Latency {
    let min = range.min.0;
    let max = range.max.0;
    match range.shape {
        SpanShape::Uniform => Latency::Uniform { min, max },
        SpanShape::Exponential => {
            Latency::Exponential { min, mean: max.saturating_sub(min) / 4, max }
        }
    }
}
