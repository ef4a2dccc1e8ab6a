//! Generates faults. Each plan disables some kinds, so that they do not mask the effects of the others (swarm testing).

use proptest::{collection::vec, prelude::*, strategy::Union};
use retrial_plan::{Action, ChaosFault, Link, Links, NodeRef, Span, Step, Victim};

use super::steps::{GeneratedAction, node, span, steps};

/// The kinds of fault that a plan may have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Kinds {
    pub broker_crashes: bool,
    pub client_crashes: bool,
    pub power_losses: bool,
    pub pauses: bool,
    pub network: bool,
    pub disks: bool,
    pub clocks: bool,
    pub stalls: bool,
}

/// Enables each kind in about half of the plans.
pub(super) fn kinds() -> impl Strategy<Value = Kinds> {
    any::<[bool; 8]>().prop_map(|on| Kinds {
        broker_crashes: on[0],
        client_crashes: on[1],
        power_losses: on[2],
        pauses: on[3],
        network: on[4],
        disks: on[5],
        clocks: on[6],
        stalls: on[7],
    })
}

/// The machines that faults may hit.
#[derive(Clone, Debug)]
pub(super) struct Targets {
    pub brokers: Vec<String>,
    pub members: Vec<String>,
    pub producers: Vec<String>,
}

impl Targets {
    fn clients(&self) -> Vec<String> {
        [&self.members[..], &self.producers].concat()
    }

    fn all(&self) -> Vec<String> {
        [&self.brokers[..], &self.members, &self.producers].concat()
    }
}

/// Generates links between a client and a broker, one way or both, or all links of a machine.
fn links(targets: &Targets) -> impl Strategy<Value = Links> + Clone + use<> {
    let pair =
        (node(targets.clients()), node(targets.brokers.clone()), any::<bool>(), any::<bool>());
    let one = pair.prop_map(|(client, broker, both_ways, back)| {
        let (from, to) = if back { (broker, client) } else { (client, broker) };
        Links::Some(vec![Link { from, to, both_ways }])
    });
    prop_oneof![4 => one, 1 => node(targets.all()).prop_map(Links::Of)]
}

/// Generates steps with faults of the allowed kinds before `until` milliseconds. Machines that crash restart after a
/// while, or in the heal phase.
pub(super) fn faults(kinds: Kinds, targets: &Targets, until: u64) -> BoxedStrategy<Vec<Step>> {
    let mut choices: Vec<BoxedStrategy<GeneratedAction>> = Vec::new();
    if kinds.broker_crashes {
        choices.push(node(targets.brokers.clone()).prop_map(crash).boxed());
    }
    if kinds.client_crashes {
        choices.push(node(targets.members.clone()).prop_map(crash).boxed());
    }
    if kinds.power_losses {
        choices.push(node(targets.brokers.clone()).prop_map(power_loss).boxed());
    }
    if kinds.pauses {
        choices.push((node(targets.all()), span(100..=12_000)).prop_map(pause).boxed());
    }
    if kinds.stalls {
        choices.push((node(targets.members.clone()), span(100..=15_000)).prop_map(stall).boxed());
    }
    if kinds.network {
        choices.push(on_links(links(targets), [3, 2, 1, 1], 800, 8_000));
    }
    if kinds.disks {
        let slow = (node(targets.brokers.clone()), span(5..=200), span(500..=5_000));
        choices.push(slow.prop_map(slow_disk).boxed());
        let full = (node(targets.brokers.clone()), span(500..=8_000));
        choices.push(full.prop_map(full_disk).boxed());
    }
    if kinds.clocks {
        choices.push((node(targets.all()), -600_000..=600_000i64).prop_map(skew).boxed());
    }
    if choices.is_empty() {
        return Just(Vec::new()).boxed();
    }
    let fault = (span(0..=until), Union::new(choices), span(50..=8_000));
    vec(fault, 1..=8).prop_map(steps).boxed()
}

pub(super) fn crash(node: NodeRef) -> GeneratedAction {
    GeneratedAction::Chaos(ChaosFault::Crash, Victim::Node(node), None)
}

pub(super) fn power_loss(node: NodeRef) -> GeneratedAction {
    GeneratedAction::Chaos(ChaosFault::PowerLoss, Victim::Node(node), None)
}

fn stall((node, lasts): (NodeRef, Span)) -> GeneratedAction {
    GeneratedAction::Once(Action::Stall { node, lasts })
}

fn skew((node, by_ms): (NodeRef, i64)) -> GeneratedAction {
    GeneratedAction::Once(Action::Skew { node, by_ms })
}

/// Fills a disk, so that the node halts at its next write. It starts again later, perhaps while the disk is still full.
pub(super) fn full_disk((node, lasts): (NodeRef, Span)) -> GeneratedAction {
    GeneratedAction::Down(Action::FullDisk { node, lasts: Some(lasts) })
}

pub(super) fn pause((node, lasts): (NodeRef, Span)) -> GeneratedAction {
    GeneratedAction::Chaos(ChaosFault::Pause, Victim::Node(node), Some(lasts))
}

pub(super) fn slow_disk((node, by, lasts): (NodeRef, Span, Span)) -> GeneratedAction {
    GeneratedAction::Once(Action::SlowDisk { node, by, lasts: Some(lasts) })
}

pub(super) fn reset(links: Links) -> GeneratedAction {
    GeneratedAction::Chaos(ChaosFault::Reset, Victim::Links(links), None)
}

pub(super) fn network_partition((links, lasts): (Links, Span)) -> GeneratedAction {
    GeneratedAction::Chaos(ChaosFault::NetworkPartition, Victim::Links(links), Some(lasts))
}

pub(super) fn hold((links, lasts): (Links, Span)) -> GeneratedAction {
    GeneratedAction::Chaos(ChaosFault::Hold, Victim::Links(links), Some(lasts))
}

pub(super) fn delay((links, by, lasts): (Links, Span, Span)) -> GeneratedAction {
    GeneratedAction::Once(Action::Delay { links, by, lasts: Some(lasts) })
}

/// Generates a network fault: a reset, or a temporary network partition, hold or delay, with `weights` in that order.
/// `slowest` is the maximum delay and `longest` the maximum duration, in milliseconds.
pub(super) fn on_links(
    links: impl Strategy<Value = Links> + Clone + 'static,
    weights: [u32; 4],
    slowest: u64,
    longest: u64,
) -> BoxedStrategy<GeneratedAction> {
    let lasts = span(100..=longest);
    prop_oneof![
        weights[0] => links.clone().prop_map(reset),
        weights[1] => (links.clone(), lasts.clone()).prop_map(network_partition),
        weights[2] => (links.clone(), lasts.clone()).prop_map(hold),
        weights[3] => (links, span(10..=slowest), lasts).prop_map(delay),
    ]
    .boxed()
}
