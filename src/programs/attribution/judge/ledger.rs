//! The inputs and the writes of one group, caller or input, and which write counts as which effect.

use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use indexmap::IndexMap;
use retrial_history::{
    Change, Content, Delivery, EventId, Field, Medium, NodeName, Output, RecordId, Source,
};
use retrial_plan::{Alternative, ContractPlan, Irregularity, Occasion};
use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::{
    judge::{
        ids::{Ids, InputIndex, Slots, slots},
        items::{Item, Layout, is_masked, payload, without_indices},
        template::is_null,
    },
    logs::Logs,
    recording::{Fact, Observation, machine_of},
};

/// The field that marks the removal of an entry which is older than the trial.
pub const DELETED: &str = "(deleted)";

/// The field that marks an entry with a time to live, where those of the serial run have none.
const EXPIRES: &str = "(expires)";

/// Identifies an input together with its resent and redelivered copies.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Origin {
    /// The producer, caller or input, and its number there.
    Numbered(Arc<str>, u64),
    Placed(TopicPartition, Offset),
}

impl Origin {
    pub fn of(delivery: &Delivery) -> Self {
        match &delivery.record {
            Some(record) => Origin::of_record(record),
            None => Origin::Placed(delivery.partition.clone(), delivery.offset),
        }
    }

    pub fn of_record(record: &RecordId) -> Self {
        Origin::Numbered(record.producer.clone(), record.number)
    }
}

/// A record, a request or a declared item.
pub struct Input {
    pub origin: Origin,
    /// Its first delivery.
    pub event: EventId,
    pub content: Content,
    slots: OnceCell<Slots>,
    /// The records with which an upstream service has repeated it, with their words.
    pub repetitions: Vec<(Content, Slots)>,
    /// The event from which its outputs are owed: the receipt of a record, the declaration of an item, or the acceptance of a request.
    pub owed_since: Option<EventId>,
    pub rejection: Option<Rejection>,
    /// The deliveries of a record and of its copies, in order.
    pub receipts: Vec<Receipt>,
    /// The occurrences of each effect, including those that were retracted.
    pub effects: BTreeMap<usize, Vec<Occurrence>>,
    /// The first destination to which it was diverted.
    pub diverted_to: Option<Arc<str>>,
}

/// The period in which an input has had an effect.
pub struct Occurrence {
    /// The index of the write that began it.
    pub write: usize,
    /// Its retraction.
    pub until: Option<EventId>,
}

/// The first rejection of an input's output that asks for no retry.
pub struct Rejection {
    /// The destination.
    pub by: Arc<str>,
    pub event: EventId,
    /// An index into the input's receipts.
    pub receipt: Option<usize>,
    /// All outputs that were rejected.
    pub effects: Vec<usize>,
}

/// Writes `orders-0@3`, or `request 3`.
impl fmt::Display for Input {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.receipts.first(), &self.origin) {
            (Some(Receipt { delivery, .. }), _) => {
                write!(f, "{}@{}", delivery.partition, delivery.offset)
            }
            (None, Origin::Numbered(_, number)) => write!(f, "request {number}"),
            (None, Origin::Placed(partition, offset)) => write!(f, "{partition}@{offset}"),
        }
    }
}

impl Input {
    pub fn slots(&self) -> &Slots {
        self.slots.get_or_init(|| slots(&self.content))
    }

    /// Returns the words of the one of its records that has most in common with an item, since any may have caused that.
    pub fn slots_for(&self, item: &Item) -> &Slots {
        let shared = |slots: &Slots| {
            slots
                .values()
                .filter(|word| item.fields.values().any(|value| value.contains(*word)))
                .count()
        };
        self.repetitions.iter().fold(self.slots(), |best, (_, other)| {
            if shared(other) > shared(best) { other } else { best }
        })
    }

    /// Returns how often an effect exists.
    pub fn count(&self, effect: usize) -> usize {
        self.effects.get(&effect).into_iter().flatten().filter(|it| it.until.is_none()).count()
    }

    /// Ends the latest occurrence of an effect.
    pub fn retract(&mut self, effect: usize, at: EventId) {
        let mut all = self.effects.get_mut(&effect).into_iter().flatten();
        all.rfind(|it| it.until.is_none()).expect("it was counted").until = Some(at);
    }

    /// Returns the fields of a record's key.
    pub fn key(&self) -> impl Iterator<Item = &Field> {
        self.content.fields.iter().filter(|field| field.name.starts_with(Field::KEY))
    }

    /// Returns the values of those fields.
    pub fn key_values(&self) -> impl Iterator<Item = &str> {
        self.key().map(|field| &*field.value)
    }

    /// True if one of its fields is this text.
    pub fn has_value(&self, value: &str) -> bool {
        self.content.fields.iter().any(|field| *field.value == *value)
    }

    /// True if one of its fields is this number.
    pub fn has_number(&self, number: f64) -> bool {
        self.content.fields.iter().any(|field| field.value.parse() == Ok(number))
    }

    /// Returns the topic of a record.
    pub fn topic(&self) -> Option<&Arc<str>> {
        Some(&self.receipts.first()?.delivery.partition.topic.0)
    }

    /// Returns the receipt to which the machine's next such effect belongs: the earliest that still lacks it, or else the
    /// latest. A machine may also finish what another has stored.
    pub fn receipt(&self, machine: &str, effect: Option<usize>) -> Option<usize> {
        let candidates =
            || self.receipts.iter().enumerate().filter(|(_, receipt)| *receipt.machine == *machine);
        let open = candidates().find(|(_, receipt)| {
            receipt.is_open && effect.is_none_or(|e| !receipt.effects.contains(&e))
        });
        let found = open.or_else(|| candidates().next_back()).map(|(at, _)| at);
        found.or(self.receipts.len().checked_sub(1))
    }
}

/// One delivery of a record to a machine.
pub struct Receipt {
    pub event: EventId,
    pub machine: NodeName,
    pub delivery: Delivery,
    pub effects: BTreeSet<usize>,
    /// False once the machine has restarted, has received it again, or has sent it to a retry topic.
    pub is_open: bool,
}

/// An effect that a write is for an input.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Match {
    pub work: InputIndex,
    pub effect: usize,
    /// An index into the input's receipts; `None` unless it is a record.
    pub receipt: Option<usize>,
}

/// A proposed addition to the contract, without which a write would not be this effect of an input.
pub struct Assumption {
    pub work: InputIndex,
    pub effect: usize,
    /// What was written.
    pub how: String,
    /// The line that adds it.
    pub answer: String,
}

pub struct Write {
    pub event: EventId,
    pub at: u64,
    /// See [`Beginnings::of_next_write`].
    pub since: u64,
    /// The machine that holds the data.
    pub store: NodeName,
    pub output: Arc<Output>,
    /// The partition of a record, once its send has ended.
    pub partition: Option<i32>,
    /// The newest input at that time. In a serial run, that is its cause.
    pub during: Option<InputIndex>,
    /// The writes to the same entry before and after it.
    pub previous: Option<usize>,
    pub next: Option<usize>,
    /// True if it or an earlier write has set the entry.
    has_been_set: bool,
    /// True if its round has had a malformed or rejected input, whose outputs need have no id.
    pub follows_bad_record: bool,
    /// True unless its machine has worked on an input since it started.
    pub is_at_start: bool,
    pub matches: Vec<Match>,
    pub assumptions: Vec<Assumption>,
    /// Its items that count for no input.
    pub unmatched: Vec<Item>,
}

impl Write {
    /// Returns how often it exists.
    pub fn copies(&self, logs: &Logs) -> usize {
        self.output.record.as_ref().map_or(1, |record| logs.copies(record))
    }

    /// Returns a key that sorts writes in the order in which they took effect. For a record, its last copy in the log decides.
    pub fn position(&self, logs: &Logs) -> (EventId, usize) {
        let late = self.output.record.as_ref().and_then(|record| logs.late.get(record));
        late.copied().unwrap_or((self.event, 0))
    }

    /// Returns the value to which it sets a field of its entry, unless that is null.
    pub fn value(&self, name: &str) -> Option<&str> {
        let field = self.output.content.fields.iter().find(|field| *field.name == *name)?;
        (matches!(self.output.change, Change::Set(_)) && !is_null(&field.value))
            .then_some(&field.value)
    }

    /// Returns those of a record that has both.
    pub fn key_and_partition(&self) -> Option<(Arc<str>, i32)> {
        let partition = self.partition?;
        Some((identity(&self.output.content, &[])?, partition))
    }

    /// True if it removes an entry that no write has set. The removal itself is then what remains, and a later one does not
    /// undo it: `DELETE /me` removes another entry for each user.
    pub fn is_bare_removal(&self) -> bool {
        matches!(self.output.change, Change::Delete(_)) && !self.has_been_set
    }

    /// True if it adds something that stays unless it is removed.
    pub fn is_lasting(&self) -> bool {
        matches!(self.output.change, Change::Append | Change::Set(_))
            && self.output.medium != Medium::Expiring
    }

    /// Returns its output, if something exists because of it.
    pub fn with_items(&self) -> Option<&Output> {
        let adds = matches!(self.output.change, Change::Append | Change::Set(_));
        (adds || self.is_bare_removal()).then_some(&*self.output)
    }

    /// Returns what exists because of it.
    pub fn items(&self, ids: &Ids, layout: &Layout) -> Vec<Item> {
        let items = self
            .with_items()
            .map(|output| layout.items(&output.content, &|field| ids.find_in(field)));
        let mut items = items.unwrap_or_default();
        let expires = layout.is_permanent
            && self.output.medium == Medium::Expiring
            && !is_masked(&layout.mask, EXPIRES);
        let mark = if self.is_bare_removal() { Some(DELETED) } else { expires.then_some(EXPIRES) };
        for item in &mut items {
            item.fields.extend(mark.map(|mark| (mark.to_owned(), true.to_string())));
        }
        items
    }
}

/// Returns the output under the name of the destination that it mirrors, if the contract says that it does.
pub fn unmirrored(output: &Arc<Output>, contract: &ContractPlan) -> Arc<Output> {
    match contract.alternative(&output.destination, Occasion::Always) {
        Some(Alternative { instead_of: Some(name), .. }) => {
            Arc::new(Output { destination: name.as_str().into(), ..Output::clone(output) })
        }
        _ => Arc::clone(output),
    }
}

/// The earliest virtual times, in nanoseconds, at which a clock can have been read for the inputs of a run.
#[derive(Default)]
pub struct Beginnings {
    pub of_inputs: HashMap<Origin, u64>,
    /// The first event of each input: its send, if the history has that.
    pub events: HashMap<Origin, EventId>,
    /// When the current round began.
    round: u64,
    /// The earliest among the inputs of the last round that had any, and when that round began.
    oldest: Option<(u64, u64)>,
}

impl Beginnings {
    pub fn observe(&mut self, event: &Observation) {
        let mut begin = |origin: Origin, at: u64| {
            self.events.entry(origin.clone()).or_insert(event.id);
            let known = self.of_inputs.entry(origin).or_insert(at);
            *known = at.min(*known);
            *known
        };
        match &event.fact {
            Fact::Sent(record, _) => _ = begin(Origin::of_record(record), event.at),
            // A real program may have made its record at any time before it could send that.
            Fact::Output(output) => {
                output.record.iter().for_each(|it| _ = begin(Origin::of_record(it), self.round));
            }
            Fact::Input(input) => {
                let sent_at = match &input.source {
                    Source::Record(delivery) => begin(Origin::of(delivery), event.at),
                    Source::Request(number) | Source::Response(number) => {
                        begin(Origin::Numbered(event.node.clone(), *number), event.at)
                    }
                };
                let others = self.oldest.filter(|(_, round)| *round == self.round);
                self.oldest = Some((others.map_or(sent_at, |(at, _)| sent_at.min(at)), self.round));
            }
            Fact::RoundEnded => self.round = event.at,
            _ => {}
        }
    }

    /// Returns that of any input for which a write may be made now.
    pub fn of_next_write(&self) -> u64 {
        self.oldest.map_or(0, |(at, _)| at)
    }
}

/// The machine, the destination and the key of an entry. A topic is on no machine.
type EntryKey = (Option<NodeName>, Arc<str>, Arc<str>);

#[derive(Default)]
pub struct Ledger {
    pub inputs: Vec<Input>,
    pub works: HashMap<Origin, InputIndex>,
    pub ids: Ids,
    /// The input that has each value in each field; `None` if several do.
    pub columns: BTreeMap<String, HashMap<Arc<str>, Option<InputIndex>>>,
    pub writes: Vec<Write>,
    /// The write of each record that was sent.
    pub sent: HashMap<RecordId, usize>,
    /// The inputs for which nothing is owed, as in [`ProgramEvent::Waived`](retrial_history::ProgramEvent::Waived).
    pub waived: HashMap<Origin, Option<Irregularity>>,
    /// See [`Write::follows_bad_record`].
    pub has_bad_record: bool,
    pub beginnings: Beginnings,
    /// The events at which all input had been processed, and the trial went on with further input.
    pub milestones: Vec<EventId>,
    /// The end of the load, and of the faults that have lasted until then.
    pub healed: Option<EventId>,
    /// The machines that have worked on an input since they started.
    pub working: BTreeSet<NodeName>,
    /// The rebalances in which each machine has got or kept each partition.
    assignments: HashMap<(NodeName, TopicPartition), Vec<EventId>>,
    /// The last write of each entry.
    entries: HashMap<EntryKey, usize>,
    /// See [`ContractPlan::merged`].
    pub merged: IndexMap<String, Vec<String>>,
}

impl Ledger {
    /// Adds an input without any id, unless it is known.
    pub fn add_input(&mut self, origin: Origin, event: EventId, content: &Content) -> InputIndex {
        let new = self.inputs.len();
        let work = *self.works.entry(origin.clone()).or_insert(new);
        if work == new {
            for Field { name, value, .. } in &content.fields {
                // Each segment of a path is a column too.
                let segments = value
                    .strip_prefix('/')
                    .into_iter()
                    .flat_map(|path| path.split('/'))
                    .enumerate();
                let segments =
                    segments.map(|(at, segment)| (format!("{name}/{at}"), segment.into()));
                for (name, value) in segments.chain([(without_indices(name), value.clone())]) {
                    let owner =
                        self.columns.entry(name).or_default().entry(value).or_insert(Some(work));
                    *owner = owner.filter(|owner| *owner == work);
                }
            }
            self.inputs.push(Input {
                origin,
                event,
                content: content.clone(),
                slots: OnceCell::new(),
                repetitions: Vec::new(),
                owed_since: None,
                rejection: None,
                receipts: Vec::new(),
                effects: BTreeMap::new(),
                diverted_to: None,
            });
        }
        work
    }

    /// Gives an input the ids that a contract lists for this sample, from its latest record.
    pub fn identify(&mut self, work: InputIndex, contract: &ContractPlan, sample: &str) {
        let input = &self.inputs[work];
        // A malformed value is not made from the sample, and is the same in each such record.
        let is_malformed = self.is_malformed(work);
        let word = |slot: &String| {
            let word = input.repetitions.last().map_or(input.slots(), |(_, slots)| slots).get(slot);
            word.filter(|_| !(is_malformed && slot.starts_with(Field::VALUE)))
        };
        let [long, short] = [&contract.ids, &contract.short_ids]
            .map(|ids| ids.get(sample).into_iter().flatten().filter_map(word));
        long.for_each(|id| self.ids.add(id, work));
        short.for_each(|id| self.ids.add_short(id, work));
    }

    pub fn is_waived(&self, work: InputIndex) -> bool {
        self.waived.contains_key(&self.inputs[work].origin)
    }

    /// Returns what is wrong with an input that is a [bad record](crate::judge::bad_records).
    pub fn defect(&self, work: InputIndex) -> Option<Irregularity> {
        let with = *self.waived.get(&self.inputs[work].origin)?;
        with.filter(|with| *with != Irregularity::Expiring)
    }

    /// True if no serial run shows the outputs of an input: it is a bad record, or one that its sender did not owe.
    pub fn is_unspecified(&self, work: InputIndex) -> bool {
        let input = &self.inputs[work];
        self.defect(work).is_some()
            || (self.waived.get(&input.origin) == Some(&None) && input.rejection.is_none())
    }

    pub fn is_malformed(&self, work: InputIndex) -> bool {
        self.defect(work) == Some(Irregularity::Malformed)
    }

    pub fn add_receipt(&mut self, work: InputIndex, event: &Observation, delivery: &Delivery) {
        let machine = &event.node;
        self.working.insert(machine.clone());
        // A pattern may leave out the topic, or the partition too: see [`Field::PLACE`].
        let place = format!("{}@{}", delivery.partition, delivery.offset);
        for start in [Some(0), place.rfind('-'), place.rfind('@')].into_iter().flatten() {
            self.ids.add_short(&place[start..], work);
        }
        let receipts = &mut self.inputs[work].receipts;
        for earlier in &mut *receipts {
            earlier.is_open &= earlier.machine != *machine || earlier.delivery != *delivery;
        }
        let (machine, delivery) = (machine.clone(), delivery.clone());
        receipts.push(Receipt {
            event: event.id,
            machine,
            delivery,
            effects: BTreeSet::new(),
            is_open: true,
        });
    }

    pub fn on_assigned(&mut self, event: &Observation, partitions: &[TopicPartition]) {
        let machine = NodeName::from(machine_of(&event.node));
        for partition in partitions {
            self.assignments
                .entry((machine.clone(), partition.clone()))
                .or_default()
                .push(event.id);
        }
    }

    /// True if the machine of a receipt was a zombie at an event: the record had gone to a later owner of its partition, and the
    /// partition had not come back.
    ///
    /// A paused member may read a record from its socket after its successor, so the assignments order the owners. The receipts do
    /// only for a program that assigns partitions itself.
    fn is_zombie(&self, input: &Input, receipt: &Receipt, at: EventId) -> bool {
        let assigned = |it: &Receipt, before: EventId| {
            let all = self.assignments.get(&(it.machine.clone(), it.delivery.partition.clone()));
            *all.into_iter().flatten().rfind(|event| **event < before).unwrap_or(&it.event)
        };
        input.receipts.iter().any(|other| {
            other.machine != receipt.machine
                && other.delivery == receipt.delivery
                && other.event < at
                && assigned(other, other.event) > assigned(receipt, at)
        })
    }

    /// True if the writer had lost the last of these records that it had received, by the event at which its write took effect.
    pub fn is_by_zombie<'i>(
        &self,
        write: &Write,
        inputs: impl Iterator<Item = &'i Input>,
        at: EventId,
    ) -> bool {
        let receipts = inputs.flat_map(|input| input.receipts.iter().map(move |it| (input, it)));
        let before =
            receipts.filter(|(_, it)| it.machine == write.output.by && it.event < write.event);
        let last = before.max_by_key(|(_, receipt)| receipt.event);
        last.is_some_and(|(input, receipt)| self.is_zombie(input, receipt, at))
    }

    pub fn on_restart(&mut self, machine: &NodeName) {
        self.working.remove(machine);
        let all = self.inputs.iter_mut().flat_map(|input| &mut input.receipts);
        all.for_each(|receipt| receipt.is_open &= receipt.machine != *machine);
    }

    /// Returns its last write to the entry that an output changes.
    pub fn last_write(&self, event: &Observation, output: &Output) -> Option<usize> {
        self.entries.get(&entry_key(&event.node, output)?).copied()
    }

    /// True if the store itself changes an entry that is in the ledger, because it has recovered.
    pub fn is_recovery(&self, event: &Observation, output: &Output) -> bool {
        let last = self.last_write(event, output);
        let is_lost = |output: &Output| matches!(output.change, Change::Lost(_));
        last.is_some_and(|last| {
            is_lost(output) || output.by == event.node && is_lost(&self.writes[last].output)
        })
    }

    /// Adds a write, and returns its index.
    pub fn add_write(&mut self, event: &Observation, output: &Arc<Output>) -> usize {
        let index = self.writes.len();
        self.sent.extend(output.record.clone().map(|record| (record, index)));
        self.writes.push(Write {
            event: event.id,
            at: event.at,
            since: self.beginnings.of_next_write(),
            store: event.node.clone(),
            output: Arc::clone(output),
            during: self.inputs.len().checked_sub(1),
            partition: None,
            previous: None,
            next: None,
            has_been_set: false,
            follows_bad_record: self.has_bad_record,
            is_at_start: !self.working.contains(&output.by),
            matches: Vec::new(),
            assumptions: Vec::new(),
            unmatched: Vec::new(),
        });
        self.link(index);
        index
    }

    pub fn on_send_ended(&mut self, record: &RecordId, partition: i32) {
        if let Some(index) = self.sent.get(record) {
            self.writes[*index].partition = Some(partition);
        }
    }

    /// Makes a write the last of its entry.
    fn link(&mut self, index: usize) {
        let write = &mut self.writes[index];
        let identifying = self
            .merged
            .get(&*write.output.destination)
            .filter(|_| write.output.change == Change::Append);
        if let Some(key) = identifying.and_then(|names| identity(&write.output.content, names)) {
            let has_value = write
                .output
                .content
                .fields
                .iter()
                .any(|field| field.name.starts_with(Field::VALUE));
            Arc::make_mut(&mut write.output).change =
                if has_value { Change::Set(key) } else { Change::Delete(key) };
        }
        write.previous =
            entry_key(&write.store, &write.output).and_then(|key| self.entries.insert(key, index));
        write.has_been_set = matches!(write.output.change, Change::Set(_));
        if let Some(previous) = write.previous {
            self.writes[previous].next = Some(index);
            self.writes[index].has_been_set |= self.writes[previous].has_been_set;
        }
    }

    /// Makes entries of the past and future records in the `merged` topics of a contract.
    pub fn merge(&mut self, contract: &ContractPlan) {
        self.merged.clone_from(&contract.merged);
        for index in 0..self.writes.len() {
            if self.writes[index].output.change == Change::Append {
                self.link(index);
            }
        }
    }

    /// Returns the writes to a destination.
    pub fn writes_to<'l>(&'l self, destination: &str) -> impl Iterator<Item = &'l Write> {
        self.writes.iter().filter(move |write| *write.output.destination == *destination)
    }

    /// Returns the writes of each entry of a destination, in order. An append is an entry of its own.
    pub fn entries(&self, destination: &str) -> Vec<Vec<&Write>> {
        let firsts = self.writes_to(destination).filter(|write| write.previous.is_none());
        let next = |write: &&Write| Some(&self.writes[write.next?]);
        firsts.map(|first| std::iter::successors(Some(first), next).collect()).collect()
    }

    /// Returns the inputs whose ids are in the content.
    pub fn named_in(&self, content: &Content) -> BTreeSet<InputIndex> {
        content.fields.iter().flat_map(|field| self.ids.find_in(field)).collect()
    }

    /// True if an input has the id of another, which then owes the outputs with that id.
    pub fn is_reply(&self, work: InputIndex) -> bool {
        self.named_in(&self.inputs[work].content).iter().any(|named| *named != work)
    }

    /// True if an input continues the story of an owner: it has the owner's id, or follows it with the same key.
    pub fn continues(&self, other: InputIndex, owner: InputIndex) -> bool {
        let (input, key) = (&self.inputs[other], || self.inputs[owner].key());
        (other > owner && key().next().is_some() && input.key().eq(key()))
            || self.named_in(&input.content).contains(&owner)
    }

    /// Returns the one input whose whole payload is in the content, field by field. Such a copy needs no id.
    pub fn copied_in(&self, content: &Content) -> Option<InputIndex> {
        let has: BTreeSet<_> =
            content.fields.iter().map(|field| (last_name(&field.name), &field.value)).collect();
        let owners = has.iter().flat_map(|(_, value)| {
            self.columns.values().filter_map(|column| *column.get(*value)?)
        });
        let mut copied = owners.collect::<BTreeSet<_>>().into_iter().filter(|work| {
            payload(&self.inputs[*work].content)
                .all(|field| has.contains(&(last_name(&field.name), &field.value)))
        });
        copied.next().filter(|_| copied.next().is_none())
    }
}

/// Returns the key of a record together with these further fields; `None` if it has no key.
pub fn identity(content: &Content, names: &[String]) -> Option<Arc<str>> {
    let is_key = |field: &Field| field.name.starts_with(Field::KEY);
    let key_fields = content
        .fields
        .iter()
        .filter(|field| is_key(field) || names.iter().any(|name| **name == *field.name));
    content
        .fields
        .iter()
        .any(is_key)
        .then(|| Vec::from_iter(key_fields.map(|field| &*field.value)).join("\0").into())
}

pub fn entry_key(store: &NodeName, output: &Output) -> Option<EntryKey> {
    let store = output.record.is_none().then(|| store.clone());
    Some((store, output.destination.clone(), output.change.key()?.clone()))
}

/// Returns `orderid` for `value.orderId` and for `order_id`.
pub fn last_name(path: &str) -> String {
    without_indices(path)
        .rsplit('.')
        .next()
        .unwrap_or_default()
        .replace(['_', '-'], "")
        .to_lowercase()
}
