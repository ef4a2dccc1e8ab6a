//! Follows the items of an input from their declarations through their hops.
//!
//! An item is known only by its id, and a correct program declares it after its first effects. So every effect is kept,
//! and is looked up again, by the rule for records, when an id is declared that it may contain.

mod declarations;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{EventId, NodeName, ProgramEvent, RecordId, Uncertainty};
use retrial_plan::{EffectPlan, InputPlan, Observable};
use rustc_hash::FxHashMap as HashMap;

use self::declarations::Declarations;
use crate::advice::{explain, quoted};
use crate::catalog::{Catalog, WorkId};
use crate::pattern::Mention;
use crate::receipts::Process;
use crate::rivals::{Instance, rival};
use crate::rows::Rows;
use crate::rule::{Lookup, Named, Unattributable};
use crate::source::{Call, Match, Source, id_name};

/// An id of this length is taken to be random, like a UUID, a ULID or an ObjectId. A shorter one may be a serial number.
const RANDOM_ID_BYTES: usize = 20;

/// The events to record for an input, each with its cause.
pub type InputEvents = Vec<(Option<EventId>, ProgramEvent)>;

/// Who has printed a line, sent a record, made a call or changed a row, and the event that shows it.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Sighting {
    pub by: NodeName,
    pub event: EventId,
}

/// Attributes the effects of all programs to the items of one input, which count as requests.
pub struct InputTracker {
    /// Like the name of a topic, it suggests the name of the id.
    name: Arc<str>,
    /// The machines whose lines and calls can be declarations.
    machines: Vec<NodeName>,
    /// `None` for a caller, whose responses give the ids.
    declarations: Option<Declarations>,
    /// The declared items. The id of an item in it is its number as a request.
    catalog: Catalog,
    /// The ids that a service has made and may make again, by item.
    serial_ids: BTreeMap<WorkId, String>,
    /// The last is the input's effect.
    hops: Vec<Hop>,
}

struct Hop {
    observable: Observable,
    /// Its rows refer to `occurrences`.
    source: Source<usize>,
    id: Option<String>,
    occurrences: Vec<Occurrence>,
    /// The occurrences that contain each run of letters and digits.
    by_fragment: HashMap<String, Vec<usize>>,
}

/// One record, call or row at a hop.
struct Occurrence {
    mention: Mention,
    seen: Sighting,
    output: Option<RecordId>,
    /// The items for which `Reached` has been returned.
    named: Named,
    /// For a row that is gone, the event of that, and whether the server lost it.
    removed: Option<(EventId, bool)>,
}

impl InputTracker {
    /// Creates the tracker of an input whose program runs on these machines.
    ///
    /// # Errors
    /// Returns a message if a pattern is invalid, or if the plan has no declaration.
    pub fn new(name: &str, plan: &InputPlan, machines: Vec<NodeName>) -> Result<Self, String> {
        let declarations = Declarations::new(plan.accepted.first().ok_or("`accepted` is empty")?)?;
        let tracker = Self::of_hops(name, plan.hops())?;
        Ok(InputTracker { machines, declarations: Some(declarations), ..tracker })
    }

    /// Creates a tracker whose items are declared only with [`InputTracker::accept`].
    ///
    /// # Errors
    /// Returns a message if a pattern is invalid.
    pub fn of_hops<'p>(
        name: &str,
        hops: impl Iterator<Item = &'p EffectPlan>,
    ) -> Result<Self, String> {
        Ok(InputTracker {
            name: name.into(),
            machines: Vec::new(),
            declarations: None,
            catalog: Catalog::default(),
            serial_ids: BTreeMap::new(),
            hops: hops.map(Hop::new).collect::<Result<_, _>>()?,
        })
    }

    /// Returns the declarations, if the program of this machine can make them.
    fn declarations_by(&mut self, machine: &NodeName) -> Option<&mut Declarations> {
        self.declarations.as_mut().filter(|_| self.machines.contains(machine))
    }

    /// Handles a complete line that any process has printed at this event.
    pub fn on_line(&mut self, by: &Process, event: EventId, line: &str) -> InputEvents {
        let Some(declarations) = self.declarations_by(&by.machine) else { return Vec::new() };
        let ids = declarations.on_line(by, line.trim());
        self.accept(ids, &Sighting { by: by.machine.clone(), event })
    }

    /// Handles a process at the end of the trial, with the lines that it has left unterminated.
    pub fn on_end(&mut self, of: &Process, unterminated: &[&str]) {
        if let Some(declarations) = self.declarations_by(&of.machine) {
            declarations.on_end(of, unterminated);
        }
    }

    /// Handles a record that any program has sent.
    pub fn on_send(
        &mut self,
        seen: &Sighting,
        record: &RecordId,
        topic: &str,
        [key, value]: [&[u8]; 2],
    ) -> InputEvents {
        self.declarations.iter_mut().for_each(|it| it.on_send(&seen.by));
        let mut events = Vec::new();
        for (number, hop) in self.hops.iter_mut().enumerate() {
            if matches!(&hop.source, Source::Topic(own) if own == topic) {
                let new = hop.add(Mention::of_record(key, value), seen, Some(record));
                events.extend(hop.attribute(number, new, &self.catalog));
            }
        }
        events
    }

    /// Handles a call that a service has executed for any program.
    pub fn on_call(&mut self, seen: &Sighting, call: Call<'_>) -> InputEvents {
        let mut events = Vec::new();
        for (number, hop) in self.hops.iter_mut().enumerate() {
            if let Match::Whole(mention) = hop.source.match_call(call) {
                let new = hop.add(mention, seen, None);
                events.extend(hop.attribute(number, new, &self.catalog));
            }
        }
        if let Some(declarations) = self.declarations_by(&seen.by) {
            let ids = declarations.on_call(call);
            events.extend(self.accept(ids, seen));
        }
        events
    }

    /// Handles a new result of the query with this index in [`InputPlan::observed`], as [`Tracker::on_rows`] does.
    /// `record` is called with each row that has changed and with whether it is new. `is_lost` is true if the server has
    /// recovered since the last result.
    ///
    /// # Panics
    /// If that effect is not a query.
    ///
    /// [`Tracker::on_rows`]: crate::Tracker::on_rows
    pub fn on_rows(
        &mut self,
        index: usize,
        store: &NodeName,
        result: Vec<String>,
        is_lost: bool,
        mut record: impl FnMut(&str, bool) -> Sighting,
    ) -> InputEvents {
        let mut events = Vec::new();
        let Some(hop) = self.hops.get_mut(index) else {
            let declared = self.declarations.as_mut().map(|it| it.on_rows(store, result));
            for (row, ids) in declared.unwrap_or_default() {
                events.extend(self.accept(ids, &record(&row, true)));
            }
            return events;
        };
        let Some(mut rows) = hop.source.rows().remove(store) else {
            hop.source.rows().insert(store.clone(), Rows::new(result));
            return events;
        };
        let (mut removed, mut added) = rows.compare(result);
        added.retain(|row| {
            let named = hop.look_up(&self.catalog, &Mention::of_row(row)).ok();
            let is_same = |old: usize| Some(&hop.occurrences[old].named) == named.as_ref();
            let Some(updated) = removed.iter().position(|(_, old)| is_same(*old)) else {
                return true;
            };
            rows.insert(row.clone(), Some(removed.remove(updated).1));
            false
        });
        for (row, old) in removed {
            let occurrence = &mut hop.occurrences[old];
            occurrence.removed = Some((record(&row, false).event, is_lost));
            let items = occurrence.named.iter().flat_map(|it| vec![it.work; it.times]);
            events.extend(items.filter_map(|item| occurrence.withdrawal(index, item)));
        }
        for row in added {
            let new = hop.add(Mention::of_row(&row), &record(&row, true), None);
            events.extend(hop.attribute(index, new, &self.catalog));
            rows.insert(row, Some(new));
        }
        hop.source.rows().insert(store.clone(), rows);
        events
    }

    /// Returns an `Uncertain` event if the declarations, or the effects at the last hop, cannot be relied on.
    pub fn finish(&self) -> Option<ProgramEvent> {
        let last = self.hops.last()?;
        let declarations = self.declarations.as_ref();
        let reason = declarations.and_then(Declarations::doubt).or_else(|| last.doubt(&self.catalog)).or_else(|| self.reused_id()).or_else(|| {
            let mut all = self.hops.iter().flat_map(|hop| &hop.occurrences);
            let undeclared = all.find(|it| it.named.is_empty() && !it.mention.is_empty_batch())?;
            let machine = declarations?.buffering_machine()?;
            Some(format!(
                "`{}` is of no declared item, and {machine} may have ended with declarations in its output buffer. \
                 Flush each line, or declare with a call or a row",
                quoted(&undeclared.mention)
            ))
        })?;
        Some(ProgramEvent::Uncertain { about: Uncertainty::Effects, reason: reason.into() })
    }

    /// Detects a serial id whose row was gone before another appeared. A database that loses rows also reuses their ids.
    fn reused_id(&self) -> Option<String> {
        self.hops.iter().find_map(|hop| {
            let mut gone = BTreeMap::new();
            for Occurrence { named, seen, removed, .. } in &hop.occurrences {
                for item in named.iter().map(|it| it.work) {
                    let is_back = gone.get(&item).is_some_and(|event| *event <= seen.event);
                    if let Some(id) = self.serial_ids.get(&item).filter(|_| is_back) {
                        return Some(format!(
                            "a row with the id {id} was gone, and a later one may be of another request. To find out, \
                             let the request carry an id, and remove `response-id`"
                        ));
                    }
                    if let Some((event, _)) = removed {
                        gone.entry(item).or_insert(*event);
                    }
                }
            }
            None
        })
    }

    /// Returns the beginning of the first effect at the last hop that is of no declared item.
    pub fn undeclared(&self) -> Option<String> {
        let mut all = self.hops.last()?.occurrences.iter();
        Some(quoted(&all.find(|it| it.named.is_empty() && !it.mention.is_empty_batch())?.mention))
    }

    /// Adds items that have been declared for the first time, and attributes the earlier effects to them.
    pub fn accept(&mut self, ids: Vec<String>, seen: &Sighting) -> InputEvents {
        let mut events = Vec::new();
        for id in &ids {
            let value = format!(r#"{{"id": "{id}"}}"#);
            let item = self.catalog.add(&self.name, &[], value.as_bytes());
            if self.declarations.is_none() && id.len() < RANDOM_ID_BYTES {
                self.serial_ids.insert(item, id.clone());
            }
            let request = item as u64;
            let (id, by) = (id.as_str().into(), seen.by.clone());
            events.push((Some(seen.event), ProgramEvent::Accepted { request, id, by }));
        }
        for (number, hop) in self.hops.iter_mut().enumerate() {
            let candidates: BTreeSet<usize> =
                ids.iter().flat_map(|id| hop.candidates(id)).collect();
            for occurrence in candidates {
                events.extend(hop.attribute(number, occurrence, &self.catalog));
            }
        }
        events
    }
}

impl Hop {
    fn new(plan: &EffectPlan) -> Result<Self, String> {
        Ok(Hop {
            observable: plan.observable.clone(),
            source: Source::new(plan)?,
            id: id_name(plan),
            occurrences: Vec::new(),
            by_fragment: HashMap::default(),
        })
    }

    /// Keeps an occurrence, and returns its index.
    fn add(&mut self, mention: Mention, seen: &Sighting, output: Option<&RecordId>) -> usize {
        let (index, words) = (self.occurrences.len(), mention.words());
        for fragment in words.iter().flat_map(|it| fragments(&it.text)).collect::<BTreeSet<_>>() {
            self.by_fragment.entry(fragment.to_owned()).or_default().push(index);
        }
        let (seen, output) = (seen.clone(), output.cloned());
        self.occurrences.push(Occurrence {
            mention,
            seen,
            output,
            named: Vec::new(),
            removed: None,
        });
        index
    }

    /// Returns the occurrences that contain the rarest fragment of an id.
    fn candidates(&self, id: &str) -> Vec<usize> {
        let lists = fragments(id).map(|it| self.by_fragment.get(it).map_or(&[][..], Vec::as_slice));
        lists.min_by_key(|list| list.len()).unwrap_or_default().to_vec()
    }

    fn look_up(&self, catalog: &Catalog, mention: &Mention) -> Result<Named, Unattributable> {
        if mention.has_range() {
            return Err(Unattributable::Ambiguous);
        }
        let named = look_up(catalog, self.id.as_deref(), mention)?;
        match named.iter().any(|it| it.times > 1 && !it.is_repeated) {
            true => Err(Unattributable::Recurring),
            false => Ok(named),
        }
    }

    /// Returns the events for the items that an occurrence names and has not named before.
    fn attribute(&mut self, hop: usize, occurrence: usize, catalog: &Catalog) -> InputEvents {
        let named = self.look_up(catalog, &self.occurrences[occurrence].mention);
        let occurrence = &mut self.occurrences[occurrence];
        let mut events = Vec::new();
        for naming in named.unwrap_or_default() {
            if occurrence.named.iter().any(|known| known.work == naming.work) {
                continue;
            }
            occurrence.named.push(naming);
            for _ in 0..naming.times {
                let Sighting { by, event } = occurrence.seen.clone();
                let (request, output) = (naming.work as u64, occurrence.output.clone());
                events.push((Some(event), ProgramEvent::Reached { request, hop, by, output }));
                events.extend(occurrence.withdrawal(hop, naming.work));
            }
        }
        events
    }

    /// Says why an occurrence may belong to other items than it was attributed to, now that all are known.
    fn doubt(&self, catalog: &Catalog) -> Option<String> {
        let Hop { observable, id, occurrences, .. } = self;
        let counts = |named: &Named| named.iter().map(|it| (it.work, it.times)).collect();
        let changed = occurrences.iter().find_map(|Occurrence { mention, named, .. }| {
            let before: BTreeSet<_> = counts(named);
            let why = match self.look_up(catalog, mention) {
                Ok(now) if counts(&now) == before => return None,
                Err(Unattributable::NoRecord) if before.is_empty() => return None,
                Err(Unattributable::Recurring) => Unattributable::Recurring,
                _ => Unattributable::Ambiguous,
            };
            let why = explain(catalog, why, id.as_deref(), mention);
            Some(format!("`{}` in the effect {observable} {why}", quoted(mention)))
        });
        if changed.is_some() || id.is_some() {
            return changed;
        }
        let attributed = occurrences.iter().filter(|it| !it.named.is_empty());
        let all: Vec<_> =
            attributed.map(|it| Instance { mention: &it.mention, named: &it.named }).collect();
        let (field, first) = rival(catalog, &all, |number, id| {
            look_up(catalog, Some(id), all[number].mention).ok()
        })?;
        Some(format!(
            "`{}` in the effect {observable} names another item if `{field}` is the id. Name the field that has the id \
             with the key `id`",
            quoted(all[first].mention)
        ))
    }
}

impl Occurrence {
    /// Returns the event that withdraws this effect of an item, if it is a row that is gone.
    fn withdrawal(&self, hop: usize, item: WorkId) -> Option<(Option<EventId>, ProgramEvent)> {
        let (event, is_lost) = self.removed?;
        Some((Some(event), ProgramEvent::Withdrawn { request: item as u64, hop, is_lost }))
    }
}

fn look_up(
    catalog: &Catalog,
    id: Option<&str>,
    mention: &Mention,
) -> Result<Named, Unattributable> {
    Lookup { catalog, id, is_received: &|_| true }.named(mention)
}

/// Splits a word at its joiners, because an id may be a part of a longer word.
fn fragments(word: &str) -> impl Iterator<Item = &str> {
    word.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty())
}
