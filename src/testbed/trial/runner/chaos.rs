//! Generates the faults of `[chaos]` from a trial's seed.

use std::sync::Arc;

use rand::{SeedableRng, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;
use retrial_plan::{Action, ChaosFault, ChaosPlan, Links, Plan, Span, Step, Trigger};
use retrial_sim::Fork;

use crate::workload::sample;

/// A separate random stream, independent of the seed's other uses.
const STREAM: u64 = 0x6368_616f;

/// Returns the plan with `[chaos]` expanded into steps, so that rerunning the result generates nothing new.
pub(super) fn expand(plan: &Arc<Plan>, seed: u64, fork: Option<Fork>) -> Arc<Plan> {
    let Some(chaos) = &plan.chaos else { return Arc::clone(plan) };
    let mut expanded = Plan { chaos: None, ..(**plan).clone() };
    expanded.steps.extend(steps(chaos, seed, fork));
    // A program's disk is simulated only if a step concerns it. That must not depend on which faults the seed picks, or
    // a fork would change the past.
    let nodes = chaos.nodes.iter().filter(|_| chaos.faults.contains(&ChaosFault::PowerLoss));
    for node in nodes.filter(|node| plan.runs_program(&node.to_string())) {
        let action = Action::HealDisk { node: node.clone() };
        expanded.steps.push(Step {
            id: None,
            trigger: Trigger::At(Span::default()),
            action,
            say: None,
        });
    }
    Arc::new(expanded)
}

fn steps(chaos: &ChaosPlan, seed: u64, mut fork: Option<Fork>) -> Vec<Step> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(STREAM);
    let mut steps = Vec::new();
    let mut at = chaos.from.0;
    for number in 1.. {
        let calm_since = at;
        at += sample(&chaos.every, &mut rng);
        if let Some(fork) = fork.take_if(|fork| at > fork.at) {
            fork.apply(&mut rng);
            // The history before the fork is fixed, so this fault cannot start earlier.
            at = (calm_since + sample(&chaos.every, &mut rng)).max(fork.at);
        }
        if at > chaos.until.0 {
            break;
        }
        let lasts = Span(sample(&chaos.lasts, &mut rng));
        let (Some(fault), Some(node)) =
            (chaos.faults.choose(&mut rng), chaos.nodes.choose(&mut rng))
        else {
            break;
        };
        let node = node.clone();
        let restart = Some(Action::Restart { node: node.clone() });
        let (action, heal) = match fault {
            ChaosFault::Crash => (Action::Crash { node }, restart),
            ChaosFault::PowerLoss => (Action::PowerLoss { node }, restart),
            ChaosFault::Pause => (Action::Pause { node, lasts: Some(lasts) }, None),
            ChaosFault::NetworkPartition => {
                (Action::NetworkPartition { links: Links::Of(node), lasts: Some(lasts) }, None)
            }
        };
        let id = format!("chaos-{number}");
        let trigger = Trigger::At(Span(at));
        steps.push(Step { id: Some(id.clone()), trigger, action, say: None });
        if let Some(action) = heal {
            let trigger = Trigger::After { step: id, wait: lasts };
            steps.push(Step { id: None, trigger, action, say: None });
        }
        at += lasts.0;
    }
    steps
}
