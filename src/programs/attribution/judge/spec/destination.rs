//! What a contract says about one destination, and what its serial run has written there.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use indexmap::IndexMap;
use retrial_history::{Change, EventId, Medium, Treatment};
use retrial_plan::{CausedOutput, ComparedBy, ContractPlan, Plan, matches_masked};

use crate::judge::{
    ids::{Ids, InputIndex, TimeFormat},
    items::{Item, Layout, is_masked},
    ledger::Write,
    serial::{Class, SerialRun},
    template::{self, Fields, MASKED, Template},
};

/// The spec for one destination.
#[derive(Default, Debug)]
pub struct Destination {
    pub name: Arc<str>,
    /// The reason of its proposed waiver, if it is not required.
    pub asked: Option<String>,
    pub layout: Layout,
    pub templates: Vec<CausedOutput>,
    /// The index of its first effect. Each output that an input owes here is one effect.
    pub first_effect: usize,
    pub owed: BTreeMap<Class, Vec<Expected>>,
    /// The outputs without an id, each with the input that caused it, where that is known. One that occurs once is owed too.
    pub unnamed: BTreeMap<Fields, Vec<Option<Class>>>,
    /// See [`ContractPlan::intermediate`].
    pub intermediate: IndexMap<String, Vec<String>>,
    /// Set if it is compared by its final state.
    pub entries: Option<Vec<Entry>>,
    /// What each input adds to each running total, and to each sum whose entries do not show their inputs.
    pub amounts: Amounts,
    /// The formats of the times in each field.
    pub time_formats: BTreeSet<(String, TimeFormat)>,
    /// See [`ContractPlan::merged`].
    pub is_merged: bool,
    /// True if it gets writes that no input causes.
    pub has_background: bool,
    /// The content that those may have, from [`ContractPlan::background`] and [`ContractPlan::at_start`].
    pub background: Vec<Template>,
    /// The entries that exist before the first input, and that no input changes.
    pub initial: BTreeSet<Fields>,
    /// See [`SerialRun::writes_last`].
    pub writes_last: bool,
    pub is_topic: bool,
    /// True if it is on the member's own disk.
    pub is_local: bool,
    pub is_printed: bool,
    /// How many inputs cause fewer outputs here than others with the same value, and the number of those inputs.
    pub gaps: Option<(usize, usize)>,
    /// See [`SerialRun::broadcasts`].
    pub broadcasts: BTreeMap<Class, BTreeSet<i32>>,
    /// See [`SerialRun::partitions`].
    pub partitions: BTreeMap<Arc<str>, i32>,
    /// See [`Destination::kept_fields`].
    pub kept: BTreeSet<String>,
    /// See [`Destination::is_mostly_unchanged`].
    pub is_unchanged: bool,
}

/// One output that an input owes.
#[derive(Clone, Default, Debug)]
pub struct Expected {
    /// An index into the templates.
    pub template: usize,
    /// Its fields in the serial run, as they are compared; `None` if the run does not have this input.
    pub fields: Option<Fields>,
    /// True if it has an id of the input.
    pub is_named: bool,
    /// Its write in the serial run.
    pub position: EventId,
    /// See [`SerialRun::prerequisite`].
    pub prerequisite: Option<Arc<str>>,
}

/// An output of the serial run that matches a template.
#[derive(Clone)]
pub struct SerialOutput {
    pub work: InputIndex,
    /// The virtual time of its write, in nanoseconds.
    pub at: u64,
    /// The number of its entry, if those are compared by their final values.
    pub entry: Option<usize>,
    pub item: Item,
    /// Its fields as they are compared. Long values are abridged.
    pub fields: Fields,
}

/// A value of an entry in the serial run, with its input. `None` stands for a removal.
pub type Version = (Option<Class>, Option<Fields>);

/// By field, the amount of each input in millionths.
pub type Amounts = BTreeMap<String, Vec<(Class, i64)>>;

/// An entry that several inputs write.
#[derive(Default, Debug)]
pub struct Entry {
    pub versions: Vec<Version>,
    pub amounts: Amounts,
}

impl Destination {
    /// Reads what a contract says about a destination. The error says why it is not compared.
    pub(super) fn new(
        name: &Arc<str>,
        contract: &ContractPlan,
        run: &SerialRun,
    ) -> Result<Self, Treatment> {
        let writes = || run.ledger.writes_to(name);
        let is_required = contract.level_of(name).is_some();
        let is_printed = writes().any(|write| write.output.medium == Medium::Printed);
        if let Some(reason) = contract.waiver(name) {
            return Err(Treatment::BestEffort(reason.to_owned()));
        } else if is_printed && !is_required {
            return Err(Treatment::BestEffort("a log".into()));
        } else if let Some(why) =
            contract.untested.get(&**name).cloned().or_else(|| run.unreadable(name))
        {
            return Err(Treatment::NotJudged(why));
        }
        let is_named = |written: &String| matches_masked(written, name);
        let mask = contract.mask_of(name).to_vec();
        let causes = contract.causes.iter().filter(|cause| is_named(&cause.output));
        let templates = causes.cloned().map(|mut cause| {
            cause.content.retain(|field, _| !is_masked(&mask, field));
            cause.first.retain(|field, _| !is_masked(&mask, field));
            cause
        });
        let asked = contract.ask.iter().find(|(written, _)| is_named(written) && !is_required);
        let templates = Vec::from_iter(templates);
        let listed = || templates.iter().flat_map(|cause| cause.content.keys());
        let is_whole = match contract.comparison_of(name) {
            ComparedBy::Each => false,
            ComparedBy::Last => true,
            // An output that is only appended has a running total, or is counted.
            ComparedBy::Sum => {
                templates.iter().any(CausedOutput::has_sum)
                    && writes().any(|write| write.output.change != Change::Append)
            }
        };
        let mut layout = Layout::new(mask, is_whole, writes().filter_map(Write::with_items));
        layout.constants.retain(|name, _| listed().all(|listed| listed != name));
        layout.lists =
            Some(listed().filter_map(|name| Some(name.split_once('[')?.0.to_owned())).collect());
        let singles = templates.iter().map(|cause| cause.content.clone().into_iter().collect());
        layout.singles = run.has_only_batches(name, &layout).then(|| singles.collect());
        let intermediate = contract.intermediate.iter().find(|(written, _)| is_named(written));
        let background = contract.background.iter().chain(&contract.at_start);
        let background = background.filter(|(written, _)| is_named(written));
        Ok(Destination {
            name: name.clone(),
            asked: asked.map(|(_, reason)| reason.clone()),
            templates,
            entries: layout.is_whole.then(Vec::new),
            layout,
            intermediate: intermediate.map(|(_, values)| values.clone()).unwrap_or_default(),
            has_background: contract.background.keys().any(is_named),
            background: background.flat_map(|(_, contents)| contents.clone()).collect(),
            writes_last: run.writes_last(name),
            is_merged: contract.merged.contains_key(&**name),
            is_topic: writes().any(|write| write.output.medium == Medium::Topic),
            is_local: writes()
                .any(|write| write.store == write.output.by && write.output.record.is_none()),
            is_printed,
            ..Destination::default()
        })
    }

    /// Returns the fields of an output that belongs to no known input, as they are compared; `None` unless a template matches.
    /// The template that masks least applies.
    pub fn compared(&self, fields: &Fields) -> Option<Fields> {
        let matching = self.templates.iter();
        let matching = matching.filter_map(|cause| template::read(&cause.content, fields, None));
        matching.min_by_key(|compared| {
            compared.values().map(|value| value.matches(MASKED).count()).sum::<usize>()
        })
    }

    /// Returns the value that a write gives its entry, as it is compared; `None` for a removal.
    pub fn value(&self, write: &Write, ids: &Ids) -> Option<Fields> {
        let item = write.items(ids, &self.layout).pop()?;
        Some(self.compared(&item.fields).unwrap_or(item.fields))
    }

    /// True if an item has content that the contract lists for the start or for a timer.
    pub fn is_background(&self, item: &Item) -> bool {
        let own = item.own_fields().map(|(name, value)| (name.clone(), value.clone())).collect();
        self.background.iter().any(|content| template::read(content, &own, None).is_some())
    }

    /// True if these fields are only what the contract has around a batch.
    pub fn is_envelope(&self, fields: &Fields) -> bool {
        let is_usual = |(name, value): (&String, &String)| {
            let mut patterns = self.templates.iter().filter_map(|cause| cause.content.get(name));
            value == "[]" || patterns.any(|it| template::read_value(it, value, None).is_some())
        };
        !fields.is_empty() && fields.iter().all(is_usual)
    }

    /// Returns the effects that such an input owes here.
    pub fn effects(&self, class: &Class) -> std::ops::Range<usize> {
        self.first_effect..self.first_effect + self.owed.get(class).map_or(0, Vec::len)
    }

    pub(super) fn most_owed(&self) -> usize {
        self.owed.values().map(Vec::len).max().unwrap_or(0)
    }

    /// Returns the one input that caused an output with these compared fields and without an id.
    pub fn owner(&self, fields: &Fields) -> Option<&Class> {
        if let [only] = &self.unnamed.get(fields)?[..] { only.as_ref() } else { None }
    }

    /// Returns its part of [`Spec::removals`]; `None` if the run removes no entry here, apart from those whose removal is compared.
    pub(super) fn removals(&self, plan: &Plan, run: &SerialRun) -> Option<BTreeMap<Class, isize>> {
        let mut removed = run.ledger.entries(&self.name);
        removed.retain(|writes| {
            let is_kept = |it: &[&Write]| it[0].is_lasting() && it[0].during != it[1].during;
            matches!(writes[writes.len() - 1].output.change, Change::Delete(_))
                && !(self.entries.is_some() && (self.is_merged || writes.windows(2).any(is_kept)))
        });
        let (mut changes, mut all) = (vec![0; run.classes.len()], BTreeMap::new());
        for (write, work) in removed.iter().flatten().filter_map(|it| Some((it, it.during?))) {
            let replaces = write.previous.is_some_and(|old| run.ledger.writes[old].is_lasting());
            changes[work] += isize::from(write.is_lasting()) - isize::from(replaces);
        }
        for (class, change) in run.classes.iter().zip(changes) {
            for class in [class.clone(), class.extra(plan)] {
                let most = all.entry(class).or_insert(change);
                *most = change.max(*most);
            }
        }
        (self.is_emptied() || removed.iter().flatten().any(|it| it.is_lasting())).then_some(all)
    }

    /// Returns the line of a contract that adds these fields to its mask.
    pub fn mask_line(&self, fields: &[String]) -> String {
        format!("mask.{:?} = {:?}", self.name, [&self.layout.mask, fields].concat())
    }

    /// True if the contract takes the value of each entry from its last record alone.
    pub fn is_overwritten(&self) -> bool {
        let contents = self.templates.iter().map(|cause| &cause.content);
        let is_computed =
            |it: &String| it.contains(template::SERIAL) || it.starts_with(template::ADDS);
        self.entries.is_some()
            && !self.hides_inputs()
            && contents.clone().all(|it| *it == self.templates[0].content)
            && !contents.flat_map(Template::values).any(is_computed)
    }

    /// True if neither an input, nor the start, nor a timer leaves anything there.
    pub(super) fn is_emptied(&self) -> bool {
        self.templates.is_empty() && !self.has_background
    }

    /// True if some of it is judged only at the end.
    pub fn has_totals(&self) -> bool {
        self.entries.is_some() || self.is_counted()
    }

    /// True if several inputs cause equal outputs without an id, so that only their number can be compared.
    pub fn is_counted(&self) -> bool {
        self.unnamed.keys().any(|fields| self.owner(fields).is_none())
    }

    /// True if fewer than a tenth of the records whose samples write its entries change one. A price whose varied digits are
    /// rounded away does that.
    pub(super) fn is_mostly_unchanged(&self, run: &SerialRun) -> bool {
        let Some(entries) = self.entries.as_ref().filter(|_| !self.needs_whole_input()) else {
            return false;
        };
        let values =
            entries.iter().flat_map(|entry| entry.versions.chunk_by(|one, other| one.1 == other.1));
        let writes = |sample: &&String| {
            self.templates.iter().any(|cause| cause.sample.as_ref() == Some(sample))
        };
        10 * values.count() < run.samples.iter().filter(writes).count()
    }

    /// True if its totals are not known after each input, because they follow no single one.
    pub fn needs_whole_input(&self) -> bool {
        self.templates.iter().any(|cause| cause.sample.is_none())
    }

    /// True if the serial run does not show which inputs write each of its totals.
    pub fn hides_inputs(&self) -> bool {
        self.is_merged || self.needs_whole_input()
    }

    pub(super) fn treatment(&self) -> Treatment {
        let fields = self.templates.iter().flat_map(|cause| &cause.content);
        let masked = fields.filter_map(|(name, pattern)| {
            let part = if template::words(pattern).len() > 1 { "a part of " } else { "" };
            match template::has_mask(pattern) {
                true => Some(format!("{part}{name}")),
                false if template::has_clock(pattern) => Some(format!("{part}{name} (a time)")),
                false if pattern.contains(&format!("{{${}", template::NOT_UNIQUE)) => {
                    Some(format!("{part}{name} (the same in a record's outputs)"))
                }
                false => pattern.contains("{$").then(|| format!("{part}{name} (a generated id)")),
            }
        });
        match &self.asked {
            _ if self.templates.is_empty() && self.has_background => {
                Treatment::BestEffort("written at the start or by a timer".into())
            }
            _ if self.templates.is_empty() => {
                Treatment::BestEffort("no record leaves anything there".into())
            }
            Some(reason) => Treatment::Asked(reason.clone()),
            None => Treatment::Judged {
                masked: masked
                    .chain(self.layout.mask.clone())
                    .collect::<BTreeSet<_>>()
                    .into_iter()
                    .collect(),
                has_totals: self.has_totals(),
                is_state: self.entries.is_some(),
                is_local: self.is_local,
                is_unchanged: self.is_unchanged,
            },
        }
    }
}
