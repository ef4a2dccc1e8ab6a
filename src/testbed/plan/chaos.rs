//! Random faults, and the steps that inject and end a fault.

use retrial_types::TopicPartition;
use serde::{Deserialize, Serialize};

use super::{
    Action, ConfigMap, ElectionType, Expectation, Irregularity, Links, NodeRef, Plan, Span,
    SpanRange, SpanShape, Start, Step, Trigger, replicas_of_topics,
};
use crate::named;

/// Random faults, injected one at a time. Each seed generates its own sequence, which the timeline shows as steps. Every key
/// has a default, so an empty table is enough. Without `from` and `until` the faults aim at the work, which costs a further
/// run without them, and each seed chooses the pace of the producers that have no `every`.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct ChaosPlan {
    /// The kinds of fault to choose from. The default has crash, stop, pause, network-partition, hold, reset, fail-calls and
    /// fail-lookups. A fault of a topic or of the input chooses among all topics or simulated producers, whatever `nodes` says.
    pub faults: Vec<ChaosFault>,
    /// The machines and clients to choose from: ["b1", "b2", "billing/1"]. If omitted, they are all brokers, controllers,
    /// producers, members of groups, readers, services and servers. A simulated producer is not killed if a fact or a final state
    /// is expected, because those count on all of its records.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<Vec<NodeRef>>,
    /// The interval between the end of one fault and the start of the next.
    pub every: SpanRange,
    /// How long each fault lasts. If omitted, most last for "200ms..8s", and the others end shortly before or after one of the
    /// victim's timeouts of up to ten minutes: of its session, its polls, its requests, its deliveries or its transactions.
    #[serde(rename = "for", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<SpanRange>,
    /// No fault starts before this time. If only `until` is given, it is "0s".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<Span>,
    /// No fault starts after this time. If only `from` is given, it is "1m".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Span>,
    /// True if a predicate of the library counts on all records of the simulated producers. Not a key of scenario files.
    #[serde(skip)]
    pub keeps_input: bool,
    /// True if the first faults of a seed would have left it too few records to check. Not a key of scenario files.
    #[serde(skip)]
    pub spares_producers: bool,
}

fn millis(min: u64, max: u64) -> SpanRange {
    SpanRange {
        min: Span::from_millis(min),
        max: Span::from_millis(max),
        shape: SpanShape::Uniform,
    }
}

impl Default for ChaosPlan {
    fn default() -> Self {
        use ChaosFault::*;
        ChaosPlan {
            faults: vec![Crash, Stop, Pause, NetworkPartition, Hold, Reset, FailCalls, FailLookups],
            nodes: None,
            every: millis(500, 4_000),
            lasts: None,
            from: None,
            until: None,
            keeps_input: false,
            spares_producers: false,
        }
    }
}

impl ChaosPlan {
    /// The maximum number of faults in one trial.
    pub const MAX_FAULTS: usize = 1000;

    /// True if it has no window, and so follows the work.
    pub fn is_aimed(&self) -> bool {
        self.from.is_none() && self.until.is_none()
    }

    /// Returns `from` and `until`, or their defaults.
    pub fn window(&self) -> (Span, Span) {
        (self.from.unwrap_or_default(), self.until.unwrap_or(Span::from_millis(60_000)))
    }

    /// Returns `for`, or else how long a brief fault lasts.
    pub fn duration(&self) -> SpanRange {
        self.lasts.unwrap_or(millis(200, 8_000))
    }

    /// True if the producer must not lose records.
    pub fn protects(&self, producer: &str, plan: &Plan) -> bool {
        (self.spares_producers && !plan.runs_program(producer))
            || (plan.simulates_producer(producer)
                && (self.counts_on_input(plan) || waits_for_input(plan)))
    }

    /// A guarantee leaves out what was never acknowledged, but any other expectation would miss it.
    pub fn counts_on_input(&self, plan: &Plan) -> bool {
        let is_guarantee = |it: &Expectation| matches!(it, Expectation::Guarantee { .. });
        self.keeps_input || !plan.expectations.iter().all(is_guarantee)
    }

    /// Returns the machines among which this kind of fault chooses; empty if it applies to none.
    pub fn targets(&self, fault: ChaosFault, plan: &Plan) -> Vec<NodeRef> {
        if fault.is_of_input() {
            let simulated = plan.producers.keys().filter(|name| plan.simulates_producer(name));
            return simulated.cloned().map(NodeRef::Name).collect();
        } else if fault.is_of_topic() {
            return plan.topics.keys().cloned().map(NodeRef::Name).collect();
        }
        let mut nodes = self.nodes.clone().unwrap_or_else(|| {
            let brokers = plan.cluster.broker_names();
            let controllers = plan.cluster.controllers.names().filter(|it| it.starts_with('c'));
            let producers =
                plan.producers.keys().filter(|name| !(fault.kills() && self.protects(name, plan)));
            let members = plan.groups.values().flat_map(|group| &group.members);
            let clients = producers.chain(members).chain(plan.readers.keys());
            let others = clients.chain(plan.services.keys()).chain(plan.servers.keys()).cloned();
            brokers.chain(controllers).chain(others).map(NodeRef::Name).collect()
        });
        nodes.retain(|node| fault.applies_to(node, plan));
        nodes.retain(|it| {
            fault != ChaosFault::FailCalls
                || self.nodes.is_some()
                || !plan.has_sink_at(&it.to_string())
        });
        nodes
    }
}

/// True if a poison record, a step or a start needs a certain record, or a certain number of events.
fn waits_for_input(plan: &Plan) -> bool {
    let groups = plan.groups.values().map(|it| (&it.app, &it.start));
    let mut consumers = groups.chain(plan.readers.values().map(|it| (&it.app, &it.start)));
    let counts = |step: &Step| {
        matches!(
            step.trigger,
            Trigger::When { count: 2.., .. } | Trigger::When { record: Some(_), .. }
        )
    };
    plan.steps.iter().any(counts)
        || consumers.any(|(app, start)| {
            !app.fails_on.is_empty() || matches!(start, Start::When { count: 2.., .. })
        })
}

/// A kind of fault that `[chaos]`, `retrial check` and the campaigns inject.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ChaosFault {
    /// Kills the process and restarts it later.
    Crash,
    /// Cuts the machine's power and restarts it later.
    PowerLoss,
    /// Suspends the whole process.
    Pause,
    /// Isolates the machine by dropping all packets on its links.
    NetworkPartition,
    /// Shuts the process down gracefully and restarts it later. A real program gets SIGTERM.
    Stop,
    /// Holds back all packets on the machine's links, and delivers them later.
    Hold,
    /// Resets the machine's open connections.
    Reset,
    /// Makes a simulated service respond to every call with status 500, or a database in `nodes` reject its writes.
    FailCalls,
    /// Makes a real program's DNS lookups fail, and resets its connections.
    FailLookups,
    /// Drops all further packets of the machine's open connections, as a NAT does that has lost its state.
    ForgetConnections,
    /// Makes a broker's writes fail, and restarts it later.
    FailingDisk,
    /// Fills the disk of a real program.
    FullDisk,
    /// Moves the machine's wall clock ahead by a minute, and back again later.
    Skew,
    /// Suspends the process, and later cuts the power and restarts it. Its peers get no error until they send again.
    Freeze,
    /// Makes a simulated service respond to every call with status 503.
    Unavailable,
    /// Makes a simulated service respond to every call with status 429.
    TooManyRequests,
    /// Makes a simulated service respond to one request with status 422, however often it is repeated.
    RejectCall,
    /// Makes a simulated service fail the first attempt of every request.
    Flaky,
    /// Holds one database transaction before its commit.
    DelayCommit,
    /// Moves the leaders of a topic to other replicas, and back.
    MoveLeaders,
    /// Moves a topic to one broker and stops that, so that only this topic is unavailable.
    OfflinePartitions,
    /// Makes a topic reject all records with MESSAGE_TOO_LARGE, which is not retriable.
    RejectRecords,
    /// Compacts a topic, so that its offsets have gaps.
    Compact,
    /// Deletes all records of a topic, as retention does, whether or not they have been read.
    DeleteRecords,
    /// Doubles the partitions of a topic.
    AddPartitions,
    /// Makes a simulated producer send more than two polls of 500 further records at once.
    Backlog,
    /// Makes a simulated producer send 40 further records with one key.
    HotKey,
    /// Makes a simulated producer send a record twice.
    Duplicate,
    /// Makes a simulated producer send a record of 900 kB.
    LargeRecord,
    /// Makes a simulated producer send a record without a value to each partition.
    Tombstone,
    /// Makes a simulated producer send a record without a key to each partition.
    MissingKey,
    /// Makes a simulated producer send a record that cannot be parsed to each partition.
    Malformed,
    /// Makes a simulated producer send records that parse, with a missing, null or unknown field, or an extreme value.
    Unusual,
    /// In a test of the library, makes a client's calls of the store wait.
    SlowStore,
    /// In a test of the library, makes a client's calls of the store fail. A write may take effect nonetheless.
    FailingStore,
}

named!(ChaosFault);

/// What a [`ChaosFault`] hits.
#[derive(Clone, Debug)]
pub enum Victim {
    /// A machine. A network fault hits all of its links.
    Node(NodeRef),
    /// Only these links.
    Links(Links),
    /// Only some calls to a machine, as in [`Action::FailCalls`].
    #[allow(missing_docs)]
    Calls { node: NodeRef, to: String, calls: Option<u64> },
    /// A simulated producer, with the number of records around an irregular one, and the value of a malformed one.
    #[allow(missing_docs)]
    Input { producer: String, among: u64, value: Option<String> },
    /// The first partitions of a topic, with their usual replicas and the topic's usual settings.
    #[allow(missing_docs)]
    Topic { name: String, replicas: Vec<Vec<String>>, config: ConfigMap },
}

impl Victim {
    /// Returns all partitions of a topic; `None` if the plan does not have it.
    pub fn topic(plan: &Plan, name: &str) -> Option<Victim> {
        let (index, name, topic) = plan.topics.get_full(name)?;
        let replicas = replicas_of_topics(plan).swap_remove(index).into_iter();
        let replicas =
            replicas.map(|it| it.iter().map(|id| format!("b{}", id.0)).collect()).collect();
        Some(Victim::Topic { name: name.clone(), replicas, config: topic.config.clone() })
    }
}

/// The time that brokers need to learn of a reassignment.
const PROPAGATION: Span = Span::from_millis(400);

/// Returns steps for actions that follow each other, each after its delay. The first is the step `id`.
fn chain(id: &str, mut trigger: Trigger, actions: Vec<(Span, Action)>) -> Vec<Step> {
    let (mut steps, count) = (Vec::new(), actions.len());
    for (index, (delay, action)) in actions.into_iter().enumerate() {
        let own = if index == 0 { id.to_owned() } else { format!("{id}.{index}") };
        if let (Trigger::After { wait, .. }, 1..) = (&mut trigger, index) {
            *wait = delay;
        }
        let trigger = std::mem::replace(
            &mut trigger,
            Trigger::After { step: own.clone(), wait: Span::default() },
        );
        let id = (index == 0 || index + 1 < count).then_some(own);
        let mut step = Step { id, trigger, action, rejected: None, clicked: false, say: None };
        // Only the first is the fault that was asked for. An election that follows may well not be needed.
        if index > 0 {
            step.allow_rejection();
        }
        steps.push(step);
    }
    steps
}

impl ChaosFault {
    /// True if this machine of the plan can have the fault.
    pub fn applies_to(self, node: &NodeRef, plan: &Plan) -> bool {
        let name = node.to_string();
        match self {
            ChaosFault::FailCalls => plan.can_fail_calls(&name),
            ChaosFault::Unavailable
            | ChaosFault::TooManyRequests
            | ChaosFault::RejectCall
            | ChaosFault::Flaky => plan.is_simulated_service(&name),
            ChaosFault::SlowStore | ChaosFault::FailingStore => plan.runs_code(&name),
            ChaosFault::DelayCommit => plan.can_delay_commit(&name),
            ChaosFault::FailingDisk => plan.cluster.broker_names().any(|it| it == name),
            ChaosFault::FailLookups | ChaosFault::FullDisk => plan.runs_program(&name),
            // A simulated service has no graceful shutdown.
            ChaosFault::Stop => !plan.services.contains_key(&name),
            _ => true,
        }
    }

    /// True if it ends the victim's process without warning.
    pub fn kills(self) -> bool {
        matches!(self, ChaosFault::Crash | ChaosFault::PowerLoss | ChaosFault::Freeze)
    }

    /// True if a simulated producer sends irregular records for it.
    pub fn is_of_input(self) -> bool {
        self.irregularity().is_some()
    }

    fn is_of_topic(self) -> bool {
        use ChaosFault::*;
        matches!(
            self,
            MoveLeaders
                | OfflinePartitions
                | RejectRecords
                | Compact
                | DeleteRecords
                | AddPartitions
        )
    }

    /// Returns what a fault of the input sends, with the number of records if that is part of the fault.
    fn irregularity(self) -> Option<(Irregularity, Option<u64>)> {
        Some(match self {
            ChaosFault::Backlog => (Irregularity::Backlog, Some(1_100)),
            ChaosFault::HotKey => (Irregularity::HotKey, Some(40)),
            ChaosFault::Duplicate => (Irregularity::Duplicate, None),
            ChaosFault::LargeRecord => (Irregularity::LargeRecord, None),
            ChaosFault::Tombstone => (Irregularity::Tombstone, None),
            ChaosFault::MissingKey => (Irregularity::MissingKey, None),
            ChaosFault::Malformed => (Irregularity::Malformed, None),
            ChaosFault::Unusual => (Irregularity::Unusual, None),
            _ => return None,
        })
    }

    /// Returns what it hits, given one of its [targets](ChaosPlan::targets).
    pub fn victim(self, target: NodeRef, plan: &Plan) -> Victim {
        match Victim::topic(plan, &target.to_string()).filter(|_| self.is_of_topic()) {
            Some(topic) => topic,
            None if self.is_of_input() => {
                Victim::Input { producer: target.to_string(), among: 2, value: None }
            }
            None => Victim::Node(target),
        }
    }

    /// Returns the step `id`, which injects the fault, followed by the steps that complete or end it.
    ///
    /// # Panics
    /// Panics if the fault cannot hit this kind of victim.
    pub fn steps(self, id: String, trigger: Trigger, victim: Victim, lasts: Span) -> Vec<Step> {
        let at_once = |action| vec![(Span::default(), action)];
        let actions = match victim {
            Victim::Node(node) => self.of_node(&id, node, lasts),
            Victim::Links(links) => at_once(self.of_links(links, lasts)),
            Victim::Calls { node, to, calls } => {
                at_once(self.of_calls(node, Some(to), calls, lasts))
            }
            Victim::Topic { name, replicas, config } => {
                self.of_topic(&name, &replicas, config, lasts)
            }
            Victim::Input { producer: actor, among, value } => {
                let (with, records) = self.irregularity().expect("it is a fault of the input");
                let value = value.filter(|_| with == Irregularity::Malformed);
                at_once(Action::Send {
                    actor,
                    records: records.unwrap_or(among),
                    every: Some(SpanRange::default()),
                    with: Some(with),
                    value,
                })
            }
        };
        chain(&id, trigger, actions)
    }

    fn of_node(self, id: &str, node: NodeRef, lasts: Span) -> Vec<(Span, Action)> {
        use ChaosFault::*;
        // A role may have moved by the end of the fault.
        let same =
            if let NodeRef::Name(_) = node { node.clone() } else { NodeRef::Step(id.to_owned()) };
        let (now, restart) = (Span::default(), Action::Restart { node: same.clone() });
        let (first, rest) = match self {
            Crash => (Action::Crash { node }, vec![(lasts, restart)]),
            PowerLoss => (Action::PowerLoss { node }, vec![(lasts, restart)]),
            Stop => (Action::Stop { node }, vec![(lasts, restart)]),
            Pause => (Action::Pause { node, lasts: Some(lasts) }, Vec::new()),
            // A log directory that has failed stays offline until a restart.
            FailingDisk => (
                Action::FailingDisk { node, lasts: Some(lasts) },
                vec![(lasts, Action::Crash { node: same }), (PROPAGATION, restart)],
            ),
            FailLookups => (
                Action::FailLookups { node, lasts },
                vec![(now, Action::Reset { links: Links::Of(same) })],
            ),
            FullDisk => (Action::FullDisk { node, lasts: Some(lasts) }, Vec::new()),
            // A trial begins at midnight, so going back first would change the date, which no proposed contract masks.
            Skew => (
                Action::Skew { node, by_ms: 60_000 },
                vec![(lasts, Action::Skew { node: same, by_ms: -60_000 })],
            ),
            Freeze => (
                Action::Pause { node, lasts: None },
                vec![(lasts, Action::PowerLoss { node: same }), (PROPAGATION, restart)],
            ),
            DelayCommit => (Action::DelayCommit { node, lasts, by: None }, Vec::new()),
            SlowStore => (Action::Stall { node, lasts }, Vec::new()),
            FailingStore => (FailCalls.of_calls(node, None, None, lasts), Vec::new()),
            FailCalls | Unavailable | TooManyRequests | RejectCall | Flaky => {
                (self.of_calls(node, None, None, lasts), Vec::new())
            }
            _ => (self.of_links(Links::Of(node), lasts), Vec::new()),
        };
        [(now, first)].into_iter().chain(rest).collect()
    }

    fn of_links(self, links: Links, lasts: Span) -> Action {
        match self {
            ChaosFault::NetworkPartition => Action::NetworkPartition { links, lasts: Some(lasts) },
            ChaosFault::Hold => Action::Hold { links, lasts: Some(lasts) },
            ChaosFault::Reset => Action::Reset { links },
            ChaosFault::ForgetConnections => Action::ForgetConnections { links },
            _ => panic!("{self} is no fault of links"),
        }
    }

    fn of_calls(
        self,
        node: NodeRef,
        to: Option<String>,
        calls: Option<u64>,
        lasts: Span,
    ) -> Action {
        let (status, calls) = match self {
            ChaosFault::FailCalls | ChaosFault::Flaky => (None, calls),
            ChaosFault::Unavailable => (Some(503), calls),
            ChaosFault::TooManyRequests => (Some(429), calls),
            ChaosFault::RejectCall => (Some(422), Some(1)),
            _ => panic!("{self} is no fault of calls"),
        };
        Action::FailCalls {
            node,
            lasts,
            status,
            calls,
            to,
            repeats: self == ChaosFault::RejectCall,
            once: self == ChaosFault::Flaky,
        }
    }

    fn of_topic(
        self,
        topic: &str,
        replicas: &[Vec<String>],
        usual: ConfigMap,
        lasts: Span,
    ) -> Vec<(Span, Action)> {
        let now = Span::default();
        let reassign = |wait: Span, change: &dyn Fn(&mut Vec<String>)| -> Vec<_> {
            let all = (0..).zip(replicas.to_vec()).map(|(index, mut replicas)| {
                change(&mut replicas);
                (
                    if index == 0 { wait } else { now },
                    Action::Reassign { partition: TopicPartition::new(topic, index), replicas },
                )
            });
            all.collect()
        };
        let elect = || {
            vec![(
                PROPAGATION,
                Action::Elect { partition: None, election: ElectionType::Preferred },
            )]
        };
        let set = |settings: &[(&str, &str)]| {
            let config = settings.iter().map(|&(key, value)| (key.into(), value.into())).collect();
            let alter =
                |config, replace| Action::AlterConfig { topic: topic.to_owned(), config, replace };
            vec![(now, alter(config, false)), (lasts, alter(usual, true))]
        };
        match self {
            ChaosFault::MoveLeaders => {
                [reassign(now, &|it| it.rotate_left(1)), elect(), reassign(lasts, &|_| ()), elect()]
                    .concat()
            }
            ChaosFault::OfflinePartitions => {
                let node = NodeRef::Name(replicas[0][0].clone());
                let outage = vec![
                    (PROPAGATION, Action::Stop { node: node.clone() }),
                    (lasts, Action::Restart { node }),
                ];
                [
                    reassign(now, &|it| *it = replicas[0][..1].to_vec()),
                    outage,
                    reassign(PROPAGATION, &|_| ()),
                ]
                .concat()
            }
            ChaosFault::DeleteRecords => {
                let partitions =
                    (0..replicas.len() as i32).map(|it| TopicPartition::new(topic, it));
                partitions
                    .map(|partition| {
                        (now, Action::DeleteRecords { partition, before: crate::SeekTo::End })
                    })
                    .collect()
            }
            ChaosFault::RejectRecords => set(&[("max.message.bytes", "0")]),
            ChaosFault::Compact => set(&[
                ("cleanup.policy", "compact"),
                ("segment.ms", "500"),
                ("min.cleanable.dirty.ratio", "0.01"),
            ]),
            ChaosFault::AddPartitions => vec![(
                now,
                Action::AddPartitions {
                    topic: topic.to_owned(),
                    partitions: 2 * replicas.len() as u32,
                },
            )],
            _ => panic!("{self} is no fault of a topic"),
        }
    }
}
