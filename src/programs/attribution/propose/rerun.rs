//! Compares a serial run with its repetition, to find what depends on the numbers in the records, and what is read back.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use retrial_history::{Content, Medium, Output, ProgramEvent};
use serde::{Deserialize, Serialize};

use super::hints::{embedded_database, hint};
use crate::{
    judge::{items::without_indices, template::words},
    recording::{Fact, Observation, Recording},
};

impl Recording {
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
    pub(super) read_back: BTreeSet<Arc<str>>,
    /// The files and their tables that got other content before the restart.
    pub(super) varied_files: BTreeSet<Arc<str>>,
    /// By destination and field, the positions of the words that differ between writes at the same time. Lists have no indices.
    varied_words: BTreeMap<Arc<str>, BTreeMap<String, BTreeSet<usize>>>,
    /// By destination, the keys of the entries that got the same writes. Another entry may have varied in the same field.
    #[serde(default)]
    equal_entries: BTreeMap<Arc<str>, BTreeSet<Arc<str>>>,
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

    fn varied(&self, output: &str, field: &str) -> Option<&BTreeSet<usize>> {
        self.varied_words.get(output)?.get(&without_indices(field))
    }

    pub(super) fn has_varied_field(&self, output: &str, field: &str) -> bool {
        self.varied(output, field).is_some()
    }

    /// True if this word of a write of a serial run may depend on the numbers in the records.
    pub(super) fn has_varied_word(&self, write: &Output, (field, position): (&str, usize)) -> bool {
        let equal = self.equal_entries.get(&write.destination).zip(write.change.key());
        !equal.is_some_and(|(equal, key)| equal.contains(key))
            && self.varied(&write.destination, field).is_some_and(|all| all.contains(&position))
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
