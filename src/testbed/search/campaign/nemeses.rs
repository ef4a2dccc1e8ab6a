//! Nemeses that inject faults right after the event at which they do harm, because random timing hits those windows too
//! rarely.

use proptest::prelude::*;
use retrial_plan::{Action, ElectionType, EventName, Link, Links, NodeRef, Span, Step, Trigger};

use super::{actors::first_partition, small_clusters::ORDERS, steps::span};

/// A pattern of faults, by the event that it waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Nemesis {
    /// A leader requests an ISR change. The response is held, so is the link to a follower, and the ISR crashes.
    IsrChangeResponse,
    /// A leader's request to expand the ISR is held while the follower loses its disk, and then leaders pause.
    IsrChangeRequest,
    /// A follower is isolated from the controller while the leader changes back and forth.
    IsolatedFollower,
    /// A leader is elected. Its responses to followers are delayed, and it crashes.
    Elected,
    /// A follower loses power after it truncated its log, and later leads a broker that was away for long.
    Truncated,
    /// Five controllers are elected and crash in turn, as in figure 8 of the Raft paper.
    Figure8,
}

impl Nemesis {
    pub(crate) fn steps(self) -> BoxedStrategy<Vec<Step>> {
        let waits = (span(0..=400), span(50..=1_500), 1..=4u64);
        match self {
            Nemesis::IsrChangeResponse => waits.prop_map(isr_change_response).boxed(),
            Nemesis::IsrChangeRequest => {
                let waits = (span(500..=3_000), span(300..=1_100), 500..=1_150u64, 0..3usize);
                waits.prop_map(isr_change_request).boxed()
            }
            Nemesis::IsolatedFollower => (span(1_000..=3_000), span(150..=900), 0..3usize)
                .prop_map(isolated_follower)
                .boxed(),
            Nemesis::Elected => waits.prop_map(elected).boxed(),
            Nemesis::Truncated => {
                let waits = (span(50..=400), span(500..=2_000), span(300..=700), span(0..=4));
                (span(1_500..=3_000), waits, 0..3usize).prop_map(truncated).boxed()
            }
            Nemesis::Figure8 => {
                let waits = (span(20..=300), span(20..=200), span(50..=300), span(50..=500));
                (0..5usize, waits).prop_map(figure_8).boxed()
            }
        }
    }
}

fn leader() -> NodeRef {
    NodeRef::Leader(first_partition())
}

pub(super) fn named(name: &str) -> NodeRef {
    NodeRef::Name(name.to_owned())
}

pub(super) fn one_way(from: NodeRef, to: NodeRef) -> Links {
    Links::Some(vec![Link { from, to, both_ways: false }])
}

fn between(from: NodeRef, to: NodeRef) -> Links {
    Links::Some(vec![Link { from, to, both_ways: true }])
}

/// Returns the id that a step of a nemesis has in the plan.
fn id(step: &str) -> String {
    format!("nemesis-{step}")
}

pub(super) fn when(event: EventName, of: &str, count: u64, after: Option<&str>) -> Trigger {
    Trigger::When { event, of: Some(of.to_owned()), record: None, count, after: after.map(id) }
}

pub(super) fn after(step: &str, wait: Span) -> Trigger {
    Trigger::After { step: id(step), wait }
}

/// Waits for the next such event in the first partition after a step.
fn then(event: EventName, after: &str) -> Trigger {
    when(event, "orders-0", 1, Some(after))
}

pub(super) fn step(name: &str, trigger: Trigger, action: Action) -> Step {
    Step { id: Some(id(name)), trigger, action, rejected: None, clicked: false, say: None }
}

const NOW: Span = Span::from_millis(0);
const SOON: Span = Span::from_millis(20);
const SOON_BACK: Span = Span::from_millis(800);
const LATER: Span = Span::from_millis(3_000);
/// A time by which the first controller has certainly been elected.
const LED: Span = Span::from_millis(2_500);
/// The time that brokers need to learn of a reassignment.
const MOVED: Span = Span::from_millis(120);
/// Longer than a response takes on a healthy link.
const LAGS: Span = Span::from_millis(100);

fn hold(links: Links, millis: u64) -> Action {
    Action::Hold { links, lasts: Some(Span::from_millis(millis)) }
}

fn network_partition_for(links: Links, lasts: Span) -> Action {
    Action::NetworkPartition { links, lasts: Some(lasts) }
}

fn crash(name: &str) -> Action {
    Action::Crash { node: named(name) }
}

fn restart(name: &str) -> Action {
    Action::Restart { node: named(name) }
}

fn prefer(order: [&str; 3]) -> Action {
    let replicas = order.map(str::to_owned).into();
    Action::Reassign { partition: first_partition(), replicas }
}

fn elect_preferred() -> Action {
    Action::Elect { partition: Some(first_partition()), election: ElectionType::Preferred }
}

fn isr_change_response((wait, _, count): (Span, Span, u64)) -> Vec<Step> {
    let requested = when(EventName::IsrChangeRequested, "orders-0", count, None);
    let crash = Action::Crash { node: NodeRef::Isr(first_partition()) };
    let back = Action::Restart { node: NodeRef::Step(id("kill")) };
    let to_follower = one_way(leader(), NodeRef::Follower(first_partition()));
    vec![
        step("answer", requested, hold(one_way(named("c1"), leader()), 2_500)),
        step("follower", after("answer", NOW), hold(to_follower, 2_500)),
        step("kill", after("answer", wait), crash),
        step("back", after("kill", LATER), back),
    ]
}

/// Takes the victim out of the ISR, and isolates it from the controller. Before its session ends, it catches up. While
/// the leader's request to add it again is held, it returns with an empty disk and a new session.
fn isr_change_request((at, propagation, held, victim): (Span, Span, u64, usize)) -> Vec<Step> {
    let victim = ["b1", "b2", "b3"][victim];
    let near = between(leader(), named(victim));
    let controller = between(named(victim), named("c1"));
    // Leaders pause and do not crash, because a broker that did not shut down cleanly is no longer eligible. If none
    // is, the last leader is elected whatever it lost (KIP-966).
    let pause_leader = Action::Pause { node: leader(), lasts: Some(LATER) };
    let requested = then(EventName::IsrChangeRequested, "near");
    let elected = then(EventName::Elected, "still");
    let out = when(EventName::IsrShrunk, victim, 1, Some("cut"));
    let fenced = when(EventName::Fenced, victim, 1, Some("again"));
    let grown = when(EventName::IsrExpanded, victim, 1, Some("again"));
    vec![
        step("cut", Trigger::At(at), Action::NetworkPartition { links: near.clone(), lasts: None }),
        step("out", out, Action::NetworkPartition { links: controller.clone(), lasts: None }),
        step("near", after("out", propagation), Action::Heal { links: near }),
        step("request", requested, hold(one_way(leader(), named("c1")), held)),
        step("wiped", after("request", NOW), crash(victim)),
        step("wipe", after("wiped", SOON), Action::WipeDisk { node: named(victim) }),
        step("again", after("wipe", SOON), restart(victim)),
        step("responses", after("again", NOW), hold(one_way(leader(), named(victim)), 3_000)),
        step("told", fenced, Action::Heal { links: controller }),
        step("still", grown, pause_leader.clone()),
        step("still-2", elected, pause_leader),
    ]
}

/// Waits `wait` between changes of the leader. The follower is the broker that never leads.
fn isolated_follower((at, wait, first): (Span, Span, usize)) -> Vec<Step> {
    let [one, two, isolated] = ORDERS[first];
    let controller = between(named("c1"), named(isolated));
    vec![
        step("one", Trigger::At(at), prefer([one, two, isolated])),
        step("one-leads", after("one", MOVED), elect_preferred()),
        step(
            "deaf",
            after("one-leads", MOVED),
            network_partition_for(controller, Span::from_millis(4_000)),
        ),
        step("slow", after("deaf", NOW), hold(one_way(named(one), named(two)), 300)),
        step("two", after("deaf", wait), prefer([two, one, isolated])),
        step("two-leads", after("two", MOVED), elect_preferred()),
        step("back", after("two-leads", wait), prefer([one, two, isolated])),
        step("one-again", after("back", MOVED), elect_preferred()),
    ]
}

fn elected((wait, lasts, count): (Span, Span, u64)) -> Vec<Step> {
    let elected = when(EventName::Elected, "orders-0", count, None);
    let responses = one_way(leader(), NodeRef::Followers(first_partition()));
    let back = Action::Restart { node: NodeRef::Step(id("kill")) };
    vec![
        step(
            "responses",
            elected,
            Action::Delay { links: responses, by: lasts, lasts: Some(LATER) },
        ),
        step("kill", after("responses", wait), Action::Crash { node: leader() }),
        step("back", after("kill", LATER), back),
    ]
}

/// Elects three leaders in turn. The first crashes with records that only it has, and stays away. The third crashes
/// with an epoch that only it has, truncates it when it is back, and then loses power. It leads next, and the first
/// broker fetches from it to find where to truncate.
fn truncated((at, waits, first): (Span, (Span, Span, Span, Span), usize)) -> Vec<Step> {
    let (alone, writes, alone_2, cuts) = waits;
    let [one, two, three] = ORDERS[first];
    let followers = between(named(one), NodeRef::Followers(first_partition()));
    let others = between(named(two), named(three));
    vec![
        step("prefer", Trigger::At(at), prefer([one, two, three])),
        step("leads", after("prefer", MOVED), elect_preferred()),
        step("alone", after("leads", MOVED), network_partition_for(followers, alone)),
        step("first", after("alone", alone), crash(one)),
        step("writes", then(EventName::Elected, "first"), Action::Note),
        step("prefer-3", after("writes", writes), prefer([three, two, one])),
        step("alone-3", after("prefer-3", MOVED), network_partition_for(others, alone_2)),
        step("leads-3", after("alone-3", NOW), elect_preferred()),
        step("third", after("alone-3", alone_2), crash(three)),
        step("third-back", then(EventName::Elected, "third"), restart(three)),
        step("cuts", then(EventName::Truncated, "third-back"), Action::Note),
        step("dark", after("cuts", cuts), Action::PowerLoss { node: named(three) }),
        step("light", after("dark", SOON_BACK), restart(three)),
        step("level", then(EventName::IsrExpanded, "light"), Action::Note),
        step("fourth", after("level", MOVED), crash(two)),
        step("first-back", then(EventName::Elected, "fourth"), restart(one)),
    ]
}

/// Returns the links from the first to the second machine of each pair, or both ways between them.
fn links(pairs: &[(&str, &str)], both_ways: bool) -> Links {
    let links = pairs.iter().map(|(from, to)| Link { from: named(from), to: named(to), both_ways });
    Links::Some(links.collect())
}

fn network_partition(pairs: &[(&str, &str)]) -> Action {
    Action::NetworkPartition { links: links(pairs, true), lasts: None }
}

/// Creates a one-way network partition from the first to the second machine of each pair.
fn one_way_partition(pairs: &[(&str, &str)]) -> Action {
    Action::NetworkPartition { links: links(pairs, false), lasts: None }
}

fn heal(pairs: &[(&str, &str)]) -> Action {
    Action::Heal { links: links(pairs, true) }
}

fn controller_elected(after: &str) -> Trigger {
    let event = EventName::ControllerElected;
    Trigger::When { event, of: None, record: None, count: 1, after: Some(id(after)) }
}

/// Partitions the network so that one controller at a time can be elected. First it is `a`, whose new topic only `b`
/// copies. Then it is `c` with the votes of `d` and `e`, `a` with the same, and `c` with those of `b` and `e`.
fn figure_8((first, waits): (usize, (Span, Span, Span, Span))) -> Vec<Step> {
    let names: Vec<_> = (0..5).map(|at| format!("c{}", (first + at) % 5 + 1)).collect();
    let [a, b, c, d, e] = [0, 1, 2, 3, 4].map(|at| names[at].as_str());
    let (copies, soon, propagation, votes) = waits;
    let topic =
        Action::CreateTopic { topic: "extra".into(), partitions: 1, replication_factor: Some(2) };
    let delay = Action::Delay { links: links(&[(b, a)], false), by: LAGS, lasts: None };
    vec![
        step(
            "star",
            Trigger::At(NOW),
            network_partition(&[(b, c), (b, d), (b, e), (c, d), (c, e), (d, e)]),
        ),
        step("cut", Trigger::At(LED), network_partition(&[(a, c), (a, d), (a, e)])),
        step("topic", after("cut", SOON), topic),
        step("kill", after("topic", copies), crash(a)),
        step("second-may", after("kill", NOW), heal(&[(c, d), (c, e)])),
        step("second", controller_elected("kill"), one_way_partition(&[(c, d), (c, e)])),
        step("kill-2", after("second", soon), crash(c)),
        step("still", after("kill-2", NOW), Action::Pause { node: named(b), lasts: None }),
        step("third-may", after("still", NOW), heal(&[(a, d), (a, e)])),
        step("back", after("still", NOW), restart(a)),
        step("third", controller_elected("back"), network_partition(&[(a, e)])),
        step("slow", after("third", NOW), delay),
        step("moves", after("slow", soon), Action::Resume { node: named(b) }),
        step("deaf", after("moves", propagation), one_way_partition(&[(a, b)])),
        step("kill-3", after("deaf", votes), crash(a)),
        step("apart", after("kill-3", NOW), network_partition(&[(c, d)])),
        step("fourth-may", after("apart", NOW), heal(&[(c, b), (c, e)])),
        step("back-3", after("apart", NOW), restart(c)),
    ]
}
