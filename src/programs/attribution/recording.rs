//! What this crate reads of a history: the inputs, the outputs and the faults. It can be saved, so proposing and judging run
//! without any process.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use retrial_history::{
    Event, EventId, EventKind, History, Input, MachineEvent, Medium, NO_RESPONSE, NodeName, Output,
    ProgramEvent, RecordId, TrialEvent,
};
use retrial_plan::{EventName, Irregularity, Plan};
use serde::{Deserialize, Serialize};

use crate::hint;
use crate::judge::{items::without_indices, template::words};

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
            sends(history).filter_map(|record| Some((record.clone(), aborted_in(record)?)));
        Recording {
            observations: events.iter().filter_map(|event| Observation::of(event, plan)).collect(),
            end: events.last().map_or(0, |event| event.at),
            groups: groups.collect(),
            aborted: aborted.collect(),
        }
    }

    /// Returns the machine of each file that may be state and of each table in one, and the virtual time of its first write. A write after the first
    /// input is preferred, since only that can show what the records change.
    pub fn files(&self) -> Vec<(String, Duration)> {
        let (mut firsts, mut has_input) = (BTreeMap::new(), false);
        for Observation { at, fact, .. } in &self.observations {
            match fact {
                Fact::Input(_) => has_input = true,
                Fact::Output(output) if is_on_disk(output) && hint(output).is_none() => {
                    let own = (has_input, output.by.to_string(), Duration::from_nanos(*at));
                    let first = firsts.entry(&output.destination).or_insert(own.clone());
                    if has_input && !first.0 {
                        *first = own;
                    }
                }
                _ => {}
            }
        }
        firsts.into_values().map(|(_, machine, at)| (machine, at)).collect()
    }

    /// Returns the virtual time of the input with this number, or else of the last.
    pub fn time_of_input(&self, number: usize) -> Duration {
        let inputs = self.observations.iter().filter(|own| matches!(own.fact, Fact::Input(_)));
        Duration::from_nanos(inputs.take(number + 1).last().map_or(0, |input| input.at))
    }

    /// Returns each write before this virtual time with its own, by its destination.
    fn written_before(&self, end: Duration) -> BTreeMap<&Arc<str>, Vec<(u64, &Output)>> {
        let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for observation in
            self.observations.iter().take_while(|own| Duration::from_nanos(own.at) < end)
        {
            if let Fact::Output(output) = &observation.fact {
                all.entry(&output.destination).or_default().push((observation.at, &**output));
            }
        }
        all
    }
}

/// What a repetition of the second serial run shows. Its records have other numbers in their values. Both have the same seed, so
/// only those can cause a difference. After some records, the programs that write files are restarted.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Rerun {
    /// The outputs from which a program has read after the restart. A member that has received nothing since then may yet read its
    /// committed offsets, so those are among them.
    pub(crate) read_back: BTreeSet<Arc<str>>,
    /// The files and their tables that got other content before the restart.
    pub(crate) varied_files: BTreeSet<Arc<str>>,
    /// By destination and field, the positions of the words that differ between writes at the same time. Lists have no indices.
    varied_words: BTreeMap<Arc<str>, BTreeMap<String, BTreeSet<usize>>>,
}

impl Rerun {
    /// `restart` is the virtual time of the restart.
    pub fn of(original: &Recording, again: &Recording, restart: Duration) -> Self {
        let mut idle = BTreeSet::from_iter(again.groups.values().flat_map(|group| &group.members));
        let mut rerun = Rerun::default();
        for Observation { at, node, fact, .. } in &again.observations {
            match fact {
                _ if Duration::from_nanos(*at) < restart => {}
                Fact::ReadBack(output) => _ = rerun.read_back.insert(Arc::clone(output)),
                Fact::Input(_) => _ = idle.remove(node),
                _ => {}
            }
        }
        rerun.read_back.extend(idle.into_iter().map(|member| ProgramEvent::offsets_of(member)));
        let again = again.written_before(restart);
        for (name, writes) in original.written_before(restart) {
            let others = again.get(name).map_or(&[][..], Vec::as_slice);
            let contents = [&writes[..], others]
                .map(|all| Vec::from_iter(all.iter().map(|(_, output)| &output.content)));
            if is_on_disk(writes[0].1) && contents[0] != contents[1] {
                rerun.varied_files.insert(Arc::clone(name));
            }
            // At another time, each timestamp would differ too.
            for ((_, one), (_, other)) in
                writes.iter().zip(others).filter(|(one, other)| one.0 == other.0)
            {
                rerun.add_differences(one, other);
            }
        }
        rerun
    }

    fn add_differences(&mut self, one: &Output, other: &Output) {
        let pairs = one.content.fields.iter().zip(&other.content.fields);
        for (own, other) in
            pairs.filter(|(own, other)| own.name == other.name && own.value != other.value)
        {
            let fields = self.varied_words.entry(Arc::clone(&one.destination)).or_default();
            let pairs = words(&own.value).into_iter().zip(words(&other.value)).enumerate();
            let positions = pairs.filter(|(_, (own, other))| own != other).map(|(at, _)| at);
            fields.entry(without_indices(&own.name)).or_default().extend(positions);
        }
    }

    fn varied(&self, output: &str, field: &str) -> Option<&BTreeSet<usize>> {
        self.varied_words.get(output)?.get(&without_indices(field))
    }

    pub(crate) fn has_varied_field(&self, output: &str, field: &str) -> bool {
        self.varied(output, field).is_some()
    }

    pub(crate) fn has_varied_word(&self, output: &str, (field, position): (&str, usize)) -> bool {
        self.varied(output, field).is_some_and(|positions| positions.contains(&position))
    }
}

/// Returns the path of the file that has this table, if it is one of an embedded database.
pub(crate) fn embedded_database(destination: &str) -> Option<&str> {
    Some(destination.strip_prefix("table ")?.split_once(" in ")?.1)
}

fn is_on_disk(output: &Output) -> bool {
    output.medium == Medium::File || embedded_database(&output.destination).is_some()
}

/// Returns the records that real programs have sent.
fn sends(history: &History) -> impl Iterator<Item = &RecordId> {
    history.events.iter().filter_map(|event| match event.kind.program()? {
        ProgramEvent::Output(output) => output.record.as_ref(),
        _ => None,
    })
}

/// What only Kafka's final logs can tell. The default is for the time before they are read: each record is in them once.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FinalLogs {
    /// The number of committed copies of each record that does not have exactly one.
    pub(crate) copies: BTreeMap<RecordId, usize>,
    /// By group and producer, the numbers of the records that had to be processed.
    pub(crate) required: Option<BTreeMap<String, BTreeMap<String, BTreeSet<u64>>>>,
}

impl FinalLogs {
    /// `copies` counts the committed copies of a record. `required` has the group, the producer and the number of each record that
    /// had to be processed.
    pub fn new<'h>(
        history: &History,
        copies: impl Fn(&RecordId) -> usize,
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
        let copies = sends(history).map(|record| (record.clone(), copies(record)));
        FinalLogs {
            copies: copies.filter(|(_, count)| *count != 1).collect(),
            required: Some(by_group),
        }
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
