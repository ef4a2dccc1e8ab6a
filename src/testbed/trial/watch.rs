//! Matches events with the triggers of steps.

use retrial_history::{
    BrokerEvent, ClientEvent, ClusterEvent, Event, EventId, EventKind, GroupChange, History,
    LogChange, MachineEvent, NodeName, Outcome, PartitionChange, Phase, ProgramEvent,
    ReplicaChange, TransactionChange, TransactionResult, TrialEvent,
};
use retrial_plan::{EventName, Plan, RecordAt, Reference, Subject, Trigger};
use retrial_types::{SortedMap, TopicName, TopicPartition};

/// The events that a step or an actor counts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct EventFilter {
    pub event: EventName,
    /// A machine (`billing/1`), an actor (`billing`), a topic or a partition; any if `None`.
    pub of: Option<String>,
    pub record: Option<RecordAt>,
}

impl EventFilter {
    /// True if the event is of the kind that is waited for.
    pub(crate) fn wants(&self, event: &Event) -> bool {
        name_of(&event.kind) == Some(self.event)
    }

    pub(crate) fn matches(&self, event: &Event) -> bool {
        self.wants(event)
            && self.record.as_ref().is_none_or(|record| touches(&event.kind, record))
            && self.of.as_deref().is_none_or(|of| concerns(event, of))
    }

    /// Describes the progress, such as `acked reached 19 of 25`.
    pub(crate) fn progress(&self, seen: u64, count: u64) -> String {
        let of = self.of.as_ref().map(|of| format!(" of {of}")).unwrap_or_default();
        let record = self.record.as_ref().map(|at| format!(" at {at}")).unwrap_or_default();
        let why = match self.event {
            EventName::Quiescent => {
                ". No round follows one that leaves work undone, or a total that may be wrong"
            }
            _ => "",
        };
        format!("{}{of}{record} reached {seen} of {count}{why}", self.event)
    }
}

/// An event of a trial that could trigger a step.
#[derive(Clone, Debug)]
pub struct Occurrence {
    /// The name of the event in scenario files.
    pub name: EventName,
    /// Its position in the history.
    pub event: EventId,
    /// Its virtual time, in nanoseconds.
    pub at: u64,
    /// The machine that recorded it.
    pub node: NodeName,
    /// The topic, if the event concerns a partition.
    pub topic: Option<TopicName>,
    /// The index of that partition.
    pub(crate) partition: Option<i32>,
    of: String,
    /// What `of` can be.
    kinds: &'static [Subject],
    count: u64,
}

impl Occurrence {
    /// Returns the trigger that fires at this event of a trial of the plan.
    pub fn trigger(&self, plan: &Plan) -> Trigger {
        let of = Some(plan.reference(&self.of, self.kinds));
        Trigger::When { event: self.name, of, record: None, count: self.count, after: None }
    }
}

/// Returns all events of the load phase that could trigger a step, in order.
pub fn occurrences(history: &History) -> Vec<Occurrence> {
    let load = history.events.iter().take_while(|event| {
        !matches!(event.kind.trial(), Some(TrialEvent::Phase { phase }) if *phase != Phase::Load)
    });
    let mut counts: SortedMap<(EventName, String), u64> = SortedMap::new();
    let mut all = Vec::new();
    for event in load {
        let Some(name) = name_of(&event.kind).filter(|it| !it.is_milestone()) else { continue };
        let (of, kinds) = match &event.kind {
            EventKind::Partition { partition, .. } => {
                (partition.to_string(), &[Subject::Partition][..])
            }
            EventKind::Cluster(change) => (subject_of(change).to_owned(), name.subjects()),
            _ => (event.node.to_string(), Subject::MACHINES),
        };
        let count = counts.entry((name, of.clone())).or_default();
        *count += 1;
        let topic = event.kind.partition().map(|partition| partition.topic.clone());
        all.push(Occurrence {
            name,
            event: event.id,
            at: event.at,
            node: event.node.clone(),
            topic,
            partition: event.kind.partition().map(|partition| partition.partition),
            of,
            kinds,
            count: *count,
        });
    }
    all
}

/// Returns the name of an event in scenario files.
pub(crate) fn name_of(kind: &EventKind) -> Option<EventName> {
    match kind {
        EventKind::Machine(MachineEvent::Started { .. }) => Some(EventName::Started),
        EventKind::Trial(TrialEvent::Milestone { name }) => Some(*name),
        EventKind::Log { partition, change } => name_of_log(partition, change),
        EventKind::Replica { partition, change } => name_of_replica(partition, change),
        EventKind::Partition { change, .. } => name_of_partition_change(change),
        EventKind::Broker(event) => name_of_broker(event),
        EventKind::Cluster(change) => Some(name_of_cluster(change)),
        EventKind::Group { change, .. } => name_of_group(change),
        EventKind::Transaction { change, .. } => name_of_transaction(change),
        EventKind::Client(event) => name_of_client(event),
        EventKind::Program(event) => name_of_program(event),
        _ => None,
    }
}

fn name_of_broker(event: &BrokerEvent) -> Option<EventName> {
    Some(match event {
        BrokerEvent::Started => EventName::Ready,
        BrokerEvent::Voted { .. } => EventName::Voted,
        BrokerEvent::MetadataApplied { .. } => EventName::MetadataApplied,
        BrokerEvent::StorageFailed { .. } | BrokerEvent::ElectionRead { .. } => return None,
    })
}

fn name_of_cluster(change: &ClusterEvent) -> EventName {
    match change {
        ClusterEvent::TopicDeleted { .. } => EventName::TopicDeleted,
        ClusterEvent::BrokerRegistered { .. } => EventName::Registered,
        ClusterEvent::BrokerFenced { .. } => EventName::Fenced,
        ClusterEvent::BrokerUnfenced { .. } => EventName::Unfenced,
    }
}

/// Returns the topic or broker that a metadata change concerns.
fn subject_of(change: &ClusterEvent) -> &str {
    match change {
        ClusterEvent::TopicDeleted { topic } => topic,
        ClusterEvent::BrokerRegistered { broker, .. }
        | ClusterEvent::BrokerFenced { broker }
        | ClusterEvent::BrokerUnfenced { broker } => broker,
    }
}

fn name_of_group(change: &GroupChange) -> Option<EventName> {
    use GroupChange::*;
    Some(match change {
        Loaded { .. } | ShareLoaded { .. } => EventName::GroupLoaded,
        MemberJoined { .. } => EventName::MemberAdded,
        MemberLeft { .. } => EventName::MemberRemoved,
        RebalanceStarted { .. } => EventName::RebalanceStarted,
        GenerationFormed { .. } | Reconciling { .. } => EventName::Rebalancing,
        Generation { .. } => EventName::Rebalanced,
        OffsetsCommitted { .. } | OffsetsPending { .. } => EventName::OffsetsAccepted,
        CommitRejected { .. } => EventName::OffsetsRejected,
        OffsetsRemoved { .. } => EventName::OffsetsRemoved,
        Acquired { .. } => EventName::Acquired,
        Settled { .. } => EventName::Settled,
        TransactionEnded { .. }
        | ShareAdvanced { .. }
        | ShareInitialising { .. }
        | ShareInitialised { .. } => return None,
    })
}

fn name_of_transaction(change: &TransactionChange) -> Option<EventName> {
    match change {
        TransactionChange::Decided { .. } => Some(EventName::TransactionDecided),
        TransactionChange::MarkerRejected { .. } => Some(EventName::MarkerRejected),
        _ => None,
    }
}

fn name_of_log(partition: &TopicPartition, change: &LogChange) -> Option<EventName> {
    Some(match change {
        LogChange::Appended { .. } => EventName::Appended,
        LogChange::Replicated { .. } if is_metadata(partition) => EventName::MetadataAppended,
        LogChange::Replicated { .. } => EventName::Replicated,
        LogChange::Recovered { cut_bytes: 1.., .. } | LogChange::Truncated { .. } => {
            EventName::Truncated
        }
        _ if is_metadata(partition) => return None,
        LogChange::Recovered { .. } => EventName::Recovered,
        LogChange::Flushed { .. } => EventName::Synced,
        LogChange::Deduplicated { .. } => EventName::Deduplicated,
        LogChange::AppendRejected { .. } => EventName::AppendRejected,
        LogChange::StartMoved { .. } | LogChange::Restarted { .. } => EventName::LogStartMoved,
        LogChange::Cleaned { .. } => EventName::Compacted,
        LogChange::Found { .. }
        | LogChange::Damaged { .. }
        | LogChange::ProducerExpired { .. }
        | LogChange::ProducersRebuilt { .. } => return None,
    })
}

fn name_of_replica(partition: &TopicPartition, change: &ReplicaChange) -> Option<EventName> {
    Some(match change {
        ReplicaChange::Leads { .. } if is_metadata(partition) => EventName::ControllerElected,
        _ if is_metadata(partition) => return None,
        ReplicaChange::Leads { .. } => EventName::Leads,
        ReplicaChange::Follows { .. } => EventName::Follows,
        ReplicaChange::HighWatermark { .. } => EventName::HighWatermarkMoved,
        ReplicaChange::Diverged { .. } => EventName::Diverged,
        ReplicaChange::IsrChangeRequested { .. } => EventName::IsrChangeRequested,
        ReplicaChange::IsrChangeRejected | ReplicaChange::IsrConfirmed { .. } => {
            EventName::IsrChangeCompleted
        }
    })
}

fn name_of_partition_change(change: &PartitionChange) -> Option<EventName> {
    Some(match change {
        // The same leader in a new epoch is not an election.
        PartitionChange::Elected { leader, was, .. } if leader.is_some() && leader != was => {
            EventName::Elected
        }
        PartitionChange::IsrShrunk { .. } => EventName::IsrShrunk,
        PartitionChange::IsrExpanded { .. } => EventName::IsrExpanded,
        PartitionChange::Elected { leader: None, .. } => EventName::Leaderless,
        PartitionChange::Elected { .. } => return None,
        PartitionChange::Created { .. } => EventName::Created,
        PartitionChange::ReplicasChanged { .. } => EventName::Reassigned,
    })
}

fn name_of_client(event: &ClientEvent) -> Option<EventName> {
    Some(match event {
        ClientEvent::Joined { .. } => EventName::Joined,
        ClientEvent::LeftGroup { .. } => EventName::Left,
        ClientEvent::PositionSet { .. } => EventName::Positioned,
        ClientEvent::CommitInvoked { .. } => EventName::Committing,
        ClientEvent::CommitEnded { outcome: Outcome::Ok, .. } => EventName::Committed,
        ClientEvent::CommitEnded { .. } => EventName::CommitFailed,
        ClientEvent::Error { .. } => EventName::Error,
        ClientEvent::Revoked { .. } | ClientEvent::Lost { .. } => EventName::Revoked,
        ClientEvent::BatchRetried { .. } => EventName::Retried,
        ClientEvent::EpochBumped { .. } => EventName::EpochBumped,
        ClientEvent::Acknowledged { .. } => EventName::Acknowledged,
        ClientEvent::WentSilent { .. } | ClientEvent::ReadsFrom { .. } => return None,
    })
}

fn name_of_program(event: &ProgramEvent) -> Option<EventName> {
    Some(match event {
        ProgramEvent::Sent { .. } => EventName::Sent,
        ProgramEvent::SendEnded { outcome: Outcome::Ok, .. } => EventName::Acked,
        ProgramEvent::SendEnded { .. } => EventName::Failed,
        ProgramEvent::ProducerDone { .. } => EventName::Done,
        ProgramEvent::Polled { .. } => EventName::Polled,
        ProgramEvent::Processing { .. } => EventName::Processing,
        ProgramEvent::Processed { .. } => EventName::Processed,
        ProgramEvent::ProcessingFailed { .. } => EventName::Error,
        ProgramEvent::Called { has_worked: true, .. } => EventName::Called,
        _ if event.accepts() => EventName::Accepted,
        ProgramEvent::PeerRequested { .. } => EventName::Requested,
        ProgramEvent::PeerResponded { .. } => EventName::Responded,
        ProgramEvent::Reached { .. } => EventName::Reached,
        ProgramEvent::Output(output) if output.is_stored() => EventName::Stored,
        ProgramEvent::Listening { .. } => EventName::Ready,
        ProgramEvent::TransactionBegun => EventName::TransactionBegun,
        ProgramEvent::OffsetsSent { outcome: Outcome::Ok, .. } => EventName::OffsetsSent,
        ProgramEvent::TransactionEnding { .. } => EventName::TransactionEnding,
        ProgramEvent::TransactionEnded { result, outcome: Outcome::Ok } => match result {
            TransactionResult::Commit => EventName::TransactionCommitted,
            TransactionResult::Abort => EventName::TransactionAborted,
        },
        _ => return None,
    })
}

/// True if the event happened to that machine, actor, group, topic or partition.
fn concerns(event: &Event, of: &str) -> bool {
    let of = Reference::parse(of);
    let is = |kind, name: &str| of.as_kind(kind) == Some(name);
    let is_there = event.kind.partition().is_some_and(|it| {
        is(Subject::Topic, it.topic.as_str()) || is(Subject::Partition, &it.to_string())
    });
    let node = &*event.node;
    let is_on = of.as_machine() == Some(node)
        || is(Subject::Input, node)
        || node.split_once('/').is_some_and(|(group, _)| is(Subject::Group, group));
    is_there
        || match &event.kind {
            // Any broker may report a metadata change, so the reporting broker is irrelevant.
            EventKind::Partition { change, .. } => {
                brokers_of(change).any(|it| is(Subject::Broker, it))
            }
            EventKind::Cluster(change) => subject_of(change) == of.name,
            EventKind::Group { group, .. } => is_on || is(Subject::Group, group),
            EventKind::Program(ProgramEvent::Sent { topic, .. }) => {
                is_on || is(Subject::Topic, topic)
            }
            _ => is_on,
        }
}

/// Returns the brokers that a partition change made leader, or added to or removed from the ISR.
fn brokers_of(change: &PartitionChange) -> impl Iterator<Item = &NodeName> {
    let (these, without): (&[NodeName], &[NodeName]) = match change {
        PartitionChange::Elected { leader, .. } => (leader.as_slice(), &[]),
        PartitionChange::IsrShrunk { isr, was, .. } => (was, isr),
        PartitionChange::IsrExpanded { isr, was, .. } => (isr, was),
        PartitionChange::Created { .. } | PartitionChange::ReplicasChanged { .. } => (&[], &[]),
    };
    these.iter().filter(|broker| !without.contains(broker))
}

pub(crate) fn is_metadata(partition: &TopicPartition) -> bool {
    partition.topic.as_str() == "__cluster_metadata"
}

/// True if the event concerns that record; a commit does if it covers the record.
fn touches(kind: &EventKind, record: &RecordAt) -> bool {
    match kind {
        EventKind::Program(ProgramEvent::Polled { records }) => {
            records.iter().any(|at| at.partition == record.partition && at.offset == record.offset)
        }
        EventKind::Client(ClientEvent::CommitEnded { offsets, .. }) => offsets
            .iter()
            .any(|reach| reach.partition == record.partition && reach.offset > record.offset),
        _ if kind.partition() != Some(&record.partition) => false,
        EventKind::Log {
            change:
                LogChange::Appended { base_offset, records, .. }
                | LogChange::Replicated { base_offset, records, .. },
            ..
        } => (*base_offset..*base_offset + i64::from(*records)).contains(&record.offset),
        EventKind::Program(
            ProgramEvent::SendEnded { offset, .. }
            | ProgramEvent::Processing { offset, .. }
            | ProgramEvent::Processed { offset, .. }
            | ProgramEvent::ProcessingFailed { offset, .. },
        ) => *offset == record.offset,
        _ => false,
    }
}

/// True if the steps with `on` stop waiting at this event.
pub(crate) fn ends_round(event: &Event) -> bool {
    matches!(name_of(&event.kind), Some(EventName::CaughtUp | EventName::Quiescent))
}
