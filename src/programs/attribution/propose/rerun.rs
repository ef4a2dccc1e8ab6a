//! Compares runs that have the same seed and other records, to find what depends on those, and what is read back.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use retrial_history::{Change, Content, Field, Medium, NodeName, Output, Source};
use retrial_types::TopicName;
use serde::{Deserialize, Serialize};

use super::hints::{embedded_database, hint};
use crate::{
    judge::{ids::Time, items::without_indices, serial::SerialRun, template::words},
    recording::{Fact, Recording},
};

/// The runs that only some proposals need. Each function makes its runs when it is first called.
pub struct FurtherRuns<'r> {
    /// One member, first without input and then with all records at once. It is needed if an output may come from a timer, or if a
    /// value may belong to a batch.
    pub backlog: &'r dyn Fn() -> SerialRun,
    /// It is needed if a file may be state, or if a number is masked.
    pub rerun: &'r dyn Fn() -> &'r Rerun,
    /// See [`EqualOutputs::of_repetition`]. It is needed if only the first records change some state.
    pub metadata: &'r dyn Fn() -> &'r EqualOutputs,
    /// See [`EqualOutputs::of_positions`]. They are needed if a group has state that cannot be compared.
    pub positions: &'r dyn Fn() -> &'r EqualOutputs,
}

/// Some writes, each with its virtual time in nanoseconds.
type Writes<'r> = Vec<(u64, &'r Output)>;

impl Recording {
    /// Returns the machines that write files which may be state.
    pub fn machines_with_files(&self) -> BTreeSet<String> {
        let outputs = self.written_before(Duration::MAX).into_values().flatten();
        let files = outputs.filter(|(_, output)| is_on_disk(output) && hint(output).is_none());
        files.map(|(_, output)| output.by.to_string()).collect()
    }

    /// Returns the virtual time by which each output that may be state has been written: after the first input, if it ever is.
    /// Only such a write can show what the records change.
    pub fn time_of_state(&self) -> Duration {
        let (read_back, input) = (self.read_back(Duration::ZERO), self.time_of_input(0));
        let firsts = self.written_before(Duration::MAX).into_iter().filter_map(|(name, writes)| {
            let own = writes.iter().filter(|(_, output)| {
                (is_on_disk(output) || read_back.contains(name)) && hint(output).is_none()
            });
            let mut times = own.map(|(at, _)| Duration::from_nanos(*at));
            times.clone().find(|at| *at >= input).or(times.next())
        });
        firsts.max().unwrap_or_default()
    }

    /// Returns the virtual time of the input with this number, or else of the last.
    pub fn time_of_input(&self, number: usize) -> Duration {
        let inputs = self.observations.iter().filter(|own| matches!(own.fact, Fact::Input(_)));
        Duration::from_nanos(inputs.take(number + 1).last().map_or(0, |input| input.at))
    }

    /// Returns how many records of each topic a machine has received.
    fn received(&self, machine: &NodeName) -> BTreeMap<&TopicName, usize> {
        let mut counts = BTreeMap::new();
        for observation in self.observations.iter().filter(|own| own.node == *machine) {
            if let Fact::Input(input) = &observation.fact
                && let Source::Record(delivery) = &input.source
            {
                *counts.entry(&delivery.partition.topic).or_default() += 1;
            }
        }
        counts
    }

    /// True if the machine of a write has written to its destination after its last input.
    fn has_written_since_input(&self, write: &Output) -> bool {
        let mut backwards = self.observations.iter().rev().filter_map(|own| match &own.fact {
            Fact::Input(_) if own.node == write.by => Some(false),
            Fact::Output(output) if output.destination == write.destination => Some(true),
            _ => None,
        });
        backwards.next() == Some(true)
    }

    /// Returns the outputs from which a program has read since this virtual time.
    fn read_back(&self, since: Duration) -> BTreeSet<Arc<str>> {
        let later = self.observations.iter().filter(|own| Duration::from_nanos(own.at) >= since);
        let outputs = later.filter_map(|own| match &own.fact {
            Fact::ReadBack(output) => Some(Arc::clone(output)),
            _ => None,
        });
        outputs.collect()
    }

    /// Returns the writes before this virtual time, by their destination.
    fn written_before(&self, end: Duration) -> BTreeMap<&Arc<str>, Writes<'_>> {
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

/// The outputs that end alike in two runs with different records, and so have nothing from those.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct EqualOutputs(pub(super) BTreeSet<Arc<str>>);

impl EqualOutputs {
    /// Compares a serial run with its repetition, which has other words in its records and ends at this virtual time. An output
    /// must have been written since the first input.
    pub fn of_repetition(original: &Recording, again: &Recording, end: Duration) -> Self {
        let (input, others) = (original.time_of_input(0), again.written_before(end));
        let mut all = original.written_before(end);
        all.retain(|name, writes| {
            let follows_input = writes.iter().any(|(at, _)| Duration::from_nanos(*at) >= input);
            follows_input && others.get(name).is_some_and(|others| ends_like(writes, others, input))
        });
        EqualOutputs(all.into_keys().cloned().collect())
    }

    /// Finds the outputs of groups that hold nothing but a position in their input.
    ///
    /// A checkpoint cannot be read, but a position is the same whichever records have led to it. So two runs end at the same offsets.
    /// One receives `all` records, and the other only a `few`: the last of each sample, with other words in it. A count, a total, or
    /// anything else that is computed from the records, would differ between them. The second should last longer, so that it has each
    /// checkpoint that a timer takes in the first.
    pub fn of_positions(all: &Recording, few: &Recording) -> Self {
        // Nothing is shown about a topic of which no record was deleted.
        let has_skipped = |machine: &NodeName| {
            let [all, few] = [all, few].map(|run| run.received(machine));
            !all.is_empty()
                && all.iter().all(|(topic, count)| few.get(topic).is_some_and(|own| own < count))
        };
        let (mut equal, others) = (BTreeSet::new(), few.written_before(Duration::MAX));
        let input = few.time_of_input(0);
        let is_early = |at: &u64| Duration::from_nanos(*at) < input;
        for (name, writes) in all.written_before(Duration::MAX) {
            let (Some(others), Some(&(_, last))) = (others.get(name), writes.last()) else {
                continue;
            };
            // A log keeps its old lines, and a timer may keep a snapshot from the time when only one run had received anything.
            let ends = BTreeMap::from_iter(others.iter().map(|(at, own)| (entry_of(own), at)));
            let is_old = |own: &Output| {
                let is_path = |key| own.content.fields.iter().any(|field| field.value == key);
                let is_line = own.medium == Medium::File
                    && own.change.key().is_some_and(|key| !is_path(key.clone()));
                (is_line || ends.get(&entry_of(own)).is_some_and(|end| is_early(end)))
                    && writes.iter().filter(|(_, other)| entry_of(other) == entry_of(own)).count()
                        == 1
            };
            let writes = Vec::from_iter(
                writes.iter().copied().filter(|(at, own)| !is_early(at) || !is_old(own)),
            );
            if all.has_written_since_input(last)
                && has_skipped(&last.by)
                && ends_like(&writes, others, input)
            {
                equal.insert(Arc::clone(name));
            }
        }
        EqualOutputs(equal)
    }
}

/// Returns what tells the entry, file or key of a write from the others of its output.
pub(super) fn entry_of(output: &Output) -> Vec<&Arc<str>> {
    let fields = output.content.fields.iter();
    let names = fields.filter(|own| &*own.name == "path" || own.name.starts_with(Field::KEY));
    output.change.key().map_or_else(|| names.map(|own| &own.value).collect(), |key| vec![key])
}

/// True if each entry, file or key that some writes leave behind has a content that another run has had since its first `input`.
fn ends_like(writes: &[(u64, &Output)], others: &[(u64, &Output)], input: Duration) -> bool {
    let (before, since) =
        others.split_at(others.partition_point(|(at, _)| Duration::from_nanos(*at) < input));
    let mut kept = last_writes(before);
    since.iter().for_each(|(_, output)| _ = kept.remove(&entry_of(output)));
    let others = Vec::from_iter(kept.into_values().chain(since.iter().map(|(_, output)| *output)));
    let mut remaining =
        last_writes(writes).into_values().filter(|own| !matches!(own.change, Change::Delete(_)));
    remaining.all(|own| others.iter().any(|other| is_alike(&other.content, &own.content)))
}

fn last_writes<'o>(writes: &[(u64, &'o Output)]) -> BTreeMap<Vec<&'o Arc<str>>, &'o Output> {
    writes.iter().map(|(_, output)| (entry_of(output), *output)).collect()
}

/// True if two contents differ at most in times that are as close as those of two runs.
fn is_alike(one: &Content, other: &Content) -> bool {
    const MAX_SECONDS: f64 = 60.0;
    let [one, other] = [one, other].map(|content| {
        Vec::from_iter(
            content.fields.iter().flat_map(|own| [&*own.name].into_iter().chain(words(&own.value))),
        )
    });
    one.len() == other.len()
        && one.into_iter().zip(other).all(|(one, other)| {
            one == other
                || Time::of(one)
                    .zip(Time::of(other))
                    .is_some_and(|(one, other)| (one.utc() - other.utc()).abs() < MAX_SECONDS)
        })
}

/// What a repetition of the second serial run shows. Its records have other numbers in their values. Both have the same seed, so
/// only those can cause a difference. After some records, the programs that write files are restarted.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Rerun {
    /// The outputs from which a program has read after the restart.
    pub(super) read_back: BTreeSet<Arc<str>>,
    /// By destination and field, the positions of the words that differ between writes at the same time. Lists have no indices.
    varied_words: BTreeMap<Arc<str>, BTreeMap<String, BTreeSet<usize>>>,
    /// By destination, the keys of the entries that got the same writes. Another entry may have varied in the same field.
    #[serde(default)]
    equal_entries: BTreeMap<Arc<str>, BTreeSet<Arc<str>>>,
}

impl Rerun {
    /// `restart` is the virtual time of the restart.
    pub fn of(original: &Recording, again: &Recording, restart: Duration) -> Self {
        let mut rerun = Rerun { read_back: again.read_back(restart), ..Rerun::default() };
        let again = again.written_before(restart);
        for (name, writes) in original.written_before(restart) {
            let others = again.get(name).map_or(&[][..], Vec::as_slice);
            let [mut equal, other_entries] = [&writes[..], others].map(by_entry);
            equal.retain(|key, own| other_entries.get(key) == Some(own));
            rerun.equal_entries.insert(Arc::clone(name), equal.into_keys().cloned().collect());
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

    /// True if this word of a write of a serial run may depend on the numbers in the records.
    pub(super) fn has_varied_word(&self, write: &Output, (field, position): (&str, usize)) -> bool {
        let equal = self.equal_entries.get(&write.destination).zip(write.change.key());
        let fields = self.varied_words.get(&write.destination);
        let positions = fields.and_then(|fields| fields.get(&without_indices(field)));
        !equal.is_some_and(|(equal, key)| equal.contains(key))
            && positions.is_some_and(|all| all.contains(&position))
    }
}

/// Returns the contents that these writes give each entry, by its key.
fn by_entry<'o>(writes: &[(u64, &'o Output)]) -> BTreeMap<&'o Arc<str>, Vec<&'o Content>> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (_, output) in writes {
        if let Some(key) = output.change.key() {
            all.entry(key).or_default().push(&output.content);
        }
    }
    all
}

fn is_on_disk(output: &Output) -> bool {
    output.medium == Medium::File || embedded_database(&output.destination).is_some()
}
