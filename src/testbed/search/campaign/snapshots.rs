//! Generates nodes that return after the start of the metadata log has been deleted, and so need a snapshot.
//!
//! A node first cleans its metadata log after a minute, so the load and faults of the `quorum` campaign are postponed
//! here.

use proptest::{prelude::*, sample::select};
use retrial_plan::{Action, End, Plan, Span, Start, Trigger};
use retrial_verdicts::CoverageGoal::{ControllerMoved, PowerLost};

use super::small_clusters::{self, Setting};
use super::steps::{GeneratedAction, node, span, step};
use super::swarm::{values_of, varied};
use super::{actors::config, blank::set, definition::Campaign};

/// The plans of `quorum`, a minute later, with a node that was away.
pub const SNAPSHOTS: Campaign = Campaign {
    name: "quorum-snapshots",
    claim: "no committed metadata is lost while nodes catch up from snapshots",
    strategy: || varied(plans()),
    must_reach: &[ControllerMoved, PowerLost],
};

const LATER: Span = Span::from_millis(59_000);

const SETTINGS: [&str; 2] = [
    "metadata.log.max.record.bytes.between.snapshots=1000|3000 metadata.max.retention.bytes=0|4000",
    "metadata.log.max.snapshot.interval.ms=15000 metadata.max.retention.ms=1000",
];
const ALWAYS: &str =
    "metadata.log.segment.ms=10000 controller.quorum.fetch.snapshot.max.bytes=50|500";

fn plans() -> impl Strategy<Value = Plan> {
    let settings = select(&SETTINGS[..])
        .prop_perturb(|row, mut rng| values_of(&format!("{row} {ALWAYS}"), &mut rng));
    let away = (node(vec!["c1", "c2", "c3", "b1"]), span(2_000..=20_000), span(60_000..=64_000));
    (small_clusters::plans(Setting::Quorum { voters: 3 }), settings, away).prop_map(
        |(mut plan, settings, (node, gone, back))| {
            plan.cluster.config.extend(settings);
            postpone(&mut plan);
            set(&mut plan, "first-sequence-on-empty-state", "zero");
            let away = GeneratedAction::Down(Action::Crash { node });
            plan.steps.extend(step("away".into(), gone, away, Span(back.0 - gone.0)));
            plan
        },
    )
}

fn postpone(plan: &mut Plan) {
    for step in &mut plan.steps {
        if let Trigger::At(at) = &mut step.trigger {
            at.0 += LATER.0;
        }
    }
    for producer in plan.producers.values_mut() {
        // A leader may be down while all of the records are sent, so the producer must keep retrying.
        producer.config = config(&[("batch.size", "0")]);
        if let Start::At(at) = &mut producer.start {
            at.0 += LATER.0;
        }
    }
    if let End::At(at) = &mut plan.run.end {
        at.0 += LATER.0;
    }
}
