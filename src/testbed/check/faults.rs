//! The faults that a check injects, the points at which each is worth a trial, and their steps.

use std::fmt;

use retrial_plan::{
    Action, ChaosFault, ElectionType, EventName, Link, Links, NodeRef, Plan, Span, Step, Subject,
    Trigger, Victim,
};
use retrial_trial::Observations;
use retrial_types::TopicPartition;

use crate::claims::is_under_test;
use crate::points::Point;

/// The time after which a supervisor restarts a program.
pub(crate) const RESTART: Span = Span::from_millis(1_000);

/// The length of an outage. It outlasts a broker's session (9 s) and most retries with a backoff.
const OUTAGE: Span = Span::from_millis(12_000);

/// The delay of a slow response. It outlasts `request.timeout.ms` (30 s), the usual timeouts of HTTP clients, and a
/// JVM's DNS cache.
const SLOW: Span = Span::from_millis(35_000);

/// It outlasts `delivery.timeout.ms` of the Java producer (120 s) and of librdkafka (300 s).
const LONG_OUTAGE: Span = Span::from_millis(310_000);

/// The time that brokers need to learn of a reassignment.
const PROPAGATION: Span = Span::from_millis(100);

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
    IdleReset,
    Dns,
    RebalanceInOutage,
    LeaderMove,
    LeaderStop,
    LeaderCrash,
    CoordinatorStop,
    CoordinatorCrash,
    LeaderIsolated,
    FollowersPaused,
    FollowersStop,
    DatabasePowerLoss,
    SlowHandler,
    LongPause,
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
            Fault::IdleReset => "a connection reset while idle",
            Fault::Dns => "a DNS failure",
            Fault::RebalanceInOutage => "a rebalance during an outage",
            Fault::SlowHandler => "a response later than the poll interval",
            Fault::LongPause => "a pause past the poll interval",
            Fault::CoordinatorStop => "a coordinator shutdown",
            Fault::LeaderMove => "a leader that moves",
            Fault::LeaderStop => "a leader shutdown",
            Fault::LeaderCrash => "a leader crash",
            Fault::CoordinatorCrash => "a coordinator crash",
            Fault::LeaderIsolated => "a leader crash before replication",
            Fault::FollowersPaused => "stalled followers",
            Fault::FollowersStop => "too few in-sync replicas",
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
        _ if point.is_last => &[Kill],
        // The request is on its way.
        (Some(Called), _) => &[Kill, Reset],
        (Some(_), _) => &[Kill],
        (_, Polled) => &[
            Kill,
            Terminate,
            Reset,
            Rebalance,
            Pause,
            IdleReset,
            LeaderStop,
            LeaderCrash,
            Malformed,
        ],
        (_, Called | Processed | Reached | Stored) => &[
            Kill,
            Terminate,
            FailCalls,
            Reset,
            SlowResponse,
            Outage,
            RollingDeploy,
            Rebalance,
            Pause,
            Dns,
            RebalanceInOutage,
            DatabasePowerLoss,
            SlowHandler,
            LongPause,
        ],
        (_, Sent) => &[Kill, Terminate, Reset, RollingDeploy, Pause, Dns, BrokersUnreachable],
        (_, Appended) => &[
            Kill,
            Reset,
            SlowResponse,
            LeaderMove,
            LeaderStop,
            LeaderCrash,
            LeaderIsolated,
            FollowersPaused,
            FollowersStop,
        ],
        (_, Committing | TransactionEnding) => {
            &[Kill, Reset, Pause, CoordinatorStop, CoordinatorCrash]
        }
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
    /// Those of the trial without faults.
    pub observations: &'p Observations,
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
        let brokers = plan.cluster.broker_names();
        let basic = |kind: Basic, node, lasts| {
            kind.steps(id.clone(), trigger.clone(), Victim::Node(node), lasts)
        };
        let on_links = |kind: Basic, links, lasts| {
            kind.steps(id.clone(), trigger.clone(), Victim::Links(Links::Some(links)), lasts)
        };
        let after = |wait| Trigger::After { step: id.clone(), wait };
        let then = |kind: Basic, node, wait, lasts| {
            kind.steps(format!("{id}-then"), after(wait), Victim::Node(node), lasts)
        };
        let peer = at.peer.as_deref();
        let response = || Some(vec![Link { from: name(peer?), to: own.clone(), both_ways: false }]);
        let group = plan.groups.get(&at.kind.actor);
        let other = group.and_then(|group| group.members.iter().find(|it| **it != at.machine));
        // A role can name only the plan's own topics.
        let partition = at.partition.clone().filter(|it| self.replication_factor(it).is_some());
        let is_replicated = partition.as_ref().and_then(|it| self.replication_factor(it)) > Some(1);
        Some(match fault {
            Fault::Kill => basic(Basic::Crash, own, RESTART),
            Fault::Terminate => basic(Basic::Stop, own, RESTART),
            Fault::Reset => basic(Basic::Reset, own, RESTART),
            Fault::Pause => {
                group?;
                basic(Basic::Pause, own, Span(self.observations.longest_session + 3 * RESTART.0))
            }
            Fault::Rebalance => basic(Basic::Stop, name(other?), RESTART),
            Fault::RollingDeploy => {
                let second = then(Basic::Stop, name(other?), Span(3 * RESTART.0), RESTART);
                [basic(Basic::Stop, own, RESTART), second].concat()
            }
            Fault::FailCalls if plan.is_simulated_service(peer?) => {
                basic(Basic::FailCalls, name(peer?), OUTAGE)
            }
            Fault::Outage => basic(Basic::Crash, name(peer?), OUTAGE),
            Fault::RebalanceInOutage => {
                let leave = then(Basic::Stop, name(other?), Span(OUTAGE.0 / 2), RESTART);
                [basic(Basic::Crash, name(peer?), SLOW), leave].concat()
            }
            Fault::IdleReset => {
                let input = name(self.only_input(&partition?)?);
                let reset = then(Basic::Reset, own, Span(OUTAGE.0 / 2), RESTART);
                [basic(Basic::Pause, input, OUTAGE), reset].concat()
            }
            Fault::DatabasePowerLoss if plan.servers.contains_key(peer?) => {
                basic(Basic::PowerLoss, name(peer?), RESTART)
            }
            Fault::Dns if Basic::FailLookups.applies_to(&own, plan) => {
                basic(Basic::FailLookups, own, SLOW)
            }
            Fault::SlowResponse => on_links(Basic::Hold, response()?, SLOW),
            Fault::SlowHandler => {
                on_links(Basic::Hold, response()?, group.and(self.past_poll_interval())?)
            }
            // It costs many virtual minutes, so it is only for handlers that wait for no response.
            Fault::LongPause if peer.is_none() => {
                basic(Basic::Pause, own, group.and(self.past_poll_interval())?)
            }
            Fault::BrokersUnreachable => {
                on_links(Basic::NetworkPartition, between(&at.machine, brokers), LONG_OUTAGE)
            }
            Fault::LeaderMove if is_replicated => self.move_leader(partition?, peer?, id, trigger),
            Fault::LeaderStop => basic(Basic::Stop, NodeRef::Leader(partition?), OUTAGE),
            Fault::LeaderCrash => basic(Basic::Crash, NodeRef::Leader(partition?), OUTAGE),
            Fault::FollowersPaused if is_replicated => {
                basic(Basic::Pause, NodeRef::Followers(partition?), SLOW)
            }
            // One after the other, because they may be the controllers that have to shrink the ISR.
            Fault::FollowersStop if is_replicated => {
                let partition = partition?;
                let others =
                    then(Basic::Stop, NodeRef::Followers(partition.clone()), RESTART, OUTAGE);
                [basic(Basic::Stop, NodeRef::Follower(partition), OUTAGE), others].concat()
            }
            Fault::LeaderIsolated if is_replicated => {
                let leader = peer?;
                let links = between(leader, brokers.filter(|it| it != leader));
                [
                    on_links(Basic::NetworkPartition, links, Span(2 * RESTART.0)),
                    then(Basic::Crash, name(leader), RESTART, OUTAGE),
                ]
                .concat()
            }
            Fault::FailCalls
            | Fault::DatabasePowerLoss
            | Fault::Dns
            | Fault::LongPause
            | Fault::LeaderMove
            | Fault::FollowersPaused
            | Fault::FollowersStop
            | Fault::LeaderIsolated => return None,
            Fault::CoordinatorStop => basic(Basic::Stop, coordinator(point), OUTAGE),
            Fault::CoordinatorCrash => basic(Basic::Crash, coordinator(point), OUTAGE),
            Fault::Malformed => vec![send_malformed(plan, &group.and(partition)?, id)],
        })
    }

    /// Returns the steps that make another replica the leader, while the old one keeps running.
    fn move_leader(
        &self,
        partition: TopicPartition,
        leader: &str,
        id: String,
        trigger: Trigger,
    ) -> Vec<Step> {
        let factor = self.replication_factor(&partition).expect("the topic is one of the plan's");
        let others = self.plan.cluster.broker_names().filter(|it| it != leader).take(factor - 1);
        let replicas = others.chain([leader.to_owned()]).collect();
        let reassign = Action::Reassign { partition: partition.clone(), replicas };
        let elect = Action::Elect { partition: Some(partition), election: ElectionType::Preferred };
        let then = Trigger::After { step: id.clone(), wait: PROPAGATION };
        vec![
            Step { id: Some(id), trigger, action: reassign, say: None },
            Step { id: None, trigger: then, action: elect, say: None },
        ]
    }

    /// Returns a time that outlasts the poll interval; `None` if a pause past the session timeout does that already, or
    /// if a framework has switched the interval off with a huge value.
    fn past_poll_interval(&self) -> Option<Span> {
        let Observations { longest_session, longest_poll_interval: interval, .. } =
            *self.observations;
        let time = interval + 3 * RESTART.0;
        (interval > longest_session && time < 2 * LONG_OUTAGE.0).then_some(Span(time))
    }

    /// Returns the producer of the partition's topic, if there is only one and it is not under test.
    fn only_input(&self, partition: &TopicPartition) -> Option<&str> {
        let producers = self.plan.producers.iter();
        let mut inputs = producers.filter(|(_, it)| it.topic == partition.topic.as_str());
        let (name, _) = inputs.next()?;
        (inputs.next().is_none() && !is_under_test(self.plan, name)).then_some(name)
    }

    /// Returns `None` if the plan does not declare the partition's topic.
    fn replication_factor(&self, partition: &TopicPartition) -> Option<usize> {
        Some(self.plan.topics.get(partition.topic.as_str())?.replication_factor as usize)
    }
}

/// Returns the step that sends the malformed record to this partition's topic. It comes early, so that others follow it.
fn send_malformed(plan: &Plan, partition: &TopicPartition, id: String) -> Step {
    let of = Some(plan.reference(partition.topic.as_str(), &[Subject::Topic]));
    let trigger =
        Trigger::When { event: EventName::Appended, of, record: None, count: 1, after: None };
    Step { id: Some(id), trigger, action: Action::Start { actor: MALFORMED.to_owned() }, say: None }
}

/// Returns the coordinator of the transaction that ends at the point, or else that of the group.
fn coordinator(point: &Point) -> NodeRef {
    let at = &point.after;
    let is_transaction = at.kind.name == EventName::TransactionEnding;
    NodeRef::Coordinator(if is_transaction { &at.machine } else { &at.kind.actor }.clone())
}

fn name(machine: &str) -> NodeRef {
    NodeRef::Name(machine.to_owned())
}

fn between(one: &str, others: impl Iterator<Item = String>) -> Vec<Link> {
    others
        .map(|other| Link { from: name(one), to: NodeRef::Name(other), both_ways: true })
        .collect()
}
