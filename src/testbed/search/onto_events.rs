//! Moves a fault of a plan onto an event of the plan's own first run.
//!
//! A random time seldom hits a window of a millisecond, such as the one between an append and its replication. An event
//! trigger always does. The number and kinds of faults are unchanged, so the plan's expectations still apply.

use rand::{RngExt as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;
use retrial_plan::{Action, NodeRef, Plan, Step, Target, Trigger};
use retrial_trial::{Occurrence, occurrences};
use retrial_types::{SortedMap, node_id};
use retrial_verdicts::Trial;

use crate::search_space::is_valid;

/// How many events are tried until the resulting plan is valid.
const ATTEMPTS: usize = 5;
/// The fraction of crashes and pauses that are redirected to the broker of their event.
const AIMED: f64 = 0.75;

/// Returns the trial's plan with one fault at an event; `None` if it has no fault to move.
pub(crate) fn onto_event(trial: &Trial, rng: &mut ChaCha8Rng) -> Option<Plan> {
    let steps = &trial.plan.steps;
    let movable: Vec<usize> = (0..steps.len()).filter(|at| is_movable(&steps[*at])).collect();
    // Before the first step a cluster may still be starting.
    let first = steps.iter().filter_map(time_of).min()?;
    let mut events = occurrences(&trial.history);
    events.retain(|event| event.at >= first);
    for _ in 0..ATTEMPTS {
        let step = *movable.choose(rng)?;
        // A power loss keeps its target, so only events of that machine qualify.
        let only_on = match &steps[step].action {
            Action::PowerLoss { node: NodeRef::Name(name) } => Some(name),
            _ => None,
        };
        let suited = events.iter().filter(|it| only_on.is_none_or(|name| **name == *it.node));
        let Some(occurrence) = choose(suited, rng) else { continue };
        let mut plan = Plan::clone(&trial.plan);
        plan.steps[step].trigger = occurrence.trigger(&trial.plan);
        if rng.random_bool(AIMED) {
            aim(&mut plan, step, &occurrence.node);
        }
        if is_valid(&plan) {
            return Some(plan);
        }
    }
    None
}

/// Samples an event. Each combination of event kind and topic is equally likely, however rare it is.
fn choose<'a>(
    events: impl Iterator<Item = &'a Occurrence>,
    rng: &mut ChaCha8Rng,
) -> Option<&'a Occurrence> {
    let mut by_kind: SortedMap<_, Vec<&Occurrence>> = SortedMap::new();
    for event in events {
        by_kind.entry((event.name, &event.topic)).or_default().push(event);
    }
    let kinds: Vec<&Vec<&Occurrence>> = by_kind.values().collect();
    kinds.choose(rng)?.choose(rng).copied()
}

fn time_of(step: &Step) -> Option<u64> {
    let Trigger::At(at) = &step.trigger else { return None };
    Some(at.0.as_nanos() as u64)
}

/// True for a machine or link fault that is triggered by time.
fn is_movable(step: &Step) -> bool {
    let has_target = !matches!(step.action.clone().target(), Target::None);
    time_of(step).is_some()
        && has_target
        && !matches!(step.action, Action::Stop { .. } | Action::Deploy { .. })
}

/// Redirects a crash or pause of one broker, and the step that restarts it, to the broker of the event.
fn aim(plan: &mut Plan, step: usize, machine: &str) {
    let (Action::Crash { node } | Action::Pause { node, .. }) = &plan.steps[step].action else {
        return;
    };
    let was = node.clone();
    let was_broker = match &was {
        NodeRef::Name(name) => is_broker(name),
        NodeRef::Leader(_) | NodeRef::Follower(_) | NodeRef::Coordinator(_) => true,
        _ => false,
    };
    if !was_broker || !is_broker(machine) {
        return;
    }
    let id = plan.steps[step].id.clone();
    for (index, other) in plan.steps.iter_mut().enumerate() {
        let is_meant = index == step || (id.is_some() && other.trigger.after() == id.as_deref());
        if let Target::Machine(node) = other.action.target()
            && is_meant
            && *node == was
        {
            *node = NodeRef::Name(machine.to_owned());
        }
    }
}

fn is_broker(machine: &str) -> bool {
    machine.starts_with('b') && node_id(machine).is_some()
}
