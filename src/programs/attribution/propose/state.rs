//! Tells a program's state from its work.
//!
//! State is what a program writes in order to read it back. But ledgers and totals are read back too, and are work all the same.
//! So an output is never state if the id of a record stays in it, or if it is the program's only one. It is state if it can have
//! no work: it has only offsets, or hardly any record changes it. Any other output is compared. If that is not possible, it is
//! state too. But what the records leave in it is then judged only as far as it reaches other outputs, so that is a question.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use indexmap::IndexMap;
use retrial_history::Field;
use retrial_plan::{ContractPlan, Plan, Untested, matches_pattern};

use super::{
    hints::{
        embedded_database, has_ids, has_only_offsets, has_snapshots, is_changelog, is_file,
        is_opaque, of_destination,
    },
    rerun::{FurtherRuns, entry_of},
};
use crate::judge::{ids::has_digit, ledger::Write, serial::SerialRun, template::has_mask};

const MAY_HOLD_WORK: &str = "this state cannot be compared, and seems to hold more than offsets: a total, a count, or merely a time. A wrong \
                             value in it shows only if it reaches another output. Write each result that matters to an output too";

/// Finds the state of one program.
pub(super) struct State<'r, 'f> {
    plan: &'r Plan,
    runs: &'r [SerialRun; 2],
    further: &'r FurtherRuns<'f>,
    has_work: bool,
}

impl<'r, 'f> State<'r, 'f> {
    /// `has_effects` is true if the program's work is known, although no output looks like it.
    pub fn new(
        plan: &'r Plan,
        runs: &'r [SerialRun; 2],
        further: &'r FurtherRuns<'f>,
        has_effects: bool,
    ) -> Self {
        let run = &runs[0];
        let is_work = |name: &Arc<str>| {
            let may_be_state = is_file(run, name) || run.read_back.contains(name);
            of_destination(runs, name).is_none()
                && run.unreadable(name).is_none()
                && run.ledger.writes_to(name).any(|write| write.during.is_some())
                && (!may_be_state || has_ids(run, name))
        };
        let has_work = has_effects || run.destinations().into_iter().any(is_work);
        State { plan, runs, further, has_work }
    }

    /// True if an output is state, whether or not it could be compared.
    pub fn is_evident(&self, name: &Arc<str>) -> bool {
        let run = &self.runs[0];
        // Without a restart, so that a file which only marks a start costs no run.
        let is_quiet = || self.is_quiet(name) && run.read_back.contains(name);
        match has_only_offsets(run, name) {
            true => self.is_read_back(name) && !self.may_hold_work(name),
            false => is_quiet() && self.is_read_back(name),
        }
    }

    /// True if an output that cannot be compared is state. `contract` has the causes of those that can.
    pub fn is_judged_indirectly(&self, name: &Arc<str>, contract: &ContractPlan) -> bool {
        let run = &self.runs[0];
        let is_bookkeeping = |table: &Arc<str>| {
            self.is_quiet(table)
                || (contract.background.contains_key(&**table)
                    && contract.level_of(table).is_none())
        };
        match embedded_database(name) {
            _ if has_ids(run, name) => is_drained(run, name) && self.is_read_back(name),
            // A database is read whenever it is opened, so that shows nothing.
            Some(_) => {
                self.has_work && has_snapshots(run, name) && self.siblings(name).all(is_bookkeeping)
            }
            None => self.is_read_back(name),
        }
    }

    /// Lists an output as state, with the question about its content if there is one.
    pub fn add(&self, contract: &mut ContractPlan, name: &Arc<str>) {
        contract.state.push(name.to_string());
        self.ask(contract, name);
    }

    /// Asks about a topic that is compared with masks, and read back. No other rule follows a masked value from record to record.
    pub fn review_masks(&self, contract: &mut ContractPlan, name: &Arc<str>) {
        let own = contract.causes.iter().filter(|cause| cause.output == **name);
        let is_masked = own.flat_map(|cause| cause.content.values()).any(|own| has_mask(own));
        if is_masked && !is_file(&self.runs[0], name) && self.is_read_back(name) {
            self.ask(contract, name);
        }
    }

    fn ask(&self, contract: &mut ContractPlan, name: &Arc<str>) {
        let content = Untested::State(name).to_string();
        if contract.waiver(&content).is_none() && self.may_hold_work(name) {
            contract.untested.insert(content, MAY_HOLD_WORK.into());
        }
    }

    /// True unless a run shows that the records leave nothing in this state but their position.
    fn may_hold_work(&self, name: &Arc<str>) -> bool {
        let run = &self.runs[0];
        let later = run.ledger.writes_to(name).filter(|write| write.during.is_some());
        let mut writers = BTreeSet::from_iter(later.map(|write| &*write.output.by)).into_iter();
        let has_only_position = |machine: &str| match self.plan.group_of(machine) {
            _ if self.is_quiet(name) => (self.further.metadata)().0.contains(name),
            Some(_) => (self.further.positions)().0.contains(name),
            None => publishes_changes(run, name, machine),
        };
        // State with ids is a queue, which the records leave as they have found it.
        !has_ids(run, name) && !writers.all(has_only_position)
    }

    /// Returns the other tables in the embedded database of this one.
    fn siblings(&self, table: &str) -> impl Iterator<Item = &'r Arc<str>> {
        let all = self.runs[0].destinations().into_iter();
        all.filter(move |other| {
            ***other != *table && embedded_database(other) == embedded_database(table)
        })
    }

    fn is_quiet(&self, name: &str) -> bool {
        self.runs.iter().all(|run| is_quiet(run, name))
    }

    /// True if the program reads an output back, and has other work that can show whether it does so correctly.
    fn is_read_back(&self, name: &Arc<str>) -> bool {
        let run = &self.runs[0];
        self.has_work
            && !is_changelog(name)
            && (run.read_back.contains(name)
                || (is_file(run, name) && (self.further.rerun)().read_back.contains(name)))
    }

    /// Replaces each file of the state with the outermost directory in which no record leaves anything else, and each table with
    /// its database. A fault leaves drafts and further kinds of file there.
    pub fn widen(&self, contract: &mut ContractPlan) {
        let run = &self.runs[0];
        let others = run.destinations().into_iter().filter(|name| {
            contract.state_pattern(name).is_none()
                && of_destination(self.runs, name).is_none()
                && (has_ids(run, name) || !is_quiet(run, name))
        });
        let others = Vec::from_iter(others);
        let widened = contract.state.iter().map(|name| {
            if let Some(path) = embedded_database(name) {
                return format!("table * in {path}");
            }
            let directory =
                directories(name).find(|own| others.iter().all(|other| !other.starts_with(own)));
            directory.map_or(name.clone(), |directory| format!("{directory}*"))
        });
        contract.state = BTreeSet::from_iter(widened).into_iter().collect();
        let state = &contract.state;
        let is_work = |name: &str| state.iter().all(|pattern| !matches_pattern(pattern, name));
        let keep_work = |table: &mut IndexMap<String, _>| table.retain(|name, _| is_work(name));
        keep_work(&mut contract.background);
        keep_work(&mut contract.at_start);
        contract.untested.retain(|name, _| is_work(name));
    }
}

/// True if all that each write in the later half of the input changes in a machine's state are words of one record that it has
/// sent, and in the end of its last. A source cannot be made to skip any input, but it publishes its position, as change data capture
/// does with that in a database's log.
fn publishes_changes(run: &SerialRun, name: &str, machine: &str) -> bool {
    let own = run.ledger.writes.iter().filter(|write| *write.output.by == *machine);
    let (state, others): (Vec<_>, Vec<_>) =
        own.partition(|write| *write.output.destination == *name);
    let mut entries = BTreeMap::<_, Vec<_>>::new();
    for write in state {
        entries.entry(entry_of(&write.output)).or_default().push(write);
    }
    let records = others.into_iter().filter(|write| write.output.record.is_some());
    let records = Vec::from_iter(records.map(|record| BTreeSet::from_iter(parts(record))));
    entries.values().all(|writes| {
        let Some(early) = writes.iter().rposition(|write| is_early(run, write)) else {
            return false;
        };
        let before = Vec::from_iter(parts(writes[early]));
        (early + 1..writes.len()).all(|at| {
            let after = Vec::from_iter(parts(writes[at]));
            let changed = Vec::from_iter(before.iter().zip(&after).filter(|(old, new)| old != new));
            let mut candidates =
                records.iter().rev().take(if at + 1 == writes.len() { 1 } else { usize::MAX });
            before.len() == after.len()
                && candidates.any(|record| {
                    changed.iter().all(|(_, new)| has_digit(new) && record.contains(*new))
                })
        })
    })
}

/// Splits the values of a write into their words and the characters between those.
fn parts(write: &Write) -> impl Iterator<Item = &str> {
    let is_separator = |character: char| !character.is_alphanumeric();
    let values = write.output.content.fields.iter().map(|field| &field.value);
    let all =
        values.flat_map(move |text| text.split(is_separator).chain(text.matches(is_separator)));
    all.filter(|part| !part.is_empty())
}

/// True if each file of an output is like a queue: once the ids of records are gone from it, it is removed, or has the same content
/// as the last time. Anything else that changes in it may be a total.
fn is_drained(run: &SerialRun, name: &str) -> bool {
    let has_id = |field: &Field| !run.ledger.ids.find_in(field).is_empty();
    let (mut files, mut idle) = (BTreeMap::new(), BTreeSet::new());
    for write in run.ledger.writes_to(name) {
        let field =
            |name: &str| write.output.content.fields.iter().find(|field| *field.name == *name);
        let (path, content) =
            (field("path"), field(Field::VALUE).filter(|own| !own.value.is_empty()));
        let is_idle = content.is_none_or(|content| !has_id(content) && !path.is_some_and(has_id));
        files.insert(path.map(|path| &path.value), is_idle);
        idle.extend(content.filter(|_| is_idle && write.during.is_some()).map(|own| &own.value));
    }
    is_opaque(run, name) && idle.len() <= 1 && files.into_values().all(|is_idle| is_idle)
}

/// Returns the directories of a file that a program may have for itself, the outermost first. `/tmp` and the like are shared with
/// everything else.
fn directories(name: &str) -> impl Iterator<Item = &str> {
    let all = name.match_indices('/').map(|(at, _)| &name[..=at]);
    all.filter(|_| name.starts_with("file ")).skip(if name.starts_with("file /") { 2 } else { 0 })
}

/// True if an output has no id of a record, and the second half of the input leaves it as it is.
fn is_quiet(run: &SerialRun, name: &str) -> bool {
    !has_ids(run, name) && run.ledger.writes_to(name).all(|write| is_early(run, write))
}

fn is_early(run: &SerialRun, write: &Write) -> bool {
    write.during < Some(run.ledger.inputs.len() / 2)
}
