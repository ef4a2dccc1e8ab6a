//! Generates the faults of `[chaos]` from a trial's seed.

use std::sync::Arc;

use rand::{SeedableRng, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;
use retrial_machines::sample;
use retrial_plan::{Action, ChaosFault, ChaosPlan, NodeRef, Plan, Span, Step, Subject, Trigger};

/// A separate random stream, independent of the seed's other uses.
const STREAM: u64 = 0x6368_616f;

/// Returns the plan with `[chaos]` expanded into steps, so that rerunning the result generates nothing new.
pub(super) fn expand(plan: &Arc<Plan>, seed: u64) -> Arc<Plan> {
    let Some(chaos) = &plan.chaos else { return Arc::clone(plan) };
    let mut expanded = Plan { chaos: None, ..(**plan).clone() };
    expanded.steps.extend(steps(plan, chaos, seed));
    // A program's disk is simulated only if a step concerns it. That must not depend on which faults the seed picks.
    let nodes = chaos.targets(ChaosFault::PowerLoss, plan).into_iter();
    let nodes = nodes.filter(|_| {
        [ChaosFault::PowerLoss, ChaosFault::FullDisk, ChaosFault::Freeze]
            .iter()
            .any(|it| chaos.faults.contains(it))
    });
    for node in nodes.filter(|node| plan.runs_program(&node.to_string())) {
        let action = Action::HealDisk { node };
        expanded.steps.push(Step {
            id: None,
            trigger: Trigger::At(Span::default()),
            action,
            say: None,
        });
    }
    Arc::new(expanded)
}

fn steps(plan: &Plan, chaos: &ChaosPlan, seed: u64) -> Vec<Step> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(STREAM);
    let mut faults = chaos.faults.clone();
    faults.retain(|fault| !chaos.targets(*fault, plan).is_empty());
    let mut steps = Vec::new();
    let mut at = chaos.from.0;
    for number in 1.. {
        at += sample(&chaos.every, &mut rng);
        if at > chaos.until.0 {
            break;
        }
        let lasts = Span(sample(&chaos.lasts, &mut rng));
        let Some(fault) = faults.choose(&mut rng) else { break };
        let node = chaos.targets(*fault, plan).choose(&mut rng).expect("it has a target").clone();
        steps.extend(fault.steps(
            format!("chaos-{number}"),
            Trigger::At(Span(at)),
            fault.victim(node, plan),
            lasts,
        ));
        at += lasts.0;
    }
    // Only `stop` also applies to a group, which may have the machine's name.
    for step in &mut steps {
        if let Action::Stop { node: NodeRef::Name(name) } = &mut step.action {
            *name = plan.reference(name, Subject::MACHINES);
        }
    }
    steps
}
