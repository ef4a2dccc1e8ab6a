//! Turns generated faults and actions into the steps of a plan.

use std::{fmt::Debug, ops::RangeInclusive};

use proptest::{prelude::*, sample::select};
use retrial_plan::{
    Action, ChaosFault, ElectionType, Link, Links, NodeRef, Span, Step, Trigger, Victim,
};
use retrial_types::TopicPartition;

/// An action at a random time, optionally followed by a second one.
#[derive(Clone, Debug)]
#[allow(clippy::large_enum_variant, reason = "a plan has only a few")]
pub(super) enum GeneratedAction {
    /// A fault that `[chaos]` has too. It lasts for a random time, unless that is given here.
    Chaos(ChaosFault, Victim, Option<Span>),
    /// The action alone.
    Once(Action),
    /// The wait is random, unless it is given here.
    Twice { first: Action, wait: Option<Span>, second: Action },
    /// The action stops machines, which start again later.
    Down(Action),
    /// The machine shuts down gracefully, and returns with an empty disk. It is `down` before the disk is wiped.
    Wiped { node: NodeRef, down: Span },
}

impl GeneratedAction {
    /// Gives the partition another preferred leader, and elects it.
    pub(crate) fn moved(partition: TopicPartition, order: [&str; 3]) -> GeneratedAction {
        let replicas = order.map(str::to_owned).into();
        GeneratedAction::Twice {
            first: Action::Reassign { partition: partition.clone(), replicas },
            wait: Some(Span::from_millis(150)),
            second: Action::Elect { partition: Some(partition), election: ElectionType::Preferred },
        }
    }
}

pub(super) fn node<N>(names: Vec<N>) -> impl Strategy<Value = NodeRef> + Clone + use<N>
where
    N: Clone + Debug + Into<String> + 'static,
{
    select(names).prop_map(|name| NodeRef::Name(name.into()))
}

pub(super) fn span(millis: RangeInclusive<u64>) -> impl Strategy<Value = Span> + Clone {
    millis.prop_map(Span::from_millis)
}

/// Picks the link from one machine to another, or both ways between them.
pub(super) fn links_between(
    from: &'static [&'static str],
    to: &'static [&'static str],
) -> impl Strategy<Value = Links> + Clone {
    let pairs = from.iter().flat_map(|from| to.iter().map(move |to| (*from, *to)));
    let pairs: Vec<(&str, &str)> = pairs.filter(|(from, to)| from != to).collect();
    (select(pairs), 0..3u8).prop_map(|((from, to), direction)| {
        link(NodeRef::Name(from.into()), NodeRef::Name(to.into()), direction)
    })
}

/// Returns the link between two machines: both directions if `direction` is 0, only the reverse if 1, and only forward if 2.
pub(super) fn link(from: NodeRef, to: NodeRef, direction: u8) -> Links {
    let (from, to) = if direction == 1 { (to, from) } else { (from, to) };
    Links::Some(vec![Link { from, to, both_ways: direction == 0 }])
}

/// Returns the steps of the generated actions: each at its time, and its second action after its wait.
pub(super) fn steps(generated: Vec<(Span, GeneratedAction, Span)>) -> Vec<Step> {
    let mut steps = Vec::new();
    for (index, (at, generated, wait)) in generated.into_iter().enumerate() {
        steps.extend(step(format!("fault-{}", index + 1), at, generated, wait));
    }
    steps
}

/// Returns the steps of one generated action, with ids that begin with `name`.
pub(super) fn step(name: String, at: Span, generated: GeneratedAction, wait: Span) -> Vec<Step> {
    let (first, then) = match generated {
        GeneratedAction::Chaos(fault, victim, lasts) => {
            let mut steps = fault.steps(name, Trigger::At(at), victim, lasts.unwrap_or(wait));
            if let [only] = &mut steps[..] {
                only.id = None;
            }
            return steps;
        }
        GeneratedAction::Once(action) => (action, vec![]),
        GeneratedAction::Twice { first, wait: given, second } => {
            (first, vec![(given.unwrap_or(wait), second)])
        }
        GeneratedAction::Down(action) => {
            let node = NodeRef::Step(name.clone());
            (action, vec![(wait, Action::Restart { node })])
        }
        GeneratedAction::Wiped { node, down } => {
            let wipe = Action::WipeDisk { node: node.clone() };
            let restart = Action::Restart { node: node.clone() };
            (Action::Stop { node }, vec![(down, wipe), (wait, restart)])
        }
    };
    let last = then.len();
    // The first id is the name itself; later ones add a number. Only a step that another one follows needs its id.
    let mut id = name.clone();
    let first_id = (last > 0).then(|| name.clone());
    let mut steps = vec![Step {
        id: first_id,
        trigger: Trigger::At(at),
        action: first,
        rejected: None,
        clicked: false,
        say: None,
    }];
    for (index, (wait, action)) in (1..).zip(then) {
        let trigger = Trigger::After { step: id, wait };
        id = format!("{name}-{index}");
        let own_id = (index < last).then(|| id.clone());
        steps.push(Step { id: own_id, trigger, action, rejected: None, clicked: false, say: None });
    }
    steps
}

/// Returns a step at this time.
pub(super) fn at(millis: u64, action: Action) -> Step {
    Step {
        id: None,
        trigger: Trigger::At(Span::from_millis(millis)),
        action,
        rejected: None,
        clicked: false,
        say: None,
    }
}
