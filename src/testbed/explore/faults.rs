//! The faults that a check injects, the points at which each is worth a trial, and their steps.

use std::{fmt, time::Duration};

use retrial_plan::{
    Action, ChaosFault, EventName, Link, Links, NodeRef, Plan, Span, Step, Target, Trigger,
};

use crate::points::Point;

/// The time after which a supervisor restarts a program.
pub(crate) const RESTART: Span = Span::from_millis(1_000);

/// The length of an outage. It outlasts a broker's session (9 s) and most retries with a backoff.
const OUTAGE: Span = Span::from_millis(12_000);

/// The delay of a slow response. It outlasts `request.timeout.ms` (30 s) and the usual timeouts of HTTP clients.
const SLOW: Span = Span::from_millis(35_000);

/// It outlasts `delivery.timeout.ms` of the Java producer (120 s) and of librdkafka (300 s).
const LONG_OUTAGE: Span = Span::from_millis(310_000);

/// The name of the producer that sends a malformed record.
pub(crate) const MALFORMED: &str = "malformed";

/// Something that happens to a service in production. The likeliest come first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Fault {
    Kill,
    Terminate,
    FailCalls,
    Reset,
    SlowResponse,
    Outage,
    RollingDeploy,
    Rebalance,
    Pause,
    LeaderStop,
    LeaderCrash,
    CoordinatorCrash,
    LeaderIsolated,
    FollowersPaused,
    DatabasePowerLoss,
    BrokersUnreachable,
    Malformed,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Fault::Kill => "SIGKILL",
            Fault::Terminate => "SIGTERM",
            Fault::FailCalls => "a failing service",
            Fault::Reset => "a connection reset",
            Fault::SlowResponse => "a slow response",
            Fault::Outage => "an outage of a dependency",
            Fault::RollingDeploy => "a rolling deployment",
            Fault::Rebalance => "a member that leaves and joins",
            Fault::Pause => "a pause past the session timeout",
            Fault::LeaderStop => "a leader shutdown",
            Fault::LeaderCrash => "a leader crash",
            Fault::CoordinatorCrash => "a coordinator crash",
            Fault::LeaderIsolated => "a leader crash before replication",
            Fault::FollowersPaused => "stalled followers",
            Fault::DatabasePowerLoss => "a power loss of the database",
            Fault::BrokersUnreachable => "unreachable brokers",
            Fault::Malformed => "a malformed record",
        })
    }
}

/// Returns the faults to try at a point. Some of them may not apply to the plan.
pub(crate) fn faults_at(point: &Point) -> &'static [Fault] {
    use {EventName::*, Fault::*};
    match (point.before.as_ref().map(|it| it.name), point.after.kind.name) {
        // The request is on its way.
        (Some(Called), _) => &[Kill, Reset],
        (Some(_), _) => &[Kill],
        (_, Polled) => &[Kill, Terminate, Reset, Rebalance, Pause, LeaderCrash, Malformed],
        (_, Called | Processed | Reached) => &[
            Kill,
            Terminate,
            FailCalls,
            Reset,
            SlowResponse,
            Outage,
            RollingDeploy,
            Rebalance,
            Pause,
            DatabasePowerLoss,
        ],
        (_, Sent) => &[Kill, Terminate, Reset, RollingDeploy, Pause, BrokersUnreachable],
        (_, Appended) => {
            &[Kill, Reset, SlowResponse, LeaderStop, LeaderCrash, LeaderIsolated, FollowersPaused]
        }
        (_, Committing | TransactionEnding) => &[Kill, Reset, Pause, CoordinatorCrash],
        (_, OffsetsAccepted | TransactionDecided) => &[Kill, Reset, SlowResponse],
        (_, OffsetsSent) => &[Kill, Pause],
        (_, Joined) => &[Kill, CoordinatorCrash],
        (_, Accepted) => &[Kill, Terminate],
        _ => &[Kill],
    }
}

/// One fault at one point.
#[derive(Clone, Debug)]
pub(crate) struct Injection {
    pub fault: Fault,
    /// The label of the point.
    pub point: String,
    /// The topic that the point concerns, if any.
    pub topic: Option<String>,
    /// The first of these fires at the point's action.
    pub steps: Vec<Step>,
}

/// Builds the steps of faults for one plan.
pub(crate) struct Injector<'p> {
    pub plan: &'p Plan,
    /// The longest session timeout of the plan's groups.
    pub session: Duration,
    pub has_malformed_record: bool,
}

impl Injector<'_> {
    /// Returns the trial's fault with this number, from 1; `None` if it does not apply to the point or the plan.
    pub(crate) fn inject(&self, fault: Fault, point: &Point, number: usize) -> Option<Injection> {
        let mut steps = Vec::new();
        let mut trigger = point.after.trigger.clone();
        if point.wait != Span::default() {
            let id = format!("point-{number}");
            let delayed = Trigger::After { step: id.clone(), wait: point.wait };
            let trigger = std::mem::replace(&mut trigger, delayed);
            steps.push(Step { id: Some(id), trigger, action: Action::Note, say: None });
        }
        steps.extend(self.steps(fault, point, format!("fault-{number}"), trigger)?);
        let topic = point.after.partition.as_ref().map(|it| it.topic.to_string());
        Some(Injection { fault, point: point.label.clone(), topic, steps })
    }

    fn steps(
        &self,
        fault: Fault,
        point: &Point,
        id: String,
        trigger: Trigger,
    ) -> Option<Vec<Step>> {
        use ChaosFault as Basic;
        let plan = self.plan;
        let at = &point.after;
        let own = name(&at.machine);
        let basic = |kind: Basic, node, lasts| kind.steps(id.clone(), trigger.clone(), node, lasts);
        let then = |kind: Basic, node, wait, lasts| {
            kind.steps(format!("{id}-then"), Trigger::After { step: id.clone(), wait }, node, lasts)
        };
        let peer = at.peer.as_deref();
        let group = plan.groups.get(&at.kind.actor);
        let other = group.and_then(|group| group.members.iter().find(|it| **it != at.machine));
        let brokers = || (1..=plan.cluster.brokers).map(|number| format!("b{number}"));
        // A role can name only the plan's own topics.
        let partition =
            at.partition.clone().filter(|it| plan.topics.contains_key(it.topic.as_str()));
        let is_replicated = partition
            .as_ref()
            .is_some_and(|it| plan.topics[it.topic.as_str()].replication_factor > 1);
        Some(match fault {
            Fault::Kill => basic(Basic::Crash, own, RESTART),
            Fault::Terminate => basic(Basic::Stop, own, RESTART),
            Fault::Reset => basic(Basic::Reset, own, RESTART),
            Fault::Pause => {
                group?;
                basic(Basic::Pause, own, Span(self.session + 3 * RESTART.0))
            }
            Fault::Rebalance => basic(Basic::Stop, name(other?), RESTART),
            Fault::RollingDeploy => {
                let second = then(Basic::Stop, name(other?), Span(3 * RESTART.0), RESTART);
                [basic(Basic::Stop, own, RESTART), second].concat()
            }
            Fault::FailCalls => basic(
                Basic::FailCalls,
                name(peer.filter(|it| plan.is_simulated_service(it))?),
                OUTAGE,
            ),
            Fault::Outage => basic(Basic::Crash, name(peer?), OUTAGE),
            Fault::DatabasePowerLoss => basic(
                Basic::PowerLoss,
                name(peer.filter(|it| plan.servers.contains_key(*it))?),
                RESTART,
            ),
            Fault::SlowResponse => {
                let link = Link { from: name(peer?), to: own.clone(), both_ways: false };
                on_links(basic(Basic::Hold, own, SLOW), vec![link])
            }
            Fault::BrokersUnreachable => on_links(
                basic(Basic::NetworkPartition, own, LONG_OUTAGE),
                between(&at.machine, brokers()),
            ),
            Fault::LeaderStop => basic(Basic::Stop, NodeRef::Leader(partition?), OUTAGE),
            Fault::LeaderCrash => basic(Basic::Crash, NodeRef::Leader(partition?), OUTAGE),
            Fault::FollowersPaused if is_replicated => {
                basic(Basic::Pause, NodeRef::Followers(partition?), SLOW)
            }
            Fault::LeaderIsolated if is_replicated => {
                let leader = peer?;
                let isolate = basic(Basic::NetworkPartition, name(leader), Span(2 * RESTART.0));
                let links = between(leader, brokers().filter(|it| it != leader));
                [on_links(isolate, links), then(Basic::Crash, name(leader), RESTART, OUTAGE)]
                    .concat()
            }
            Fault::FollowersPaused | Fault::LeaderIsolated => return None,
            Fault::CoordinatorCrash => {
                let is_transaction = at.kind.name == EventName::TransactionEnding;
                let of = if is_transaction { &at.machine } else { &at.kind.actor };
                basic(Basic::Crash, NodeRef::Coordinator(of.clone()), OUTAGE)
            }
            Fault::Malformed => {
                group.filter(|_| self.has_malformed_record).and(partition)?;
                let action = Action::Start { actor: MALFORMED.to_owned() };
                vec![Step { id: Some(id), trigger, action, say: None }]
            }
        })
    }
}

fn name(machine: &str) -> NodeRef {
    NodeRef::Name(machine.to_owned())
}

fn between(one: &str, others: impl Iterator<Item = String>) -> Vec<Link> {
    others
        .map(|other| Link { from: name(one), to: NodeRef::Name(other), both_ways: true })
        .collect()
}

/// Restricts a network fault to these links.
fn on_links(mut steps: Vec<Step>, only: Vec<Link>) -> Vec<Step> {
    if let Target::Links(links) = steps[0].action.target() {
        *links = Links::Some(only);
    }
    steps
}
