//! What this crate reads of a history: the inputs, the outputs and the faults. It can be saved, so proposing and judging run
//! without any process.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{
    Event, EventId, EventKind, History, Input, MachineEvent, NO_RESPONSE, NodeName, Outcome,
    Output, ProgramEvent, RecordId, TrialEvent,
};
use retrial_plan::{EventName, Irregularity, Plan};
use retrial_types::{Offset, TopicPartition};
use serde::{Deserialize, Serialize};

/// An event that matters to a contract.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Observation {
    pub(crate) id: EventId,
    /// Virtual time, in nanoseconds.
    pub(crate) at: u64,
    pub(crate) node: NodeName,
    pub(crate) fact: Fact,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Fact {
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
    Started,
    Fault,
    RoundEnded,
    /// The program has read from this output.
    ReadBack(Arc<str>),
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
            EventKind::Program(action) if action.accepts() => Fact::Accepted(match action {
                ProgramEvent::Responded { request, .. } => Some(*request),
                _ => None,
            }),
            EventKind::Trial(TrialEvent::Milestone { name: EventName::Quiescent }) => {
                Fact::RoundEnded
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

/// The observations of one trial or serial run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Recording {
    pub(crate) observations: Vec<Observation>,
    /// The virtual time of its end, in nanoseconds.
    pub(crate) end: u64,
    pub(crate) groups: BTreeMap<Arc<str>, Group>,
    /// The records that may have been aborted, each with the first event of its transaction.
    pub(crate) aborted: BTreeMap<RecordId, EventId>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Group {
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
                group.members.iter().any(|member| client.split('+').next() == Some(member))
            };
            let inside = setup.groups.values().filter(|other| other.members.iter().any(is_inside));
            let own = setup.with_additional(name).filter_map(|name| setup.groups.get(name));
            let group = Group {
                members: group.members.clone(),
                inputs: own.flat_map(|group| group.topics.clone()).collect(),
                reads: inside.flat_map(|group| group.topics.clone()).collect(),
            };
            (name.clone(), group)
        });
        let aborted =
            sends(history).filter_map(|(_, record)| Some((record.clone(), aborted_in(record)?)));
        Recording {
            observations: events.iter().filter_map(|event| Observation::of(event, plan)).collect(),
            end: events.last().map_or(0, |event| event.at),
            groups: groups.collect(),
            aborted: aborted.collect(),
        }
    }
}

/// Returns the records that real programs have sent, each with its event.
fn sends(history: &History) -> impl Iterator<Item = (EventId, &RecordId)> {
    history.events.iter().filter_map(|event| match event.kind.program()? {
        ProgramEvent::Output(output) => Some((event.id, output.record.as_ref()?)),
        _ => None,
    })
}

/// What only Kafka's final logs can tell. The default is for the time before they are read: each record is in them once, in the order of the sends.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FinalLogs {
    /// The number of committed copies of each record that does not have exactly one.
    pub(crate) copies: BTreeMap<RecordId, usize>,
    /// The records without a copy that were acknowledged, and not aborted. With `acks=0`, each send counts as acknowledged.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) lost: BTreeSet<RecordId>,
    /// The records whose last copy follows one that was sent later. Each has the latest such send, and its distance from that in the log.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) late: BTreeMap<RecordId, (EventId, usize)>,
    /// By group and producer, the numbers of the records that had to be processed.
    pub(crate) required: Option<BTreeMap<String, BTreeMap<String, BTreeSet<u64>>>>,
}

impl FinalLogs {
    /// `copies` returns the places of the committed copies of a record. `required` has the group, the producer and the number of each record that
    /// had to be processed.
    pub fn new<'h>(
        history: &History,
        copies: impl Fn(&RecordId) -> Vec<(&'h TopicPartition, Offset)>,
        may_be_aborted: impl Fn(&RecordId) -> bool,
        required: impl Iterator<Item = (&'h str, (&'h str, u64))>,
    ) -> Self {
        let mut by_group = BTreeMap::<String, BTreeMap<String, BTreeSet<u64>>>::new();
        for (group, (producer, number)) in required {
            by_group
                .entry(group.into())
                .or_default()
                .entry(producer.into())
                .or_default()
                .insert(number);
        }
        let (mut counts, mut stored) = (BTreeMap::new(), Vec::new());
        for (event, record) in sends(history) {
            let places = copies(record);
            counts.extend((places.len() != 1).then(|| (record.clone(), places.len())));
            stored.extend(places.into_iter().max().map(|place| (place, event, record)));
        }
        stored.sort();
        let mut late = BTreeMap::new();
        for log in stored.chunk_by(|((one, _), ..), ((other, _), ..)| one == other) {
            let mut newest = (EventId(0), 0);
            for (_, event, record) in log {
                if *event < newest.0 {
                    newest.1 += 1;
                    late.insert(RecordId::clone(record), newest);
                } else {
                    newest = (*event, 0);
                }
            }
        }
        let lost = history.events.iter().filter_map(|event| match event.kind.program()? {
            ProgramEvent::SendEnded { record, outcome: Outcome::Ok, .. } => {
                (counts.get(record) == Some(&0) && !may_be_aborted(record)).then(|| record.clone())
            }
            _ => None,
        });
        FinalLogs { lost: lost.collect(), copies: counts, late, required: Some(by_group) }
    }

    pub(crate) fn copies(&self, record: &RecordId) -> usize {
        self.copies.get(record).copied().unwrap_or(1)
    }

    pub(crate) fn is_required(&self, group: &str, producer: &str, number: u64) -> bool {
        self.required.as_ref().is_none_or(|groups| {
            let numbers = groups.get(group).and_then(|producers| producers.get(producer));
            numbers.is_some_and(|numbers| numbers.contains(&number))
        })
    }
}
