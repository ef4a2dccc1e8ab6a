//! What one group or caller received and caused in a serial run: one member, one record at a time, and no faults.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use retrial_env::WallTime;
use retrial_history::{Change, Field, Medium, Output, Source};
use retrial_plan::{ContractPlan, Plan, Untested};

use crate::{
    judge::{
        ids::{Ids, InputIndex, has_digit, is_time, is_unmistakable, words},
        items::{Item, Layout},
        ledger::{DELETED, Input, Ledger, Origin, Write, entry_key, unmirrored},
        template::Fields,
    },
    recording::{Fact, Recording},
};

/// The inputs that owe the same.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Class {
    /// The record of a simulated producer, or the request, with this number. It is the same in every trial.
    Generated(Arc<str>, u64),
    /// One that is made from this sample beyond the planned number. No serial run has it.
    Extra(Arc<str>, u64),
    /// Any other record of this topic or, if the contract splits that, of `TOPIC with FIELD=VALUE`. Those differ between trials, so
    /// they owe only what all of them cause.
    Other(Arc<str>),
}

/// Returns the number of inputs and of samples of a simulated producer or a caller.
pub fn sizes(plan: &Plan, source: &str) -> Option<(u64, u64)> {
    let producer = plan.producers.get(source).filter(|producer| !producer.is_program());
    let producer =
        producer.map(|producer| (producer.records, producer.samples.len().max(1) as u64));
    producer
        .or_else(|| plan.callers.get(source).map(|caller| (caller.requests, caller.story_length())))
}

impl Class {
    pub fn of(input: &Input, plan: &Plan, contract: &ContractPlan) -> Class {
        if let Origin::Numbered(source, number) = &input.origin
            && let Some((planned, _)) = sizes(plan, source)
        {
            let class = Class::Generated(source.clone(), *number);
            return if *number < planned { class } else { class.extra(plan) };
        }
        let topic = input.topic().cloned().unwrap_or_default();
        Class::Other(match contract.split.get(&*topic) {
            Some(field) => format!(
                "{topic} with {field}={}",
                input.slots().get(field).map_or("", String::as_str)
            )
            .into(),
            None => topic,
        })
    }

    /// Returns the class of the further inputs that are made from the same sample.
    pub fn extra(&self, plan: &Plan) -> Class {
        match self {
            Class::Generated(source, number) => Class::Extra(
                source.clone(),
                number % sizes(plan, source).map_or(1, |sizes| sizes.1),
            ),
            other => other.clone(),
        }
    }

    /// True if it is a later part of the other's story.
    pub fn follows(&self, other: &Class, plan: &Plan) -> bool {
        matches!((self, other), (Class::Generated(producer, number), Class::Generated(first, same))
        if number == same && plan.predecessors(producer).any(|name| **name == **first))
    }

    /// Returns the name of its sample in a contract.
    pub fn sample(&self, plan: &Plan) -> String {
        match self.extra(plan) {
            Class::Extra(source, index)
                if sizes(plan, &source).is_some_and(|sizes| sizes.1 > 1) =>
            {
                format!("{source}#{}", index + 1)
            }
            Class::Extra(source, _) | Class::Generated(source, _) => source.to_string(),
            Class::Other(topic) => format!("topic {topic}"),
        }
    }
}

/// Returns the topic of a [`Class::Other`]. The name of a topic has no space.
pub fn topic_of(class: &str) -> &str {
    class.split_once(' ').map_or(class, |(topic, _)| topic)
}

/// The most records of a key whose state is compared only after the last of them.
const MAX_STORY: usize = 8;

/// Returns the records of a story whose work shows in a merged update: all if they differ only in words with digits, and
/// otherwise those with a word in it that another lacks. The program may have ignored the rest.
fn contributors(
    inputs: &[Input],
    story: &BTreeSet<InputIndex>,
    update: &Output,
) -> Vec<InputIndex> {
    let values_of = |work: &InputIndex| inputs[*work].slots().values();
    let kind = |work: &InputIndex| {
        (inputs[*work].topic(), Vec::from_iter(values_of(work).filter(|word| !has_digit(word))))
    };
    let written =
        BTreeSet::from_iter(update.content.fields.iter().flat_map(|field| words(&field.value)));
    let shows = |work: &&InputIndex| {
        let mut others = story.iter().filter(|other| kind(other) != kind(work));
        others.all(|other| {
            values_of(work).any(|word| {
                written.contains(&**word) && values_of(other).all(|known| known != word)
            })
        })
    };
    story.iter().filter(shows).copied().collect()
}

/// The inputs and writes of a group or a caller in a trial without faults.
pub struct SerialRun {
    pub ledger: Ledger,
    /// The class of each input, and the name of its sample.
    pub classes: Vec<Class>,
    pub samples: Vec<String>,
    /// The topics that any consumer in the program subscribes to.
    pub reads: BTreeSet<Arc<str>>,
    /// The outputs from which it has read.
    pub read_back: BTreeSet<Arc<str>>,
    /// Its updates and deletions, such as `UPDATE orders`, each with whether any has changed something. Those of its start that
    /// change nothing are left out.
    pub updates: BTreeMap<Arc<str>, bool>,
    /// The writes whose entries another program has changed afterwards.
    overwritten: Vec<usize>,
    /// The writes to entries that another program has changed before.
    overwriting: Vec<usize>,
    /// The inputs whose work shows in a merged update, together with that of their story.
    pub merged: BTreeSet<InputIndex>,
    /// The first record that it has sent to each destination and then aborted. The ledger has no such record.
    pub aborted: BTreeMap<Arc<str>, Arc<Output>>,
    /// See [`Plan::has_event_time`].
    has_event_time: bool,
    /// When each input was first received, in nanoseconds.
    pub received: Vec<u64>,
    /// How long its outputs are awaited.
    awaited: Duration,
    /// The virtual times of the first input, of the last, and of the end, in nanoseconds.
    pub times: [u64; 3],
}

/// One output of one input of a serial run.
pub struct Observed<'r> {
    pub write: &'r Write,
    /// The input whose id it has, or else the one that was being processed.
    pub work: InputIndex,
    pub item: Item,
    /// For an entry that is compared by its final value, its index and its fields before this input.
    pub entry: Option<(usize, Fields)>,
}

impl Observed<'_> {
    /// True if it is attributed by an id.
    pub fn is_named(&self) -> bool {
        self.entry.is_none() && !self.item.named.is_empty()
    }
}

impl SerialRun {
    /// The second run begins at 01:07:13.250 instead of midnight, so that all times differ but not the date, for which a
    /// database may have a partition.
    pub const SECOND_START: WallTime = WallTime(1_767_229_633_250);

    /// Reads the run of a group or a caller. It knows no classes and no ids yet.
    pub fn of(recording: &Recording, plan: &Plan, name: &str) -> Self {
        let group = recording.groups.get(name);
        let is_own = |machine: &Arc<str>| match group {
            Some(group) => group.members.contains(machine),
            None => !plan.has_sink_at(machine),
        };
        let (mut ledger, mut inputs, mut overwritten) = (Ledger::default(), Vec::new(), Vec::new());
        let (mut foreign, mut overwriting) = (BTreeSet::new(), Vec::new());
        let (mut received, mut read_back) = (Vec::new(), BTreeSet::new());
        let (mut aborted, mut updates) = (BTreeMap::new(), BTreeMap::new());
        for event in &recording.observations {
            ledger.beginnings.observe(event);
            match &event.fact {
                Fact::Input(input) if is_own(&event.node) => {
                    match (&input.source, group) {
                        (Source::Record(delivery), Some(group))
                            if group.inputs.contains(&delivery.partition.topic.0)
                                && delivery
                                    .record
                                    .as_ref()
                                    .is_none_or(|id| !ledger.sent.contains_key(id)) =>
                        {
                            let work =
                                ledger.add_input(Origin::of(delivery), event.id, &input.content);
                            ledger.add_receipt(work, event, delivery);
                        }
                        (Source::Request(number), None) => {
                            let origin = Origin::Numbered(event.node.clone(), *number);
                            ledger.add_input(origin, event.id, &input.content);
                        }
                        _ => continue,
                    }
                    inputs.push(event.at);
                    received.resize(ledger.inputs.len(), event.at);
                }
                Fact::Output(output)
                    if output
                        .record
                        .as_ref()
                        .is_some_and(|it| recording.aborted.contains_key(it)) =>
                {
                    if is_own(&output.by) && !ledger.inputs.is_empty() {
                        aborted.entry(output.destination.clone()).or_insert(Arc::clone(output));
                    }
                }
                Fact::Output(output) if output.medium != Medium::View => {
                    let is_of_store =
                        matches!(output.change, Change::Unknown(_)) && plan.has_sink_at(&output.by);
                    let entry = entry_key(&event.node, output);
                    if is_of_store || is_own(&output.by) {
                        let index = ledger.add_write(event, output);
                        overwriting
                            .extend(entry.filter(|entry| foreign.contains(entry)).map(|_| index));
                    } else {
                        foreign.extend(entry.filter(|_| !plan.has_sink_at(&output.by)));
                        overwritten.extend(ledger.last_write(event, output));
                    }
                }
                Fact::Placed(record, partition) => ledger.on_send_ended(record, *partition),
                Fact::ReadBack(output) if is_own(&event.node) => {
                    _ = read_back.insert(output.clone())
                }
                Fact::Updated(what, has_changed)
                    if is_own(&event.node) && (*has_changed || !ledger.inputs.is_empty()) =>
                {
                    *updates.entry(what.clone()).or_default() |= has_changed;
                }
                _ => {}
            }
        }

        SerialRun {
            samples: Vec::new(),
            read_back,
            updates,
            overwritten,
            overwriting,
            merged: BTreeSet::new(),
            aborted,
            has_event_time: plan.has_event_time(),
            received,
            awaited: plan.output_delay() + ContractPlan::TAIL,
            classes: Vec::new(),
            reads: group.map(|group| group.reads.clone()).unwrap_or_default(),
            times: [inputs.first(), inputs.last(), Some(&recording.end)]
                .map(|at| at.copied().unwrap_or(0)),
            ledger,
        }
    }

    /// Takes the classes and the ids of its inputs from the fields that a contract names.
    pub fn identify(&mut self, plan: &Plan, contract: &ContractPlan) {
        self.classes =
            self.ledger.inputs.iter().map(|input| Class::of(input, plan, contract)).collect();
        self.samples = self.classes.iter().map(|class| class.sample(plan)).collect();
        self.ledger
            .writes
            .iter_mut()
            .for_each(|write| write.output = unmirrored(&write.output, contract));
        self.ledger.ids = Ids::default();
        for (work, sample) in self.samples.iter().enumerate() {
            self.ledger.identify(work, contract, sample);
        }
    }

    /// Applies [`ContractPlan::merged`]. Updates are flushed at a commit, so neither the record in hand nor an intermediate
    /// value means anything. The value after a whole story is the same for any timing, so its last record is the cause.
    pub fn merge(&mut self, contract: &ContractPlan) {
        if contract.merged.is_empty() {
            return;
        }
        self.ledger.merge(contract);
        let mut stories: BTreeMap<&str, BTreeSet<InputIndex>> = BTreeMap::new();
        for (work, input) in self.ledger.inputs.iter().enumerate() {
            for word in input.slots().values().filter(|word| is_unmistakable(word)) {
                stories.entry(word).or_default().insert(work);
            }
        }
        for write in self
            .ledger
            .writes
            .iter_mut()
            .filter(|write| contract.merged.contains_key(&*write.output.destination))
        {
            let key = write
                .output
                .content
                .fields
                .iter()
                .filter(|field| field.name.starts_with(Field::KEY));
            let candidates =
                key.flat_map(|field| words(&field.value)).filter_map(|word| stories.get(word));
            let Some(story) =
                candidates.filter(|story| story.len() <= MAX_STORY).min_by_key(|story| story.len())
            else {
                continue;
            };
            // A record of any key may close a window.
            let is_expiry = self.has_event_time && matches!(write.output.change, Change::Delete(_));
            write.during = story.last().copied().max(write.during.filter(|_| is_expiry));
            self.merged.extend(contributors(&self.ledger.inputs, story, &write.output));
        }
    }

    pub fn destinations(&self) -> BTreeSet<&Arc<str>> {
        self.ledger.writes.iter().map(|write| &write.output.destination).collect()
    }

    /// Returns what its outputs have that no trial compares, each with the reason. A contract must waive that.
    pub fn uncompared(
        &self,
        plan: &Plan,
        name: &str,
        contract: &ContractPlan,
    ) -> impl Iterator<Item = (Untested<'static>, &'static str)> {
        let sends = self.ledger.writes.iter().any(|Write { output, .. }| {
            output.medium == Medium::Topic && contract.level_of(&output.destination).is_some()
        });
        let responses = (Untested::Responses, "only their status is judged");
        let keys = (Untested::NewKeys, "no earlier record shows where it belongs");
        plan.callers
            .contains_key(name)
            .then_some(responses)
            .into_iter()
            .chain(sends.then_some(keys))
    }

    /// True unless another program is the last to change one of its entries at a destination.
    pub fn writes_last(&self, name: &str) -> bool {
        let mut overwritten = self.overwritten.iter().map(|index| &self.ledger.writes[*index]);
        overwritten.all(|write| write.next.is_some() || *write.output.destination != *name)
    }

    /// True if it is the last to change an entry of a destination that another program has changed.
    pub fn overwrites_other(&self, name: &str) -> bool {
        self.overwriting.iter().any(|index| {
            let write = &self.ledger.writes[*index];
            write.next.is_none()
                && *write.output.destination == *name
                && !self.overwritten.contains(index)
        })
    }

    /// Returns the inputs that send equal records to several partitions of a destination, each with those.
    pub fn broadcasts(&self, name: &str, plan: &Plan) -> BTreeMap<Class, BTreeSet<i32>> {
        let mut equals: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for write in self.ledger.writes_to(name) {
            let Some((work, partition)) = write.during.zip(write.partition) else { continue };
            let values = write.output.content.fields.iter().map(|field| &field.value);
            let content = Vec::from_iter(values.filter(|value| !is_time(value)));
            equals.entry((work, content)).or_default().insert(partition);
        }
        let several = equals.into_iter().filter(|(_, partitions)| partitions.len() > 1);
        let all = several.flat_map(|((work, _), partitions)| {
            let class = &self.classes[work];
            [class.clone(), class.extra(plan)].map(|class| (class, partitions.clone()))
        });
        all.collect()
    }

    /// Returns the partition of each key that is sent to a destination; none if one has several.
    pub fn partitions(&self, name: &str) -> BTreeMap<Arc<str>, i32> {
        let mut all = BTreeMap::new();
        let mut sends = self.ledger.writes_to(name).filter_map(Write::key_and_partition);
        let is_keyed =
            sends.all(|(key, partition)| *all.entry(key).or_insert(partition) == partition);
        if is_keyed { all } else { BTreeMap::new() }
    }

    /// Returns the inputs that a write is for: those that it names, or else the one that was being processed.
    pub fn causes(&self, write: &Write) -> BTreeSet<InputIndex> {
        let named = self.ledger.named_in(&write.output.content);
        if named.is_empty() { write.during.into_iter().collect() } else { named }
    }

    /// If an output is written only during a later record of its owner's story, returns the name of that record's sample.
    pub fn prerequisite(&self, output: &Observed<'_>) -> Option<Arc<str>> {
        let later =
            output.write.during.filter(|later| self.ledger.continues(*later, output.work))?;
        (self.samples[later] != self.samples[output.work])
            .then(|| self.samples[later].as_str().into())
    }

    /// Returns how long an output has come after its input, if the last inputs of the run lack that time.
    pub fn excess_delay(&self, output: &Observed<'_>) -> Option<Duration> {
        Some(Duration::from_nanos(output.write.at.saturating_sub(self.received[output.work])))
            .filter(|delay| *delay > self.awaited)
    }

    /// Returns why the writes to a destination cannot be compared, if one of them cannot be read.
    pub fn unreadable(&self, name: &str) -> Option<String> {
        let mut writes = self.ledger.writes_to(name).filter(|write| write.during.is_some());
        writes.find_map(|write| match &*write.output {
            Output { change: Change::Unknown(why), .. } => Some(why.to_string()),
            Output { change: Change::Rejected(error), medium, .. } if *medium != Medium::Query => {
                Some(format!("{error}, even without faults"))
            }
            output if output.content.is_truncated => {
                Some("an output is too large to be read whole".into())
            }
            _ => None,
        })
    }

    /// True if all outputs about several inputs are batches, unlike the result of a join.
    pub fn has_only_batches(&self, name: &str, layout: &Layout) -> bool {
        let Ledger { ids, inputs, .. } = &self.ledger;
        let (mut split, mut unsplit) = (layout.clone(), layout.clone());
        (split.singles, unsplit.singles) = (Some(Vec::new()), None);
        let is_of_one_topic = |item: &Item| {
            item.named.iter().all(|work| inputs[*work].topic() == inputs[item.named[0]].topic())
        };
        let mut several = self.ledger.writes_to(name).filter(|write| self.causes(write).len() > 1);
        several.all(|write| {
            write.items(ids, &unsplit).iter().all(is_of_one_topic)
                && write.items(ids, &split).iter().all(|item| item.named.len() < 2)
        })
    }

    /// Returns what its inputs have left at a destination. If the layout is whole, that is the last value of each entry after each
    /// input, and otherwise what still exists at the end.
    pub fn observe(&self, name: &str, layout: &Layout) -> Vec<Observed<'_>> {
        let by_final_value = layout.is_whole;
        let (ledger, mut all) = (&self.ledger, Vec::new());
        let writes = ledger.writes.iter().filter(|write| *write.output.destination == *name);
        let named = |write: &Write| ledger.named_in(&write.output.content);
        let remains = |write: &&Write| {
            write
                .next
                .map(|next| &ledger.writes[next])
                .is_none_or(|next| next.is_bare_removal() && named(next) != named(write))
        };
        for write in writes.filter(|write| !by_final_value && remains(write)) {
            let Some(during) = write.during else { continue };
            for item in write.items(&ledger.ids, layout) {
                let works = item.named.iter().copied();
                let works = works.chain(item.named.is_empty().then_some(during));
                all.extend(works.map(|work| Observed {
                    write,
                    work,
                    item: item.clone(),
                    entry: None,
                }));
            }
        }
        let entries = if by_final_value { ledger.entries(name) } else { Vec::new() };
        for (index, writes) in entries.into_iter().enumerate() {
            let mut previous = Fields::new();
            // Whether such an entry was ever set depends on the flushes, and so does the record in hand when it expires.
            let is_removed = ledger.merged.contains_key(name)
                && matches!(writes[writes.len() - 1].output.change, Change::Delete(_));
            if is_removed && self.has_event_time {
                continue;
            }
            for same in writes.chunk_by(|one, other| one.during == other.during) {
                let write = same[same.len() - 1];
                let item = write
                    .items(&ledger.ids, layout)
                    .pop()
                    .filter(|_| !(is_removed && write.is_bare_removal()))
                    .unwrap_or_else(|| Item {
                        fields: [(DELETED.to_owned(), true.to_string())].into(),
                        ..Item::default()
                    });
                let entry = Some((index, std::mem::replace(&mut previous, item.fields.clone())));
                all.extend(write.during.map(|work| Observed { write, work, item, entry }));
            }
        }
        all
    }
}
