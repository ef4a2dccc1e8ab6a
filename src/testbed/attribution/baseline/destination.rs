//! What two serial runs agree on about one destination.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{Change, Field, Purpose};
use retrial_plan::matches_pattern;

use super::run::{Class, SerialRun};
use crate::{
    ids::{Work, has_digit},
    items::{Fields, Item, differences, fields, similarity, values, without_position},
    ledger::{DELETED, Write},
};

const DISAGREES: &str = "two serial runs wrote a different number of outputs for the same record";
const HAS_NO_ID: &str = "its outputs have no id of a record, and depend on timing. Put {uuid} or {id} into a \
                         field of the records that reaches it";
const IS_NOT_GENERATED: &str =
    "its input comes from a real program, and not every record causes the same outputs with its id";
const DEPENDS_ON_ORDER: &str = "records with different keys overwrite one entry, so no final value is the right one. Let the \
                                key of the records select the entry";

/// One output that a record owes.
#[derive(Clone, Debug)]
pub(crate) struct Part {
    /// Its compared fields; `None` if it was seen only together with other records.
    pub fields: Option<Fields>,
    /// The values without digits. They are all that can be compared if a batch cannot be split.
    pub words: BTreeSet<String>,
    /// How often it has the record's ids.
    pub ids: usize,
}

/// An entry of a keyed store that several records write.
#[derive(Debug)]
pub(crate) struct Entry {
    /// Its value after each write, with the record in hand. `None` stands for a removal.
    pub versions: Vec<(Option<Class>, Option<Fields>)>,
}

/// The specification of one destination.
#[derive(Default, Debug)]
pub(crate) struct Destination {
    pub name: Arc<str>,
    /// The index of its first part among the group's effects.
    pub first_effect: usize,
    pub parts: BTreeMap<Class, Vec<Part>>,
    /// The outputs without an id, each with the record that caused it, where that is known. Content that occurs once is a
    /// part of its record too.
    pub anonymous: BTreeMap<Fields, Vec<Option<Class>>>,
    /// If there are any, it is judged only by its final state.
    pub entries: Vec<Entry>,
    /// What the program writes when it starts, which a restart may repeat.
    pub ambient: BTreeSet<Fields>,
    /// True if it gets outputs without an id that no record causes.
    pub has_background: bool,
    /// True if its totals are not known after each record, because it is not written while their records are in hand.
    pub needs_whole_input: bool,
    pub is_log: bool,
    pub is_topic: bool,
    /// True if it is on the member's own disk.
    pub is_local: bool,
    pub masked: BTreeSet<String>,
    /// The fields that the runs wrote.
    seen: BTreeSet<String>,
    /// The patterns of the key `mask`.
    ignored: Vec<String>,
    /// Masked fields that are compared all the same, each in the entry that has these other fields.
    unmasked: Vec<(String, Fields)>,
    is_state: bool,
}

/// The items of each record in each run.
type Observed = BTreeMap<Class, Vec<Vec<Item>>>;

impl Destination {
    /// Learns it from two runs. `ignored` has the patterns of further fields to mask.
    ///
    /// # Errors
    /// Says why it cannot be judged.
    pub fn learn(
        name: &Arc<str>,
        runs: &[SerialRun; 2],
        ignored: &[String],
    ) -> Result<Self, String> {
        let mut this = Destination { name: name.clone(), ..Destination::default() };
        for (run, write) in
            runs.iter().flat_map(|run| run.ledger.writes_to(name).map(move |it| (run, it)))
        {
            let output = &write.output;
            match &output.change {
                Change::Unknown(why) if write.during.is_some() => return Err(why.to_string()),
                Change::Rejected(error) if write.during.is_some() => {
                    return Err(format!("{error}, even without faults"));
                }
                _ if output.content.is_truncated => {
                    return Err("an output is too large to be read whole".into());
                }
                _ => {}
            }
            this.is_log |= output.purpose == Purpose::Log;
            this.is_topic |= output.record.is_some();
            this.is_local |= write.store == output.by && output.record.is_none();
            this.seen.extend(
                write.items(&run.ledger.ids, true).into_iter().flat_map(|it| it.fields.into_keys()),
            );
        }
        this.seen.insert(DELETED.to_owned());
        this.ignored = ignored.to_vec();
        this.masked = this.seen.iter().filter(|it| this.is_ignored(it)).cloned().collect();
        this.is_state = runs.iter().all(|run| has_shared_entry(run, name));
        match this.is_state {
            true => this.learn_entries(runs)?,
            false => this.learn_items(runs)?,
        }
        Ok(this)
    }

    /// Gives a class as many parts with an id as each of the others has, with the words that all of those share.
    pub fn generalise(&mut self, class: &Class, others: &[Class]) {
        let of = |class| self.parts.get(class).into_iter().flatten().filter(|it| it.ids > 0);
        let count = others.iter().map(|it| of(it).count()).min().unwrap_or(0);
        let parts = others.iter().flat_map(of).map(|it| (it.words.clone(), it.ids));
        if let Some((words, ids)) = parts.reduce(|a, b| (&a.0 & &b.0, a.1.max(b.1))) {
            self.parts.insert(class.clone(), vec![Part { fields: None, words, ids }; count]);
        }
    }

    /// Returns the fields that are compared.
    pub fn project(&self, fields: &Fields) -> Fields {
        let kept = fields.iter().filter(|(name, _)| match self.seen.contains(*name) {
            true if self.masked.contains(*name) => self
                .unmasked
                .iter()
                .any(|(it, anchor)| it == *name && similarity(anchor, fields) == anchor.len()),
            true => true,
            false => self.is_unexpected(name),
        });
        kept.map(|(name, values)| (name.clone(), values.clone())).collect()
    }

    /// True if `mask` has the path of a field, or the end of its path.
    fn is_ignored(&self, name: &str) -> bool {
        let name = format!(".{}", without_position(name));
        self.ignored.iter().any(|it| matches_pattern(&format!("*.{it}"), &name))
    }

    /// True if a field that no serial run wrote makes an output differ, as `error` does. A retry may add a header, a store
    /// may count failures beside the work, and a name with digits is itself generated.
    fn is_unexpected(&self, name: &str) -> bool {
        let whole = without_position(name);
        !(self.is_state
            || whole.starts_with(Field::HEADERS)
            || has_digit(whole)
            || self.is_ignored(name)
            || self.masked.iter().any(|it| without_position(it) == whole))
    }

    /// Returns the one record that caused an output with this content and without an id.
    pub fn owner(&self, fields: &Fields) -> Option<&Class> {
        if let [only] = &self.anonymous.get(fields)?[..] { only.as_ref() } else { None }
    }

    /// True if some of it is judged only at the end.
    pub fn has_totals(&self) -> bool {
        !self.entries.is_empty() || self.anonymous.keys().any(|it| self.owner(it).is_none())
    }

    /// Returns why the outputs without an id cannot be counted, if a run with a backlog has other ones.
    pub fn depends_on_batches(&self, backlog: &SerialRun) -> Option<&'static str> {
        let mut left: BTreeMap<_, _> =
            self.anonymous.iter().map(|(it, all)| (it, all.len())).collect();
        for (_, item) in final_items(backlog, &self.name).iter().filter(|it| it.1.named.is_empty())
        {
            if let Some(count) = left.get_mut(&self.project(&item.fields)) {
                *count = count.saturating_sub(1);
            }
        }
        left.values().any(|count| *count > 0).then_some(HAS_NO_ID)
    }

    /// Pairs each content with the most similar of the other run, and masks what differs.
    fn mask<'f>(&mut self, one: impl IntoIterator<Item = &'f Fields>, mut other: Vec<&'f Fields>) {
        for fields in one {
            let Some(best) = (0..other.len()).rev().max_by_key(|it| similarity(fields, other[*it]))
            else {
                return;
            };
            self.masked.extend(differences(fields, other.remove(best)).into_iter().cloned());
        }
    }

    fn mask_items(&mut self, observed: &Observed) {
        fn alone(items: &[Item]) -> Vec<&Fields> {
            items.iter().filter(|it| it.named.len() < 2).map(|it| &it.fields).collect()
        }
        for all in observed.values() {
            all[1..].iter().for_each(|other| self.mask(alone(&all[0]), alone(other)));
        }
    }

    fn learn_items(&mut self, runs: &[SerialRun; 2]) -> Result<(), &'static str> {
        let name = self.name.clone();
        let all = runs.each_ref().map(|run| final_items(run, &name));
        let named = by_class(runs, &all, |_, item| item.named.iter().map(|it| it.0).collect());
        if !agrees(&named) {
            return Err(if is_generated(runs) { DISAGREES } else { IS_NOT_GENERATED });
        }
        self.mask_items(&named);
        let has_ids = named.values().any(|it| !it[0].is_empty());
        self.learn_anonymous(
            runs,
            all.map(|it| it.into_iter().filter(|it| it.1.named.is_empty()).collect()),
            has_ids,
        )?;

        let words = |fields: &Fields| -> BTreeSet<String> {
            values(fields).into_iter().filter(|it| !has_digit(it)).map(str::to_owned).collect()
        };
        let common =
            named.values().flatten().flatten().map(|it| words(&it.fields)).reduce(|a, b| &a & &b);
        for (class, all) in &named {
            let is_alone = all.iter().flatten().all(|it| it.named.len() == 1);
            for item in &all[0] {
                let fields = is_alone.then(|| self.project(&item.fields));
                let words =
                    fields.as_ref().map(words).or_else(|| common.clone()).unwrap_or_default();
                let ids = item.named.iter().map(|it| it.1).max().unwrap_or(1);
                self.parts.entry(class.clone()).or_default().push(Part { fields, words, ids });
            }
        }
        Ok(())
    }

    fn learn_anonymous(
        &mut self,
        runs: &[SerialRun; 2],
        all: [Vec<(&Write, Item)>; 2],
        has_ids: bool,
    ) -> Result<(), &'static str> {
        let is_periodic = |run: &SerialRun| {
            run.is_periodic(
                run.ledger
                    .writes_to(&self.name)
                    .filter(|it| run.ledger.named_in(&it.output.content).is_empty()),
            )
        };
        // A call that only the first record causes, whichever that is, is lazy initialisation, such as a login.
        let is_lazy = runs[0].classes.len() > 1
            && !all[0].is_empty()
            && all
                .iter()
                .flatten()
                .all(|(it, _)| it.during <= Some(0) && it.output.change == Change::Append)
            && (runs[0].classes.first() != runs[1].classes.first() || !is_generated(runs));
        if runs.iter().any(is_periodic) || is_lazy || (self.is_log && has_ids) {
            self.has_background = true;
            return Ok(());
        }
        let during = |is_during: bool| {
            all.each_ref().map(|all| {
                all.iter()
                    .filter(|it| it.0.during.is_some() == is_during)
                    .map(|it| &it.1.fields)
                    .collect::<Vec<_>>()
            })
        };
        let ([early, other_early], [one, other]) = (during(false), during(true));
        let observed = by_class(runs, &all, |write, _| write.during.into_iter().collect());
        let has_causes = agrees(&observed);
        self.needs_whole_input |= !has_causes;
        match (one.len() == other.len(), is_generated(runs) || one.is_empty()) {
            (_, false) => return Err(IS_NOT_GENERATED),
            (false, _) => return Err(HAS_NO_ID),
            _ if has_causes => self.mask_items(&observed),
            _ => self.mask(one, other),
        }
        self.mask(early, other_early);
        for (write, item) in &all[0] {
            let fields = self.project(&item.fields);
            match write.during {
                Some(work) => self
                    .anonymous
                    .entry(fields)
                    .or_default()
                    .push(has_causes.then(|| runs[0].classes[work].clone())),
                None => _ = self.ambient.insert(fields),
            }
        }
        for fields in self.anonymous.keys() {
            if let Some(class) = self.owner(fields).cloned() {
                let part = Part { fields: Some(fields.clone()), words: BTreeSet::new(), ids: 0 };
                self.parts.entry(class).or_default().push(part);
            }
        }
        Ok(())
    }

    fn learn_entries(&mut self, runs: &[SerialRun; 2]) -> Result<(), &'static str> {
        let name = self.name.clone();
        let [one, other] = runs.each_ref().map(|run| {
            let entries = run.ledger.entries(&name).into_iter().map(|writes| {
                let versions = writes.iter().map(|it| {
                    (
                        it.during.map(|it| run.classes[it].clone()),
                        it.items(&run.ledger.ids, true).pop().map(|it| it.fields),
                    )
                });
                (Entry { versions: versions.collect() }, writes)
            });
            entries.collect::<Vec<_>>()
        });
        let existing = |all: &[(Entry, _)]| all.iter().filter(|it| it.0.last().is_some()).count();
        if existing(&one) != existing(&other) {
            return Err("two serial runs left a different number of entries");
        }
        // Keys may be generated, so entries are paired by the records that wrote them, and by their values.
        let mut rest: Vec<_> = other
            .iter()
            .filter_map(|(it, _)| Some((it.last().is_some(), it.writers(), it.last_value()?, it)))
            .collect();
        let mut pairs = Vec::new();
        for (entry, _) in &one {
            let (writers, Some(value)) = (entry.writers(), entry.last_value()) else { continue };
            let alike = (0..rest.len()).filter(|it| rest[*it].0 == entry.last().is_some());
            if let Some(best) =
                alike.max_by_key(|it| (rest[*it].1 == writers, similarity(value, rest[*it].2)))
            {
                let (.., other_value, other) = rest.swap_remove(best);
                self.mask([value], vec![other_value]);
                // The runs differ in pace and order, so a timer or a count would have had other records in hand.
                self.needs_whole_input |= writers != other.writers();
                pairs.push([entry, other]);
            }
        }
        pairs.into_iter().for_each(|it| self.unmask(it));
        for (entry, writes) in one {
            let versions = entry
                .versions
                .iter()
                .map(|(by, it)| (by.clone(), it.as_ref().map(|it| self.project(it))));
            let projected = Entry { versions: versions.collect() };
            let is_constant = projected.versions.iter().all(|it| it.1.as_ref() == projected.last());
            if is_constant && self.hides_input(&runs[0], &entry, &writes) {
                return Err(DEPENDS_ON_ORDER);
            } else if entry.writers().is_empty() || (is_constant && writes[0].during.is_none()) {
                self.ambient.extend(projected.last().cloned());
            } else if is_generated(runs) {
                self.entries.push(projected);
            } else {
                return Err(IS_NOT_GENERATED);
            }
        }
        Ok(())
    }

    /// In a table of names and values, one entry may hold a time and another a sum. So a masked field is still compared in
    /// an entry in which it changes, and takes the same course in both runs.
    fn unmask(&mut self, [one, other]: [&Entry; 2]) {
        let is_constant = |name: &str| one.course(name).windows(2).all(|it| it[0] == it[1]);
        let mut anchor = one.last_value().cloned().unwrap_or_default();
        anchor.retain(|name, _| !self.masked.contains(name) && is_constant(name));
        for name in &self.masked {
            if !anchor.is_empty()
                && !self.is_ignored(name)
                && !is_constant(name)
                && one.course(name) == other.course(name)
            {
                self.unmasked.push((name.clone(), anchor.clone()));
            }
        }
    }

    /// True if several records write an entry, and a masked field of it always has a value of the record in hand.
    fn hides_input(&self, run: &SerialRun, entry: &Entry, writes: &[&Write]) -> bool {
        let versions = entry.versions.iter().zip(writes).filter_map(|((_, value), write)| {
            Some((value.as_ref()?, fields(run.ledger.inputs[write.during?].content.fields.iter())))
        });
        let versions: Vec<_> = versions.collect();
        entry.writers().len() > 1
            && self.masked.iter().any(|name| {
                versions.iter().all(|(value, given)| {
                    value.get(name).is_some_and(|it| values(given).contains(&*it[0]))
                })
            })
    }
}

impl Entry {
    /// Returns its final value; `None` if it was removed.
    pub fn last(&self) -> Option<&Fields> {
        self.versions.last()?.1.as_ref()
    }

    /// Returns the last value that it had.
    pub fn last_value(&self) -> Option<&Fields> {
        self.versions.iter().rev().find_map(|it| it.1.as_ref())
    }

    /// Returns the values that a field had, in order.
    fn course(&self, name: &str) -> Vec<&Vec<String>> {
        self.versions.iter().filter_map(|it| it.1.as_ref()?.get(name)).collect()
    }

    pub fn writers(&self) -> BTreeSet<&Class> {
        self.versions.iter().filter_map(|it| it.0.as_ref()).collect()
    }
}

fn is_generated(runs: &[SerialRun; 2]) -> bool {
    runs.iter().flat_map(|it| &it.classes).all(|it| matches!(it, Class::Generated(..)))
}

/// True if the final value of some entry is the work of more than one record. Whether a write to a topic counts is known
/// only at the end, so a compacted topic is always judged by its state.
fn has_shared_entry(run: &SerialRun, name: &str) -> bool {
    let key = |work: Work| {
        run.ledger.inputs[work].content.fields.iter().find(|it| it.name.starts_with(Field::KEY))
    };
    run.ledger.entries(name).iter().filter(|it| it[0].output.change.key().is_some()).any(|writes| {
        let first = run.causes(writes[0]);
        let is_by_other = |write: &&Write| match (&write.output.change, write.during) {
            // The relay of an outbox removes a row while any record is in hand, whereas a tombstone has the same key.
            (Change::Delete(_), Some(work)) => {
                !first.contains(&work) && first.iter().all(|it| key(*it) == key(work))
            }
            _ => run.causes(write) != first,
        };
        writes[0].output.record.is_some() || writes[1..].iter().any(is_by_other)
    })
}

/// Returns the items that exist at the end of a run.
fn final_items<'r>(run: &'r SerialRun, name: &'r str) -> Vec<(&'r Write, Item)> {
    let last = run.ledger.writes_to(name).filter(|it| it.next.is_none());
    last.flat_map(|write| {
        write.items(&run.ledger.ids, false).into_iter().map(move |it| (write, it))
    })
    .collect()
}

fn by_class(
    runs: &[SerialRun; 2],
    all: &[Vec<(&Write, Item)>; 2],
    owners: fn(&Write, &Item) -> Vec<Work>,
) -> Observed {
    let mut observed = Observed::new();
    for (run, all) in runs.iter().zip(all) {
        let mut by_work = vec![Vec::new(); run.classes.len()];
        for (write, item) in all {
            owners(write, item).into_iter().for_each(|work| by_work[work].push(item.clone()));
        }
        run.classes
            .iter()
            .zip(by_work)
            .for_each(|(class, items)| observed.entry(class.clone()).or_default().push(items));
    }
    observed
}

fn agrees(observed: &Observed) -> bool {
    observed.values().all(|all| all.iter().all(|it| it.len() == all[0].len()))
}
