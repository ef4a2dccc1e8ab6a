//! Turns a fault at a point into steps. They name roles and kinds of action, and never a member or a position in the history.

use std::{fmt, time::Duration};

use retrial_host::keys_and_partitions;
use retrial_plan::{
    Action, ChaosFault as Basic, End, EventName, GIVES_UP_WITHIN, Irregularity, Link, Links,
    NodeRef, Party, SeekTo, ServiceKind, Span, SpanRange, Step, TopicPlan, Trigger, Victim,
};

use crate::points::Point;
use crate::space::{Aim, Dimension, Fault, Length, Load};
use crate::stage::{RECORDS, RESTART, Stage};

/// The time from the start of an outage to a second fault. It outlasts the usual interval of auto-commit.
const INTO_OUTAGE: Span = Span::from_millis(7_000);
/// The time within which all brokers have applied a change to a topic.
pub(crate) const TAKES_EFFECT: Span = Span::from_millis(1_000);
/// It outlasts `log.cleaner.backoff.ms`.
const COMPACTION: Span = Span::from_millis(25_000);

/// The time within which a program has exited after SIGTERM, or has been killed, and within which an operator acts.
const STOPS_WITHIN: Duration = Duration::from_secs(35);
const OPERATION: Duration = Duration::from_secs(10);

/// The statuses of an error response. The others come from a gateway or a proxy in front of the service.
const STATUSES: [u16; 4] = [500, 408, 502, 504];

/// The records of each source in a handover: ten stories, so that some are in the partitions that move.
pub(crate) const HANDED_OVER: u64 = 30;
/// The time that a handover allows for a start or a rebalance, and again for the records after it.
const SETTLES_WITHIN: Duration = Duration::from_secs(10);

/// One fault at one point.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Injection {
    pub fault: Fault,
    pub length: Length,
    pub point: Point,
    /// The occurrence of the point in its round, from 1.
    pub count: u64,
}

/// Writes `SIGKILL (billing after a commit)`.
impl fmt::Display for Injection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.fault.entry().dimension {
            Dimension::Input => write!(f, "{} (in {})", self.fault, self.point.kind.what),
            _ if self.fault == Fault::Reject => {
                write!(f, "{} ({})", self.fault, self.point.kind.what)
            }
            _ if matches!(self.fault, Fault::IdleReset | Fault::Handover) => {
                write!(f, "{} ({})", self.fault, self.point.kind.actor)
            }
            _ => write!(f, "{}{} ({})", self.fault, self.length, self.point),
        }
    }
}

/// Returns the statuses of [`Length::EachStatus`]. Paced input has tried the first in rounds of its own.
pub(crate) fn statuses(stage: &Stage) -> &'static [u16] {
    &STATUSES[usize::from(stage.plan.run.paced)..]
}

impl Injection {
    /// Returns it with each status in turn, if it is an error response of a service that may be behind a gateway.
    pub fn with_each_status(&self, stage: &Stage) -> Injection {
        use ServiceKind::{Elasticsearch, Http, SchemaRegistry};
        let peer = self.point.peer.as_deref().filter(|name| stage.plan.is_simulated_service(name));
        let kind = peer.map(|name| stage.plan.services[name].kind);
        let applies = self.fault == Fault::Error
            && matches!(kind, Some(Http | SchemaRegistry | Elasticsearch));
        Injection { length: if applies { Length::EachStatus } else { self.length }, ..self.clone() }
    }

    /// True if it applies to its point and the plan.
    pub fn applies(&self, stage: &Stage) -> bool {
        self.steps(stage, Load::Burst, "", None).is_some()
    }

    /// Returns its steps in a round with this load, of which the first has this id; `None` if it does not apply. `after` is the
    /// step from which its point is counted.
    pub fn steps(
        &self,
        stage: &Stage,
        load: Load,
        id: &str,
        after: Option<&str>,
    ) -> Option<Vec<Step>> {
        let Injection { fault, length, ref point, count } = *self;
        let kind = &point.kind;
        let is_member = stage.plan.groups.contains_key(&kind.actor);
        let past = |timeout| Span(timeout + 3 * RESTART.0);
        let lasts = match length {
            Length::Session if is_member => past(stage.session),
            Length::Session => Length::Timeouts.time()?,
            // A framework may have switched the interval off with a huge value.
            Length::PollInterval
                if is_member
                    && (past(stage.session).0..=GIVES_UP_WITHIN).contains(&stage.poll_interval) =>
            {
                past(stage.poll_interval)
            }
            Length::Patience if stage.plan.run.end == End::Quiescent => Span(GIVES_UP_WITHIN),
            _ => length.time()?,
        };
        let is_input = fault.entry().dimension == Dimension::Input;
        let trigger = match after {
            Some(step) if is_input || matches!(fault, Fault::IdleReset | Fault::Handover) => {
                Trigger::After { step: step.to_owned(), wait: Span::default() }
            }
            _ => Trigger::On {
                event: if fault == Fault::Reject { EventName::Requested } else { kind.name },
                of: kind.actor.clone(),
                what: Some(kind.what.to_string()).filter(|it| !it.is_empty()),
                count,
                after: after.map(str::to_owned),
            },
        };
        let site = Site { stage, load, point, id, trigger, length, lasts };
        let steps = match fault.entry().dimension {
            Dimension::Input => site.input(fault),
            Dimension::Process => site.process(fault),
            Dimension::Peers => site.peers(fault),
            Dimension::Network => site.network(fault),
            Dimension::Kafka => site.kafka(fault),
        }?;
        Some(if length == Length::Patience { until_given_up(steps, id) } else { steps })
    }
}

/// Makes a fault of ten minutes end as soon as the program gives up.
fn until_given_up(mut steps: Vec<Step>, id: &str) -> Vec<Step> {
    let gave_up = when(EventName::GaveUp, Some(id));
    for step in &mut steps {
        if matches!(step.trigger, Trigger::After { wait, .. } if wait.0 >= GIVES_UP_WITHIN) {
            step.trigger = when(EventName::GaveUp, step.trigger.after());
        }
    }
    let links = match &mut steps[0].action {
        Action::FailCalls { node, .. } => Some(Links::Of(node.clone())),
        Action::NetworkPartition { links, lasts } => lasts.take().map(|_| links.clone()),
        _ => None,
    };
    steps.extend(links.map(|links| step(None, gave_up, Action::Heal { links })));
    steps
}

pub(crate) fn when(event: EventName, after: Option<&str>) -> Trigger {
    Trigger::When { event, of: None, record: None, count: 1, after: after.map(str::to_owned) }
}

/// Returns a step without narration.
pub fn step(id: Option<&str>, trigger: Trigger, action: Action) -> Step {
    Step { id: id.map(str::to_owned), trigger, action, rejected: None, clicked: false, say: None }
}

/// Where and when a fault is injected.
struct Site<'s> {
    stage: &'s Stage,
    load: Load,
    point: &'s Point,
    id: &'s str,
    trigger: Trigger,
    length: Length,
    lasts: Span,
}

impl Site<'_> {
    fn input(&self, fault: Fault) -> Option<Vec<Step>> {
        let (stage, topic) = (self.stage, &*self.point.kind.what);
        let (plan, name) = (&stage.plan, stage.source_of(topic)?);
        let partitions = plan.topics.get(topic)?.partitions as i32;
        let records = keys_and_partitions(
            plan,
            name,
            if plan.run.paced { RECORDS } else { plan.producers[name].records },
            2 * partitions,
        )?;
        let has_keys = plan.producers[name].key.is_some();
        let recurs_after =
            |count| has_keys && records.iter().skip(count).any(|(key, _)| *key == records[0].0);
        let among = if plan.run.paced { stage.burst() } else { 2 };
        let send = |kind| {
            self.on(
                kind,
                Victim::Input { producer: name.clone(), among, value: stage.malformed.clone() },
                self.lasts,
            )
        };
        let group = &plan.groups.get(&self.point.kind.actor)?;
        let lag = |kind, lasts| -> Vec<Step> {
            let members = group.members.iter().enumerate();
            members
                .flat_map(|(at, it)| self.then(at, kind, named(it), Span::default(), lasts))
                .collect()
        };
        Some(match fault {
            Fault::Malformed => send(Basic::Malformed),
            Fault::Unusual if plan.has_programs() => send(Basic::Unusual),
            Fault::Tombstone => send(Basic::Tombstone),
            Fault::LargeRecord => send(Basic::LargeRecord),
            Fault::Duplicate if plan.has_programs() && !stage.is_stateful() => {
                send(Basic::Duplicate)
            }
            Fault::MissingKey if has_keys && !stage.has_totals() && !stage.is_compacted(topic) => {
                send(Basic::MissingKey)
            }
            _ if !plan.run.paced => return None,
            // The key of a story ends with its pass.
            Fault::HotKey if recurs_after(stage.pass as usize) && stage.judges_extras(name) => {
                send(Basic::HotKey)
            }
            Fault::Backlog if stage.judges_extras(name) => send(Basic::Backlog),
            // The round sends its input late.
            Fault::Lag if !stage.lagging(topic).is_empty() => self.first(Action::Note),
            // The round's load is the backlog.
            Fault::Backlog => self.first(Action::Note),
            // A consumer that keeps up sees no gap within a poll. The trial's producers have the transactions.
            Fault::Transactions => {
                [self.first(Action::Note), lag(Basic::Pause, Span::from_millis(2_500))].concat()
            }
            Fault::Compaction if recurs_after(1) && !stage.has_totals() => [
                self.on(Basic::Compact, Victim::topic(plan, topic)?, COMPACTION),
                lag(Basic::Crash, COMPACTION),
            ]
            .concat(),
            Fault::Retention
                if plan.groups.len() == 1
                    && plan.callers.is_empty()
                    && !stage.is_compacted(topic) =>
            {
                let (records, with) = (partitions as u64, Some(Irregularity::Expiring));
                let unread = self.first(Action::Send {
                    actor: name.clone(),
                    records,
                    every: None,
                    with,
                    value: None,
                });
                let deletion = Basic::DeleteRecords.steps(
                    format!("{}-delete", self.id),
                    self.after(RESTART),
                    Victim::topic(plan, topic)?,
                    RESTART,
                );
                [unread, lag(Basic::Crash, Span::from_millis(2_000 + 1_000 * records)), deletion]
                    .concat()
            }
            // Joins and local state depend on the number of partitions, so no operator changes it under them.
            Fault::AddPartitions
                if records.iter().any(|it| it.1 >= partitions) && !stage.is_partitioned =>
            {
                self.on(Basic::AddPartitions, Victim::topic(plan, topic)?, self.lasts)
            }
            // A replay changes every total, and one rewind covers all topics of a group.
            Fault::Rewind if !stage.has_totals() && group.topics.first()? == topic => {
                let group = self.point.kind.actor.clone();
                self.while_stopped(vec![Action::ResetOffsets { group, to: SeekTo::Beginning }])
            }
            Fault::RecreateTopic => self.while_stopped(recreation(topic, &plan.topics[topic])),
            _ => return None,
        })
    }

    /// Stops the members, waits until their group is empty, lets an operator act, and restarts them.
    fn while_stopped(&self, actions: Vec<Action>) -> Vec<Step> {
        let (stage, group) = (self.stage, &self.point.kind.actor);
        let at = |position: usize| Span(STOPS_WITHIN + stage.session + OPERATION * position as u32);
        let members = &stage.plan.groups[group].members;
        let running = members.iter().take(if stage.works_alone(group) { 1 } else { members.len() });
        let down = at(actions.len());
        let stops = running.enumerate().flat_map(|(index, member)| {
            self.then(index, Basic::Stop, named(member), Span::default(), down)
        });
        let actions = actions.into_iter().enumerate();
        let actions =
            actions.map(|(position, action)| step(None, self.after(at(position)), action));
        self.first(Action::Note).into_iter().chain(stops).chain(actions).collect()
    }

    fn process(&self, fault: Fault) -> Option<Vec<Step>> {
        let (plan, own) = (&self.stage.plan, self.party(Party::Actor));
        let has_other =
            plan.groups.get(&self.point.kind.actor).is_some_and(|it| it.members.len() > 1);
        let other = || has_other.then(|| self.party(Party::OtherMember));
        let outage = |lasts| match self.peer() {
            Some(peer) => Some(self.at(Basic::Crash, peer, lasts)),
            None => self.offline(self.output()?, 1, lasts),
        };
        let in_outage = |kind, node, lasts: Length| {
            Some([outage(lasts.time()?)?, self.then(0, kind, node, INTO_OUTAGE, RESTART)].concat())
        };
        Some(match fault {
            Fault::Kill | Fault::FirstKill => {
                // Otherwise the request would still arrive, as it does at the next point.
                let reset = step(
                    None,
                    self.after(Span::default()),
                    Action::Reset { links: Links::Of(own.clone()) },
                );
                let reset = (self.point.kind.name == EventName::Sent).then_some(reset);
                self.at(Basic::Crash, own, RESTART).into_iter().chain(reset).collect()
            }
            Fault::FullDisk if self.point.is_write => self.at(Basic::FullDisk, own, self.lasts),
            Fault::Clock if plan.has_programs() => self.at(Basic::Skew, own, self.lasts),
            Fault::Terminate => self.at(Basic::Stop, own, RESTART),
            // A member loses unsynced work only once it has committed it.
            Fault::PowerLoss
                if self.point.fits(Aim::Work)
                    && plan.groups.contains_key(&self.point.kind.actor) =>
            {
                return None;
            }
            Fault::PowerLoss if plan.has_programs() => {
                // How long a server keeps the locks of a dead client is its operator's choice, and not the program's.
                let reset = step(
                    None,
                    self.after(RESTART),
                    Action::Reset { links: Links::Of(own.clone()) },
                );
                self.at(Basic::PowerLoss, own, Span(2 * RESTART.0))
                    .into_iter()
                    .chain([reset])
                    .collect()
            }
            // A delayed response does that to a handler which waits for one, while its heartbeats go on.
            Fault::Pause if self.length == Length::PollInterval && self.point.peer.is_some() => {
                return None;
            }
            Fault::Pause => self.at(Basic::Pause, own, self.lasts),
            Fault::Rebalance => self.at(Basic::Stop, other()?, RESTART),
            Fault::Handover if has_other && self.stage.splits_stories() => self.handover(),
            Fault::RollingDeploy => [
                self.at(Basic::Stop, own, RESTART),
                self.then(0, Basic::Stop, other()?, Span(3 * RESTART.0), RESTART),
            ]
            .concat(),
            Fault::KillInOutage => in_outage(Basic::Crash, own, Length::Seconds)?,
            Fault::TerminateInOutage => in_outage(Basic::Stop, own, Length::Timeouts)?,
            Fault::RebalanceInOutage => in_outage(Basic::Stop, other()?, Length::Timeouts)?,
            // The member that works takes over the other's partitions, loses them, and has them again when the outage ends.
            // The other then stays away, because it would do the work that waits for a retry there.
            Fault::HandoverInOutage => {
                let (other, turn) = (other()?, self.stage.session + SETTLES_WITHIN);
                let second = INTO_OUTAGE.0 + turn + 2 * SETTLES_WITHIN;
                [
                    outage(Span(second + turn))?,
                    self.then(0, Basic::Stop, other.clone(), INTO_OUTAGE, Span(turn)),
                    vec![step(None, self.after(Span(second)), Action::Stop { node: other })],
                ]
                .concat()
            }
            _ => return None,
        })
    }

    /// Lets the first member have all partitions, then only its share, and then all again. Each entity gets a record each time.
    fn handover(&self) -> Vec<Step> {
        let Stage { plan, session, .. } = self.stage;
        let other = &plan.groups[&self.point.kind.actor].members[1];
        // A program may exit without leaving its group.
        let turn = Span(*session + 2 * SETTLES_WITHIN);
        let leaves = |index, wait| self.then(index, Basic::Stop, named(other), wait, turn);
        let sends = self.stage.sources().map(|source| {
            let with = plan.producers.contains_key(source).then_some(Irregularity::Interleaved);
            let every = with.map(|_| SpanRange { min: turn, max: turn, ..SpanRange::default() });
            let send = Action::Send {
                actor: source.clone(),
                records: HANDED_OVER,
                every,
                with,
                value: None,
            };
            step(None, self.after(Span(turn.0 - SETTLES_WITHIN)), send)
        });
        [
            self.first(Action::Note),
            leaves(0, Span::default()),
            leaves(1, Span(2 * turn.0)),
            sends.collect(),
        ]
        .concat()
    }

    fn peers(&self, fault: Fault) -> Option<Vec<Step>> {
        use EventName::{Polled, Processed, Sent, Stored};
        let (plan, kind) = (&self.stage.plan, &self.point.kind);
        if fault == Fault::Hang {
            let link = Link {
                from: self.party(Party::Peer),
                to: self.party(Party::Actor),
                both_ways: false,
            };
            let awaits_response = !matches!(kind.name, Polled | Processed | Sent | Stored);
            return awaits_response
                .then(|| self.on(Basic::Hold, Victim::Links(Links::Some(vec![link])), self.lasts));
        }
        let (name, peer) = (self.point.peer.as_deref()?, self.peer()?);
        let is_service = plan.is_simulated_service(name);
        let calls_to = |to, fault, lasts| {
            let calls = (self.length == Length::OneRequest).then_some(1);
            self.on(fault, Victim::Calls { node: peer.clone(), to, calls }, lasts)
        };
        let calls = |fault, lasts| calls_to(kind.what.to_string(), fault, lasts);
        Some(match fault {
            Fault::Error if self.length == Length::EachStatus => self.each_status(&peer),
            Fault::Error if plan.can_fail_calls(name) => calls(Basic::FailCalls, self.lasts),
            Fault::Unavailable if is_service => calls(Basic::Unavailable, self.lasts),
            // Each sample may have error handling of its own, which an outage does not reach behind a record that is retried.
            Fault::Flaky if is_service && self.stage.has_varied_input() => {
                calls(Basic::Flaky, self.lasts)
            }
            Fault::Throttle if is_service => calls(Basic::TooManyRequests, self.lasts),
            Fault::BulkItem if self.is_bulk() => {
                calls_to("ITEM *".into(), Basic::TooManyRequests, self.lasts)
            }
            Fault::Reject if self.stage.is_stateful() => return None,
            // Only a group's record can be excused.
            Fault::Reject if is_service && plan.callers.is_empty() && plan.inputs.is_empty() => {
                calls_to(self.rejectable()?, Basic::RejectCall, Span(2 * GIVES_UP_WITHIN))
            }
            // The request is never executed. Either a timeout or TCP keep-alive ends the wait.
            Fault::Freeze => self.at(Basic::Freeze, peer, Length::Timeouts.time()?),
            Fault::Refuse => self.at(Basic::Crash, peer, self.lasts),
            Fault::PeerPowerLoss if plan.servers.contains_key(name) => {
                self.at(Basic::PowerLoss, peer, RESTART)
            }
            Fault::Overtake if self.point.is_write && plan.can_delay_commit(name) => {
                self.first(Action::DelayCommit {
                    node: peer,
                    lasts: Span(3 * RESTART.0),
                    by: Some(kind.actor.clone()),
                })
            }
            _ => return None,
        })
    }

    /// Lets the first attempt of one request fail for each status. A service applies such faults in the order of their steps.
    fn each_status(&self, service: &NodeRef) -> Vec<Step> {
        let each = statuses(self.stage).iter().enumerate().map(|(index, &status)| {
            let action = Action::FailCalls {
                node: service.clone(),
                lasts: self.lasts,
                status: Some(status),
                calls: Some(1),
                to: Some(self.point.kind.what.to_string()),
                repeats: false,
                once: true,
            };
            match index {
                0 => step(Some(self.id), self.trigger.clone(), action),
                _ => step(None, self.after(Span::default()), action),
            }
        });
        each.collect()
    }

    fn service_kind(&self) -> Option<ServiceKind> {
        Some(self.stage.plan.services.get(self.point.peer.as_deref()?)?.kind)
    }

    fn is_bulk(&self) -> bool {
        self.service_kind() == Some(ServiceKind::Elasticsearch)
            && self.point.kind.what.ends_with("/_bulk")
    }

    /// Returns the kind of call to reject for good at the point, if its records can be told from its content.
    fn rejectable(&self) -> Option<String> {
        let (actor, what) = (&self.point.kind.actor, &*self.point.kind.what);
        let is_judged = |destination: &str| self.stage.judges(actor, destination);
        // Elasticsearch rejects a document, and not the batch that has it.
        if self.is_bulk() {
            let mut all =
                self.stage.setup.contracts.values().flat_map(|it| &it.outputs).map(|it| &it.name);
            let index = all.find(|it| it.starts_with("index ") && is_judged(it))?;
            return Some(format!("ITEM {index}"));
        }
        let destination = match self.service_kind()? {
            ServiceKind::Http | ServiceKind::SchemaRegistry => what,
            // The name of a write is one word and its destination.
            ServiceKind::Smtp | ServiceKind::Elasticsearch | ServiceKind::S3 => {
                what.split_once(' ')?.1
            }
        };
        is_judged(destination).then(|| what.to_owned())
    }

    fn network(&self, fault: Fault) -> Option<Vec<Step>> {
        let (plan, actor, own) =
            (&self.stage.plan, &self.point.kind.actor, self.party(Party::Actor));
        let with = |others: Vec<NodeRef>| {
            Victim::Links(Links::Some(
                others
                    .into_iter()
                    .map(|to| Link { from: own.clone(), to, both_ways: true })
                    .collect(),
            ))
        };
        let brokers = || plan.cluster.broker_names().map(NodeRef::Name).collect();
        let links = || with(self.peer().map_or_else(brokers, |it| vec![it]));
        Some(match fault {
            Fault::Reset => self.on(Basic::Reset, links(), self.lasts),
            Fault::Blackhole => self.on(Basic::ForgetConnections, links(), self.lasts),
            Fault::IdleReset if plan.run.paced => self.on_all(
                Basic::Reset,
                plan.programs_at(actor).into_iter().map(named),
                self.lasts,
            ),
            Fault::Dns if plan.has_programs() => self.at(Basic::FailLookups, own, self.lasts),
            // A member would lose its partitions, and its commits would fail. An unavailable output tests more.
            Fault::Unreachable
                if self.length == Length::Patience && plan.groups.contains_key(actor) =>
            {
                return None;
            }
            Fault::Unreachable => self.on(Basic::NetworkPartition, with(brokers()), self.lasts),
            _ => return None,
        })
    }

    fn kafka(&self, fault: Fault) -> Option<Vec<Step>> {
        let (plan, topic, lasts) = (&self.stage.plan, &*self.point.kind.what, self.lasts);
        let (leader, others) = (self.party(Party::Peer), self.party(Party::OtherBrokers));
        let is_replicated =
            plan.topics.get(topic).map_or(plan.cluster.brokers > 2, |it| it.replication_factor > 1);
        let outage = |lasts| {
            self.on_all(Basic::Crash, plan.cluster.broker_names().map(NodeRef::Name), lasts)
        };
        let restart = |kind| {
            self.then(
                plan.cluster.brokers as usize,
                kind,
                self.party(Party::Actor),
                RESTART,
                RESTART,
            )
        };
        Some(match fault {
            Fault::StartInOutage => [outage(INTO_OUTAGE), restart(Basic::Crash)].concat(),
            Fault::StartOffline => {
                [self.offline(Victim::topic(plan, topic)?, 1, lasts)?, restart(Basic::Stop)]
                    .concat()
            }
            Fault::Offline => {
                // The last send may go to any partition.
                let is_whole = self.length.is_long() || self.load.ends_at_fault();
                let partitions = if is_whole { usize::MAX } else { 1 };
                [self.offline(self.output()?, partitions, lasts)?, self.hold_send()].concat()
            }
            Fault::RejectRecords if plan.has_programs() => {
                [self.on(Basic::RejectRecords, self.output()?, lasts), self.hold_send()].concat()
            }
            Fault::LeaderStop => self.at(Basic::Stop, leader, lasts),
            Fault::LeaderCrash => self.at(Basic::Crash, leader, lasts),
            Fault::CoordinatorStop => self.at(Basic::Stop, self.coordinator()?, lasts),
            Fault::CoordinatorCrash => self.at(Basic::Crash, self.coordinator()?, lasts),
            Fault::ClusterOutage => outage(lasts),
            _ if !is_replicated => return None,
            Fault::BrokerDisk => self.at(Basic::FailingDisk, leader, lasts),
            Fault::LeaderMove => self.on(Basic::MoveLeaders, Victim::topic(plan, topic)?, lasts),
            Fault::FollowersPaused => self.at(Basic::Pause, others, lasts),
            // One after the other, because they may be the controllers that have to shrink the ISR.
            Fault::FollowersStop => [
                self.at(Basic::Stop, self.party(Party::OtherBroker), lasts),
                self.then(0, Basic::Stop, others, RESTART, lasts),
            ]
            .concat(),
            Fault::LeaderIsolated => {
                let links =
                    Links::Some(vec![Link { from: leader.clone(), to: others, both_ways: true }]);
                let isolation =
                    self.on(Basic::NetworkPartition, Victim::Links(links), Span(2 * RESTART.0));
                [isolation, self.then(0, Basic::Crash, leader, RESTART, lasts)].concat()
            }
            _ => return None,
        })
    }

    /// Keeps the send at the point in flight until a change to its topic has taken effect, so that it cannot get ahead of the fault.
    fn hold_send(&self) -> Vec<Step> {
        let to = |to| Link { from: self.party(Party::Actor), to, both_ways: false };
        let brokers = self.stage.plan.cluster.broker_names().map(NodeRef::Name);
        let links = Links::Some(brokers.map(to).collect());
        let hold = Action::Hold { links, lasts: Some(TAKES_EFFECT) };
        vec![step(None, self.after(Span::default()), hold)]
    }

    /// Returns the topic of a send, unless it has input too.
    fn output(&self) -> Option<Victim> {
        let topic = &self.point.kind.what;
        Victim::topic(&self.stage.plan, topic)
            .filter(|_| !self.stage.plan.has_programs() || self.stage.source_of(topic).is_none())
    }

    fn offline(&self, mut topic: Victim, partitions: usize, lasts: Span) -> Option<Vec<Step>> {
        if let Victim::Topic { replicas, .. } = &mut topic {
            replicas.truncate(partitions);
        }
        (self.stage.plan.cluster.brokers > 2)
            .then(|| self.on(Basic::OfflinePartitions, topic, lasts))
    }

    /// Returns the coordinator of the transaction that ends at the point, or else that of the group.
    fn coordinator(&self) -> Option<NodeRef> {
        let kind = &self.point.kind;
        match kind.name {
            EventName::TransactionEnding => Some(self.party(Party::Peer)),
            _ => self
                .stage
                .plan
                .groups
                .contains_key(&kind.actor)
                .then(|| NodeRef::Coordinator(kind.actor.clone())),
        }
    }

    fn party(&self, party: Party) -> NodeRef {
        NodeRef::Party(party, self.id.to_owned())
    }

    fn peer(&self) -> Option<NodeRef> {
        self.point.peer.as_deref().map(named)
    }

    fn after(&self, wait: Span) -> Trigger {
        Trigger::After { step: self.id.to_owned(), wait }
    }

    fn first(&self, action: Action) -> Vec<Step> {
        vec![step(Some(self.id), self.trigger.clone(), action)]
    }

    fn on(&self, kind: Basic, victim: Victim, lasts: Span) -> Vec<Step> {
        kind.steps(self.id.to_owned(), self.trigger.clone(), victim, lasts)
    }

    fn at(&self, kind: Basic, node: NodeRef, lasts: Span) -> Vec<Step> {
        self.on(kind, Victim::Node(node), lasts)
    }

    fn on_all(&self, kind: Basic, nodes: impl Iterator<Item = NodeRef>, lasts: Span) -> Vec<Step> {
        let each = nodes.enumerate().map(|(index, node)| match index {
            0 => self.at(kind, node, lasts),
            _ => self.then(index - 1, kind, node, Span::default(), lasts),
        });
        each.flatten().collect()
    }

    fn then(&self, index: usize, kind: Basic, node: NodeRef, wait: Span, lasts: Span) -> Vec<Step> {
        kind.steps(
            format!("{}-{}", self.id, index + 2),
            self.after(wait),
            Victim::Node(node),
            lasts,
        )
    }
}

/// Returns the actions that delete a topic and create it as it was.
fn recreation(name: &str, plan: &TopicPlan) -> Vec<Action> {
    let (topic, config) = (name.to_owned(), plan.config.clone());
    let (partitions, replication_factor) = (plan.partitions, Some(plan.replication_factor));
    let mut actions = vec![
        Action::DeleteTopic { topic: topic.clone() },
        Action::CreateTopic { topic: topic.clone(), partitions, replication_factor },
    ];
    if !config.is_empty() {
        actions.push(Action::AlterConfig { topic, config, replace: false });
    }
    actions
}

fn named(machine: &str) -> NodeRef {
    NodeRef::Name(machine.to_owned())
}
