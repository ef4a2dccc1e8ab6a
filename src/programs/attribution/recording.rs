//! What this crate reads of a history: the inputs, the outputs and the faults. It can be saved, so proposing and judging run
//! without any process.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{
    ClientEvent, Event, EventId, EventKind, History, Input, MachineEvent, NO_RESPONSE, NodeName,
    Output, Phase, ProgramEvent, RecordId, TrialEvent,
};
use retrial_plan::{EventName, Irregularity, Plan};
use retrial_types::TopicPartition;
use serde::{Deserialize, Serialize};

/// An event that matters to a contract.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Observation {
    pub id: EventId,
    /// Virtual time, in nanoseconds.
    pub at: u64,
    pub node: NodeName,
    pub fact: Fact,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fact {
    Input(Arc<Input>),
    Output(Arc<Output>),
    /// A record was sent to this topic.
    Sent(RecordId, Arc<str>),
    /// Its send has ended, at this partition.
    Placed(RecordId, i32),
    /// A record is about to be sent with an irregularity.
    Irregular(RecordId, Irregularity),
    /// The request with this number was accepted, or else a declared item.
    Accepted(Option<u64>),
    /// A consumer has got these partitions in a rebalance.
    Assigned(Vec<TopicPartition>),
    Started,
    Fault,
    /// All input has been processed, and fresh input follows in the same round.
    CaughtUp,
    RoundEnded,
    /// The load is over, and so are all faults.
    Healed,
    /// The program has read from this output.
    ReadBack(Arc<str>),
    /// A store has executed this update or deletion, and it has changed something or not.
    Updated(Arc<str>, bool),
}

impl Observation {
    /// Returns `None` if the event does not matter.
    pub fn of(event: &Event, plan: &Plan) -> Option<Self> {
        let fact = match &event.kind {
            EventKind::Program(ProgramEvent::Input(input)) => Fact::Input(Arc::clone(input)),
            EventKind::Program(ProgramEvent::Output(output)) => Fact::Output(Arc::clone(output)),
            EventKind::Program(ProgramEvent::Sent { record, topic, .. }) => {
                Fact::Sent(record.clone(), topic.clone())
            }
            EventKind::Program(ProgramEvent::SendEnded { record, partition: Some(to), .. }) => {
                Fact::Placed(record.clone(), to.partition)
            }
            EventKind::Program(ProgramEvent::Waived { record, with: Some(irregularity) }) => {
                Fact::Irregular(record.clone(), *irregularity)
            }
            EventKind::Program(ProgramEvent::ReadBack { output }) => Fact::ReadBack(output.clone()),
            EventKind::Program(ProgramEvent::Updated { what, has_changed }) => {
                Fact::Updated(what.clone(), *has_changed)
            }
            EventKind::Program(action) if action.accepts() => Fact::Accepted(match action {
                ProgramEvent::Responded { request, .. } => Some(*request),
                _ => None,
            }),
            EventKind::Trial(TrialEvent::Milestone { name: EventName::Quiescent }) => {
                Fact::RoundEnded
            }
            EventKind::Trial(TrialEvent::Milestone { name: EventName::CaughtUp }) => Fact::CaughtUp,
            EventKind::Trial(TrialEvent::Phase { phase: Phase::Heal }) => Fact::Healed,
            EventKind::Client(ClientEvent::Joined { partitions, .. }) => {
                Fact::Assigned(partitions.clone())
            }
            EventKind::Machine(MachineEvent::Started { .. }) => Fact::Started,
            EventKind::Trial(TrialEvent::Step { step, .. }) => plan
                .steps
                .get(*step)
                .is_none_or(|step| !step.action.is_routine())
                .then_some(Fact::Fault)?,
            other => other.is_error(NO_RESPONSE).then_some(Fact::Fault)?,
        };
        Some(Observation { id: event.id, at: event.at, node: event.node.clone(), fact })
    }
}

/// Returns the machine of a client. Each but the first in a process is named `MACHINE+SUFFIX`.
pub fn machine_of(client: &str) -> &str {
    client.split_once('+').map_or(client, |(machine, _)| machine)
}

/// The observations of one trial or serial run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Recording {
    pub observations: Vec<Observation>,
    /// The virtual time of its end, in nanoseconds.
    pub end: u64,
    pub groups: BTreeMap<Arc<str>, Group>,
    /// The records that may have been aborted, each with the first event of its transaction.
    pub aborted: BTreeMap<RecordId, EventId>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Group {
    pub members: Vec<NodeName>,
    /// The topics whose records are its inputs.
    pub inputs: BTreeSet<Arc<str>>,
    /// The topics that any consumer in its program subscribes to.
    pub reads: BTreeSet<Arc<str>>,
}

impl Recording {
    /// `aborted_in` returns the first event of a record's transaction, unless that has committed.
    pub fn of(
        history: &History,
        plan: &Plan,
        aborted_in: impl Fn(&RecordId) -> Option<EventId>,
    ) -> Self {
        let History { setup, events, .. } = history;
        let groups = setup.groups.iter().map(|(name, group)| {
            let is_inside = |client: &NodeName| {
                group.members.iter().any(|member| **member == *machine_of(client))
            };
            let inside = setup.groups.values().filter(|other| other.members.iter().any(is_inside));
            let names = setup.with_additional(name).filter_map(|name| setup.groups.get(name));
            let group = Group {
                members: group.members.clone(),
                inputs: names.flat_map(|group| group.topics.clone()).collect(),
                reads: inside.flat_map(|group| group.topics.clone()).collect(),
            };
            (name.clone(), group)
        });
        let aborted = events.iter().filter_map(|event| match event.kind.program()? {
            ProgramEvent::Output(output) => {
                let record = output.record.as_ref()?;
                Some((record.clone(), aborted_in(record)?))
            }
            _ => None,
        });
        Recording {
            observations: events.iter().filter_map(|event| Observation::of(event, plan)).collect(),
            end: events.last().map_or(0, |event| event.at),
            groups: groups.collect(),
            aborted: aborted.collect(),
        }
    }
}
